//! Damage on purpose: one stored row is altered through sled itself, with the checksums that its format has. Nothing but
//! its meaning is wrong, and `verify` must find it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, bail, ensure};
use raftbank_consensus::NodeId;
use raftbank_ledger::{Block, Hash, Outcome, RequestId};
use raftbank_store::{Batch, Expected, SledStore, Store};

use super::files::{Files, workplace};
use super::judge::verify_copy;
use super::real;
use super::templates::{Template, Templates};

/// What the altered rows hold.
const ID: &str = "ids and outcomes of entries altered, one at a time: each found by verify";
const NONCE: &str = "nonces of blocks altered, one at a time: each found by verify";
const BEFORE: &str = "terms of the records before altered, one at a time: each found by verify";
const OWNER: &str = "notes of whose folder it is altered, one at a time: each found by verify";
const MEMBERS: &str = "bits flipped where a peer's new incarnation was written: refused, or it is known";
const TORN: &str = "torn tails above the mark: cut, and said";

/// Of the bytes that were written, one is damaged at a time: each of so many.
const FLIP_EVERY: usize = 7;
/// sled sometimes rewrites a whole page with its large values. Flipping every seventh byte of that takes many minutes.
const FLIPS_MAX: usize = 200;

/// What was done, and what was not found.
#[derive(Debug, Default)]
pub struct Found {
    /// Alterations by what they alter.
    pub done: BTreeMap<&'static str, u64>,
    /// Those that verify did not find.
    pub failures: Vec<String>,
}

/// One row, and what stands there instead.
struct Alteration {
    what: &'static str,
    told: String,
    key: Vec<u8>,
    value: Vec<u8>,
}

