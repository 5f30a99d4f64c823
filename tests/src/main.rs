//! The longer suites, each a command: `cargo run --release -p raftbank-tests -- sim --help`.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::{Args, Parser, Subcommand};
use raftbank_ledger::Engine;
use raftbank_planted::Bug;
use raftbank_tests::damage::{pool, run as damage};
use raftbank_tests::http_load::{self, Load};
use raftbank_tests::kernel::{Counts, Failure, Simulation, run_seed, run_seeds};
use raftbank_tests::{consensus_sim, fill, mutants, powercut, proofs, sim, torture, vectors};

/// The longer suites of raftbank. Exit code 0: every rule held.
#[derive(Debug, Parser)]
struct Arguments {
    #[command(subcommand)]
    suite: Suite,
}

#[derive(Debug, Subcommand)]
enum Suite {
    /// Simulate whole banks of the shipping code under faults that each seed decides
    #[command(after_help = "Examples:\n  sim --seeds 20000\n  sim --seeds 1 --first 2386 --trace")]
    Sim(SimArgs),
    /// Plant bugs that real systems shipped, one at a time, and see whether our own tests catch each
    Mutants {
        /// Only these bugs
        #[arg(long, value_name = "NAME", num_args = 1..)]
        only: Vec<String>,
        /// Most seeds that a simulator looks at; the rarest two bugs need some 25,000 and 35,000
        #[arg(long, default_value_t = 60_000)]
        seeds: u64,
        /// List the mutants and the tests expected to catch each
        #[arg(long)]
        list: bool,
    },
    /// Torture real clusters and judge what their clients were told; disks need root, failing system calls strace
    #[command(after_help = "Examples:\n  torture --minutes 120\n  torture --minutes 0 --seed 17    (one round)")]
    Torture {
        /// What the nodes agree by: raft or paxos
        #[arg(long, default_value_t)]
        engine: Engine,
        /// No new round begins after so many minutes; at least one round runs
        #[arg(long, default_value_t = 5)]
        minutes: u64,
        /// Of the first round; each round has the next one
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// How long faults go on in a round, in seconds
        #[arg(long, default_value_t = 45)]
        round_seconds: u64,
    },
    /// Damage a stopped node's files; each damage must be refused with advice, or be without effect
    #[command(
        after_help = "Examples:\n  damage --count 10000\n  damage --seed 7 --first 123 --count 1 --templates DIR"
    )]
    Damage(DamageArgs),
    /// Cut the power of a running bank's disks under load; needs root and loop devices
    Powercut {
        /// What the nodes agree by: raft or paxos
        #[arg(long, default_value_t)]
        engine: Engine,
        /// How often
        #[arg(long, default_value_t = 20)]
        cuts: u32,
        /// Nodes that do not sync: then something must be lost
        #[arg(long)]
        without_sync: bool,
        /// Chooses nodes, moments and transfers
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
    /// Pay over HTTP, and print what `bankctl bench` prints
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
        /// Transfers of a request
        #[arg(long, default_value_t = 1)]
        batch: usize,
        /// Open loop: so many requests per second, regardless of latency
        #[arg(long)]
        rate: Option<NonZeroU32>,
    },
    /// Measure trees, proofs, signatures and verification
    Proofs,
    /// Write the published test vectors anew
    Vectors {
        #[arg(default_value = "tests/vectors")]
        dir: PathBuf,
    },
}

#[derive(Clone, Copy, Debug, Args)]
struct SimArgs {
    /// What the members agree by: raft or paxos
    #[arg(long, default_value_t)]
    engine: Engine,
    /// How many seeds to run
    #[arg(long, default_value_t = 1000)]
    seeds: u64,
    /// The first of them
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Print what happened in a seed that fails, event by event; with one seed, always
    #[arg(long)]
    trace: bool,
    /// Consensus alone: finer faults, no ledger and no clients of a bank
    #[arg(long)]
    consensus: bool,
}

#[derive(Debug, Args)]
struct DamageArgs {
    /// How many damages
    #[arg(long, default_value_t = 1000)]
    count: u64,
    /// Chooses them
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of the first
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Undamaged folders to begin with; made there if there are none. The same damage needs the same folders
    #[arg(long, value_name = "DIR")]
    templates: Option<PathBuf>,
    /// Every so many-th damage is put before the real programs
    #[arg(long, default_value_t = 50)]
    real_every: u64,
    /// So many damaged nodes are brought back in a bank of three; if not given, one of 50
    #[arg(long)]
    banks: Option<u64>,
    /// Judge what standard input names
    #[arg(long, hide = true, value_name = "WORK", requires = "templates")]
    worker: Option<PathBuf>,
}

