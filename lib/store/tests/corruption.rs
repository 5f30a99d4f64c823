//! A corrupted data directory is either rejected with exit code 6 and a remedy, or provably intact. It never causes a
//! panic or a silent loss.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use raftbank_consensus::{Entry, HardState, NodeId, Record, Write};
use raftbank_ledger::{Block, Hash};
use raftbank_store::{Batch, Meta, Opened, Reader, SledReader, SledStore, Store, StoreError};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha12Rng;

use crate::common::{self, ModelLog, tamper};

/// Creates a cleanly stopped directory with 30 records of terms 1 and 2, of which 25 are applied.
fn populate(dir: &Path) -> ModelLog {
    populate_as(&common::meta(), dir)
}

fn populate_as(meta: &Meta, dir: &Path) -> ModelLog {
    SledStore::create(dir, meta, &common::genesis()).unwrap();
    let mut chain = ModelLog::new();
    chain.no_op(1);
    while chain.last_index() < 12 {
        chain.small_block(1);
    }
    let (mut store, _reader, _) = SledStore::open(dir, &common::expected()).unwrap();
    let mut first = chain.append_batch(1);
    first.writes.insert(0, hard(1, 1));
    first.state = (1..=10).map(|index| chain.applied(index)).collect();
    store.write(&first).unwrap();
    store.sync().unwrap();
    chain.no_op(2);
    while chain.last_index() < 30 {
        chain.small_block(2);
    }
    let mut second = chain.append_batch(13);
    second.writes.insert(0, hard(2, 0));
    second.state = (11..=25).map(|index| chain.applied(index)).collect();
    second.peers = vec![(NodeId(1), 77)];
    store.write(&second).unwrap();
    store.close().unwrap();
    chain
}

fn hard(term: u64, vote: u16) -> Write {
    Write::Hard(HardState { term, vote: Some(NodeId(vote)) })
}

fn open(dir: &Path) -> Result<(SledStore, SledReader, Opened), StoreError> {
    SledStore::open(dir, &common::expected())
}

/// Expects opening to report corruption, and returns the message.
fn corrupt(dir: &Path) -> String {
    match open(dir) {
        Ok(_) => panic!("a corrupt directory was opened"),
        Err(error) => {
            assert_eq!(error.exit_code(), 6, "{error}");
            let text = error.to_string();
            assert!(text.contains("bankctl cluster add"), "{text}");
            text
        }
    }
}

/// Asserts that everything acknowledged is there.
fn assert_intact(chain: &ModelLog, reader: &SledReader, opened: &Opened) {
    assert_eq!(opened.durable.hard, HardState { term: 2, vote: Some(NodeId(0)) });
    assert_eq!(opened.durable.last_index, 30);
    assert_eq!(opened.applied, 25);
    assert_eq!(opened.durable.tail, chain.records(26));
    assert_eq!(opened.peers.get(&NodeId(1)), Some(&77));
    assert_eq!(opened.state.log(), chain.state_at(25).log());
    assert_eq!(opened.state.tip(), chain.state_at(25).tip());
    assert!(opened.state.accounts().eq(chain.state_at(25).accounts()));
    assert_eq!(opened.state.ids().len(), chain.state_at(25).ids().len());
    assert_eq!(reader.records(0, usize::MAX).unwrap(), chain.records(0));
}

fn record_key(index: u64, part: u16) -> Vec<u8> {
    let mut key = vec![b'r'];
    key.extend_from_slice(&index.to_be_bytes());
    key.extend_from_slice(&part.to_be_bytes());
    key
}

