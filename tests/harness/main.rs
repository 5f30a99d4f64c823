//! The long suites, each a subcommand: `cargo run --release -p raftbank-tests -- sim --help`.

use std::num::{NonZeroU32, NonZeroU64};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::{Args, Parser, Subcommand};
use raftbank_ledger::Engine;
use raftbank_mutants::Mutant;
use raftbank_tests::damage::{pool, run as damage};
use raftbank_tests::http_load::{self, HttpLoad};
use raftbank_tests::simulators::kernel::{Counts, Simulation, Summary, run_seed, run_seeds};
use raftbank_tests::{fill, mutants, powercut, proofs, simulators, torture, vectors};

/// The interval between a simulator's progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The long test suites of raftbank. Exit code 0 means that every invariant held.
#[derive(Debug, Parser)]
struct Arguments {
    #[command(subcommand)]
    suite: Suite,
}

#[derive(Debug, Subcommand)]
enum Suite {
    /// Simulate whole clusters of the shipped code under seeded faults
    #[command(after_help = "Examples:\n  sim --seeds 20000\n  sim --seeds 1 --first 2386 --trace")]
    Sim(SimArgs),
    /// Enable one mutant at a time, and check that the tests kill each
    Mutants {
        /// Only these mutants
        #[arg(long, value_name = "NAME", num_args = 1..)]
        only: Vec<String>,
        /// The limit on seeds per simulator
        #[arg(long, default_value_t = 2_000)]
        seeds: u64,
        /// List the mutants and the tests expected to catch each
        #[arg(long)]
        list: bool,
    },
    /// Run real clusters under random faults and check their histories; disk faults need root, syscall faults strace
    #[command(after_help = "Examples:\n  torture --minutes 120\n  torture --minutes 0 --seed 17    (one round)")]
    Torture {
        /// The consensus engine: raft or paxos
        #[arg(long, default_value_t)]
        engine: Engine,
        /// Start no new round after this many minutes; at least one round runs
        #[arg(long, default_value_t = 5)]
        minutes: u64,
        /// The seed of the first round; each round takes the next one
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// The duration of the faults in a round
        #[arg(long, default_value_t = 45)]
        round_seconds: u64,
    },
    /// Corrupt a stopped node's files; each corruption must be refused with advice, or be harmless
    #[command(
        after_help = "Examples:\n  damage --count 10000\n  damage --seed 7 --first 123 --count 1 --templates DIR"
    )]
    Damage(DamageArgs),
    /// Cut the power of a cluster's disks under load; needs root and loop devices
    Powercut {
        /// The consensus engine: raft or paxos
        #[arg(long, default_value_t)]
        engine: Engine,
        /// The number of power cuts
        #[arg(long, default_value_t = 20)]
        cuts: u32,
        /// Disable fsync in the nodes, and expect data loss
        #[arg(long)]
        without_sync: bool,
        /// Determines nodes, timing and transfers
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Write a one-node ledger of any size offline, for `bankctl dev up --dir`
    Fill {
        dir: PathBuf,
        #[command(flatten)]
        options: fill::Options,
    },
    /// Place and post holds in batches, between the accounts that `bankctl bench` has opened
    Holds {
        /// A node's socket
        socket: PathBuf,
        /// Holds per batch; 4,000 by default
        #[arg(long)]
        batch: Option<NonZeroU64>,
        /// Number of holds
        #[arg(long)]
        count: u64,
        /// Number of accounts
        #[arg(long, default_value_t = 10_000)]
        accounts: u64,
    },
    /// Write transfers with metadata in batches, between the accounts that `bankctl bench` has opened
    Orders {
        /// A node's socket
        socket: PathBuf,
        /// Number of transfers
        #[arg(long)]
        count: u64,
        /// Number of accounts
        #[arg(long, default_value_t = 10_000)]
        accounts: u64,
    },
    /// Send transfers over HTTP, and report as `bankctl bench` does
    #[command(after_help = "Example:\n  http 127.0.0.1:8645 TOKEN --clients 64")]
    Http {
        /// Host and port of a gateway
        address: String,
        /// A token that may pay from all accounts
        token: String,
        #[arg(long, default_value_t = 64)]
        clients: usize,
        #[arg(long, default_value_t = 5)]
        seconds: u64,
        /// Transfers per request
        #[arg(long, default_value_t = 1)]
        batch: usize,
        /// Open loop: this many requests per second, regardless of latency
        #[arg(long)]
        rate: Option<NonZeroU32>,
    },
    /// Measure trees, proofs, signatures and verification
    Proofs,
    /// Regenerate the published test vectors
    Vectors {
        #[arg(default_value = "tests/vectors")]
        dir: PathBuf,
    },
}

