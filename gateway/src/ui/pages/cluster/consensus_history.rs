//! What only a comparison of successive polls shows: elections, and records that a later leader has replaced.
//!
//! It begins when the Cluster page is opened, and misses whatever comes and goes between two polls.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_client::api::StatusReply;
use raftbank_client::api::consensus::{ConsensusView, LogRecord};

const ELECTIONS_MAX: usize = 5;

#[derive(Clone, Debug, Default)]
pub struct History {
    /// The newest terms that were seen to have a leader.
    pub elections: BTreeMap<u64, Election>,
    /// By node and index: the last uncommitted record that was seen there, while that index is among the newest.
    uncommitted: BTreeMap<String, BTreeMap<u64, LogRecord>>,
    has_polled: bool,
}

#[derive(Clone, Debug)]
pub struct Election {
    pub leader: String,
    /// When its result was first seen, in Unix milliseconds. `None` if it precedes the first poll.
    pub seen_ms: Option<u64>,
    /// The responding nodes that have stored a vote for the leader.
    pub voters: BTreeSet<String>,
}

impl History {
    /// Adds the responses of one poll.
    pub fn observe<'a>(&mut self, nodes: impl Iterator<Item = &'a StatusReply>, now_ms: u64) {
        for status in nodes {
            let ConsensusView { vote, log, .. } = &status.consensus;
            if let Some(leader) = &status.leader {
                let seen_ms = self.has_polled.then_some(now_ms);
                let new = || Election { leader: leader.clone(), seen_ms, voters: BTreeSet::new() };
                let election = self.elections.entry(status.term).or_insert_with(new);
                if vote.as_ref() == Some(leader) {
                    election.voters.insert(status.node.clone());
                }
            }
            self.observe_log(&status.node, log.as_deref().unwrap_or_default());
        }
        while self.elections.len() > ELECTIONS_MAX {
            self.elections.pop_first();
        }
        self.has_polled = true;
    }

    fn observe_log(&mut self, node: &str, log: &[LogRecord]) {
        let Some(oldest) = log.first() else { return };
        let uncommitted = self.uncommitted.entry(node.to_owned()).or_default();
        uncommitted.retain(|index, _| *index >= oldest.index);
        for record in log.iter().filter(|record| !record.is_committed) {
            // A replacement that is not committed yet must not hide what it has replaced.
            uncommitted.entry(record.index).or_insert_with(|| record.clone());
        }
    }

    /// The record that this node had in this one's place. Index and term identify a record.
    pub fn replaced(&self, node: &str, record: &LogRecord) -> Option<&LogRecord> {
        self.uncommitted.get(node)?.get(&record.index).filter(|earlier| earlier.term != record.term)
    }
}

#[cfg(test)]
mod tests {
    use super::{History, LogRecord};

    fn record(index: u64, term: u64, is_committed: bool) -> LogRecord {
        LogRecord { index, term, is_committed, ..LogRecord::default() }
    }

    #[test]
    fn only_a_record_of_another_term_counts_as_a_replacement() {
        let mut history = History::default();
        history.observe_log("n1", &[record(4, 1, false), record(5, 1, false)]);
        history.observe_log("n1", &[record(4, 1, true), record(5, 2, false)]);
        assert_eq!(history.replaced("n1", &record(4, 1, true)), None);
        assert_eq!(history.replaced("n1", &record(5, 2, true)), Some(&record(5, 1, false)));
        assert_eq!(history.replaced("n2", &record(5, 2, true)), None);
        history.observe_log("n1", &[record(6, 2, true)]);
        assert!(history.uncommitted["n1"].is_empty(), "the memory is bounded by the log's window");
    }
}
