//! Runs independent tasks on several threads, while the calling thread reports their progress.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use crate::Error;

const REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// Adds up the progress of all tasks.
#[derive(Default)]
pub struct Meter {
    done: AtomicU64,
    has_advanced: AtomicBool,
    is_stopped: AtomicBool,
}

impl Meter {
    /// Counts finished work, which may be 0. Returns false if the task should give up.
    pub fn add(&self, work: u64) -> bool {
        self.done.fetch_add(work, Relaxed);
        self.has_advanced.store(true, Relaxed);
        !self.is_stopped.load(Relaxed)
    }
}

/// The number of threads that can run at once.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

/// Starts the tasks in order. `on_progress` receives the work done for as long as they advance, and returns false to
/// stop them. The result is then false.
///
/// # Errors
/// The first error of a task, which stops the others. A panic counts as corruption.
pub fn run<T: Sync>(
    tasks: &[T],
    threads: usize,
    work: impl Fn(&T, &Meter) -> Result<(), Error> + Sync,
    on_progress: &mut dyn FnMut(u64) -> bool,
) -> Result<bool, Error> {
    let meter = Meter::default();
    let next = AtomicUsize::new(0);
    let work_off = || {
        while let Some(task) = tasks.get(next.fetch_add(1, Relaxed)).filter(|_| meter.add(0)) {
            guarded(|| work(task, &meter))?;
        }
        Ok(())
    };
    thread::scope(|scope| {
        let supervise = &mut || {
            let (sender, results) = mpsc::channel();
            for sender in std::iter::repeat_n(sender, threads.min(tasks.len())) {
                let spawned = thread::Builder::new().spawn_scoped(scope, move || _ = sender.send(work_off()));
                spawned.map_err(|source| Error::Io { what: "starting a thread".to_owned(), source })?;
            }
            loop {
                match results.recv_timeout(REPORT_INTERVAL) {
                    Ok(Err(error)) => return Err(error),
                    Err(RecvTimeoutError::Disconnected) => return Ok(true),
                    Ok(Ok(())) | Err(RecvTimeoutError::Timeout) => {}
                }
                if meter.has_advanced.swap(false, Relaxed) && !on_progress(meter.done.load(Relaxed)) {
                    return Ok(false);
                }
            }
        };
        let result = supervise();
        meter.is_stopped.store(true, Relaxed);
        result
    })
}

/// Runs one task on the calling thread. A panic counts as corruption.
pub(crate) fn guarded(work: impl FnOnce() -> Result<(), Error>) -> Result<(), Error> {
    let panicked = |_| Error::Corrupt("a check of the index panicked; see standard error".to_owned());
    catch_unwind(AssertUnwindSafe(work)).map_err(panicked)?
}