#[derive(Clone, Copy, Debug, Args)]
struct SimArgs {
    /// The consensus engine: raft or paxos
    #[arg(long, default_value_t)]
    engine: Engine,
    /// How many seeds to run
    #[arg(long, default_value_t = 1000)]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Print the trace of the first failing seed; with a single seed, always
    #[arg(long)]
    trace: bool,
    /// Simulate consensus alone, with finer faults and no ledger
    #[arg(long)]
    consensus: bool,
}

#[derive(Debug, Args)]
struct DamageArgs {
    /// The number of corruptions
    #[arg(long, default_value_t = 1000)]
    count: u64,
    /// Determines the corruptions
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of the first corruption
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// The intact data directories, created there if missing. A replay needs the same ones
    #[arg(long, value_name = "DIR")]
    templates: Option<PathBuf>,
    /// Every n-th corruption also goes through the real programs
    #[arg(long, default_value_t = 50)]
    real_every: u64,
    /// How many corrupted nodes are recovered in a cluster of three [default: one in 50]
    #[arg(long)]
    clusters: Option<u64>,
    /// Classify the corruptions whose numbers arrive on standard input
    #[arg(long, hide = true, value_name = "WORK", requires = "templates")]
    worker: Option<PathBuf>,
}

// Single-threaded, because some suites mount their disks in a namespace of this thread.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<ExitCode> {
    let passed = match Arguments::parse().suite {
        Suite::Sim(arguments) if arguments.consensus => simulate::<simulators::consensus::World>(arguments, false),
        Suite::Sim(arguments) => simulate::<simulators::cluster::World>(arguments, true),
        Suite::Mutants { only, seeds, list } => run_mutants(&only, seeds, list)?,
        Suite::Torture { engine, minutes, seed, round_seconds } => {
            let time = Duration::from_secs(60 * minutes);
            let round = Duration::from_secs(round_seconds);
            print!("{}", torture::run(torture::Options { engine, time, round, seed }).await?);
            true
        }
        Suite::Damage(arguments) => run_damage(arguments).await?,
        Suite::Powercut { engine, cuts, without_sync, seed } => {
            if let Some(obstacle) = powercut::obstacle() {
                eprintln!("power cannot be cut on this machine: {obstacle}");
                return Ok(ExitCode::from(2));
            }
            println!("seed {seed}");
            let report =
                powercut::run(powercut::Options { engine, cuts, seed, without_sync, during_zeros: false }).await?;
            println!("{report:?}");
            report.lost.is_some() == without_sync
        }
        Suite::Fill { dir, options } => {
            let begun = Instant::now();
            let progress = |done: u64| {
                if done.is_multiple_of(500_000) {
                    eprintln!("{done} of {} payments in {:.0?}", options.payments, begun.elapsed());
                }
            };
            println!("{}", serde_json::to_string(&fill::fill(&dir, options, progress)?)?);
            true
        }
        Suite::Holds { socket, batch, count, accounts } => {
            fill::holds::run(socket, count, accounts, batch).await?;
            true
        }
        Suite::Orders { socket, count, accounts } => {
            fill::orders::run(socket, count, accounts).await?;
            true
        }
        Suite::Http { address, token, clients, seconds, batch, rate } => {
            println!("{}", http_load::run(HttpLoad { address, token, clients, seconds, batch, rate }).await?);
            true
        }
        Suite::Proofs => {
            proofs::measure()?;
            true
        }
        Suite::Vectors { dir } => {
            std::fs::create_dir_all(&dir)?;
            for file in vectors::files()? {
                std::fs::write(dir.join(&file.name), &file.text).with_context(|| file.name.clone())?;
            }
            std::fs::write(dir.join("manifest.json"), vectors::manifest()?)?;
            true
        }
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs the seeds and prints the counters. With `all`, a long run must cover every kind of event.
fn simulate<S: Simulation>(SimArgs { engine, seeds, first, trace, .. }: SimArgs, all: bool) -> bool {
    // A failed assertion is reported with its seed; the default hook would print it without.
    std::panic::set_hook(Box::new(|_| {}));
    let begun = Instant::now();
    let Summary { counts, failures, .. } = run_with_progress::<S>(engine, first, seeds);
    let traced = if seeds == 1 { Some(first) } else { failures.first().map(|failure| failure.seed) };
    match traced.filter(|_| trace || seeds == 1).map(|seed| run_seed::<S>(engine, seed, trace)) {
        Some(Ok(run)) => {
            for line in &run.trace {
                println!("{line}");
            }
            println!("seed {first}: trace hash {:016x}", run.trace_hash);
        }
        Some(Err(failure)) => {
            for line in &failure.trace {
                println!("{line}");
            }
        }
        None => {}
    }
    if !failures.is_empty() {
        for failure in &failures {
            println!("FAILED {failure}");
        }
        let failed: Vec<_> = failures.iter().map(|failure| failure.seed.to_string()).collect();
        println!("FAILED: {} --engine {engine}: {} of {seeds} seeds: {}", S::NAME, failed.len(), failed.join(" "));
        return false;
    }
    for (name, count) in counts.all() {
        println!("{count:>12} {name}");
    }
    println!("{:>12} ms: the longest recovery after all faults had ended", counts.recovery_ms_max());
    println!("{seeds} seeds from {first} in {:.1} s: every invariant held", begun.elapsed().as_secs_f64());
    let missing = counts.missing();
    if all && seeds >= 1_000 && !missing.is_empty() {
        println!("FAILED: this run never saw: {}", missing.join(", "));
        return false;
    }
    true
}

/// Reports on standard error how far the run is, and each failing seed at once, in case the run is interrupted.
fn run_with_progress<S: Simulation>(engine: Engine, first: u64, seeds: u64) -> Summary<S::Counts> {
    let begun = Instant::now();
    let mut reported = begun;
    let mut failed = 0;
    run_seeds::<S>(engine, first, seeds, |summary| {
        for failure in &summary.failures[failed..] {
            eprintln!("{} --engine {engine}: seed {} fails", S::NAME, failure.seed);
        }
        failed = summary.failures.len();
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            let seconds = begun.elapsed().as_secs();
            eprintln!(
                "{} --engine {engine}: {} of {seeds} seeds in {seconds} s, {failed} failed",
                S::NAME,
                summary.seeds
            );
        }
    })
}

