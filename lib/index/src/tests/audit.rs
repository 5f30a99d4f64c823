//! Defects that a faulty indexer could have sealed. Every checksum is valid, so only the audit can find them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use raftbank_ledger::{Day, MemberChange, MemberKey, Operation};

use super::chain::{IndexedChain, OWNER, directory, files, node};
use super::random::Random;
use super::replayed::Comparison;
use super::{cases, credit, request};
use crate::seal::Seal;
use crate::snapshot::Snapshot;
use crate::{Error, Inventory, Limits, View, digest, keys};

type Rows = Vec<(Vec<u8>, Vec<u8>)>;

const LIMITS: Limits = Limits { flush_requests: 128, merge_segments: 64 };

/// A chain whose segments have every kind of row.
fn chain() -> IndexedChain {
    let (mut chain, random) = Random::chain(4, 60, LIMITS);
    let rekey = MemberChange::Rekey { name: node("n1"), key: MemberKey([77; 32]) };
    let signed = MemberChange::Signed { note: "note".into() };
    let close = Operation::ClosePeriod { through: Day::of(0) };
    for (name, operation) in
        [("rekey", Operation::Member(rekey)), ("signed", Operation::Member(signed)), ("close", close)]
    {
        chain.push(random.time_ms, vec![request(name, operation)]);
    }
    chain.indexer().flush().unwrap();
    chain
}

fn open(dir: &Path) -> View {
    Inventory::of_complete(dir, OWNER).unwrap().view
}

fn audit(dir: &Path) -> Result<bool, Error> {
    open(dir).audit_offline(&mut |_| true)
}

fn rows_of(view: &View, segment: usize) -> Rows {
    let rows = view.segments[segment].range(&[0][..]..=&[0xff][..]).map(Result::unwrap);
    rows.map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
}

/// A copy of the index in which one segment was written with other rows.
fn with_rows(chain: &IndexedChain, segment: usize, mut rows: Rows) -> tempfile::TempDir {
    let dir = directory(&files(chain.dir.path()));
    let view = open(dir.path());
    fs::remove_dir_all(&view.segments[segment].seal.dir).unwrap();
    rows.sort();
    rows.dedup_by(|one, other| one.0 == other.0);
    let rows = rows.into_iter().map(|(key, value)| Ok((key.into(), value.into())));
    view.tables.write(view.segments[segment].span, None, rows, &mut drop).unwrap();
    dir
}

#[test]
fn audit_passes_wherever_flushes_and_snapshots_fall() {
    for seed in 0..cases(6, 200) {
        let limits = Limits { flush_requests: 16 << (seed % 3), merge_segments: 3 };
        let (chain, _) = Random::chain(seed, cases(16, 90), limits);
        assert!(chain.view().audit(&mut || true).unwrap(), "seed {seed}");
        assert!(audit(chain.dir.path()).unwrap(), "seed {seed}");
    }
}

#[test]
fn audit_ignores_the_blocks_that_arrive_meanwhile() {
    let (mut chain, mut random) = Random::chain(4, 15, Limits::default());
    let view = chain.view();
    for _ in 0..30 {
        let batch = random.batch();
        chain.push(random.time_ms, batch);
    }
    assert!(view.audit(&mut || true).unwrap());
}

/// A node slows the audit down by sleeping in the callback.
#[test]
fn audit_waits_for_its_caller_after_every_block() {
    let (chain, _) = Random::chain(4, 40, Limits::default());
    let view = chain.view();
    let mut calls = 0;
    let mut count = || {
        calls += 1;
        true
    };
    assert!(view.audit(&mut count).unwrap());
    assert!(calls > chain.head(), "{calls} calls");

    for last in [1, calls / 2, calls] {
        let mut left = last;
        let mut count_down = || {
            left -= 1;
            left > 0
        };
        assert!(!view.audit(&mut count_down).unwrap(), "cancelled at call {last}");
    }
}

#[test]
fn audit_finds_a_lost_altered_or_misplaced_row_of_each_kind() {
    let chain = chain();
    let view = chain.view();
    let mut tried = BTreeSet::from([keys::TAG]);
    for segment in 0..view.segments.len() {
        let rows = rows_of(&view, segment);
        // A correction of 0 means nothing.
        let matters = |at: &usize| rows[*at].0[0] != keys::CORRECTIONS || rows[*at].1.last() != Some(&0);
        for at in (0..rows.len()).rev().filter(matters).filter(|at| tried.insert(rows[*at].0[0])) {
            let [mut lost, mut altered, mut misplaced] = [(); 3].map(|()| rows.clone());
            lost.remove(at);
            match altered[at].1.last_mut() {
                Some(byte) => *byte ^= 2,
                None => altered[at].1.push(1),
            }
            misplaced[at].0[2] ^= 1;
            for (how, changed) in [("lost", lost), ("altered", altered), ("misplaced", misplaced)] {
                let result = audit(with_rows(&chain, segment, changed).path());
                assert!(matches!(result, Err(Error::Corrupt(_))), "{how} {}: {result:?}", rows[at].0.escape_ascii());
            }
        }
    }
    // The store writes and checks the notes, `t`.
    assert_eq!(tried.into_iter().map(char::from).collect::<String>(), "abcdeghilmnoprsuw");
}

