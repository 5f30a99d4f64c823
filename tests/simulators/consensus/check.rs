//! The invariants of every run, checked at each step from outside the engines.
//!
//! - **Election safety**: at most one leader per term (Raft thesis §3.2), also across restarts.
//! - **Log matching**: records with the same index and term have the same payload and the same preceding term. By
//!   induction, so do all records before them.
//! - **Leader completeness**: a new leader holds every record that any node has seen committed.
//! - **Committed prefixes** are equal everywhere, and each payload carries the hash of the one before it.
//! - **Durability**: the term and vote are on disk before a vote or vote request is sent, and records before their
//!   acknowledgement. A committed record was durable on a quorum of the voters in the leader's log.
//! - **One membership change at a time** (§4.1, with the correction of 2015): when a leader writes a change, all
//!   records before it are committed, including one of its own term.
//! - **Linearizable reads**: a read includes everything that any node had seen committed when it began.

use std::collections::BTreeMap;

use raftbank_consensus::{HardState, Index, Members, Message, NodeId, Record, Term};

use crate::rules::{Violation, violated};

/// FNV-1a: fast, and stable across builds.
pub fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3))
}

/// Chain hash of the genesis record.
pub const GENESIS: u64 = 1;

/// The size of an entry without padding: the operation and the previous entry's hash.
pub const ENTRY_BYTES_MIN: usize = 16;

/// The chain hash after a record. A no-op does not change it.
pub fn chain_after(chain: u64, record: &Record) -> u64 {
    record.entry.as_ref().map_or(chain, |entry| hash(entry))
}

/// The predecessor hash that an entry carries.
pub fn extends(entry: &[u8]) -> Option<u64> {
    entry.get(8..ENTRY_BYTES_MIN)?.try_into().ok().map(u64::from_be_bytes)
}

#[derive(Debug)]
struct WrittenRecord {
    payload: Option<u64>,
    term_before: Term,
    /// A bit for each member that ever held it durably.
    durable: u64,
    /// Whether it is a membership change.
    changes: bool,
}

/// A record that some node has seen committed.
#[derive(Debug)]
struct Committed {
    term: Term,
    /// Hash of the chain up to it.
    chain: u64,
    /// Term of the leader that committed it.
    by: Term,
}

/// Observes all nodes and checks the invariants.
#[derive(Debug)]
pub struct Checker {
    /// Each committed record, from index 0.
    committed: Vec<Committed>,
    known: BTreeMap<(Index, Term), WrittenRecord>,
    leaders: BTreeMap<Term, NodeId>,
    /// The votes that nodes have sent.
    pub promises: Promises,
}

/// Checks that a message promises only what is durable.
#[derive(Debug, Default)]
pub struct Promises {
    votes: BTreeMap<(NodeId, Term), NodeId>,
}

impl Default for Checker {
    fn default() -> Self {
        Self {
            committed: vec![Committed { term: 0, chain: GENESIS, by: 0 }],
            known: BTreeMap::new(),
            leaders: BTreeMap::new(),
            promises: Promises::default(),
        }
    }
}

impl Checker {
    /// The last index that any node has seen committed.
    pub fn committed(&self) -> Index {
        self.committed.len() as Index - 1
    }

    /// Checks a record that a node writes after one with `term_before` and `chain_before`.
    pub fn written(
        &mut self,
        node: NodeId,
        record: &Record,
        term_before: Term,
        chain_before: u64,
    ) -> Result<(), Violation> {
        let Record { index, term, entry, members } = record;
        if let Some(previous) = entry.as_ref().and_then(|entry| extends(entry))
            && previous != chain_before
        {
            violated!("node {node:?} writes record {index} of term {term}, which does not extend its predecessor");
        }
        let payload = entry.as_ref().map(|entry| hash(entry));
        let changes = members.is_some();
        // A newer leader may have committed more without this one knowing.
        let is_ready = self.committed.get(*index as usize - 1).is_some_and(|before| before.term == *term);
        if changes && !is_ready && !self.known.contains_key(&(*index, *term)) {
            violated!(
                "{node:?} changes the members in record {index} of term {term}, and not all before it is committed"
            );
        }
        let known =
            self.known.entry((*index, *term)).or_insert(WrittenRecord { payload, term_before, durable: 0, changes });
        if (known.payload, known.term_before) != (payload, term_before) {
            violated!(
                "log matching: node {node:?} writes record {index} of term {term} with another payload or behind term \
                 {term_before} instead of {}",
                known.term_before
            );
        }
        Ok(())
    }

