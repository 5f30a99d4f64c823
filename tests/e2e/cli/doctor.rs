//! `bankctl doctor` reports nothing on a healthy cluster, and finds each injected defect with a remedy.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::ctl::eventually;
use rustix::fs::{FlockOperation, flock};
use serde_json::Value;

use crate::storage::aging::wait_until_compressed;
use crate::storage::scrub::node_with_sealed_ranges;

const PATIENCE: Duration = Duration::from_secs(60);

/// The exit code and JSON of `doctor` at a node.
fn doctor(cluster: &Cluster, node: usize) -> (i32, Value) {
    cluster.ctl(node).object(&["doctor"]).unwrap()
}

/// Runs `bankctl` without a cluster.
fn run(arguments: &[&str]) -> (i32, Value) {
    let output = Command::new(program("bankctl").unwrap()).args(["-o", "json"]).args(arguments).output().unwrap();
    let object = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    (output.status.code().unwrap(), object)
}

/// The messages of one check at this level. Also asserts that every warning and problem has a remedy.
fn found(object: &Value, check: &str, level: &str) -> Vec<String> {
    let findings = object["findings"].as_array().unwrap();
    for finding in findings {
        let bad = ["warning", "problem"].contains(&finding["level"].as_str().unwrap());
        assert!(!bad || finding["remedy"].as_str().is_some_and(|remedy| !remedy.is_empty()), "{finding}");
    }
    let wanted = findings.iter().filter(|finding| finding["check"] == check && finding["level"] == level);
    wanted.map(|finding| finding["message"].as_str().unwrap().to_owned()).collect()
}

fn assert_found(object: &Value, check: &str, level: &str) {
    assert!(!found(object, check, level).is_empty(), "no {level} of {check} in {object:#}");
}

