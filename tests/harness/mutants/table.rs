//! Which tests are expected to catch each mutant.
//!
//! If the named test does not catch its mutant, the rest of its crate runs, and the report says `all of CRATE`. Update
//! the table then.

use raftbank_mutants::Mutant;

use super::TestSuite::{self, ClusterSim, ConsensusSim, Named};

/// The consensus scripts hit corner cases that take the simulators thousands of seeds.
const SCRIPTS: TestSuite = Named("consensus", "scripts_match");
/// The scripted scenarios of the consensus simulator.
const SCENES: TestSuite = Named("tests", "consensus_scenes");

/// The suites that should kill a mutant, fastest first. Naming one test keeps a run of all mutants short.
pub fn suites(mutant: Mutant) -> Vec<TestSuite> {
    match mutant {
        Mutant::ChangeBeforeNoop
        | Mutant::ChangeAtCommit
        | Mutant::LearnerCounts
        | Mutant::PromisesTwice
        | Mutant::VoteNotSynced
        | Mutant::VoteRequestNotSynced
        | Mutant::AckBeforeSync
        | Mutant::LeaderCountsUnsynced
        | Mutant::AckLastIndex
        | Mutant::HalfIsQuorum
        | Mutant::LeaderKeepsLeading
        | Mutant::VoteForgotten
        | Mutant::NoLogCheck
        | Mutant::ReadWithoutQuorum
        | Mutant::LeaseRead
        | Mutant::ReadBeforeNoop
        | Mutant::AppendTruncates
        | Mutant::HeartbeatCommits
        | Mutant::ReplaysUndecided
        | Mutant::OlderTermAccepted
        | Mutant::FixedTimeout
        | Mutant::TransferVotesTwice => vec![ConsensusSim, ClusterSim],
        Mutant::AdoptsFirstLog
        | Mutant::AdoptsHalfALog
        | Mutant::PromisesOfOldMembers
        | Mutant::OlderTermCommit
        | Mutant::StaleReplyVouches
        | Mutant::StaleTimeoutNow
        | Mutant::TimeoutIgnoresDisk
        | Mutant::TermUnbounded => vec![SCRIPTS],
        Mutant::NoCheckQuorum | Mutant::NoPreVote | Mutant::FollowersOneBehind => vec![SCENES],
        Mutant::RelayEditOutranks
        | Mutant::RelayListNotSynced
        | Mutant::MinorityConfirmsRelays
        | Mutant::StoredCountsAsMoved
        | Mutant::SeedDialledForever
        | Mutant::AnyRelayInjectsFaults => vec![ClusterSim],
        Mutant::IdsLostAtRestart
        | Mutant::CopiesForgotten
        | Mutant::OwnCopyIsDuplicate
        | Mutant::AnswerFromUncommitted
        | Mutant::AnswerWithoutEffects
        | Mutant::LaterTimeNotChecked
        | Mutant::OrphanKept
        | Mutant::PipelinesTooEarly
        | Mutant::PipelinesAcrossChange => vec![ClusterSim],
        Mutant::CopyNotFenced | Mutant::CopyVotesUnchecked => vec![Named("node", "tests::fencing"), ClusterSim],
        Mutant::FencedInService | Mutant::FencedAfterKill | Mutant::PromiseNotDurable => {
            vec![Named("node", "tests::fencing")]
        }
        Mutant::ForkNotSeen | Mutant::MemberTakenForClone | Mutant::CloneRaisesFork => {
            vec![Named("node", "tests::forks"), ClusterSim]
        }
        Mutant::ForeignPromisesCount | Mutant::QuorumTakenForClones => vec![Named("node", "tests::forks")],
        Mutant::IsolatedForkServes => vec![Named("node", "forked_node_confirms_no_retry_once_it_is_isolated")],
        Mutant::DisputeIgnoresBytes => vec![Named("consensus", "dispute_does_not_extend_to_other_bytes")],
        Mutant::TableSaltPublished => vec![Named("node", "table_salt_depends_on_the_secret")],
        Mutant::ReseedsOnlyWithoutLinks => vec![Named("node", "copies_of_one_memory_share_no_nonce")],
        Mutant::ReplacedBlockKept => vec![Named("node", "lost_blocks_are_retried_although_the_new_log_is_shorter")],
        Mutant::RepeatInBlockTwice | Mutant::LinkedKeepsFirstLeg => {
            vec![Named("ledger", "refusal_names_its_leg_and_account_as_the_block_had_left_them")]
        }
        Mutant::DuplicateSaysCommitted => vec![Named("ledger", "id_is_used_once_across_blocks_and_verbs")],
        Mutant::FundsOfBlockBefore | Mutant::ReversalNotCounted => {
            vec![Named("ledger", "evicted_requests_are_still_paid_and_refunded_only_once")]
        }
        Mutant::ZeroAccepted => vec![Named("ledger", "amount_is_positive_and_within_its_assets_decimals")],
        Mutant::RefusalByChance | Mutant::BackfillSkipsLeaf | Mutant::AttestationNets => {
            vec![Named("ledger", "attestation_describes_the_state_before_its_block_and_replays")]
        }
        Mutant::NonceNotVerified | Mutant::HashOmitsPrevious => {
            vec![Named("ledger", "every_flipped_bit_of_a_block_is_detected")]
        }
        Mutant::PreviousNotVerified | Mutant::TimeGoesBack => {
            vec![Named("ledger", "block_that_does_not_extend_the_tip_is_rejected")]
        }
        Mutant::VoidKeepsHold => vec![Named("ledger", "freeze_needs_an_open_account_and_survives_closing_it")],
        Mutant::ExpiryByClock => vec![Named("ledger", "closing_only_closes_days_and_reopening_only_reopens_them")],
        Mutant::OverdraftOfAnotherAsset => {
            vec![Named("ledger", "overdraft_limit_is_enforced_and_can_be_lowered_below_the_debt")]
        }
        Mutant::OwnFourEyes => vec![Named("ledger", "four_eyes_hold_needs_two_authors")],
        Mutant::IdExpires | Mutant::TransactionKeepsStep | Mutant::StepRefundNotCounted => {
            vec![Named("ledger", "ledger_agrees_with_the_model_however_its_state_is_reached")]
        }
        Mutant::TransactionKeepsHoldId | Mutant::FrozenHoldPosted => {
            vec![Named("ledger", "nothing_leaves_a_frozen_account")]
        }
        Mutant::ClosedPeriodIgnored | Mutant::ControlsLostInSnapshot => {
            vec![Named("ledger", "controls_apply_in_their_own_block_after_an_uncommitted_one_and_after_a_restart")]
        }
        Mutant::EarlierSourceOverdraws => vec![Named("ledger", "only_the_last_source_of_a_draw_uses_its_overdraft")],
        Mutant::CaptureRefundNotUnderHold => {
            vec![Named("ledger", "refunds_of_captures_and_of_their_hold_share_one_total")]
        }
        Mutant::FourEyesHoldRaised => vec![Named("ledger", "four_eyes_hold_can_shrink_but_not_grow")],
        Mutant::FrozenHoldExtended => vec![Named("ledger", "frozen_payers_hold_can_shrink_but_neither_grow_nor_pay")],
        Mutant::LimitIgnored => vec![Named("ledger", "limit_bounds_a_hold_that_grew_after_it_was_read")],
        Mutant::StaleLookup => vec![Named("ledger", "lookup_covers_only_its_own_requests_until_the_next_eviction")],
        Mutant::SeedReused => vec![Named("ledger", "guessing_a_neighbour_succeeds_at_level_2_and_fails_at_level_3")],
        Mutant::SeedNotBound | Mutant::CursorNotChecked => vec![Named("ledger", "changed_seed_or_cursor_is_rejected")],
        Mutant::MovementsNotChecked => vec![Named("ledger", "follower_rejects_a_wrong_movement_root")],
        Mutant::AttestationIgnoresUncommitted => {
            vec![Named("ledger", "uncommitted_blocks_are_counted_once_with_their_latest_balances")]
        }
        Mutant::TotalsNotChecked => {
            vec![Named("ledger", "follower_rejects_wrong_totals_wrong_height_and_a_second_attestation")]
        }
        Mutant::ForgottenId => vec![Named("index", "audit_finds_a_finished_hold_that_differs_from_the_blocks")],
        Mutant::StaleFilter => vec![Named("index", "restart_during_the_backfill_restores_the_state")],
        Mutant::DroppedPosting => vec![Named("index", "twenty_lines_of_a_busy_account_cost_the_same_at_any_age")],
        Mutant::ChangeNotHandedOver => vec![Named("index", "hand_over::")],
        Mutant::SnapshotOfAnotherHeight => vec![Named("index", "snapshot_of_another_height_is_skipped")],
        Mutant::StateNotChecked | Mutant::WrongResultIgnored => {
            vec![Named("node", "corrupt_leader_cannot_commit_and_exits")]
        }
        Mutant::LocalReads => vec![Named("node", "lagging_follower_waits_for_the_leaders_height_or_says_that_it_lags")],
        Mutant::AnyCommitAnswers => vec![Named("node", "deposed_leader_forwards_its_request_to_the_next_leader")],
        Mutant::AnswerBeforeCommit => vec![Named("node", "any_node_returns_the_balances_of_the_affected_accounts")],
        Mutant::NotExecutedLie => vec![Named("node", "isolated_leader_fails_requests_while_the_quorum_continues")],
        Mutant::RetryIsOwnCopy | Mutant::RetryNewId => {
            vec![Named("node", "announcement_of_a_lost_proposal_does_not_clear_duplicate")]
        }
        Mutant::PendingStays => vec![Named("node", "pending_amount_covers_the_writes_that_are_in_flight")],
        Mutant::IncarnationNotChecked => vec![Named("node", "drop_reason_is_shown_until_a_valid_message_arrives")],
        Mutant::LateAnswerTaken => vec![Named("node", "late_response_to_an_earlier_process_is_ignored")],
        Mutant::GiveBackTrusted => vec![Named("node", "forwarded_request_is_never_reported_as_not_executed")],
        Mutant::ClockNotCompared => vec![Named("node", "clock_that_is_wrong_from_the_start_moves_no_timestamp")],
        Mutant::TimeNotChecked => {
            vec![Named("node", "block_far_ahead_of_all_clocks_is_rejected_and_its_leader_replaced")]
        }
        Mutant::LeavesWithoutHandover => vec![Named("node", "shutdown_during_a_transfer_still_finds_a_successor")],
        Mutant::RecordsNotChecked => {
            vec![Named("node", "invalid_record_is_dropped_before_its_sender_counts_as_the_leader")]
        }
        Mutant::OutcastNotTold => vec![Named("node", "member_with_a_new_data_directory_reports_its_refusal_once")],
        Mutant::StalledLeaderStays | Mutant::YieldsWithoutQuorum => vec![Named("node", "stalled_disk::"), ClusterSim],
        Mutant::YieldsToSlowDisk => vec![Named("node", "stalled_disk::")],
        Mutant::DisputeNotTold => vec![Named("node", "both_sides_report_a_dispute_until_a_quorum_decides")],
        Mutant::SignersNotAsked => vec![Named("node", "promotion_waits_until_the_voters_can_sign")],
        Mutant::PreviousQuorumIgnored => vec![Named("node", "voter_that_has_just_died_is_not_removed_if_it_must_sign")],
        Mutant::OnlyNewestHeadSigned => vec![Named("node", "removed_voter_signs_although_it_gets_no_further_blocks")],
        Mutant::FinalizeWhileUnsigned => vec![Named("node", "finalize_waits_for_a_removed_voter_to_sign")],
        Mutant::StopWithoutProof => vec![Named("node", "removed_node_asks_to_be_stopped_only_on_proof")],
        Mutant::RetryForgetsLocalDate => vec![ClusterSim],
        Mutant::ConditionIgnored | Mutant::ConditionNotForwarded => vec![ClusterSim],
        Mutant::ConditionCheckedEarly => {
            vec![Named("node", "new_leader_applies_a_setting_before_it_checks_a_condition")]
        }
        Mutant::PromotedWithoutSignature => vec![Named("node", "learner_that_has_just_died_is_not_promoted")],
        Mutant::VoterRecreatedFromCopy | Mutant::HungVoterCounts => vec![ClusterSim],
        Mutant::PromotesBeforeRemoval => {
            vec![Named("client", "quorum_never_depends_on_the_successor_of_a_dead_voter"), ClusterSim]
        }
        Mutant::DisksNotProbed => vec![Named("node", "tests::member_health"), ClusterSim],
        Mutant::CopyTrusted => vec![Named("store", "bad_copy_is_refused_by_name")],
        Mutant::CopyNotSynced => vec![Named("store", "crash_at_any_step_of_an_adoption_leaves_all_or_nothing")],
        Mutant::FilterNotAudited => vec![Named("index", "audit_finds_a_blank_filter")],
        Mutant::PostingsNotAudited => {
            vec![Named("index", "verification_finds_a_wrong_past_balance_digest_or_copy_of_a_header")]
        }
        Mutant::SnapshotNotAudited => vec![Named("index", "audit_finds_any_wrong_byte_of_a_snapshot")],
        Mutant::RepairNotAnchored => vec![Named("store", "index_that_does_not_lead_into_the_log_repairs_nothing")],
        Mutant::LastCopyDeleted => vec![Named("store", "rebuild_deletes_no_index_file_while_a_range_is_damaged")],
        Mutant::FinalizeTooEarly => vec![Named("node", "finalize_waits_for_the_last_member")],
        Mutant::LevelNotAnnounced => vec![Named("node", "binary_below_the_level_is_excluded_and_both_sides_report_it")],
        Mutant::ReplaySkipped | Mutant::SyncDoesNothing => {
            vec![Named("store", "both_stores_truncate_without_a_replacement")]
        }
        Mutant::DamageTakenForTornTail | Mutant::MarkNotChecked => {
            vec![Named("store", "corruption_below_the_watermark_or_before_intact_records_is_never_truncated")]
        }
        Mutant::ZerosOverTip => vec![Named("store", "zeros_overwrite_no_row")],
        Mutant::MembersNotMarked => vec![Named("store", "missing_or_truncated_file_is_corruption")],
        Mutant::DurableBeforeSync => vec![Named("daemon", "failed_sync_is_reported_once_and_never_retried")],
        Mutant::CutTailVerifies => vec![Named("daemon", "detects_a_truncated_or_modified_chain")],
        Mutant::TwoVotersInABlock => vec![Named("consensus", "invalid_membership_change_is_dropped")],
        Mutant::FrameTakenTwice => vec![Named("channel", "each_frame_is_accepted_once_in_any_order")],
        Mutant::TypoHeals => vec![Named("relay", "an_invalid_partition_changes_nothing")],
        Mutant::PartitionLeaks => vec![Named("relay", "a_partition_drops_queued_and_delayed_messages")],
    }
}
