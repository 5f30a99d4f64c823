//! Writes of sled that fail late, on one of its own threads, while somebody waits for them: the true error comes within a
//! second, wherever in the life of a folder it happens, and nothing is called durable after it.
//!
//! This program has a `pwrite64` of its own, which the standard library calls instead of the system's. It lets one write
//! to sled's file fail with `EIO`, after a pause that is long enough for everybody to wait.
#![allow(unsafe_code)]

use crate::common::{self, Chain};
use raftbank_consensus::{HardState, NodeId, Write};
use raftbank_store::{Batch, SledStore, Store, StoreError};
use std::{
    fs,
    io::Read as _,
    os::fd::BorrowedFd,
    path::Path,
    process::{Command, Stdio},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

/// Which write fails, counted from 1. Without it `one_life` is no test.
const NTH: &str = "RAFTBANK_STORE_TEST_LATE";
/// The last one that a life has, and some more.
const WRITES: u64 = 60;
/// Lives at the same time: they mostly wait.
const SIDE_BY_SIDE: usize = 6;
/// From the start of the write to its failure.
const LATE: Duration = Duration::from_millis(60);
/// From the failure to the error: the second that is promised, and what a busy machine needs.
const SOON: Duration = Duration::from_millis(1_500);
/// A life that has not ended by then hangs.
const PATIENCE: Duration = Duration::from_secs(20);

/// Writes to sled's file until one fails; 0: none is to fail.
static LEFT: AtomicU64 = AtomicU64::new(0);
static FAILED_AT: Mutex<Option<Instant>> = Mutex::new(None);

unsafe extern "C" {
    fn __errno_location() -> *mut i32;
}

/// # Safety
/// As `pwrite(2)`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn pwrite64(file: i32, bytes: *const u8, count: usize, offset: i64) -> isize {
    // SAFETY: the caller's arguments, unchanged.
    crate::syscalls::intercept_write(file, || unsafe { write_or_fail(file, bytes, count, offset) })
}

/// # Safety
/// As `pwrite(2)`.
unsafe fn write_or_fail(file: i32, bytes: *const u8, count: usize, offset: i64) -> isize {
    // SAFETY: the caller's file is open, and its bytes are readable.
    let (file, bytes) = unsafe { (BorrowedFd::borrow_raw(file), std::slice::from_raw_parts(bytes, count)) };
    let result = if is_due(file) {
        thread::sleep(LATE);
        *FAILED_AT.lock().unwrap() = Some(Instant::now());
        Err(rustix::io::Errno::IO)
    } else {
        rustix::io::pwrite(file, bytes, offset as u64)
    };
    match result {
        Ok(written) => written as isize,
        Err(error) => {
            // SAFETY: this thread's own error number.
            unsafe { *__errno_location() = error.raw_os_error() };
            -1
        }
    }
}

fn is_due(file: BorrowedFd<'_>) -> bool {
    let of_sled = || {
        let link = format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&file));
        fs::read_link(link).is_ok_and(|path| path.ends_with("sled/db"))
    };
    LEFT.load(Ordering::SeqCst) > 0 && of_sled() && LEFT.fetch_sub(1, Ordering::SeqCst) == 1
}

/// Makes a folder, works with it, closes it and opens it again. What is said to be durable is so: no write has failed.
fn live(dir: &Path, doing: &mut &str) -> Result<(), StoreError> {
    let durable = |result: Result<(), StoreError>| {
        result.inspect(|()| assert!(FAILED_AT.lock().unwrap().is_none(), "called durable after a failed write"))
    };
    *doing = "creating";
    durable(SledStore::create(dir, &common::meta(), &common::genesis()))?;
    let mut chain = Chain::new();
    for term in 1..=3 {
        *doing = "opening";
        let (mut store, reader, opened) = SledStore::open(dir, &common::expected())?;
        durable(Ok(()))?;
        let mut applied = opened.applied;
        let hard = Write::Hard(HardState { term, vote: Some(NodeId(0)) });
        store.write(&Batch { writes: vec![hard], ..Batch::default() })?;
        for round in 0..12 {
            let from = chain.last_index() + 1;
            let request = chain.put("key", if round == 3 { 60_000 } else { 50 });
            chain.block(term, vec![request]);
            chain.small_block(term);
            let mut batch = chain.append_batch(from);
            batch.state = (applied + 1..from).map(|index| chain.applied(index)).collect();
            batch.peers = vec![(NodeId(1), term * 100 + round)];
            applied = from - 1;
            *doing = "writing";
            store.write(&batch)?;
            *doing = "syncing";
            durable(store.sync())?;
        }
        *doing = "the mark's turn";
        durable(store.sync_mark())?;
        durable(store.sync_mark())?;
        *doing = "closing";
        drop(reader);
        durable(store.close())?;
    }
    Ok(())
}

