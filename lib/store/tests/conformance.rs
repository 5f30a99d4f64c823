//! The store contract, checked on the in-memory and the sled store with the same random histories.

use crate::aged;
use crate::common::{self, ModelLog};
use proptest::prelude::*;
use raftbank_consensus::{HardState, Index, NodeId, TermRun, Write};
use raftbank_ledger::merkle;
use raftbank_store::{
    Batch, MemoryDisk, MemoryReader, MemoryStore, Opened, Reader, SledReader, SledStore, Store, StoreError,
};
use std::collections::BTreeMap;

/// A store implementation under test.
trait Backend {
    type S: Store;
    type R: Reader;
    fn create() -> Self;
    fn open(&self) -> Result<(Self::S, Self::R, Opened), StoreError>;
    /// Kills the process without a power cut.
    fn kill(&self, store: Self::S);
}

struct Memory(MemoryDisk);

impl Backend for Memory {
    type S = MemoryStore;
    type R = MemoryReader;
    fn create() -> Memory {
        Memory(MemoryDisk::create(&common::meta(), &common::genesis()).unwrap())
    }
    fn open(&self) -> Result<(MemoryStore, MemoryReader, Opened), StoreError> {
        self.0.open(&common::expected())
    }
    fn kill(&self, store: MemoryStore) {
        self.0.kill();
        drop(store);
    }
}

/// With `IS_SMALL`, ranges are sealed and the index flushes and merges all the time.
struct Disk<const IS_SMALL: bool = false>(tempfile::TempDir);

impl<const IS_SMALL: bool> Backend for Disk<IS_SMALL> {
    type S = SledStore;
    type R = SledReader;
    fn create() -> Self {
        let dir = tempfile::tempdir().unwrap();
        SledStore::create(dir.path(), &common::meta(), &common::genesis()).unwrap();
        Disk(dir)
    }
    fn open(&self) -> Result<(SledStore, SledReader, Opened), StoreError> {
        if IS_SMALL { aged::open(self.0.path()) } else { SledStore::open(self.0.path(), &common::expected()) }
    }
    fn kill(&self, store: SledStore) {
        drop(store);
    }
}

#[derive(Clone, Debug)]
enum Step {
    /// A higher term, with or without a vote.
    Hard {
        bump: u64,
        vote: Option<u16>,
    },
    /// Appends blocks in the current term.
    Append {
        blocks: usize,
        no_op: bool,
        value_bytes: usize,
    },
    /// Replaces the last `back` unapplied records with `blocks` blocks of a new term.
    Replace {
        back: u64,
        blocks: usize,
    },
    /// Applies the next records.
    Apply {
        records: u64,
    },
    Peer {
        node: u16,
        incarnation: u64,
    },
    Sync,
    /// The periodic sync of the watermark.
    SyncWatermark,
    /// A clean shutdown and a restart.
    Restart,
    /// A `kill -9` and a restart.
    Kill,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        2 => (1_u64..3, prop::option::of(1_u16..4)).prop_map(|(bump, vote)| Step::Hard { bump, vote }),
        6 => (0_usize..4, any::<bool>(), prop_oneof![Just(0_usize), Just(30), Just(65_536)])
            .prop_map(|(blocks, no_op, value_bytes)| Step::Append { blocks, no_op, value_bytes }),
        3 => (1_u64..5, 0_usize..3).prop_map(|(back, blocks)| Step::Replace { back, blocks }),
        4 => (1_u64..4).prop_map(|records| Step::Apply { records }),
        1 => (1_u16..4, any::<u64>()).prop_map(|(node, incarnation)| Step::Peer { node, incarnation }),
        3 => Just(Step::Sync),
        1 => Just(Step::SyncWatermark),
        1 => Just(Step::Restart),
        1 => Just(Step::Kill),
    ]
}

/// The expected contents of the store.
struct Model {
    chain: ModelLog,
    hard: HardState,
    applied: Index,
    peers: BTreeMap<NodeId, u64>,
}

impl Model {
    fn new() -> Model {
        Model { chain: ModelLog::new(), hard: HardState { term: 0, vote: None }, applied: 0, peers: BTreeMap::new() }
    }

    fn bump(&mut self, by: u64, vote: Option<u16>) -> Write {
        self.hard = HardState { term: self.hard.term + by, vote: vote.map(NodeId) };
        Write::Hard(self.hard)
    }

