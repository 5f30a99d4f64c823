//! Which tests are expected to catch each mutant.

use raftbank_planted::Bug;

use super::TestSuite::{self, ClusterSim, ConsensusSim, Named};

/// The consensus scripts hit corner cases that take the simulators thousands of seeds.
const SCRIPTS: TestSuite = Named("consensus", "scripts_match");
/// The scripted scenarios of the consensus simulator.
const SCENES: TestSuite = Named("tests", "consensus_sim::scenes");

/// The suites that should kill a mutant, fastest first. Naming one test keeps a run of all mutants short.
pub fn suites(bug: Bug) -> Vec<TestSuite> {
    match bug {
        Bug::ChangeBeforeNoop
        | Bug::ChangeAtCommit
        | Bug::LearnerCounts
        | Bug::PromisesTwice
        | Bug::VoteNotSynced
        | Bug::VoteRequestNotSynced
        | Bug::AckBeforeSync
        | Bug::LeaderCountsUnsynced
        | Bug::AckLastIndex
        | Bug::HalfIsQuorum
        | Bug::LeaderKeepsLeading
        | Bug::VoteForgotten
        | Bug::NoLogCheck
        | Bug::ReadWithoutQuorum
        | Bug::LeaseRead
        | Bug::ReadBeforeNoop
        | Bug::AppendTruncates
        | Bug::HeartbeatCommits
        | Bug::ReplaysUndecided
        | Bug::OlderTermAccepted
        | Bug::TransferVotesTwice => vec![ConsensusSim, ClusterSim],
        Bug::AdoptsFirstLog
        | Bug::AdoptsHalfALog
        | Bug::PromisesOfOldMembers
        | Bug::OlderTermCommit
        | Bug::StaleReplyVouches
        | Bug::StaleTimeoutNow
        | Bug::TermUnbounded => vec![SCRIPTS],
        Bug::NoCheckQuorum | Bug::NoPreVote | Bug::FollowersOneBehind => vec![SCENES],
        Bug::IdsLostAtRestart
        | Bug::CopiesForgotten
        | Bug::OwnCopyIsDuplicate
        | Bug::AccountsDropRow
        | Bug::AnswerFromUncommitted
        | Bug::LaterTimeNotChecked
        | Bug::OrphanKept
        | Bug::PipelinesTooEarly
        | Bug::PipelinesAcrossChange => vec![ClusterSim],
        Bug::ReplacedBlockKept => vec![Named("node", "lost_blocks_are_retried_although_the_new_log_is_shorter")],
        Bug::RepeatInBlockTwice | Bug::LinkedKeepsFirstLeg => {
            vec![Named("ledger", "refusal_names_its_leg_and_account_as_the_block_had_left_them")]
        }
        Bug::DuplicateSaysCommitted => vec![Named("ledger", "id_is_used_once_across_blocks_and_verbs")],
        Bug::FundsOfBlockBefore | Bug::ReversalNotCounted => {
            vec![Named("ledger", "evicted_requests_are_still_paid_and_refunded_only_once")]
        }
        Bug::ZeroAccepted => vec![Named("ledger", "amount_is_positive_and_within_its_assets_decimals")],
        Bug::RefusalByChance | Bug::BackfillSkipsLeaf | Bug::AttestationNets => {
            vec![Named("ledger", "attestation_describes_the_state_before_its_block_and_replays")]
        }
        Bug::NonceNotVerified | Bug::HashOmitsPrevious => {
            vec![Named("ledger", "every_flipped_bit_of_a_block_is_detected")]
        }
        Bug::PreviousNotVerified | Bug::TimeGoesBack => {
            vec![Named("ledger", "block_that_does_not_extend_the_tip_is_rejected")]
        }
        Bug::VoidKeepsHold => vec![Named("ledger", "freeze_needs_an_open_account_and_survives_closing_it")],
        Bug::ExpiryByClock => vec![Named("ledger", "closing_only_closes_days_and_reopening_only_reopens_them")],
        Bug::OverdraftOfAnotherAsset => {
            vec![Named("ledger", "overdraft_limit_is_enforced_and_can_be_lowered_below_the_debt")]
        }
        Bug::OwnFourEyes => vec![Named("ledger", "four_eyes_hold_needs_two_authors")],
        Bug::IdExpires | Bug::TransactionKeepsStep | Bug::StepRefundNotCounted => {
            vec![Named("ledger", "ledger_agrees_with_the_model_however_its_state_is_reached")]
        }
        Bug::TransactionKeepsHoldId | Bug::FrozenHoldPosted => vec![Named("ledger", "nothing_leaves_a_frozen_account")],
        Bug::ClosedPeriodIgnored | Bug::ControlsLostInSnapshot => {
            vec![Named("ledger", "controls_apply_in_their_own_block_after_an_uncommitted_one_and_after_a_restart")]
        }
        Bug::EarlierSourceOverdraws => vec![Named("ledger", "only_the_last_source_of_a_draw_uses_its_overdraft")],
        Bug::CaptureRefundNotUnderHold => {
            vec![Named("ledger", "refunds_of_captures_and_of_their_hold_share_one_total")]
        }
        Bug::FourEyesHoldRaised => vec![Named("ledger", "four_eyes_hold_can_shrink_but_not_grow")],
        Bug::FrozenHoldRaised => vec![Named("ledger", "frozen_payers_hold_can_shrink_but_neither_grow_nor_pay")],
        Bug::LimitIgnored => vec![Named("ledger", "limit_bounds_a_hold_that_grew_after_it_was_read")],
        Bug::StaleLookup => vec![Named("ledger", "lookup_covers_only_its_own_requests_until_the_next_eviction")],
        Bug::SeedReused => vec![Named("ledger", "guessing_a_neighbour_succeeds_at_level_2_and_fails_at_level_3")],
        Bug::SeedNotBound | Bug::CursorNotChecked => vec![Named("ledger", "changed_seed_or_cursor_is_rejected")],
        Bug::AttestationIgnoresUncommitted => {
            vec![Named("ledger", "uncommitted_blocks_are_counted_once_with_their_latest_balances")]
        }
        Bug::TotalsNotChecked => {
            vec![Named("ledger", "follower_rejects_wrong_totals_wrong_height_and_a_second_attestation")]
        }
        Bug::ForgottenId => vec![Named("index", "audit_finds_a_finished_hold_that_differs_from_the_blocks")],
        Bug::StaleFilter => vec![Named("index", "restart_during_the_backfill_restores_the_state")],
        Bug::DroppedPosting => vec![Named("index", "twenty_lines_of_a_busy_account_cost_the_same_at_any_age")],
        Bug::ChangeNotHandedOver => vec![Named("index", "hand_over::")],
        Bug::SnapshotOfAnotherHeight => vec![Named("index", "snapshot_of_another_height_is_skipped")],
        Bug::StateNotChecked | Bug::WrongResultIgnored => vec![Named("node", "corrupt_leader_cannot_commit_and_exits")],
        Bug::LocalReads => vec![Named("node", "lagging_follower_waits_for_the_leaders_height_or_says_that_it_lags")],
        Bug::AnyCommitAnswers => vec![Named("node", "deposed_leader_forwards_its_request_to_the_next_leader")],
        Bug::AnswerBeforeCommit => vec![Named("node", "any_node_returns_the_balances_of_the_affected_accounts")],
        Bug::NotExecutedLie => vec![Named("node", "isolated_leader_fails_requests_while_the_quorum_continues")],
        Bug::RetryIsOwnCopy | Bug::RetryNewId => {
            vec![Named("node", "announcement_of_a_lost_proposal_does_not_clear_duplicate")]
        }
        Bug::PendingStays => vec![Named("node", "pending_amount_covers_the_writes_that_are_in_flight")],
        Bug::IncarnationNotChecked => vec![Named("node", "drop_reason_is_shown_until_a_valid_message_arrives")],
        Bug::LateAnswerTaken => vec![Named("node", "late_response_to_an_earlier_process_is_ignored")],
        Bug::GiveBackTrusted => vec![Named("node", "forwarded_request_is_never_reported_as_not_executed")],
        Bug::ClockNotCompared => vec![Named("node", "clock_that_is_wrong_from_the_start_moves_no_timestamp")],
        Bug::TimeNotChecked => vec![Named("node", "block_far_ahead_of_all_clocks_is_rejected_and_its_leader_replaced")],
        Bug::LeavesWithoutHandover => vec![Named("node", "shutdown_during_a_transfer_still_finds_a_successor")],
        Bug::RecordsNotChecked => {
            vec![Named("node", "invalid_record_is_dropped_before_its_sender_counts_as_the_leader")]
        }
        Bug::OutcastNotTold => vec![Named("node", "member_with_a_new_data_directory_reports_its_refusal_once")],
        Bug::DisputeNotTold => vec![Named("node", "both_sides_report_a_dispute_until_a_quorum_decides")],
        Bug::FinalizeTooEarly => vec![Named("node", "finalize_waits_for_the_last_member")],
        Bug::LevelNotAnnounced => vec![Named("node", "binary_below_the_level_is_excluded_and_both_sides_report_it")],
        Bug::ReplaySkipped | Bug::SyncDoesNothing => vec![Named("store", "both_stores_truncate_without_a_replacement")],
        Bug::DamageTakenForTornTail | Bug::MarkNotChecked => {
            vec![Named("store", "corruption_below_the_watermark_or_before_intact_records_is_never_truncated")]
        }
        Bug::MembersNotMarked => vec![Named("store", "missing_or_truncated_file_is_corruption")],
        Bug::DurableBeforeSync => vec![Named("daemon", "failed_sync_is_reported_once_and_never_retried")],
        Bug::CutTailVerifies => vec![Named("daemon", "detects_a_truncated_or_modified_chain")],
        Bug::TwoVotersInABlock => vec![Named("consensus", "invalid_membership_change_is_dropped")],
        Bug::FrameTakenTwice => vec![Named("channel", "each_frame_is_accepted_once_in_any_order")],
        Bug::TypoHeals => vec![Named("relay", "an_invalid_partition_changes_nothing")],
        Bug::PartitionLeaks => vec![Named("relay", "a_partition_drops_queued_and_delayed_messages")],
    }
}
