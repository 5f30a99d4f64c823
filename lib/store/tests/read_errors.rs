//! A bad sector in sled's file: the start reports exit code 7, and once the sector reads again every record is there.
//!
//! This test binary defines `pread64`, so the standard library calls it instead of libc's.
#![allow(unsafe_code)]

use crate::common::{self, Chain};
use raftbank_consensus::{HardState, NodeId, Write};
use raftbank_store::{Reader, SledStore, Store};
use rustix::io::Errno;
use std::{fs, os::fd::BorrowedFd, path::PathBuf, sync::Mutex};

/// Reads of this file that cover this offset fail.
static BAD_SECTOR: Mutex<Option<(PathBuf, u64)>> = Mutex::new(None);

unsafe extern "C" {
    fn __errno_location() -> *mut i32;
}

/// # Safety
/// As `pread(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn pread64(file: i32, bytes: *mut u8, count: usize, offset: i64) -> isize {
    // SAFETY: the caller's file is open, and its buffer is writable.
    let (fd, bytes) = unsafe { (BorrowedFd::borrow_raw(file), std::slice::from_raw_parts_mut(bytes, count)) };
    let range = offset as u64..offset as u64 + count as u64;
    let is_bad = BAD_SECTOR.lock().unwrap().as_ref().is_some_and(|(path, bad)| {
        range.contains(bad) && fs::read_link(format!("/proc/self/fd/{file}")).is_ok_and(|link| link == *path)
    });
    match if is_bad { Err(Errno::IO) } else { rustix::io::pread(fd, bytes, range.start) } {
        Ok(count) => count as isize,
        Err(error) => {
            // SAFETY: this thread's own errno.
            unsafe { *__errno_location() = error.raw_os_error() };
            -1
        }
    }
}

#[test]
fn a_bad_sector_stops_the_start_and_destroys_nothing() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    SledStore::create(&dir, &common::meta(), &common::genesis()).unwrap();
    let (mut store, _, _) = SledStore::open(&dir, &common::expected()).unwrap();
    let mut chain = Chain::new();
    let requests = (0..20).map(|_| chain.put("key", 60_000)).collect();
    chain.block(1, requests);
    let mut batch = chain.append_batch(1);
    batch.writes.insert(0, Write::Hard(HardState { term: 1, vote: Some(NodeId(1)) }));
    store.write(&batch).unwrap();
    store.close().unwrap();

    for offset in [0, 4_096, 600_000, 1_200_000] {
        *BAD_SECTOR.lock().unwrap() = Some((dir.join("sled/db").canonicalize().unwrap(), offset));
        let result = SledStore::open(&dir, &common::expected()).map(drop);
        *BAD_SECTOR.lock().unwrap() = None;
        let error = result.unwrap_err();
        assert_eq!(error.exit_code(), 7, "offset {offset}: {error}");
        assert!(error.to_string().contains("Input/output error"), "offset {offset}: {error}");
    }
    let (_store, reader, _) = SledStore::open(&dir, &common::expected()).unwrap();
    assert!(reader.records(1, usize::MAX).unwrap() == chain.records(1), "records were lost");
}
