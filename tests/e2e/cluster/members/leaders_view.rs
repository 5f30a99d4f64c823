//! Commands decide by the leader's view of the members.

use raftbank_tests::cluster::network::cut;
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::members;
use raftbank_tests::wait::until;

#[tokio::test]
#[ignore = "slow"]
async fn replace_keeps_a_voter_that_only_the_local_node_cannot_hear() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    cluster.converged().await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let local = (leader + 1) % 3;
    let old = (leader + 2) % 3;
    cut(&cluster, old, local, true).await.unwrap();
    until("the cut to show", async || cluster.status(local).await.filter(|status| !status.members[old].reachable))
        .await;

    let ctl = cluster.ctl(local);
    let key = members::public(4).to_string();
    let output = ctl.within("2s").run(&["member", "replace", &name(old), "n4", &key]).unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("remains a member until n4 is a voter"), "{output:?}");
    let text = ctl.text(&["cluster", "replace", &name(old), "n5=127.0.0.1"]).unwrap();
    assert!(text.contains(&format!("bankctl member remove {}", name(old))), "{text}");
    assert_eq!(cluster.status(leader).await.unwrap().members.len(), 5);
}
