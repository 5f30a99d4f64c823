//! Old copies and duplicates of a member, with real data directories and relays.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;
use std::process::Command;

use raftbank_api::Finding;
use raftbank_client::NodeClient;
use raftbank_tests::cluster::{Cluster, Plan, TIMEOUT};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::process::Process;
use raftbank_tests::wait::until;

pub fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

pub fn revert(cluster: &Cluster, node: usize, image: &str) {
    fs::remove_dir_all(cluster.data(node)).unwrap();
    copy(&cluster.file(image), &cluster.data(node));
}

fn pay(cluster: &Cluster, node: usize) {
    cluster.ctl(node).text(&["transfer", "a0", "a1", "1"]).unwrap();
}

pub async fn finding(client: &NodeClient, check: &str) -> Finding {
    until(check, async || client.status().await.ok()?.findings.into_iter().find(|one| one.check == check)).await
}

/// Returns a cluster, and takes the image `image` of n3's data directory.
async fn with_image() -> Cluster {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::stable(3) }).await.unwrap();
    cluster.converged().await.unwrap();
    cluster.stop_node(2).await.unwrap();
    copy(&cluster.data(2), &cluster.file("image"));
    cluster.start_node(2).unwrap();
    cluster.converged().await.unwrap();
    cluster
}

#[tokio::test]
async fn reverted_member_stays_out_until_it_is_rebuilt() {
    let mut cluster = with_image().await;
    // Without n2, the payment needs n3's acknowledgement.
    cluster.ctl(0).text(&["lead", "n1"]).unwrap();
    cluster.kill_node(1).unwrap();
    pay(&cluster, 2);
    cluster.start_node(1).unwrap();
    cluster.converged().await.unwrap();
    cluster.kill_node(2).unwrap();
    revert(&cluster, 2, "image");
    cluster.start_node(2).unwrap();
    assert!(finding(&cluster.node(2), "node.copy").await.message.contains("runs from an old copy of n3"));

    // Now only its own data directory remembers.
    for node in 0..3 {
        cluster.kill_node(node).unwrap();
    }
    for node in 0..3 {
        cluster.start_node(node).unwrap();
    }
    let reported = finding(&cluster.node(0), "cluster.copy").await;
    assert!(reported.message.contains("127."));
    assert!(reported.remedy.unwrap().contains("cluster add n3="));
    let (exit_code, refusal) = cluster.ctl(2).object(&["transfer", "a0", "a1", "1"]).unwrap();
    assert_eq!((exit_code, refusal["error"]["code"].as_str()), (4, Some("fenced")));
    let doctor = cluster.ctl(2).run(&["doctor"]).unwrap();
    let advice = String::from_utf8_lossy(&doctor.stdout);
    assert!(advice.contains("node.copy"), "{advice}");
    assert!(!advice.contains("cluster relays"), "{advice}");

    cluster.kill_node(2).unwrap();
    fs::remove_dir_all(cluster.data(2)).unwrap();
    cluster.admit(2, 0).await.unwrap();
    cluster.start_node(2).unwrap();
    cluster.wait_until_voter(2).await.unwrap();
    pay(&cluster, 2);
}

#[tokio::test]
async fn clone_of_an_idle_member_never_takes_its_place() {
    let mut cluster = with_image().await;
    until("n3 at both relays", async || cluster.status(2).await?.relays.iter().all(|at| at.connected).then_some(()))
        .await;
    let socket = cluster.file("clone.sock");
    let mut command = cluster.node_command(2).unwrap();
    command.env("RAFTBANKD_NODE__DATA_DIR", cluster.file("image")).env("RAFTBANKD_NODE__SOCKET", &socket);
    let clone = Process::spawn_logged(&mut command, &cluster.file("clone.log")).unwrap();
    let client = NodeClient::new(&socket, TIMEOUT);
    assert!(finding(&client, "node.copy").await.message.contains("is a duplicate of n3"));
    assert!(finding(&cluster.node(0), "cluster.copy").await.message.contains("is a duplicate of n3"));

    cluster.kill_node(2).unwrap();
    drop(clone);
    let _clone = Process::spawn_logged(&mut command, &cluster.file("clone.log")).unwrap();
    finding(&client, "node.copy").await;
    Ctl::new(&socket, &cluster.relay_socket(), cluster.dir()).fails(4, &["transfer", "a0", "a1", "7"]).unwrap();
    cluster.start_node(2).unwrap();
    cluster.converged().await.unwrap();
    pay(&cluster, 2);
    assert_eq!(cluster.ctl(0).json(&["balance", "a1"]).unwrap()["balance"], "1000001");
}

#[tokio::test]
#[ignore = "slow"]
async fn members_that_are_reverted_together_go_on() {
    // n3's image is older than the others, as snapshots of several machines are.
    let mut cluster = with_image().await;
    pay(&cluster, 2);
    cluster.converged().await.unwrap();
    let images = ["image1", "image2", "image"];
    for (node, image) in images.into_iter().enumerate().take(2) {
        cluster.kill_node(node).unwrap();
        copy(&cluster.data(node), &cluster.file(image));
    }
    for node in 0..2 {
        cluster.start_node(node).unwrap();
    }
    cluster.converged().await.unwrap();
    pay(&cluster, 2);
    for node in 0..3 {
        cluster.kill_node(node).unwrap();
    }
    for (node, image) in images.into_iter().enumerate() {
        revert(&cluster, node, image);
        cluster.start_node(node).unwrap();
    }
    cluster.converged().await.unwrap();
    for node in 0..3 {
        pay(&cluster, node);
    }
    assert_eq!(cluster.ctl(2).json(&["balance", "a1"]).unwrap()["balance"], "1000004");
}

/// Each lost link makes the nodes suspect that they are copies, and renew their sessions and process numbers.
#[tokio::test]
#[ignore = "slow"]
async fn flapping_relay_causes_no_election_and_fences_nobody() {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::stable(3) }).await.unwrap();
    let term = cluster.converged().await.unwrap().term;
    for flap in 0..30 {
        for node in 0..3 {
            until("both relays", async || {
                cluster.status(node).await?.relays.iter().all(|at| at.connected).then_some(())
            })
            .await;
        }
        cluster.kill_relay_at(1).unwrap();
        pay(&cluster, flap % 3);
        cluster.start_relay_at(1).await.unwrap();
    }
    assert_eq!(cluster.converged().await.unwrap().term, term);
    assert!(!cluster.logs().contains(".copy"), "{}", cluster.logs());
}
