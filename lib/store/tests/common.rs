//! Shared fixtures: a model log of real blocks with their deltas, as a node would write it.

use raftbank_consensus::{Entry, Index, Members, NodeId, Record, Term, Write};
use raftbank_ledger::{
    Account, Amount, Asset, Author, Block, Day, Delta, Genesis, Hash, NodeName, Operation, Original, Outcome, Request,
    RequestId, State,
};
use raftbank_store::{Batch, Expected, Meta, StateWrite};
use std::path::Path;

/// Returns the number of rounds for a repetitive test: `long` with `RAFTBANK_LONG=1`.
pub fn rounds(default: u64, long: u64) -> u64 {
    if raftbank_codec::hostile::is_long() { long } else { default }
}

pub fn genesis() -> Block {
    genesis_at(1)
}

pub fn genesis_at(level: u32) -> Block {
    let text = r#"{"name":"test","salt":"store tests","difficulty":0,"time_ms":1000,
        "members":{"n1":"KEY1","n2":"KEY2","n3":"KEY3"},
        "accounts":[{"name":"alice","balance":1000000},{"name":"bob"}],"transfers":[]}"#;
    let text = [("KEY1", "01"), ("KEY2", "02"), ("KEY3", "03")]
        .into_iter()
        .fold(text.to_owned(), |text, (key, byte)| text.replace(key, &byte.repeat(32)));
    let genesis: Genesis = serde_json::from_str(&text).unwrap();
    Genesis { level, ..genesis }.block().unwrap()
}

pub fn node() -> NodeName {
    NodeName::parse("n1").unwrap()
}

pub fn meta() -> Meta {
    Meta { cluster_id: genesis().hash(), node: node(), number: 1, incarnation: 42 }
}

pub fn expected() -> Expected {
    Expected { cluster_id: genesis().hash(), node: node() }
}

/// A record with its delta and the state after it.
#[derive(Clone)]
struct Link {
    record: Record,
    state: State,
    delta: Option<Delta>,
}

/// The log of a model node; index 0 is the genesis block.
#[derive(Clone)]
pub struct ModelLog {
    links: Vec<Link>,
    next_id: u64,
}

impl ModelLog {
    pub fn new() -> ModelLog {
        let block = genesis();
        let (state, delta) = State::new(&block).unwrap();
        let record = Record { index: 0, term: 0, entry: Some(Entry::from(block.encode())), members: None };
        ModelLog { links: vec![Link { record, state, delta: Some(delta) }], next_id: 0 }
    }

    pub fn last_index(&self) -> Index {
        self.links.len() as u64 - 1
    }

    pub fn state_at(&self, index: Index) -> &State {
        &self.links[index as usize].state
    }

    pub fn record(&self, index: Index) -> Record {
        self.links[index as usize].record.clone()
    }

    pub fn records(&self, from: Index) -> Vec<Record> {
        self.links.iter().skip(from as usize).map(|link| link.record.clone()).collect()
    }

    /// Returns the hashes of all blocks up to record `index`, starting with block 0.
    pub fn hashes(&self, index: Index) -> Vec<Hash> {
        let links = &self.links[..=index as usize];
        links.iter().filter_map(|link| Some(link.delta.as_ref()?.tip.hash)).collect()
    }

    /// Drops the records from `from` on.
    pub fn truncate(&mut self, from: Index) {
        self.links.truncate(from as usize);
    }

    /// A transfer of one unit.
    pub fn transfer(&mut self, memo: &str) -> Request {
        let operation = Operation::Transfer {
            from: Account::parse("alice").unwrap(),
            to: Account::parse("bob").unwrap(),
            amount: Amount::new(1).unwrap().into(),
            memo: memo.to_owned(),
        };
        self.request(operation)
    }

    /// A value of `length` bytes under `key`.
    pub fn put(&mut self, key: &str, length: usize) -> Request {
        let period: Vec<u8> = (0..256).map(|at| (at * 7 + self.next_id) as u8).collect();
        let mut value = period.repeat(length.div_ceil(period.len()));
        value.truncate(length);
        self.request(Operation::Put { key: key.as_bytes().to_vec(), value })
    }

    pub fn open_account(&mut self) -> Request {
        let account = Account::parse(&format!("account.{}", self.next_id)).unwrap();
        self.request(Operation::Open { account, asset: Asset::NONE, overdraft: 0 })
    }

    /// A hold that expires two blocks later, and one that stays open, is captured or is voided.
    pub fn holds(&mut self) -> Vec<Request> {
        let mut hold = |timeout_ms| {
            let from = Account::parse("alice").unwrap();
            let to = Account::parse("bob").unwrap();
            let amount = Amount::new(2).unwrap().into();
            self.request(Operation::Pending { from, to, amount, timeout_ms, memo: String::new(), four_eyes: false })
        };
        let short = hold(2);
        let long = hold(1_000);
        let pending = long.id.clone();
        let end = match self.next_id % 3 {
            0 => return vec![short, long],
            1 => Operation::Post { pending, amount: Some(Amount::new(1).unwrap().into()), memo: String::new() },
            _ => Operation::Void { pending },
        };
        vec![short, long, self.request(end)]
    }

