//! Opening a data directory: nothing is trusted before it is compared with the watermark and with itself.

use std::collections::VecDeque;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use raftbank_consensus::{Durable, HardState, Index, Record, Term};
use raftbank_index::Worker;
use raftbank_log::shape::Peers;
use raftbank_log::{Expected, FORMAT_UNBLINDED, Meta, Opened, Store, StoreError};
use rustix::time::{ClockId, clock_gettime};

use super::derived::{Committed, Derived, of_index};
use super::layout::{Layout, Standing};
use super::reader::Contents;
use super::{Limits, SledReader, SledStore, active, lock, log, ranges};
use crate::mark::{Mark, MarkFile};
use crate::progress::{Counter, OnProgress, Progress};
use crate::record::RecordDigest;
use crate::sled_db::{SledDb, Tree};
use crate::{crashsafe, meta, rows};

pub(super) fn open(
    layout: Layout,
    expected: Option<&Expected>,
    limits: Limits,
    on_progress: OnProgress<'_>,
) -> Result<(SledStore, SledReader, Opened), StoreError> {
    identify(&layout, expected)?;
    let lock = Arc::new(lock::lock(&layout)?);
    let (meta, format) = identify(&layout, expected)?;
    active::roll_back(&layout)?;
    layout.check_sled()?;
    let mut notes = Vec::new();
    if format < FORMAT_UNBLINDED && !layout.is_copy() {
        // The old log becomes the first range as it is. From here on older programs refuse the directory.
        active::check_room_to_convert(&layout)?;
        meta::write(&layout.meta(), &meta, FORMAT_UNBLINDED)?;
        notes.push(format!("converted the data directory from format {format} to {FORMAT_UNBLINDED}"));
    }
    on_progress(Progress::Opening { bytes: active::bytes(&layout) });
    let found_before = if may_lag(&layout)? { first_opinion(&layout, on_progress)? } else { 0 };
    let mut attempt = |is_retry: bool| {
        on_progress(Progress::Opening { bytes: active::bytes(&layout) });
        let loaded = active::begin_copy(&layout, is_retry)
            .and_then(|()| load(&layout, &meta, limits, found_before, on_progress));
        if loaded.is_err() {
            // If this fails, the next start rolls back.
            let _ = active::roll_back(&layout);
        }
        loaded
    };
    // To sled a read error looks like corruption. Real corruption is still there on a second copy.
    let mut loaded = match attempt(false) {
        Err(StoreError::Corrupt { what, .. }) => {
            let loaded = attempt(true)?;
            notes.push(format!(
                "the log could be read only at the second attempt; check the disk for read errors ({what})"
            ));
            loaded
        }
        loaded => loaded?,
    };
    // A rebuild may have left copies of sealed ranges there.
    crashsafe::remove_dir_all(&layout.scratch())?;
    active::commit(&layout, loaded.active.first, &layout.scratch())?;
    crashsafe::remove_dir_all(&layout.scratch())?;
    loaded.promised.files.notes.append(&mut notes);
    hand_over(loaded, limits, lock)
}

/// True if acknowledged records may lie beyond the watermark. It is written before each acknowledgement but synced only
/// once a second, so that takes an unclean stop and a reboot.
fn may_lag(layout: &Layout) -> Result<bool, StoreError> {
    let is_of_this_boot = || {
        let age = std::fs::metadata(layout.mark()).ok()?.modified().ok()?.elapsed().ok()?;
        // The systemd units hide /proc/uptime.
        Some(age < Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?)
    };
    Ok(!MarkFile::open(&layout.mark())?.file.current().closed && is_of_this_boot() != Some(true))
}

/// The last record of a throwaway copy. Beyond the watermark, only a second recovery can tell the end of the log from a
/// read error.
fn first_opinion(layout: &Layout, on_progress: OnProgress<'_>) -> Result<Index, StoreError> {
    let mark = *MarkFile::open(&layout.mark())?.file.current();
    let found = active::begin_copy(layout, true)
        .and_then(|()| SledDb::open_scratch(&layout.sled(), &layout.shown))
        .and_then(|sled| read_active(sled, &mark, mark.committed, on_progress))
        .and_then(|(_, active, damage)| match damage {
            Some((_, error @ StoreError::Io { .. })) => Err(error),
            _ => Ok(active.last_index),
        });
    active::roll_back(layout)?;
    match found {
        // The start proper finds it again if it is real.
        Err(StoreError::Corrupt { .. }) => Ok(0),
        found => found,
    }
}