/// Runs `doctor` until `holds`, because nodes take a moment to notice a change.
fn wait_for_doctor(cluster: &Cluster, node: usize, holds: impl Fn(i32, &Value) -> bool) -> Value {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let (code, object) = doctor(cluster, node);
        if holds(code, &object) {
            return object;
        }
        assert!(Instant::now() < deadline, "exit {code}: {object:#}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

async fn healthy() -> Cluster {
    // An election is a finding.
    let cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    for node in 0..3 {
        chmod(&cluster.data(node), 0o750);
    }
    let versions = |object: &Value| found(object, "cluster.versions", "ok").concat();
    wait_for_doctor(&cluster, 0, |code, object| code == 0 && versions(object).starts_with("n1, n2, n3: raftbankd/"));
    wait_for_doctor(&cluster, 0, |_, object| !found(object, "cluster.leader", "ok").is_empty());
    cluster
}

#[tokio::test]
#[ignore = "slow"]
async fn healthy_cluster_passes_and_file_defects_are_found() {
    let cluster = healthy().await;
    // Findings about the host are outside the test's control.
    let own = ["config.", "data.", "socket.", "relay.", "cluster."];
    let is_expected = |finding: &Value| {
        let check = finding["check"].as_str().unwrap();
        // No backup has been taken yet, and there is only one relay.
        let expected = if ["data.backup", "cluster.tolerance"].contains(&check) { "note" } else { "ok" };
        finding["level"] == expected || !own.iter().any(|group| check.starts_with(group))
    };
    // On a busy machine, a member or the relay can be slow for a moment.
    let object = wait_for_doctor(&cluster, 0, |code, object| {
        code == 0 && object["findings"].as_array().unwrap().iter().all(is_expected)
    });
    assert_eq!((&object["ok"], &object["schema"]), (&Value::from(true), &Value::from(1)), "{object:#}");
    for check in [
        "config.node",
        "config.relay",
        "config.member",
        "node.key",
        "data.marker",
        "disk.type",
        "disk.space",
        "relay.reachable",
        "relay.link",
        "cluster.majority",
        "cluster.leader",
        "cluster.genesis",
    ] {
        assert!(object["findings"].as_array().unwrap().iter().any(|finding| finding["check"] == check), "{check}");
    }

    let data = cluster.data(0);
    chmod(&data, 0o777);
    chmod(&cluster.key(0), 0o644);
    chmod(&cluster.socket(0), 0o666);
    fs::write(data.join("corrupt"), "block 7 is wrong.\n").unwrap();
    let (code, object) = doctor(&cluster, 0);
    assert_eq!(code, 1);
    for check in ["data.mode", "node.key", "data.marker", "socket.node"] {
        assert_found(&object, check, "problem");
    }
    chmod(&data, 0o750);
    chmod(&cluster.key(0), 0o600);
    chmod(&cluster.socket(0), 0o660);
    fs::remove_file(data.join("corrupt")).unwrap();

    let genesis = cluster.file("genesis.toml");
    let text = fs::read_to_string(&genesis).unwrap();
    fs::write(&genesis, text.replace("salt = \"", "salt = \"replace me, ")).unwrap();
    let (code, object) = doctor(&cluster, 0);
    assert_eq!(code, 1);
    assert_found(&object, "config.salt", "problem");
    assert!(found(&object, "cluster.genesis", "problem")[0].contains("genesis file defines"), "{object:#}");
    fs::write(&genesis, "members = [\n").unwrap();
    assert_found(&doctor(&cluster, 0).1, "config.node", "problem");
    fs::write(&genesis, text).unwrap();
    assert_eq!(doctor(&cluster, 0).0, 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn stopped_relay_and_members_are_found() {
    let mut cluster = healthy().await;
    cluster.kill_node(2).unwrap();
    let object = wait_for_doctor(&cluster, 0, |_, object| !found(object, "cluster.majority", "warning").is_empty());
    assert!(found(&object, "cluster.majority", "warning")[0].contains("n3 (last seen"), "{object:#}");
    assert_eq!(object["ok"], true, "{object:#}");

    cluster.kill_relay().unwrap();
    let object = wait_for_doctor(&cluster, 0, |_, object| !found(object, "relay.link", "problem").is_empty());
    assert_found(&object, "relay.reachable", "problem");
    wait_for_doctor(&cluster, 0, |code, object| code == 1 && !found(object, "cluster.majority", "problem").is_empty());

    cluster.kill_node(0).unwrap();
    let (code, object) = doctor(&cluster, 0);
    assert_eq!(code, 1);
    assert!(found(&object, "cluster.node", "problem")[0].contains("not running"), "{object:#}");
}

#[tokio::test]
#[ignore = "slow"]
async fn genesis_mismatch_is_reported_on_both_sides() {
    let mut cluster = healthy().await;
    cluster.kill_node(2).unwrap();
    fs::remove_dir_all(cluster.data(2)).unwrap();
    let other = fs::read_to_string(cluster.file("genesis.toml")).unwrap().replace("a test", "another");
    fs::write(cluster.file("other.toml"), other).unwrap();
    let config = fs::read_to_string(cluster.config(2)).unwrap().replace("genesis.toml", "other.toml");
    fs::write(cluster.config(2), config).unwrap();
    cluster.init(2).unwrap();
    cluster.start_node(2).unwrap();

    let object = wait_for_doctor(&cluster, 0, |_, object| !found(object, "cluster.genesis", "problem").is_empty());
    assert!(found(&object, "cluster.genesis", "problem")[0].contains("the relay rejected n3"), "{object:#}");
    assert!(object.to_string().contains("stop nothing until you know which cluster is production"), "{object:#}");
    let refused = |object: &Value| found(object, "relay.link", "problem").concat().contains("serves another bank");
    wait_for_doctor(&cluster, 2, |_, object| refused(object));
    assert!(refused(&status(&cluster, 2)));
}

fn status(cluster: &Cluster, node: usize) -> Value {
    cluster.ctl(node).object(&["status"]).unwrap().1
}

#[tokio::test]
#[ignore = "slow"]
async fn member_with_a_replaced_data_directory_reports_its_rejection() {
    let mut cluster = healthy().await;
    cluster.kill_node(2).unwrap();
    fs::remove_dir_all(cluster.data(2)).unwrap();
    // The machine's record and the relay would each prevent this.
    cluster.forget_memberships().unwrap();
    cluster.kill_relay().unwrap();
    cluster.init(2).unwrap();
    cluster.start_relay().await.unwrap();
    cluster.start_node(2).unwrap();

    let wanted = "n1 and n2 refuse this node: it restarted with a different data directory";
    let reports = |object: &Value| found(object, "cluster.refused", "problem").concat().starts_with(wanted);
    wait_for_doctor(&cluster, 2, |code, object| code == 1 && reports(object));
    assert!(reports(&status(&cluster, 2)));
    wait_for_doctor(&cluster, 0, |_, object| {
        found(object, "cluster.refuses", "problem").concat().contains("refuses n3")
    });
    let log = fs::read_to_string(cluster.file("n3.log")).unwrap();
    assert_eq!(log.matches("refuse this node").count(), 1, "{log}");
}

#[tokio::test]
#[ignore = "slow"]
async fn stalled_follower_reports_its_own_lag() {
    let mut cluster = healthy().await;
    let leader = cluster.leader().await.unwrap();
    let follower = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let ctl = cluster.ctl(leader);
    ctl.text(&["link", "cut", &name(leader), &name(follower)]).unwrap();
    ctl.text(&["open", "alice"]).unwrap();
    let reports = |object: &Value, check| found(object, check, "problem").concat();
    // The follower's election timeout must expire first.
    let alone = format!("this node has no contact with a leader, although it receives messages from {} (", name(other));
    wait_for_doctor(&cluster, follower, |code, object| {
        let behind = reports(object, "cluster.behind").contains("it is stalled");
        code == 1 && behind && reports(object, "cluster.leader").starts_with(&alone)
    });
    ctl.text(&["link", "clear"]).unwrap();
    wait_for_doctor(&cluster, follower, |code, _| code == 0);

    cluster.kill_node(follower).unwrap();
    cluster.kill_node(other).unwrap();
    let alone = |object: &Value| reports(object, "cluster.majority").contains("without this node: 1 of 3");
    wait_for_doctor(&cluster, leader, |code, object| code == 1 && alone(object));
    assert!(alone(&status(&cluster, leader)));
}

#[test]
fn full_tmpfs_is_found_without_a_node() {
    let dir = tempfile::tempdir().unwrap();
    let small = dir.path().join("small");
    fs::create_dir(&small).unwrap();
    let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", "size=32m", "tmpfs"]).arg(&small).output();
    if !mounted.is_ok_and(|output| output.status.success()) {
        raftbank_os::skipped("only root can mount a tmpfs");
        return;
    }
    let config = dir.path().join("n1.toml");
    let data = small.join("data");
    fs::create_dir(&data).unwrap();
    fs::write(
        &config,
        format!(
            "[node]\nid = \"n1\"\ndata_dir = {data:?}\ngenesis = \"g\"\nsocket = {:?}\n",
            dir.path().join("n1.sock")
        ),
    )
    .unwrap();
    let (code, object) = run(&["doctor", "--config", config.to_str().unwrap()]);
    let unmounted = Command::new("umount").arg(&small).output().unwrap();
    assert!(unmounted.status.success(), "{unmounted:?}");
    assert_eq!(code, 1);
    assert_found(&object, "disk.type", "warning");
    assert_found(&object, "disk.space", "problem");
}

#[test]
fn missing_installation_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let socket = dir.path().join("no.sock");
    let (code, object) = run(&["--socket", socket.to_str().unwrap(), "doctor"]);
    assert_eq!(code, 1);
    assert_found(&object, "cluster.node", "problem");
    assert_eq!(run(&["doctor", "--bogus"]).0, 2);
    let (code, object) = run(&["--socket", socket.to_str().unwrap(), "status"]);
    assert_eq!((code, object["error"]["code"].as_str()), (4, Some("no_socket")));
    assert!(object["next"].as_array().is_some_and(|next| next.len() > 1), "{object}");
}

#[test]
fn fifo_as_configuration_does_not_block() {
    let dir = tempfile::tempdir().unwrap();
    let pipe = dir.path().join("n1.toml");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut child = Command::new(program("bankctl").unwrap())
        .args(["--timeout", "20s", "doctor", "--config"])
        .arg(&pipe)
        .stdout(std::process::Stdio::null())
        .spawn()
        .unwrap();
    let deadline = Instant::now() + PATIENCE;
    while child.try_wait().unwrap().is_none() {
        if Instant::now() > deadline {
            child.kill().unwrap();
            panic!("it waits for a writer");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(child.wait().unwrap().code(), Some(1));
}

#[tokio::test]
async fn stopped_node_gets_start_advice_and_missing_ranges_are_found() {
    let mut cluster = node_with_sealed_ranges(&[("SCRUB_MIB_PER_S", "1000")]).await;
    wait_until_compressed(&cluster.data(0));
    eventually("the log to say so", || cluster.log(0).contains("compressed a sealed log range; 0 are left"));
    cluster.stop_node(0).await.unwrap();
    // A name that `doctor` cannot derive from the socket path.
    let config = cluster.file("other.toml");
    let data = cluster.data(0);
    let aside = cluster.file("aside");
    fs::rename(cluster.config(0), &config).unwrap();
    let finding = |check: &str| {
        let (_, doctor) = cluster.ctl(0).object(&["doctor", "--config", config.to_str().unwrap()]).unwrap();
        let found = doctor["findings"].as_array().unwrap().iter().find(|finding| finding["check"] == check).unwrap();
        format!("{} {} {}", found["level"], found["message"], found["remedy"])
    };

    let stopped = finding("cluster.node");
    assert!(stopped.contains(&format!("start it: raftbankd --config {}", config.display())), "{stopped}");
    let lock = fs::File::open(&data).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    let loading = finding("cluster.node");
    assert!(loading.contains("rebuilding its index"), "{loading}");
    assert!(!loading.contains("start it"), "{loading}");
    drop(lock);

    let mut ranges: Vec<_> = fs::read_dir(data.join("ranges")).unwrap().map(|entry| entry.unwrap().path()).collect();
    ranges.sort();
    assert!(ranges.len() >= 3, "{ranges:?}");
    assert!(finding("data.log").starts_with("\"ok\""), "{ranges:?}");
    for lost in [&ranges[0], &ranges[1], ranges.last().unwrap(), &ranges[1].join("db.lz4"), &data.join("ranges")] {
        fs::rename(lost, &aside).unwrap();
        let found = finding("data.log");
        assert!(found.starts_with("\"problem\""), "{found}");
        assert!(found.contains(lost.to_str().unwrap()), "{found}");
        assert!(found.contains("the node rewrites the range"), "{found}");
        fs::rename(&aside, lost).unwrap();
    }

    // As after a start without one of those files.
    fs::write(data.join("corrupt"), "a range is missing.\n").unwrap();
    let verified = Command::new(program("raftbankd").unwrap()).arg("--verify").arg(&data).output().unwrap();
    let note = String::from_utf8_lossy(&verified.stderr);
    assert!(verified.status.success(), "{note}");
    assert!(note.contains("will not start"), "{note}");
}

#[tokio::test]
async fn new_cluster_is_not_told_to_raise_its_feature_level() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    wait_for_doctor(&cluster, 0, |_, object| !found(object, "proofs.blinded", "note").is_empty());
}
