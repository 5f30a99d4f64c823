use std::cell::RefCell;

use raftbank_api::{ApiError, BalanceAtReply, FailKind, NodeReply, NodeRequest, VerifiedReply, When};
use raftbank_consensus::{Entry, Record, Write};
use raftbank_ledger::{
    AccountState, Amount, Asset, Block, Books, Hash, Operation, PlaceInTree, Request, State, StateProof, account_key,
    merkle,
};
use raftbank_store::{
    Batch, Expected, MemoryDisk, MemoryReader, MemoryStore, Meta, Reader, StateWrite, Store, StoreError,
};

use raftbank_query::Sink;

use super::{Answer, Report, answer};
use crate::tests::{account, genesis, n1, next_block_of, request};

/// A client that takes so many replies before it goes.
pub struct Taker {
    pub got: RefCell<Vec<NodeReply>>,
    patience: usize,
}

impl Taker {
    pub fn new(patience: usize) -> Self {
        Self { got: RefCell::default(), patience }
    }
}

impl Sink for Taker {
    fn send(&self, reply: &NodeReply) {
        self.send_blocking(reply);
    }

    fn send_blocking(&self, reply: &NodeReply) -> bool {
        let open = !self.is_closed();
        if open {
            self.got.borrow_mut().push(reply.clone());
        }
        open
    }

    fn is_closed(&self) -> bool {
        self.got.borrow().len() >= self.patience
    }
}

/// The store of a node, with the state after each of its blocks.
pub struct Chain {
    pub reader: MemoryReader,
    pub states: Vec<State>,
    hashes: Vec<Hash>,
    store: MemoryStore,
}

impl Chain {
    /// Block 0.
    pub fn begun() -> Self {
        let genesis = genesis();
        let cluster_id = genesis.hash();
        let meta = Meta { cluster_id, node: n1(), number: 1, incarnation: 1 };
        let disk = MemoryDisk::create(&meta, &genesis).expect("made");
        let (store, reader, _) = disk.open(&Expected { cluster_id, node: n1() }).expect("opened");
        let (state, _) = State::new(&genesis).expect("valid");
        Self { reader, states: vec![state], hashes: vec![cluster_id], store }
    }

    /// A block opens `bob` at height 3; each other credits `alice`, and each tenth puts a value.
    fn new(blocks: u64) -> Self {
        let mut chain = Self::begun();
        for number in 1..=blocks {
            let operation = match number {
                3 => Operation::Open { account: account("bob"), asset: Asset::NONE, overdraft: 0 },
                _ if number % 10 == 0 => Operation::Put { key: number.to_string().into(), value: vec![1; 9] },
                _ => Operation::Credit {
                    account: account("alice"),
                    amount: Amount::new(number).expect("valid").into(),
                    memo: String::new(),
                },
            };
            chain.push(2, vec![request(&format!("id-{number}"), operation)]);
        }
        chain
    }

    /// Appends a block of this time.
    pub fn push(&mut self, time_ms: u64, requests: Vec<Request>) {
        let (mut state, number) = (self.states.last().expect("one").clone(), self.head() + 1);
        let (block, delta) = next_block_of(&mut state, requests, time_ms);
        let record = Record { index: number, term: 1, entry: Some(Entry::from(block.encode())), members: None };
        let write = StateWrite { index: number, term: 1, height: Some(number), delta: Some(delta) };
        let writes = vec![Write::Splice { from: number, records: vec![record] }];
        self.store.write(&Batch { writes, state: vec![write], ..Batch::default() }).expect("written");
        self.hashes.push(block.hash());
        self.states.push(state);
    }

    pub fn head(&self) -> u64 {
        self.states.len() as u64 - 1
    }

    pub fn ask(&self, direct: &NodeRequest) -> (Vec<NodeReply>, Answer) {
        let taker = Taker::new(usize::MAX);
        let answer = answer(direct, &self.reader, self.head(), &taker);
        (taker.got.into_inner(), answer)
    }

    pub fn last(&self, direct: &NodeRequest) -> NodeReply {
        let (_, answer) = self.ask(direct);
        assert!(answer.report.is_none(), "{:?}", answer.report);
        answer.last.expect("it did not go")
    }

    fn leaf(&self, height: u64) -> Hash {
        merkle::leaf_hash(&self.hashes[usize::try_from(height).expect("small")].0)
    }

