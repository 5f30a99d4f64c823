//! Which tests are expected to catch each mutant.

use raftbank_planted::Bug;

use super::TestSuite;

/// The suites that should kill a mutant, fastest first.
pub fn suites(bug: Bug) -> &'static [TestSuite] {
    use TestSuite::{ClusterSim, ConsensusSim, Scenes};
    const CHANNEL: TestSuite = TestSuite::Tests("channel");
    const CONSENSUS: TestSuite = TestSuite::Tests("consensus");
    const DAEMON: TestSuite = TestSuite::Tests("daemon");
    const INDEX: TestSuite = TestSuite::Tests("index");
    const LEDGER: TestSuite = TestSuite::Tests("ledger");
    const NODE: TestSuite = TestSuite::Tests("node");
    const RELAY: TestSuite = TestSuite::Tests("relay");
    const STORE: TestSuite = TestSuite::Tests("store");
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
        | Bug::PromisesOfOldMembers => &[ConsensusSim, ClusterSim],
        // Rare in the simulators, but a consensus script hits them directly.
        Bug::OlderTermCommit | Bug::TermUnbounded => &[CONSENSUS, ClusterSim],
        Bug::ForgottenId | Bug::StaleFilter | Bug::DroppedPosting | Bug::SnapshotOfAnotherHeight => &[INDEX],
        Bug::ChangeNotHandedOver => &[INDEX],
        Bug::SeedReused | Bug::SeedNotBound | Bug::CursorNotChecked | Bug::BackfillSkipsLeaf => &[LEDGER],
        Bug::AttestationNets | Bug::AttestationIgnoresUncommitted | Bug::TotalsNotChecked => &[LEDGER],
        Bug::StaleLookup => &[LEDGER, ClusterSim],
        Bug::RecordsNotChecked => &[NODE, ClusterSim],
        Bug::NoCheckQuorum | Bug::NoPreVote | Bug::FollowersOneBehind => &[Scenes, ClusterSim],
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
        | Bug::TimeGoesBack => &[LEDGER, ClusterSim],
        Bug::IdsLostAtRestart
        | Bug::StateNotChecked
        | Bug::WrongResultIgnored
        | Bug::LocalReads
        | Bug::AnyCommitAnswers
        | Bug::AnswerBeforeCommit
        | Bug::NotExecutedLie
        | Bug::RetryIsOwnCopy
        | Bug::RetryNewId
        | Bug::AccountsDropRow
        | Bug::ClockNotCompared
        | Bug::GiveBackTrusted => &[NODE, ClusterSim],
        Bug::CopiesForgotten | Bug::OwnCopyIsDuplicate => &[ClusterSim],
        Bug::MarkNotChecked | Bug::MembersNotMarked | Bug::SyncDoesNothing => &[STORE, ClusterSim],
        // No simulated node is Byzantine, and no simulated client checks these.
        Bug::ZeroAccepted | Bug::NonceNotVerified | Bug::PreviousNotVerified | Bug::HashOmitsPrevious => &[LEDGER],
        Bug::PendingStays
        | Bug::LateAnswerTaken
        | Bug::IncarnationNotChecked
        | Bug::OutcastNotTold
        | Bug::DisputeNotTold
        | Bug::TimeNotChecked
        | Bug::LeavesWithoutHandover => &[NODE],
        // The simulators have their own disk and sync driver, and consensus repairs what a faulty start omits.
        Bug::DamageTakenForTornTail | Bug::ReplaySkipped => &[STORE],
        Bug::DurableBeforeSync | Bug::CutTailVerifies => &[DAEMON],
        Bug::StaleTimeoutNow | Bug::TwoVotersInABlock => &[CONSENSUS],
        Bug::FinalizeTooEarly | Bug::LevelNotAnnounced => &[NODE, ClusterSim],
        Bug::AnswerFromUncommitted
        | Bug::LaterTimeNotChecked
        | Bug::OrphanKept
        | Bug::PipelinesTooEarly
        | Bug::PipelinesAcrossChange => &[NODE],
        Bug::FrameTakenTwice => &[CHANNEL],
        Bug::TypoHeals | Bug::PartitionLeaks => &[RELAY],
    }
}
