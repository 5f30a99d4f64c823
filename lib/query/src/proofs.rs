//! Merkle proofs: of blocks in the log tree, and of balances and voter changes in the state tree.

use std::collections::BTreeMap;

use raftbank_api::{BalanceAtReply, FailKind, NodeReply};
use raftbank_ledger::{
    Account, AccountState, Books, Hash, Header, MemberChange, Operation, Outcome, PlaceInTree, Smt, State, StateProof,
    merkle,
};
use raftbank_proofs::{Checkpoint, LogProof, VotersProof};

use crate::blocks::walk;
use crate::source::deliver;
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

/// The state tree after the block with this header, which is the last one in the books.
pub fn proven_tree(books: &Books, header: &Header) -> Result<Smt, Error> {
    let (tree, expected) = (books.tree(), header.state_root);
    let found = tree.root();
    if found == expected {
        return Ok(tree);
    }
    let height = header.height;
    let problem = format!("the blocks up to {height} give the state root {found}, but its header says {expected}");
    Err(Error::Corrupt(problem))
}

pub fn balance_at(
    source: &impl Source,
    account: &Account,
    height: u64,
    head: u64,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    if height > head {
        return Err(Error::unknown_block(height));
    }
    let (mut books, mut last) = (Books::default(), None);
    walk(source, height, sink, |block| {
        books.apply(&block);
        last = Some(block.header);
        Ok(())
    })?;
    let header = last.ok_or_else(|| Error::disk_slow(height))?;
    let proof = Books::prove(&proven_tree(&books, &header)?, account);
    Ok(balance_reply(account, books.account(account), height, proof))
}

/// Each change of the voters, proven by the head that those before have signed.
pub fn voters(source: &impl Source, head: u64, sink: &impl Sink) -> Result<NodeReply, Error> {
    // The heads stand in later blocks than those that they prove.
    let mut signed = BTreeMap::new();
    walk(source, head, sink, |block| {
        let height = block.header.height;
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            if let Operation::Member(MemberChange::Signed { note }) = &entry.request.operation {
                let checkpoint = Checkpoint::parse(note);
                let checkpoint = checkpoint.map_err(|error| Error::Corrupt(format!("block {height}: {error}")))?;
                signed.insert(checkpoint.head.size - 1, checkpoint);
            }
        }
        Ok(())
    })?;
    let (mut books, mut count) = (Books::default(), 0);
    let Some(last) = signed.last_key_value().map(|(height, _)| *height) else {
        return Ok(NodeReply::End { count });
    };
    walk(source, last, sink, |block| {
        books.apply(&block);
        let Some(checkpoint) = signed.remove(&block.header.height) else { return Ok(()) };
        let (header, size) = (block.header, checkpoint.head.size);
        let siblings = Books::prove_members(&proven_tree(&books, &header)?).siblings;
        let hashes = merkle::inclusion(size - 1, size, &mut |level, index| source.log_node(level, index))?;
        let log = LogProof { height: header.height, hashes, checkpoint };
        let proof = VotersProof { members: books.members().clone(), header, siblings, log }.to_string();
        count += 1;
        deliver(sink, &NodeReply::Voters { proof })
    })?;
    Ok(NodeReply::End { count })
}

/// An account's current balance with its proof, from the node's state.
///
/// # Errors
/// The name is invalid.
pub fn balance_now(account: &str, state: &State) -> Result<NodeReply, Error> {
    let account = Account::parse(account)?;
    let (found, proof) = state.prove(&account);
    Ok(balance_reply(&account, found, state.tip().height, proof))
}

/// An account's balance with its proof.
fn balance_reply(account: &Account, state: Option<AccountState>, height: u64, proof: StateProof) -> NodeReply {
    let other = match proof.end {
        PlaceInTree::Other { key, value } => Some((key.0, value.0)),
        PlaceInTree::Value(_) | PlaceInTree::Empty => None,
    };
    let siblings = proof.siblings.into_iter().map(|hash| hash.0).collect();
    let state = state.map(|state| state.encode());
    NodeReply::BalanceAt(BalanceAtReply { account: account.as_str().to_owned(), state, height, other, siblings })
}
