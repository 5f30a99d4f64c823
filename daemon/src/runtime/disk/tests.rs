use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raftbank_consensus::{HardState, Write};
use raftbank_store::{Batch, Store, StoreError};

use super::Disk;

/// Long enough for any machine. Only a failing test waits for it.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The calls that the store received.
#[derive(Debug, Default)]
struct Seen {
    written: Vec<u64>,
    /// Number of batches written at the time of each sync.
    syncs: Vec<usize>,
    watermark_syncs: usize,
    closed: bool,
}

/// A store that records its calls, and can be made to fail.
struct Spy {
    seen: Arc<Mutex<Seen>>,
    gate: Arc<Mutex<()>>,
    fail_write: Option<u64>,
    fail_sync: Option<usize>,
}

impl Store for Spy {
    fn write(&mut self, batch: &Batch) -> Result<(), StoreError> {
        let term = batch.writes.iter().find_map(|write| match write {
            Write::Hard(hard) => Some(hard.term),
            Write::Splice { .. } => None,
        });
        let term = term.expect("each test batch has a term");
        if self.fail_write == Some(term) {
            return Err(broken());
        }
        self.seen.lock().expect("not poisoned").written.push(term);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), StoreError> {
        drop(self.gate.lock().expect("not poisoned"));
        let mut seen = self.seen.lock().expect("not poisoned");
        if self.fail_sync == Some(seen.syncs.len() + 1) {
            return Err(broken());
        }
        let written = seen.written.len();
        seen.syncs.push(written);
        Ok(())
    }

    fn sync_watermark(&mut self) -> Result<(), StoreError> {
        self.seen.lock().expect("not poisoned").watermark_syncs += 1;
        Ok(())
    }

    fn close(self) -> Result<(), StoreError> {
        self.seen.lock().expect("not poisoned").closed = true;
        Ok(())
    }
}

fn broken() -> StoreError {
    StoreError::Io { what: "writing".to_owned(), source: std::io::Error::other("the disk is gone") }
}

fn batch(term: u64) -> Batch {
    Batch { writes: vec![Write::Hard(HardState { term, vote: None })], ..Batch::default() }
}

fn spy() -> (Spy, Arc<Mutex<Seen>>, Arc<Mutex<()>>) {
    let seen = Arc::new(Mutex::new(Seen::default()));
    let gate = Arc::new(Mutex::new(()));
    (Spy { seen: Arc::clone(&seen), gate: Arc::clone(&gate), fail_write: None, fail_sync: None }, seen, gate)
}

fn persist(disk: &mut Disk, group: Option<u64>, batch: Batch) {
    disk.stage(group, batch);
    disk.submit();
}

