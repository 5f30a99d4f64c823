//! An index that is fed the changes of a node's execution equals one that is derived from the blocks alone.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Bound;

use raftbank_ledger::{
    Attestation, BACKFILL_PER_BLOCK, Block, Day, Delta, Executed, LineKind, Operation, Outcome, Prefix, Request, State,
    Verb, Violation,
};
use tempfile::TempDir;

use super::chain::{IndexedChain, SECRET, catch_up, directory, files, node, open_index, scratch};
use super::random::Random;
use super::{DAY, account, cases, credit, id, money, open, request};
use crate::segment::Row;
use crate::snapshot::Snapshot;
use crate::{Error, Indexer, Limits};

const LIMITS: Limits = Limits { flush_requests: 48, merge_segments: 2 };
const ROUNDS: u64 = 40;

fn transfer(from: &str, to: &str) -> Operation {
    Operation::Transfer { from: account(from), to: account(to), amount: money(1), memo: String::new() }
}

/// Random blocks, each with its proposer's delta. Seeds 0 to 3 move to level 3 on the way.
fn history(seed: u64) -> Vec<(Block, Delta)> {
    let mut random = Random::new(seed);
    let genesis = random.genesis().block().unwrap();
    let (mut state, delta) = State::new(&genesis).unwrap();
    state.set_secret(SECRET);
    let mut history = vec![(genesis, delta)];
    for round in 0..ROUNDS {
        let mut batch = random.batch();
        let name = |what: &str| format!("{what}{round}");
        // A refusal names new accounts in another order than they are opened in, and the next block names them again.
        batch.push(request(&name("early"), transfer(&name("y"), &name("x"))));
        batch.extend(["x", "y"].map(|account| request(&name(account), open(&name(account)))));
        batch.push(request(&name("next"), credit(&format!("x{}", round.saturating_sub(1)), 1)));
        if state.level() == 3 && round % 5 == 0 {
            let from = Day::of(random.time_ms - 6 * DAY);
            let all = Attestation::new(Prefix::parse("a").unwrap());
            batch.push(request(&name("reopen"), Operation::ReopenPeriod { from }));
            batch.push(request(&name("attest"), Operation::Attest(Box::new(all))));
        }
        if state.level() < 3 && round == ROUNDS / 2 {
            batch.insert(0, Request::raise_level(id("finalize"), 3));
            random.level = 3;
            // Enough leaves for a backfill of two blocks.
            let idle = (0..if seed == 2 { BACKFILL_PER_BLOCK } else { 0 }).map(|number| format!("idle{number}"));
            batch.extend(idle.map(|name| request(&name, open(&name))));
        }
        let executed = state.execute(batch, random.time_ms);
        let block = executed.block(executed.seal(&state, 1, node("n1")));
        let delta = state.commit(executed, &block.header).unwrap();
        history.push((block, delta));
    }
    history
}

/// Indexes of block 0 that share their salt, so that their rows can be compared.
fn twins(genesis: &Block) -> [(Indexer, TempDir); 3] {
    let dir = scratch();
    let mut first = open_index(dir.path(), LIMITS).unwrap();
    first.push(&genesis.encode(), None).and_then(|()| first.flush()).unwrap();
    [(); 3].map(|()| directory(&files(dir.path()))).map(|dir| (open_index(dir.path(), LIMITS).unwrap(), dir))
}

#[derive(Debug, PartialEq, Eq)]
struct Contents {
    /// The segments' rows and filters, unless they were compared before.
    segments: Vec<(Vec<Row>, Vec<u8>)>,
    memtable: Vec<Row>,
    /// The snapshot files, and a snapshot of the present state.
    snapshots: Vec<Vec<u8>>,
}

fn contents(indexer: &Indexer) -> Contents {
    let view = indexer.index().view();
    let segments = view.segments.iter().filter(|segment| segment.span.last == view.height()).map(|segment| {
        (segment.range(&[0][..]..=&[0xff][..]).map(Result::unwrap).collect(), segment.filter.as_bytes().to_vec())
    });
    let mut replay = indexer.replay.clone().unwrap();
    let mut present = Vec::new();
    replay.evict();
    replay.write_snapshot(|bytes| std::io::Write::write_all(&mut present, bytes)).unwrap();
    let stored = Snapshot::list(&view.tables.dir).unwrap().into_iter().map(|file| std::fs::read(file.path).unwrap());
    let memtable =
        crate::view::read(&view.memtable).range(Bound::Unbounded, Bound::Unbounded).map(Result::unwrap).collect();
    Contents { segments: segments.collect(), memtable, snapshots: stored.chain([present]).collect() }
}

/// A follower that executes on top of uncommitted blocks, and evicts what its index has archived.
struct Follower {
    indexer: Indexer,
    state: State,
    uncommitted: VecDeque<Executed>,
}

impl Follower {
    fn start(indexer: Indexer) -> Self {
        Self { state: indexer.state().unwrap(), indexer, uncommitted: VecDeque::new() }
    }

    /// Executes up to `ahead` more blocks than the next, and commits the next.
    fn commit_next(&mut self, blocks: &[Block], ahead: usize) {
        let view = self.indexer.index().view();
        let blocks = &blocks[self.state.tip().height as usize + 1..];
        self.state.evict(view.archived().unwrap());
        for block in blocks.iter().take(1 + ahead).skip(self.uncommitted.len()) {
            let ids = self.state.lookup(block.entries.iter().map(|entry| &entry.request));
            let fetched = view.fetch(ids, view.archived().unwrap()).unwrap();
            let parents: Vec<_> = blocks.iter().map(|block| &block.header).zip(&self.uncommitted).collect();
            let executed = self.state.check_with(&fetched, &parents, block).unwrap();
            self.uncommitted.push_back(executed);
        }
        let delta = self.state.commit(self.uncommitted.pop_front().unwrap(), &blocks[0].header).unwrap();
        self.indexer.push_executed(&blocks[0].encode(), delta, None).unwrap();
    }
}