    /// A backdated payment with an author, its refund, and a new overdraft for the payee.
    pub fn refunded(&mut self) -> Vec<Request> {
        let payment = self.transfer("dinner").by(Author::parse("ann").ok()).dated(Day::new(1970, 1, 1)).unwrap();
        let Request { id, date, operation, .. } = payment.clone();
        let original = Box::new(Original { metadata: Default::default(), id, date, operation });
        let amount = Some(Amount::new(1).unwrap().into());
        let refund = self.request(Operation::Reverse { original, amount, memo: String::new() });
        let account = Account::parse("bob").unwrap();
        let asset = Asset::NONE;
        let overdraft = self.next_id;
        vec![payment, refund, self.request(Operation::Overdraft { account, asset, overdraft })]
    }

    /// An account that is opened and closed at once.
    pub fn closed(&mut self) -> Vec<Request> {
        let open = self.open_account();
        let Operation::Open { account, .. } = open.operation.clone() else { unreachable!("it opens one") };
        vec![open, self.request(Operation::Close { account })]
    }

    /// A request with a fresh id.
    pub fn request(&mut self, operation: Operation) -> Request {
        self.next_id += 1;
        Request::new(RequestId::parse(&format!("id-{}", self.next_id)).unwrap(), operation).unwrap()
    }

    /// Appends a block of these requests.
    pub fn block(&mut self, term: Term, requests: Vec<Request>) -> Record {
        let mut state = self.links.last().unwrap().state.clone();
        let executed = state.execute(requests, 2000 + self.last_index());
        let header = executed.seal(&state, term, node());
        let block = executed.block(header);
        let delta = state.commit(executed, &block.header).unwrap();
        let record =
            Record { index: self.last_index() + 1, term, entry: Some(Entry::from(block.encode())), members: None };
        self.links.push(Link { record: record.clone(), state, delta: Some(delta) });
        record
    }

    /// Appends a block with a few small requests.
    pub fn small_block(&mut self, term: Term) -> Record {
        let mut requests = vec![self.transfer("lunch"), self.open_account(), self.put("key", 20)];
        requests.extend([self.holds(), self.refunded(), self.closed()].concat());
        let record = self.block(term, requests);
        let block = Block::decode(record.entry.as_ref().unwrap()).unwrap();
        assert!(block.entries.iter().all(|entry| entry.outcome == Outcome::Committed), "{block:?}");
        record
    }

    /// Marks the last record as one that changes the members. The store does not compare that with the block.
    pub fn change_members(&mut self) {
        let learners = vec![NodeId(4 + self.last_index() as u16)];
        let members = Members { voters: [1, 2, 3].map(NodeId).to_vec(), learners };
        self.links.last_mut().unwrap().record.members = Some(Box::new(members));
    }

    /// Appends the no-op of a term.
    pub fn no_op(&mut self, term: Term) -> Record {
        let state = self.links.last().unwrap().state.clone();
        let record = Record { index: self.last_index() + 1, term, entry: None, members: None };
        self.links.push(Link { record: record.clone(), state, delta: None });
        record
    }

    /// Returns the write that marks record `index` as applied.
    pub fn applied(&self, index: Index) -> StateWrite {
        let link = &self.links[index as usize];
        StateWrite {
            index,
            term: link.record.term,
            height: link.delta.as_ref().map(|delta| delta.tip.height),
            delta: link.delta.clone(),
        }
    }

    /// Returns a batch that appends all records from `from` on.
    pub fn append_batch(&self, from: Index) -> Batch {
        Batch { writes: vec![Write::Splice { from, records: self.records(from) }], ..Batch::default() }
    }
}

/// Returns every file under `dir` with its contents, to check that nothing changed.
pub fn snapshot(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files = Vec::new();
    let mut pending_dirs = vec![dir.to_owned()];
    while let Some(current) = pending_dirs.pop() {
        for entry in std::fs::read_dir(&current).unwrap() {
            let entry = entry.unwrap();
            if entry.file_type().unwrap().is_dir() {
                pending_dirs.push(entry.path());
            } else {
                files.push((entry.path().display().to_string(), std::fs::read(entry.path()).unwrap()));
            }
        }
    }
    files.sort();
    files
}

/// Copies a directory recursively.
pub fn copy_tree(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_tree(&entry.path(), &target);
        } else {
            crate::sparse::copy(&entry.path(), &target);
        }
    }
}

/// Modifies rows directly in sled.
pub fn tamper(dir: &Path, change: impl FnOnce(&sled::Db)) {
    let db = raftbank_store::sled_for_tests(dir).unwrap();
    change(&db);
    db.flush().unwrap();
    drop(db);
}