#[test]
fn wrong_tags_change_nothing_that_execution_reads() {
    let chain = chain();
    let mut rows = rows_of(&chain.view(), 0);
    for (_, value) in rows.iter_mut().filter(|(key, _)| key[0] == keys::TAG) {
        value.fill(1);
    }
    let dir = with_rows(&chain, 0, rows);
    let view = open(dir.path());
    Comparison::new(&chain, &view).ids(view.height()).unwrap();
    assert_eq!(view.checked_state().unwrap().tip(), chain.state().tip());
}

#[test]
fn verification_finds_a_wrong_past_balance_digest_or_copy_of_a_header() {
    let mut chain = IndexedChain::begun();
    chain.push(super::DAY, (0..400).map(|number| request(&format!("c{number}"), credit("alice", 7))).collect());
    let rows = rows_of(&chain.view(), 0);
    let postings = rows.iter().position(|(key, value)| key[0] == keys::POSTINGS && value[0] != digest::NONE).unwrap();
    let last_chunk = rows.iter().rposition(|(key, _)| key[0] == keys::BLOCK).unwrap();
    let last_amount = rows[postings].1.len() - 2;
    let end_of_digest = usize::from(rows[postings].1[0]);
    for (at, byte, what) in
        [(postings, last_amount, "postings"), (postings, end_of_digest, "postings"), (last_chunk, 120, "block 1")]
    {
        let mut rows = rows.clone();
        rows[at].1[byte] ^= 2;
        let error = open(with_rows(&chain, 0, rows).path()).audit(&mut || true).unwrap_err().to_string();
        assert!(error.contains(what), "{error}");
        assert!(error.contains("000000000000-000000000001"), "{error}");
    }
}

/// Changes a file that ends with its own checksum.
fn rewrite(path: &Path, change: impl FnOnce(&mut [u8])) {
    let mut bytes = fs::read(path).unwrap();
    let (body, crc) = bytes.split_last_chunk_mut().unwrap();
    change(body);
    *crc = crc32fast::hash(body).to_be_bytes();
    fs::write(path, bytes).unwrap();
}

#[test]
fn audit_finds_a_blank_filter() {
    let (chain, _) = Random::chain(4, 10, Limits { flush_requests: 1, merge_segments: 8 });
    let intact = files(chain.dir.path());
    let dir = directory(&intact);
    let seal = open(dir.path()).segments[0].seal.clone();
    let filter = seal.dir.join("filter");
    fs::write(&filter, vec![0; fs::read(&filter).unwrap().len()]).unwrap();
    Seal::write(&seal.dir, seal.fields, &mut drop).unwrap();
    assert!(audit(dir.path()).unwrap_err().to_string().contains("has a filter"));

    let dir = directory(&intact);
    rewrite(&open(dir.path()).group_filters()[0].path, |body| body.split_last_chunk_mut::<24>().unwrap().0.fill(0));
    assert!(audit(dir.path()).unwrap_err().to_string().contains("has a filter"));
}

#[test]
fn audit_finds_any_wrong_byte_of_a_snapshot() {
    let (mut chain, random) = Random::chain(4, 12, Limits::default());
    let rekey = MemberChange::Rekey { name: node("n1"), key: MemberKey([77; 32]) };
    chain.push(random.time_ms, vec![request("rekey", Operation::Member(rekey))]);
    chain.indexer().flush().unwrap();
    let path = Snapshot::list(chain.dir.path()).unwrap().pop().unwrap().path;
    // A hash, such as a peak of the log tree or the key of an earlier voter, cannot fall between two of these.
    for at in (0..fs::read(&path).unwrap().len() - 4).step_by(cases(31, 1) as usize) {
        rewrite(&path, |body| body[at] ^= 1);
        let error = audit(chain.dir.path()).unwrap_err().to_string();
        assert!(error.contains("snapshot-"), "byte {at}: {error}");
        rewrite(&path, |body| body[at] ^= 1);
    }
}
