//! Writes that fail late, on one of sled's own threads, while a caller waits for them. At any point in a directory's
//! lifetime, the caller gets the real error within a second, and nothing is reported durable afterwards.
//!
//! This binary overrides libc's `pwrite64`. It fails one write to sled's file with `EIO`, after a pause that is long
//! enough for all callers to block.
#![allow(unsafe_code)]

use crate::common::{self, ModelLog};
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

/// The number of the write that fails, counted from 1. Without it, `child_lifecycle` does nothing.
const NTH: &str = "RAFTBANK_STORE_TEST_LATE";
/// A little more than the number of writes in one lifecycle.
const WRITES: u64 = 60;
/// Concurrent children, which mostly sleep.
const CONCURRENCY: usize = 6;
/// The time from the start of the write to its failure.
const FAILURE_DELAY: Duration = Duration::from_millis(60);
/// The limit from the failure to the error: one second, plus slack for a busy machine.
const REPORT_LIMIT: Duration = Duration::from_millis(1_500);
/// A child that runs longer than this is hung.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Counts down the writes to sled's file until one fails. 0 disables the fault.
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
        thread::sleep(FAILURE_DELAY);
        *FAILED_AT.lock().unwrap() = Some(Instant::now());
        Err(rustix::io::Errno::IO)
    } else {
        crate::sparse::write_at(file, bytes, offset as u64)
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

/// Creates a directory, and repeatedly opens, writes and closes it. No call may report durability after a failed write.
fn lifecycle(dir: &Path, phase: &mut &str) -> Result<(), StoreError> {
    let durable = |result: Result<(), StoreError>| {
        result.inspect(|()| assert!(FAILED_AT.lock().unwrap().is_none(), "called durable after a failed write"))
    };
    *phase = "creating";
    durable(SledStore::create(dir, &common::meta(), &common::genesis()))?;
    let mut chain = ModelLog::new();
    for term in 1..=3 {
        *phase = "opening";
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
            *phase = "writing";
            store.write(&batch)?;
            *phase = "syncing";
            durable(store.sync())?;
        }
        *phase = "syncing the watermark";
        durable(store.sync_watermark())?;
        durable(store.sync_watermark())?;
        *phase = "closing";
        drop(reader);
        durable(store.close())?;
    }
    Ok(())
}

/// The child process of the test below. Prints the outcome of the failure, and its delay.
#[test]
fn child_lifecycle() {
    let Some(nth) = std::env::var(NTH).ok().and_then(|text| text.parse().ok()) else { return };
    LEFT.store(nth, Ordering::SeqCst);
    let base = tempfile::tempdir().unwrap();
    let mut phase = "";
    let result = lifecycle(&base.path().join("data"), &mut phase);
    let failed_at = *FAILED_AT.lock().unwrap();
    match (result, failed_at) {
        (Ok(()), None) => println!("\ncompleted"),
        (Err(error), Some(at)) => {
            println!("\nfailed {} {} {phase}: {error}", at.elapsed().as_millis(), error.exit_code());
        }
        other => panic!("{other:?}"),
    }
}

#[derive(Debug)]
enum Outcome {
    /// There were fewer than n writes.
    Completed,
    /// The error was reported, this long after the failure.
    Reported {
        after: Duration,
        phase: String,
    },
    Hung,
}

fn run(nth: u64) -> Outcome {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "late_failures::child_lifecycle", "--nocapture"])
        .env(NTH, nth.to_string())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let started = Instant::now();
    while child.try_wait().unwrap().is_none() {
        if started.elapsed() > TIMEOUT {
            child.kill().unwrap();
            child.wait().unwrap();
            return Outcome::Hung;
        }
        thread::sleep(Duration::from_millis(10));
    }
    let mut stdout_text = String::new();
    let mut stderr_text = String::new();
    child.stdout.take().unwrap().read_to_string(&mut stdout_text).unwrap();
    child.stderr.take().unwrap().read_to_string(&mut stderr_text).unwrap();
    if stdout_text.lines().any(|line| line == "completed") {
        return Outcome::Completed;
    }
    let reported = stdout_text
        .lines()
        .find_map(|line| line.strip_prefix("failed "))
        .unwrap_or_else(|| panic!("{stdout_text}{stderr_text}"));
    let mut words = reported.splitn(3, ' ');
    let after = Duration::from_millis(words.next().unwrap().parse().unwrap());
    assert_eq!(words.next(), Some("7"), "write {nth}: {reported}");
    assert!(reported.contains("Input/output error"), "write {nth}: {reported}");
    Outcome::Reported { after, phase: words.next().unwrap().split(':').next().unwrap().to_owned() }
}

/// Repeats a run that was reported late. A delay in the store recurs, whereas one of the scheduler does not.
fn run_until_prompt(nth: u64) -> Outcome {
    let mut outcome = run(nth);
    for _ in 0..2 {
        if matches!(outcome, Outcome::Reported { after, .. } if after >= REPORT_LIMIT) {
            outcome = run(nth);
        }
    }
    outcome
}

#[test]
#[ignore = "slow"]
fn late_write_failure_is_reported_within_a_second() {
    let every = common::rounds(3, 1);
    let next = AtomicU64::new(1);
    let outcomes: Vec<(u64, Outcome)> = thread::scope(|scope| {
        let work = || {
            let mut outcomes = Vec::new();
            loop {
                let nth = next.fetch_add(every, Ordering::SeqCst);
                if nth > WRITES {
                    return outcomes;
                }
                outcomes.push((nth, run_until_prompt(nth)));
            }
        };
        let threads: Vec<_> = (0..CONCURRENCY).map(|_| scope.spawn(work)).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    let hung: Vec<u64> =
        outcomes.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Hung)).map(|(nth, _)| *nth).collect();
    let mut reported: Vec<(Duration, u64, &str)> = outcomes
        .iter()
        .filter_map(|(nth, outcome)| match outcome {
            Outcome::Reported { after, phase } => Some((*after, *nth, phase.as_str())),
            _ => None,
        })
        .collect();
    reported.sort_unstable();
    let median = reported.get(reported.len() / 2).map(|reported| reported.0);
    println!(
        "{} reported, median delay {median:?}, slowest: {:?}; {} hung: {hung:?}",
        reported.len(),
        reported.last(),
        hung.len()
    );
    let mut phases: Vec<&str> = reported.iter().map(|reported| reported.2).collect();
    phases.sort_unstable();
    phases.dedup();
    println!("while {}", phases.join(", "));
    assert!(hung.is_empty());
    assert!(reported.len() as u64 >= 40 / every, "too few failures");
    assert!(reported.iter().all(|reported| reported.0 < REPORT_LIMIT), "{reported:?}");
}
