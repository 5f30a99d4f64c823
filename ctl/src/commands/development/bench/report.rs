//! The output of `bankctl bench`.

use std::fmt::Write;
use std::time::Duration;

use raftbank_client::words;
use raftbank_ledger::Asset;
use serde_json::{Value, json};

use super::args::{BenchArgs, Mode, value_name};
use super::generator::name;
use super::setup::CREDIT;
use super::stats::{LATE, Stats};
use super::workers::{LoadPlan, WARM_UP};

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// Merged over all workers.
    pub stats: Stats,
    /// From the start to the last response.
    pub time: Duration,
    /// CPU time of this process over the same interval.
    pub cpu: Duration,
    /// Stopped by Ctrl-C.
    pub interrupted: bool,
}

/// Describes what the run will write, for the user to confirm.
pub fn announcement(args: &BenchArgs, plan: &LoadPlan, run: &str, asset: Asset) -> String {
    let credit = asset.tell(CREDIT.into());
    let unit = asset.tell(1);
    let first = name(0);
    let last = name(args.accounts - 1);
    let seconds = args.seconds;
    let mut text = format!(
        "bench writes permanently to this ledger:\n  {} accounts, {first} to {last}, each funded with {credit} \
         from world unless it already exists\n",
        args.accounts
    );
    let nodes = match plan.sockets.len() {
        1 => "one node".to_owned(),
        nodes => format!("{nodes} nodes"),
    };
    let how = match plan.rate {
        None => format!("from {} on {nodes}", words::counted(plan.clients, "client")),
        Some(rate) => format!("at {rate} requests per second on {nodes}"),
    };
    let _ = match args.mode {
        Mode::Read => writeln!(text, "  nothing else; it then reads balances {how} for {seconds} s"),
        Mode::Single => writeln!(text, "  transfers of {unit} between them {how} for {seconds} s, ids bench-{run}-…"),
        Mode::Batch => {
            let batch = args.batch;
            writeln!(text, "  batches of {batch} transfers of {unit} {how} for {seconds} s, ids bench-{run}-…")
        }
    };
    let _ = write!(
        text,
        "The first {} s is an additional warm-up and is not counted. Press Ctrl-C to stop early.",
        WARM_UP.as_secs()
    );
    text
}

/// The progress line for the last second.
pub fn progress(at: Duration, second: &Stats, errors: u64, time: Duration) -> String {
    let rate = second.done as f64 / time.as_secs_f64();
    let p50 = format_latency(second.micros(0.5));
    let p99 = format_latency(second.micros(0.99));
    format!("{:>5} s  {rate:>9.0}/s   p50 {p50:>9}   p99 {p99:>9}   errors {errors}", at.as_secs())
}

impl Measurement {
    /// Transfers or reads per second.
    pub fn throughput(&self) -> f64 {
        if self.time.is_zero() { 0.0 } else { self.stats.done as f64 / self.time.as_secs_f64() }
    }

    /// Client CPU time per transfer or read, in microseconds.
    fn cpu_per_request(&self) -> f64 {
        let stats = &self.stats;
        let late = stats.failed.get(LATE).copied().unwrap_or(0);
        let requests = stats.done + stats.refusals() + stats.errors() - late;
        self.cpu.as_secs_f64() * 1e6 / requests.max(1) as f64
    }

    pub fn json(&self, args: &BenchArgs, plan: &LoadPlan, run: &str) -> Value {
        let stats = &self.stats;
        let micros = |quantile| if stats.micros(quantile) == 0 { Value::Null } else { json!(stats.micros(quantile)) };
        let reads = args.mode == Mode::Read;
        json!({
            "mode": value_name(&args.mode),
            "run": run,
            "clients": args.clients,
            "sockets": plan.sockets.len(),
            "connections": plan.connections(),
            "threads": plan.threads(),
            "batch": (args.mode == Mode::Batch).then_some(args.batch),
            "accounts": args.accounts,
            "skew": value_name(&args.skew),
            "rate": args.rate,
            "warm_up_seconds": WARM_UP.as_secs(),
            "seconds": rounded(self.time.as_secs_f64(), 1_000.0),
            "interrupted": self.interrupted,
            "requests": stats.requests,
            "transfers": if reads { 0 } else { stats.done },
            "reads": if reads { stats.done } else { 0 },
            "throughput": rounded(self.throughput(), 10.0),
            "p50_us": micros(0.5),
            "p90_us": micros(0.9),
            "p99_us": micros(0.99),
            "p999_us": micros(0.999),
            "max_us": micros(1.0),
            "errors": stats.errors(),
            "error_codes": stats.failed,
            "refused": stats.refusals(),
            "refused_codes": stats.refused,
            "client_cpu_us_per_request": rounded(self.cpu_per_request(), 100.0),
        })
    }

    /// The text report. Scripts parse these lines.
    pub fn text(&self, args: &BenchArgs, plan: &LoadPlan) -> String {
        let stats = &self.stats;
        let unit = if args.mode == Mode::Read { "reads" } else { "transfers" };
        let what = if args.mode == Mode::Batch { "batch" } else { "request" };
        let interrupted = if self.interrupted { ", interrupted" } else { "" };
        let row = |label: &str, value: String| format!("{label:<14}{value}");
        let mut lines = vec![
            row("measured", format!("{:.1} s{interrupted}", self.time.as_secs_f64())),
            row("load", load(args, plan)),
            row(unit, stats.done.to_string()),
            row("throughput", format!("{:.1} {unit} a second", self.throughput())),
            format!("latency of a {what}"),
        ];
        for (label, quantile) in [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)] {
            lines.push(row(&format!("  {label}"), format_latency(stats.micros(quantile))));
        }
        lines.push(row("errors", counted(stats.errors(), &stats.failed)));
        lines.push(row("refused", counted(stats.refusals(), &stats.refused)));
        let cpu = self.cpu_per_request();
        lines.push(row("this program", format!("{cpu:.1} µs of processor time for each of the {unit}")));
        lines.join("\n")
    }
}

fn load(args: &BenchArgs, plan: &LoadPlan) -> String {
    let BenchArgs { mode, clients, batch, accounts, skew, .. } = args;
    let batch = if *mode == Mode::Batch { format!(" of {batch}") } else { String::new() };
    let rate = args.rate.map(|rate| format!(", {rate} requests due a second")).unwrap_or_default();
    let connections = plan.connections();
    let mode = value_name(mode);
    let skew = value_name(skew);
    format!(
        "{mode}{batch}, {} on {}{rate}, {accounts} accounts ({skew})",
        words::counted(clients, "client"),
        words::counted(connections, "connection")
    )
}

fn counted(sum: u64, codes: &std::collections::BTreeMap<String, u64>) -> String {
    let codes: Vec<String> = codes.iter().map(|(code, count)| format!("{code} {count}")).collect();
    if codes.is_empty() { sum.to_string() } else { format!("{sum} ({})", codes.join(", ")) }
}

fn rounded(value: f64, steps: f64) -> f64 {
    (value * steps).round() / steps
}

/// Formats a latency in a readable unit.
fn format_latency(micros: u64) -> String {
    match micros {
        0 => "-".to_owned(),
        1..1_000 => format!("{micros} µs"),
        1_000..1_000_000 => format!("{:.2} ms", micros as f64 / 1e3),
        _ => format!("{:.2} s", micros as f64 / 1e6),
    }
}
