//! Opens a data directory. Nothing in it is trusted until it has been checked against the watermark and itself.
//!
//! Every start takes these steps, so a start after `kill -9` needs nothing special:
//!
//! 1. Lock the directory, and check that it is this node's.
//! 2. Open a *copy* of sled's files, because sled's recovery destroys what it cannot read.
//! 3. Check term, vote and log against the watermark. Less than it records means that acknowledged data is gone, and
//!    the node refuses to start, since it could break a promise. An unreadable end beyond it is taken for a *torn
//!    tail*, an interrupted write, and is cut off. After a power cut the watermark itself may lag, so a second recovery
//!    must then agree on where the log ends.
//! 4. Derive the state from the index's last snapshot and the committed blocks after it.
//!
//! The records after the last one known to be committed are kept but not applied. The node starts as a follower, and
//! the leader tells it which of them count.

use std::collections::VecDeque;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use raftbank_consensus::{Durable, HardState, Index, NodeId, Record, Term};
use raftbank_index::Worker;
use raftbank_log::summary::Incarnations;
use raftbank_log::{Expected, FORMAT_UNBLINDED, Meta, Opened, Store, StoreError};
use rustix::time::{ClockId, clock_gettime};

use super::derived::{Committed, Derived, of_index};
use super::layout::{Layout, identify};
use super::reader::{Contents, SledReader};
use super::writer::{Limits, SledStore};
use super::{active, lock, log, ranges, rules};
use crate::progress::{Counter, OnProgress, Progress};
use crate::record::RecordDigest;
use crate::sled_db::{SledDb, Tree};
use crate::watermark::{Watermark, WatermarkFile};
use crate::{crashsafe, meta, rows};

pub(super) fn open(
    layout: Layout,
    expected: Option<&Expected>,
    limits: Limits,
    on_progress: OnProgress<'_>,
) -> Result<(SledStore, SledReader, Opened), StoreError> {
    identify(&layout, expected)?;
    let lock = Arc::new(lock::lock(&layout)?);
    // Again, now that no other process can change it. The first call keeps a lock file out of a wrong directory.
    let (meta, format) = identify(&layout, expected)?;
    // An earlier start may have been killed while it worked on its copy.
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
    let min_last_index = if may_lag(&layout)? { probe_last_index(&layout, on_progress)? } else { 0 };
    let mut attempt = |is_retry: bool| {
        on_progress(Progress::Opening { bytes: active::bytes(&layout) });
        let loaded = active::begin_copy(&layout, is_retry)
            .and_then(|()| load(&layout, &meta, limits, min_last_index, on_progress));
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
    loaded.checked.files.notes.append(&mut notes);
    build_store(loaded, limits, lock)
}

/// True if acknowledged records may lie beyond the watermark. It is written before each acknowledgement but synced only
/// once a second, so that takes an unclean stop and a reboot.
fn may_lag(layout: &Layout) -> Result<bool, StoreError> {
    let is_of_this_boot = || {
        let age = std::fs::metadata(layout.watermark()).ok()?.modified().ok()?.elapsed().ok()?;
        // The systemd units hide /proc/uptime.
        Some(age < Duration::try_from(clock_gettime(ClockId::Boottime)).ok()?)
    };
    Ok(!WatermarkFile::open(&layout.watermark())?.file.current().closed && is_of_this_boot() != Some(true))
}

/// The last record of a throwaway copy. Beyond the watermark, only a second recovery can tell the end of the log from a
/// read error.
fn probe_last_index(layout: &Layout, on_progress: OnProgress<'_>) -> Result<Index, StoreError> {
    let watermark = *WatermarkFile::open(&layout.watermark())?.file.current();
    let found = active::begin_copy(layout, true)
        .and_then(|()| SledDb::open_scratch(&layout.sled(), &layout.shown))
        .and_then(|sled| read_active(sled, &watermark, watermark.committed, on_progress))
        .and_then(|(_, active, unreadable)| match unreadable {
            Some((_, error @ StoreError::Io { .. })) => Err(error),
            _ => Ok(active.last_index),
        });
    active::roll_back(layout)?;
    match found {
        // If the corruption is real, the main attempt finds it again.
        Err(StoreError::Corrupt { .. }) => Ok(0),
        found => found,
    }
}

/// Open files that belong to this directory, but whose contents are still unchecked.
struct Files {
    layout: Layout,
    meta: Meta,
    sled: SledDb,
    watermark: WatermarkFile,
    /// The watermark as found at startup.
    recorded: Watermark,
    notes: Vec<String>,
}

fn open_files(layout: Layout, meta: Meta) -> Result<Files, StoreError> {
    let sled = SledDb::open(&layout.sled(), &layout.shown)?;
    let found = WatermarkFile::open(&layout.watermark())?;
    let recorded = *found.file.current();
    if recorded.incarnation != meta.incarnation {
        let path = layout.watermark();
        return Err(StoreError::corrupt(format!(
            "the durability watermark {} belongs to another data directory",
            path.display()
        )));
    }
    // The nodes of a cluster may hold the same log, term and vote, so only this row exposes another node's files.
    let tree = sled.tree();
    match tree.get(&[rows::OWNER])?.and_then(|value| rows::decode_owner(&value)) {
        Some(incarnation) if incarnation == meta.incarnation => {}
        Some(_) => return Err(tree.corrupt("sled's files belong to another data directory")),
        None => return Err(tree.corrupt("the row that identifies the database's owner is missing or corrupt")),
    }
    let torn = "one slot of the durability watermark was torn or corrupt; using the other";
    let notes = if found.bad_slots > 0 { vec![torn.to_owned()] } else { Vec::new() };
    Ok(Files { layout, meta, sled, watermark: found.file, recorded, notes })
}

/// Files whose term, vote and incarnation table are at least as new as the watermark.
struct Checked {
    files: Files,
    hard: HardState,
    incarnations: Incarnations,
}

fn check_hard_state(files: Files) -> Result<Checked, StoreError> {
    let tree = files.sled.tree();
    let recorded = &files.recorded;
    let hard = tree.get(&[rows::HARD])?.and_then(|value| rows::decode_hard(&value));
    let hard = hard.ok_or_else(|| tree.corrupt("term and vote are missing or corrupt"))?;
    let incarnations = tree.get(&[rows::INCARNATIONS])?.and_then(|value| rows::decode_incarnations(&value));
    let incarnations = incarnations.ok_or_else(|| tree.corrupt("the stored peer state is missing or corrupt"))?;
    let synced = HardState { term: recorded.term, vote: recorded.vote.map(NodeId) };
    if raftbank_log::rules::hard_state_lost(hard, synced) {
        let vote = hard.vote.map(|node| node.0);
        return Err(tree.corrupt(format!(
            "term {} with vote {:?} was synced, but term {} with vote {vote:?} is stored: an acknowledged term or vote was lost",
            recorded.term, recorded.vote, hard.term
        )));
    }
    if raftbank_log::rules::incarnations_lost(incarnations.version, recorded.peers_version) {
        return Err(tree.corrupt(format!(
            "the stored peer state is stale: version {} instead of {}",
            incarnations.version, recorded.peers_version
        )));
    }
    Ok(Checked { files, hard, incarnations })
}

/// The records of the active range. Each is intact and follows its predecessor.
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
    checked: Checked,
    active: Active,
    ranges: Vec<ranges::Range>,
    derived: Derived,
}

