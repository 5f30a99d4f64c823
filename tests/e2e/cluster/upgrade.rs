//! `bankctl upgrade` with real processes.

use std::fs;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;
use serde_json::{Value, json};

#[tokio::test]
async fn finalize_is_idempotent_and_survives_restarts() {
    let mut cluster =
        Cluster::start(Plan { level: 1, timers: Some([100, 1_000, 2_000]), ..Plan::new(3) }).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let via = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let ctl = cluster.ctl(via);
    let all_reachable =
        |status: &Value| status["members"].as_array().unwrap().iter().all(|member| member["reachable"] == true);
    eventually("all members are reachable", || all_reachable(&ctl.json(&["upgrade"]).unwrap()));
    let status = ctl.json(&["upgrade"]).unwrap();
    assert_eq!((&status["level"], &status["supported"]), (&json!(1), &json!(6)), "{status}");
    assert_eq!(status["members"][other]["software"], concat!("raftbankd/", env!("CARGO_PKG_VERSION")));
    assert_eq!(status["relays"][0]["software"], concat!("raftbank-relayd/", env!("CARGO_PKG_VERSION")));
    assert_eq!(ctl.fails(3, &["put", "raftbank/level", "2"]).unwrap(), "reserved_key");

    let blinded = || {
        let (_, doctor) = ctl.object(&["doctor"]).unwrap();
        let findings = doctor["findings"].as_array().unwrap();
        findings.iter().find(|finding| finding["check"] == "proofs.blinded").map(|finding| finding["level"].clone())
    };
    let format = |cluster: &Cluster| fs::read(cluster.data(via).join("meta")).unwrap()[11];
    eventually("doctor warns of unblinded proofs", || blinded() == Some(json!("warning")));
    assert_eq!(format(&cluster), 9, "0.3.0 can still open the directory");

    cluster.kill_node(other).unwrap();
    assert_eq!(ctl.fails(3, &["upgrade", "finalize", "--force"]).unwrap(), "upgrade_required");
    cluster.start_node(other).unwrap();
    cluster.converged().await.unwrap();
    eventually("every member responds", || ctl.object(&["upgrade", "finalize"]).unwrap().1["changed"] == true);
    assert_eq!(ctl.json(&["upgrade", "finalize"]).unwrap()["changed"], false);
    eventually("the backfill ends without a write", || blinded() == Some(json!("ok")));
    cluster.converged().await.unwrap();
    assert_eq!(format(&cluster), 13);

    cluster.kill_node(other).unwrap();
    cluster.start_node(other).unwrap();
    let new = cluster.add_member(leader).await.unwrap();
    ctl.json(&["transfer", "a0", "a1", "5"]).unwrap();
    cluster.converged().await.unwrap();
    for node in [other, new] {
        assert_eq!(cluster.ctl(node).json(&["upgrade"]).unwrap()["level"], 6);
        cluster.ctl(node).json(&["verify"]).unwrap();
    }
    assert!(fs::read_to_string(cluster.data(new).join("join")).unwrap().starts_with("raftbank join v2\nlevel 6\n"));
}
