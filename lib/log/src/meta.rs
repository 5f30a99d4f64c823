//! The identity of a data directory.

use std::path::Path;

use raftbank_ledger::{Block, Hash, MemberNumber, NodeName, State};

use crate::error::StoreError;

/// The identity of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meta {
    /// Hash of block 0.
    pub cluster_id: Hash,
    /// The node that owns the directory.
    pub node: NodeName,
    /// The node's member number. A node that has lost its disk rejoins under a new one.
    pub number: MemberNumber,
    /// A random id drawn when the directory was created. Peers accept only one incarnation per member number, because a
    /// replacement directory has forgotten the votes of the first.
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
