//! A member that has voted gets no new data directory under its old number, because that would forget its promises.
//!
//! These are the guards for a machine that has lost its record of memberships too. `first_use.rs` tests that record.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;

/// Writes until n1 has sealed another log range, and has had reason to index it.
fn seal_range(cluster: &Cluster) {
    let ctl = cluster.ctl(0);
    let ranges = || ctl.json(&["status"]).unwrap()["storage"]["ranges"].as_u64().unwrap_or(0);
    let before = ranges();
    while ranges() == before {
        ctl.json(&["put", "filler", &"x".repeat(4_000)]).unwrap();
    }
    for _ in 0..8 {
        ctl.json(&["deposit", "a0", "1"]).unwrap();
    }
}

/// Makes a copy from the `ranges/` of one directory and the `index/` of another.
fn copy(cluster: &Cluster, name: &str, ranges_of: &Path, index_of: &Path) -> PathBuf {
    let copy = cluster.file(name);
    fs::create_dir(&copy).unwrap();
    let mut cp = Command::new("cp");
    cp.arg("-a").arg(ranges_of.join("ranges")).arg(index_of.join("index")).arg(&copy);
    assert!(cp.status().unwrap().success());
    copy
}

fn join(cluster: &Cluster, node: usize, file: &Path, copy: Option<&Path>) -> Output {
    let mut command = cluster.node_command(node).unwrap();
    command.args(["--init", "--join"]).arg(file);
    if let Some(copy) = copy {
        command.arg("--from").arg(copy);
    }
    command.output().unwrap()
}

#[track_caller]
fn assert_refused(cluster: &Cluster, node: usize, output: &Output, cause: &str) {
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(said.contains(cause), "{output:?}");
    assert!(said.contains("cluster add"), "{output:?}");
    let data = cluster.data(node);
    assert!(!data.exists());
}

#[tokio::test]
async fn voter_is_not_recreated_from_its_old_join_file_and_a_copy() {
    let plan = Plan::stable(1).storage(&[("RANGE_BYTES", "32768"), ("FLUSH_REQUESTS", "8")]);
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    let n1 = cluster.data(0);
    let n2 = cluster.add_machine().unwrap();
    let file = cluster.invite(n2, 0).await.unwrap();
    seal_range(&cluster);
    cluster.stop_node(0).await.unwrap();
    let early = copy(&cluster, "early", &n1, &n1);
    cluster.start_node(0).unwrap();

    // A copy in which the member is still catching up is the usual one.
    let output = join(&cluster, n2, &file, Some(&early));
    assert!(output.status.success(), "{output:?}");
    cluster.start_node(n2).unwrap();
    cluster.wait_until_voter(n2).await.unwrap();
    seal_range(&cluster);
    // A new relay has not heard of n2, so only the copy can show that it has voted.
    cluster.kill_all().unwrap();
    cluster.start_relay().await.unwrap();
    fs::remove_dir_all(cluster.data(n2)).unwrap();
    cluster.forget_memberships().unwrap();

    let late = copy(&cluster, "late", &n1, &n1);
    let promotion_unindexed = copy(&cluster, "unindexed", &n1, &early);
    for copy in [late, promotion_unindexed] {
        assert_refused(&cluster, n2, &join(&cluster, n2, &file, Some(&copy)), "has already been a voter");
    }
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn removed_voter_is_not_recreated_from_a_copy() {
    let plan = Plan::stable(1).storage(&[("RANGE_BYTES", "32768"), ("FLUSH_REQUESTS", "8")]);
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    let n2 = cluster.add_member(0).await.unwrap();
    cluster.ctl(0).text(&["member", "remove", "n2"]).unwrap();
    cluster.retire(n2).unwrap();
    seal_range(&cluster);
    cluster.stop_node(0).await.unwrap();
    cluster.kill_relay().unwrap();
    fs::remove_dir_all(cluster.data(n2)).unwrap();
    cluster.forget_memberships().unwrap();

    let late = copy(&cluster, "late", &cluster.data(0), &cluster.data(0));
    let output = join(&cluster, n2, &cluster.file("n2.join"), Some(&late));
    assert_refused(&cluster, n2, &output, "has already been a voter");
}

#[tokio::test]
async fn member_that_the_relay_knows_is_not_recreated_while_all_nodes_are_down() {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let n2 = cluster.add_member(0).await.unwrap();
    // Each node has told the relay whom it has met before it sends what this payment needs.
    eventually("a payment", || cluster.ctl(n2).json(&["deposit", "a0", "1", "--id", "paid"]).is_ok());
    for node in [0, n2] {
        cluster.kill_node(node).unwrap();
        fs::remove_dir_all(cluster.data(node)).unwrap();
    }
    cluster.forget_memberships().unwrap();

    let founder = cluster.node_command(0).unwrap().arg("--init").output().unwrap();
    assert_refused(&cluster, 0, &founder, "n2 has already met n1");
    assert_refused(&cluster, n2, &join(&cluster, n2, &cluster.file("n2.join"), None), "n1 has already met n2");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn recreated_voter_does_not_elect_a_member_that_never_met_it() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.converged().await.unwrap();
    let n1 = cluster.ctl(0);
    // n2 learns that n4 votes, but the two never run at the same time.
    cluster.stop_node(1).await.unwrap();
    cluster.leader().await.unwrap();
    let n4 = cluster.add_member(0).await.unwrap();
    eventually("the removal of n3", || n1.text(&["member", "remove", "n3", "--yes"]).is_ok());
    cluster.retire(2).unwrap();
    cluster.stop_node(n4).await.unwrap();
    cluster.start_node(1).unwrap();
    eventually("n2 catches up", || cluster.ctl(1).json(&["deposit", "a0", "1", "--id", "known"]).is_ok());
    cluster.stop_node(1).await.unwrap();
    cluster.start_node(n4).unwrap();
    eventually("a payment without n2", || n1.json(&["deposit", "a0", "1", "--id", "missed"]).is_ok());

    // A new relay has not heard of n4, so nothing shows that its join file was used before.
    cluster.kill_all().unwrap();
    cluster.start_relay().await.unwrap();
    fs::remove_dir_all(cluster.data(n4)).unwrap();
    cluster.forget_memberships().unwrap();
    assert!(join(&cluster, n4, &cluster.file("n4.join"), None).status.success());
    for node in [1, n4] {
        cluster.start_node(node).unwrap();
        cluster.responding(node).await.unwrap();
    }
    let read = cluster.ctl(1).within("3s").json(&["balance", "a0"]);
    assert!(read.is_err(), "n2 leads without the last payment: {read:?}");

    cluster.start_node(0).unwrap();
    cluster.leader_among(&[0, 1]).await.unwrap();
    assert_eq!(cluster.ctl(1).json(&["balance", "a0"]).unwrap()["balance"], "1000002");
}