/// Not a test of its own: the other one runs it as a child. Says what came of the failure, and after how long.
#[test]
fn one_life() {
    let Some(nth) = std::env::var(NTH).ok().and_then(|text| text.parse().ok()) else { return };
    LEFT.store(nth, Ordering::SeqCst);
    let base = tempfile::tempdir().unwrap();
    let mut doing = "";
    let result = live(&base.path().join("data"), &mut doing);
    let failed_at = *FAILED_AT.lock().unwrap();
    match (result, failed_at) {
        (Ok(()), None) => println!("\nwhole"),
        (Err(error), Some(at)) => {
            println!("\nfailed {} {} {doing}: {error}", at.elapsed().as_millis(), error.exit_code());
        }
        other => panic!("{other:?}"),
    }
}

#[derive(Debug)]
enum End {
    /// No write was the n-th.
    Whole,
    /// The error came so long after the failure.
    Told { after: Duration, doing: String },
    /// It did not end.
    Hung,
}

fn run(nth: u64) -> End {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "late::one_life", "--nocapture"])
        .env(NTH, nth.to_string())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let started = Instant::now();
    while child.try_wait().unwrap().is_none() {
        if started.elapsed() > PATIENCE {
            child.kill().unwrap();
            child.wait().unwrap();
            return End::Hung;
        }
        thread::sleep(Duration::from_millis(10));
    }
    let (mut said, mut complaints) = (String::new(), String::new());
    child.stdout.take().unwrap().read_to_string(&mut said).unwrap();
    child.stderr.take().unwrap().read_to_string(&mut complaints).unwrap();
    if said.lines().any(|line| line == "whole") {
        return End::Whole;
    }
    let told =
        said.lines().find_map(|line| line.strip_prefix("failed ")).unwrap_or_else(|| panic!("{said}{complaints}"));
    let mut words = told.splitn(3, ' ');
    let after = Duration::from_millis(words.next().unwrap().parse().unwrap());
    assert_eq!(words.next(), Some("7"), "write {nth}: {told}");
    assert!(told.contains("Input/output error"), "write {nth}: {told}");
    End::Told { after, doing: words.next().unwrap().split(':').next().unwrap().to_owned() }
}

#[test]
fn a_write_that_fails_late_is_told_within_a_second() {
    let every = common::rounds(3, 1);
    let next = AtomicU64::new(1);
    let ends: Vec<(u64, End)> = thread::scope(|scope| {
        let work = || {
            let mut ends = Vec::new();
            loop {
                let nth = next.fetch_add(every, Ordering::SeqCst);
                if nth > WRITES {
                    return ends;
                }
                ends.push((nth, run(nth)));
            }
        };
        let threads: Vec<_> = (0..SIDE_BY_SIDE).map(|_| scope.spawn(work)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    let hung: Vec<u64> = ends.iter().filter(|(_, end)| matches!(end, End::Hung)).map(|(nth, _)| *nth).collect();
    let mut told: Vec<(Duration, u64, &str)> = ends
        .iter()
        .filter_map(|(nth, end)| match end {
            End::Told { after, doing } => Some((*after, *nth, doing.as_str())),
            _ => None,
        })
        .collect();
    told.sort_unstable();
    let middle = told.get(told.len() / 2).map(|told| told.0);
    println!(
        "{} told, half of them after {middle:?}, the last: {:?}; {} hung: {hung:?}",
        told.len(),
        told.last(),
        hung.len()
    );
    let mut places: Vec<&str> = told.iter().map(|told| told.2).collect();
    places.sort_unstable();
    places.dedup();
    println!("while {}", places.join(", "));
    assert!(hung.is_empty());
    assert!(told.len() as u64 >= 40 / every, "too few failures");
    assert!(told.iter().all(|told| told.0 < SOON), "{told:?}");
}