#[test]
#[ignore = "slow"]
fn flipped_bits_are_detected_or_harmless() {
    let base = tempfile::tempdir().unwrap();
    let intact = base.path().join("intact");
    let chain = populate(&intact);
    // Only the written prefix counts: the rest of the file is segment padding.
    let snapshot = fs::read_dir(intact.join("sled"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .find(|name| name.starts_with("snap."))
        .unwrap();
    let files: Vec<(PathBuf, u64)> = ["mark", "meta", "sled/db", "sled/conf", &format!("sled/{snapshot}")]
        .iter()
        .map(|name| {
            let bytes = fs::read(intact.join(name)).unwrap();
            let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64 + 1;
            (PathBuf::from(name), used)
        })
        .collect();
    let mut rng = ChaCha12Rng::seed_from_u64(20);
    let mut detected = 0;
    let mut harmless = 0;
    let rounds = common::rounds(60, 200);
    for round in 0..rounds {
        let dir = base.path().join("corrupt");
        common::copy_tree(&intact, &dir);
        // Mostly sled's file, which holds almost everything.
        let (name, used) = &files[if round % 10 < 7 { 2 } else { [0, 1, 3, 4][round as usize % 4] }];
        let at = rng.random_range(0..*used);
        let bit = rng.random_range(0..8);
        let file = fs::File::options().read(true).write(true).open(dir.join(name)).unwrap();
        let mut byte = [0];
        file.read_exact_at(&mut byte, at).unwrap();
        file.write_all_at(&[byte[0] ^ (1 << bit)], at).unwrap();
        match open(&dir) {
            Ok((_store, reader, opened)) => {
                assert_intact(&chain, &reader, &opened);
                harmless += 1;
            }
            Err(error) => {
                assert_eq!(error.exit_code(), 6, "{}:{at}.{bit}: {error}", name.display());
                detected += 1;
            }
        }
        fs::remove_dir_all(&dir).unwrap();
    }
    println!("{detected} refused, {harmless} harmless");
    assert!(detected > rounds / 2);
}

#[test]
fn missing_or_truncated_file_is_corruption() {
    let base = tempfile::tempdir().unwrap();
    let intact = base.path().join("intact");
    populate(&intact);
    for name in ["mark", "meta", "sled/db", "sled/conf", "sled"] {
        let dir = base.path().join("corrupt");
        common::copy_tree(&intact, &dir);
        if dir.join(name).is_dir() {
            fs::remove_dir_all(dir.join(name)).unwrap();
        } else {
            fs::remove_file(dir.join(name)).unwrap();
        }
        corrupt(&dir);
        fs::remove_dir_all(&dir).unwrap();
    }
    let used = fs::read(intact.join("sled/db")).unwrap().iter().rposition(|byte| *byte != 0).unwrap() as u64;
    for keep in [0, 10, 1000, used / 2, used - 1] {
        let dir = base.path().join("corrupt");
        common::copy_tree(&intact, &dir);
        fs::OpenOptions::new().write(true).open(dir.join("sled/db")).unwrap().set_len(keep).unwrap();
        corrupt(&dir);
        fs::remove_dir_all(&dir).unwrap();
    }
}

/// Each of these is an older but consistent database, which sled alone would accept.
#[test]
fn sled_below_the_watermark_is_corruption() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    SledStore::create(&dir, &common::meta(), &common::genesis()).unwrap();
    let mut chain = ModelLog::new();
    let older = base.path().join("older");
    for (term, what) in [(1, "term"), (1, "records")] {
        common::copy_tree(&dir.join("sled"), &older);
        let (mut store, reader, _) = open(&dir).unwrap();
        let mut batch = Batch::default();
        match what {
            "term" => batch.writes.push(hard(term, 1)),
            _ => {
                let from = chain.last_index() + 1;
                chain.small_block(term);
                chain.small_block(term);
                batch = chain.append_batch(from);
            }
        }
        store.write(&batch).unwrap();
        store.sync().unwrap();
        drop((store, reader));
        let rolled_back = base.path().join("rolled-back");
        common::copy_tree(&dir, &rolled_back);
        fs::remove_dir_all(rolled_back.join("sled")).unwrap();
        common::copy_tree(&older, &rolled_back.join("sled"));
        let text = corrupt(&rolled_back);
        let word = match what {
            "term" => "an acknowledged term or vote was lost",
            _ => "acknowledged records were lost",
        };
        assert!(text.contains(word), "{what}: {text}");
        fs::remove_dir_all(&rolled_back).unwrap();
        fs::remove_dir_all(&older).unwrap();
    }
}

/// The older row is intact and consistent with the rest, so only the watermark exposes it.
#[test]
fn stale_incarnation_table_is_corruption() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    populate(&dir);
    let mut older = None;
    tamper(&dir, |db| older = db.get(b"m").unwrap());
    let updates = [(1, 78), (2, 5)]
        .map(|(number, incarnation)| Batch { peers: vec![(NodeId(number), incarnation)], ..Batch::default() });
    for (number, batch) in updates.iter().enumerate() {
        // No clean shutdown: the sync alone must put the new version into the watermark.
        let (mut store, reader, _) = open(&dir).unwrap();
        store.write(batch).unwrap();
        store.sync().unwrap();
        drop((store, reader));
        let stale = base.path().join(number.to_string());
        common::copy_tree(&dir, &stale);
        tamper(&stale, |db| older = db.insert(b"m", older.take().unwrap()).unwrap());
        assert!(corrupt(&stale).contains("peer state"));
    }
    assert_eq!(open(&dir).unwrap().2.peers.get(&NodeId(1)), Some(&78));
}

