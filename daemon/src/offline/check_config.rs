//! `--check-config`: summarizes the configuration and the genesis file, and estimates the cost of the proof of work.

use std::fmt::Write;
use std::time::{Duration, Instant};

use raftbank_ledger::{Header, MemberNumber, pow};
use raftbank_service::{Failure, paths};
use raftbank_wire::server::{BindError, check_path};

use crate::config::Config;
use crate::config::genesis::GenesisBlock;

/// How long this machine's hash rate is measured.
const MEASURE: Duration = Duration::from_millis(200);

/// Fails for a directory or a socket path that a start would reject.
pub fn check_paths(config: &Config) -> Result<(), Failure> {
    paths::check_directory("log.dir", &config.log.dir)?;
    paths::check_data_directory("node.data_dir", &config.node.data_dir)?;
    match check_path(&config.node.socket) {
        // The socket may be meant for the data directory, which `--init` has yet to create.
        Ok(_) if config.node.socket.parent() == Some(&config.node.data_dir) => Ok(()),
        Ok(_) | Err(BindError::Io { .. }) => paths::check_socket_directory("node.socket", &config.node.socket),
        Err(error) => Err(Failure::Usage(format!("node.socket: {error}"))),
    }
}

/// Renders the summary.
pub fn report(config: &Config, genesis: &GenesisBlock, number: MemberNumber, relays: &[String]) -> String {
    let timers = config.timers;
    let rate = hashes_per_second(&genesis.block.header);
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        let _ = writeln!(text, "{name:<14}{value}");
    };
    line("bank", genesis.name.clone());
    line("cluster id", genesis.cluster_id.to_string());
    line("node", format!("{} (number {number})", config.node.id));
    line("first members", genesis.names());
    line("key", config.node.key.display().to_string());
    line("data dir", config.node.data_dir.display().to_string());
    line("socket", config.node.socket.display().to_string());
    line("relays", relays.join(", "));
    line(
        "timers",
        format!(
            "tick {} ms, heartbeat {} ms, election {}..{} ms",
            timers.tick_ms, timers.heartbeat_ms, timers.election_min_ms, timers.election_max_ms
        ),
    );
    line(
        "proof-of-work",
        format!(
            "difficulty {} bits: {} per block on average at this machine's {rate:.0} hashes/s",
            genesis.difficulty,
            duration((1_u64 << genesis.difficulty) as f64 / rate),
        ),
    );
    text
}

/// Measures how many headers this machine hashes in a second, on one core.
fn hashes_per_second(header: &Header) -> f64 {
    const CHUNK: u64 = 1_000;
    // An unreachable difficulty, so that each chunk is searched to its end.
    let header = Header { difficulty: 64, ..header.clone() };
    let started = Instant::now();
    let mut hashes = 0;
    while started.elapsed() < MEASURE {
        std::hint::black_box(pow::mine(&header, hashes, CHUNK));
        hashes += CHUNK;
    }
    hashes as f64 / started.elapsed().as_secs_f64()
}

fn duration(seconds: f64) -> String {
    match seconds {
        s if s < 1e-3 => format!("{:.0} µs", s * 1e6),
        s if s < 1.0 => format!("{:.1} ms", s * 1e3),
        s => format!("{s:.1} s"),
    }
}

#[cfg(test)]
mod tests {
    use super::duration;

    #[test]
    fn durations_use_a_fitting_unit() {
        assert_eq!(duration(0.000_05), "50 µs");
        assert_eq!(duration(0.012), "12.0 ms");
        assert_eq!(duration(8.04), "8.0 s");
    }
}