    /// Whether some node may still hold an undecided membership change.
    pub fn is_changing(&self) -> bool {
        self.known.range((self.committed() + 1, 0)..).any(|(_, known)| known.changes)
    }

    /// Notes that a record is durable on a node.
    pub fn durable(&mut self, node: NodeId, index: Index, term: Term) {
        if let Some(known) = self.known.get_mut(&(index, term)) {
            known.durable |= 1 << node.0;
        }
    }

    /// Checks a record that a node in term `by` reports as committed. `members` are those of its log. The first node to
    /// report a record is always the leader that committed it.
    pub fn commit(&mut self, node: NodeId, by: Term, members: &Members, record: &Record) -> Result<(), Violation> {
        let Record { index, term, .. } = record;
        let Some(before) = (*index as usize).checked_sub(1).and_then(|at| self.committed.get(at)) else {
            violated!("node {node:?} commits record {index} while only {} are committed", self.committed());
        };
        let before = before.chain;
        let chain = chain_after(before, record);
        match self.committed.get(*index as usize) {
            Some(committed) if (committed.term, committed.chain) == (*term, chain) => Ok(()),
            Some(Committed { term: other, .. }) => {
                violated!("committed prefixes differ at {index}: node {node:?} has term {term}, others have {other}")
            }
            None => {
                if let Some(previous) = record.entry.as_ref().and_then(|entry| extends(entry))
                    && previous != before
                {
                    violated!("committed record {index} does not extend its predecessor");
                }
                let durable = self.known.get(&(*index, *term)).map_or(0, |known| known.durable);
                let copies = members.voters.iter().filter(|id| durable >> id.0 & 1 == 1).count();
                if 2 * copies <= members.voters.len() {
                    let voters = &members.voters;
                    violated!("node {node:?} commits record {index} of term {term}, durable on {copies} of {voters:?}");
                }
                self.committed.push(Committed { term: *term, chain, by });
                Ok(())
            }
        }
    }

    /// Checks a new leader. `terms` and `chain` describe its log from index 0.
    pub fn elected(&mut self, node: NodeId, term: Term, terms: &[Term], chain: &[u64]) -> Result<(), Violation> {
        if let Some(other) = self.leaders.insert(term, node) {
            violated!("election safety: {other:?} and {node:?} both lead in term {term}");
        }
        for (index, committed) in self.committed.iter().enumerate() {
            let held = terms.get(index).copied().zip(chain.get(index).copied());
            // It need not have what a newer leader has committed meanwhile, because it will be deposed.
            if committed.by < term && held != Some((committed.term, committed.chain)) {
                violated!("leader completeness: {node:?} leads in term {term} without committed record {index}");
            }
        }
        Ok(())
    }

    /// Checks a read served at `index`, which began when `floor` records were known to be committed.
    pub fn read(&self, node: NodeId, floor: Index, index: Index) -> Result<(), Violation> {
        if index < floor {
            violated!("stale read: {node:?} answers from record {index}, {floor} was committed before the read began");
        }
        if index > self.committed() {
            violated!("{node:?} answers a read from record {index}, which nobody has seen committed");
        }
        Ok(())
    }
}

impl Promises {
    /// Checks a message from a node whose disk holds `hard` and `last_index` records.
    pub fn check_message(
        &mut self,
        node: NodeId,
        to: NodeId,
        message: &Message,
        hard: HardState,
        last_index: Index,
    ) -> Result<(), Violation> {
        let kind = message.kind();
        let term = message.term();
        if let Some(index) = message.acknowledged()
            && index > last_index
            && hard.term <= term
        {
            violated!("{node:?} acknowledges record {index} while its disk ends at {last_index}");
        }
        let vote = match kind {
            "vote-granted" => to,
            "vote" | "transfer-vote" => node,
            _ => return Ok(()),
        };
        // A later term on disk is enough: the node can no longer vote in this one.
        if hard.term < term || (hard.term == term && hard.vote != Some(vote)) {
            violated!("{node:?} sends a {kind} of term {term} for {vote:?} while its disk says {hard:?}");
        }
        match self.votes.insert((node, term), vote) {
            Some(earlier) if earlier != vote => {
                violated!("{node:?} votes for {earlier:?} and {vote:?} in term {term}")
            }
            _ => Ok(()),
        }
    }
}