fn wait_until(what: &str, done: impl Fn() -> bool) {
    let started = Instant::now();
    while !done() {
        assert!(started.elapsed() < TIMEOUT, "never happened: {what}");
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn queued_batches_share_one_sync() {
    let (spy, seen, gate) = spy();
    let held = gate.lock().expect("not poisoned");
    let mut disk = Disk::start(spy, || {}).expect("started");
    persist(&mut disk, Some(1), batch(1));
    wait_until("the first write", || !seen.lock().expect("not poisoned").written.is_empty());
    // These queue up while the first sync is blocked.
    persist(&mut disk, Some(2), batch(2));
    persist(&mut disk, None, batch(3));
    persist(&mut disk, Some(3), batch(4));
    assert_eq!(disk.durable(), 0, "nothing is durable before its sync");
    drop(held);
    wait_until("group 3", || disk.durable() == 3);
    disk.close().expect("closed");
    let seen = seen.lock().expect("not poisoned");
    assert_eq!(seen.written, [1, 2, 3, 4]);
    // The first sync may have started before or after the second batch was queued, but the rest shares one.
    assert!(seen.syncs.len() <= 2, "{:?}", seen.syncs);
    assert_eq!(seen.syncs.last(), Some(&4));
    assert!(seen.closed);
}

#[test]
fn staged_batches_share_one_sync_and_survive_closing() {
    let (spy, seen, _gate) = spy();
    let mut disk = Disk::start(spy, || {}).expect("started");
    disk.stage(None, batch(1));
    assert!(disk.has_staged());
    assert!(!disk.has_staged_group());
    disk.stage(Some(1), batch(2));
    disk.stage(Some(2), batch(3));
    assert!(disk.has_staged_group());
    disk.submit();
    assert!(!disk.has_staged());
    wait_until("group 2", || disk.durable() == 2);
    disk.stage(None, batch(4));
    disk.close().expect("closed");
    let seen = seen.lock().expect("not poisoned");
    assert_eq!((&seen.written[..], &seen.syncs[..]), (&[1, 2, 3, 4][..], &[3][..]));
}

#[test]
fn batch_without_a_group_is_written_but_not_synced() {
    let (spy, seen, _gate) = spy();
    let mut disk = Disk::start(spy, || {}).expect("started");
    persist(&mut disk, None, batch(1));
    wait_until("the write", || seen.lock().expect("not poisoned").written == [1]);
    assert_eq!(disk.durable(), 0);
    assert!(!disk.is_behind());
    wait_until("the watermark", || seen.lock().expect("not poisoned").watermark_syncs == 1);
    std::thread::sleep(Duration::from_millis(1_200)); // a second, needless sync would be due by then
    assert_eq!(seen.lock().expect("not poisoned").watermark_syncs, 1);
    disk.close().expect("closed");
}

#[test]
fn nothing_is_durable_after_a_failed_write() {
    let (mut spy, seen, _gate) = spy();
    spy.fail_write = Some(2);
    let mut disk = Disk::start(spy, || {}).expect("started");
    persist(&mut disk, Some(1), batch(1));
    wait_until("group 1", || disk.durable() == 1);
    persist(&mut disk, Some(2), batch(2));
    persist(&mut disk, Some(3), batch(3));
    let error = disk.close().expect_err("the failure is not swallowed");
    assert_eq!(error.exit_code(), 7);
    let seen = seen.lock().expect("not poisoned");
    assert_eq!(seen.written, [1]);
    assert!(!seen.closed, "a store that failed is not called closed");
}

#[test]
fn failed_sync_is_reported_once_and_never_retried() {
    let (mut spy, seen, _gate) = spy();
    spy.fail_sync = Some(1);
    let mut disk = Disk::start(spy, || {}).expect("started");
    persist(&mut disk, Some(1), batch(1));
    let mut failure = None;
    let started = Instant::now();
    while failure.is_none() {
        assert!(started.elapsed() < TIMEOUT, "the failure was never reported");
        failure = disk.failure(TIMEOUT);
    }
    assert_eq!(failure.expect("just checked").exit_code(), 7);
    assert_eq!(disk.durable(), 0);
    persist(&mut disk, Some(2), batch(2));
    assert_eq!(disk.durable(), 0);
    assert!(seen.lock().expect("not poisoned").syncs.is_empty());
}

#[test]
fn stalled_sync_is_a_disk_failure() {
    let (spy, _, gate) = spy();
    let held = gate.lock().expect("not poisoned");
    let mut disk = Disk::start(spy, || {}).expect("a thread");
    assert!(disk.failure(Duration::ZERO).is_none(), "nothing is under way");
    persist(&mut disk, Some(1), batch(1));
    wait_until("the sync is under way", || disk.failure(Duration::ZERO).is_some());
    assert!(disk.failure(TIMEOUT).is_none(), "it may still end");
    let error = disk.failure(Duration::ZERO).expect("it is late");
    assert_eq!(error.exit_code(), 7);
    drop(held);
    wait_until("the sync ends", || disk.durable() == 1);
    wait_until("nothing is under way", || disk.failure(Duration::ZERO).is_none());
    disk.close().expect("closes");
}
