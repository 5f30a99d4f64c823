//! The flags of `bankctl bench`, and their limits.

use clap::{Args, ValueEnum};

use crate::args::number;

/// Lowest and highest `--rate`.
const RATES: std::ops::RangeInclusive<f64> = 0.01..=1_000_000.0;

/// The options of `bench`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl bench                                          64 closed-loop clients for 10 seconds
  bankctl bench --mode batch --clients 4                 transfers in batches of 8000
  bankctl bench --mode read --skew zipf                  linearizable balance reads
  bankctl bench --rate 500 --seconds 60                  latency at 500 transfers per second
  bankctl --socket n1.sock --socket n2.sock bench        clients spread over two nodes
  bankctl -o json bench --yes

Benchmark writes stay in the chain permanently. Except on a development cluster, a script needs --yes.")]
pub struct BenchArgs {
    /// The workload.
    #[arg(long, value_enum, value_name = "MODE", default_value = "single")]
    pub mode: Mode,
    /// Number of clients, 1 to 10000, each with one request in flight. With --rate, the maximum number in flight.
    #[arg(
        long, value_name = "N", allow_negative_numbers = true,
        default_value_t = 64,
        value_parser = number::<u32, 1, 10_000>,
    )]
    pub clients: u32,
    /// Transfers per batch, 1 to 100000.
    #[arg(
        long, value_name = "N", allow_negative_numbers = true,
        default_value_t = 8_000,
        value_parser = number::<u32, 1, 100_000>,
    )]
    pub batch: u32,
    /// Number of accounts, 2 to 10000000. Missing ones are opened and funded first.
    #[arg(
        long, value_name = "N", allow_negative_numbers = true,
        default_value_t = 1_000,
        value_parser = number::<u32, 2, 10_000_000>,
    )]
    pub accounts: u32,
    /// Open-loop load: total requests per second, 0.01 to 1000000, regardless of latency. Without it, each client sends
    /// its next request as soon as the previous one completes.
    #[arg(long, value_name = "R", allow_negative_numbers = true, value_parser = rate)]
    pub rate: Option<f64>,
    /// Duration in seconds, 1 to 86400, not counting a one-second warm-up.
    #[arg(
        long, value_name = "S", allow_negative_numbers = true,
        default_value_t = 10,
        value_parser = number::<u32, 1, 86_400>,
    )]
    pub seconds: u32,
    /// How requests are distributed over accounts.
    #[arg(long, value_enum, value_name = "SKEW", default_value = "uniform")]
    pub skew: Skew,
    /// Do not ask before writing to a ledger that is not a development cluster.
    #[arg(long)]
    pub yes: bool,
}

/// The workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// One transfer per request.
    Single,
    /// One batch per request, which completes with its last transfer.
    Batch,
    /// One linearizable balance read per request.
    Read,
}

/// How requests are distributed over accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Skew {
    /// Half of all requests touch one account.
    Hot,
    /// The k-th account is chosen with probability proportional to 1/k.
    Zipf,
    /// All accounts are equally likely.
    Uniform,
}

/// The value's name on the command line.
pub fn value_name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}

fn rate(text: &str) -> Result<f64, String> {
    let rate: f64 = text.parse().map_err(|_| "expected requests per second, such as 500 or 0.5".to_owned())?;
    if RATES.contains(&rate) {
        Ok(rate)
    } else {
        Err(format!("expected a rate from {} to {}, not {text}", RATES.start(), RATES.end()))
    }
}