/// Checks the log and derives the state. The log must reach record `min_last_index`.
fn load(
    layout: &Layout,
    meta: &Meta,
    limits: Limits,
    min_last_index: Index,
    on_progress: OnProgress<'_>,
) -> Result<Loaded, StoreError> {
    let Checked { files, hard, incarnations } = check_hard_state(open_files(layout.clone(), meta.clone())?)?;
    let Files { sled, recorded, mut notes, .. } = files;
    // The log is replayed up to here. Later records wait for a leader to commit them.
    let committed = recorded.committed;
    let (mut sled, active, unreadable) = read_active(sled, &recorded, committed, on_progress)?;
    let torn = unreadable
        .map_or(Ok(Vec::new()), |(index, unreadable)| torn_tail(sled.tree(), &recorded, index, unreadable))?;
    rules::check_end(sled.tree(), &recorded, hard, active.last_index, active.last_term)?;
    if active.last_index < min_last_index {
        return Err(sled.tree().corrupt(format!("record {min_last_index} could be read once, but not again")));
    }
    if !torn.is_empty() {
        // Remove from the end, so that an interruption leaves a torn tail again.
        for key in torn.iter().rev() {
            sled.remove(key)?;
        }
        sled.sync()?;
        notes.push(format!(
            "a torn tail after record {} was truncated; none of it had been acknowledged (the durability watermark \
             is at {})",
            active.last_index, recorded.last_index
        ));
    }
    let ranges = ranges::list(layout, meta.incarnation, active.first)?;
    let head = recorded.head;
    let log =
        Committed { layout, meta, ranges: &ranges, last: committed.min(active.last_index), head, limits: limits.index };
    let (sled, derived) = log.derive(sled, on_progress, &mut notes)?;
    // Deriving may have reopened sled.
    if log::digest_at(sled.tree(), active.last_index)? != active.last_digest {
        return Err(sled.tree().corrupt(format!("record {} changed while the node started", active.last_index)));
    }
    let checked = check_hard_state(Files { sled, notes, ..files })?;
    if (checked.hard, &checked.incarnations) != (hard, &incarnations) {
        return Err(checked.files.sled.tree().corrupt("term and vote changed while the node started"));
    }
    Ok(Loaded { checked, active, ranges, derived })
}

