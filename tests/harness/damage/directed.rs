//! Targeted corruption: one row is altered through sled itself, with valid checksums. Only its meaning is wrong, and
//! `verify` must detect that.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, bail, ensure};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Block, Hash, Outcome, RequestId};
use raftbank_store::{Batch, Expected, SledStore, Store};

use super::files::{Files, scratch_dir};
use super::real;
use super::templates::{Template, Templates};
use super::verdict::verify_copy;

/// The report's label for each kind of alteration.
const ID: &str = "ids and outcomes of entries altered, one at a time: each found by verify";
const NONCE: &str = "nonces of blocks altered, one at a time: each found by verify";
const BEFORE: &str = "terms of the records before altered, one at a time: each found by verify";
const OWNER: &str = "owner records altered, one at a time: each found by verify";
const MEMBERS: &str = "bits flipped where a peer's new incarnation was written: refused, or it is known";
const TORN: &str = "torn tails above the watermark: truncated and reported";

/// Corrupts every n-th written byte, one at a time.
const FLIP_EVERY: usize = 7;
/// sled sometimes rewrites a whole page with its large values. Flipping every seventh byte of that takes many minutes.
const FLIPS_MAX: usize = 200;

/// The result of all targeted corruptions.
#[derive(Debug, Default)]
pub struct DirectedResults {
    /// The number of alterations of each kind.
    pub done: BTreeMap<&'static str, u64>,
    /// The alterations that went undetected.
    pub failures: Vec<String>,
}

/// A row and its altered value.
struct Alteration {
    what: &'static str,
    description: String,
    key: Vec<u8>,
    value: Vec<u8>,
}

/// Alters every `every`-th row of the smallest template. The first of each kind also goes through the real programs.
/// `progress` receives status lines.
pub fn all(templates: &Templates, every: usize, progress: &(dyn Fn(&str) + Sync)) -> Result<DirectedResults> {
    let template = templates.get("old/n1");
    let mut chosen = Vec::new();
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    for alteration in alterations(template)? {
        let count = seen.entry(alteration.what).or_default();
        if count.is_multiple_of(every) {
            chosen.push((alteration, *count == 0));
        }
        *count += 1;
    }
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    let share = chosen.len().div_ceil(jobs).max(1);
    let total = chosen.len();
    let done = AtomicUsize::new(0);
    let next: &(dyn Fn() + Sync) =
        &|| progress(&format!("{} of {total} rows altered", done.fetch_add(1, Ordering::Relaxed)));
    let mut found = DirectedResults::default();
    let parts: Vec<Result<DirectedResults>> = std::thread::scope(|scope| {
        let threads: Vec<_> =
            chosen.chunks(share).map(|part| scope.spawn(move || altered(template, part, next))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap_or_else(|_| bail!("a panic of a test"))).collect()
    });
    for part in parts {
        let part = part?;
        for (what, count) in part.done {
            *found.done.entry(what).or_default() += count;
        }
        found.failures.extend(part.failures);
    }
    match older_peer(template) {
        Ok(flips) => *found.done.entry(MEMBERS).or_default() += flips,
        Err(error) => found.failures.push(format!("{MEMBERS}: {error:#}")),
    }
    match torn(template) {
        Ok(()) => *found.done.entry(TORN).or_default() += 1,
        Err(error) => found.failures.push(format!("{TORN}: {error:#}")),
    }
    Ok(found)
}

/// Applies each alteration to its own copy, and runs the real programs on the flagged ones. Calls `next` before each.
fn altered(
    template: &Template,
    alterations: &[(Alteration, bool)],
    next: &(dyn Fn() + Sync),
) -> Result<DirectedResults> {
    let work = scratch_dir()?;
    let dir = work.path().join("data");
    let mut found = DirectedResults::default();
    for (alteration, with_programs) in alterations {
        next();
        template.files.write(&dir)?;
        change(&dir, |db| db.insert(&alteration.key, alteration.value.clone()).map(drop))?;
        let mut problem = verify_copy(&dir).is_ok().then(|| "verify says ok".to_owned());
        if *with_programs && problem.is_none() {
            let before = Files::read(&dir)?;
            let output = real::verify(&dir, work.path())?;
            problem = if output.status.code() == Some(6) {
                before.difference(&dir)?.map(|path| format!("verify changed {path}"))
            } else {
                Some(format!("bankctl verify: {output:?}"))
            };
        }
        if let Some(problem) = problem {
            found.failures.push(format!("{}: {}: {problem}", alteration.what, alteration.description));
        }
        *found.done.entry(alteration.what).or_default() += 1;
        fs::remove_dir_all(&dir)?;
    }
    Ok(found)
}

