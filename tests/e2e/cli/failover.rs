//! `bankctl` against a slow or degraded cluster: adaptive timeouts, failover to another node, and pipelining in the
//! shell.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use raftbank_api::LinkCommand;
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::wait::until;
use serde_json::Value;

/// Spawns `bankctl` with these sockets and this standard input.
fn spawn(sockets: &[PathBuf], arguments: &[&str], input: &str) -> Child {
    let mut command = Command::new(program("bankctl").unwrap());
    command.env("BANKCTL_SOCKET", std::env::join_paths(sockets).unwrap()).args(arguments);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child
}

/// The JSON lines of a successful run.
fn lines(output: &Output) -> Vec<Value> {
    lines_with_code(0, output)
}

fn lines_with_code(exit_code: i32, output: &Output) -> Vec<Value> {
    assert_eq!(output.status.code(), Some(exit_code), "{output:?}");
    output.stdout.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect()
}

fn run(sockets: &[PathBuf], arguments: &[&str]) -> Value {
    let output = spawn(sockets, &[&["-o", "json"], arguments].concat(), "").wait_with_output().unwrap();
    lines(&output).swap_remove(0)
}

/// Waits until a node has `count` requests in flight.
async fn wait_for_in_flight(cluster: &Cluster, node: usize, count: u64) {
    let deadline = Instant::now() + PATIENCE;
    while cluster.status(node).await.is_none_or(|status| status.pending != count) {
        assert!(Instant::now() < deadline, "not {count} at once: {:?}", cluster.status(node).await);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn timeout_adapts_to_a_slow_cluster() {
    let timers = Some([500, 2_500, 6_000]);
    let mut cluster = Cluster::start(Plan { timers, ..Plan::new(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    // Four hops (follower, leader, followers and back) take six seconds, longer than the timeout on a fast cluster.
    let slow = LinkCommand::Delay { min_ms: 1_500, max_ms: 1_500, for_ms: None };
    cluster.relay().link(slow).await.unwrap();
    let follower = cluster.socket((leader + 1) % 3);
    assert_eq!(run(&[follower], &["transfer", "a0", "a1", "1"])["outcome"], "committed");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn client_fails_over_from_a_dead_or_isolated_node() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let sockets = cluster.sockets();
    let timeout = ["--timeout", "30s"];
    let credit = |id: &str| [&timeout[..], &["-o", "json", "credit", "a0", "1", "--id", id]].concat().join(" ");
    let credit = |id: &str| spawn(&sockets, &credit(id).split(' ').collect::<Vec<_>>(), "");

    // The first node accepts the request, has no leader, and dies before it responds.
    partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
    for node in 0..3 {
        until("no leader", async || cluster.status(node).await.filter(|status| status.leader.is_none())).await;
    }
    let child = credit("broken-off");
    wait_for_in_flight(&cluster, 0, 1).await;
    cluster.kill_node(0).unwrap();
    partition(&cluster, &[&[0], &[1, 2]]).await.unwrap();
    let printed = lines(&child.wait_with_output().unwrap()).swap_remove(0);
    assert_eq!((&printed["outcome"], &printed["duplicate"]), (&"committed".into(), &false.into()), "{printed}");

    // The first node is down.
    assert_eq!(lines(&credit("dead").wait_with_output().unwrap())[0]["outcome"], "committed");
    let output = spawn(&sockets, &["-o", "json", "status"], "").wait_with_output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(lines(&output)[0]["node"], "n2");
    assert!(printed.contains("served by"), "{printed}");
    assert!(printed.contains("n2.sock"), "{printed}");

    // The first node is up, but reports that it has no leader.
    cluster.start_node(0).unwrap();
    wait_for_in_flight(&cluster, 0, 0).await;
    assert_eq!(lines(&credit("alone").wait_with_output().unwrap())[0]["outcome"], "committed");
    assert_eq!(run(&sockets[1..], &["balance", "a0"])["balance"], "1000003", "each was executed once");

    // No node has a leader, so the request is certainly not executed.
    partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
    let deadline = Instant::now() + PATIENCE;
    for node in 0..3 {
        while cluster.status(node).await.is_none_or(|status| status.leader.is_some()) {
            assert!(Instant::now() < deadline, "{} still has a leader", node + 1);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    // On a busy machine, the node's last response can come after the timeout. The outcome is then rightly unknown.
    let output = until("a response within the timeout", async || {
        let output = spawn(&sockets, &["--timeout", "3s", "credit", "a0", "1"], "").wait_with_output().unwrap();
        let is_late = String::from_utf8_lossy(&output.stderr).contains("no response arrived");
        (!is_late).then_some(output)
    })
    .await;
    assert_eq!(output.status.code(), Some(4), "{output:?}");
}

#[tokio::test]
async fn shell_pipelines_commands() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    // No response arrives until the partition heals.
    partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
    let mut script = "use a0\n".to_owned();
    for payment in 0..20 {
        script += &format!("credit 1 --id given-{payment}\ntransfer a1 a2 1\n");
    }
    script += "credit -5\ndebit -5\nquery\nquery a2\ntransfer a2 a3 2000000\n";
    let arguments = ["-o", "jsonl", "--timeout", "60s", "shell"];
    let shell = spawn(&[cluster.socket(0)], &arguments, &script);
    wait_for_in_flight(&cluster, 0, 32).await;
    heal(&cluster).await.unwrap();
    let responses = lines_with_code(3, &shell.wait_with_output().unwrap());

    assert_eq!(responses.len(), 45, "{responses:?}");
    let ids: BTreeSet<&str> = responses[..40].iter().map(|response| response["id"].as_str().unwrap()).collect();
    assert_eq!(ids.len(), 40, "each has an id of its own");
    for (index, response) in responses[..40].iter().enumerate() {
        assert_eq!(response["outcome"], "committed", "{response}");
        let is_next = response["id"] == format!("given-{}", index / 2).as_str();
        assert_eq!(is_next, index % 2 == 0, "in the order of the commands: {responses:?}");
    }
    for (response, advice) in responses[40..42].iter().zip(["withdraw a0 5", "deposit a0 5"]) {
        assert_eq!(response["error"]["code"], "bad_amount");
        assert!(response["next"][0].as_str().unwrap().contains(advice), "{response}");
    }
    let balances = (&responses[42]["balance"], &responses[43]["balance"]);
    assert_eq!(balances, (&"1000020".into(), &"1000020".into()), "a read sees all earlier payments");
    assert_eq!(responses[44]["error"]["code"], "insufficient_funds");
}

#[tokio::test]
async fn shell_accepts_any_text_and_continues_after_a_bad_line() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    // A line break in a memo must not start a command.
    let memo = "gift\ncredit a0 1000 \"";
    let words = ["transfer", "a0", "a1", "5", "--id", "gift", "--memo", memo];
    let mut script = format!("{}\n[1]\nbalance ", serde_json::to_string(&words).unwrap()).into_bytes();
    script.extend(b"\xff\nbalance a1\n");
    let mut command = Command::new(program("bankctl").unwrap());
    command.env("BANKCTL_SOCKET", cluster.socket(0)).args(["-o", "jsonl", "shell"]);
    let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    shell.stdin.take().unwrap().write_all(&script).unwrap();
    let responses = lines_with_code(2, &shell.wait_with_output().unwrap());
    assert_eq!(responses.len(), 4, "{responses:?}");
    assert_eq!(responses[0]["outcome"], "committed");
    assert!(responses[1..3].iter().all(|response| response["error"]["exit"] == 2), "{responses:?}");
    assert_eq!(responses[3]["balance"], "1000005");
    assert_eq!(run(&[cluster.socket(0)], &["show", "gift"])["memo"], memo);
}

#[tokio::test]
async fn selected_account_completes_only_short_commands_and_does_not_outlive_a_failed_use() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let mut script = "use a0\ntransfer a1 5 --memo short\ntransfer a2 a3 --memo full 7\n".to_owned();
    for slip in ["Sue a1", "use ''", "use a1 a2", "use 'a1"] {
        script += &format!("{slip}\nwithdraw 100\nuse a0\n");
    }
    script += "balance\nbalance a3\nwithdraw 10 --memo order 17\n";
    script += "transfer a1 5 --memo order 17\nuse\nwithdraw 10 --memo order 17\n";
    let responses =
        lines_with_code(2, &spawn(&cluster.sockets(), &["--json", "shell"], &script).wait_with_output().unwrap());
    assert_eq!([&responses[10]["balance"], &responses[11]["balance"]], ["999995", "1000007"], "{responses:?}");
    assert_eq!(responses[12..].iter().map(|response| &response["error"]["code"]).collect::<Vec<_>>(), ["usage"; 4]);
}

#[tokio::test]
async fn shell_runs_all_pasted_lines() {
    if Command::new("script").arg("--version").output().is_err() {
        raftbank_os::skipped("`script` is needed for a terminal");
        return;
    }
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let shell = format!("{} --socket {} shell", program("bankctl").unwrap().display(), cluster.socket(0).display());
    let mut command = Command::new("script");
    command.args(["-qfec", &shell, "/dev/null"]).stdin(Stdio::piped()).stdout(Stdio::null());
    let mut terminal = command.spawn().unwrap();
    let mut keys = terminal.stdin.take().unwrap();
    keys.write_all(b"transfer a0 a1 1\ntransfer a0 a1 2\ntransfer a0 a1 4\n").unwrap();
    let deadline = Instant::now() + PATIENCE;
    while cluster.node(0).balance("a1", false).await.unwrap().state.balance != 1_000_007 {
        assert!(Instant::now() < deadline, "{:?}", cluster.node(0).balance("a1", false).await);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    keys.write_all(b"exit\n").unwrap();
    terminal.wait().unwrap();
}

#[tokio::test]
async fn statement_is_complete_or_fails() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    partition(&cluster, &[&[0], &[1, 2]]).await.unwrap();
    cluster.leader_among(&[1, 2]).await.unwrap();
    cluster.ctl(1).text(&["transfer", "a0", "a1", "7", "--id", "rent"]).unwrap();
    let alone = cluster.ctl(0).impatient().run(&["statement", "a1"]).unwrap();
    assert!(alone.status.code() == Some(4) && alone.stdout.is_empty(), "{alone:?}");
    heal(&cluster).await.unwrap();
    let statement = cluster.ctl(0).json(&["statement", "a1"]).unwrap();
    assert_eq!(statement["closing"], "1000007", "{statement}");
}
