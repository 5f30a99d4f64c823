//! Load workers. Each is a thread with its own runtime, connections and clients, so that no cross-thread handoff
//! distorts the measurement.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::{ApiError, FailKind, Many};
use raftbank_client::NodeClient;
use rand::SeedableRng;
use rand::rngs::StdRng;

use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::args::Mode;
use super::generator::{Generator, Template, name};
use super::pacer::Pacer;
use super::sampler::Sampler;
use super::schedule::Schedule;
use super::stats::{RequestOutcome, Stats};
use crate::failure::Failure;

const THREADS_MAX: usize = 8;
/// Clients per connection, exceeded only to stay within `CONNECTIONS_MAX`.
const CLIENTS_PER_CONNECTION: usize = 64;
/// Connections per socket. A node accepts 512 in total, and other clients need some.
const CONNECTIONS_MAX: usize = 64;
pub const WARM_UP: Duration = Duration::from_secs(1);

/// The load, shared by all workers.
#[derive(Clone, Debug)]
pub struct LoadPlan {
    pub mode: Mode,
    pub sockets: Vec<PathBuf>,
    /// Total over all workers.
    pub clients: u32,
    /// Transfers per batch.
    pub batch: u32,
    /// Requests per second in an open loop; `None` for a closed loop.
    pub rate: Option<f64>,
    /// Length of the measurement.
    pub time: Duration,
    /// The request timeout. In an open loop, also how overdue a request may be before it is dropped.
    pub timeout: Duration,
    /// The author to record instead of the user.
    pub by: Option<String>,
    pub sampler: Sampler,
    pub template: Template,
}

impl LoadPlan {
    pub fn threads(&self) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        cores.min(THREADS_MAX).min(self.clients as usize)
    }

    /// The client numbers assigned to worker `index`.
    fn clients_of(&self, index: usize) -> impl Iterator<Item = usize> {
        (index..self.clients as usize).step_by(self.threads())
    }

    /// The socket and client count of each connection that worker `index` opens.
    fn connections_of(&self, index: usize) -> Vec<(PathBuf, usize)> {
        let sockets = self.sockets.len();
        let mut clients = vec![0; sockets];
        // Round-robin over workers first, then over sockets.
        for client in self.clients_of(index) {
            clients[(client / self.threads() + index) % sockets] += 1;
        }
        let most = (CONNECTIONS_MAX / self.threads()).max(1);
        let mut connections = Vec::new();
        for (socket, clients) in self.sockets.iter().zip(clients) {
            // Batches are large enough to cause head-of-line blocking on a shared connection.
            let each = if self.mode == Mode::Batch { 1 } else { CLIENTS_PER_CONNECTION };
            let count = usize::div_ceil(clients, each).min(most);
            connections
                .extend((0..count).map(|connection| (socket.clone(), (clients + count - 1 - connection) / count)));
        }
        connections
    }

    /// Total over all workers.
    pub fn connections(&self) -> usize {
        (0..self.threads()).map(|index| self.connections_of(index).len()).sum()
    }
}

/// State shared by the clients of one thread.
struct Worker {
    plan: Arc<LoadPlan>,
    index: usize,
    generator: Mutex<Generator>,
    stats: Arc<Mutex<Stats>>,
    /// False during the warm-up.
    counting: AtomicBool,
}

/// Starts the measurement on all workers at the same instant.
#[derive(Clone, Debug)]
pub struct Signals {
    /// The worker has connected and finished its warm-up.
    pub warm: mpsc::Sender<()>,
    /// The start time of the measurement, once known.
    pub begin: watch::Receiver<Option<Instant>>,
}

/// Runs one worker through warm-up and measurement.
pub fn run(plan: Arc<LoadPlan>, index: usize, stats: Arc<Mutex<Stats>>, mut signals: Signals) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::internal(format!("cannot start the async runtime: {error}")))?;
    runtime.block_on(async move {
        let connection = |(socket, clients): (PathBuf, usize)| {
            let client = NodeClient::new(socket, plan.timeout).patient();
            (plan.by.as_ref().map_or(client.clone(), |by| client.on_behalf_of(by)), clients)
        };
        let connections: Vec<(NodeClient, usize)> = plan.connections_of(index).into_iter().map(connection).collect();
        let generator = Mutex::new(Generator::new(plan.sampler, StdRng::from_rng(&mut rand::rng()), index));
        let worker = Arc::new(Worker { plan, index, generator, stats, counting: AtomicBool::new(false) });
        phase(&worker, &connections, Instant::now(), WARM_UP).await?;
        worker.counting.store(true, Ordering::Relaxed);
        // The coordinator may have been interrupted.
        let _ = signals.warm.send(()).await;
        let begin = signals.begin.wait_for(Option::is_some).await.ok().and_then(|begin| *begin);
        let Some(begin) = begin else { return Ok(()) };
        phase(&worker, &connections, begin, worker.plan.time).await
    })
}

/// Runs all clients for `time`, then waits for the requests in flight.
async fn phase(
    worker: &Arc<Worker>,
    connections: &[(NodeClient, usize)],
    begin: Instant,
    time: Duration,
) -> Result<(), Failure> {
    let plan = &worker.plan;
    let pacer = match plan.rate {
        None => None,
        Some(rate) => {
            let schedule = Schedule::new(rate, worker.index, plan.threads(), time, plan.timeout);
            Some(Arc::new(Pacer::new(schedule, begin)?))
        }
    };
    let mut clients = JoinSet::new();
    for (connection, count) in connections {
        for _ in 0..*count {
            let worker = Arc::clone(worker);
            let connection = connection.clone();
            match &pacer {
                None => clients.spawn(closed_loop(worker, connection, begin + time)),
                Some(pacer) => clients.spawn(open_loop(worker, connection, Arc::clone(pacer))),
            };
        }
    }
    while let Some(ended) = clients.join_next().await {
        ended.unwrap_or_else(|error| Err(Failure::internal(format!("a benchmark client failed: {error}"))))?;
    }
    Ok(())
}

