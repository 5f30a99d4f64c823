//! Metrics of the nodes and relays, collected at scrape time so that they are never stale.
//!
//! All are queried concurrently, each with its own deadline: one that is down or hung reports `up 0` and does not
//! affect the others.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use raftbank_client::api::member_health::LeaderReport;
use raftbank_client::api::{
    ApiError, BackupVerification, Diagnosis, Level, MemberPart, RelayStatusReply, StatusReply, StorageReply,
};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::app::App;

/// Per node or relay. Well below Prometheus's default scrape timeout of 10 s.
const DEADLINE: Duration = Duration::from_secs(2);
/// Reasons for dropping a frame that indicate a faulty member or network.
const INVALID_FRAME_CODES: [&str; 3] = ["damaged", "wrong_record", "impossible"];

/// Queries every node and relay.
pub async fn collect(app: &App) -> Registry {
    let nodes = app.nodes.iter().map(|(socket, node)| {
        let node = node.within(DEADLINE);
        // A query of its own: a node whose disk hangs is up all the same.
        let storage = node.clone();
        let health = query(async move { tokio::try_join!(node.status(), node.diagnose()) });
        let storage = query(async move { storage.storage().await });
        (socket.display().to_string(), health, storage)
    });
    let relays = app.config.bank.relays.iter().zip(&app.relays).map(|(socket, relay)| {
        let relay = relay.within(DEADLINE);
        (socket.display().to_string(), query(async move { relay.status().await }))
    });
    let nodes: Vec<_> = nodes.collect();
    let relays: Vec<_> = relays.collect();
    let mut samples = Samples::default();
    let mut responses = Vec::new();
    for (at, (socket, task, storage)) in nodes.into_iter().enumerate() {
        let reply = task.await.ok().flatten();
        samples.node_up(&socket, reply.is_some());
        if let Some((view, diagnosis)) = reply {
            let status = &view;
            samples.node(&socket, status, &diagnosis);
            samples.cluster(status, app.client.cluster());
            if let Some(report) = &view.consensus.report {
                samples.member_health(&status.node, report);
            }
            if let Ok(Some(storage)) = storage.await {
                samples.storage(&status.node, &storage);
                samples.maintenance(&status.node, &storage);
                samples.backup_verification(&status.node, storage.backup_verification);
            }
            responses.push((at, view));
        }
    }
    if let Some(failures) = app.verdict(&responses).await.0.fault_tolerance {
        samples.fault_tolerance(failures);
    }
    for (socket, task) in relays {
        let reply = task.await.ok().flatten();
        samples.relay_up(&socket, reply.is_some());
        if let Some(status) = reply {
            samples.relay(&socket, &status);
        }
    }
    samples.registry()
}

/// Starts a query immediately. It yields `None` on failure or at the deadline.
fn query<T: Send + 'static>(
    request: impl Future<Output = Result<T, ApiError>> + Send + 'static,
) -> JoinHandle<Option<T>> {
    tokio::spawn(async { timeout(DEADLINE, request).await.ok().and_then(Result::ok) })
}

