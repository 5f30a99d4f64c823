//! Which hunters look for which bug, in this order; and which bugs of the lists cannot exist here.

use raftbank_planted::Bug;

use super::Hunter;

/// Who looks for it, in this order: the quickest first.
pub fn hunters(bug: Bug) -> &'static [Hunter] {
    use Hunter::{Bank, Core, Scenes};
    const CONSENSUS: Hunter = Hunter::Tests("consensus");
    const DAEMON: Hunter = Hunter::Tests("daemon");
    const LEDGER: Hunter = Hunter::Tests("ledger");
    const NODE: Hunter = Hunter::Tests("node");
    const RELAY: Hunter = Hunter::Tests("relay");
    const STORE: Hunter = Hunter::Tests("store");
    const WIRE: Hunter = Hunter::Tests("wire");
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
        Bug::FinalizeTooEarly | Bug::LevelNotAnnounced => &[Bank],
        Bug::FrameTakenTwice => &[WIRE],
        Bug::TypoHeals | Bug::PartitionLeaks => &[RELAY],
    }
}

/// What was asked for and cannot be planted here, with the reason.
pub const IMPOSSIBLE: [(&str, &str); 8] = [
    ("a verification that never reads the values", "they are stored only in the blocks, all of which it executes"),
    (
        "an applied index that is stored apart from the data it belongs to, a torn checkpoint",
        "balances and values are stored nowhere: each start makes them again from the blocks",
    ),
    (
        "an index adopted without its snapshot, a failed install of one",
        "none is ever installed: every block is kept, and a node catches up by records",
    ),
    (
        "the tail of a sealed log segment that is never synced",
        "the log is one file of sled, and every sync is of the whole file: see sync-does-nothing",
    ),
    ("a read served before its index is applied", "records are applied in the step that commits them, before any read"),
    (
        "pickle and eval, a short read taken for a message",
        "frames carry their length, and one bounded codec reads them",
    ),
    ("elections on the wall clock", "consensus has no clock but ticks, and ids are given by clients"),
    ("busy loops, a key in the repository", "no behaviour of a node that a switch could change"),
];