/// Reads whose folder it is, before anything is opened that might change.
pub(super) fn identify(layout: &Layout, expected: Option<&Expected>) -> Result<(Meta, u32), StoreError> {
    if layout.standing()? != Standing::Folder {
        return Err(StoreError::Missing { dir: layout.shown.clone() });
    }
    let Some((meta, format)) = meta::read(&layout.meta(), &layout.shown)? else {
        return Err(StoreError::corrupt(format!(
            "the file meta is missing from the data directory {}",
            layout.shown.display()
        )));
    };
    if let Some(expected) = expected {
        meta.check(&layout.shown, &expected.cluster_id, &expected.node)?;
    }
    Ok((meta, format))
}

/// The files are open and belong to this folder. Nothing in them is believed yet.
struct Files {
    layout: Layout,
    meta: Meta,
    sled: SledDb,
    mark: MarkFile,
    /// The mark as it was found: what this node has promised.
    promised: Mark,
    notes: Vec<String>,
}

fn open_files(layout: Layout, meta: Meta) -> Result<Files, StoreError> {
    let sled = SledDb::open(&layout.sled(), &layout.shown)?;
    let found = MarkFile::open(&layout.mark())?;
    let promised = *found.file.current();
    if promised.incarnation != meta.incarnation {
        let path = layout.mark();
        return Err(StoreError::corrupt(format!(
            "the durability watermark {} belongs to another data directory",
            path.display()
        )));
    }
    // Banks begin with the same block, and nodes of one bank may hold the same log, term and vote: only this row tells
    // sled's files from those of another folder of the bank.
    let tree = sled.tree();
    match tree.get(&[rows::OWNER])?.and_then(|value| rows::unseal_owner(&value)) {
        Some(incarnation) if incarnation == meta.incarnation => {}
        Some(_) => return Err(tree.corrupt("sled's files belong to another data directory")),
        None => return Err(tree.corrupt("the row that identifies the database's owner is missing or corrupt")),
    }
    let torn = "one slot of the durability watermark was torn or corrupt; using the other";
    let notes = if found.bad_slots > 0 { vec![torn.to_owned()] } else { Vec::new() };
    Ok(Files { layout, meta, sled, mark: found.file, promised, notes })
}

/// Term, vote and what is known of the other members are no older than what was promised.
struct Promised {
    files: Files,
    hard: HardState,
    members: Peers,
}

fn check_promises(files: Files) -> Result<Promised, StoreError> {
    let (tree, promised) = (files.sled.tree(), &files.promised);
    let hard = tree.get(&[rows::HARD])?.and_then(|value| rows::unseal_hard(&value));
    let hard = hard.ok_or_else(|| tree.corrupt("term and vote are missing or corrupt"))?;
    let members = tree.get(&[rows::MEMBERS])?.and_then(|value| rows::unseal_members(&value));
    let members = members.ok_or_else(|| tree.corrupt("the stored peer state is missing or corrupt"))?;
    if planted!(MarkNotChecked) {
        return Ok(Promised { files, hard, members });
    }
    let vote = hard.vote.map(|node| node.0);
    let vote_lost = hard.term == promised.term && promised.vote.is_some() && vote != promised.vote;
    if hard.term < promised.term || vote_lost {
        return Err(tree.corrupt(format!(
            "term {} with vote {:?} was synced, but term {} with vote {vote:?} is stored: promises were lost",
            promised.term, promised.vote, hard.term
        )));
    }
    if members.version < promised.members && !planted!(MembersNotMarked) {
        return Err(tree.corrupt(format!(
            "the stored peer state is stale: version {} instead of {}",
            members.version, promised.members
        )));
    }
    Ok(Promised { files, hard, members })
}