    fn grow(&mut self, blocks: usize, no_op: bool, value_bytes: usize) {
        if no_op {
            self.chain.no_op(self.hard.term);
        }
        for _ in 0..blocks {
            let request =
                if value_bytes == 0 { self.chain.transfer("") } else { self.chain.put("some key", value_bytes) };
            self.chain.block(self.hard.term, vec![request]);
            if self.chain.last_index().is_multiple_of(4) {
                self.chain.change_members();
            }
        }
    }

    /// Applies a step to the model, and returns the batch that a node would write for it.
    fn batch(&mut self, step: &Step) -> Batch {
        let mut batch = Batch::default();
        match step {
            Step::Hard { bump, vote } => batch.writes.push(self.bump(*bump, *vote)),
            Step::Append { blocks, no_op, value_bytes } => {
                if self.hard.term == 0 {
                    batch.writes.push(self.bump(1, None));
                }
                let from = self.chain.last_index() + 1;
                self.grow(*blocks, *no_op, *value_bytes);
                batch.writes.push(Write::Splice { from, records: self.chain.records(from) });
            }
            Step::Replace { back, blocks } => {
                batch.writes.push(self.bump(1, Some(1)));
                let from = (self.chain.last_index() + 1).saturating_sub(*back).max(self.applied + 1);
                self.chain.truncate(from);
                self.grow(*blocks, true, 0);
                batch.writes.push(Write::Splice { from, records: self.chain.records(from) });
            }
            Step::Apply { records } => {
                let to = (self.applied + records).min(self.chain.last_index());
                batch.state = (self.applied + 1..=to).map(|index| self.chain.applied(index)).collect();
                self.applied = to;
            }
            Step::Peer { node, incarnation } => {
                self.peers.insert(NodeId(*node), *incarnation);
                batch.peers.push((NodeId(*node), *incarnation));
            }
            Step::Sync | Step::SyncWatermark | Step::Restart | Step::Kill => {}
        }
        batch
    }

    fn runs(&self) -> Vec<TermRun> {
        let mut runs: Vec<TermRun> = Vec::new();
        for record in self.chain.records(1) {
            if runs.last().is_none_or(|run| run.term != record.term) {
                runs.push(TermRun { first: record.index, term: record.term });
            }
        }
        runs
    }

    fn check_reader(&self, reader: &impl Reader) {
        assert_eq!(reader.records(0, usize::MAX).unwrap(), self.chain.records(0));
        assert!(reader.records(self.chain.last_index() + 1, usize::MAX).unwrap().is_empty());
        let walked: Vec<_> = reader.walk(1, 50_000).map(Result::unwrap).collect();
        assert_eq!(walked, self.chain.records(1));
        // A read returns one record even if that exceeds the limit, but no more.
        let one = reader.records(self.chain.last_index(), 0).unwrap();
        assert_eq!(one, [self.chain.record(self.chain.last_index())]);
        let tip = self.chain.state_at(self.applied).tip().clone();
        assert_eq!(reader.block(tip.height + 1).unwrap(), None);
        let blocks: Vec<_> =
            self.chain.records(0)[..=self.applied as usize].iter().filter_map(|r| r.entry.clone()).collect();
        for (height, block) in (0..).zip(blocks) {
            assert_eq!(reader.block(height).unwrap(), Some(block));
        }
        assert_eq!(reader.applied(), (self.applied, tip.height + 1));
        self.check_log(reader, tip.height);
    }

    /// Checks that the log tree has exactly the complete nodes.
    fn check_log(&self, reader: &impl Reader, height: u64) {
        let hashes: Vec<_> = self.chain.hashes(self.applied).iter().map(|hash| merkle::leaf_hash(&hash.0)).collect();
        for level in 0..10_u8 {
            let complete = (height + 1) >> level;
            for index in 0..complete {
                let under = &hashes[(index << level) as usize..((index + 1) << level) as usize];
                assert_eq!(reader.log_node(level, index).unwrap(), Some(merkle::root(under)), "{level}, {index}");
            }
            assert_eq!(reader.log_node(level, complete).unwrap(), None);
        }
        assert_eq!(reader.log_node(64, 0).unwrap(), None);
        assert_eq!(reader.log_node(1, u64::MAX).unwrap(), None);
    }

