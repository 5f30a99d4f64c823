//! What follows from the applied records: the state, the places of blocks, and the log tree. It is kept in memory only, and
//! made again at each start, which reads all records anyway.

use crate::chain::Chain;
use raftbank_consensus::Record;
use raftbank_ledger::{Block, Hash, Replay, State, Violation};
use std::hash::{BuildHasher, Hasher, RandomState};

/// A number that nobody else knows: whoever could choose ids that are slow to find would make every start slow, for ever.
pub fn random_salt() -> u64 {
    RandomState::new().build_hasher().finish().max(1)
}

/// What follows from the records so far.
pub struct Derived {
    cluster_id: Hash,
    salt: u64,
    chain: Chain,
    replay: Option<Replay>,
}

impl Derived {
    /// No record yet. For the `salt` see [`State::salt_tables`].
    pub fn new(cluster_id: Hash, salt: u64) -> Self {
        Self { cluster_id, salt, chain: Chain::default(), replay: None }
    }

    /// Takes the next record; the first one is the genesis block.
    pub fn push(&mut self, record: &Record) -> Result<(), Violation> {
        let Some(entry) = &record.entry else { return Ok(()) };
        let block = Block::decode(entry)?;
        block.check_term(record.term)?;
        let delta = match &mut self.replay {
            Some(replay) => replay.push(&block)?,
            None if block.hash() != self.cluster_id => {
                return Err(Violation::Cluster { expected: self.cluster_id, found: block.hash() });
            }
            None => {
                let (replay, delta) = Replay::new(&block, self.salt)?;
                self.replay = Some(replay);
                delta
            }
        };
        self.chain.push(record.index, &delta.log);
        Ok(())
    }

    /// How many accounts, values and pending transfers there are.
    pub fn leaves(&self) -> u64 {
        self.replay.as_ref().map_or(0, Replay::leaves)
    }

    /// All of it, once the state root was compared.
    pub fn finish(self) -> Result<(Chain, State), Violation> {
        Ok((self.chain, self.replay.ok_or_else(missing)?.finish()?))
    }
}

fn missing() -> Violation {
    Violation::Genesis("it is missing".to_owned())
}
