use std::collections::BTreeMap;
use std::sync::Arc;

use raftbank_consensus::{Entry, Record};
use raftbank_ledger::{Amount, Block, Hash, LogNode, LogTree, Operation, State};
use raftbank_store::{Reader, StoreError};

use super::{ExpectedCheckpoint, VerifyReport, chain};
use crate::fixtures::{account, genesis, next_block};
use crate::offline::verify::{json, table};

/// A node's log that a test can tamper with.
#[derive(Clone)]
struct FakeLog {
    records: Arc<Vec<Record>>,
    applied: (u64, u64),
    log: Arc<BTreeMap<(u8, u64), Hash>>,
    /// The height for which `block` returns the following block instead.
    misplaced: Option<u64>,
}

impl Reader for FakeLog {
    fn records(&self, from: u64, _bytes_max: usize) -> Result<Vec<Record>, StoreError> {
        // One at a time, so that a walk needs several reads.
        Ok(self.records.iter().filter(|record| record.index == from).cloned().collect())
    }

    fn block(&self, height: u64) -> Result<Option<Entry>, StoreError> {
        let height = height + u64::from(self.misplaced == Some(height));
        let blocks = self.records.iter().filter_map(|record| record.entry.clone());
        Ok(blocks.into_iter().nth(usize::try_from(height).expect("small")))
    }

    fn applied(&self) -> (u64, u64) {
        self.applied
    }

    fn log_node(&self, level: u8, index: u64) -> Result<Option<Hash>, StoreError> {
        Ok(self.log.get(&(level, index)).copied())
    }
}

/// Block 0, a no-op, then `blocks` blocks of one credit each, of which all but the last `uncommitted` are applied.
fn make(blocks: u64, uncommitted: u64) -> FakeLog {
    built(blocks, uncommitted, u64::MAX)
}

/// Like [`make`], but with other timestamps from block `from` on.
fn rewritten(blocks: u64, from: u64) -> FakeLog {
    built(blocks, 0, from)
}

fn built(blocks: u64, uncommitted: u64, other_from: u64) -> FakeLog {
    let block = genesis();
    let (mut state, delta) = State::new(&block).expect("valid");
    let mut nodes: Vec<LogNode> = delta.log;
    let mut records = vec![
        Record { index: 0, term: 0, entry: Some(Entry::from(block.encode())), members: None },
        Record { index: 1, term: 1, entry: None, members: None },
    ];
    for number in 1..=blocks {
        let operation = Operation::Credit {
            account: account("alice"),
            amount: Amount::new(number).expect("valid").into(),
            memo: String::new(),
        };
        let time_ms = 2 + u64::from(number >= other_from);
        let (block, delta) = next_block(&mut state, &format!("id-{number}"), operation, time_ms);
        nodes.extend(delta.log);
        records.push(Record { index: number + 1, term: 1, entry: Some(Entry::from(block.encode())), members: None });
    }
    let log = nodes.into_iter().map(|node| ((node.level, node.index), node.hash)).collect();
    // Block 0 and the no-op precede the others.
    let applied = (blocks - uncommitted + 1, blocks - uncommitted + 1);
    FakeLog { records: Arc::new(records), applied, log: Arc::new(log), misplaced: None }
}

fn verify(log: &FakeLog) -> VerifyReport {
    verify_against(log, None)
}

fn verify_against(log: &FakeLog, against: Option<ExpectedCheckpoint>) -> VerifyReport {
    let mut last = (0, 0);
    let report = chain(log, against.as_ref(), &mut |done, total| {
        last = (done, total);
        true
    });
    let report = report.expect("readable").expect("not cancelled");
    if report.problem.is_none() {
        assert_eq!(last, (report.blocks, report.blocks), "progress ends at the end");
    }
    report
}

fn problem(log: &FakeLog) -> String {
    verify(log).problem.expect("something is wrong")
}

#[test]
fn valid_chain_verifies() {
    let report = verify(&make(5, 0));
    assert_eq!((report.problem.as_deref(), report.height, report.blocks, report.uncommitted), (None, 5, 6, 0));
    // Block 0 has the parameters, the members and one account; each other block one credit.
    assert_eq!(report.transactions, 3 + 5);
}

#[test]
fn progress_callback_can_cancel() {
    assert_eq!(chain(&make(2, 0), None, &mut |_, _| false).expect("readable"), None);
}

#[test]
fn caller_can_pause_after_every_block() {
    let steps = std::cell::Cell::new(0);
    let on_step = || steps.set(steps.get() + 1);
    let report = super::chain_with_recovery(&make(5, 0), None, &mut |_, _| true, &on_step, &mut |_, error| Err(error));
    assert_eq!(steps.get(), report.expect("readable").expect("not cancelled").blocks);
}

#[test]
fn uncommitted_blocks_are_counted_separately() {
    let report = verify(&make(5, 2));
    assert_eq!((report.problem.as_deref(), report.height, report.blocks, report.uncommitted), (None, 3, 4, 2));
}

