//! The invariants of checkpoints, checked from outside the nodes.
//!
//! - **No node signs another chain**: each signature that a machine sends is by its own key, over the root of the
//!   observed chain.
//! - **A quorum has signed**: each checkpoint that a node adopts has exactly a quorum of signatures, by distinct
//!   members that were voters before its last block.
//! - **One root for each size**: that of the observed chain.

use std::collections::BTreeSet;

use raftbank_consensus::NodeId;
use raftbank_ledger::{Hash, LogTree, Member, MemberNumber, Members};
use raftbank_proofs::{Checkpoint, Head, KeyKind, VerifierKey, node_key_name};

use super::machine::Machine;
use crate::members::signer;
use crate::rules::{Violation, violated};

/// Observes signatures and checkpoints.
#[derive(Debug)]
pub struct Checkpoints {
    cluster_id: Hash,
    tree: LogTree,
    /// The root of the log tree at each size, from size 1.
    roots: Vec<Hash>,
    /// The checkpoints that have been checked.
    adopted: BTreeSet<String>,
}

impl Checkpoints {
    /// Starts at a cluster's block 0.
    pub fn new(cluster_id: Hash) -> Self {
        let mut checkpoints =
            Self { cluster_id, tree: LogTree::default(), roots: Vec::new(), adopted: BTreeSet::new() };
        checkpoints.block(cluster_id);
        checkpoints
    }

    /// Appends a block that a node has applied for the first time.
    pub fn block(&mut self, hash: Hash) {
        self.tree.push(hash);
        self.roots.push(self.tree.root());
    }

    fn root(&self, size: u64) -> Option<Hash> {
        self.roots.get(usize::try_from(size.checked_sub(1)?).ok()?).copied()
    }

    /// Checks a signature that a machine sends.
    pub fn check_sent(&self, machine: &Machine, size: u64, key: [u8; 32], signature: &[u8]) -> Result<(), Violation> {
        let node = machine.id;
        let Some(root) = self.root(size) else {
            violated!("{node:?} signs a checkpoint of {size} blocks, and there are {}", self.roots.len())
        };
        let signer = machine.keys.iter().map(|number| signer(*number)).find(|signer| signer.verifier().public() == key);
        let Some(signer) = signer else { violated!("{node:?} signs with a key that it does not have") };
        let head = Head { cluster_id: self.cluster_id, size, root };
        if signer.sign(&head.text(), 0) != signature {
            violated!("{node:?} signs something else than the root of the chain of {size} blocks");
        }
        Ok(())
    }

    /// Checks a checkpoint that a node with these members has adopted. Returns whether it is new.
    pub fn adopted(&mut self, node: NodeId, members: &Members, checkpoint: &Checkpoint) -> Result<bool, Violation> {
        if !self.adopted.insert(checkpoint.to_string()) {
            return Ok(false);
        }
        let Head { cluster_id, size, root } = checkpoint.head;
        if cluster_id != self.cluster_id {
            violated!("{node:?} adopts a checkpoint of another cluster");
        }
        if self.root(size) != Some(root) {
            violated!(
                "{node:?} adopts {root} as the root of {size} blocks, it is {:?} of {} blocks",
                self.root(size),
                self.roots.len()
            );
        }
        let text = checkpoint.head.text();
        let voters = members.voters_before(size - 1);
        let mut signers = BTreeSet::new();
        for line in &checkpoint.signatures {
            let counts = |(_, member): &&(MemberNumber, &Member)| {
                let name = node_key_name(&self.cluster_id, &member.name);
                let key = VerifierKey::new(&name, KeyKind::Node, &member.key.0).expect("a member's key");
                key.name() == line.name && key.id() == line.id && key.verify(&text, &line.signature)
            };
            match voters.iter().find(counts) {
                Some((number, _)) if signers.insert(number) => {}
                _ => violated!(
                    "{node:?} adopts a checkpoint of {size} blocks with a signature that does not count: {line}"
                ),
            }
        }
        if signers.len() != voters.len() / 2 + 1 {
            violated!("{node:?} adopts a checkpoint of {size} blocks with the signatures of {signers:?} of {voters:?}");
        }
        Ok(true)
    }
}
