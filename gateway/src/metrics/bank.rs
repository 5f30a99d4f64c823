//! How the nodes and relays are. They are asked all at once, and each has a deadline of its own: one that is dead or hangs
//! costs the others nothing, and is told as `up 0`.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use raftbank_client::api::{ApiError, Diagnosis, Level, MemberPart, RelayStatusReply, StatusReply};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::app::App;

/// For the answers of a node or a relay. Prometheus waits for ten seconds if it is not told otherwise.
const DEADLINE: Duration = Duration::from_secs(2);
/// Why frames are dropped that no healthy member sends, and no healthy network delivers.
const DAMAGED: [&str; 3] = ["damaged", "wrong_record", "impossible"];

/// Asks everyone, and writes down what they say.
pub async fn figures(app: &App) -> Registry {
    let nodes = app.nodes.iter().map(|(socket, node)| {
        let node = node.within(DEADLINE);
        (socket.display().to_string(), ask(async move { tokio::try_join!(node.status(), node.diagnose()) }))
    });
    let relays = app.config.bank.relays.iter().zip(&app.relays).map(|(socket, relay)| {
        let relay = relay.within(DEADLINE);
        (socket.display().to_string(), ask(async move { relay.status().await }))
    });
    let (nodes, relays): (Vec<_>, Vec<_>) = (nodes.collect(), relays.collect());
    let mut figures = Figures::default();
    for (socket, asked) in nodes {
        let told = asked.await.ok().flatten();
        figures.set("node_up", "The node at this socket answers", &[("socket", &socket)], f64::from(told.is_some()));
        if let Some((status, diagnosis)) = told {
            figures.node(&socket, &status, &diagnosis);
            figures.cluster(&status, app.bank.cluster());
        }
    }
    for (socket, asked) in relays {
        let told = asked.await.ok().flatten();
        figures.set("relay_up", "The relay at this socket answers", &[("socket", &socket)], f64::from(told.is_some()));
        if let Some(status) = told {
            figures.relay(&socket, &status);
        }
    }
    figures.registry()
}

/// Asks from now on, until the deadline.
fn ask<T: Send + 'static>(
    question: impl Future<Output = Result<T, ApiError>> + Send + 'static,
) -> JoinHandle<Option<T>> {
    tokio::spawn(async { timeout(DEADLINE, question).await.ok().and_then(Result::ok) })
}