fn run_mutants(only: &[String], seeds: u64, list: bool) -> Result<bool> {
    if list {
        for mutant in Mutant::ALL {
            let suites: Vec<_> = mutants::suites(mutant).iter().map(|suite| suite.name()).collect();
            println!("{:<31} {} [{}]", mutant.name(), mutant.describe(), suites.join(", "));
        }
        return Ok(true);
    }
    let find = |name: &String| Mutant::find(name).with_context(|| format!("no mutant is called {name}"));
    let chosen: Vec<Mutant> = only.iter().map(find).collect::<Result<_>>()?;
    mutants::run(if chosen.is_empty() { &Mutant::ALL } else { &chosen }, seeds)
}

async fn run_damage(arguments: DamageArgs) -> Result<bool> {
    let DamageArgs { count, seed, first, templates, real_every, clusters, worker } = arguments;
    if let (Some(work), Some(templates)) = (&worker, &templates) {
        pool::serve(templates, seed, work)?;
        return Ok(true);
    }
    ensure!(count > 0, "--count must be 1 or more");
    println!("seed {seed}");
    // Scale the targeted corruptions: all rows at 1,000 corruptions, and none when replaying one.
    let rows_every = if count > 1 { 1_000_u64.div_ceil(count) as usize } else { 0 };
    let clusters = clusters.unwrap_or(count.div_ceil(50));
    let program = std::env::current_exe()?;
    let options = damage::DamageOptions { count, seed, first, templates, program, real_every, clusters, rows_every };
    let report = damage::run(&options).await?;
    print!("{}", report.render());
    for failure in &report.failures {
        println!("FAILED {failure}");
    }
    println!("{count} corruptions, {} failed", report.failures.len());
    Ok(report.failures.is_empty())
}
