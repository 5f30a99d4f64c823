//! Torture: a real cluster under load while processes are killed and paused, links are cut and disks fail. Then
//! everything heals, the cluster must serve, and the whole history is checked.
//!
//! A run is a sequence of rounds, each with a fresh cluster. The seed determines the faults and their timing but not
//! the scheduling of the processes, so it does not replay a round exactly.
//!
//! Each node has its own file system, which fills up or turns read-only. In every other round the links take 5 to
//! 20 ms, so that the faults find several blocks in flight. A process that exits without cause fails the round.

mod faults;
mod nemesis;

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use raftbank_ledger::{Engine, LEVEL_MAX};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use self::faults::Fault;
use self::nemesis::Nemesis;
use crate::cluster::Plan;
use crate::history::{self, Summary};
use crate::load::{Load, LoadPlan};
use crate::volume::own_mounts;

/// The bound on recovery after healing; far above what a busy machine needs.
const RECOVERY: Duration = Duration::from_secs(90);

/// The parameters of a run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The consensus engine.
    pub engine: Engine,
    /// No new round begins after this time.
    pub time: Duration,
    /// The duration of the faults in each round.
    pub round: Duration,
    /// The seed of the first round; each round takes the next one.
    pub seed: u64,
}

/// The results of a run.
#[derive(Clone, Debug, Default)]
pub struct TortureReport {
    /// Rounds, each with a cluster of its own.
    pub rounds: u64,
    /// How often each fault was injected.
    pub faults: BTreeMap<&'static str, u64>,
    /// Processes that were killed or exited because of a fault.
    pub exited: u64,
    /// The sum of the rounds' histories.
    pub summary: Summary,
    /// Longest time from the healing to 20 more acknowledged transfers.
    pub recovery_max: Duration,
    /// Kinds of faults that this machine does not allow, and why.
    pub skipped: Vec<String>,
}

impl fmt::Display for TortureReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sum = &self.summary;
        for skipped in &self.skipped {
            writeln!(f, "skipped: {skipped}")?;
        }
        for kind in Fault::ALL.map(Fault::name) {
            writeln!(f, "{:>10} {kind}", self.faults.get(kind).copied().unwrap_or(0))?;
        }
        writeln!(f, "{:>10} processes exited", self.exited)?;
        writeln!(f, "{:>10} ms: the longest time without service after healing", self.recovery_max.as_millis())?;
        writeln!(f, "{sum:?}\n{} rounds: every invariant held", self.rounds)
    }
}

/// Runs at least one round, and more until the time is up. A failure includes the round's seed and the logs. It must
/// run on one thread, because the disks are mounted in a namespace of that thread.
pub async fn run(options: Options) -> Result<TortureReport> {
    let begun = Instant::now();
    let mut report = TortureReport::default();
    let disks = match own_mounts() {
        Ok(()) => true,
        Err(error) => {
            report.skipped.push(format!("disks of their own: {error:#}"));
            false
        }
    };
    if let Some(obstacle) = nemesis::strace_obstacle() {
        report.skipped.push(format!("EIO at sync: {obstacle}"));
    }
    let mut seed = options.seed;
    while report.rounds == 0 || begun.elapsed() < options.time {
        let line = round(options.engine, seed, options.round, disks, &mut report)
            .await
            .with_context(|| format!("round with seed {seed}; again: torture --minutes 0 --seed {seed}"))?;
        println!("{:>6} s  seed {seed}: {line}", begun.elapsed().as_secs());
        report.rounds += 1;
        seed += 1;
    }
    Ok(report)
}

/// Runs one round on a fresh cluster.
async fn round(engine: Engine, seed: u64, time: Duration, disks: bool, report: &mut TortureReport) -> Result<String> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let nodes = if rng.random_bool(0.3) { 5 } else { 3 };
    let mut plan = Plan { engine, level: LEVEL_MAX, ..Plan::shipped(nodes).aging() };
    // Low balances, so that some transfers are refused.
    plan.balance = 20_000;
    let mut nemesis = Nemesis::new(plan, disks).await?;
    nemesis.cluster.leader().await?;
    let load = Load::start(&LoadPlan {
        clients: 8,
        seed,
        amount_max: 8_000,
        transactions: true,
        reads: 0.5,
        rest: Duration::from_millis(4),
        ..LoadPlan::new(&nemesis.cluster, format!("t{seed}"))
    });
    // On links that are slower than the disks, the faults find the leader with several blocks in flight.
    let latency_ms = if seed.is_multiple_of(2) { rng.random_range(5..=20) } else { 0 };
    nemesis.set_latency(latency_ms).await?;
    let ends = Instant::now() + time;
    let mut injected: BTreeMap<&'static str, u64> = BTreeMap::new();
    let weights = faults::weights(&mut rng, disks, nemesis::strace_obstacle().is_none());
    while Instant::now() < ends {
        for _ in 0..rng.random_range(1..=2) {
            let fault = faults::draw(&weights, &mut rng);
            let victim = nemesis.victim(&mut rng).await;
            if nemesis.inject(fault, victim, &mut rng).await? {
                *injected.entry(fault.name()).or_default() += 1;
            }
        }
        nemesis.watch(Duration::from_millis(rng.random_range(50..2_500))).await?;
        if rng.random_bool(0.5) {
            nemesis.heal_all().await?;
            nemesis.watch(Duration::from_millis(rng.random_range(0..1_500))).await?;
        }
    }
    nemesis.heal_all().await?;
    let healed = Instant::now();
    let goal = load.acknowledged() + 20;
    while load.acknowledged() < goal {
        nemesis.watch(Duration::from_millis(20)).await?;
        ensure!(
            healed.elapsed() < RECOVERY,
            "no service after everything healed\n{}{}",
            nemesis.thread_dump(),
            nemesis.cluster.logs()
        );
    }
    let recovery = healed.elapsed();
    let recorded = load.finish().await?;
    nemesis.all_up().await?;
    let summary = match history::check(&mut nemesis.cluster, &recorded).await {
        Ok(summary) => summary,
        Err(error) => bail!("{error:#}\n{}{}", nemesis.thread_dump(), nemesis.cluster.logs()),
    };
    for (fault, count) in &injected {
        *report.faults.entry(fault).or_default() += count;
    }
    report.exited += nemesis.exited;
    report.recovery_max = report.recovery_max.max(recovery);
    report.summary += summary;
    let faults: u64 = injected.values().sum();
    Ok(format!(
        "{nodes} nodes, links of {latency_ms} ms, {faults} faults, {} processes exited, {} blocks, {} acknowledged, {} \
         reads, {} unknown; service {} ms after healing",
        nemesis.exited,
        summary.blocks,
        summary.committed + summary.refused,
        summary.reads + summary.local_reads,
        summary.unknown,
        recovery.as_millis()
    ))
}