#[test]
fn executed_and_replayed_blocks_give_the_same_index() {
    let mut verbs = BTreeSet::new();
    let mut statuses = BTreeSet::new();
    let mut has_backfill = false;
    let mut kinds = BTreeSet::new();
    for seed in 0..cases(6, 200) {
        let (blocks, deltas): (Vec<_>, Vec<_>) = history(seed).into_iter().unzip();
        let [(mut replayed, _replayed_dir), (mut leader, _leader_dir), (follower, follower_dir)] = twins(&blocks[0]);
        let mut follower = Follower::start(follower);
        let mut random = Random::new(seed);
        for (height, (block, delta)) in blocks.iter().zip(deltas).enumerate().skip(1) {
            let committed = block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed);
            verbs.extend(committed.map(|entry| entry.request.verb()));
            for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
                kinds.extend(entry.request.operation.steps().map(|step| step.kind.label()));
                kinds.extend(entry.request.operation.is_forced().then_some("forced"));
            }
            let is_open = |id| delta.changes.holds().any(|(other, hold)| other == id && hold.is_open());
            kinds.extend(delta.changes.refunds().any(|(id, _)| is_open(id)).then_some("refund of an open hold"));
            statuses.extend(delta.changes.finished_holds().map(|(_, hold)| hold.status.code()));
            has_backfill |= block.blinding.is_some_and(|blinding| blinding.cursor.is_some());

            replayed.push(&block.encode(), None).unwrap();
            leader.push_executed(&block.encode(), delta, None).unwrap();
            follower.commit_next(&blocks, random.below(4) as usize);
            let expected = contents(&replayed);
            assert!(contents(&leader) == expected, "the leader's index differs: seed {seed}, block {height}");
            assert!(
                contents(&follower.indexer) == expected,
                "the follower's index differs: seed {seed}, block {height}"
            );
            if random.one_in(12) {
                drop(follower);
                let mut indexer = open_index(follower_dir.path(), LIMITS).unwrap();
                catch_up(&mut indexer, &blocks[..=height]).unwrap();
                follower = Follower::start(indexer);
            }
        }
        // Compares the state root.
        leader.state().unwrap();
    }
    assert_eq!(verbs, Verb::ALL.iter().map(|verb| verb.name()).collect());
    let cases = LineKind::ALL.map(LineKind::label).into_iter().chain(["forced", "refund of an open hold"]);
    assert_eq!(kinds, cases.collect());
    assert_eq!((statuses, has_backfill), (["expired", "posted", "voided"].into(), true));
}

/// Commits a block on `state`, and returns why the chain's indexer rejects it.
fn rejection(chain: &mut IndexedChain, mut state: State, operation: Operation, indexed_time_ms: u64) -> &'static str {
    let executed = state.execute([request("next", operation)], 2);
    let mut block = executed.block(executed.seal(&state, 1, node("n1")));
    let delta = state.commit(executed, &block.header).unwrap();
    block.header.time_ms = indexed_time_ms;
    match chain.indexer().push_executed(&block.encode(), delta, None) {
        Err(Error::Chain { violation: Violation::Changes(why), .. }) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn changes_of_a_corrupt_state_or_another_block_are_rejected() {
    let mut chain = IndexedChain::begun();
    chain.push(2, vec![request("first", credit("alice", 5))]);
    let intact = chain.state().clone();
    let before = contents(chain.indexer());
    let corrupt = |name: &str| {
        let mut state = intact.clone();
        state.corrupt_balance_for_tests(&account(name), 64);
        state
    };
    let why = rejection(&mut chain, corrupt("alice"), credit("alice", 1), 2);
    assert_eq!(why, "a balance does not follow from the lines");
    assert_eq!(rejection(&mut chain, corrupt("ghost"), open("bob"), 2), "the accounts are numbered differently");
    assert_eq!(rejection(&mut chain, intact.clone(), credit("alice", 1), 3), "they are those of another block");
    assert_eq!(contents(chain.indexer()), before);
}

#[test]
fn flushing_in_the_background_gives_the_same_index() {
    let all_rows = |indexer: &Indexer| {
        let segments = indexer.index().view().segments;
        segments
            .iter()
            .flat_map(|segment| segment.range(&[0][..]..=&[0xff][..]).map(Result::unwrap))
            .collect::<Vec<_>>()
    };
    for seed in 0..cases(3, 100) {
        let blocks: Vec<_> = history(seed).into_iter().map(|(block, _)| block).collect();
        let [(mut plain, _plain_dir), (mut rebuilt, _rebuilt_dir), _] = twins(&blocks[0]);
        catch_up(&mut plain, &blocks).unwrap();
        rebuilt.rebuild(&mut drop, |indexer, _| catch_up(indexer, &blocks)).unwrap();
        assert!(contents(&rebuilt) == contents(&plain), "seed {seed}");
        assert!(all_rows(&rebuilt) == all_rows(&plain), "seed {seed}");
        assert_eq!(rebuilt.state().unwrap().tip(), plain.state().unwrap().tip());
    }
}