/// Alters every `every`-th row of the smallest template, and the first of each kind before the real programs, too. `say` is
/// told how far that is.
///
/// # Errors
/// The folder cannot be altered.
pub fn all(templates: &Templates, every: usize, say: &(dyn Fn(&str) + Sync)) -> Result<Found> {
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
    let (total, done) = (chosen.len(), AtomicUsize::new(0));
    let next: &(dyn Fn() + Sync) =
        &|| say(&format!("{} of {total} rows altered on purpose", done.fetch_add(1, Ordering::Relaxed)));
    let mut found = Found::default();
    let parts: Vec<Result<Found>> = std::thread::scope(|scope| {
        let threads: Vec<_> =
            chosen.chunks(share).map(|part| scope.spawn(move || altered(template, part, next))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap_or_else(|_| bail!("a panic of a test"))).collect()
    });
    for part in parts {
        let part = part?;
        part.done.into_iter().for_each(|(what, count)| *found.done.entry(what).or_default() += count);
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

/// Each of these on a copy of its own; those marked also before the real programs. `next` is called before each.
fn altered(template: &Template, alterations: &[(Alteration, bool)], next: &(dyn Fn() + Sync)) -> Result<Found> {
    let work = workplace()?;
    let dir = work.path().join("data");
    let mut found = Found::default();
    for (alteration, thoroughly) in alterations {
        next();
        template.files.write(&dir)?;
        change(&dir, |db| db.insert(&alteration.key, alteration.value.clone()).map(drop))?;
        let mut complaint = verify_copy(&dir).is_ok().then(|| "verify says ok".to_owned());
        if *thoroughly && complaint.is_none() {
            let before = Files::read(&dir)?;
            let output = real::verify(&dir, work.path())?;
            complaint = if output.status.code() == Some(6) {
                before.difference(&dir)?.map(|path| format!("verify changed {path}"))
            } else {
                Some(format!("bankctl verify: {output:?}"))
            };
        }
        if let Some(complaint) = complaint {
            found.failures.push(format!("{}: {}: {complaint}", alteration.what, alteration.told));
        }
        *found.done.entry(alteration.what).or_default() += 1;
        fs::remove_dir_all(&dir)?;
    }
    Ok(found)
}

/// Everything that can be altered in a template.
fn alterations(template: &Template) -> Result<Vec<Alteration>> {
    let work = workplace()?;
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
    let (owner, value) = rows.iter().find(|(key, _)| key == b"o").context("whose folder it is")?;
    let mut altered = value.clone();
    altered[7] ^= 1; // the last byte of the incarnation
    let told = "the last byte".to_owned();
    all.push(Alteration { what: OWNER, told, key: owner.clone(), value: seal(owner, altered) });
    for pair in template.picture.records.windows(2) {
        let (before, record) = (pair[0].term, &pair[1]);
        let Some(entry) = &record.entry else { continue };
        let (key, value) = record_row(record.index, record.term, before ^ 1, entry);
        if rows.iter().any(|(found, old)| *found == key && old.len() == value.len()) {
            all.push(Alteration { what: BEFORE, told: format!("record {}", record.index), key, value });
        }
        let block = Block::decode(entry)?;
        let mut altered = |what, told: String, block: &Block| {
            let (key, value) = record_row(record.index, record.term, before, &block.encode());
            // A record of one part only: the others are found by the same digest.
            if rows.iter().any(|(found, old)| *found == key && old.len() == value.len()) {
                all.push(Alteration { what, told, key, value });
            }
        };
        let mut other = block.clone();
        other.header.nonce ^= 1;
        altered(NONCE, format!("record {}", record.index), &other);
        // What is kept of an id follows from its entry.
        for at in 0..block.entries.len() {
            let told = format!("record {}, entry {at}", record.index);
            let mut other = block.clone();
            let id = &mut other.entries[at].request.id;
            let last = if id.as_str().ends_with('0') { '1' } else { '0' };
            *id = RequestId::parse(&format!("{}{last}", &id.as_str()[..id.as_str().len() - 1]))?;
            altered(ID, told.clone(), &other);
            let mut other = block.clone();
            let outcome = &mut other.entries[at].outcome;
            *outcome = Outcome::from_byte(outcome.byte() ^ 1)?;
            altered(ID, told, &other);
        }
    }
    Ok(all)
}

/// The row of a record of one part, with the digest that belongs to it (lib/store/src/record.rs).
fn record_row(index: u64, term: u64, before: u64, entry: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut key = vec![b'r'];
    key.extend_from_slice(&index.to_be_bytes());
    key.extend_from_slice(&[0, 0]);
    let head = [&term.to_be_bytes()[..], &before.to_be_bytes(), &[1], &(entry.len() as u32).to_be_bytes()].concat();
    let digest = Hash::of(&[b"raftbank/record/1\n", &index.to_be_bytes(), &head, entry]);
    (key, [&head[..], &digest.0, entry].concat())
}

/// Replaces the checksum at the end by the right one.
fn seal(key: &[u8], mut value: Vec<u8>) -> Vec<u8> {
    let payload = value.len() - 4;
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    hasher.update(&value[..payload]);
    value[payload..].copy_from_slice(&hasher.finalize().to_be_bytes());
    value
}

/// Opens sled behind the store's back.
fn change(dir: &Path, change: impl FnOnce(&sled::Db) -> sled::Result<()>) -> Result<()> {
    let db = raftbank_store::sled_for_tests(dir)?;
    change(&db)?;
    db.flush()?;
    Ok(())
}

/// A peer has a new disk, and what this node has stored of it since is damaged. sled goes back to the older page, which has
/// the incarnation that is gone: with that one, the peer would be refused for ever. Returns the number of flipped bits.
fn older_peer(template: &Template) -> Result<u64> {
    let work = workplace()?;
    let dir = work.path().join("data");
    template.files.write(&dir)?;
    let meta = &template.picture.meta;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node.clone() };
    let db = Path::new("sled/db");
    let before = fs::read(dir.join(db))?;
    let (peer, incarnation) = (NodeId(2), 77);
    let (mut store, reader, opened) = SledStore::open(&dir, &expected)?;
    ensure!(opened.peers.get(&peer).is_some_and(|known| *known != incarnation), "the peer was never met");
    store.write(&Batch { peers: vec![(peer, incarnation)], ..Batch::default() })?;
    drop(reader);
    store.close()?;
    let (whole, after) = (Files::read(&dir)?, fs::read(dir.join(db))?);
    let written = (0..after.len()).filter(|at| before.get(*at) != after.get(*at));
    let (mut flips, mut refused) = (0, 0);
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

/// Rows of records whose rest never arrived, above the mark.
fn torn(template: &Template) -> Result<()> {
    let work = workplace()?;
    let dir = &work.path().join("data");
    template.files.write(dir)?;
    let last = template.picture.last_index;
    let term = template.picture.hard.term;
    let (first, mut half) = record_row(last + 1, term, term, &[7; 5000]);
    half.truncate(2000);
    let (mut second, _) = record_row(last + 2, term, term, &[]);
    *second.last_mut().context("a key")? = 1;
    change(dir, |db| db.insert(first, half).and_then(|_| db.insert(second, vec![7; 100])).map(drop))?;
    let meta = &template.picture.meta;
    let expected = Expected { cluster_id: meta.cluster_id, node: meta.node.clone() };
    let (store, reader, opened) = SledStore::open(dir, &expected)?;
    let said = opened.notes.iter().any(|note| note.contains(&format!("a torn tail after record {last} was truncated")));
    ensure!(said && opened.durable.last_index == last, "{:?}", opened.notes);
    drop((store, reader));
    Ok(())
}
