//! The cluster's relay list, with real nodes: it spreads, survives restarts, and can be repaired without a quorum.

use std::collections::BTreeSet;

use raftbank_client::api::{Level, StatusReply};
use raftbank_tests::cluster::{Cluster, Plan};
use tokio::net::{TcpListener, TcpStream};

use super::repairs::{reported, wait_for_status};

/// Three nodes and three relays. Each node is configured with the addresses that `configured` picks for it.
async fn start(configured: impl Fn(usize, &[String; 3]) -> Vec<String>) -> (Cluster, [String; 3]) {
    let mut cluster = Cluster::create(Plan { relays: 3, ..Plan::new(3) }).unwrap();
    let relays = [0, 1, 2].map(|relay| cluster.listen_at(relay).to_string());
    for index in 0..3 {
        cluster.reconfigure(index, &format!("{relays:?}"), &format!("{:?}", configured(index, &relays)));
        cluster.start_relay_at(index).await.unwrap();
        cluster.start_node(index).unwrap();
    }
    (cluster, relays)
}

/// Waits until the node shows exactly these relays, all connected, and reaches every member.
async fn uses(cluster: &Cluster, node: usize, relays: &[&String]) {
    let is_reached = |status: &StatusReply| {
        let shown: BTreeSet<_> = status.relays.iter().map(|relay| (&relay.address, relay.connected)).collect();
        shown == relays.iter().map(|relay| (*relay, true)).collect()
            && status.leader.is_some()
            && status.members.iter().all(|member| member.reachable)
    };
    wait_for_status(cluster, node, |status| is_reached(status).then_some(())).await;
}

#[tokio::test]
async fn list_is_set_once_and_reaches_a_member_that_was_down() {
    let (mut cluster, [a, b, c]) = start(|node, relays| relays[..if node == 0 { 2 } else { 1 }].to_vec()).await;
    // Only n1 has configured the second relay.
    uses(&cluster, 1, &[&a, &b]).await;

    cluster.kill_relay_at(2).unwrap();
    let ctl = cluster.ctl(1);
    assert_eq!(ctl.fails(2, &["cluster", "relays", &c]).unwrap(), "no_relay");
    assert_eq!(ctl.fails(2, &["cluster", "relays", &a, &c]).unwrap(), "no_relay");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let names = ["127.0.0.1", "localhost"].map(|host| format!("{host}:{}", listener.local_addr().unwrap().port()));
    assert_eq!(ctl.fails(2, &["cluster", "relays", &names[0], &names[1]]).unwrap(), "bad_relay");
    cluster.start_relay_at(2).await.unwrap();

    cluster.kill_node(2).unwrap();
    let result = ctl.json(&["cluster", "relays", &b, &c]).unwrap();
    assert!(result["next"].to_string().contains("not reached: n3"), "{result}");
    cluster.start_node(2).unwrap();
    uses(&cluster, 2, &[&a, &b, &c]).await;
    wait_for_status(&cluster, 2, |_| {
        std::fs::read_to_string(cluster.data(2).join("relays")).ok().filter(|stored| stored.contains(&c))
    })
    .await;

    cluster.kill_relay_at(0).unwrap();
    for node in [1, 2] {
        cluster.kill_node(node).unwrap();
        cluster.start_node(node).unwrap();
    }
    uses(&cluster, 2, &[&b, &c]).await;

    ctl.json(&["cluster", "relays", &a, &b, &c, "--force"]).unwrap();
    wait_for_status(&cluster, 2, |status| status.relays.iter().any(|relay| relay.address == a).then_some(())).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn list_of_a_quorum_outranks_a_later_one_of_a_minority() {
    let (cluster, [a, b, c]) = start(|_, relays| relays[..1].to_vec()).await;
    uses(&cluster, 2, &[&a]).await;
    cluster.ctl(0).json(&["partition", "set", "n1,n2/n3"]).unwrap();
    let is_doubted = |node, relay: &str| {
        let result = cluster.ctl(node).json(&["cluster", "relays", &a, relay]).unwrap();
        result["next"].to_string().contains("no quorum has stored")
    };
    assert_eq!([is_doubted(0, &b), is_doubted(2, &c)], [false, true]);
    cluster.ctl(0).json(&["partition", "heal"]).unwrap();
    for node in 0..3 {
        uses(&cluster, node, &[&a, &b]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn own_route_is_kept_and_a_cluster_without_relays_is_repaired() {
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let route = proxy.local_addr().unwrap().to_string();
    let (mut cluster, [a, b, c]) =
        start(|node, relays| vec![if node == 2 { &route } else { &relays[0] }.clone()]).await;
    let target = a.clone();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = proxy.accept().await {
            if let Ok(mut far) = TcpStream::connect(&target).await {
                tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
            }
        }
    });
    uses(&cluster, 0, &[&a]).await;
    cluster.ctl(0).json(&["cluster", "relays", &a, &b]).unwrap();
    uses(&cluster, 2, &[&route, &b]).await;

    cluster.kill_relay_at(1).unwrap();
    let finding = reported(&cluster, 0, "relay.redundancy", Level::Warning).await;
    assert!(finding.message.contains(&format!("{b} is down")), "{finding:?}");

    cluster.kill_relay_at(0).unwrap();
    cluster.reconfigure(2, &route, &c);
    cluster.kill_node(2).unwrap();
    cluster.start_node(2).unwrap();
    for node in [0, 1] {
        cluster.ctl(node).json(&["cluster", "relays", &c]).unwrap();
    }
    uses(&cluster, 2, &[&c]).await;
}
