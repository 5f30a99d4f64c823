//! A machine uses a genesis file or a join file once, whatever the relays and the other members remember.

use std::fs;
use std::path::Path;
use std::process::Output;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;

fn run(cluster: &Cluster, node: usize, arguments: &[&str]) -> Output {
    cluster.node_command(node).unwrap().args(arguments).output().unwrap()
}

#[track_caller]
fn assert_refused(cluster: &Cluster, node: usize, arguments: &[&str], cause: &str) {
    let output = run(cluster, node, arguments);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains(cause), "{output:?}");
    assert!(!cluster.data(node).exists());
}

/// Cuts the power of all machines, takes these nodes' data away, and starts a relay that has met no member.
async fn lose_disks(cluster: &mut Cluster, nodes: &[usize]) {
    cluster.kill_all().unwrap();
    for node in nodes {
        fs::remove_dir_all(cluster.data(*node)).unwrap();
    }
    cluster.start_relay().await.unwrap();
}

#[tokio::test]
async fn quorum_of_founders_cannot_recreate_an_empty_ledger() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    cluster.leader().await.unwrap();
    cluster.ctl(0).json(&["deposit", "a0", "1"]).unwrap();
    lose_disks(&mut cluster, &[0, 1]).await;
    for node in [0, 1] {
        assert_refused(&cluster, node, &["--init"], "has already been a member of this ledger");
    }

    let ctl = cluster.ctl(0);
    let config = cluster.config(0).display().to_string();
    let status = ctl.run_with(&["status"], b"").unwrap();
    let doctor = ctl.run_with(&["doctor", "--config", &config], b"").unwrap();
    for output in [run(&cluster, 0, &[]), status, doctor] {
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(said.contains("Lost or corrupt disk"), "{said}");
        assert!(!said.contains("--init"), "{said}");
    }
}

#[tokio::test]
async fn members_without_a_record_get_one_when_they_start() {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let n2 = cluster.add_member(0).await.unwrap();
    cluster.kill_all().unwrap();
    cluster.forget_memberships().unwrap();
    for node in [0, n2] {
        cluster.start_node(node).unwrap();
        cluster.responding(node).await.unwrap();
    }
    lose_disks(&mut cluster, &[0, n2]).await;
    assert_refused(&cluster, 0, &["--init"], "has already been a member of this ledger");
    assert_refused(&cluster, n2, &["--init", "--join", "n2.join"], "has already used this join file");
}

#[tokio::test]
async fn founder_that_was_added_again_joins_with_its_key_but_cannot_found() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    cluster.converged().await.unwrap();
    cluster.kill_node(2).unwrap();
    fs::remove_dir_all(cluster.data(2)).unwrap();
    cluster.leader_among(&[0, 1]).await.unwrap();
    cluster.admit(2, 0).await.unwrap();
    // Only its second membership is recorded from here on.
    cluster.forget_memberships().unwrap();
    cluster.start_node(2).unwrap();
    cluster.wait_until_voter(2).await.unwrap();
    lose_disks(&mut cluster, &[2]).await;
    assert_refused(&cluster, 2, &["--init"], "has already been a member of this ledger");
}

#[tokio::test]
async fn rotated_key_stays_used_but_may_found_another_ledger() {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let key = String::from_utf8(run(&cluster, 0, &["--new-key"]).stdout).unwrap();
    cluster.stop_node(0).await.unwrap();
    cluster.forget_memberships().unwrap();
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    eventually("the new key", || cluster.ctl(0).text(&["member", "rekey", "n1", key.trim()]).is_ok());
    lose_disks(&mut cluster, &[0]).await;
    assert_refused(&cluster, 0, &["--init"], "has already been a member of this ledger");

    let genesis = cluster.file("genesis.toml");
    fs::write(&genesis, fs::read_to_string(&genesis).unwrap().replace("a test", "another")).unwrap();
    cluster.init(0).unwrap();
}

#[tokio::test]
async fn record_that_cannot_be_written_stops_a_new_member_but_no_existing_one() {
    let mut cluster = Cluster::create(Plan::stable(1)).unwrap();
    cluster.forget_memberships().unwrap();
    // Permissions would not stop root.
    std::os::unix::fs::symlink(Path::new("unmounted/memberships"), cluster.file("memberships")).unwrap();
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    assert!(cluster.logs().contains("records that n1 is a member"), "{}", cluster.logs());
    lose_disks(&mut cluster, &[0]).await;
    assert_refused(&cluster, 0, &["--init"], "cannot write to");
}
