//! Creating a data directory from a copy of another one's sealed files.

use crate::aged::{self, SMALL};
use crate::common::{self, ModelLog};
use crate::disk::{Crash, Disk};
use crate::repairs::{flip, halve};
use crate::syscalls::{self, Op};
use raftbank_consensus::{HardState, Index};
use raftbank_index::seal::Seal;
use raftbank_index::{Indexer, Inventory};
use raftbank_ledger::Hash;
use raftbank_store::{Adopted, AdoptionError, Donor, Limits, Meta, Reader, SledStore, StoreError, is_index_corrupt};
use rustix::io::Errno;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, sync::mpsc};
use tempfile::TempDir;

const LAST: Index = 21;
const SHORT: Index = 7;
/// Without merges, the segments do not depend on timing.
const LIMITS: Limits = Limits { index: raftbank_index::Limits { merge_segments: 99, ..SMALL.index }, ..SMALL };

/// The files of a member that has voted, knows a peer, and has committed all but the last record.
fn copy(chain: &ModelLog) -> TempDir {
    let dir = aged::directory(LIMITS, chain, chain.last_index());
    aged::set_format(dir.path(), 12);
    let (store, reader, _) = SledStore::open_watched(dir.path(), &common::expected(), LIMITS, drop).unwrap();
    store.flush_index().unwrap();
    while reader.compress_next(&mut |_| true).unwrap() {}
    drop((store, reader));
    let copy = aged::temporary();
    for name in &["ranges", "index"] {
        common::copy_tree(&dir.path().join(name), &copy.path().join(name));
    }
    copy
}

fn donor(dir: &Path) -> Donor<'_> {
    Donor { dir, index: None, is_own: false, height_max: u64::MAX, uid: dir.metadata().unwrap().uid() }
}

fn adopt(dir: &Path, donor: Donor<'_>) -> Result<Option<Adopted>, AdoptionError> {
    SledStore::adopt(dir, &Meta { number: 4, incarnation: 43, ..common::meta() }, donor, LIMITS, &mut |_, _, _| true)
}

/// Asserts that the directory has the chain's records, and nothing else of the donor. Returns the last record.
fn assert_is_new_member(dir: &Path, chain: &ModelLog) -> Index {
    let (_store, reader, opened) = aged::open(dir).unwrap();
    let last = opened.applied;
    assert_eq!(opened.notes, [""; 0], "nothing is rebuilt");
    assert_eq!(opened.durable.hard, HardState { term: chain.record(last).term, vote: None });
    assert_eq!((opened.meta.number, opened.meta.incarnation, opened.peers.len()), (4, 43, 0));
    assert_eq!(opened.state.tip(), chain.state_at(last).tip());
    assert!(aged::stored(&reader).unwrap() == chain.records(0)[..=last as usize]);
    aged::assert_knows_ids(chain, &reader, &opened);
    last
}

fn entry(dir: &Path, name: &str, number: usize) -> PathBuf {
    aged::list(&dir.join(name)).swap_remove(number)
}

fn reseal(dir: &Path, change: impl FnOnce(&mut Vec<u64>)) {
    let mut fields = Seal::read(dir).unwrap().fields;
    change(&mut fields);
    Seal::write(dir, fields, &mut drop).unwrap();
}

#[test]
fn adopted_directory_has_the_committed_records_and_leaves_the_copy_alone() {
    let chain = aged::chain(LAST);
    let copy = copy(&chain);
    // What rsync finds at a running member: an unfinished merge, flush and snapshot.
    for name in ["000000000000-000000000012", "000000000017-000000000020"] {
        fs::create_dir_all(copy.path().join("index").join(name).join("tree")).unwrap();
        fs::write(copy.path().join("index").join(name).join("seal"), "").unwrap();
    }
    for name in ["snapshot-000000000002-99999", "snapshot-000000000016-99999"] {
        fs::write(copy.path().join("index").join(name), "torn").unwrap();
    }
    let before = common::snapshot(copy.path());
    let own = donor(copy.path());
    for (donor, links) in [(own, 2), (Donor { uid: own.uid + 1, height_max: 9, ..own }, 1)] {
        let dir = aged::temporary();
        let adopted = adopt(dir.path(), donor).unwrap().unwrap();
        assert_eq!(entry(dir.path(), "ranges", 0).join("db.lz4").metadata().unwrap().nlink(), links);
        let last = assert_is_new_member(dir.path(), &chain);
        assert!(adopted.height <= donor.height_max, "{adopted:?}");
        assert!(links == 1 || last == LAST - 1, "{adopted:?}");
        aged::run(dir.path(), SMALL, &chain, LAST, drop).unwrap();
        aged::assert_recovers(dir.path(), &chain, LAST, "after further records");
    }
    assert_eq!(adopt(aged::temporary().path(), Donor { height_max: 0, ..own }).unwrap(), None);
    assert!(common::snapshot(copy.path()) == before);
}

