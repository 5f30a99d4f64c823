//! Several backups in one directory: their names, their order, and pruning.

use std::num::NonZeroUsize;

use super::*;
use crate::{backups, prune, surplus, verify_kept};

const DAY_MS: u64 = 86_400_000;

fn keep(dir: &Path, count: usize) -> Result<Vec<PathBuf>, Error> {
    prune(dir, &surplus(dir, NonZeroUsize::new(count).unwrap())?, |_| ())
}

#[test]
fn new_backup_follows_the_others_even_if_the_clock_goes_back() {
    let (dir, mut ledger) = two_increments();
    let dir = dir.path();
    let second = ledger.grow(1, "").start(dir, 400 * DAY_MS + 3_723_000);
    assert_eq!(second, dir.join("19710205T010203Z-00080c288ef8"));
    let third = ledger.grow(1, "").start(dir, DAY_MS);
    assert_eq!(backups(dir).unwrap(), [dir.to_owned(), second, third.clone()]);
    assert_eq!(ledger.grow(2, "").back_up(dir).unwrap(), 2);
    assert_eq!(Backup::open(dir).unwrap().last().dir, third.join("000002"));
    assert_eq!(read(dir, None).unwrap().0, ledger.blocks);
    assert_eq!(read(&dir.join("000001"), None).unwrap().0, ledger.blocks[..16]);

    // Damage must not turn an older backup into the newest.
    fs::remove_file(third.join("000001").join(MANIFEST)).unwrap();
    fs::remove_file(third.join("000002").join(MANIFEST)).unwrap();
    assert!(corrupt_path(Backup::open(dir).unwrap_err()).starts_with(third));
}

#[test]
fn newest_of_several_machines_is_the_one_that_was_last_added_to() {
    let dir = TempDir::new().unwrap();
    let other = TempDir::new().unwrap();
    let mut ledger = Ledger::new("s");
    let first = ledger.start(dir.path(), DAY_MS);
    let stopped = ledger.start(other.path(), 2 * DAY_MS);
    let (writer, _) = ledger.grow(1, "").write(dir.path()).unwrap();
    writer.finish(&ledger.keys(), Some(&ledger.checkpoint()), false, 3 * DAY_MS).unwrap();
    fs::rename(&stopped, dir.path().join(stopped.file_name().unwrap())).unwrap();
    assert_eq!(Backup::newest(dir.path()).unwrap(), first);
}

#[test]
fn interrupted_new_backup_is_invisible_and_resumes() {
    let (dir, mut ledger) = two_increments();
    let dir = dir.path();
    let cluster = ledger.grow(20, "").state.cluster_id();
    let fresh = || ledger.fill(Writer::fresh(dir, cluster, CHUNK_BYTES, DAY_MS, 1).unwrap()).unwrap().1;
    assert_eq!(fresh(), 36);
    let empty = dir.join("19700102T000000Z-000000000000");
    fs::create_dir(&empty).unwrap();
    assert_eq!(backups(dir).unwrap(), [dir]);
    assert!(fresh() < 8);
    assert!(!empty.exists());
}

#[test]
fn pruning_keeps_the_newest_and_whatever_has_no_other_record() {
    let (dir, mut ledger) = two_increments();
    let dir = dir.path();
    fs::write(dir.join("README"), "mine").unwrap();
    let other_identity = Ledger::new("other").grow(1, "").start(dir, DAY_MS);
    let rolled_back = Ledger::new("s").grow(3, "rewritten").start(dir, 2 * DAY_MS);
    let [marked, annotated, unknown_end, old, recent, newest] =
        [3, 4, 5, 6, 7, 8].map(|day| ledger.grow(1, "").start(dir, day * DAY_MS));
    fs::write(marked.join("keep"), "").unwrap();
    fs::write(annotated.join("000001/notes.txt"), "").unwrap();
    fs::remove_file(unknown_end.join("000001").join(MANIFEST)).unwrap();

    let keys = newest.join("000001/keys.txt");
    let content = fs::read(&keys).unwrap();
    let before = backups(dir).unwrap();
    fs::write(&keys, vec![b'x'; content.len()]).unwrap();
    assert_eq!((corrupt_path(keep(dir, 1).unwrap_err()), backups(dir).unwrap()), (keys.clone(), before));
    fs::write(&keys, content).unwrap();

    assert_eq!(keep(dir, 2).unwrap(), [dir.to_owned(), old.clone()]);
    assert_eq!(backups(dir).unwrap(), [other_identity, rolled_back, marked, annotated, unknown_end, recent, newest]);
    assert!(dir.join("README").exists());
    assert!(!old.exists());
    assert!(!dir.join("partial").exists());
    assert!(keep(dir, 2).unwrap().is_empty());
}

#[test]
fn interrupted_pruning_leaves_a_shorter_backup_and_is_finished_later() {
    let dir = TempDir::new().unwrap();
    let mut ledger = Ledger::new("s");
    let dir = dir.path();
    let old = ledger.grow(3, "").start(dir, DAY_MS);
    ledger.grow(9, "").back_up(dir).unwrap();
    let new = ledger.start(dir, 2 * DAY_MS);
    fs::rename(old.join("000002"), dir.join("partial")).unwrap();
    fs::remove_file(dir.join("partial/keys.txt")).unwrap();
    assert_eq!(read(&old, None).unwrap().0.len(), 4);
    assert_eq!(ledger.grow(1, "").back_up(dir).unwrap(), 1);
    let running = ledger.write(dir).unwrap();
    assert_eq!(refusal(keep(dir, 1)), "backup_running");
    drop(running);
    assert_eq!((keep(dir, 1).unwrap(), backups(dir).unwrap()), (vec![old], vec![new]));
    assert_eq!(read(dir, None).unwrap().0, ledger.blocks);
}

#[test]
fn damaged_backups_do_not_count_as_kept() {
    let dir = TempDir::new().unwrap();
    let mut ledger = Ledger::new("s");
    let dir = dir.path();
    let two = NonZeroUsize::new(2).unwrap();
    let [old, intact, overwritten, truncated, newest] =
        [1, 2, 3, 4, 5].map(|day| ledger.grow(1, "").start(dir, day * DAY_MS));
    let keys = [&truncated, &overwritten].map(|backup| backup.join("000001/keys.txt"));
    fs::write(&keys[0], "").unwrap();
    assert_eq!(surplus(dir, two).unwrap().len(), 2);
    fs::write(&keys[1], vec![b'x'; fs::read(&keys[1]).unwrap().len()]).unwrap();
    assert_eq!(verify_kept(dir, two).unwrap().into_iter().map(corrupt_path).collect::<Vec<_>>(), keys);
    assert!(verify_kept(dir, two).unwrap().is_empty(), "damage is reported once");
    assert_eq!(keep(dir, 2).unwrap(), [old]);
    assert_eq!(backups(dir).unwrap(), [intact, overwritten, truncated, newest]);
}
