//! Limits the CPU time of background work, such as verifications and reports, by making its threads sleep.
//!
//! A lower priority would be simpler, but these threads share locks with the event loop and the store's thread: in the
//! index, in sled, in the logger and in the allocator. On a busy machine, a thread of low priority that is preempted
//! keeps its lock for up to a second, which deposes a leader. A thread that sleeps chooses a moment when it has none.

use std::cell::Cell;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// The share of all cores that background work may use while the node commits blocks.
const BUSY_PERCENT: u32 = 25;
/// The share otherwise, which leaves room for heartbeats and short reads.
const IDLE_PERCENT: u32 = 75;
/// The node counts as busy for this long after a block.
const BUSY_FOR: Duration = Duration::from_secs(1);
/// A thread works this long between two rests, and so delays a payment that needs its core by no more.
const SLICE: Duration = Duration::from_millis(1);
/// One long step, such as opening a sealed range, must not hold up the other threads for long.
const REST_MAX: Duration = Duration::from_millis(100);

/// The CPU time that all background work of a node shares. Cheap to clone.
#[derive(Clone)]
pub struct CpuBudget(Arc<Shared>);

struct Shared {
    cores: u32,
    /// The height of the chain. The event loop writes it, so it is not behind the lock.
    height: AtomicU64,
    usage: Mutex<Usage>,
}

struct Usage {
    /// The time at which the budget covers all work so far.
    paid_at: Instant,
    seen_height: u64,
    busy_until: Instant,
}

/// Keeps one thread within the budget. It must stay on the thread that has created it.
pub struct Pace {
    budget: CpuBudget,
    slice_began: Cell<Instant>,
    /// The thread's CPU time at the start of the slice.
    charged: Cell<Duration>,
}

impl CpuBudget {
    /// The budget on a machine with this many cores.
    pub fn new(cores: usize) -> Self {
        let cores = u32::from(u16::try_from(cores).unwrap_or(u16::MAX));
        let now = Instant::now();
        let usage = Mutex::new(Usage { paid_at: now, seen_height: 0, busy_until: now });
        Self(Arc::new(Shared { cores, height: AtomicU64::new(0), usage }))
    }

    /// Publishes the height of the chain. The budget is smaller while it grows.
    pub fn set_height(&self, height: u64) {
        self.0.height.store(height, Relaxed);
    }

    /// Starts to count the calling thread's CPU time.
    pub fn pace(&self) -> Pace {
        Pace { budget: self.clone(), slice_began: Cell::new(Instant::now()), charged: Cell::new(thread_cpu_time()) }
    }

    /// Accounts for CPU time that a thread has used until `now`, and returns how long it must rest.
    fn charge(&self, used: Duration, now: Instant) -> Duration {
        let height = self.0.height.load(Relaxed);
        let mut usage = self.0.usage.lock().unwrap_or_else(PoisonError::into_inner);
        if usage.seen_height != height {
            usage.seen_height = height;
            usage.busy_until = now + BUSY_FOR;
        }
        let percent = if now < usage.busy_until { BUSY_PERCENT } else { IDLE_PERCENT };
        let cost = used * 100 / (percent * self.0.cores);
        // Budget that went unused before this work began is not saved up.
        let began = now.checked_sub(used).unwrap_or(now);
        usage.paid_at = (usage.paid_at.max(began) + cost).min(now + REST_MAX);
        usage.paid_at.saturating_duration_since(now)
    }
}

impl Pace {
    /// Rests if the thread's slice is over. It is cheap enough for an inner loop. The caller must hold no lock.
    pub fn step(&self) {
        if self.slice_began.get().elapsed() >= SLICE {
            self.rest();
        }
    }

    /// Sleeps until the budget covers the thread's work so far. The caller must hold no lock.
    pub fn rest(&self) {
        let cpu_time = thread_cpu_time();
        let used = cpu_time.saturating_sub(self.charged.replace(cpu_time));
        std::thread::sleep(self.budget.charge(used, Instant::now()));
        self.slice_began.set(Instant::now());
    }
}

/// Unlike the time that has passed, this leaves out waits for the disk and for a slow client.
fn thread_cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).expect("CPU time is not negative")
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The budget of a node that has just committed a block, and a time after its creation.
    fn busy(cores: usize) -> (CpuBudget, Instant) {
        let budget = CpuBudget::new(cores);
        budget.set_height(1);
        (budget, Instant::now() + Duration::from_secs(60))
    }

    #[test]
    fn one_thread_gets_a_quarter_of_the_cores() {
        for (cores, rest) in [(1, 3 * MS), (2, MS), (4, Duration::ZERO), (64, Duration::ZERO)] {
            let (budget, now) = busy(cores);
            assert_eq!(budget.charge(MS, now), rest, "{cores} cores");
        }
    }

    #[test]
    fn threads_share_the_budget() {
        let (budget, now) = busy(2);
        assert_eq!([MS; 3].map(|used| budget.charge(used, now)), [MS, 3 * MS, 5 * MS]);
    }

    #[test]
    fn budget_grows_while_no_block_commits() {
        let (budget, now) = busy(2);
        assert_eq!(budget.charge(MS, now), MS);
        assert_eq!(budget.charge(MS, now + BUSY_FOR), Duration::ZERO);
        budget.set_height(2);
        assert_eq!(budget.charge(MS, now + 2 * BUSY_FOR), MS);
    }

    #[test]
    fn long_step_leaves_no_lasting_debt() {
        let (budget, now) = busy(2);
        assert_eq!(budget.charge(5_000 * MS, now), REST_MAX);
        assert_eq!(budget.charge(MS, now + REST_MAX + MS), MS);
    }
}
