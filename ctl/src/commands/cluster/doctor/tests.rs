//! Findings for synthetic directories and responses.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftbank_api::{
    ApiError, Diagnosis, FailKind, Finding, LastBackup, Level, MemberDiagnosis, RelayDiagnosis, RelayMember,
    RelayStatusReply, Scrub, StorageReply,
};

use super::{HostView, as_json, as_text, backup, clock, cluster, data_dir, examine, relay, scrub};
use crate::local::diagnosis::Absence;
use crate::local::files::GenesisFile;
use crate::local::paths::NodePaths;
use crate::output::{Format, Out, maintenance};

fn view(dir: &Path) -> HostView {
    let text = format!("node = {{ id = 'n1', data_dir = {:?}, key = {:?} }}", dir.join("data"), dir.join("key"));
    let node = crate::local::files::parse_node("n1.toml".as_ref(), &text, &[]).expect("valid");
    HostView {
        limit: Duration::from_secs(60),
        paths: NodePaths { socket: dir.join("n1.sock"), ..NodePaths::default() },
        node: Ok(node),
        genesis: None,
        diagnosis: Err("no response".to_owned()),
        storage: None,
        blinded: None,
        verdict: None,
        why: None,
        relay_config: dir.join("relayd.toml"),
        relay_socket: dir.join("relay.sock"),
        is_relay_specified: false,
        relay: Ok(()),
        relay_diagnosis: Err("no response".to_owned()),
        relay_list: None,
    }
}