#[test]
fn foreign_watermark_is_corruption() {
    let base = tempfile::tempdir().unwrap();
    let one = base.path().join("one");
    let two = base.path().join("two");
    SledStore::create(&one, &common::meta(), &common::genesis()).unwrap();
    let mut other = common::meta();
    other.incarnation = 43;
    SledStore::create(&two, &other, &common::genesis()).unwrap();
    fs::copy(one.join("mark"), two.join("mark")).unwrap();
    assert!(corrupt(&two).contains("another data directory"));
}

/// The nodes of a cluster hold the same log, and often the same term and vote, so every other check would pass.
#[test]
fn foreign_sled_files_are_corruption() {
    let base = tempfile::tempdir().unwrap();
    let one = base.path().join("one");
    let two = base.path().join("two");
    let other = Meta { incarnation: 43, ..common::meta() };
    populate(&one);
    populate_as(&other, &two);
    fs::remove_file(two.join("sled/db")).unwrap();
    fs::copy(one.join("sled/db"), two.join("sled/db")).unwrap();
    assert!(corrupt(&two).contains("files belong to another data directory"));
    fs::remove_dir_all(two.join("sled")).unwrap();
    common::copy_tree(&one.join("sled"), &two.join("sled"));
    assert!(corrupt(&two).contains("files belong to another data directory"));
    let Err(error) = SledStore::open_copy(&two) else { panic!("a copy was opened") };
    assert!(error.to_string().contains("files belong to another data directory"), "{error}");
    assert_eq!(open(&one).unwrap().2.meta, common::meta());
}

#[test]
fn torn_tail_above_the_watermark_is_truncated_and_reported() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    let chain = populate(&dir);
    tamper(&dir, |db| {
        // A record with an invalid first part, and one that lacks its first part.
        db.insert(record_key(31, 0), vec![1; 60]).unwrap();
        db.insert(record_key(32, 1), vec![2; 60]).unwrap();
    });
    let (store, reader, opened) = open(&dir).unwrap();
    assert_intact(&chain, &reader, &opened);
    assert!(opened.notes.iter().any(|note| note.contains("torn tail after record 30")), "{:?}", opened.notes);
    drop((store, reader));
    let (_store, reader, opened) = open(&dir).unwrap();
    assert_intact(&chain, &reader, &opened);
    assert!(!opened.notes.iter().any(|note| note.contains("torn")), "{:?}", opened.notes);
}

