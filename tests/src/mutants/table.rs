//! Which tests are expected to catch each mutant.

use raftbank_planted::Bug;

use super::Hunter;

/// Who looks for it, in this order: the quickest first.
pub fn hunters(bug: Bug) -> &'static [Hunter] {
    use Hunter::{Bank, Core, Scenes};
    const CHANNEL: Hunter = Hunter::Tests("channel");
    const CONSENSUS: Hunter = Hunter::Tests("consensus");
    const DAEMON: Hunter = Hunter::Tests("daemon");
    const INDEX: Hunter = Hunter::Tests("index");
    const LEDGER: Hunter = Hunter::Tests("ledger");
    const NODE: Hunter = Hunter::Tests("node");
    const RELAY: Hunter = Hunter::Tests("relay");
    const STORE: Hunter = Hunter::Tests("store");
    match bug {
        Bug::VoteNotSynced
        | Bug::VoteRequestNotSynced
        | Bug::AckBeforeSync
        | Bug::LeaderCountsUnsynced
        | Bug::AckLastIndex
        | Bug::StaleReplyVouches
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
        | Bug::ChangeBeforeNoop
        | Bug::ChangeAtCommit
        | Bug::LearnerCounts
        | Bug::TransferVotesTwice
        | Bug::PromisesTwice
        | Bug::AdoptsFirstLog
        | Bug::AdoptsHalfALog
        | Bug::PromisesOfOldMembers => &[Core, Bank],
        // Rare in the simulators, and seen at once by hand.
        Bug::OlderTermCommit | Bug::TermUnbounded => &[CONSENSUS, Bank],
        Bug::ForgottenId | Bug::StaleFilter | Bug::DroppedPosting | Bug::SnapshotOfAnotherHeight => &[INDEX],
        Bug::SeedReused | Bug::SeedNotBound | Bug::CursorNotChecked | Bug::BackfillSkipsLeaf => &[LEDGER],
        Bug::AttestationNets | Bug::AttestationIgnoresUncommitted | Bug::TotalsNotChecked => &[LEDGER],
        Bug::StaleLookup => &[LEDGER, Bank],
        Bug::RecordsNotChecked => &[NODE, Bank],
        Bug::NoCheckQuorum | Bug::NoPreVote | Bug::FollowersOneBehind => &[Scenes, Bank],
        Bug::IdExpires
        | Bug::RepeatInBlockTwice
        | Bug::DuplicateSaysCommitted
        | Bug::FundsOfBlockBefore
        | Bug::RefusalByChance
        | Bug::LinkedKeepsFirstLeg
        | Bug::VoidKeepsHold
        | Bug::ExpiryByClock
        | Bug::ReversalNotCounted
        | Bug::OverdraftOfAnotherAsset
        | Bug::OwnFourEyes
        | Bug::TransactionKeepsStep
        | Bug::TransactionKeepsHoldId
        | Bug::StepRefundNotCounted
        | Bug::FrozenHoldPosted
        | Bug::ClosedPeriodIgnored
        | Bug::ControlsLostInSnapshot
        | Bug::TimeGoesBack => &[LEDGER, Bank],
        Bug::IdsLostAtRestart
        | Bug::StateNotChecked
        | Bug::WrongResultIgnored
        | Bug::LocalReads
        | Bug::AnyCommitAnswers
        | Bug::AnswerBeforeCommit
        | Bug::NotExecutedLie
        | Bug::RetryNewId
        | Bug::AccountsDropRow
        | Bug::ClockNotCompared
        | Bug::GiveBackTrusted => &[NODE, Bank],
        Bug::CopiesForgotten | Bug::OwnCopyIsDuplicate => &[Bank],
        Bug::MarkNotChecked | Bug::MembersNotMarked | Bug::SyncDoesNothing => &[STORE, Bank],
        // No simulated node tells lies, and no simulated client looks at these.
        Bug::ZeroAccepted | Bug::NonceNotVerified | Bug::PreviousNotVerified | Bug::HashOmitsPrevious => &[LEDGER],
        Bug::PendingStays
        | Bug::LateAnswerTaken
        | Bug::IncarnationNotChecked
        | Bug::OutcastNotTold
        | Bug::DisputeNotTold
        | Bug::TimeNotChecked
        | Bug::LeavesWithoutHandover => &[NODE],
        // The simulators have a disk of their own, and a driver of syncs.
        // And consensus brings back what a start leaves out.
        Bug::DamageTakenForTornTail | Bug::ReplaySkipped => &[STORE],
        Bug::DurableBeforeSync | Bug::CutTailVerifies => &[DAEMON],
        Bug::StaleTimeoutNow | Bug::TwoVotersInABlock => &[CONSENSUS],
        Bug::FinalizeTooEarly | Bug::LevelNotAnnounced => &[NODE, Bank],
        Bug::FrameTakenTwice => &[CHANNEL],
        Bug::TypoHeals | Bug::PartitionLeaks => &[RELAY],
    }
}
