//! Every node's verdict is true, also about members on other machines and on a ledger with hardly any traffic.

use raftbank_tests::cluster::network::{clear, cut, delay, heal, partition};
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::ctl::{DevUp, eventually};
use raftbank_tests::gateway::Gateway;
use raftbank_tests::hung_disk;
use serde_json::{Value, json};

/// Waits until a node, asked on its own, gives this verdict. Returns its status.
fn await_verdict(cluster: &Cluster, node: usize, availability: &str, tolerance: Option<u64>) -> Value {
    let mut status = Value::Null;
    eventually(&format!("{} says {availability} with {tolerance:?}", name(node)), || {
        status = cluster.ctl(node).json(&["status"]).unwrap();
        status["availability"] == availability && status["fault_tolerance"] == json!(tolerance)
    });
    status
}

/// Three nodes that all work, the leader first, and two relays.
async fn healthy() -> (Cluster, [usize; 3]) {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::stable(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    for node in 0..3 {
        await_verdict(&cluster, node, "available", Some(1));
    }
    (cluster, [leader, (leader + 1) % 3, (leader + 2) % 3])
}

#[tokio::test]
async fn voter_that_misses_one_record_is_no_spare_and_a_second_one_stops_payments() {
    if !hung_disk::is_available() {
        return;
    }
    let (cluster, [leader, hung, other]) = healthy().await;
    let gateway = Gateway::start_at(&cluster, &[cluster.socket(other)]).await.unwrap();
    let first_disk = hung_disk::hang(cluster.pid(hung).unwrap()).unwrap();
    cluster.ctl(leader).json(&["deposit", "a0", "1"]).unwrap();
    for node in [leader, other] {
        let status = await_verdict(&cluster, node, "available", Some(0));
        let listed = cluster.ctl(node).json(&["member"]).unwrap();
        for rows in [&status["members"], &status["nodes"], &listed["members"]] {
            assert_eq!(rows[hung]["working"], false, "{rows}");
            assert!(rows[hung]["lag_ms"].as_u64().unwrap() >= 3_000, "{rows}");
            assert_eq!(rows[other]["working"], true, "{rows}");
        }
    }
    let (_, report) = cluster.ctl(other).object(&["doctor"]).unwrap();
    assert!(report.to_string().contains("do not stop or upgrade a voter"), "{report}");
    let metrics = gateway.ask("", "GET /metrics", &[], None).unwrap().text;
    let series = format!("member_working{{node=\"{}\",member=\"{}\",part=\"voter\"}} 0", name(other), name(hung));
    assert!(metrics.contains(&series), "{metrics}");
    assert!(metrics.contains("\nraftbank_fault_tolerance 0"), "{metrics}");
    assert_eq!(cluster.ctl(other).fails(3, &["lead", &name(hung)]).unwrap(), "member_behind");

    // The first node that is asked has no problem of its own.
    let second_socket = format!("--socket={}", cluster.socket(hung).display());
    eventually("the problem of the second node", || {
        let text = cluster.ctl(leader).text(&[&second_socket, "status"]).unwrap();
        text.contains(&format!("As seen from {}:\nproblem  this node's disk stalls", name(hung)))
    });

    let second_disk = hung_disk::hang(cluster.pid(other).unwrap()).unwrap();
    cluster.ctl(leader).within("1s").fails(5, &["deposit", "a0", "1"]).unwrap();
    await_verdict(&cluster, other, "unavailable", None);
    assert_eq!(cluster.ctl(other).run(&["status", "--check"]).unwrap().status.code(), Some(4));

    drop((first_disk, second_disk));
    await_verdict(&cluster, leader, "available", Some(1));
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn voter_that_has_returned_is_no_spare_until_it_has_caught_up() {
    if !hung_disk::is_available() {
        return;
    }
    let (cluster, [leader, absent, other]) = healthy().await;
    partition(&cluster, &[&[leader, other], &[absent]]).await.unwrap();
    for _ in 0..20 {
        cluster.ctl(leader).json(&["deposit", "a0", "1"]).unwrap();
    }
    await_verdict(&cluster, absent, "unknown", None);
    let listed = cluster.ctl(absent).within("1s").json(&["member"]).unwrap();
    assert!(!listed.to_string().contains("working"), "a node without a leader cannot tell: {listed}");

    // This keeps it catching up for as long as the test needs.
    let disk = hung_disk::hang(cluster.pid(absent).unwrap()).unwrap();
    heal(&cluster).await.unwrap();
    let expected = format!("{} is behind. One more failure would stop payments.", name(absent));
    eventually("the voter to count as behind, and not as cut off", || {
        cluster.ctl(other).text(&["status"]).unwrap().contains(&expected)
    });
    drop(disk);
    await_verdict(&cluster, other, "available", Some(1));
}

#[tokio::test]
async fn last_working_relay_leaves_no_tolerance() {
    let (mut cluster, [_, follower, _]) = healthy().await;
    cluster.kill_relay_at(1).unwrap();
    await_verdict(&cluster, follower, "available", Some(0));
    assert!(cluster.ctl(follower).text(&["status"]).unwrap().contains("Only 1 of the 2 relays works."));
    cluster.start_relay_at(1).await.unwrap();
    await_verdict(&cluster, follower, "available", Some(1));
}

#[test]
fn development_cluster_with_one_relay_has_no_tolerance() {
    let dir = tempfile::tempdir().unwrap();
    let dev = DevUp::start(dir.path(), &["--relays", "1", "--no-http"]).unwrap();
    let ctl = dev.ctl("n1");
    let expected = "1 of the 3 voters can fail. Losing the only relay would stop payments.";
    eventually("all voters to work", || ctl.text(&["status"]).unwrap().contains(expected));
    assert_eq!(ctl.json(&["status"]).unwrap()["fault_tolerance"], 0);
}

#[tokio::test]
#[ignore = "slow"]
async fn link_that_is_cut_in_one_direction_costs_tolerance_and_a_slow_link_does_not() {
    let (cluster, [leader, one, other]) = healthy().await;
    for (from, to) in [(leader, one), (one, leader), (one, other)] {
        cut(&cluster, from, to, true).await.unwrap();
        for node in [leader, other] {
            await_verdict(&cluster, node, "available", Some(0));
        }
        clear(&cluster).await.unwrap();
        for node in 0..3 {
            await_verdict(&cluster, node, "available", Some(1));
        }
    }
    delay(&cluster, 80).await.unwrap();
    for round in 0..20 {
        cluster.ctl(one).json(&["deposit", "a0", "1"]).unwrap();
        assert_eq!(cluster.ctl(round % 3).json(&["status"]).unwrap()["fault_tolerance"], 1);
    }
}
