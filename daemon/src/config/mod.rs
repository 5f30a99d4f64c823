//! The files that an operator provides: the configuration, the [`genesis`] file, the [node key](node_key) and the
//! secret of the [`relays`].
//!
//! The configuration is one TOML file. An environment variable can override any key: `RAFTBANKD_NODE__ID=n1` sets `id`
//! in `[node]`. Unknown keys are errors, and every error names the file and the key.

pub mod genesis;
pub mod node_key;
pub mod relays;

use std::time::Duration;

use raftbank_api::relay_list::{LISTED_MAX, check_address};
use raftbank_consensus::Timers as Ticks;
use raftbank_ledger::{BLOCK_BYTES_MAX, BLOCK_REQUESTS_MAX};
use raftbank_member::config::{Log, Node, NodeFile, Relay};
use raftbank_service::config::{Settings, check_socket};
use raftbank_store::Limits;
use serde::Deserialize;

/// The longest timer.
const TIMER_MS_MAX: u64 = 600_000;
/// The longest interval between checkpoints.
const CHECKPOINTS_MS_MAX: u64 = 60_000;
/// Fits the largest request: a key-value pair of full size, with its id.
const BATCH_BYTES_MIN: usize = 68 * 1024;

/// A valid configuration.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node's identity and paths.
    pub node: Node,
    /// The relays.
    #[serde(default)]
    pub relay: Relay,
    /// Consensus timers.
    #[serde(default)]
    pub timers: Timers,
    /// The size limits of a block.
    #[serde(default)]
    pub batch: Batch,
    /// Checkpoint signing.
    #[serde(default)]
    pub checkpoints: Checkpoints,
    /// Logging.
    #[serde(default)]
    pub log: Log,
    /// Log ranges, index flushes and the scrub.
    #[serde(default)]
    pub storage: Storage,
}

/// When the log and the index are written out, and how they are scrubbed.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Storage {
    /// The active log range is sealed at this many bytes of records.
    pub range_bytes: u64,
    /// The index is flushed after this many requests.
    pub flush_requests: u64,
    /// Time between two scrubs, in seconds.
    pub scrub_interval_s: u64,
    /// The scrub's read rate.
    pub scrub_mib_per_s: u64,
}

impl Default for Storage {
    fn default() -> Self {
        let Limits { range_bytes, index } = Limits::default();
        Self { range_bytes, flush_requests: index.flush_requests, scrub_interval_s: 24 * 60 * 60, scrub_mib_per_s: 16 }
    }
}

impl Storage {
    /// Returns the store's limits.
    pub fn limits(&self) -> Limits {
        let index = raftbank_index::Limits { flush_requests: self.flush_requests, ..Default::default() };
        Limits { range_bytes: self.range_bytes, index }
    }

    fn check(&self) -> Result<(), String> {
        for (key, value, range) in [
            ("range_bytes", self.range_bytes, 4_096..=1 << 30),
            ("flush_requests", self.flush_requests, 8..=1 << 22),
            ("scrub_interval_s", self.scrub_interval_s, 1..=366 * 24 * 60 * 60),
            ("scrub_mib_per_s", self.scrub_mib_per_s, 1..=1 << 16),
        ] {
            if !range.contains(&value) {
                return Err(format!("storage.{key} = {value}: must be between {} and {}", range.start(), range.end()));
            }
        }
        Ok(())
    }
}

/// `[timers]`, in milliseconds.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Timers {
    /// The resolution of all other timers.
    pub tick_ms: u64,
    /// The leader's heartbeat interval.
    pub heartbeat_ms: u64,
    /// The shortest election timeout.
    pub election_min_ms: u64,
    /// The longest election timeout.
    pub election_max_ms: u64,
}

/// `[batch]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Batch {
    /// The most requests in a block.
    pub requests_max: usize,
    /// The most bytes of requests in a block.
    pub bytes_max: usize,
}

/// `[checkpoints]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Checkpoints {
    /// The interval between checkpoints, in milliseconds; 0 disables them.
    pub interval_ms: u64,
}

impl Default for Timers {
    fn default() -> Self {
        Self { tick_ms: 10, heartbeat_ms: 50, election_min_ms: 150, election_max_ms: 300 }
    }
}

