//! Seeing consensus and the chain from the command line: `status`, `blocks` and `dev messages`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{DevUp, eventually};
use raftbank_tests::process::{Process, signal_to, wait_until_stopped};
use raftbank_tests::terminal::Terminal;
use serde_json::{Value, json};

/// `bankctl` in the directory where `dev up` runs, without a socket.
fn command(up: &DevUp, line: &str) -> Command {
    let mut command = Command::new(program("bankctl").unwrap());
    command.args(line.split(' ')).current_dir(up.dir.parent().unwrap());
    command.env_remove("BANKCTL_SOCKET").env_remove("BANKCTL_RELAY_SOCKET");
    command
}

fn run(up: &DevUp, line: &str) -> Output {
    command(up, line).output().unwrap()
}

fn json(up: &DevUp, line: &str) -> Value {
    serde_json::from_slice(&run(up, &format!("{line} --json --timeout 30s")).stdout).unwrap()
}

fn text(up: &DevUp, line: &str) -> String {
    String::from_utf8(run(up, line).stdout).unwrap()
}

fn column(status: &Value, field: &str) -> Value {
    status["nodes"].as_array().unwrap().iter().map(|row| row[field].clone()).collect()
}

#[test]
fn status_shows_both_sides_of_a_partition_and_marks_hearsay() {
    // `bankctl` would partition the installed cluster, and pay on it.
    if Path::new("/run/raftbank").exists() {
        raftbank_os::skipped("this machine has a /run/raftbank");
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let arguments = ["--no-http", "--engine", "paxos", "--accounts", "alice:9,bob:0"];
    let up = DevUp::start(&dir.path().join("raftbank-dev"), &arguments).unwrap();
    assert!(up.terminal().unwrap().contains("consensus engine: paxos"));
    eventually("a leader has voted for itself, and knows its peers' heads", || {
        let Some(leader) = json(&up, "status")["leader"].as_str().map(str::to_owned) else { return false };
        let status = json(&up, &format!("status --node {leader}"));
        let via = Value::from_iter(["n1", "n2", "n3"].map(|name| (name != leader).then(|| leader.clone())));
        assert_eq!(status["engine"], "paxos");
        assert_eq!(column(&status, "via"), via);
        status["vote"] == *leader && column(&status, "head") == json!([status["head"], status["head"], status["head"]])
    });
    // A follower may hear of the other follower later than the leader does.
    eventually("n1 has heard of both peers", || column(&json(&up, "status --node n1"), "height") == json!([0, 0, 0]));

    let mut trace = Process::spawn(command(&up, "dev messages --for 120s").stdout(Stdio::piped())).unwrap();
    let mut messages = BufReader::new(trace.stdout.take().unwrap()).lines().map(Result::unwrap);
    messages.next().unwrap();
    let mut watch = Terminal::start(&command(&up, "watch")).unwrap();
    watch.expect("role").unwrap();
    assert!(run(&up, "partition set n1/n2,n3").status.success());
    assert!(messages.any(|line| line.contains("n1 -> n2") && line.ends_with("[dropped: partition]")));
    assert_eq!(json(&up, "transfer alice bob 1 --id x")["height"], 1);
    assert_eq!(json(&up, "show x")["height"], 1);
    assert_eq!(json(&up, "block 1")["height"], 1);
    watch.expect("balance  bob  1").unwrap();
    watch.press("\x03").unwrap();
    let append = messages.find(|line| line.ends_with(": block 1")).unwrap();
    assert!(append.contains("accept: ballot"), "{append}");
    assert!(!append.contains("n1"), "{append}");
    eventually("n1 has no leader, but its status names one", || {
        let status = json(&up, "status");
        assert_eq!(column(&status, "height")[0], 0);
        column(&status, "height") == json!([0, 1, 1])
            && column(&status, "via") == json!([null, null, null])
            && text(&up, "status").contains("as far as n1 knows; n")
    });
    eventually("n1 alone has only old news", || text(&up, "status --node n1").matches("old: via n1, ").count() == 2);

    let verdict = |flags: &str| {
        let output = run(&up, &format!("status --json{flags}"));
        let status: Value = serde_json::from_slice(&output.stdout).unwrap();
        json!([output.status.code(), status["availability"], status["fault_tolerance"]])
    };
    eventually("the check to pass", || verdict(" --check") == json!([0, "available", 0]));
    assert_eq!(verdict(" --node n1"), json!([0, "unknown", null]));
    assert_eq!(verdict(" --node n1 --check"), json!([4, "unknown", null]));
    eventually("a finding that is not an outage's", || text(&up, "status").contains("n1 is cut off, and the cluster"));
    eventually("doctor's warning", || text(&up, "doctor").contains("warning  cluster.tolerance"));

    for read in ["receipt nothing", "transfer alice bob 1 --dry-run"] {
        let error = run(&up, &format!("{read} --node n1 --timeout 1s")).stderr;
        assert!(!error.is_empty(), "{read} has no such flag");
        assert!(!String::from_utf8_lossy(&error).contains("--local"), "{read} has no such flag");
    }

    // With this timeout, waiting for n1 would outlast the test.
    let cluster: Value = serde_json::from_slice(&std::fs::read(up.dir.join("cluster.json")).unwrap()).unwrap();
    let pid = u32::try_from(cluster["nodes"][0]["pid"].as_u64().unwrap()).unwrap();
    signal_to(pid, libc::SIGSTOP).unwrap();
    wait_until_stopped(pid);
    let status: Value = serde_json::from_slice(&run(&up, "status --json --timeout 23h").stdout).unwrap();
    signal_to(pid, libc::SIGCONT).unwrap();
    assert_ne!(status["node"], "n1");
    assert_eq!(status["nodes"][0]["state"], "unreachable");
    assert_eq!(status.to_string().matches("\"role\":").count(), 1, "scripts search the text for the node's own");

    assert!(run(&up, "dev kill relay").status.success());
    let advice = text(&up, "doctor --node n2");
    assert!(advice.contains("-> bankctl dev start relay\n"), "{advice}");
    assert!(!["systemctl", "timer", "token import", "their machines"].iter().any(|word| advice.contains(word)));

    assert!(json(&up, "status --node n9")["error"]["message"].as_str().unwrap().ends_with("found n1, n2, n3"));
    for _ in 0..2 {
        assert!(run(&up, "dev down").status.success());
        assert!(!up.dir.join("n2.sock").exists());
        assert!(up.dir.join("n2").exists());
    }
    assert_eq!(run(&up, "dev down --dir elsewhere").status.code(), Some(2));
    assert_eq!(run(&up, "status --node n2").status.code(), Some(4), "a node that is down keeps its name");
    assert_eq!(text(&up, "version"), text(&up, "--version"));
}

#[tokio::test]
async fn limit_selects_the_newest_blocks_of_a_range() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    for _ in 0..5 {
        ctl.json(&["deposit", "a0", "1"]).unwrap();
    }
    let heights = |flags: &str| {
        let text = ctl.text(&"blocks -o jsonl".split(' ').chain(flags.split(' ')).collect::<Vec<_>>()).unwrap();
        text.lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap()["height"].as_u64().unwrap())
            .collect::<Vec<_>>()
    };
    assert_eq!(heights("--limit 2"), [4, 5]);
    assert_eq!(heights("--limit 2 --to 3"), [2, 3]);
    assert_eq!(heights("--limit 9 --from 4"), [4, 5]);
    assert_eq!(heights("--limit 1 --to -0s"), [5]);
    assert_eq!(heights("--limit 9 --from 2999-01-01T00:00Z"), [0; 0]);
    assert_eq!(ctl.json(&["block", "latest"]).unwrap(), ctl.json(&["block", "5"]).unwrap());
}
