//! Decides whether a new data directory continues a membership, or begins a cluster of its own.

use raftbank_member::job::Source;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    /// The member has the number and the cluster that its source names.
    Kept,
    /// It is the only member of a cluster with a new id.
    New,
    /// It must not be created: without the votes and blocks of its first directory, it could help to commit a fork.
    Forfeited,
}

/// `has_run`: there is evidence that the member which the source names has had a data directory before.
pub fn choose(source: Source, has_run: bool) -> Identity {
    match source {
        // These may lack blocks that a quorum has acknowledged. Under the old identity, neither the old members nor a
        // client that is pinned to the cluster would notice that loss.
        Source::OwnData | Source::Backup | Source::Export => Identity::New,
        // A migration derives its block 0 from the old chain, so a second one would be the same cluster.
        Source::Genesis | Source::Invitation | Source::Format3 if has_run => Identity::Forfeited,
        Source::Genesis | Source::Invitation | Source::Format3 => Identity::Kept,
    }
}

#[cfg(test)]
mod tests {
    use super::Identity::{Forfeited, Kept, New};
    use super::{Source, choose};

    #[test]
    fn only_a_member_that_has_promised_nothing_keeps_its_identity() {
        for (source, unused, used) in [
            (Source::Genesis, Kept, Forfeited),
            (Source::Invitation, Kept, Forfeited),
            (Source::Format3, Kept, Forfeited),
            (Source::OwnData, New, New),
            (Source::Backup, New, New),
            (Source::Export, New, New),
        ] {
            assert_eq!([choose(source, false), choose(source, true)], [unused, used], "{source:?}");
        }
    }
}