/// Also returns the first record that could not be read, with the reason.
#[expect(clippy::type_complexity, reason = "destructured at once")]
fn read_active(
    sled: SledDb,
    watermark: &Watermark,
    committed: Index,
    on_progress: OnProgress<'_>,
) -> Result<(SledDb, Active, Option<(Index, StoreError)>), StoreError> {
    let first = sled.tree().get(&[rows::FIRST])?.map_or(Some(0), |value| rows::decode_first(&value));
    let first = first.filter(|first| *first <= watermark.committed);
    let first =
        first.ok_or_else(|| sled.tree().corrupt("the active log range begins after the last committed record"))?;
    let mut active =
        Active { first, last_index: first, last_term: 0, last_digest: [0; 32], bytes: 0, recent: VecDeque::new() };
    let mut counter = Counter::new("records", watermark.last_index.saturating_sub(first).checked_add(1), on_progress);
    let mut unreadable = None;
    let sled = log::scan(sled, first, |index, stored| {
        match stored {
            Ok(stored) => {
                active.last_index = index;
                active.last_term = stored.record.term;
                active.last_digest = stored.digest;
                active.bytes += log::weight(&stored.record);
                if index <= committed {
                    active.recent.clear();
                }
                counter.add(&stored.record, on_progress);
                active.recent.push_back(stored.record);
            }
            Err(error) => unreadable = Some((index, error)),
        }
        Ok::<_, StoreError>(unreadable.is_none())
    })?;
    Ok((sled, active, unreadable))
}

/// Returns the keys of a torn tail that begins at the unreadable record `from`, or `error` if it is not one.
fn torn_tail(
    tree: &Tree,
    watermark: &Watermark,
    from: Index,
    unreadable: StoreError,
) -> Result<Vec<sled::IVec>, StoreError> {
    if !rules::is_torn_tail(tree, watermark, from)? || !matches!(unreadable, StoreError::Corrupt { .. }) {
        return Err(unreadable);
    }
    log::keys(tree, from)
}

fn build_store(
    loaded: Loaded,
    limits: Limits,
    lock: Arc<Option<std::fs::File>>,
) -> Result<(SledStore, SledReader, Opened), StoreError> {
    let Loaded { checked: Checked { files, hard, incarnations }, active, ranges, derived } = loaded;
    let Files { layout, meta, sled, watermark, recorded, mut notes } = files;
    let Derived { indexer, state, mut summary, changes } = derived;
    let tail: Vec<Record> = active.recent.iter().skip(1).cloned().collect();
    for record in &tail {
        summary.push(record.index, record.term);
    }
    assert!(summary.applied <= summary.last_index, "the state is derived from the log, and never ahead of it");
    if !recorded.closed {
        notes.push(format!(
            "the node did not shut down cleanly; its log ends at record {}, the durability watermark is at {}, and \
             records up to {} are known to be committed",
            summary.last_index, recorded.last_index, summary.applied
        ));
    }
    let opened = Opened {
        meta: meta.clone(),
        durable: Durable {
            hard,
            terms: summary.runs.clone(),
            last_index: summary.last_index,
            committed: summary.applied,
            tail,
            ..Durable::default()
        },
        applied: summary.applied,
        state,
        peers: incarnations.by_node.clone(),
        notes,
    };
    let index = indexer.index().clone();
    let contents = Contents { summary, changes, ranges, first: active.first, tree: Some(sled.tree().clone()) };
    let reader =
        SledReader { contents: Arc::new(RwLock::new(contents)), index, layout: Arc::new(layout.clone()), _lock: lock };
    let mut store = SledStore {
        worker: Worker::start(indexer).map_err(of_index)?,
        sled: Some(sled),
        watermark,
        layout,
        meta,
        limits,
        hard,
        incarnations,
        last_digest: active.last_digest,
        active_bytes: active.bytes,
        recent: active.recent,
        watermark_needs_sync: false,
        failed: false,
        format_min: FORMAT_UNBLINDED,
        reader: reader.clone(),
    };
    // Everything recovered is durable by now, so the watermark may cover it.
    store.sync_watermark()?;
    store.flush_sealed()?;
    Ok((store, reader, opened))
}
