//! Converting a format 7 directory. [`crate::steps`] interrupts it.

use crate::aged;
use crate::common;
use raftbank_store::{FORMAT_UNBLINDED, SledStore};
use std::{fs, path::Path};

fn format_of(dir: &Path) -> u32 {
    fs::read(dir.join("meta")).unwrap()[11].into()
}

#[test]
fn old_log_becomes_the_first_range() {
    let chain = aged::chain(20);
    let dir = aged::format_7(&chain, 20);
    let mentions_conversion = |note: &String| note.contains("converted");
    let copy = SledStore::open_copy(dir.path()).unwrap();
    aged::assert_contains(&chain, 20, &copy.reader, &copy.opened);
    assert_eq!(format_of(dir.path()), 7, "reading converts nothing");
    assert!(!copy.opened.notes.iter().any(mentions_conversion), "reading converts nothing");

    assert!(aged::assert_recovers(dir.path(), &chain, 20, "converting").notes.iter().any(mentions_conversion));
    assert_eq!((format_of(dir.path()), aged::list(&dir.path().join("ranges")).len()), (FORMAT_UNBLINDED, 1));
    assert!(!aged::assert_recovers(dir.path(), &chain, 20, "converted").notes.iter().any(mentions_conversion));
}

#[test]
fn conversion_without_enough_space_changes_nothing() {
    let chain = aged::chain(20);
    let dir = aged::format_7(&chain, 20);
    let before = common::snapshot(dir.path());
    // A sparse tail makes the log as large as the whole disk.
    let disk = rustix::fs::statvfs(dir.path()).unwrap();
    let log = fs::OpenOptions::new().write(true).open(dir.path().join("sled/db")).unwrap();
    let length = log.metadata().unwrap().len();
    if let Err(error) = log.set_len(disk.f_blocks * disk.f_frsize) {
        return raftbank_os::skipped(format!("this file system has no sparse file of its own size: {error}"));
    }
    // Should the check be missing, the copy must not fill the disk.
    let watch = crate::syscalls::watch(dir.path(), |op, _| match op {
        crate::syscalls::Op::Write => Err(rustix::io::Errno::ROFS),
        _ => Ok(()),
    });
    let error = aged::open(dir.path()).map(drop).unwrap_err();
    drop(watch);
    assert_eq!(error.exit_code(), 7, "{error}");
    assert!(error.to_string().contains("MiB of free space"), "{error}");
    log.set_len(length).unwrap();
    assert!(common::snapshot(dir.path()) == before);
    aged::assert_recovers(dir.path(), &chain, 20, "with room");
}