    fn check_opened(&self, reader: &impl Reader, opened: &Opened) {
        assert_eq!(opened.durable.hard, self.hard);
        assert_eq!(opened.durable.terms, self.runs());
        assert_eq!(opened.durable.last_index, self.chain.last_index());
        assert_eq!(opened.durable.committed, self.applied);
        assert_eq!(opened.applied, self.applied);
        assert_eq!(opened.durable.tail, self.chain.records(self.applied + 1));
        assert_eq!(opened.peers, self.peers);
        let state = self.chain.state_at(self.applied);
        assert_eq!(opened.state.tip(), state.tip());
        assert_eq!(opened.state.log(), state.log());
        assert!(opened.state.archived().is_some() || opened.state.ids() == state.ids());
        aged::assert_knows_ids(&self.chain, reader, opened);
        assert_eq!(aged::stored(reader).unwrap(), self.chain.records(0));
        assert!(opened.state.accounts().eq(state.accounts()));
        assert!(opened.state.values().eq(state.values()));
        assert_eq!(opened.state.pendings(), state.pendings());
    }
}

/// Ends every history with a kill and a restart, so that it is read back.
fn run<B: Backend>(steps: &[Step]) {
    let backend = B::create();
    let (mut store, mut reader, opened) = backend.open().unwrap();
    let mut model = Model::new();
    model.check_opened(&reader, &opened);
    // The applied index that must survive a kill.
    let mut known = 0;
    for step in steps.iter().chain([&Step::Kill]) {
        match step {
            Step::Sync | Step::SyncWatermark => {
                match step {
                    Step::SyncWatermark => store.sync_watermark().unwrap(),
                    _ => store.sync().unwrap(),
                }
                known = model.applied;
            }
            Step::Restart | Step::Kill => {
                drop(reader);
                if matches!(step, Step::Kill) {
                    // The page cache survives, so nothing written is lost.
                    backend.kill(store);
                } else {
                    store.close().unwrap();
                    known = model.applied;
                }
                let opened;
                (store, reader, opened) = backend.open().unwrap();
                // A kill may lose the unsynced applied index, but no record.
                assert!(
                    (known..=model.applied).contains(&opened.applied),
                    "{known} {} {}",
                    opened.applied,
                    model.applied
                );
                model.applied = opened.applied;
                known = opened.applied;
                model.check_opened(&reader, &opened);
            }
            other => store.write(&model.batch(other)).unwrap(),
        }
        model.check_reader(&reader);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: common::rounds(50, 200) as u32,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]
    #[test]
    fn memory_matches_the_model(steps in prop::collection::vec(step(), 0..40)) {
        run::<Memory>(&steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: common::rounds(4, 200) as u32,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]
    #[test]
    fn sled_matches_the_model(steps in prop::collection::vec(step(), 0..40)) {
        run::<Disk>(&steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: common::rounds(2, 200) as u32,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]
    #[test]
    fn sled_matches_the_model_across_ranges(steps in prop::collection::vec(step(), 20..60)) {
        run::<Disk<true>>(&steps);
    }
}

/// A batch that contradicts the store is rejected as corruption, and every later call fails.
fn rejects_contradictions<B: Backend>() {
    let mut chain = ModelLog::new();
    chain.no_op(2);
    for _ in 0..5 {
        chain.small_block(2);
    }
    let hard = |term, vote: Option<u16>| Write::Hard(HardState { term, vote: vote.map(NodeId) });
    let mut setup = chain.append_batch(1);
    setup.writes.insert(0, hard(2, Some(1)));
    setup.state = (1..=3).map(|index| chain.applied(index)).collect();
    let splice = |from: Index, records| Batch { writes: vec![Write::Splice { from, records }], ..Batch::default() };
    let state = |writes| Batch { state: writes, ..Batch::default() };
    let mut older = chain.record(6);
    older.term = 1;
    let mut wrong_term = chain.applied(4);
    wrong_term.term = 1;
    let mut wrong_height = chain.applied(4);
    wrong_height.height = Some(9);
    let contradictions = [
        ("replaces an applied record", splice(3, chain.records(3))),
        ("leaves a gap", splice(8, vec![])),
        ("numbers a record wrongly", splice(7, chain.records(6))),
        ("goes back in term", splice(6, vec![older])),
        ("forgets a term", Batch { writes: vec![hard(1, None)], ..Batch::default() }),
        ("votes twice", Batch { writes: vec![hard(2, Some(0))], ..Batch::default() }),
        ("takes a vote back", Batch { writes: vec![hard(2, None)], ..Batch::default() }),
        ("applies twice", state(vec![chain.applied(3)])),
        ("skips one", state(vec![chain.applied(5)])),
        ("applies another term's record", state(vec![wrong_term])),
        ("applies at another height", state(vec![wrong_height])),
    ];
    for (what, batch) in contradictions {
        let backend = B::create();
        let (mut store, _reader, _) = backend.open().unwrap();
        store.write(&setup).unwrap();
        store.sync().unwrap();
        let Err(error) = store.write(&batch) else { panic!("a batch that {what} was accepted") };
        assert_eq!(error.exit_code(), 6, "{what}: {error}");
        assert_eq!(store.sync().unwrap_err().exit_code(), 7, "{what}");
        assert_eq!(store.write(&Batch::default()).unwrap_err().exit_code(), 7, "{what}");
    }
}

#[test]
fn memory_rejects_contradictory_batches() {
    rejects_contradictions::<Memory>();
}

#[test]
fn sled_rejects_contradictory_batches() {
    rejects_contradictions::<Disk>();
    rejects_contradictions::<Disk<true>>();
}

/// A follower truncates a record that it rejects, and has no replacement until a leader sends one.
fn truncates_without_replacement<B: Backend>() {
    let mut chain = ModelLog::new();
    chain.no_op(1);
    chain.small_block(1);
    chain.small_block(1);
    let mut setup = chain.append_batch(1);
    setup.writes.insert(0, Write::Hard(HardState { term: 1, vote: None }));
    setup.state = vec![chain.applied(1)];
    let backend = B::create();
    let (mut store, reader, _) = backend.open().unwrap();
    store.write(&setup).unwrap();
    store.sync().unwrap();
    let cut = Batch { writes: vec![Write::Splice { from: 3, records: Vec::new() }], ..Batch::default() };
    store.write(&cut).unwrap();
    store.sync().unwrap();
    assert_eq!(reader.records(1, usize::MAX).unwrap().len(), 2);
    drop((store, reader));
    let (mut store, _reader, opened) = backend.open().unwrap();
    assert_eq!((opened.durable.last_index, opened.durable.tail.len(), opened.applied), (2, 1, 1));
    store
        .write(&Batch { writes: vec![Write::Splice { from: 3, records: chain.records(3) }], ..Batch::default() })
        .unwrap();
    store.sync().unwrap();
}

#[test]
fn both_stores_truncate_without_a_replacement() {
    truncates_without_replacement::<Memory>();
    truncates_without_replacement::<Disk>();
}

fn opens_once<B: Backend>() {
    let backend = B::create();
    let first = backend.open().unwrap();
    let Err(error) = backend.open() else { panic!("opened twice") };
    assert!(matches!(error, StoreError::InUse { .. }), "{error}");
    drop(first);
    backend.open().unwrap();
}

#[test]
fn both_stores_reject_a_second_open() {
    opens_once::<Memory>();
    opens_once::<Disk>();
}

/// A concurrent reader sees intact records while the tail of the log is replaced repeatedly.
fn reads_during_writes<B: Backend>()
where
    B::R: 'static,
{
    let backend = B::create();
    let (mut store, reader, _) = backend.open().unwrap();
    let mut chain = ModelLog::new();
    let mut setup = chain.append_batch(1);
    setup.writes = vec![Write::Hard(HardState { term: 1000, vote: None })];
    store.write(&setup).unwrap();
    let stop = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(false));
    let worker = {
        let stop = std::sync::Arc::clone(&stop);
        let reader = reader.clone();
        std::thread::spawn(move || {
            let mut reads = 0_u64;
            while !stop.load(std::sync::atomic::Ordering::Relaxed) {
                let records = reader.records(1, usize::MAX).unwrap();
                for (record, index) in records.iter().zip(1..) {
                    assert_eq!(record.index, index);
                }
                reads += 1;
            }
            reads
        })
    };
    for term in 1..60 {
        let from = chain.last_index().saturating_sub(3).max(1);
        chain.truncate(from);
        for _ in 0..5 {
            let request = chain.put("k", if term % 5 == 0 { 65_536 } else { 100 });
            chain.block(term, vec![request.clone()]);
        }
        store.write(&chain.append_batch(from)).unwrap();
    }
    stop.store(true, std::sync::atomic::Ordering::Relaxed);
    assert!(worker.join().unwrap() > 0);
    assert_eq!(reader.records(0, usize::MAX).unwrap(), chain.records(0));
}

#[test]
fn both_stores_read_during_writes() {
    reads_during_writes::<Memory>();
    reads_during_writes::<Disk>();
}
