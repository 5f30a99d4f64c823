//! Faults that do not heal by themselves are reported with their repair: a stale relay, a wrong secret, a split cluster.

use std::fs;
use std::process::Command;
use std::time::Duration;

use raftbank_client::api::{Finding, Level, StatusReply};
use raftbank_client::{NodeClient, OTHER_CLUSTER};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::gateway::Gateway;
use raftbank_wire::admission::Secret;
use serde_json::json;
use tokio::time::{Instant, sleep};

const PATIENCE: Duration = Duration::from_secs(60);
const RESET: &str = "rm /var/lib/raftbank-relay/members && systemctl restart raftbank-relayd";

pub async fn wait_for_status<T>(cluster: &Cluster, node: usize, wanted: impl Fn(&StatusReply) -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let status = cluster.status(node).await;
        if let Some(found) = status.as_ref().and_then(&wanted) {
            return found;
        }
        assert!(Instant::now() < deadline, "{status:#?}\n{}", cluster.logs());
        sleep(Duration::from_millis(50)).await;
    }
}

/// Waits until `status` has the finding, and checks that `doctor` shows it too.
pub async fn reported(cluster: &Cluster, node: usize, check: &str, level: Level) -> Finding {
    let is_wanted = |finding: &&Finding| finding.check == check && finding.level == level;
    let finding = wait_for_status(cluster, node, |status| status.findings.iter().find(is_wanted).cloned()).await;
    let (_, doctor) = cluster.ctl(node).object(&["doctor"]).unwrap();
    let rows = doctor["findings"].as_array().unwrap();
    assert!(rows.iter().any(|row| row["check"] == check && row["remedy"] == json!(finding.remedy)), "{doctor:#}");
    finding
}

async fn healthy(cluster: &Cluster, node: usize) {
    let works = |status: &StatusReply| status.relays.iter().all(|relay| relay.connected && relay.refused.is_none());
    wait_for_status(cluster, node, |status| (works(status) && status.findings.is_empty()).then_some(())).await;
}

async fn reset_relay(cluster: &mut Cluster, relay: usize, directory: &str) {
    cluster.kill_relay_at(relay).unwrap();
    fs::remove_file(cluster.file(directory).join("members")).unwrap();
    cluster.start_relay_at(relay).await.unwrap();
}

#[tokio::test]
#[ignore = "slow"]
async fn old_and_new_members_report_a_relay_that_missed_member_changes() {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::new(1) }).await.unwrap();
    cluster.leader().await.unwrap();
    let second = cluster.add_member(0).await.unwrap();
    for node in [0, second] {
        healthy(&cluster, node).await;
    }
    // The stopped relay knows n1 and n2, and needs both to accept another list.
    cluster.kill_relay_at(1).unwrap();
    let third = cluster.add_member(0).await.unwrap();
    let deadline = Instant::now() + PATIENCE;
    while cluster.ctl(0).text(&["member", "remove", &name(second)]).is_err() {
        assert!(Instant::now() < deadline, "{}", cluster.logs());
        sleep(Duration::from_millis(100)).await;
    }
    cluster.retire(second).unwrap();
    cluster.start_relay_at(1).await.unwrap();

    for node in [0, third] {
        let finding = reported(&cluster, node, "relay.members", Level::Warning).await;
        assert!(finding.remedy.unwrap().contains(RESET));
    }
    cluster.kill_relay_at(0).unwrap();
    reported(&cluster, 0, "relay.members", Level::Problem).await;

    reset_relay(&mut cluster, 1, "relay2").await;
    cluster.ctl(third).text(&["transfer", "a0", "a1", "1"]).unwrap();
    wait_for_status(&cluster, 0, |status| {
        status.findings.iter().all(|finding| finding.check != "relay.members").then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_wrong_secret_is_reported_from_the_first_start() {
    let mut cluster = Cluster::create(Plan::new(2)).unwrap();
    cluster.start_relay().await.unwrap();
    let secret = cluster.file("relay.secret");
    fs::write(&secret, Secret::new([8; 32]).to_text()).unwrap();
    cluster.start_node(0).unwrap();
    let finding = reported(&cluster, 0, "relay.secret", Level::Problem).await;
    assert!(finding.message.contains(&cluster.listen().to_string()), "{finding:?}");

    // A relay that is down is still listed, and no longer blamed for its secret.
    cluster.kill_relay().unwrap();
    wait_for_status(&cluster, 0, |status| {
        (status.relays.len() == 1 && status.relays[0].refused.is_none()).then_some(())
    })
    .await;
    cluster.start_relay().await.unwrap();
    cluster.start_node(1).unwrap();
    healthy(&cluster, 0).await;
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn clients_never_switch_between_a_refounded_cluster_and_the_old_one() {
    let mut cluster = Cluster::start(Plan { relays: 2, ..Plan::new(3) }).await.unwrap();
    cluster.leader().await.unwrap();
    cluster.ctl(0).text(&["transfer", "a0", "a1", "1"]).unwrap();
    for node in 0..3 {
        healthy(&cluster, node).await;
    }
    let client = |cluster: &Cluster| NodeClient::of_any(cluster.sockets(), PATIENCE);
    let before = client(&cluster);
    let gateway = Gateway::start(&cluster).await.unwrap();
    let old = before.status().await.unwrap().cluster_id;
    let ready = || gateway.ask("", "GET /readyz", &[], None).unwrap().status;

    for node in 0..3 {
        cluster.stop_node(node).await.unwrap();
    }
    let mut refound = Command::new(program("raftbankd").unwrap());
    assert!(refound.arg("--config").arg(cluster.config(0)).arg("--refound").output().unwrap().status.success());
    reset_relay(&mut cluster, 0, "relay").await;
    cluster.start_node(0).unwrap();
    // The lone member works, and reports the relay that was not reset.
    let finding = reported(&cluster, 0, "relay.cluster", Level::Problem).await;
    assert!(finding.remedy.unwrap().contains(RESET));
    assert_eq!(before.status().await.unwrap_err().code, OTHER_CLUSTER);
    assert_eq!(ready(), 503);
    let after = client(&cluster);
    assert_ne!(after.status().await.unwrap().cluster_id, old);

    // The old nodes return, and form a quorum through the other relay.
    for node in [1, 2] {
        cluster.start_node(node).unwrap();
    }
    for node in [1, 2] {
        reported(&cluster, node, "relay.cluster", Level::Problem).await;
    }
    assert_eq!(before.status().await.unwrap().cluster_id, old);
    let metrics = gateway.ask("", "GET /metrics", &[], None).unwrap().text;
    assert!(metrics.contains("raftbank_node_other_cluster{node=\"n1\"} 1"), "{metrics}");
    let error = client(&cluster).status().await.unwrap_err();
    assert!(error.code == OTHER_CLUSTER, "{error}");
    assert!(error.message.contains("different clusters"), "{error}");
    assert!(error.message.contains("stop nothing until you know which cluster is production"), "{error}");
    cluster.kill_node(0).unwrap();
    assert_eq!(after.within(Duration::from_secs(2)).status().await.unwrap_err().code, OTHER_CLUSTER);
}
