//! A chain with its index, and a client that queries it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftbank_api::{ApiError, FactsQuery, FailKind, Listing, NodeReply, Query};
use raftbank_ledger::{
    Block, Delta, Engine, Genesis, GenesisAccount, MemberKey, NodeName, Request, State, Step, Transaction,
};
use raftbank_query::{Error as QueryError, Facts, Freshness, Gathering, NameOrder, Sink};
use tempfile::TempDir;

use super::account;
use crate::{Error, Indexer, Limits, View};

pub const OWNER: u64 = 7;
/// A flush every second block, so that even a short chain has merged segments, small ones and a memtable.
pub const SMALL: Limits = Limits { flush_requests: 16, merge_segments: 2 };

/// A client that disconnects after a number of replies.
pub struct TestSink {
    pub replies: RefCell<Vec<NodeReply>>,
    replies_max: usize,
}

impl TestSink {
    pub fn new(replies_max: usize) -> Self {
        Self { replies: RefCell::default(), replies_max }
    }
}

impl Sink for TestSink {
    fn send(&self, reply: &NodeReply) {
        self.send_blocking(reply);
    }

    fn send_blocking(&self, reply: &NodeReply) -> bool {
        let is_open = !self.is_closed();
        if is_open {
            self.replies.borrow_mut().push(reply.clone());
        }
        is_open
    }

    fn is_closed(&self) -> bool {
        self.replies.borrow().len() >= self.replies_max
    }
}

/// In memory where possible: these tests sync thousands of files, and none of them cuts the power.
pub fn scratch() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

/// The files under a directory, by relative path.
pub fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    let mut dirs = vec![dir.to_owned()];
    while let Some(next) = dirs.pop() {
        for path in crate::listing::list(&next).unwrap() {
            if path.is_dir() {
                dirs.push(path);
            } else {
                all.insert(path.strip_prefix(dir).unwrap().to_owned(), fs::read(&path).unwrap());
            }
        }
    }
    all
}

/// A new directory with these files.
pub fn directory(files: &BTreeMap<PathBuf, Vec<u8>>) -> TempDir {
    let dir = scratch();
    for (name, bytes) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
    dir
}

pub fn open_index(dir: &Path, limits: Limits) -> Result<Indexer, Error> {
    Indexer::open(crate::Inventory::of(dir, OWNER, &mut |_| Ok(true), &mut drop, &mut Vec::new())?, limits, &mut drop)
}

/// Pushes the blocks that the index lacks.
pub fn catch_up(indexer: &mut Indexer, blocks: &[Block]) -> Result<(), Error> {
    let indexed = indexer.index().view().blocks as usize;
    blocks[indexed..].iter().try_for_each(|block| indexer.push(&block.encode(), None))
}

pub fn node(name: &str) -> NodeName {
    NodeName::parse(name).unwrap()
}

pub fn genesis() -> Genesis {
    Genesis {
        time_zone: None,
        name: "t".to_owned(),
        salt: "s".to_owned(),
        members: [(node("n1"), MemberKey([1; 32]))].into(),
        difficulty: 0,
        engine: Engine::Raft,
        level: 1,
        time_ms: 1,
        assets: BTreeMap::new(),
        accounts: vec![GenesisAccount::new(account("alice"), 0)],
        transfers: Vec::new(),
    }
}

pub const SECRET: raftbank_ledger::Seed = raftbank_ledger::Seed([1; 16]);

/// The blocks, the state after each, which never evicts, and their index.
pub struct IndexedChain {
    pub blocks: Vec<Block>,
    pub states: Vec<State>,
    pub deltas: Vec<Delta>,
    pub limits: Limits,
    indexer: Option<Indexer>,
    pub dir: TempDir,
}

impl IndexedChain {
    pub fn begun() -> Self {
        Self::with(&genesis(), SMALL)
    }

    pub fn with(genesis: &Genesis, limits: Limits) -> Self {
        let block = genesis.block().unwrap();
        let dir = scratch();
        let (mut state, delta) = State::new(&block).unwrap();
        state.set_secret(SECRET);
        let mut chain =
            Self { blocks: vec![block], states: vec![state], deltas: vec![delta], limits, indexer: None, dir };
        chain.reopen();
        chain
    }