type Label<'a> = (&'static str, &'a str);
/// By the figure's name: what it means, and its values.
type Named<M> = BTreeMap<&'static str, (&'static str, Family<Vec<(&'static str, String)>, M>)>;

#[derive(Default)]
struct Figures {
    gauges: Named<Gauge<f64, AtomicU64>>,
    counters: Named<Counter>,
}

impl Figures {
    /// This is so now.
    fn set(&mut self, name: &'static str, means: &'static str, labels: &[Label<'_>], value: f64) {
        let (_, gauges) = self.gauges.entry(name).or_insert_with(|| (means, Family::default()));
        gauges.get_or_create(&owned(labels)).set(value);
    }

    /// So many since the node was started. Its name gets `_total`.
    fn total(&mut self, name: &'static str, means: &'static str, labels: &[Label<'_>], count: u64) {
        let (_, counters) = self.counters.entry(name).or_insert_with(|| (means, Family::default()));
        counters.get_or_create(&owned(labels)).inc_by(count);
    }

    fn registry(self) -> Registry {
        let mut registry = Registry::with_prefix("raftbank");
        for (name, (means, gauges)) in self.gauges {
            registry.register(name, means, gauges);
        }
        for (name, (means, counters)) in self.counters {
            registry.register(name, means, counters);
        }
        registry
    }

    fn node(&mut self, socket: &str, status: &StatusReply, diagnosis: &Diagnosis) {
        let node = ("node", status.node.as_str());
        let bank: String = status.cluster_id[..8].iter().map(|byte| format!("{byte:02x}")).collect();
        let about = [node, ("socket", socket), ("version", &status.software), ("bank", &bank)];
        self.set("node_info", "Who listens at the socket, and the first 16 digits of the bank's identity", &about, 1.0);
        self.set("node_role", "The node's role, as a label", &[node, ("role", status.role.as_str())], 1.0);
        for (name, means, value) in [
            ("node_has_leader", "The node knows a leader", u64::from(status.leader.is_some())),
            ("node_term", "The node's term", status.term),
            ("node_height", "Height of the last block that the node has applied", status.height),
            ("node_commit_index", "Last index of its log that the node knows to be committed", status.commit_index),
            ("node_pending_requests", "Requests that the node still owes an answer", status.pending),
            ("node_accounts", "Accounts in the bank", diagnosis.accounts),
            ("node_memory_bytes", "Memory that the node occupies", diagnosis.memory_bytes),
        ] {
            self.set(name, means, &[node], value as f64);
        }
        self.set("node_uptime_seconds", "Time since the node was started", &[node], seconds(status.uptime_ms, 1e3));
        if let Some(folder) = diagnosis.folder {
            self.set("node_data_bytes", "Size of the node's data folder", &[node], folder.used_bytes as f64);
            self.set("node_disk_free_bytes", "Bytes that the node may still write", &[node], folder.free_bytes as f64);
            self.set("node_disk_size_bytes", "Size of the node's file system", &[node], folder.total_bytes as f64);
        }
        let syncs = diagnosis.syncs;
        self.total("node_syncs", "Syncs of the node's disk", &[node], syncs.count);
        for (quantile, took_us) in [("0.5", syncs.p50_us), ("0.99", syncs.p99_us), ("1", syncs.max_us)] {
            let labels = [node, ("quantile", quantile)];
            self.set(
                "node_sync_seconds",
                "How long the last 512 syncs of the disk took",
                &labels,
                seconds(took_us, 1e6),
            );
        }
        for finding in diagnosis.findings.iter().filter(|finding| finding.level > Level::Ok) {
            let labels = [node, ("check", &finding.check), ("level", finding.level.as_str())];
            self.set("node_finding", "What the node reports, as bankctl status does", &labels, 1.0);
        }
        for (relay, round_trip_us) in diagnosis.relays.iter().zip(&diagnosis.round_trips_us) {
            let labels = [node, ("relay", relay.address.as_str())];
            self.set("node_relay_connected", "The node is connected to the relay", &labels, f64::from(relay.connected));
            if let Some(took_us) = *round_trip_us {
                self.set("node_relay_round_trip_seconds", "To the relay and back", &labels, seconds(took_us, 1e6));
            }
        }
        self.members(node, status, diagnosis);
    }

    /// `pinned` is the cluster that the gateway serves.
    fn cluster(&mut self, status: &StatusReply, pinned: Option<[u8; 32]>) {
        let is_other = pinned.is_some_and(|cluster| cluster != status.cluster_id);
        let means = "The node belongs to another cluster than the one this gateway serves";
        self.set("node_other_cluster", means, &[("node", &status.node)], f64::from(is_other));
    }

    /// The members as the node sees them, itself included.
    fn members(&mut self, node: Label<'_>, status: &StatusReply, diagnosis: &Diagnosis) {
        for member in &status.members {
            let part = match member.part {
                MemberPart::Voter => "voter",
                MemberPart::Joining => "joining",
                MemberPart::Learner => "learner",
            };
            let labels = [node, ("member", member.id.as_str()), ("part", part)];
            self.set("node_member_reachable", "The node hears the member", &labels, f64::from(member.reachable));
            let lag = status.height.saturating_sub(member.height);
            self.set("node_member_lag_blocks", "Blocks that the node has and the member lacks", &labels, lag as f64);
        }
        for member in &diagnosis.members {
            let labels = [node, ("member", member.id.as_str())];
            if let Some(offset_ms) = member.clock_offset_ms.filter(|_| member.reachable) {
                let (name, means) = ("node_member_clock_offset_seconds", "The member's clock minus the node's");
                self.set(name, means, &labels, offset_ms as f64 / 1e3);
            }
            if let Some(software) = &member.software {
                let labels = [labels[0], labels[1], ("version", software)];
                self.set("node_member_info", "What the member runs, as the node knows it", &labels, 1.0);
            }
            let damaged = member.dropped.iter().filter(|dropped| DAMAGED.contains(&dropped.refused.code.as_str()));
            let means = "Frames of the member that were changed on their way, or claimed what cannot be";
            self.total("node_frames_damaged", means, &labels, damaged.map(|dropped| dropped.times).sum());
        }
    }

    fn relay(&mut self, socket: &str, status: &RelayStatusReply) {
        let relay = ("socket", socket);
        let connected = status.members.iter().filter(|member| member.connected).count();
        self.set("relay_info", "What runs at the socket", &[relay, ("version", &status.software)], 1.0);
        self.set("relay_uptime_seconds", "Time since the relay was started", &[relay], seconds(status.uptime_ms, 1e3));
        self.set("relay_members_connected", "Members that are connected to the relay", &[relay], connected as f64);
        let means = "A partition, a cut, a delay or a loss is set at the relay, on purpose";
        self.set("relay_faults", means, &[relay], f64::from(status.faults));
    }
}

fn owned(labels: &[Label<'_>]) -> Vec<(&'static str, String)> {
    labels.iter().map(|(name, value)| (*name, (*value).to_owned())).collect()
}

/// A time of which so many make a second.
fn seconds(time: u64, in_a_second: f64) -> f64 {
    time as f64 / in_a_second
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeSet;

    use prometheus_client::encoding::text::encode;
    use raftbank_client::api::{
        Dropped, Finding, FolderFigures, MemberDiagnosis, MemberStatus, NodeRole, Refused, RelayConnection,
        RelayCounters, SyncFigures,
    };

    use super::*;
    use crate::metrics::Metrics;

    fn status() -> StatusReply {
        let member = |id: &str, reachable| MemberStatus {
            id: id.to_owned(),
            number: 1,
            part: MemberPart::Voter,
            key: [0; 32],
            reachable,
            height: 60,
        };
        StatusReply {
            node: "n1".to_owned(),
            role: NodeRole::Leader,
            leader: None,
            term: 3,
            height: 70,
            head: [0; 32],
            members: vec![member("n1", true), member("n2", false)],
            members_version: 1,
            change_under_way: false,
            relays: Vec::new(),
            last_index: 91,
            commit_index: 90,
            applied_index: 90,
            findings: Vec::new(),
            cluster_id: [0xab; 32],
            incarnation: 1,
            pending: 5,
            uptime_ms: 1_500,
            software: "raftbankd/1".to_owned(),
        }
    }

    fn diagnosis() -> Diagnosis {
        let dropped =
            |code: &str| Dropped { times: 2, refused: Refused { code: code.to_owned(), ..Refused::default() } };
        let member = MemberDiagnosis {
            id: "n2".to_owned(),
            reachable: true,
            clock_offset_ms: Some(-250),
            software: Some("raftbankd/2".to_owned()),
            dropped: vec![dropped("damaged"), dropped("other_incarnation")],
            ..MemberDiagnosis::default()
        };
        let relay =
            |address: &str, connected| RelayConnection { address: address.to_owned(), connected, refused: None };
        Diagnosis {
            findings: vec![Finding::ok("a.b", "well"), Finding::problem("c.d", "\"ill\"", "wait")],
            relays: vec![relay("r1", true), relay("r2", false)],
            round_trips_us: vec![Some(2_500), None],
            syncs: SyncFigures { count: 9, window: 9, p50_us: 1_000, p99_us: 2_000, max_us: 3_000 },
            folder: Some(FolderFigures { used_bytes: 1, free_bytes: 2, total_bytes: 3 }),
            members: vec![member],
            ..Diagnosis::default()
        }
    }

    fn page() -> String {
        let mut figures = Figures::default();
        let relay = RelayStatusReply {
            software: "raftbank-relayd/1".to_owned(),
            uptime_ms: 1,
            cluster_id: None,
            members: Vec::new(),
            faults: true,
            counters: RelayCounters::default(),
        };
        figures.set("node_up", "", &[("socket", "s")], 1.0);
        figures.node("s", &status(), &diagnosis());
        figures.cluster(&status(), Some([0xcd; 32]));
        figures.relay("r", &relay);
        let mut text = String::new();
        encode(&mut text, &figures.registry()).unwrap();
        text
    }

    #[test]
    fn what_a_node_tells_is_written_in_seconds_and_bytes() {
        let page = page();
        for line in [
            "raftbank_node_has_leader{node=\"n1\"} 0.0",
            "raftbank_node_other_cluster{node=\"n1\"} 1.0",
            "raftbank_node_role{node=\"n1\",role=\"leader\"} 1.0",
            "raftbank_node_uptime_seconds{node=\"n1\"} 1.5",
            "raftbank_node_sync_seconds{node=\"n1\",quantile=\"0.99\"} 0.002",
            "raftbank_node_member_lag_blocks{node=\"n1\",member=\"n2\",part=\"voter\"} 10.0",
            "raftbank_node_member_clock_offset_seconds{node=\"n1\",member=\"n2\"} -0.25",
            "raftbank_node_relay_round_trip_seconds{node=\"n1\",relay=\"r1\"} 0.0025",
            "raftbank_node_relay_connected{node=\"n1\",relay=\"r2\"} 0.0",
            "raftbank_node_finding{node=\"n1\",check=\"c.d\",level=\"problem\"} 1.0",
            "raftbank_node_frames_damaged_total{node=\"n1\",member=\"n2\"} 2",
        ] {
            assert!(page.lines().any(|found| found == line), "{line} is not in\n{page}");
        }
        assert!(!page.contains("a.b") && !page.contains("round_trip_seconds{node=\"n1\",relay=\"r2\""), "{page}");
    }

    #[test]
    fn every_figure_that_an_alert_asks_for_is_there() {
        let mut counted = String::new();
        encode(&mut counted, &Metrics::new().registry).unwrap();
        let (page, rules) = (counted + &page(), include_str!("../../../packaging/monitoring/raftbank.rules.yml"));
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let names: BTreeSet<&str> = rules
            .split(|c| !is_name(c))
            .filter(|word| word.starts_with("raftbank_") || word.starts_with("process_"))
            .collect();
        assert!(names.len() > 15, "{names:?}");
        for name in names {
            let is_there = |line: &str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' ']));
            assert!(page.lines().any(is_there), "{name} is not in\n{page}");
        }
    }
}