impl Default for Batch {
    fn default() -> Self {
        Self { requests_max: 8192, bytes_max: 1 << 20 }
    }
}

impl Default for Checkpoints {
    fn default() -> Self {
        Self { interval_ms: 100 }
    }
}

impl Timers {
    /// Returns how long a response may take: time to detect a failed leader, elect a new one, and retry the request.
    pub fn patience(&self) -> Duration {
        Duration::from_millis(self.election_max_ms.saturating_mul(raftbank_wire::hello::PATIENCE_ELECTIONS))
    }

    /// The consensus timers in ticks, rounded up.
    pub fn ticks(&self) -> Ticks {
        let ticks = |ms: u64| u32::try_from(ms.div_ceil(self.tick_ms.max(1))).unwrap_or(u32::MAX);
        Ticks {
            heartbeat_ticks: ticks(self.heartbeat_ms),
            election_ticks_min: ticks(self.election_min_ms),
            election_ticks_max: ticks(self.election_max_ms),
        }
    }
}

impl Settings for Config {
    const PREFIX: &'static str = NodeFile::PREFIX;
    const RENAMED: &'static [(&'static str, &'static str, &'static str)] = NodeFile::RENAMED;

    fn check(&self) -> Result<(), String> {
        let Node { data_dir, genesis, key, .. } = &self.node;
        let paths = [data_dir, genesis, key, &self.relay.secret];
        for (key, path) in ["node.data_dir", "node.genesis", "node.key", "relay.secret"].into_iter().zip(paths) {
            if path.as_os_str().is_empty() {
                return Err(format!("{key} is empty: specify a path"));
            }
        }
        check_socket("node.socket", &self.node.socket)?;
        for address in &self.relay.addresses {
            check_address(address).map_err(|what| format!("relay.addresses: \"{address}\" {what}"))?;
        }
        if self.relay.addresses.len() > LISTED_MAX {
            return Err(format!(
                "relay.addresses lists {} relays; the limit is {LISTED_MAX}",
                self.relay.addresses.len()
            ));
        }
        self.check_timers()?;
        self.storage.check()?;
        let requests = self.batch.requests_max;
        let bytes = self.batch.bytes_max;
        if !(1..=BLOCK_REQUESTS_MAX).contains(&requests) {
            return Err(format!("batch.requests_max = {requests} is not in 1..={BLOCK_REQUESTS_MAX}"));
        }
        // A block must hold the largest request, and stay below the largest block with its outcomes and lengths.
        let min = BATCH_BYTES_MIN;
        let max = BLOCK_BYTES_MAX / 2;
        if !(min..=max).contains(&bytes) {
            return Err(format!("batch.bytes_max = {bytes} is not in {min}..={max}"));
        }
        match self.checkpoints.interval_ms {
            0..=CHECKPOINTS_MS_MAX => Ok(()),
            ms => Err(format!(
                "checkpoints.interval_ms = {ms} is not in 0..={CHECKPOINTS_MS_MAX} milliseconds (0: never)"
            )),
        }
    }
}

impl Config {
    fn check_timers(&self) -> Result<(), String> {
        let Timers { tick_ms, heartbeat_ms, election_min_ms, election_max_ms } = self.timers;
        if !(1..=1_000).contains(&tick_ms) {
            return Err(format!("timers.tick_ms = {tick_ms} is not in 1..=1000 milliseconds"));
        }
        if election_max_ms > TIMER_MS_MAX {
            return Err(format!(
                "timers.election_max_ms = {election_max_ms} is longer than {TIMER_MS_MAX} milliseconds"
            ));
        }
        if heartbeat_ms < tick_ms {
            return Err(format!("timers.heartbeat_ms = {heartbeat_ms} is shorter than one tick ({tick_ms})"));
        }
        let timers = [
            ("heartbeat_ms", heartbeat_ms),
            ("election_min_ms", election_min_ms),
            ("election_max_ms", election_max_ms),
        ];
        for ((before, min), (key, ms)) in timers.iter().zip(&timers[1..]) {
            // Timers are compared in ticks, rounded up.
            if ms.div_ceil(tick_ms) <= min.div_ceil(tick_ms) {
                return Err(format!(
                    "timers.{key} = {ms} must be at least a tick ({tick_ms}) longer than {before} = {min}"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