    fn root(&self, size: u64) -> Hash {
        self.states[usize::try_from(size - 1).expect("small")].log().root()
    }
}

fn at(account: &str, height: u64) -> NodeRequest {
    NodeRequest::BalanceAt { account: account.to_owned(), height: Some(height) }
}

fn hashes(reply: NodeReply) -> Vec<Hash> {
    let NodeReply::Hashes { hashes } = reply else { panic!("{reply:?}") };
    hashes.into_iter().map(Hash).collect()
}

pub fn code(reply: &NodeReply) -> (FailKind, &str) {
    let NodeReply::Failed(ApiError { kind, code, message }) = reply else { panic!("{reply:?}") };
    assert!(!message.is_empty());
    (*kind, code)
}

#[test]
fn every_block_is_proven_in_every_tree_and_every_tree_in_every_later_one() {
    let chain = Chain::new(20);
    for size in 1..=21 {
        for height in 0..size {
            let proof = hashes(chain.last(&NodeRequest::Inclusion { height, size }));
            let root = merkle::root_by_inclusion(chain.leaf(height), height, size, &proof).expect("a proof");
            assert_eq!(root, chain.root(size), "{height} in {size}");
        }
        for old in 1..=size {
            let proof = hashes(chain.last(&NodeRequest::Consistency { old, new: size }));
            merkle::check_consistency((old, chain.root(old)), (size, chain.root(size)), &proof).expect("consistent");
        }
    }
}

#[test]
fn trees_that_are_not_there_are_refused_at_once() {
    let chain = Chain::new(5);
    let max = u64::MAX;
    for (height, size) in [(0, 0), (6, 6), (max, max), (max, 0), (7, 6), (max - 1, 5)] {
        let reply = chain.last(&NodeRequest::Inclusion { height, size });
        assert_eq!(code(&reply), (FailKind::Usage, "bad_range"), "{height} in {size}");
    }
    for (height, size) in [(0, 7), (6, 7), (max - 1, max), (0, max), (0, 1 << 63)] {
        let reply = chain.last(&NodeRequest::Inclusion { height, size });
        assert_eq!(code(&reply), (FailKind::NotExecuted, "unknown_block"), "{height} in {size}");
    }
    for (old, new) in [(0, 0), (0, 5), (0, max), (6, 5), (max, 1)] {
        let reply = chain.last(&NodeRequest::Consistency { old, new });
        assert_eq!(code(&reply), (FailKind::Usage, "bad_range"), "{old} to {new}");
    }
    for (old, new) in [(1, 7), (7, 7), (max, max), (1, max)] {
        let reply = chain.last(&NodeRequest::Consistency { old, new });
        assert_eq!(code(&reply), (FailKind::NotExecuted, "unknown_block"), "{old} to {new}");
    }
}

