//! Runs short reads on a few blocking threads, taking the clients' connections in turn.
//!
//! The server's limit on the requests in flight per connection bounds the queue.

use std::collections::{HashMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

type Job = Box<dyn FnOnce() + Send>;

/// A queue of jobs, and the threads that drain it.
pub struct FairQueue {
    state: Arc<Mutex<State>>,
    threads_max: usize,
    jobs_per_thread: usize,
}

#[derive(Default)]
struct State {
    /// By connection. No list is empty.
    jobs: HashMap<usize, VecDeque<Job>>,
    /// The keys of `jobs`, the next to be served first.
    turns: VecDeque<usize>,
    queued: usize,
    threads: usize,
}

impl FairQueue {
    /// Waking a thread can cost more than a read, so up to `jobs_per_thread` jobs that arrive together share one.
    pub fn new(threads_max: usize, jobs_per_thread: usize) -> Self {
        Self { state: Arc::default(), threads_max, jobs_per_thread }
    }

    /// Queues a job. It may wait until the next [`FairQueue::start`].
    pub fn push(&self, connection: usize, job: Job) {
        let State { jobs, turns, queued, .. } = &mut *lock(&self.state);
        let own = jobs.entry(connection).or_default();
        if own.is_empty() {
            turns.push_back(connection);
        }
        own.push_back(job);
        *queued += 1;
    }

    /// Wakes threads for the queued jobs. Those that run already do not count: they may be waiting for the disk.
    pub fn start(&self) {
        let mut state = lock(&self.state);
        let more = state.queued.div_ceil(self.jobs_per_thread).min(self.threads_max - state.threads);
        state.threads += more;
        drop(state);
        for _ in 0..more {
            let state = Arc::clone(&self.state);
            tokio::task::spawn_blocking(move || {
                while let Some(job) = next_or_retire(&state) {
                    // The panic hook has logged it, and dropping the responder has told the client.
                    let _ = catch_unwind(AssertUnwindSafe(job));
                }
            });
        }
    }
}

impl Drop for FairQueue {
    /// Lets the waiting clients fail over at shutdown.
    fn drop(&mut self) {
        let mut state = lock(&self.state);
        state.turns.clear();
        state.jobs.clear();
    }
}

/// A thread retires under the lock that found the queue empty, so that no job is left without one.
fn next_or_retire(state: &Mutex<State>) -> Option<Job> {
    let State { jobs, turns, queued, threads } = &mut *lock(state);
    let Some(connection) = turns.pop_front() else {
        *threads -= 1;
        return None;
    };
    let own = jobs.get_mut(&connection).expect("a connection has a turn only while it has jobs");
    let job = own.pop_front();
    if own.is_empty() {
        jobs.remove(&connection);
    } else {
        turns.push_back(connection);
    }
    *queued -= 1;
    job
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::mpsc;

    use super::FairQueue;

    #[tokio::test]
    async fn connections_take_turns_and_a_panic_stops_no_other_job() {
        let queue = FairQueue::new(1, 1);
        let (sender, served) = mpsc::channel();
        queue.push(4, Box::new(|| panic!("a bug")));
        for connection in [1, 1, 1, 1, 2, 2, 3] {
            let sender = sender.clone();
            queue.push(connection, Box::new(move || sender.send(connection).unwrap()));
        }
        queue.start();
        assert_eq!(served.iter().take(7).collect::<Vec<_>>(), [1, 2, 3, 1, 2, 1, 1]);
        queue.push(1, Box::new(move || sender.send(9).unwrap()));
        queue.start();
        assert_eq!(served.recv(), Ok(9));
    }
}
