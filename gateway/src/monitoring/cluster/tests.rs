use std::collections::BTreeSet;
use std::path::Path;

use prometheus_client::encoding::text::encode;
use raftbank_client::api::member_health::{Condition, MemberHealth};
use raftbank_client::api::{
    Dropped, Finding, FolderFigures, LastBackup, MemberDiagnosis, MemberStatus, NodeRole, Refused, RelayConnection,
    RelayCounters, Scrub, SyncFigures,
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
        consensus: Default::default(),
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
    let dropped = |code: &str| Dropped { times: 2, refused: Refused { code: code.to_owned(), ..Refused::default() } };
    let member = MemberDiagnosis {
        id: "n2".to_owned(),
        reachable: true,
        clock_offset_ms: Some(-250),
        software: Some("raftbankd/2".to_owned()),
        dropped: vec![dropped("damaged"), dropped("other_incarnation")],
        ..MemberDiagnosis::default()
    };
    let relay = |address: &str, connected| RelayConnection { address: address.to_owned(), connected, refused: None };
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

fn exposition() -> String {
    let mut samples = Samples::default();
    let relay = RelayStatusReply {
        software: "raftbank-relayd/1".to_owned(),
        uptime_ms: 1,
        cluster_id: None,
        members: Vec::new(),
        faults: true,
        counters: RelayCounters::default(),
    };
    samples.node_up("s", true);
    samples.relay_up("r", true);
    samples.fault_tolerance(1);
    let mut report = LeaderReport::default();
    report.members.push(MemberHealth::new("n2".to_owned(), 2, MemberPart::Voter, Condition::Behind));
    samples.member_health("n1", &report);
    samples.node("s", &status(), &diagnosis());
    samples.cluster(&status(), Some([0xcd; 32]));
    let last_scrub = Some(Scrub { finished_ms: 7_500, bytes: 1, corrupt_snapshots: 0 });
    let storage = StorageReply { log_bytes: 8, index_bytes: 9, scrub_interval_ms: 60_000, ..Default::default() };
    let last_backup = Some(LastBackup { finished_ms: 9_500, height: 1 });
    samples.storage("n1", &StorageReply { last_scrub, last_backup, ..storage });
    samples.storage("n2", &StorageReply { scrubbing_bytes: Some(0), ..storage });
    let maintenance = StorageReply { backup_interval_ms: Some(300_000), ..StorageReply::default() };
    samples.maintenance("n1", &maintenance);
    samples.backup_verification("n1", Some(BackupVerification { time_ms: 9_750, passed: Some(false) }));
    samples.backup_verification("n2", Some(BackupVerification { time_ms: 9_500, passed: None }));
    samples.relay("r", &relay);
    let mut text = String::new();
    encode(&mut text, &samples.registry()).unwrap();
    text
}

/// The gateway's own metrics and those of the cluster.
fn all_metrics() -> String {
    let metrics = Metrics::new();
    let mut text = String::new();
    metrics.response(None, 200, Duration::ZERO);
    metrics.witnesses.record("w", 1, None, Duration::ZERO);
    encode(&mut text, metrics.registry()).unwrap();
    text + &exposition()
}

/// The reference's row for a metric, from its `# HELP` and `# TYPE` lines and its first sample.
fn reference_row(help: &str, declaration: &str, sample: &str) -> String {
    let meaning = help.splitn(4, ' ').last().unwrap();
    let (_, kind) = declaration.rsplit_once(' ').unwrap();
    let name = sample.split(['{', ' ']).next().unwrap().trim_end_matches("_sum");
    let pairs = sample.split(['{', '}']).nth(1).unwrap_or_default().split(',');
    let labels: Vec<_> = pairs.filter_map(|pair| Some(format!("`{}`", pair.split_once('=')?.0))).collect();
    format!("| `{name}` | {kind} | {} | {meaning} |\n", labels.join(", "))
}

#[test]
fn the_reference_lists_exactly_the_exported_metrics() {
    let text = all_metrics();
    // A metric that the fixtures do not trigger would escape the comparison.
    let (source, _) = include_str!("mod.rs").split_once("#[cfg(test)]").unwrap();
    for name in source.split('"').filter(|word| word.starts_with("node_") || word.starts_with("relay_")) {
        assert!(text.contains(&format!("# TYPE raftbank_{name} ")), "extend the fixtures to produce {name}");
    }

    let lines: Vec<_> = text.lines().filter(|line| !line.starts_with("# UNIT")).collect();
    let metrics = lines.windows(3).filter(|lines| lines[0].starts_with("# HELP"));
    let sorted: BTreeSet<_> = metrics.map(|lines| reference_row(lines[0], lines[1], lines[2])).collect();
    let rows: String = sorted.into_iter().collect();
    let table = format!("\n| metric | type | labels | meaning |\n| --- | --- | --- | --- |\n{rows}");
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/metrics.md");
    raftbank_os::generated::check_page(&page, &table).unwrap();
}

#[test]
fn node_metrics_are_in_seconds_and_bytes() {
    let text = exposition();
    for line in [
        "raftbank_node_log_bytes{node=\"n1\"} 8.0",
        "raftbank_node_index_bytes{node=\"n1\"} 9.0",
        "raftbank_node_backup_timestamp_seconds{node=\"n1\"} 9.5",
        "raftbank_node_backup_timestamp_seconds{node=\"n2\"} 0.0",
        "raftbank_node_backup_verification_timestamp_seconds{node=\"n1\"} 9.75",
        "raftbank_node_backup_verification_failed{node=\"n1\"} 1.0",
        "raftbank_node_backup_verification_timestamp_seconds{node=\"n2\"} 0.0",
        "raftbank_node_backup_verification_failed{node=\"n2\"} 0.0",
        "raftbank_node_scrub_interval_seconds{node=\"n1\"} 60.0",
        "raftbank_node_scrub_timestamp_seconds{node=\"n1\"} 7.5",
        "raftbank_node_scrub_running{node=\"n1\"} 0.0",
        "raftbank_node_scrub_timestamp_seconds{node=\"n2\"} 0.0",
        "raftbank_node_scrub_running{node=\"n2\"} 1.0",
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
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }
    assert!(!text.contains("a.b"), "{text}");
    assert!(!text.contains("round_trip_seconds{node=\"n1\",relay=\"r2\""), "{text}");
}

#[test]
fn every_metric_that_an_alert_uses_is_exported() {
    let text = all_metrics();
    let rules = include_str!("../../../../packaging/monitoring/raftbank.rules.yml");
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let names: BTreeSet<&str> = rules
        .split(|c| !is_name(c))
        .filter(|word| word.starts_with("raftbank_") || word.starts_with("process_"))
        .collect();
    assert!(names.len() > 15, "{names:?}");
    for name in names {
        let is_there = |line: &str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' ']));
        assert!(text.lines().any(is_there), "{name} is not in\n{text}");
    }
}