type Label<'a> = (&'static str, &'a str);
/// Help text and series, by metric name.
type Named<M> = BTreeMap<&'static str, (&'static str, Family<Vec<(&'static str, String)>, M>)>;

#[derive(Default)]
struct Samples {
    gauges: Named<Gauge<f64, AtomicU64>>,
    counters: Named<Counter>,
}

impl Samples {
    /// Sets a gauge.
    fn set(&mut self, name: &'static str, help: &'static str, labels: &[Label<'_>], value: f64) {
        let (_, gauges) = self.gauges.entry(name).or_insert_with(|| (help, Family::default()));
        gauges.get_or_create(&owned(labels)).set(value);
    }

    /// Sets a counter that the node keeps. The exported name gains `_total`.
    fn total(&mut self, name: &'static str, help: &'static str, labels: &[Label<'_>], count: u64) {
        let (_, counters) = self.counters.entry(name).or_insert_with(|| (help, Family::default()));
        counters.get_or_create(&owned(labels)).inc_by(count);
    }

    fn registry(self) -> Registry {
        let mut registry = Registry::with_prefix("raftbank");
        for (name, (help, gauges)) in self.gauges {
            registry.register(name, help, gauges);
        }
        for (name, (help, counters)) in self.counters {
            registry.register(name, help, counters);
        }
        registry
    }

    fn fault_tolerance(&mut self, failures: usize) {
        let help = "How many more voters or relays can fail; absent unless the cluster is known to be available";
        self.set("fault_tolerance", help, &[], failures as f64);
    }

    fn node_up(&mut self, socket: &str, is_up: bool) {
        self.set("node_up", "1 if the node at this socket responds", &[("socket", socket)], f64::from(is_up));
    }

    fn relay_up(&mut self, socket: &str, is_up: bool) {
        self.set("relay_up", "1 if the relay at this socket responds", &[("socket", socket)], f64::from(is_up));
    }

    fn node(&mut self, socket: &str, status: &StatusReply, diagnosis: &Diagnosis) {
        let node = ("node", status.node.as_str());
        let cluster: String = status.cluster_id[..8].iter().map(|byte| format!("{byte:02x}")).collect();
        let about = [node, ("socket", socket), ("version", &status.software), ("bank", &cluster)];
        self.set("node_info", "Socket, version and cluster id (first 16 hex digits) of the node", &about, 1.0);
        self.set("node_role", "Current role of the node, as a label", &[node, ("role", status.role.as_str())], 1.0);
        for (name, help, value) in [
            ("node_has_leader", "1 if the node knows a leader", u64::from(status.leader.is_some())),
            ("node_term", "Current consensus term", status.term),
            ("node_height", "Height of the last applied block", status.height),
            ("node_commit_index", "Highest log index known to be committed", status.commit_index),
            ("node_pending_requests", "Requests in flight at the node", status.pending),
            ("node_accounts", "Number of accounts in the ledger", diagnosis.accounts),
            ("node_memory_bytes", "Memory used by the node", diagnosis.memory_bytes),
        ] {
            self.set(name, help, &[node], value as f64);
        }
        self.set("node_uptime_seconds", "Uptime of the node", &[node], seconds(status.uptime_ms, 1e3));
        if let Some(folder) = diagnosis.folder {
            self.set("node_data_bytes", "Size of the data directory", &[node], folder.used_bytes as f64);
            self.set("node_disk_free_bytes", "Disk space available to the node", &[node], folder.free_bytes as f64);
            self.set("node_disk_size_bytes", "Size of the data file system", &[node], folder.total_bytes as f64);
        }
        let syncs = diagnosis.syncs;
        self.total("node_syncs", "Disk syncs since the node started", &[node], syncs.count);
        for (quantile, took_us) in [("0.5", syncs.p50_us), ("0.99", syncs.p99_us), ("1", syncs.max_us)] {
            let labels = [node, ("quantile", quantile)];
            self.set("node_sync_seconds", "Latency of the last 512 disk syncs", &labels, seconds(took_us, 1e6));
        }
        for finding in diagnosis.findings.iter().filter(|finding| finding.level > Level::Ok) {
            let labels = [node, ("check", &finding.check), ("level", finding.level.as_str())];
            self.set("node_finding", "An active finding, as shown by bankctl status", &labels, 1.0);
        }
        for (relay, round_trip_us) in diagnosis.relays.iter().zip(&diagnosis.round_trips_us) {
            let labels = [node, ("relay", relay.address.as_str())];
            self.set("node_relay_connected", "1 if connected to the relay", &labels, f64::from(relay.connected));
            if let Some(took_us) = *round_trip_us {
                self.set(
                    "node_relay_round_trip_seconds",
                    "Round-trip time to the relay",
                    &labels,
                    seconds(took_us, 1e6),
                );
            }
        }
        self.members(node, status, diagnosis);
    }

    fn storage(&mut self, node: &str, storage: &StorageReply) {
        let labels = [("node", node)];
        for (name, help, value) in [
            ("node_log_bytes", "Disk space of the log", storage.log_bytes),
            ("node_log_ranges", "Number of sealed log ranges", storage.ranges),
            ("node_index_bytes", "Disk space of the index and the snapshots", storage.index_bytes),
            ("node_index_segments", "Number of index segments", storage.segments),
            ("node_scrub_running", "1 while a scrub is running", u64::from(storage.scrubbing_bytes.is_some())),
        ] {
            self.set(name, help, &labels, value as f64);
        }
        let finished_ms = storage.last_scrub.map_or(0, |last| last.finished_ms);
        let backup_ms = storage.last_backup.map_or(0, |last| last.finished_ms);
        for (name, help, time_ms) in [
            ("node_backup_timestamp_seconds", "End of the last backup through this node in Unix time, or 0", backup_ms),
            ("node_scrub_timestamp_seconds", "End of the last complete scrub in Unix time, or 0", finished_ms),
            ("node_scrub_interval_seconds", "Configured time between two scrubs", storage.scrub_interval_ms),
        ] {
            self.set(name, help, &labels, seconds(time_ms, 1e3));
        }
    }

    fn maintenance(&mut self, node: &str, maintenance: &StorageReply) {
        let labels = [("node", node)];
        let help = "Sealed log ranges that were rewritten from the index; deleting the evidence resets it";
        self.total("node_repairs", help, &labels, maintenance.repairs);
        if maintenance.backup_interval_ms.is_some() {
            let help = "Age at which the last backup is overdue, by the schedule of this node's recent backups";
            self.set("node_backup_age_max_seconds", help, &labels, seconds(maintenance.backup_age_max_ms(), 1e3));
        }
    }

    fn backup_verification(&mut self, node: &str, last: Option<BackupVerification>) {
        let labels = [("node", node)];
        let last = last.filter(|last| last.passed.is_some());
        let help = "End of the last verification of a backup in Unix time, or 0";
        let time = seconds(last.map_or(0, |last| last.time_ms), 1e3);
        self.set("node_backup_verification_timestamp_seconds", help, &labels, time);
        let has_failed = last.is_some_and(|last| last.passed == Some(false));
        let help = "1 if the last verification of a backup failed";
        self.set("node_backup_verification_failed", help, &labels, f64::from(has_failed));
    }

    /// `pinned` is the cluster that the gateway serves.
    fn cluster(&mut self, status: &StatusReply, pinned: Option<[u8; 32]>) {
        let is_other = pinned.is_some_and(|cluster| cluster != status.cluster_id);
        let help = "1 if the node belongs to a different cluster than the one this gateway serves";
        self.set("node_other_cluster", help, &[("node", &status.node)], f64::from(is_other));
    }

    /// The members as the node sees them, itself included.
    fn members(&mut self, node: Label<'_>, status: &StatusReply, diagnosis: &Diagnosis) {
        for member in &status.members {
            let labels = [node, ("member", member.id.as_str()), ("part", part_label(member.part))];
            self.set("node_member_reachable", "1 if the member is reachable", &labels, f64::from(member.reachable));
            self.set("node_member_height", "The member's height, as the node knows it", &labels, member.height as f64);
            let lag = status.height.saturating_sub(member.height);
            self.set("node_member_lag_blocks", "Blocks by which the member trails the node", &labels, lag as f64);
        }
        for member in &diagnosis.members {
            let labels = [node, ("member", member.id.as_str())];
            if member.reachable
                && let Some(offset_ms) = member.clock_offset_ms
            {
                let name = "node_member_clock_offset_seconds";
                let help = "The member's clock minus the node's";
                self.set(name, help, &labels, offset_ms as f64 / 1e3);
            }
            if let Some(software) = &member.software {
                let labels = [labels[0], labels[1], ("version", software)];
                self.set("node_member_info", "Version of the member, as known to the node", &labels, 1.0);
            }
            let damaged =
                member.dropped.iter().filter(|dropped| INVALID_FRAME_CODES.contains(&dropped.refused.code.as_str()));
            let help = "Frames from the member that were dropped as corrupt or invalid";
            self.total("node_frames_damaged", help, &labels, damaged.map(|dropped| dropped.times).sum());
        }
    }

    /// The members as the node's leader sees them.
    fn member_health(&mut self, node: &str, report: &LeaderReport) {
        for member in &report.members {
            let labels = [("node", node), ("member", member.name.as_str()), ("part", part_label(member.part))];
            let help = "1 if the node's leader can count on the member";
            self.set("node_member_working", help, &labels, f64::from(member.is_working()));
            let help = "1 if the member does not work because it lacks the disk space to restart";
            self.set("node_member_out_of_space", help, &labels, f64::from(member.is_out_of_space()));
            let help = "Age of the oldest record that the member has not stored";
            self.set("node_member_lag_seconds", help, &labels, seconds(member.lag_ms, 1e3));
        }
    }

    fn relay(&mut self, socket: &str, status: &RelayStatusReply) {
        let relay = ("socket", socket);
        let connected = status.members.iter().filter(|member| member.connected).count();
        self.set("relay_info", "Version of the relay", &[relay, ("version", &status.software)], 1.0);
        self.set("relay_uptime_seconds", "Uptime of the relay", &[relay], seconds(status.uptime_ms, 1e3));
        self.set("relay_members_connected", "Members connected to the relay", &[relay], connected as f64);
        let help = "1 while a partition, link cut, delay or loss is injected at the relay";
        self.set("relay_faults", help, &[relay], f64::from(status.faults));
    }
}

fn part_label(part: MemberPart) -> &'static str {
    match part {
        MemberPart::Voter => "voter",
        MemberPart::Joining => "joining",
        MemberPart::Learner => "learner",
    }
}

fn owned(labels: &[Label<'_>]) -> Vec<(&'static str, String)> {
    labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect()
}

/// Converts a duration to seconds, given its units per second.
fn seconds(time: u64, in_a_second: f64) -> f64 {
    time as f64 / in_a_second
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
