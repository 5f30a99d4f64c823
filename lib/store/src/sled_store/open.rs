//! Opening a data folder: nothing is believed before it was compared with the mark and with itself.
//!
//! Each step takes what the one before has found and gives something that only it can make. So none can be left out, and
//! none can come too early.

use super::{
    SledReader, SledStore,
    layout::{Layout, Standing},
    log::{self, Log},
};
use crate::{
    crashsafe,
    mark::{Mark, MarkFile},
    meta,
    progress::{Counter, OnProgress, Progress},
    record::RecordDigest,
    rows,
    sled_db::{SledDb, Tree},
};
use raftbank_consensus::{Durable, HardState, Index, Record};
use raftbank_ledger::{State, Violation};
use raftbank_log::{
    Expected, Meta, Opened, Store, StoreError,
    derive::{Derived, random_salt},
    shape::{Peers, Shape},
};
use std::sync::{Arc, RwLock};

pub(super) fn open(
    layout: Layout,
    expected: Option<&Expected>,
    on_progress: OnProgress<'_>,
) -> Result<(SledStore, SledReader, Opened), StoreError> {
    let (meta, format) = identify(&layout, expected)?;
    let files = open_files(layout, meta, format, on_progress)?;
    let promised = check_promises(files)?;
    let logged = read_log(promised, on_progress)?;
    let whole = make_state(logged, on_progress)?;
    let clean = cut_torn_tail(whole)?;
    hand_over(clean)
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
    format: u32,
    sled: SledDb,
    mark: MarkFile,
    /// The mark as it was found: what this node has promised.
    promised: Mark,
    notes: Vec<String>,
}

fn open_files(layout: Layout, meta: Meta, format: u32, on_progress: OnProgress<'_>) -> Result<Files, StoreError> {
    layout.check_sled()?;
    let bytes = std::fs::metadata(layout.sled().join("db")).map_or(0, |found| found.len());
    on_progress(Progress::Opening { bytes });
    let sled = SledDb::open(&layout.sled(), &layout.shown)?;
    // sled renames a snapshot file while it opens.
    crashsafe::sync_dir(&layout.sled())?;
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
    Ok(Files { layout, meta, format, sled, mark: found.file, promised, notes })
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

/// Every record is whole and belongs behind the one before, and none that was promised is missing.
struct Logged {
    promised: Promised,
    shape: Shape,
    last_digest: RecordDigest,
    /// What follows from the records that are known to be committed.
    derived: Derived,
    /// The records after those.
    tail: Vec<Record>,
    /// Keys of an end that never arrived whole.
    torn: Vec<sled::IVec>,
}

fn read_log(promised: Promised, on_progress: OnProgress<'_>) -> Result<Logged, StoreError> {
    let (tree, mark) = (promised.files.sled.tree().clone(), promised.files.promised);
    let derived = Derived::new(promised.files.meta.cluster_id, random_salt());
    let (shape, last_digest, tail, torn) = (Shape::default(), [0; 32], Vec::new(), Vec::new());
    let mut found = Logged { promised, shape, last_digest, derived, tail, torn };
    let committed = if planted!(ReplaySkipped) { 0 } else { mark.committed };
    let mut counter = Counter::new(on_progress, "records", mark.last_index.checked_add(1));
    let mut log = Log::at(&tree, 0)?;
    for index in 0.. {
        if log.has_ended() {
            break;
        }
        let stored = match log.read() {
            Ok(stored) => stored,
            Err(damage) => {
                found.torn = torn_tail(&tree, &mark, index, damage)?;
                break;
            }
        };
        found.shape.push(index, stored.record.term);
        found.last_digest = stored.digest;
        if index <= committed {
            found.derived.push(&stored.record).map_err(|why| match why.is_newer() {
                true => {
                    StoreError::Newer { dir: found.promised.files.layout.shown.clone(), index, why: why.to_string() }
                }
                false => no_state(&tree, index, &why),
            })?;
            found.shape.applied = index;
        } else {
            found.tail.push(stored.record);
        }
        counter.add(1);
    }
    check_end(&tree, &mark, &found)?;
    Ok(found)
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
fn check_end(tree: &Tree, mark: &Mark, found: &Logged) -> Result<(), StoreError> {
    if planted!(MarkNotChecked | DamageTakenForTornTail) {
        return Ok(());
    }
    let (last_index, term) = (found.shape.last_index, found.promised.hard.term);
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
    let last_term = found.shape.term_at(last_index);
    if last_term > term {
        return Err(tree.corrupt(format!("the last record has term {last_term}, but the node's own term is {term}")));
    }
    Ok(())
}

fn no_state(tree: &Tree, index: Index, why: &Violation) -> StoreError {
    tree.corrupt(format!("record {index} is committed, but is not a valid successor of the preceding blocks: {why}"))
}

/// The state is the one that the last applied block speaks of.
struct Whole {
    promised: Promised,
    shape: Shape,
    last_digest: RecordDigest,
    state: State,
    tail: Vec<Record>,
    torn: Vec<sled::IVec>,
}

fn make_state(logged: Logged, on_progress: OnProgress<'_>) -> Result<Whole, StoreError> {
    let Logged { promised, mut shape, last_digest, derived, tail, torn } = logged;
    on_progress(Progress::Hashing { leaves: derived.leaves() });
    let state;
    (shape.chain, state) = derived.finish().map_err(|why| no_state(promised.files.sled.tree(), shape.applied, &why))?;
    shape.head = state.tip().hash;
    if shape.head.0 != promised.files.promised.head
        && !planted!(MarkNotChecked | ReplaySkipped | DamageTakenForTornTail)
    {
        let (index, tree) = (shape.applied, promised.files.sled.tree());
        return Err(tree.corrupt(format!("the blocks up to record {index} differ from those that were applied")));
    }
    Ok(Whole { promised, shape, last_digest, state, tail, torn })
}

/// Nothing is left of an end that never arrived whole.
struct Clean(Whole);

fn cut_torn_tail(mut whole: Whole) -> Result<Clean, StoreError> {
    let Files { sled, notes, promised: mark, .. } = &mut whole.promised.files;
    if !whole.torn.is_empty() {
        // From the end on: what is left if that is interrupted is a torn tail again.
        whole.torn.iter().rev().try_for_each(|key| sled.remove(key))?;
        sled.sync()?;
        notes.push(format!(
            "a torn tail after record {} was truncated; none of it had been acknowledged (the durability watermark \
             is at {})",
            whole.shape.last_index, mark.last_index
        ));
    }
    Ok(Clean(whole))
}

fn hand_over(Clean(whole): Clean) -> Result<(SledStore, SledReader, Opened), StoreError> {
    let Whole { promised: Promised { files, hard, members }, shape, last_digest, state, tail, .. } = whole;
    let Files { layout, meta, format, sled, mark, promised, mut notes } = files;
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
    let shared = Arc::new(RwLock::new(shape));
    let reader = SledReader { tree: sled.tree().clone(), shape: Arc::clone(&shared) };
    let mut store = SledStore {
        sled,
        mark,
        layout,
        meta,
        format,
        shape: shared,
        hard,
        members,
        last_digest,
        promise_pending: false,
        failed: false,
    };
    // All of this is durable: the sled synced what it found. From here on the mark vouches for it.
    store.sync_mark()?;
    Ok((store, reader, opened))
}