/// The records of the active range: each is intact and follows the one before.
struct Active {
    first: Index,
    last_index: Index,
    last_term: Term,
    last_digest: RecordDigest,
    bytes: u64,
    /// The last committed record and all after it.
    recent: VecDeque<Record>,
}

struct Loaded {
    promised: Promised,
    active: Active,
    ranges: Vec<ranges::Range>,
    derived: Derived,
}

/// The log must reach record `found_before`.
fn load(
    layout: &Layout,
    meta: &Meta,
    limits: Limits,
    found_before: Index,
    on_progress: OnProgress<'_>,
) -> Result<Loaded, StoreError> {
    let Promised { files, hard, members } = check_promises(open_files(layout.clone(), meta.clone())?)?;
    let Files { sled, promised, mut notes, .. } = files;
    let committed = if planted!(ReplaySkipped) { 0 } else { promised.committed };
    let (mut sled, active, damage) = read_active(sled, &promised, committed, on_progress)?;
    let torn = damage.map_or(Ok(Vec::new()), |(index, damage)| torn_tail(sled.tree(), &promised, index, damage))?;
    check_end(sled.tree(), &promised, hard, &active)?;
    if active.last_index < found_before {
        return Err(sled.tree().corrupt(format!("record {found_before} could be read once, but not again")));
    }
    if !torn.is_empty() {
        // From the end on: what is left if that is interrupted is a torn tail again.
        torn.iter().rev().try_for_each(|key| sled.remove(key))?;
        sled.sync()?;
        notes.push(format!(
            "a torn tail after record {} was truncated; none of it had been acknowledged (the durability watermark \
             is at {})",
            active.last_index, promised.last_index
        ));
    }
    let ranges = ranges::list(layout, meta.incarnation, active.first)?;
    let head = (!planted!(MarkNotChecked | ReplaySkipped | DamageTakenForTornTail)).then_some(promised.head);
    let log =
        Committed { layout, meta, ranges: &ranges, last: committed.min(active.last_index), head, limits: limits.index };
    let (sled, derived) = log.derive(sled, on_progress, &mut notes)?;
    // Deriving may have reopened sled.
    if log::digest_at(sled.tree(), active.last_index)? != active.last_digest {
        return Err(sled.tree().corrupt(format!("record {} changed while the node started", active.last_index)));
    }
    let promised = check_promises(Files { sled, notes, ..files })?;
    if (promised.hard, &promised.members) != (hard, &members) {
        return Err(promised.files.sled.tree().corrupt("term and vote changed while the node started"));
    }
    Ok(Loaded { promised, active, ranges, derived })
}

/// Also returns the first record that could not be read, with the reason.
#[expect(clippy::type_complexity, reason = "taken apart at once")]
fn read_active(
    sled: SledDb,
    mark: &Mark,
    committed: Index,
    on_progress: OnProgress<'_>,
) -> Result<(SledDb, Active, Option<(Index, StoreError)>), StoreError> {
    let first = sled.tree().get(&[rows::FIRST])?.map_or(Some(0), |value| rows::unseal_first(&value));
    let first = first.filter(|first| *first <= mark.committed);
    let first =
        first.ok_or_else(|| sled.tree().corrupt("the active log range begins after the last committed record"))?;
    let mut active =
        Active { first, last_index: first, last_term: 0, last_digest: [0; 32], bytes: 0, recent: VecDeque::new() };
    let mut counter = Counter::new("records", mark.last_index.saturating_sub(first).checked_add(1), on_progress);
    let mut damage = None;
    let sled = log::scan(sled, first, |index, stored| {
        match stored {
            Ok(stored) => {
                (active.last_index, active.last_term, active.last_digest) = (index, stored.record.term, stored.digest);
                active.bytes += log::weight(&stored.record);
                if index <= committed {
                    active.recent.clear();
                }
                counter.add(&stored.record, on_progress);
                active.recent.push_back(stored.record);
            }
            Err(error) => damage = Some((index, error)),
        }
        Ok::<_, StoreError>(damage.is_none())
    })?;
    Ok((sled, active, damage))
}