/// All possible alterations of a template.
fn alterations(template: &Template) -> Result<Vec<Alteration>> {
    let work = scratch_dir()?;
    let dir = work.path().join("data");
    template.files.write(&dir)?;
    let mut rows: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
    change(&dir, |db| {
        for row in db.iter() {
            let (key, value) = row?;
            rows.push((key.to_vec(), value.to_vec()));
        }
        Ok(())
    })?;
    let mut all = Vec::new();
    let (owner, value) = rows.iter().find(|(key, _)| key == b"o").context("the owner record")?;
    let mut altered = value.clone();
    altered[7] ^= 1; // the last byte of the incarnation
    let description = "the last byte".to_owned();
    all.push(Alteration { what: OWNER, description, key: owner.clone(), value: seal(owner, altered) });
    for pair in template.contents.records.windows(2) {
        let before = pair[0].term;
        let record = &pair[1];
        let Some(entry) = &record.entry else { continue };
        let (key, value) = record_row(record.index, record.term, before ^ 1, entry);
        if rows.iter().any(|(found, old)| *found == key && old.len() == value.len()) {
            all.push(Alteration { what: BEFORE, description: format!("record {}", record.index), key, value });
        }
        let block = Block::decode(entry)?;
        let mut altered = |what, description: String, block: &Block| {
            let (key, value) = record_row(record.index, record.term, before, &block.encode());
            // Only single-part records: the same digest covers the others.
            if rows.iter().any(|(found, old)| *found == key && old.len() == value.len()) {
                all.push(Alteration { what, description, key, value });
            }
        };
        let mut other = block.clone();
        other.header.nonce ^= 1;
        altered(NONCE, format!("record {}", record.index), &other);
        // The stored outcome of a request id derives from its entry.
        for at in 0..block.entries.len() {
            let description = format!("record {}, entry {at}", record.index);
            let mut other = block.clone();
            let id = &mut other.entries[at].request.id;
            let last = if id.as_str().ends_with('0') { '1' } else { '0' };
            *id = RequestId::parse(&format!("{}{last}", &id.as_str()[..id.as_str().len() - 1]))?;
            altered(ID, description.clone(), &other);
            let mut other = block.clone();
            let outcome = &mut other.entries[at].outcome;
            *outcome = Outcome::from_byte(outcome.byte() ^ 1)?;
            altered(ID, description, &other);
        }
    }
    Ok(all)
}

/// The row of a single-part record with a valid digest, as the store writes it.
fn record_row(index: u64, term: u64, before: u64, entry: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut key = vec![b'r'];
    key.extend_from_slice(&index.to_be_bytes());
    key.extend_from_slice(&[0, 0]);
    let head = [&term.to_be_bytes()[..], &before.to_be_bytes(), &[1], &(entry.len() as u32).to_be_bytes()].concat();
    let digest = Hash::of(&[b"raftbank/record/1\n", &index.to_be_bytes(), &head, entry]);
    (key, [&head[..], &digest.0, entry].concat())
}

/// Recomputes the trailing checksum.
fn seal(key: &[u8], mut value: Vec<u8>) -> Vec<u8> {
    let payload = value.len() - 4;
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(&value[..payload]);
    value[payload..].copy_from_slice(&hasher.finalize().to_be_bytes());
    value
}

/// Opens sled directly, bypassing the store.
fn change(dir: &Path, change: impl FnOnce(&sled::Db) -> sled::Result<()>) -> Result<()> {
    let db = raftbank_store::sled_for_tests(dir)?;
    change(&db)?;
    db.flush()?;
    Ok(())
}

/// Corrupts the write that recorded a peer's new incarnation. sled then falls back to the older page, and with the old
/// incarnation the peer would be refused forever. Returns the number of flipped bits.
fn older_peer(template: &Template) -> Result<u64> {
    let work = scratch_dir()?;
    let dir = work.path().join("data");
    template.files.write(&dir)?;
    let meta = &template.contents.meta;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node.clone() };
    let db = Path::new("sled/db");
    let before = fs::read(dir.join(db))?;
    let peer = NodeId(2);
    let incarnation = 77;
    let (mut store, reader, opened) = SledStore::open(&dir, &expected)?;
    ensure!(opened.peers.get(&peer).is_some_and(|known| *known != incarnation), "the peer was never met");
    store.write(&Batch { peers: vec![(peer, incarnation)], ..Batch::default() })?;
    drop(reader);
    store.close()?;
    let whole = Files::read(&dir)?;
    let after = fs::read(dir.join(db))?;
    let written = (0..after.len()).filter(|at| before.get(*at) != after.get(*at));
    let mut flips = 0;
    let mut refused = 0;
    let step = FLIP_EVERY.max(written.clone().count().div_ceil(FLIPS_MAX));
    for at in written.step_by(step) {
        fs::remove_dir_all(&dir)?;
        whole.write(&dir)?;
        let mut damaged = after.clone();
        damaged[at] ^= 1 << (at % 8);
        fs::write(dir.join(db), damaged)?;
        match SledStore::open(&dir, &expected) {
            Ok((_store, _reader, opened)) => {
                let found = opened.peers.get(&peer);
                ensure!(found == Some(&incarnation), "byte {at}: {incarnation} was stored, and {found:?} came back");
            }
            Err(error) => {
                ensure!(error.exit_code() == 6, "byte {at}: {error}");
                refused += 1;
            }
        }
        flips += 1;
    }
    ensure!(refused > 0, "none of {flips} flipped bits was noticed");
    Ok(flips)
}

/// Appends incomplete records above the watermark, which must be truncated.
fn torn(template: &Template) -> Result<()> {
    let work = scratch_dir()?;
    let dir = &work.path().join("data");
    template.files.write(dir)?;
    let last = template.contents.last_index;
    let term = template.contents.hard.term;
    let (first, mut half) = record_row(last + 1, term, term, &[7; 5000]);
    half.truncate(2000);
    let (mut second, _) = record_row(last + 2, term, term, &[]);
    *second.last_mut().context("a key")? = 1;
    change(dir, |db| db.insert(first, half).and_then(|_| db.insert(second, vec![7; 100])).map(drop))?;
    let meta = &template.contents.meta;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node.clone() };
    let (store, reader, opened) = SledStore::open(dir, &expected)?;
    let reported =
        opened.notes.iter().any(|note| note.contains(&format!("a torn tail after record {last} was truncated")));
    ensure!(reported && opened.durable.last_index == last, "{:?}", opened.notes);
    drop((store, reader));
    Ok(())
}
