//! `raftbankd --refound` does not fork a cluster that still has a leader, unless it is forced to.

use std::path::PathBuf;
use std::process::{Command, Output};

use raftbank_api::survivor::SurvivorReport;
use raftbank_tests::cluster::network::cut;
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::ctl::eventually;

fn refound(cluster: &Cluster, node: usize, flags: &[&str]) -> Output {
    cluster.node_command(node).unwrap().arg("--refound").args(flags).output().unwrap()
}

fn kept_directory(cluster: &Cluster, node: usize) -> PathBuf {
    cluster.data(node).with_extension("data.before-refounding")
}

#[track_caller]
fn assert_refused(output: &Output, evidence: &str) {
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(said.contains(evidence), "{output:?}");
    assert!(said.contains("--force"), "{output:?}");
}

/// Three nodes that have all stored a payment, and their leader.
async fn cluster_of_three() -> (Cluster, usize) {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    cluster.ctl(leader).json(&["deposit", "a0", "1"]).unwrap();
    cluster.converged().await.unwrap();
    (cluster, leader)
}

#[tokio::test]
async fn refound_beside_a_leader_needs_force() {
    let (mut cluster, leader) = cluster_of_three().await;
    let stopped = (leader + 1) % 3;
    cluster.stop_node(stopped).await.unwrap();
    assert_refused(&refound(&cluster, stopped, &[]), " leads it in term ");
    assert!(!kept_directory(&cluster, stopped).exists());

    cluster.start_node(stopped).unwrap();
    cluster.ctl(leader).json(&["deposit", "a0", "1"]).unwrap();
    cluster.converged().await.unwrap();

    cluster.stop_node(stopped).await.unwrap();
    let forced = refound(&cluster, stopped, &["--force"]);
    assert!(forced.status.success(), "{forced:?}");
    assert!(kept_directory(&cluster, stopped).exists(), "{forced:?}");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn second_survivor_is_not_refounded() {
    let (mut cluster, _) = cluster_of_three().await;
    for node in 0..3 {
        cluster.kill_node(node).unwrap();
    }
    let first = refound(&cluster, 0, &[]);
    assert!(first.status.success(), "{first:?}");
    cluster.kill_relay().unwrap();
    std::fs::remove_file(cluster.file("relay").join("members")).unwrap();
    cluster.start_relay().await.unwrap();
    cluster.start_node(0).unwrap();
    eventually("the relay serves the new cluster", || cluster.file("relay").join("members").exists());

    assert_refused(&refound(&cluster, 1, &[]), "serves another cluster");
    assert!(!kept_directory(&cluster, 1).exists());
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn stopped_member_reports_a_survivor_with_more_blocks() {
    let mut cluster = Cluster::start(Plan::stable(5)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let stopped = (leader + 1) % 5;
    let report = |cluster: &Cluster| {
        let output = cluster.node_command(stopped).unwrap().arg("--survivor-report").output().unwrap();
        serde_json::from_slice::<SurvivorReport>(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
    };
    cluster.converged().await.unwrap();
    cluster.stop_node(stopped).await.unwrap();
    cluster.ctl(leader).json(&["deposit", "a0", "1"]).unwrap();
    assert!(report(&cluster).leader.is_some());

    for offset in 2..5 {
        cluster.kill_node((leader + offset) % 5).unwrap();
    }
    let report = report(&cluster);
    let reachable: Vec<_> = report.peers.iter().filter(|peer| peer.is_reachable).collect();
    assert_eq!((&report.leader, report.peers.len(), reachable.len()), (&None, 4, 1), "{report:?}");
    let end = reachable[0].end.unwrap();
    assert!(reachable[0].name == name(leader), "{report:?}");
    assert!(end.is_ahead_of(&report.end), "{report:?}");
    assert!(end.time_ms.is_some(), "{report:?}");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn leader_that_needs_the_stopped_member_does_not_prevent_a_refound() {
    let (mut cluster, leader) = cluster_of_three().await;
    let survivor = (leader + 1) % 3;
    cluster.kill_node((leader + 2) % 3).unwrap();
    cluster.kill_node(survivor).unwrap();
    let output = refound(&cluster, survivor, &[]);
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn refound_sees_the_successor_of_a_killed_leader_and_a_leader_that_joined_later() {
    let (mut cluster, killed) = cluster_of_three().await;
    cluster.kill_node(killed).unwrap();
    assert_refused(&refound(&cluster, killed, &[]), " leads it in term ");

    let via = (killed + 1) % 3;
    let newcomer = cluster.add_member(via).await.unwrap();
    cluster.ctl(via).json(&["lead", &name(newcomer)]).unwrap();
    let term = cluster.node(newcomer).status().await.unwrap().term;
    assert_refused(&refound(&cluster, killed, &[]), &format!("n4 leads it in term {term}"));
    assert_eq!(cluster.node(newcomer).status().await.unwrap().term, term);
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn refound_of_a_clone_sees_the_original() {
    let (mut cluster, leader) = cluster_of_three().await;
    let original = (leader + 1) % 3;
    let clone = cluster.file("clone");
    cluster.stop_node(original).await.unwrap();
    assert!(Command::new("cp").arg("-a").arg(cluster.data(original)).arg(&clone).status().unwrap().success());
    cluster.start_node(original).unwrap();
    cluster.converged().await.unwrap();

    let mut command = cluster.node_command(original).unwrap();
    command.env("RAFTBANKD_NODE__DATA_DIR", &clone).arg("--refound");
    assert_refused(&command.output().unwrap(), &format!("another {} serves", name(original)));
    cluster.ctl(original).json(&["deposit", "a0", "1"]).unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn refound_believes_a_follower_whose_leader_it_cannot_hear() {
    let (mut cluster, leader) = cluster_of_three().await;
    let stopped = (leader + 1) % 3;
    cut(&cluster, leader, stopped, true).await.unwrap();
    cluster.stop_node(stopped).await.unwrap();
    assert_refused(&refound(&cluster, stopped, &[]), " follows that leader in term ");
}

#[tokio::test]
async fn refound_of_a_removed_member_needs_force() {
    let (mut cluster, leader) = cluster_of_three().await;
    let removed = (leader + 1) % 3;
    cluster.kill_node(removed).unwrap();
    cluster.ctl(leader).text(&["member", "remove", &name(removed)]).unwrap();
    assert_refused(&refound(&cluster, removed, &[]), "is no longer a member");
    assert!(!kept_directory(&cluster, removed).exists());

    let output = refound(&cluster, removed, &["--force"]);
    assert!(output.status.success(), "{output:?}");
}
