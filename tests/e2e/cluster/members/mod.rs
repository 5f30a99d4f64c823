//! Membership changes, relay failures and unauthorized peers, all under load.

mod key_rotation;
mod leaders_view;
mod mistakes;
mod signing;
mod standby;

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use raftbank_api::{Interest, WatchEvent};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan, name};
use raftbank_tests::history::{self, History};
use raftbank_tests::load::{Load, LoadPlan};
use raftbank_tests::{long, members};
use raftbank_wire::admission::{Answer, Hello, Roster, RosterEntry, Secret, ask};
use raftbank_wire::faults::Faults;
use tokio::net::TcpStream;

/// Clients of the first two nodes, with a generous timeout.
fn load(cluster: &Cluster, prefix: &str) -> Load {
    let sockets = cluster.sockets()[..2].to_vec();
    let timeout = PATIENCE;
    let rest = Duration::from_millis(10);
    Load::start(&LoadPlan { sockets, timeout, rest, ..LoadPlan::new(cluster, prefix) })
}

/// Asserts that the history is valid and that no request failed.
async fn assert_no_request_failed(cluster: &mut Cluster, recorded: &History) {
    let summary = history::check(cluster, recorded).await.unwrap();
    println!("{summary:?}");
    assert!(summary.committed > 100, "too little happened: {summary:?}");
    assert_eq!(summary.not_executed + summary.unknown, 0, "a transfer failed: {summary:?}\n{}", cluster.logs());
}

#[tokio::test]
#[ignore = "slow"]
async fn cluster_grows_and_shrinks_under_load() {
    let mut cluster = Cluster::start(Plan::new(3).aging()).await.unwrap();
    cluster.leader().await.unwrap();
    let load = load(&cluster, "members");
    for _ in 0..3 {
        cluster.add_member(0).await.unwrap();
    }
    // n4 has a vote of its own, so it replaces nobody.
    let key = members::public(4).to_string();
    assert_eq!(cluster.ctl(0).fails(3, &["member", "replace", "n3", "n4", &key]).unwrap(), "votes_already");
    // Repeating a removal changes nothing.
    for _ in 0..2 {
        cluster.ctl(0).text(&["member", "remove", "n3"]).unwrap();
    }
    cluster.retire(2).unwrap();
    for gone in [4, 5] {
        cluster.ctl(1).text(&["member", "remove", &name(gone)]).unwrap();
        cluster.retire(gone).unwrap();
    }
    assert!(load.progress(200, PATIENCE).await, "no progress\n{}", cluster.logs());
    let listed = cluster.ctl(0).json(&["member"]).unwrap();
    let rows: Vec<_> = listed["members"].as_array().unwrap().iter().map(|row| (&row["id"], &row["role"])).collect();
    assert_eq!(serde_json::json!(rows), serde_json::json!([["n1", "voter"], ["n2", "voter"], ["n4", "voter"]]));
    let recorded = load.finish().await.unwrap();
    assert_no_request_failed(&mut cluster, &recorded).await;
}

