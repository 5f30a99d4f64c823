//! Shows this node's part in consensus: its vote, the end of its log, and what its peers say about themselves.

use raftbank_api::consensus::{ConsensusView, LOG_RECORDS_MAX, LogRecord, Standing};
use raftbank_consensus::{Index, Record};
use raftbank_ledger::Header;

use crate::node::Node;

/// Describes a record of a log that is committed up to `commit_index`.
pub fn log_record(record: &Record, commit_index: Index) -> LogRecord {
    let header = record.entry.as_ref().and_then(|entry| Header::of_block(entry).ok());
    let block = header.map(|header| (header.height, header.hash().0));
    LogRecord { index: record.index, term: record.term, block, is_committed: record.index <= commit_index }
}

impl Node {
    /// The log has only the records in memory. The daemon reads the others from disk.
    pub(crate) fn consensus_view(&self, with_log: bool) -> ConsensusView {
        let mut peers = Vec::new();
        for (id, peer) in self.peers.all() {
            if let Some((standing, heard_ms)) = peer.standing {
                peers.push((self.cx.name(id).to_owned(), standing, self.cx.since_ms(heard_ms)));
            }
        }
        ConsensusView {
            engine: self.chain.state().engine().to_string(),
            vote: self.engine.stored_vote().map(|member| self.cx.name(member).to_owned()),
            peers,
            log: with_log.then(|| self.newest_records()),
            forked: self.peers.conflicting(&self.cx).map(|id| self.cx.name(id).to_owned()).collect(),
            report: self.leader_report(),
        }
    }

    fn newest_records(&self) -> Vec<LogRecord> {
        let committed = self.engine.status().committed;
        let newest = self.engine.cached_records().rev().take(LOG_RECORDS_MAX as usize);
        let mut log: Vec<_> = newest.map(|record| log_record(record, committed)).collect();
        log.reverse();
        log
    }

    /// What this node tells its peers about itself.
    pub(crate) fn standing(&self) -> Standing {
        let tip = self.chain.state().tip();
        Standing::new(self.wire_role(), self.leadership.term(), tip.height, tip.hash.0)
    }
}