    /// Loses the memtable like a crash, and indexes its blocks again.
    pub fn reopen(&mut self) {
        self.indexer = None;
        let indexer = self.indexer.insert(open_index(self.dir.path(), self.limits).unwrap());
        catch_up(indexer, &self.blocks).unwrap();
    }

    /// Appends a block of this time.
    pub fn push(&mut self, time_ms: u64, requests: Vec<Request>) {
        let mut state = self.state().clone();
        let executed = state.execute(requests, time_ms);
        let block = executed.block(executed.seal(&state, 1, node("n1")));
        let delta = state.commit(executed, &block.header).unwrap();
        self.indexer().push_executed(&block.encode(), delta.clone(), None).unwrap();
        self.deltas.push(delta);
        self.blocks.push(block);
        self.states.push(state);
    }

    pub fn indexer(&mut self) -> &mut Indexer {
        self.indexer.as_mut().unwrap()
    }

    pub fn view(&self) -> View {
        self.indexer.as_ref().unwrap().index().view()
    }

    pub fn state(&self) -> &State {
        self.states.last().unwrap()
    }

    pub fn head(&self) -> u64 {
        self.states.len() as u64 - 1
    }

    /// Routes a request as a node does.
    pub fn serve(&self, view: &View, request: &Query, sink: &TestSink) -> Result<NodeReply, QueryError> {
        // The node's list of names may be older than the view.
        let known = || self.states[view.height() as usize / 2].account_snapshot();
        match request {
            Query::Listing(Listing::Account(account, at)) => raftbank_query::account_at(view, account, *at, sink),
            Query::Listing(Listing::Accounts { prefix, at: Some(at) }) => {
                raftbank_query::accounts_at(view, &NameOrder::default().of(&known()), prefix, *at, sink)
            }
            Query::Listing(Listing::PageAt(query, at)) => {
                raftbank_query::page_at(view, &NameOrder::default().of(&known()), query, *at, sink)
            }
            Query::Index(query) => raftbank_query::answer(query, view, sink),
            other => panic!("not served from the index: {other:?}"),
        }
    }

    /// The streamed replies, and the last one.
    pub fn ask(&self, request: &Query) -> (Vec<NodeReply>, NodeReply) {
        let sink = TestSink::new(usize::MAX);
        let last = match self.serve(&self.view(), request, &sink) {
            Err(QueryError::Rejected(error)) => NodeReply::Failed(error),
            other => other.unwrap(),
        };
        (sink.replies.into_inner(), last)
    }

    /// The refund of what is left of a payment under the id `name`, and the facts behind it; or the error's code.
    pub fn remainder(&self, payment: &str, name: &str) -> Result<(Request, Facts), String> {
        let payments = vec![(payment.to_owned(), None)];
        let query = FactsQuery { payments, entries: vec![name.to_owned()], ..FactsQuery::default() };
        let gathered = Gathering::begin(query, self.state()).unwrap().finish(&self.view()).unwrap();
        let NodeReply::Facts(reply) = gathered else { panic!("{gathered:?}") };
        let mut facts = Facts::default();
        facts.freshness = Freshness::Current;
        facts.add(*reply).unwrap();
        let [payment, name] = [payment, name].map(|text| raftbank_ledger::RequestId::parse(text).unwrap());
        let single = facts.single_refund(&payment, Some(&name)).map_err(|error| error.code)?;
        if single.is_none() {
            facts.refundable_assets(&payment, None).map_err(|error| error.code)?;
        }
        let originals = Vec::from_iter(facts.original(&payment).cloned());
        let step = Step::Refund { request: payment, step: None, amount: None, memo: String::new(), force: false };
        let operation = Transaction::new(vec![step], originals).into_operation(raftbank_ledger::Form::Single, single);
        Ok((Request::new(name, operation).unwrap(), facts))
    }

    pub fn last(&self, request: &Query) -> NodeReply {
        self.ask(request).1
    }
}

pub fn code(reply: &NodeReply) -> (FailKind, &str) {
    let NodeReply::Failed(ApiError { kind, code, message, .. }) = reply else { panic!("{reply:?}") };
    assert!(!message.is_empty());
    (*kind, code)
}
