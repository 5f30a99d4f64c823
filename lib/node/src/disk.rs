//! What this node writes, and what it does once that is durable.

use std::collections::BTreeMap;

use raftbank_consensus::{Group, Index, Message, NodeId, Write};
use raftbank_log::{Batch, StateWrite};

use super::Action;
use super::context::Context;

/// What waits for a group of writes to be synced.
#[derive(Debug)]
pub(super) enum Awaited {
    /// Consensus, with the messages that promise what was written.
    Engine { group: Group, gated: Vec<(NodeId, Message)> },
    /// A peer's incarnation: its frames are accepted from now on.
    Peer { peer: NodeId, incarnation: u64 },
}

/// What consensus wants written, and the messages that promise it.
#[derive(Debug)]
struct Unchecked {
    group: Group,
    writes: Vec<Write>,
    gated: Vec<(NodeId, Message)>,
}

#[derive(Debug, Default)]
pub(super) struct Disk {
    /// Held back while the records in it are being checked.
    unchecked: Vec<Unchecked>,
    /// The number of the last group.
    last: u64,
    awaited: BTreeMap<u64, Awaited>,
    /// Applied, and not written yet.
    state: Vec<StateWrite>,
}

impl Disk {
    /// Consensus wants this written, once its records are checked.
    pub fn hold(&mut self, group: Group, writes: Vec<Write>, gated: Vec<(NodeId, Message)>) {
        self.unchecked.push(Unchecked { group, writes, gated });
    }

    /// This record is wrong. It does not reach the disk, nor does what is behind it: a power cut right after it would leave it
    /// there, undisputed. And nothing is promised with it: a lost message is always allowed. What stood there before is cut
    /// off nevertheless. A record that was written long ago stays, and so does what is written behind it.
    pub fn leave_out(&mut self, index: Index) {
        for Unchecked { writes, gated, .. } in &mut self.unchecked {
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

    /// All records are checked: writes what consensus wants.
    pub fn write_log(&mut self, cx: &mut Context) {
        for Unchecked { group, writes, gated } in std::mem::take(&mut self.unchecked) {
            self.write(Batch { writes, ..Batch::default() }, Awaited::Engine { group, gated }, cx);
        }
    }

    /// Writes and syncs, with all that was applied meanwhile.
    pub fn write(&mut self, batch: Batch, awaited: Awaited, cx: &mut Context) {
        self.last += 1;
        self.awaited.insert(self.last, awaited);
        let state = std::mem::take(&mut self.state);
        cx.act(Action::Persist { group: Some(self.last), batch: Batch { state, ..batch } });
    }

    /// A record was applied.
    pub fn applied(&mut self, write: StateWrite) {
        self.state.push(write);
    }

    /// Writes what was applied. That needs no sync of its own: it can be replayed from the log.
    pub fn write_state(&mut self, cx: &mut Context) {
        if !self.state.is_empty() {
            let batch = Batch { state: std::mem::take(&mut self.state), ..Batch::default() };
            cx.act(Action::Persist { group: None, batch });
        }
    }

    /// A group is durable: returns who waited for it.
    pub fn synced(&mut self, group: u64) -> Option<Awaited> {
        self.awaited.remove(&group)
    }

    /// Nobody waits for a sync.
    pub fn is_at_rest(&self) -> bool {
        self.awaited.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use raftbank_consensus::Record;

    use super::*;

    #[test]
    fn a_wrong_record_takes_along_only_what_is_written_with_it() {
        let record = |index| Record { index, term: 1, entry: None, members: None };
        let left = |wrong| {
            let mut disk = Disk::default();
            disk.unchecked.push(Unchecked {
                group: 1,
                writes: vec![Write::Splice { from: 5, records: (5..8).map(record).collect() }],
                gated: Vec::new(),
            });
            disk.leave_out(wrong);
            let writes = &disk.unchecked[0].writes;
            let Write::Splice { from: 5, records } = &writes[0] else { panic!("{writes:?}") };
            records.len()
        };
        assert_eq!([5, 6, 7].map(left), [0, 1, 2]);
        assert_eq!(left(4), 3, "a record of an earlier sync: the engine keeps it, and all behind it");
    }
}