#[test]
fn balances_of_every_block_are_proven() {
    let chain = Chain::new(12);
    for height in 0..=12 {
        for name in ["alice", "bob", "carol", "world"] {
            let name = account(name);
            let state = &chain.states[usize::try_from(height).expect("small")];
            let (wanted, _) = state.prove(&name);
            let reply = chain.last(&at(name.as_str(), height));
            let NodeReply::BalanceAt(BalanceAtReply { account, state: found, height: at, other, siblings }) = reply
            else {
                panic!("{reply:?}")
            };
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
fn who_has_gone_is_not_worked_for() {
    let chain = Chain::new(600);
    let (progress, _) = chain.ask(&at("alice", 599));
    let done = |done| NodeReply::Progress { done, total: 600 };
    assert_eq!(progress, [done(0), done(256), done(512)]);
    for (direct, patience) in [
        (at("alice", 599), 1),
        (NodeRequest::Verify { against: None }, 1),
        (NodeRequest::Blocks { from: When::Height(0), to: None }, 7),
    ] {
        let taker = Taker::new(patience);
        let Answer { last, report } = answer(&direct, &chain.reader, chain.head(), &taker);
        assert!(last.is_none() && report.is_none(), "{direct:?}");
        assert_eq!(taker.got.borrow().len(), patience);
    }
}

/// The reader of a damaged store.
#[derive(Clone)]
struct Damaged {
    reader: MemoryReader,
    /// A node of the log tree that is not there.
    lost: Option<(u8, u64)>,
    /// The block at this height is left out.
    left_out: Option<u64>,
}

impl Reader for Damaged {
    fn records(&self, from: u64, bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        let mut records = self.reader.records(from, bytes_max)?;
        for record in &mut records {
            if Some(record.index) == self.left_out {
                record.entry = None;
            }
        }
        Ok(records)
    }

    fn block(&self, height: u64) -> Result<Option<Entry>, StoreError> {
        self.reader.block(height)
    }

    fn applied(&self) -> (u64, u64) {
        self.reader.applied()
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError> {
        if self.lost == Some((level, index)) { Ok(None) } else { self.reader.log_node(level, index) }
    }
}

#[test]
fn damage_is_reported_to_the_client_and_to_the_node() {
    let chain = Chain::new(20);
    let moved = |to| {
        let (account, to) = (Some("alice".to_owned()), Some(When::Height(to)));
        NodeRequest::Movements { account, from: None, to, after: None }
    };
    let as_at = |height| NodeRequest::AccountsAt { account: None, at: When::Height(height) };
    let sound = Damaged { reader: chain.reader.clone(), lost: None, left_out: None };
    let cases = [
        (Damaged { lost: Some((2, 1)), ..sound.clone() }, NodeRequest::Inclusion { height: 15, size: 21 }, false),
        (Damaged { lost: Some((2, 1)), ..sound.clone() }, NodeRequest::Inclusion { height: 0, size: 8 }, true),
        (Damaged { lost: Some((0, 20)), ..sound.clone() }, NodeRequest::Consistency { old: 20, new: 21 }, true),
        (Damaged { left_out: Some(7), ..sound.clone() }, at("alice", 19), true),
        (Damaged { left_out: Some(7), ..sound.clone() }, at("alice", 6), false),
        (Damaged { left_out: Some(19), ..sound.clone() }, at("alice", 19), true),
        (Damaged { left_out: Some(7), ..sound.clone() }, moved(19), true),
        (Damaged { left_out: Some(7), ..sound.clone() }, moved(6), false),
        (Damaged { left_out: Some(7), ..sound.clone() }, as_at(19), true),
        (Damaged { left_out: Some(7), ..sound.clone() }, as_at(6), false),
        (Damaged { lost: Some((3, 0)), ..sound.clone() }, NodeRequest::Verify { against: None }, true),
    ];
    for (reader, direct, found) in cases {
        let Answer { last, report } = answer(&direct, &reader, 20, &Taker::new(usize::MAX));
        assert_eq!(matches!(report, Some(Report::Damaged(_))), found, "{direct:?}: {report:?}");
        match last.expect("it did not go") {
            NodeReply::Failed(ApiError { kind: FailKind::Corruption, .. })
            | NodeReply::Verified(VerifiedReply { ok: false, .. }) => {
                assert!(found, "{direct:?}");
            }
            _ => assert!(!found, "{direct:?}"),
        }
    }
}

#[test]
fn a_checkpoint_that_contradicts_does_not_make_a_sound_node_believe_that_it_is_damaged() {
    let chain = Chain::new(20);
    let verify = |size, root: Hash| {
        let (_, answer) = chain.ask(&NodeRequest::Verify { against: Some((size, root.0)) });
        let Some(NodeReply::Verified(VerifiedReply { ok, problem, .. })) = answer.last else { panic!("{answer:?}") };
        assert_eq!(ok, problem.is_none());
        assert!(answer.report.is_none(), "{:?}", answer.report);
        ok
    };
    for size in 1..=21 {
        assert!(verify(size, chain.root(size)));
        assert!(!verify(size, Hash([1; 32])));
    }
    assert!(!verify(0, chain.root(1)));
    assert!(!verify(22, chain.root(21)));
    assert!(!verify(u64::MAX, chain.root(21)));
}

#[test]
fn the_past_that_is_replayed_is_the_past() {
    // Books are compared with the header's state root: an altered block is found even if all else fits.
    let chain = Chain::new(4);
    let mut books = Books::default();
    for height in 0..=4 {
        let bytes = chain.reader.block(height).expect("readable").expect("there");
        books.apply(&Block::decode(&bytes).expect("a block"));
        assert_eq!(books.tree().root(), chain.states[usize::try_from(height).expect("small")].tip().state_root);
    }
}
