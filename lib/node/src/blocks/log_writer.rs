//! Emits writes to the store, and remembers what waits for each fsync.
//!
//! This is where "sync, then acknowledge" is kept. Consensus hands over its writes together with the messages that
//! depend on them: a vote with the term and vote, an acknowledgement with its records. They pass three stages:
//!
//! 1. *Staged,* while the node validates the records. An invalid one never reaches the disk.
//! 2. *Written,* as a numbered group. The messages wait here, under that number.
//! 3. *Synced,* when the store reports the number. Only now are the messages released.
//!
//! A crash before the third stage loses nothing that was promised to anyone.

use std::collections::BTreeMap;

use raftbank_consensus::{Group, Index, Message, NodeId, Term, Write};
use raftbank_log::{Batch, StateWrite};

use crate::action::Action;
use crate::context::Context;

/// Something that waits for a group of writes to be synced.
#[derive(Debug)]
pub(crate) enum SyncWaiter {
    /// Consensus, with the votes and acknowledgements that must not be sent before the fsync.
    Engine { group: Group, gated: Vec<(NodeId, Message)> },
    /// A peer's incarnation. Its messages are accepted once that is durable.
    Peer { peer: NodeId, incarnation: u64 },
    /// The incarnation of a peer that this node knows only from its leader.
    Introduced { peer: NodeId, incarnation: u64 },
    /// A leader's disk probe, which is answered once its write is durable.
    Probe { leader: NodeId, term: Term, number: u64 },
}

/// Writes that consensus has requested, and the messages that depend on them.
#[derive(Debug)]
struct StagedWrites {
    group: Group,
    writes: Vec<Write>,
    gated: Vec<(NodeId, Message)>,
}

#[derive(Debug, Default)]
pub(crate) struct LogWriter {
    /// Held back until their records are validated.
    staged: Vec<StagedWrites>,
    /// The number of the last group.
    last: u64,
    waiters: BTreeMap<u64, SyncWaiter>,
    /// Applied state that is not written yet.
    state: Vec<StateWrite>,
}

impl LogWriter {
    pub fn stage(&mut self, group: Group, writes: Vec<Write>, gated: Vec<(NodeId, Message)>) {
        assert!(self.staged.last().is_none_or(|last| last.group < group), "groups are written in order");
        self.staged.push(StagedWrites { group, writes, gated });
    }

    /// Drops an invalid record and those after it from the staged writes: a crash would otherwise leave it on disk,
    /// undisputed. The dependent messages are dropped too, which is always safe. The write still truncates the log. A
    /// record from an earlier fsync stays, and so does everything after it.
    pub fn discard_from(&mut self, index: Index) {
        for StagedWrites { writes, gated, .. } in &mut self.staged {
            for write in writes {
                if let Write::Splice { from, records } = write
                    && *from <= index
                    && records.last().is_some_and(|last| last.index >= index)
                {
                    records.retain(|record| record.index < index);
                    gated.clear();
                }
            }
        }
    }

    /// Writes the staged records, once all are validated.
    pub fn write_log(&mut self, cx: &mut Context) {
        for StagedWrites { group, writes, gated } in std::mem::take(&mut self.staged) {
            self.write(Batch { writes, ..Batch::default() }, SyncWaiter::Engine { group, gated }, cx);
        }
    }

    /// Writes and syncs a batch, together with the state applied since the last write.
    pub fn write(&mut self, batch: Batch, waiter: SyncWaiter, cx: &mut Context) {
        self.last += 1;
        self.waiters.insert(self.last, waiter);
        let state = std::mem::take(&mut self.state);
        cx.act(Action::Persist { group: Some(self.last), batch: Batch { state, ..batch } });
    }

    /// Makes the store write and sync without changing anything. At most one probe is pending, since leaders repeat them.
    pub fn probe(&mut self, leader: NodeId, term: Term, number: u64, cx: &mut Context) {
        if self.waiters.values().any(|waiter| matches!(waiter, SyncWaiter::Probe { .. })) {
            return;
        }
        self.last += 1;
        self.waiters.insert(self.last, SyncWaiter::Probe { leader, term, number });
        cx.act(Action::Persist { group: Some(self.last), batch: Batch { is_probe: true, ..Batch::default() } });
    }

    pub fn applied(&mut self, write: StateWrite) {
        self.state.push(write);
    }

    /// Writes the applied state. It needs no fsync, because it can be replayed from the log.
    pub fn write_state(&mut self, cx: &mut Context) {
        if !self.state.is_empty() {
            let batch = Batch { state: std::mem::take(&mut self.state), ..Batch::default() };
            cx.act(Action::Persist { group: None, batch });
        }
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub fn unwritten_state(&self) -> &[StateWrite] {
        &self.state
    }

    pub fn synced(&mut self, group: u64) -> Option<SyncWaiter> {
        self.waiters.remove(&group)
    }

    pub fn is_idle(&self) -> bool {
        self.waiters.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use raftbank_consensus::Record;

    use super::*;

    #[test]
    fn invalid_record_discards_only_the_rest_of_its_write() {
        let record = |index| Record { index, term: 1, entry: None, members: None };
        let left = |invalid| {
            let mut writer = LogWriter::default();
            writer.staged.push(StagedWrites {
                group: 1,
                writes: vec![Write::Splice { from: 5, records: (5..8).map(record).collect() }],
                gated: Vec::new(),
            });
            writer.discard_from(invalid);
            let writes = &writer.staged[0].writes;
            let Write::Splice { from: 5, records } = &writes[0] else { panic!("{writes:?}") };
            records.len()
        };
        assert_eq!([5, 6, 7].map(left), [0, 1, 2]);
        assert_eq!(left(4), 3, "consensus keeps a record from an earlier fsync, and all after it");
    }
}
