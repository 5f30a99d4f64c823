//! Replays applied records to rebuild the state and the block map when the in-memory store opens.

use crate::block_map::BlockMap;
use raftbank_consensus::Record;
use raftbank_ledger::{Block, Hash, Replay, State, Violation};

/// The result of replaying the records so far.
pub struct Replayer {
    cluster_id: Hash,
    block_map: BlockMap,
    replay: Option<Replay>,
}

impl Replayer {
    pub fn new(cluster_id: Hash) -> Self {
        Self { cluster_id, block_map: BlockMap::default(), replay: None }
    }

    /// Replays the next record. The first one must be the genesis block.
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
                let (replay, delta) = Replay::new(&block, 0)?;
                self.replay = Some(replay);
                delta
            }
        };
        self.block_map.push(record.index, &delta.log);
        Ok(())
    }

    /// Checks the state root and returns the result.
    pub fn finish(self) -> Result<(BlockMap, State), Violation> {
        Ok((self.block_map, self.replay.ok_or_else(missing)?.finish()?))
    }
}

fn missing() -> Violation {
    Violation::Genesis("it is missing".to_owned())
}
