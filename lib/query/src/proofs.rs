//! Merkle proofs: of blocks in the log tree, and of balances and voter changes in the state tree.

use std::collections::BTreeMap;

use raftbank_api::{BalanceAtReply, FailKind, NodeReply};
use raftbank_ledger::{Account, Hash, MemberChange, Operation, Outcome, PlaceInTree, State, merkle};
use raftbank_proofs::{Checkpoint, LogProof, VotersProof};

use crate::blocks::decoded;
use crate::sink::{deliver, step};
use crate::{Error, Sink, Source};

pub fn inclusion(source: &impl Source, height: u64, size: u64, head: u64) -> Result<NodeReply, Error> {
    if height >= size {
        return Err(Error::bad_range(format!("a tree of {size} blocks does not contain block {height}")));
    }
    check_size(size, head)?;
    merkle::inclusion(height, size, &mut |level, index| source.log_node(level, index)).map(hashes)
}

pub fn consistency(source: &impl Source, old: u64, new: u64, head: u64) -> Result<NodeReply, Error> {
    if old == 0 || old > new {
        return Err(Error::bad_range(format!("the older size must be between 1 and the newer size {new}, not {old}")));
    }
    check_size(new, head)?;
    merkle::consistency(old, new, &mut |level, index| source.log_node(level, index)).map(hashes)
}

fn check_size(size: u64, head: u64) -> Result<(), Error> {
    let last = size - 1;
    if last <= head {
        return Ok(());
    }
    let message = format!("this node has no block {last} yet: its head is block {head}; try again later");
    Err(Error::failed(FailKind::NotExecuted, "unknown_block", message))
}

fn hashes(hashes: Vec<Hash>) -> NodeReply {
    NodeReply::Hashes { hashes: hashes.into_iter().map(|hash| hash.0).collect() }
}

/// Rebuilds the state after a block. The cost grows with the number of accounts.
///
/// # Errors
/// See [`Error`].
pub fn state_at(source: &impl Source, height: u64, head: u64, sink: &impl Sink) -> Result<State, Error> {
    if height > head {
        return Err(Error::unknown_block(height, head));
    }
    source.state_at(height, &mut |done, total| step(sink, done, total))
}

/// Streams each voter change, with a checkpoint that the previous voters signed.
pub fn voters(source: &impl Source, sink: &impl Sink) -> Result<NodeReply, Error> {
    // A checkpoint is recorded in a later block than the one that it proves.
    let mut signed = BTreeMap::new();
    for height in source.signed_blocks()? {
        for entry in decoded(source, height)?.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            if let Operation::Member(MemberChange::Signed { note }) = &entry.request.operation {
                let checkpoint =
                    Checkpoint::parse(note).map_err(|error| Error::Corrupt(format!("block {height}: {error}")))?;
                signed.insert(checkpoint.head.size - 1, checkpoint);
            }
        }
    }
    let count = signed.len() as u64;
    for (height, checkpoint) in signed {
        let state = source.state_at(height, &mut |done, total| step(sink, done, total))?;
        let hashes = merkle::inclusion(height, height + 1, &mut |level, index| source.log_node(level, index))?;
        let proof = VotersProof {
            members: state.members().clone(),
            header: source.header(height)?,
            salt: state.members_salt(),
            siblings: state.prove_members().siblings,
            log: LogProof { height, hashes, checkpoint },
        };
        deliver(sink, &NodeReply::Voters { proof: proof.to_string() })?;
    }
    Ok(NodeReply::End { count })
}

/// An account's balance in this state with its proof and, if `is_salted`, the salt of a blinded leaf.
///
/// # Errors
/// The name is invalid.
pub fn balance_proof(account: &str, state: &State) -> Result<NodeReply, Error> {
    let account = Account::parse(account)?;
    let salt = state.account_salt(&account).map(|salt| salt.0);
    let height = state.tip().height;
    let (state, proof) = state.prove(&account);
    let other = match proof.end {
        PlaceInTree::Other { key, value } => Some((key.0, value.0)),
        PlaceInTree::Value(_) | PlaceInTree::Empty => None,
    };
    let siblings = proof.siblings.into_iter().map(|hash| hash.0).collect();
    let state = state.map(|state| state.encode());
    let account = account.to_string();
    Ok(NodeReply::BalanceAt(Box::new(BalanceAtReply { account, state, height, other, siblings, salt })))
}