/// Sends the next request as soon as the previous one completes.
async fn closed_loop(worker: Arc<Worker>, connection: NodeClient, end: Instant) -> Result<(), Failure> {
    loop {
        let begun = Instant::now();
        if begun >= end {
            return Ok(());
        }
        worker.request(&connection, begun).await;
    }
}

/// Sends requests when the schedule says so.
async fn open_loop(worker: Arc<Worker>, connection: NodeClient, pacer: Arc<Pacer>) -> Result<(), Failure> {
    loop {
        let (late, due) = pacer.next().await?;
        worker.count(|stats| stats.late(late));
        let Some(due) = due else { return Ok(()) };
        worker.request(&connection, due).await;
    }
}

/// Sends one batch, as concurrent frames if it is too large for one. Returns whether every transfer has an outcome.
async fn send(worker: &Arc<Worker>, connection: &NodeClient) -> bool {
    let mut frames = JoinSet::new();
    let mut left = worker.plan.batch as usize;
    while left > 0 {
        let many = worker.many(left);
        left -= many.len();
        let worker = Arc::clone(worker);
        let connection = connection.clone();
        frames.spawn(async move { frame(&worker, &connection, many).await });
    }
    frames.join_all().await.into_iter().all(|complete| complete)
}

/// Sends one frame. Returns whether every transfer has an outcome.
async fn frame(worker: &Worker, connection: &NodeClient, many: Many) -> bool {
    let transfers = many.len();
    match connection.write_many(many).await {
        Ok(results) => {
            let failed = |error: &ApiError| error.kind != FailKind::Refused;
            let complete = !results.iter().any(|result| result.as_ref().is_err_and(failed));
            worker.count(|stats| {
                for result in results {
                    stats.record(RequestOutcome::of(result));
                }
            });
            complete
        }
        Err(error) => {
            let outcome = RequestOutcome::from(error);
            worker.count(|stats| {
                for _ in 0..transfers {
                    stats.record(outcome.clone());
                }
            });
            false
        }
    }
}

impl Worker {
    /// Sends one request, measuring its latency from `due`.
    async fn request(self: &Arc<Self>, connection: &NodeClient, due: Instant) {
        if self.plan.mode == Mode::Batch {
            let complete = send(self, connection).await;
            return self.count(|stats| if complete { stats.completed(due.elapsed()) } else { stats.incomplete() });
        }
        let outcome = match self.plan.mode {
            Mode::Read => {
                let account = name(self.generator().read().from);
                connection.balance(account, false).await.map_or_else(RequestOutcome::from, |_| RequestOutcome::Done)
            }
            Mode::Single | Mode::Batch => {
                let item = self.generator().transfer();
                RequestOutcome::of(connection.write_encoded(self.plan.template.transfer(item)).await)
            }
        };
        let latency = due.elapsed();
        self.count(|stats| {
            if matches!(outcome, RequestOutcome::Failed(..)) {
                stats.incomplete()
            } else {
                stats.completed(latency)
            }
            stats.record(outcome);
        });
    }

    /// Builds the next frame, with at most `transfers` transfers.
    fn many(&self, transfers: usize) -> Many {
        let mut many = Many::default();
        let mut generator = self.generator();
        for _ in 0..transfers {
            // A transfer that does not fit is discarded with its id; the next frame generates a replacement.
            if !many.push(&self.plan.template.transfer(generator.transfer())) {
                break;
            }
        }
        many
    }

    /// Updates the statistics, except during the warm-up.
    fn count(&self, change: impl FnOnce(&mut Stats)) {
        if self.counting.load(Ordering::Relaxed) {
            change(&mut self.stats.lock().unwrap_or_else(PoisonError::into_inner));
        }
    }

    fn generator(&self) -> MutexGuard<'_, Generator> {
        self.generator.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::super::args::Skew;
    use super::*;

    fn plan(mode: Mode, clients: u32, sockets: usize) -> LoadPlan {
        LoadPlan {
            mode,
            sockets: (0..sockets).map(|number| PathBuf::from(format!("n{number}"))).collect(),
            clients,
            batch: 10,
            rate: None,
            time: Duration::from_secs(1),
            timeout: Duration::from_secs(1),
            by: None,
            sampler: Sampler::new(Skew::Uniform, 2),
            template: Template::new("0", raftbank_ledger::Asset::NONE),
        }
    }

    #[test]
    fn clients_are_spread_evenly_over_connections_and_sockets() {
        for mode in [Mode::Single, Mode::Batch] {
            for (clients, sockets) in [(1, 1), (1, 3), (2, 3), (5, 2), (64, 3), (1_000, 1), (10_000, 3)] {
                let plan = plan(mode, clients, sockets);
                let connections: Vec<_> = (0..plan.threads()).flat_map(|index| plan.connections_of(index)).collect();
                assert!(connections.iter().all(|(_, clients)| *clients > 0), "{connections:?}");
                assert_eq!(connections.iter().map(|(_, clients)| clients).sum::<usize>(), clients as usize);
                for socket in &plan.sockets {
                    let mine: Vec<_> = connections.iter().filter(|(path, _)| path == socket).collect();
                    assert!(mine.len() <= CONNECTIONS_MAX, "{mine:?}");
                    let share = mine.iter().map(|(_, count)| count).sum::<usize>();
                    let clients = clients as usize;
                    let slack = plan.threads();
                    assert!((clients / sockets).abs_diff(share) <= slack, "{clients} {sockets}: {connections:?}");
                }
            }
        }
    }
}