#[test]
fn detects_a_truncated_or_modified_chain() {
    let good = make(3, 0);
    let without_last = good.records[..4].to_vec();
    assert!(problem(&FakeLog { records: Arc::new(without_last), ..good.clone() }).contains("ends with block 2"));

    let mut modified = (*good.records).clone();
    let mut block = Block::decode(modified[3].entry.as_ref().expect("a block")).expect("valid");
    block.header.time_ms += 1;
    modified[3].entry = Some(Entry::from(block.encode()));
    let leaf = LogTree::default().push(block.hash())[0].hash;
    let modified = FakeLog { records: Arc::new(modified), ..good.clone() };
    // The log tree was built from the original block.
    assert!(problem(&modified).contains("block 2: node 2 at level 0"), "{}", problem(&modified));
    let mut log = (*good.log).clone();
    log.insert((0, 2), leaf);
    assert!(problem(&FakeLog { log: Arc::new(log), ..modified }).contains("record 4"));

    let mut other_term = (*good.records).clone();
    other_term[3].term = 2;
    assert!(problem(&FakeLog { records: Arc::new(other_term), ..good.clone() }).contains("term"));

    assert!(problem(&FakeLog { records: Arc::new(Vec::new()), ..good }).contains("block 0"));
}

/// A client that asks for block 2 would be given block 3.
#[test]
fn detects_a_block_at_the_wrong_height() {
    let log = FakeLog { misplaced: Some(2), ..make(4, 0) };
    assert!(problem(&log).contains("block 2"), "{}", problem(&log));
}

#[test]
fn detects_a_modified_or_missing_log_tree_node() {
    let good = make(6, 0);
    // Seven blocks: 7 + 3 + 1 complete subtrees.
    assert_eq!(good.log.len(), 11);
    for (level, index) in good.log.keys() {
        for missing in [false, true] {
            let mut log = (*good.log).clone();
            if missing {
                log.remove(&(*level, *index));
            } else {
                log.insert((*level, *index), Hash([7; 32]));
            }
            let problem = problem(&FakeLog { log: Arc::new(log), ..good.clone() });
            assert!(problem.contains(&format!("node {index} at level {level} of the log tree")), "{problem}");
        }
    }
}

/// These chains are valid in themselves, so only a checkpoint exposes them.
#[test]
fn checkpoint_exposes_a_truncated_or_rewritten_chain() {
    let good = make(6, 0);
    let checkpoints: Vec<ExpectedCheckpoint> = (0..=6)
        .map(|blocks| ExpectedCheckpoint { size: blocks + 1, root: verify(&make(blocks, 0)).log_root })
        .inspect(|against| assert_eq!(against.size, verify(&make(against.size - 1, 0)).blocks))
        .collect();
    for checkpoint in &checkpoints {
        assert_eq!(verify_against(&good, Some(*checkpoint)).problem, None, "{checkpoint:?}");
    }
    // The tail is gone, or no longer known to be committed.
    for left in [make(4, 0), make(6, 2)] {
        assert_eq!(verify(&left).problem, None);
        assert_eq!(verify_against(&left, Some(checkpoints[4])).problem, None);
        for checkpoint in &checkpoints[5..] {
            let problem = verify_against(&left, Some(*checkpoint)).problem.expect("found");
            let expected = format!("the checkpoint covers {} blocks, but this chain has only 5", checkpoint.size);
            assert!(problem.contains(&expected), "{problem}");
            assert!(problem.contains("truncated or rolled back"), "{problem}");
        }
    }
    // Another chain of the same genesis block: rewritten from block 3 on.
    let other = rewritten(6, 3);
    assert_eq!(verify(&other).problem, None);
    for checkpoint in &checkpoints {
        let problem = verify_against(&other, Some(*checkpoint)).problem;
        let expected = format!("block {} or an earlier one was rewritten", checkpoint.size - 1);
        assert_eq!(problem.is_some_and(|problem| problem.contains(&expected)), checkpoint.size > 3, "{checkpoint:?}");
    }
    assert!(verify_against(&good, Some(ExpectedCheckpoint { size: 0, root: checkpoints[0].root })).problem.is_some());
}

#[test]
fn output_has_the_documented_fields() {
    let report = verify(&make(2, 1));
    let object = json(&report);
    for (key, value) in [("schema", 1), ("height", 1), ("blocks", 2), ("transactions", 4), ("uncommitted", 1)] {
        assert_eq!(object[key], value, "{key}");
    }
    assert_eq!(object["ok"], true);
    assert_eq!(object["head"], report.head.to_string());
    assert_eq!(object["log_root"], report.log_root.to_string());
    assert!(table(&report).contains(&report.log_root.to_string()));
    assert!(table(&report).contains("ok"));

    let bad = VerifyReport { problem: Some("a \"quoted\" problem".to_owned()), ..report };
    assert_eq!(json(&bad)["ok"], false);
    assert_eq!(json(&bad)["problem"], "a \"quoted\" problem");
    assert!(table(&bad).contains("CORRUPT"));
}
