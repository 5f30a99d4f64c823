//! `bankctl bench`: measures the throughput and latency of a running cluster.
//!
//! It opens and funds its own accounts, warms up for a second, then measures. Every counted request starts and ends
//! within the interval that throughput is computed from.

mod args;
mod generator;
mod pacer;
mod report;
mod sampler;
mod schedule;
mod setup;
mod stats;
mod workers;

use std::io::{IsTerminal, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::FailKind;
use raftbank_client::NodeClient;
use rustix::time::{ClockId, clock_gettime};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

pub use args::BenchArgs;

use self::generator::Template;
use self::report::{Measurement, announcement, progress};
use self::sampler::Sampler;
use self::stats::Stats;
use self::workers::{LoadPlan, Signals};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::note;

/// The exit code reflects the most severe outcome of any request.
pub async fn run(context: &mut Context, args: BenchArgs) -> Result<(), Failure> {
    if cfg!(debug_assertions) {
        note("warning: this is an unoptimised build, so the results will be far too slow. Use cargo build --release");
    }
    context.node.connect().await?;
    let socket = context.node.socket().await;
    let sockets = match &context.sockets[..] {
        given @ [_, ..] if !context.is_directory_named => given.to_vec(),
        _ => vec![socket],
    };
    let asset = setup::asset(&context.node).await?;
    let run = format!("{:016x}", rand::random::<u64>());
    let plan = Arc::new(LoadPlan {
        mode: args.mode,
        sockets,
        clients: args.clients,
        batch: args.batch,
        rate: args.rate,
        time: Duration::from_secs(args.seconds.into()),
        timeout: context.node.timeout(),
        by: context.by.clone(),
        sampler: Sampler::new(args.skew, args.accounts),
        template: Template::new(&run, asset),
    });
    // Fail on an unreachable node before anything is written.
    for socket in &plan.sockets {
        NodeClient::new(socket, plan.timeout).connect().await?;
    }
    note(&announcement(&args, &plan, &run, asset));
    confirm(&args)?;
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    let node = context.node.patient();
    tokio::select! {
        done = setup::run(&node, args.accounts, asset) => done?,
        _ = &mut interrupted => {
            let message = "interrupted during account setup; nothing was measured";
            return Err(Failure::new(FailKind::NotExecuted, "interrupted", message).hint("run it again to resume the setup"));
        }
    }
    let measured = measure(&plan, interrupted).await?;
    context.out.result(measured.json(&args, &plan, &run), || measured.text(&args, &plan));
    measured.stats.result()
}

/// Asks for confirmation, on a terminal only.
fn confirm(args: &BenchArgs) -> Result<(), Failure> {
    if args.yes || !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return Ok(());
    }
    let mut answer = String::new();
    let asked =
        write!(std::io::stderr(), "Start the benchmark? [y/N] ").and_then(|()| std::io::stdin().read_line(&mut answer));
    if asked.is_ok() && ["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()) {
        return Ok(());
    }
    Err(Failure::new(FailKind::NotExecuted, "not_confirmed", "cancelled; nothing was written")
        .hint("--yes skips this prompt"))
}

/// Runs the workers and merges their statistics once a second.
async fn measure(
    plan: &Arc<LoadPlan>,
    mut interrupted: std::pin::Pin<&mut impl Future<Output = std::io::Result<()>>>,
) -> Result<Measurement, Failure> {
    let threads = plan.threads();
    let (warm_sender, mut warm) = mpsc::channel(threads);
    let (begin_sender, begin) = watch::channel(None);
    let mut tasks = JoinSet::new();
    let mut worker_stats = Vec::new();
    for index in 0..threads {
        let stats = Arc::new(Mutex::new(Stats::default()));
        worker_stats.push(Arc::clone(&stats));
        let plan = Arc::clone(plan);
        let signals = Signals { warm: warm_sender.clone(), begin: begin.clone() };
        tasks.spawn_blocking(move || workers::run(plan, index, stats, signals));
    }
    drop(warm_sender);
    let mut measured =
        Measurement { stats: Stats::default(), time: Duration::ZERO, cpu: Duration::ZERO, interrupted: false };
    for _ in 0..threads {
        tokio::select! {
            Some(()) = warm.recv() => {}
            // A worker that exits during the warm-up has failed.
            Some(ended) = tasks.join_next() => joined(ended)?,
            _ = &mut interrupted => {
                measured.interrupted = true;
                return Ok(measured);
            }
        }
    }
    let begun = Instant::now();
    let cpu = cpu();
    begin_sender.send_replace(Some(begun));
    let mut second = Stats::default();
    let mut spare = Stats::default();
    let mut ticks = tokio::time::interval_at((begun + Duration::from_secs(1)).into(), Duration::from_secs(1));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut last_report = begun;
    let show = std::io::stderr().is_terminal();
    let mut running = threads;
    while running > 0 {
        let tick = tokio::select! {
            Some(ended) = tasks.join_next() => {
                joined(ended)?;
                running -= 1;
                false
            }
            _ = ticks.tick() => true,
            _ = &mut interrupted => {
                measured.interrupted = true;
                running = 0;
                false
            }
        };
        if !tick && running > 0 {
            continue;
        }
        let now = Instant::now();
        measured.time = now - begun;
        measured.cpu = self::cpu().saturating_sub(cpu);
        second.clear();
        for stats in &worker_stats {
            std::mem::swap(&mut *stats.lock().unwrap_or_else(PoisonError::into_inner), &mut spare);
            second.add(&spare);
            spare.clear();
        }
        measured.stats.add(&second);
        if tick && show {
            note(&progress(now - begun, &second, measured.stats.errors(), now - last_report));
        }
        last_report = now;
    }
    if !measured.interrupted {
        // At a low rate, the last response may arrive well before the end of the interval.
        measured.time = measured.time.max(plan.time);
    }
    Ok(measured)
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