/// The keys of all rows from a damaged record on, if they are what a write left that never ended: then nothing of it was
/// promised, and no whole record is among them. Everything else is damage.
fn torn_tail(tree: &Tree, mark: &Mark, from: Index, damage: StoreError) -> Result<Vec<sled::IVec>, StoreError> {
    let is_torn = from > mark.last_index && !log::has_whole(tree, from)? || planted!(DamageTakenForTornTail);
    if !is_torn || !matches!(damage, StoreError::Corrupt { .. }) {
        return Err(damage);
    }
    log::keys(tree, from)
}

/// The log must hold at least what the mark says was promised.
fn check_end(tree: &Tree, mark: &Mark, hard: HardState, found: &Active) -> Result<(), StoreError> {
    if planted!(MarkNotChecked | DamageTakenForTornTail) {
        return Ok(());
    }
    let (last_index, term) = (found.last_index, hard.term);
    // After a clean stop the next start rewrites the mark before anything else.
    if mark.closed && (last_index > mark.last_index || term > mark.term) {
        return Err(tree.corrupt(format!(
            "the node stopped cleanly at record {} in term {}, but the log ends at record {last_index} in term \
             {term}: the watermark and the log come from different points in time or different nodes",
            mark.last_index, mark.term
        )));
    }
    if last_index < mark.last_index {
        return Err(tree.corrupt(format!(
            "records up to {} were synced, but the log ends at {last_index}: acknowledged records were lost",
            mark.last_index
        )));
    }
    if mark.committed > mark.last_index {
        return Err(tree.corrupt(format!(
            "the durability watermark says that record {} is committed, but that the log ends at {}",
            mark.committed, mark.last_index
        )));
    }
    if log::digest_at(tree, mark.last_index)? != mark.last_digest {
        return Err(
            tree.corrupt(format!("record {} differs from the one that was synced at that index", mark.last_index))
        );
    }
    let last_term = found.last_term;
    if last_term > term {
        return Err(tree.corrupt(format!("the last record has term {last_term}, but the node's own term is {term}")));
    }
    Ok(())
}

fn hand_over(
    loaded: Loaded,
    limits: Limits,
    lock: Arc<Option<std::fs::File>>,
) -> Result<(SledStore, SledReader, Opened), StoreError> {
    let Loaded { promised: Promised { files, hard, members }, active, ranges, derived } = loaded;
    let Files { layout, meta, sled, mark, promised, mut notes } = files;
    let Derived { indexer, state, mut shape, changes } = derived;
    let tail: Vec<Record> = active.recent.iter().skip(1).cloned().collect();
    tail.iter().for_each(|record| shape.push(record.index, record.term));
    if !promised.closed {
        notes.push(format!(
            "the node did not shut down cleanly; its log ends at record {}, the durability watermark is at {}, and \
             records up to {} are known to be committed",
            shape.last_index, promised.last_index, shape.applied
        ));
    }
    let opened = Opened {
        meta: meta.clone(),
        durable: Durable {
            hard,
            terms: shape.runs.clone(),
            last_index: shape.last_index,
            committed: shape.applied,
            tail,
            ..Durable::default()
        },
        applied: shape.applied,
        state,
        peers: members.peers.clone(),
        notes,
    };
    let index = indexer.index().clone();
    let contents = Contents { shape, changes, ranges, first: active.first, tree: Some(sled.tree().clone()) };
    let reader =
        SledReader { contents: Arc::new(RwLock::new(contents)), index, layout: Arc::new(layout.clone()), _lock: lock };
    let mut store = SledStore {
        worker: Worker::start(indexer).map_err(of_index)?,
        sled: Some(sled),
        mark,
        layout,
        meta,
        limits,
        hard,
        members,
        last_digest: active.last_digest,
        active_bytes: active.bytes,
        recent: active.recent,
        promise_pending: false,
        failed: false,
        is_format_raised: false,
        reader: reader.clone(),
    };
    // All of this is durable by now. From here on the watermark vouches for it.
    store.sync_mark()?;
    Ok((store, reader, opened))
}