// On one thread: the disks of some suites are mounted for that thread alone.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<ExitCode> {
    let held = match Arguments::parse().suite {
        Suite::Sim(arguments) if arguments.consensus => simulate::<consensus_sim::World>(arguments, false),
        Suite::Sim(arguments) => simulate::<sim::World>(arguments, true),
        Suite::Mutants { only, seeds, list } => plant(&only, seeds, list)?,
        Suite::Torture { engine, minutes, seed, round_seconds } => {
            let (time, round) = (Duration::from_secs(60 * minutes), Duration::from_secs(round_seconds));
            print!("{}", torture::run(torture::Options { engine, time, round, seed }).await?);
            true
        }
        Suite::Damage(arguments) => damaged(arguments).await?,
        Suite::Powercut { engine, cuts, without_sync, seed } => {
            if let Some(obstacle) = powercut::obstacle() {
                eprintln!("power cannot be cut on this machine: {obstacle}");
                return Ok(ExitCode::from(2));
            }
            println!("seed {seed}");
            let report = powercut::run(powercut::Options { engine, cuts, seed, without_sync }).await?;
            println!("{report:?}");
            report.lost.is_some() == without_sync
        }
        Suite::Fill { dir, options } => {
            let begun = Instant::now();
            let progress = |done: u64| {
                if done.is_multiple_of(500_000) {
                    eprintln!("{done} of {} transfers in {:.0?}", options.transfers, begun.elapsed());
                }
            };
            println!("{}", serde_json::to_string(&fill::fill(&dir, options, progress)?)?);
            true
        }
        Suite::Holds { socket, count, accounts } => {
            fill::holds::run(socket, count, accounts).await?;
            true
        }
        Suite::Orders { socket, count, accounts } => {
            fill::orders::run(socket, count, accounts).await?;
            true
        }
        Suite::Http { address, token, clients, seconds, batch, rate } => {
            println!("{}", http_load::run(Load { address, token, clients, seconds, batch, rate }).await?);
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
    Ok(if held { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Runs the seeds, and prints what happened. `all`: a long run must have seen everything at least once.
fn simulate<S: Simulation>(SimArgs { engine, seeds, first, trace, .. }: SimArgs, all: bool) -> bool {
    // A failed assertion is reported with its seed; the default hook would print it without.
    std::panic::set_hook(Box::new(|_| {}));
    let begun = Instant::now();
    let ended = if seeds == 1 {
        run_seed::<S>(engine, first, trace).map(|run| {
            run.trace.iter().for_each(|line| println!("{line}"));
            println!("seed {first}: trace hash {:016x}", run.trace_hash);
            run.counts
        })
    } else {
        run_seeds::<S>(engine, first, seeds)
    };
    let counts = match ended {
        Ok(counts) => counts,
        Err(failure) => {
            let again = if trace && seeds > 1 { run_seed::<S>(engine, failure.seed, true).err() } else { None };
            let Failure { trace, .. } = again.as_ref().unwrap_or(&failure);
            trace.iter().for_each(|line| println!("{line}"));
            println!("FAILED {failure}");
            return false;
        }
    };
    for (name, count) in counts.all() {
        println!("{count:>12} {name}");
    }
    println!("{:>12} ms: the longest recovery after all faults had ended", counts.recovery_ms_max());
    println!("{seeds} seeds from {first} in {:.1} s: every rule held", begun.elapsed().as_secs_f64());
    let missing = counts.missing();
    if all && seeds >= 1_000 && !missing.is_empty() {
        println!("FAILED: this run never saw: {}", missing.join(", "));
        return false;
    }
    true
}

fn plant(only: &[String], seeds: u64, list: bool) -> Result<bool> {
    if list {
        for bug in Bug::ALL {
            let hunters: Vec<_> = mutants::hunters(bug).iter().map(|hunter| hunter.name()).collect();
            println!("{:<26} {} [{}]", bug.name(), bug.describe(), hunters.join(", "));
        }
        return Ok(true);
    }
    let find = |name: &String| Bug::find(name).with_context(|| format!("no bug is called {name}"));
    let bugs: Vec<Bug> = only.iter().map(find).collect::<Result<_>>()?;
    mutants::run(if bugs.is_empty() { &Bug::ALL } else { &bugs }, seeds)
}

async fn damaged(arguments: DamageArgs) -> Result<bool> {
    let DamageArgs { count, seed, first, templates, real_every, banks, worker } = arguments;
    if let (Some(work), Some(templates)) = (&worker, &templates) {
        pool::serve(templates, seed, work)?;
        return Ok(true);
    }
    ensure!(count > 0, "--count must be 1 or more");
    println!("seed {seed}");
    // As thorough as the rest: all rows with 1,000 damages. A replay of one damage is about that one only.
    let rows_every = if count > 1 { 1_000_u64.div_ceil(count) as usize } else { 0 };
    let banks = banks.unwrap_or(count.div_ceil(50));
    let program = std::env::current_exe()?;
    let options = damage::Options { count, seed, first, templates, program, real_every, banks, rows_every };
    let report = damage::run(&options).await?;
    print!("{}", report.told());
    for failure in &report.failures {
        println!("FAILED {failure}");
    }
    println!("{count} damages, {} did not hold", report.failures.len());
    Ok(report.failures.is_empty())
}