fn levels(findings: &[Finding]) -> Vec<(&str, Level)> {
    findings.iter().map(|finding| (finding.check.as_str(), finding.level)).collect()
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn data_directory_is_judged_by_its_contents_and_modes() {
    let dir = tempfile::tempdir().unwrap();
    let view = view(dir.path());
    assert_eq!(levels(&data_dir::check(&view)), [("data.folder", Level::Problem)]);
    let data = dir.path().join("data");
    fs::create_dir(&data).unwrap();
    assert_eq!(levels(&data_dir::check(&view)), [("data.folder", Level::Problem)]);
    fs::write(data.join("meta"), "").unwrap();
    let key = dir.path().join("key");
    fs::write(&key, "").unwrap();
    chmod(&data, 0o750);
    chmod(&key, 0o600);
    assert!(data_dir::check(&view).iter().all(|finding| finding.level == Level::Ok), "{:?}", data_dir::check(&view));
    chmod(&data, 0o757);
    chmod(&key, 0o640);
    fs::write(data.join("corrupt"), "block 7\nis wrong.\n").unwrap();
    let findings = data_dir::check(&view);
    let bad: Vec<_> = findings.iter().filter(|finding| finding.level == Level::Problem).collect();
    assert_eq!(
        bad.iter().map(|finding| finding.check.as_str()).collect::<Vec<_>>(),
        ["data.mode", "data.marker", "node.key"]
    );
    assert!(bad.iter().all(|finding| finding.remedy.is_some()));
    assert!(bad[1].message.ends_with("‹block 7 is wrong.›"), "{}", bad[1].message);
    chmod(&data, 0o755);
    assert!(levels(&data_dir::check(&view)).contains(&("data.mode", Level::Warning)));
}

#[tokio::test]
async fn sample_node_files_are_ignored_on_a_relay_only_machine() {
    let dir = tempfile::tempdir().unwrap();
    let sample = GenesisFile { sample_salt: true, ..GenesisFile::default() };
    let problems = |is_relay_there: bool| {
        let why = Absence { code: "not_configured", message: String::new(), next: Vec::new() };
        let mut view = HostView { genesis: Some(Ok(sample.clone())), why: Some(why), ..view(dir.path()) };
        if is_relay_there {
            let status = RelayStatusReply {
                software: String::new(),
                uptime_ms: 0,
                cluster_id: None,
                members: Vec::new(),
                faults: false,
                counters: Default::default(),
            };
            view.relay_diagnosis = Ok(RelayDiagnosis { status, refused: Vec::new() });
        }
        async {
            let findings = examine(Arc::new(view.without_samples())).await;
            // The relay's own file is checked only if a `raftbank-relayd` happens to be in PATH.
            let of_node = findings.into_iter().filter(|finding| finding.check != "config.relay");
            of_node.filter(|finding| finding.level == Level::Problem).collect::<Vec<_>>()
        }
    };
    assert!(levels(&problems(false).await).contains(&("config.salt", Level::Problem)));
    assert_eq!(problems(true).await, []);
}

fn three_nodes(dir: &Path, change: impl FnOnce(&mut Diagnosis)) -> HostView {
    let member = |id: &str| MemberDiagnosis {
        id: id.to_owned(),
        own: id == "n1",
        reachable: true,
        clock_offset_ms: Some(3),
        software: Some("raftbankd/1".to_owned()),
        heard_ms: Some(5),
        ..MemberDiagnosis::default()
    };
    let mut of =
        Diagnosis { node: "n1".to_owned(), members: ["n1", "n2", "n3"].map(member).to_vec(), ..Diagnosis::default() };
    change(&mut of);
    HostView { diagnosis: Ok(of), ..view(dir) }
}

#[tokio::test]
async fn relay_is_not_called_unused_during_an_outage() {
    let dir = tempfile::tempdir().unwrap();
    for (leader, is_reported) in [(None, false), (Some("n2".to_owned()), true)] {
        let mut view = three_nodes(dir.path(), |diagnosis| diagnosis.leader = leader);
        let member = |id: &str| RelayMember { id: id.to_owned(), connected: false, software: String::new(), queued: 0 };
        let status = RelayStatusReply {
            software: String::new(),
            uptime_ms: 60_000,
            cluster_id: None,
            members: ["n1", "n2", "n3"].map(member).to_vec(),
            faults: false,
            counters: Default::default(),
        };
        view.relay_diagnosis = Ok(RelayDiagnosis { status, refused: Vec::new() });
        let findings = relay::check(&view).await;
        assert_eq!(findings.iter().any(|finding| finding.check == "relay.unused"), is_reported);
    }
}

fn worst(view: &HostView) -> Vec<(String, Level)> {
    let findings = cluster::check(view, None).into_iter().filter(|finding| finding.level > Level::Note);
    findings.map(|finding| (finding.check, finding.level)).collect()
}

#[test]
fn reports_each_cluster_problem() {
    let dir = tempfile::tempdir().unwrap();
    let found = |change: fn(&mut Diagnosis)| worst(&three_nodes(dir.path(), change));
    assert_eq!(found(|_| {}), []);
    // Each check passes on the node's findings for its subject.
    let with_findings = |of: &mut Diagnosis| {
        of.findings = vec![Finding::problem("cluster.behind", "m", "r"), Finding::problem("relay.link", "m", "r")];
    };
    assert_eq!(found(with_findings), [("cluster.behind".to_owned(), Level::Problem)]);
    assert_eq!(three_nodes(dir.path(), with_findings).node_findings("relay.").len(), 1);
    assert_eq!(
        found(|of| of.members[2].software = Some("raftbankd/2".to_owned())),
        [("cluster.versions".to_owned(), Level::Warning)]
    );
    assert_eq!(found(|of| of.members[2].software = None), []);
    let other = cluster::check(&three_nodes(dir.path(), |_| {}), Some("ff"));
    assert!(levels(&other).contains(&("cluster.genesis", Level::Problem)));
}

#[tokio::test]
async fn clock_offset_sets_the_level() {
    let dir = tempfile::tempdir().unwrap();
    for (offset_ms, level) in [(-900, Level::Ok), (-1_500, Level::Warning), (20_000, Level::Problem)] {
        let view = three_nodes(dir.path(), |of| of.members[1].clock_offset_ms = Some(offset_ms));
        assert!(levels(&clock::check(&view).await).contains(&("clock.offset", level)), "{offset_ms}");
    }
}

#[test]
fn text_and_json_show_the_same_findings() {
    let findings = [Finding::ok("a.b", "fine"), Finding::problem("c.longer", "bad", "do this")];
    let object = as_json(&findings);
    assert_eq!(object["ok"], false);
    assert_eq!(object["findings"][0]["remedy"], serde_json::Value::Null);
    assert_eq!(object["findings"][1]["level"], "problem");
    let text = as_text(&findings, Out::new(Format::Table));
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[0], "ok       a.b       fine");
    assert_eq!(lines[3], "                   -> do this");
    assert_eq!(lines.last(), Some(&"1 problem, 0 warnings"));
    assert_eq!(as_json(&findings[..1])["ok"], true);
}

