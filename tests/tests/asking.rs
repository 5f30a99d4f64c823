//! `bankctl` and a bank that is slow, or has a dead node: it waits as long as the bank needs, asks another node, and sends
//! the next command of a shell before the last answer.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use raftbank_api::LinkCommand;
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use serde_json::Value;

/// Begins `bankctl` for whoever answers at one of these sockets, and gives it something to read.
fn begin(sockets: &[PathBuf], arguments: &[&str], input: &str) -> Child {
    let mut command = Command::new(program("bankctl").unwrap());
    command.env("BANKCTL_SOCKET", std::env::join_paths(sockets).unwrap()).args(arguments);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child
}

/// The lines that it prints, if it ends well.
fn lines(output: &Output) -> Vec<Value> {
    assert!(output.status.success(), "{output:?}");
    output.stdout.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect()
}

fn ask(sockets: &[PathBuf], arguments: &[&str]) -> Value {
    let output = begin(sockets, &[&["-o", "json"], arguments].concat(), "").wait_with_output().unwrap();
    lines(&output).swap_remove(0)
}

/// Waits until so many requests are under way at a node.
async fn under_way(cluster: &Cluster, node: usize, count: u64) {
    let deadline = Instant::now() + PATIENCE;
    while cluster.status(node).await.is_none_or(|status| status.pending != count) {
        assert!(Instant::now() < deadline, "not {count} at once: {:?}", cluster.status(node).await);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn a_slow_bank_is_waited_for_without_a_flag() {
    let timers = Some([500, 2_500, 6_000]);
    let mut cluster = Cluster::start(Plan { timers, ..Plan::new(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    // To the leader, to its followers, and both ways back: six seconds, more than a command waits at a quick bank.
    let slow = LinkCommand::Delay { min_ms: 1_500, max_ms: 1_500, for_ms: None };
    cluster.relay().link(slow).await.unwrap();
    let follower = cluster.socket((leader + 1) % 3);
    assert_eq!(ask(&[follower], &["transfer", "a0", "a1", "1"])["outcome"], "committed");
}

#[tokio::test]
async fn of_several_nodes_one_that_is_dead_or_alone_stops_nobody() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let sockets = cluster.sockets();
    let patience = ["--timeout", "30s"];
    let credit = |id: &str| [&patience[..], &["-o", "json", "credit", "a0", "1", "--id", id]].concat().join(" ");
    let credit = |id: &str| begin(&sockets, &credit(id).split(' ').collect::<Vec<_>>(), "");

    // It takes the request, has no leader, and dies before it can say so.
    partition(&cluster, &[&[0], &[1, 2]]).await.unwrap();
    let asked = credit("broken-off");
    under_way(&cluster, 0, 1).await;
    cluster.kill_node(0).unwrap();
    let told = lines(&asked.wait_with_output().unwrap()).swap_remove(0);
    assert_eq!((&told["outcome"], &told["duplicate"]), (&"committed".into(), &false.into()), "{told}");

    // It is dead, and named first.
    assert_eq!(lines(&credit("dead").wait_with_output().unwrap())[0]["outcome"], "committed");
    let output = begin(&sockets, &["-o", "json", "status"], "").wait_with_output().unwrap();
    let told = String::from_utf8_lossy(&output.stderr);
    assert_eq!(lines(&output)[0]["node"], "n2");
    assert!(told.contains("served by") && told.contains("n2.sock"), "{told}");

    // It lives, and says that it finds no leader.
    cluster.start_node(0).unwrap();
    under_way(&cluster, 0, 0).await;
    assert_eq!(lines(&credit("alone").wait_with_output().unwrap())[0]["outcome"], "committed");
    assert_eq!(ask(&sockets[1..], &["balance", "a0"])["balance"], "1000003", "each was executed once");

    // None of them has one: certainly nothing was done.
    partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
    let deadline = Instant::now() + PATIENCE;
    for node in 0..3 {
        while cluster.status(node).await.is_none_or(|status| status.leader.is_some()) {
            assert!(Instant::now() < deadline, "{} still has a leader", node + 1);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    let output = begin(&sockets, &["--timeout", "3s", "credit", "a0", "1"], "").wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{output:?}");
}

#[tokio::test]
async fn a_shell_sends_the_next_command_before_the_last_answer() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    // Nothing is answered until the network heals.
    partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
    let mut script = "use a0\n".to_owned();
    for payment in 0..20 {
        script += &format!("credit 1 --id given-{payment}\ntransfer a1 a2 1\n");
    }
    script += "credit -5\ndebit -5\nquery\nquery a2\ntransfer a2 a3 2000000\n";
    let arguments = ["-o", "jsonl", "--timeout", "60s", "shell"];
    let shell = begin(&[cluster.socket(0)], &arguments, &script);
    under_way(&cluster, 0, 32).await;
    heal(&cluster).await.unwrap();
    let answers = lines(&shell.wait_with_output().unwrap());

    assert_eq!(answers.len(), 45, "{answers:?}");
    let ids: BTreeSet<&str> = answers[..40].iter().map(|answer| answer["id"].as_str().unwrap()).collect();
    assert_eq!(ids.len(), 40, "each has an id of its own");
    for (place, answer) in answers[..40].iter().enumerate() {
        assert_eq!(answer["outcome"], "committed", "{answer}");
        let is_next = answer["id"] == format!("given-{}", place / 2).as_str();
        assert_eq!(is_next, place % 2 == 0, "in the order of the commands: {answers:?}");
    }
    for (answer, advice) in answers[40..42].iter().zip(["debit a0 5", "credit a0 5"]) {
        assert_eq!(answer["error"]["code"], "bad_amount");
        assert!(answer["next"][0].as_str().unwrap().contains(advice), "{answer}");
    }
    let balances = (&answers[42]["balance"], &answers[43]["balance"]);
    assert_eq!(balances, (&"1000020".into(), &"1000020".into()), "a question sees all payments before it");
    assert_eq!(answers[44]["error"]["code"], "insufficient_funds");
}

#[tokio::test]
async fn a_shell_takes_any_text_and_a_wrong_line_costs_only_itself() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    // Text of a stranger, who hopes that a line break begins a command.
    let memo = "gift\ncredit a0 1000 \"";
    let words = ["transfer", "a0", "a1", "5", "--id", "gift", "--memo", memo];
    let mut script = format!("{}\n[1]\nbalance ", serde_json::to_string(&words).unwrap()).into_bytes();
    script.extend(b"\xff\nbalance a1\n");
    let mut command = Command::new(program("bankctl").unwrap());
    command.env("BANKCTL_SOCKET", cluster.socket(0)).args(["-o", "jsonl", "shell"]);
    let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    shell.stdin.take().unwrap().write_all(&script).unwrap();
    let answers = lines(&shell.wait_with_output().unwrap());
    assert_eq!(answers.len(), 4, "{answers:?}");
    assert_eq!(answers[0]["outcome"], "committed");
    assert!(answers[1..3].iter().all(|answer| answer["error"]["exit"] == 2), "{answers:?}");
    assert_eq!(answers[3]["balance"], "1000005");
    assert_eq!(ask(&[cluster.socket(0)], &["show", "gift"])["memo"], memo);
}

#[tokio::test]
async fn lines_that_are_typed_ahead_or_pasted_are_all_carried_out() {
    if Command::new("script").arg("--version").output().is_err() {
        raftbank_codec::skipped("there is no `script` here, which gives a terminal");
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
async fn a_statement_has_all_that_is_confirmed_or_says_that_it_may_not() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    partition(&cluster, &[&[0], &[1, 2]]).await.unwrap();
    cluster.leader_among(&[1, 2]).await.unwrap();
    cluster.ctl(1).text(&["transfer", "a0", "a1", "7", "--id", "rent"]).unwrap();
    let alone = cluster.ctl(0).impatient().run(&["statement", "a1"]).unwrap();
    let told = String::from_utf8_lossy(&alone.stderr);
    assert!(alone.status.success() && told.contains("recent payments may be missing"), "{alone:?}");
    heal(&cluster).await.unwrap();
    let statement = cluster.ctl(0).json(&["statement", "a1"]).unwrap();
    assert_eq!(statement["closing"], "1000007", "{statement}");
}