#[test]
fn corruption_below_the_watermark_or_before_intact_records_is_never_truncated() {
    let base = tempfile::tempdir().unwrap();
    let intact = base.path().join("intact");
    populate(&intact);
    // The last acknowledged record, an applied one, the genesis block, and an unapplied one.
    for index in [30, 20, 0, 27] {
        for remove in [true, false] {
            let dir = base.path().join("corrupt");
            common::copy_tree(&intact, &dir);
            tamper(&dir, |db| {
                let key = record_key(index, 0);
                if remove {
                    db.remove(key).unwrap();
                } else {
                    let mut value = db.get(&key).unwrap().unwrap().to_vec();
                    *value.last_mut().unwrap() ^= 1;
                    db.insert(key, value).unwrap();
                }
            });
            corrupt(&dir);
            fs::remove_dir_all(&dir).unwrap();
        }
    }
    // A corrupt record above the watermark, followed by an intact one.
    let dir = base.path().join("hole");
    let mut chain = populate(&dir);
    let clean = fs::read(dir.join("mark")).unwrap();
    let watermark;
    {
        let (mut store, _reader, _) = open(&dir).unwrap();
        watermark = fs::read(dir.join("mark")).unwrap();
        chain.small_block(2);
        chain.small_block(2);
        store.write(&chain.append_batch(31)).unwrap();
        store.close().unwrap();
    }
    // The watermark of a clean shutdown marks the end of the log.
    fs::write(dir.join("mark"), clean).unwrap();
    assert!(corrupt(&dir).contains("different points in time"));
    fs::write(dir.join("mark"), watermark).unwrap();
    tamper(&dir, |db| {
        db.insert(record_key(31, 0), vec![1; 60]).unwrap();
    });
    corrupt(&dir);
}

/// sled itself stays consistent.
#[test]
fn missing_or_modified_row_is_corruption() {
    let base = tempfile::tempdir().unwrap();
    let intact = base.path().join("intact");
    populate(&intact);
    for key in [b"o", b"h", b"m"] {
        for remove in [true, false] {
            let dir = base.path().join("corrupt");
            common::copy_tree(&intact, &dir);
            tamper(&dir, |db| {
                let mut value = db.get(key).unwrap().unwrap().to_vec();
                if remove {
                    db.remove(key).unwrap();
                } else {
                    value[0] ^= 1;
                    db.insert(key, value).unwrap();
                }
            });
            corrupt(&dir);
            fs::remove_dir_all(&dir).unwrap();
        }
    }
}

/// The record's digest is recomputed, so only the hash chain exposes the change.
#[test]
fn foreign_block_is_corruption() {
    let base = tempfile::tempdir().unwrap();
    let intact = base.path().join("intact");
    let chain = populate(&intact);
    // The genesis block, a middle block, the tip, a no-op in place of a block, a term, and the previous term.
    let changes =
        [(0, "header"), (9, "header"), (25, "header"), (9, "no-op"), (9, "term"), (9, "other"), (9, "before")];
    for (index, what) in changes {
        let dir = base.path().join("corrupt");
        common::copy_tree(&intact, &dir);
        let mut record = chain.record(index);
        let mut before = index.checked_sub(1).map_or(0, |before| chain.record(before).term);
        match what {
            "before" => before += 1,
            "header" => {
                let mut block = Block::decode(record.entry.as_ref().unwrap()).unwrap();
                block.header.nonce ^= 1;
                record.entry = Some(Entry::from(block.encode()));
            }
            "no-op" => record.entry = None,
            "term" => record.term = 2,
            _ => record.entry = Some(Entry::from(b"no block".to_vec())),
        }
        tamper(&dir, |db| {
            db.insert(record_key(index, 0), stored(&record, before)).unwrap();
        });
        corrupt(&dir);
        fs::remove_dir_all(&dir).unwrap();
    }
}

/// Encodes a small record as specified in lib/store/src/record.rs.
fn stored(record: &Record, before: u64) -> Vec<u8> {
    let entry = record.entry.as_deref().unwrap_or_default();
    let kind = [u8::from(record.entry.is_some())];
    let length = (entry.len() as u32).to_be_bytes();
    let head = [&record.term.to_be_bytes()[..], &before.to_be_bytes(), &kind, &length].concat();
    let digest = Hash::of(&[b"raftbank/record/1\n", &record.index.to_be_bytes(), &head, entry]);
    [&head[..], &digest.0, entry].concat()
}

#[test]
fn reading_past_the_end_is_not_corruption() {
    let base = tempfile::tempdir().unwrap();
    populate(base.path());
    let (_store, reader, _) = open(base.path()).unwrap();
    let good: Vec<Record> = reader.records(0, usize::MAX).unwrap();
    assert_eq!(good.len(), 31);
    assert!(reader.records(31, usize::MAX).unwrap().is_empty());
    assert_eq!(reader.block(29).unwrap(), None);
}