#[test]
fn scrub_is_overdue_after_two_intervals_and_an_hour() {
    const HOUR_MS: u64 = 3_600_000;
    const NOW_MS: u64 = 1_000 * HOUR_MS;
    let check = |storage: Result<StorageReply, ApiError>, uptime_ms| {
        let diagnosis = Ok(Diagnosis { uptime_ms, ..Diagnosis::default() });
        scrub::check(&HostView { diagnosis, storage: Some(storage), ..view(Path::new("/nowhere")) }, NOW_MS)
    };
    let aged = |age_ms: Option<u64>| StorageReply {
        last_scrub: age_ms.map(|age_ms| Scrub { finished_ms: NOW_MS - age_ms, bytes: 5 << 20, corrupt_snapshots: 0 }),
        scrub_interval_ms: 24 * HOUR_MS,
        ..StorageReply::default()
    };
    let level = |age_ms, uptime_ms| check(Ok(aged(age_ms)), uptime_ms).unwrap().level;
    assert_eq!(level(Some(49 * HOUR_MS), NOW_MS), Level::Ok);
    assert_eq!(level(Some(49 * HOUR_MS + 1), 0), Level::Warning);
    assert_eq!(level(None, 49 * HOUR_MS), Level::Note);
    assert_eq!(level(None, 49 * HOUR_MS + 1), Level::Warning);

    let last_scrub = Some(Scrub { finished_ms: NOW_MS, bytes: 1 << 20, corrupt_snapshots: 2 });
    let repaired = check(Ok(StorageReply { last_scrub, ..aged(None) }), 0).unwrap();
    assert_eq!(repaired.level, Level::Warning);
    assert!(repaired.message.ends_with("corrupt snapshots removed: 2"), "{repaired:?}");

    let running = StorageReply { scrubbing_bytes: Some(2 << 20), ..aged(Some(3 * HOUR_MS)) };
    let text = "finished 3 h ago, 5 MiB read; running now, 2 MiB read so far";
    assert_eq!(maintenance::last_scrub(&running, NOW_MS), text);
    assert!(maintenance::last_scrub(&aged(Some(0)), NOW_MS - 1).starts_with("finished 0 s ago"), "the clock went back");

    assert_eq!(check(Err(ApiError::new(FailKind::Internal, "disk", "EIO")), 0).unwrap().level, Level::Note);
}

#[test]
fn backup_is_overdue_after_26_hours() {
    const NOW_MS: u64 = 100 * 3_600_000;
    let check = |age_ms: Option<u64>| {
        let last_backup = age_ms.map(|age_ms| LastBackup { finished_ms: NOW_MS - age_ms, height: 7 });
        let storage = Some(Ok(StorageReply { last_backup, ..StorageReply::default() }));
        backup::check(&HostView { storage, ..view(Path::new("/nowhere")) }, NOW_MS).unwrap()
    };
    let levels = [None, Some(26 * 3_600_000), Some(26 * 3_600_000 + 1)].map(|age_ms| check(age_ms).level);
    assert_eq!(levels, [Level::Note, Level::Ok, Level::Warning]);
    assert_eq!(check(Some(180_000)).message, "the last backup finished 3 min ago, up to block 7");
}
