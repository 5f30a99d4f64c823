//! Proofs of blocks and of past balances.

use raftbank_api::{BalanceAtReply, FailKind, IndexQuery, NodeReply, Query, When};
use raftbank_ledger::{AccountState, Block, Books, Hash, Operation, PlaceInTree, StateProof, account_key, merkle};
use raftbank_query::Error;

use super::chain::{IndexedChain, SMALL, TestSink, code, genesis};
use super::{account, credit, open, request};
use crate::Limits;

fn credits(blocks: u64) -> IndexedChain {
    credits_with(blocks, SMALL)
}

/// A block opens `bob` at height 3; each other credits `alice`, and each tenth puts a value.
fn credits_with(blocks: u64, limits: Limits) -> IndexedChain {
    let mut chain = IndexedChain::with(&genesis(), limits);
    for number in 1..=blocks {
        let operation = match number {
            3 => open("bob"),
            _ if number % 10 == 0 => Operation::Put { key: number.to_string().into(), value: vec![1; 9] },
            _ => credit("alice", number),
        };
        chain.push(2, vec![request(&format!("id-{number}"), operation)]);
    }
    chain
}

fn leaf(chain: &IndexedChain, height: u64) -> Hash {
    merkle::leaf_hash(&chain.blocks[height as usize].hash().0)
}

fn log_root(chain: &IndexedChain, size: u64) -> Hash {
    chain.states[size as usize - 1].log().root()
}

fn at(account: &str, height: u64) -> Query {
    Query::from(IndexQuery::BalanceProof { account: account.to_owned(), height: Some(height) })
}

fn hashes(reply: NodeReply) -> Vec<Hash> {
    let NodeReply::Hashes { hashes } = reply else { panic!("{reply:?}") };
    hashes.into_iter().map(Hash).collect()
}

#[test]
fn every_block_is_proven_in_every_tree_and_every_tree_in_every_later_one() {
    let chain = credits(20);
    for size in 1..=21 {
        for height in 0..size {
            let proof = hashes(chain.last(&Query::from(IndexQuery::Inclusion { height, size })));
            let root = merkle::root_by_inclusion(leaf(&chain, height), height, size, &proof).expect("a proof");
            assert_eq!(root, log_root(&chain, size), "{height} in {size}");
        }
        for old in 1..=size {
            let proof = hashes(chain.last(&Query::from(IndexQuery::Consistency { old, new: size })));
            merkle::check_consistency((old, log_root(&chain, old)), (size, log_root(&chain, size)), &proof)
                .expect("consistent");
        }
    }
}

#[test]
fn proofs_in_nonexistent_trees_are_refused() {
    let chain = credits(5);
    let max = u64::MAX;
    for (height, size) in [(0, 0), (6, 6), (max, max), (max, 0), (7, 6), (max - 1, 5)] {
        let reply = chain.last(&Query::from(IndexQuery::Inclusion { height, size }));
        assert_eq!(code(&reply), (FailKind::Usage, "bad_range"), "{height} in {size}");
    }
    for (height, size) in [(0, 7), (6, 7), (max - 1, max), (0, max), (0, 1 << 63)] {
        let reply = chain.last(&Query::from(IndexQuery::Inclusion { height, size }));
        assert_eq!(code(&reply), (FailKind::NotExecuted, "unknown_block"), "{height} in {size}");
    }
    for (old, new) in [(0, 0), (0, 5), (0, max), (6, 5), (max, 1)] {
        let reply = chain.last(&Query::from(IndexQuery::Consistency { old, new }));
        assert_eq!(code(&reply), (FailKind::Usage, "bad_range"), "{old} to {new}");
    }
    for (old, new) in [(1, 7), (7, 7), (max, max), (1, max)] {
        let reply = chain.last(&Query::from(IndexQuery::Consistency { old, new }));
        assert_eq!(code(&reply), (FailKind::NotExecuted, "unknown_block"), "{old} to {new}");
    }
}

#[test]
fn balances_of_every_block_are_proven() {
    let chain = credits(12);
    for height in 0..=12 {
        for name in ["alice", "bob", "carol", "world"] {
            let name = account(name);
            let state = &chain.states[usize::try_from(height).expect("small")];
            let (wanted, _) = state.prove(&name);
            let reply = chain.last(&at(name.as_str(), height));
            let NodeReply::BalanceAt(proof) = reply else { panic!("{reply:?}") };
            let BalanceAtReply { account, state: found, height: at, other, siblings, .. } = *proof;
            let found = found.map(|bytes| AccountState::decode(&bytes).expect("canonical"));
            assert_eq!((account.as_str(), found, at), (name.as_str(), wanted, height));
            let end = match (found, other) {
                (Some(found), None) => PlaceInTree::Value(found.hash()),
                (None, Some((key, value))) => PlaceInTree::Other { key: Hash(key), value: Hash(value) },
                (None, None) => PlaceInTree::Empty,
                (Some(_), Some(_)) => panic!("both"),
            };
            let proof = StateProof { end, siblings: siblings.into_iter().map(Hash).collect() };
            assert_eq!(proof.root(&account_key(&name)).expect("a proof"), state.tip().state_root, "{name} at {height}");
        }
    }
    for height in [13, u64::MAX] {
        let reply = chain.last(&at("alice", height));
        assert_eq!(code(&reply), (FailKind::Refused, "unknown_block"));
    }
}

#[test]
fn work_stops_when_the_client_disconnects() {
    // Nothing is flushed, so there is no snapshot and the proof replays every block.
    let chain = credits_with(600, Limits::default());
    let (progress, _) = chain.ask(&at("alice", 599));
    let done = |done| NodeReply::Progress { done, total: 599 };
    assert_eq!(progress, [done(0), done(256), done(512)]);
    for (request, replies_max) in
        [(at("alice", 599), 1), (Query::from(IndexQuery::Blocks { from: When::Height(0), to: None }), 7)]
    {
        let sink = TestSink::new(replies_max);
        assert!(matches!(chain.serve(&chain.view(), &request, &sink), Err(Error::Disconnected)), "{request:?}");
        assert_eq!(sink.replies.borrow().len(), replies_max);
    }
}

#[test]
fn stored_blocks_replay_to_their_state_roots() {
    // Comparing with the header's state root detects an altered block even if everything else is consistent.
    let chain = credits(4);
    let mut books = Books::default();
    for height in 0..=4 {
        let bytes = chain.view().block(height).expect("readable");
        books.apply(&Block::decode(&bytes).expect("a block"));
        assert_eq!(books.tree().root(), chain.states[usize::try_from(height).expect("small")].tip().state_root);
    }
}