/// Waits until every node is connected to every relay.
async fn all_relays_connected(cluster: &Cluster) {
    let deadline = Instant::now() + PATIENCE;
    for node in cluster.members() {
        while !cluster.status(node).await.is_some_and(|status| status.relays.iter().all(|relay| relay.connected)) {
            assert!(Instant::now() < deadline, "{} lacks a relay\n{}", name(node), cluster.logs());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn alternating_relay_failures_fail_no_transfer() {
    let plan = Plan { relays: 2, ..Plan::stable(3) };
    // Longer than the longest election timeout: if the other relay did not carry the heartbeats, the term would rise.
    let outage = Duration::from_millis(plan.timers.unwrap()[2] + 500);
    let mut cluster = Cluster::start(plan).await.unwrap();
    let terms = cluster.converged().await.unwrap().term;
    all_relays_connected(&cluster).await;
    let load = load(&cluster, "relays");
    // Watchers of a node get an event for the lost relay.
    let mut events = cluster.node(0).watch(Interest::Balances).await.unwrap();
    cluster.kill_relay_at(1).unwrap();
    let lost = async { while !matches!(events.next().await, Ok(Some(WatchEvent::Relay { connected: false, .. }))) {} };
    tokio::time::timeout(PATIENCE, lost).await.unwrap();
    cluster.start_relay_at(1).await.unwrap();
    for round in 0..if long() { 20 } else { 2 } {
        all_relays_connected(&cluster).await;
        cluster.kill_relay_at(round % 2).unwrap();
        let (served, ()) = tokio::join!(load.progress(100, PATIENCE), tokio::time::sleep(outage));
        assert!(served, "no progress without a relay\n{}", cluster.logs());
        cluster.start_relay_at(round % 2).await.unwrap();
    }
    assert!(load.progress(20, PATIENCE).await, "no progress\n{}", cluster.logs());
    assert_eq!(
        cluster.node(0).status().await.unwrap().term,
        terms,
        "a relay's death has cost an election\n{}",
        cluster.logs()
    );
    let recorded = load.finish().await.unwrap();
    assert_no_request_failed(&mut cluster, &recorded).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn unauthorized_peers_at_the_relay_change_and_learn_nothing() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    cluster.converged().await.unwrap();
    let load = load(&cluster, "strangers");
    let status = cluster.node(0).status().await.unwrap();
    let entries = status.members.iter().map(|member| RosterEntry {
        number: member.number,
        name: member.id.clone(),
        key: [9; 32],
        votes: true,
    });
    // All public data and a higher roster version, but no member's key.
    let hello = |number| Hello {
        fenced: None,
        cluster_id: status.cluster_id,
        number,
        node: name(usize::from(number) - 1),
        incarnation: 7,
        software: "a stranger".to_owned(),
        roster: Roster { version: 99, members: entries.clone().collect() },
        faults: Faults { version: 99, set: Vec::new() },
    };
    for number in [1, 2, 3, 4].repeat(10) {
        let mut stream = TcpStream::connect(cluster.listen()).await.unwrap();
        let wrong = Secret::new([8; 32]);
        ask(&mut stream, (&wrong, &[5; 32]), &hello(number), PATIENCE).await.unwrap_err();
        let mut stream = TcpStream::connect(cluster.listen()).await.unwrap();
        let (response, _) =
            ask(&mut stream, (&Secret::new([7; 32]), &[5; 32]), &hello(number), PATIENCE).await.unwrap();
        let Answer::Refuse(refusal) = response else { panic!("{response:?}") };
        let message = &refusal.message;
        assert_eq!(refusal.code(), "not_a_member", "{message}");
        assert!((1..4).all(|member| !message.contains(&name(member - 1))), "{message}");
    }
    assert!(load.progress(200, PATIENCE).await, "no progress\n{}", cluster.logs());
    assert_eq!(cluster.node(0).status().await.unwrap().term, status.term, "{}", cluster.logs());
    let recorded = load.finish().await.unwrap();
    assert_no_request_failed(&mut cluster, &recorded).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn refound_recovers_from_quorum_loss() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let load = load(&cluster, "before");
    assert!(load.progress(100, PATIENCE).await, "no progress\n{}", cluster.logs());
    let recorded = load.finish().await.unwrap();
    cluster.converged().await.unwrap();
    cluster.ctl(0).save("old-keys.txt", &["keys"]).unwrap();
    cluster.retire(1).unwrap();
    cluster.retire(2).unwrap();

    let mut refound = Command::new(program("raftbankd").unwrap());
    refound.arg("--config").arg(cluster.config(0)).arg("--refound");
    assert!(!refound.output().unwrap().status.success(), "not while the node runs");
    assert!(cluster.stop_node(0).await.unwrap().success());
    let output = refound.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    // The relay still serves the old cluster, and must be reset.
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    cluster.kill_relay().unwrap();
    fs::remove_file(cluster.file("relay").join("members")).unwrap();
    cluster.start_relay().await.unwrap();
    for _ in 0..2 {
        cluster.add_member(0).await.unwrap();
    }
    let ctl = cluster.ctl(0);
    let known = cluster.file("old-keys.txt");
    assert_eq!(ctl.fails(6, &["keys", "--since", known.to_str().unwrap()]).unwrap(), "other_bank");
    // Everything that was acknowledged before is still there.
    let summary = history::check(&mut cluster, &recorded).await.unwrap();
    println!("{summary:?}");
}

#[tokio::test]
async fn receipt_verifies_with_current_keys_right_after_a_member_change() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "rent"]).unwrap();
    // Signed by two of the current three voters.
    ctl.text(&["checkpoint", "--min-height", "1"]).unwrap();
    cluster.add_member(0).await.unwrap();
    ctl.save("keys.txt", &["keys"]).unwrap();
    ctl.save("rent.txt", &["receipt", "rent"]).unwrap();
    ctl.text(&["verify-receipt", "rent.txt", "--keys", "keys.txt"]).unwrap();
}
