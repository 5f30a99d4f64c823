//! After a recovery, every member of the new cluster reports it if the old cluster runs again.

use std::fs;

use raftbank_client::api::{Level, NodeRole, StatusReply};
use raftbank_tests::cluster::{Cluster, Plan};

use super::repairs::{reported, wait_for_status};

const SPLIT: &str = "cluster.split";

fn is_split(status: &StatusReply) -> bool {
    status.findings.iter().any(|finding| finding.check == SPLIT)
}

fn exit_code(cluster: &Cluster, node: usize, arguments: &[&str]) -> i32 {
    cluster.ctl(node).object(arguments).unwrap().0
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn every_member_reports_the_old_cluster_while_it_has_a_quorum() {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::stable(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    cluster.ctl(leader).json(&["deposit", "a0", "1"]).unwrap();
    let old_id = cluster.converged().await.unwrap().cluster_id;
    cluster.kill_all().unwrap();

    // The new cluster takes over the address of the first relay, and drops the second.
    let output = cluster.node_command(0).unwrap().arg("--refound").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    fs::remove_file(cluster.file("relay").join("members")).unwrap();
    cluster.start_relay_at(0).await.unwrap();
    cluster.start_node(0).unwrap();
    wait_for_status(&cluster, 0, |status| (status.role == NodeRole::Leader).then_some(())).await;
    cluster.ctl(0).json(&["cluster", "relays", &cluster.listen_at(0).to_string()]).unwrap();
    let joined = cluster.add_member(0).await.unwrap();
    assert_eq!(exit_code(&cluster, 0, &["status", "--check"]), 0);

    cluster.start_relay_at(1).await.unwrap();
    cluster.start_node(1).unwrap();
    cluster.start_node(2).unwrap();
    for node in [0, joined] {
        let message = reported(&cluster, node, SPLIT, Level::Problem).await.message;
        for fact in [
            raftbank_ledger::Hash(old_id).to_string()[..8].to_owned(),
            "n2, n3".to_owned(),
            cluster.listen_at(1).to_string(),
        ] {
            assert!(message.contains(&fact), "{message}");
        }
        assert_eq!(exit_code(&cluster, node, &["status", "--check"]), 4);
        assert_eq!(exit_code(&cluster, node, &["doctor"]), 1);
    }

    // The member that joined needs neither the survivor nor its own memory.
    cluster.kill_node(0).unwrap();
    cluster.stop_node(joined).await.unwrap();
    cluster.start_node(joined).unwrap();
    wait_for_status(&cluster, joined, |status| is_split(status).then_some(())).await;

    // One old voter cannot accept payments.
    cluster.kill_node(2).unwrap();
    wait_for_status(&cluster, joined, |status| (!is_split(status)).then_some(())).await;
}
