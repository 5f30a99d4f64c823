//! Runs the workers through their warm-up and the measured interval, and merges their statistics once a second.

use std::io::{self, IsTerminal};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use super::report::{Measurement, progress};
use super::stats::Stats;
use super::workers::{self, LoadPlan, Signals};
use crate::failure::Failure;
use crate::output::note;

/// Measures the load of `plan`, until its time is over or `interrupted` completes.
pub async fn run(
    plan: &Arc<LoadPlan>,
    mut interrupted: Pin<&mut impl Future<Output = io::Result<()>>>,
) -> Result<Measurement, Failure> {
    let mut workers = Workers::spawn(plan);
    tokio::select! {
        warm = workers.wait_until_warm() => warm?,
        _ = &mut interrupted => {
            let stats = Stats::default();
            return Ok(Measurement { stats, time: Duration::ZERO, cpu: Duration::ZERO, interrupted: true });
        }
    }
    let mut measured = workers.measure(interrupted).await?;
    if !measured.interrupted {
        // At a low rate, the last response may arrive well before the end of the interval.
        measured.time = measured.time.max(plan.time);
    }
    Ok(measured)
}

/// The threads that generate the load.
struct Workers {
    tasks: JoinSet<Result<(), Failure>>,
    /// What each worker has counted since the last collection.
    stats: Vec<Arc<Mutex<Stats>>>,
    /// Each worker sends one message when it has warmed up.
    warm: mpsc::Receiver<()>,
    /// Tells the workers when the measured interval began.
    begin: watch::Sender<Option<Instant>>,
}

/// Why the statistics are collected.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Event {
    SecondPassed,
    LastWorkerEnded,
    Interrupted,
}

impl Workers {
    fn spawn(plan: &Arc<LoadPlan>) -> Self {
        let threads = plan.threads();
        let (warm_sender, warm) = mpsc::channel(threads);
        let (begin, begin_receiver) = watch::channel(None);
        let mut workers = Self { tasks: JoinSet::new(), stats: Vec::new(), warm, begin };
        for index in 0..threads {
            let stats = Arc::new(Mutex::new(Stats::default()));
            workers.stats.push(Arc::clone(&stats));
            let plan = Arc::clone(plan);
            let signals = Signals { warm: warm_sender.clone(), begin: begin_receiver.clone() };
            workers.tasks.spawn_blocking(move || workers::run(plan, index, stats, signals));
        }
        workers
    }

    async fn wait_until_warm(&mut self) -> Result<(), Failure> {
        for _ in 0..self.stats.len() {
            tokio::select! {
                Some(()) = self.warm.recv() => {}
                // A worker that exits during the warm-up has failed.
                Some(ended) = self.tasks.join_next() => joined(ended)?,
            }
        }
        Ok(())
    }

    /// Begins the measured interval, and shows each second's progress on a terminal.
    async fn measure(
        &mut self,
        mut interrupted: Pin<&mut impl Future<Output = io::Result<()>>>,
    ) -> Result<Measurement, Failure> {
        let mut total = Stats::default();
        let begun = Instant::now();
        let cpu_before = cpu();
        self.begin.send_replace(Some(begun));
        let mut second = Stats::default();
        let mut spare = Stats::default();
        let mut ticks = tokio::time::interval_at((begun + Duration::from_secs(1)).into(), Duration::from_secs(1));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut last_report = begun;
        let shows_progress = io::stderr().is_terminal();
        loop {
            let event = tokio::select! {
                ended = self.wait_until_ended() => {
                    ended?;
                    Event::LastWorkerEnded
                }
                _ = ticks.tick() => Event::SecondPassed,
                _ = &mut interrupted => Event::Interrupted,
            };
            let now = Instant::now();
            let time = now - begun;
            let cpu = cpu().saturating_sub(cpu_before);
            self.collect(&mut second, &mut spare);
            total.add(&second);
            if event != Event::SecondPassed {
                return Ok(Measurement { stats: total, time, cpu, interrupted: event == Event::Interrupted });
            }
            if shows_progress {
                note(&progress(time, &second, total.errors(), now - last_report));
            }
            last_report = now;
        }
    }

    /// Returns when all workers have ended, or the first has failed. It may be cancelled and called again.
    async fn wait_until_ended(&mut self) -> Result<(), Failure> {
        while let Some(ended) = self.tasks.join_next().await {
            joined(ended)?;
        }
        Ok(())
    }

    /// Replaces `sum` with what the workers have counted since the last call. Each worker gets the empty `spare` in
    /// exchange, so that it waits for its lock only as long as a swap takes.
    fn collect(&self, sum: &mut Stats, spare: &mut Stats) {
        sum.clear();
        for stats in &self.stats {
            std::mem::swap(&mut *stats.lock().unwrap_or_else(PoisonError::into_inner), spare);
            sum.add(spare);
            spare.clear();
        }
    }
}

/// Turns a worker's panic into a failure.
fn joined(ended: Result<Result<(), Failure>, tokio::task::JoinError>) -> Result<(), Failure> {
    ended.unwrap_or_else(|error| Err(Failure::internal(format!("a benchmark worker failed: {error}"))))
}

/// User plus system CPU time of this process.
fn cpu() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(u64::try_from(time.tv_sec).unwrap_or(0), u32::try_from(time.tv_nsec).unwrap_or(0))
}