#[test]
fn bad_copy_is_refused_by_name() {
    let intact = copy(&aged::chain(LAST));
    let remove = |path: &Path| fs::remove_dir_all(path).unwrap();
    let blank_filter = |segment: &Path| {
        fs::write(segment.join("filter"), vec![0; fs::read(segment.join("filter")).unwrap().len()]).unwrap();
        reseal(segment, |_| ());
    };
    let remove_from = |first: &Path| {
        let later = aged::list(first.parent().unwrap()).into_iter().filter(|path| path.is_dir() && **path >= *first);
        for path in later {
            remove(&path);
        }
    };
    let swap_last_range = |first: &Path| {
        let last = aged::list(first.parent().unwrap()).pop().unwrap();
        reseal(&last, |_| common::copy_tree(first, &last));
    };
    type Spoil<'a> = &'a dyn Fn(&Path);
    let cases: [(&str, Spoil<'_>, &str); 14] = [
        ("ranges", &remove, "PATH is missing"),
        ("ranges", &|range| flip(&range.join("db.lz4")), "PATH/db.lz4 fails its checksum"),
        ("ranges", &|range| halve(&range.join("db.lz4")), "PATH/db.lz4 has "),
        ("ranges", &|range| reseal(range, |fields| fields[0] += 1), "PATH come from different members"),
        ("ranges", &swap_last_range, "and the index disagree on record"),
        ("index", &remove, "index has no complete segment that begins with block"),
        ("index", &remove_from, "index lacks the segments after block"),
        ("index", &|segment| fs::remove_file(segment.join("filter")).unwrap(), "PATH/filter is missing"),
        ("index", &|segment| flip(&entry(segment, "tree/tables", 0)), "PATH/tree/tables/"),
        ("index", &|segment| reseal(segment, |fields| fields[0] += 1), "PATH was written by another version"),
        ("index", &|segment| reseal(segment, |fields| fields[1] += 1), "PATH comes from another member"),
        ("index", &|segment| reseal(segment, |fields| fields[5] += 1), "PATH has a wrong number of requests"),
        ("index", &|segment| reseal(segment, |fields| fields[6] ^= 1), "PATH is misnamed or from another index"),
        ("index", &blank_filter, "PATH has a filter"),
    ];
    for (name, spoil, expected) in cases {
        let copy = aged::copy_of(intact.path());
        let path = entry(copy.path(), name, 1);
        spoil(&path);
        let before = common::snapshot(copy.path());
        let dir = aged::temporary();
        let result = adopt(dir.path(), donor(copy.path()));
        let expected = expected.replace("PATH", path.to_str().unwrap());
        assert!(
            matches!(&result, Err(AdoptionError::Damaged(why)) if why.contains(&expected)),
            "{expected}: {result:?}"
        );
        assert!(SledStore::is_vacant(dir.path()).unwrap(), "{expected}");
        assert!(common::snapshot(copy.path()) == before, "{expected}");
    }
    let other = Meta { cluster_id: Hash::ZERO, ..common::meta() };
    let result = SledStore::adopt(aged::temporary().path(), &other, donor(intact.path()), LIMITS, &mut |_, _, _| true);
    assert!(result.unwrap_err().to_string().contains("another ledger"));
}

/// A block's record number, the terms that begin before it, and its members.
type Note = (Index, Vec<(Index, u64)>, Option<(Vec<u16>, Vec<u16>)>);

/// Rewrites the index with one note changed.
fn alter_note(dir: &Path, height: u64, alter: fn(&mut Note)) {
    let owner = common::meta().incarnation;
    fs::rename(dir.join("index"), dir.join("old")).unwrap();
    let view = Inventory::of_complete(&dir.join("old"), owner).unwrap().view;
    let mut notes = std::collections::BTreeMap::from_iter(view.notes().unwrap());
    let mut note = raftbank_codec::decode(&notes[&height], 1_000).unwrap();
    alter(&mut note);
    notes.insert(height, raftbank_codec::encode(&note));
    let empty = Inventory::of_complete(&dir.join("index"), owner).unwrap();
    let mut indexer = Indexer::open(empty, Limits::default().index, &mut drop).unwrap();
    for height in 0..=view.height() {
        indexer.push(&view.block(height).unwrap(), notes.remove(&height)).unwrap();
    }
    indexer.flush().unwrap();
}

#[test]
fn wrong_term_is_refused_and_other_wrong_notes_fail_the_verification() {
    let intact = copy(&aged::chain(LAST));
    let copy = aged::copy_of(intact.path());
    alter_note(copy.path(), 1, |note| {
        for (_, term) in &mut note.1 {
            *term += 1;
        }
    });
    let error = adopt(aged::temporary().path(), donor(copy.path())).unwrap_err();
    assert!(error.to_string().contains("wrong term for block 1"), "{error}");

    alter_note(intact.path(), 4, |note| note.2 = None);
    let dir = aged::temporary();
    adopt(dir.path(), donor(intact.path())).unwrap();
    let error = aged::stored(&aged::open(dir.path()).unwrap().1).unwrap_err();
    assert!(is_index_corrupt(&error), "{error}");
    assert!(error.to_string().contains("disagree on record 5"), "{error}");
    assert!(aged::open(dir.path()).unwrap().1.records(5, 0).unwrap()[0].members.is_some(), "the start rebuilds it");
}

#[test]
fn crash_at_any_step_of_an_adoption_leaves_all_or_nothing() {
    let chain = aged::chain(SHORT);
    let copy = copy(&chain);
    let dir = aged::temporary();
    let (sender, receiver) = mpsc::channel();
    let mut disk = Disk::new(dir.path());
    let mut is_committed = false;
    let mut steps = 0;
    let watch = syscalls::watch(dir.path(), move |op, path| {
        if op == Op::Sync {
            disk.sync(path);
        }
        if !matches!(op, Op::Read | Op::Open) {
            steps += 1;
            for (crash, shift) in [(Crash::Kill, 0), (Crash::DataLost, 20), (Crash::NamesLost, 40)] {
                if is_committed || (steps + shift) % common::rounds(61, 1) == 0 {
                    sender.send((is_committed, disk.image(crash))).unwrap();
                }
            }
            is_committed |= op == Op::Remove && path.ends_with("creating");
        }
        Ok(())
    });
    adopt(dir.path(), donor(copy.path())).unwrap();
    drop(watch);
    let cases: Vec<_> = receiver.try_iter().collect();
    assert!(cases.len() > 3);
    assert!(cases[cases.len() - 1].0);
    for (is_committed, image) in cases {
        let left = aged::temporary();
        image.restore(left.path());
        if !is_committed {
            assert!(matches!(aged::open(left.path()), Err(StoreError::Missing { .. })));
            adopt(left.path(), donor(copy.path())).unwrap();
        }
        assert_eq!(assert_is_new_member(left.path(), &chain), SHORT - 1);
    }
}

#[test]
fn full_disk_at_any_step_of_an_adoption_does_not_blame_the_copy() {
    let copy = copy(&aged::chain(SHORT));
    for nth in (0..).step_by(common::rounds(17, 1) as usize) {
        let dir = aged::temporary();
        let mut steps = 0;
        let _watch = syscalls::watch(dir.path(), move |op, _| {
            let needs_space = !matches!(op, Op::Read | Op::Open | Op::Remove);
            steps += usize::from(needs_space);
            if needs_space && steps > nth { Err(Errno::NOSPC) } else { Ok(()) }
        });
        match adopt(dir.path(), donor(copy.path())) {
            Ok(_) => return assert!(nth > 40, "{nth} steps"),
            Err(error) => assert!(matches!(error, AdoptionError::Store(StoreError::Io { .. })), "step {nth}: {error}"),
        }
    }
}
