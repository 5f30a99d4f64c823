//! Shows this node's part in consensus: its vote, the end of its log, and what its peers say about themselves.

use raftbank_api::NodeReply;
use raftbank_api::consensus::{ConsensusReply, LOG_RECORDS_MAX, LogRecord, Standing};
use raftbank_consensus::{Index, Record};
use raftbank_ledger::Header;

use crate::node::Node;

/// Describes a record of a log that is committed up to `commit_index`.
pub fn log_record(record: &Record, commit_index: Index) -> LogRecord {
    let header = record.entry.as_ref().and_then(|entry| Header::of_block(entry).ok());
    let mut described = LogRecord::default();
    described.index = record.index;
    described.term = record.term;
    described.block = header.map(|header| (header.height, header.hash().0));
    described.is_committed = record.index <= commit_index;
    described
}

impl Node {
    /// The log has only the records in memory. The daemon reads the others from disk.
    pub(crate) fn consensus(&self, with_log: bool) -> NodeReply {
        let mut reply = ConsensusReply::new(self.status(), self.chain.state().engine().to_string());
        reply.vote = self.engine.stored_vote().map(|member| self.cx.name(member).to_owned());
        for (id, peer) in self.peers.all() {
            if let Some((standing, heard_ms)) = peer.standing {
                reply.peers.push((self.cx.name(id).to_owned(), standing, self.cx.since_ms(heard_ms)));
            }
        }
        reply.forked = self.peers.conflicting(&self.cx).map(|id| self.cx.name(id).to_owned()).collect();
        if with_log {
            let newest = self.engine.cached_records().rev().take(LOG_RECORDS_MAX as usize);
            let mut log: Vec<_> = newest.map(|record| log_record(record, reply.status.commit_index)).collect();
            log.reverse();
            reply.log = Some(log);
        }
        NodeReply::Consensus(Box::new(reply))
    }

    /// What this node tells its peers about itself.
    pub(crate) fn standing(&self) -> Standing {
        let tip = self.chain.state().tip();
        Standing::new(self.wire_role(), self.leadership.term(), tip.height, tip.hash.0)
    }
}
