//! The identity and format of a data directory.

use std::path::Path;

use raftbank_ledger::{Block, Hash, MemberNumber, NodeName, State};

use crate::StoreError;

/// The newest format of a data directory. Raised with any change that an older program would misread.
///
/// Formats 7 and 8 keep the whole log in one sled database. Format 9 adds sealed ranges and the index.
/// Format 10 has the same files, but its log may hold feature level 3.
pub const FORMAT: u32 = 10;
/// The format of a directory until its log reaches feature level 3, so that a node can be rolled back in place.
pub const FORMAT_UNBLINDED: u32 = 9;
/// The oldest format that this build opens.
pub const FORMAT_MIN: u32 = 7;

/// Identity of a data folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meta {
    /// Hash of block 0.
    pub cluster_id: Hash,
    /// The node this folder belongs to.
    pub node: NodeName,
    /// The number under which the bank knows the node. It comes back under another one after its disk was lost.
    pub number: MemberNumber,
    /// Random number drawn when the folder was made. The others meet a number with one folder only: a second one has
    /// forgotten what the first one promised.
    pub incarnation: u64,
}

impl Meta {
    /// Checks that the directory belongs to this cluster and node.
    ///
    /// # Errors
    /// `Mismatch`.
    pub fn check(&self, dir: &Path, cluster_id: &Hash, node: &NodeName) -> Result<(), StoreError> {
        let differs = |what, expected: String, found: String| {
            let dir = dir.to_owned();
            if expected == found { Ok(()) } else { Err(StoreError::Mismatch { dir, what, expected, found }) }
        };
        differs("cluster id", cluster_id.to_string(), self.cluster_id.to_string())?;
        differs("node id", node.to_string(), self.node.to_string())
    }

    /// Checks that a new directory with this identity can start from `genesis`. Returns the feature level.
    ///
    /// # Errors
    /// `Mismatch`; `Corrupt` if the block does not execute.
    pub fn check_genesis(&self, dir: &Path, genesis: &Block) -> Result<u32, StoreError> {
        self.check(dir, &genesis.hash(), &self.node)?;
        match State::new(genesis) {
            Ok((state, _)) => Ok(state.level()),
            Err(error) => Err(StoreError::corrupt(format!("the genesis block failed to execute: {error}"))),
        }
    }
}
