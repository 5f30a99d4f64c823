//! Key rotation and member replacement as the membership guide describes them, and likely mistakes.

use std::process::Command;

use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::ctl::eventually;
use raftbank_tests::members;

fn raftbankd(cluster: &Cluster, node: usize, flag: &str) -> String {
    let mut command = Command::new(program("raftbankd").unwrap());
    let output = command.arg("--config").arg(cluster.config(node)).arg(flag).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

async fn restart(cluster: &mut Cluster, node: usize) {
    assert!(cluster.stop_node(node).await.unwrap().success());
    cluster.start_node(node).unwrap();
    cluster.converged().await.unwrap();
}

#[tokio::test]
#[ignore = "slow"]
async fn two_voters_rotate_their_keys_and_one_keys_file_verifies_old_and_new() {
    let mut cluster = Cluster::start(Plan::new(2)).await.unwrap();
    cluster.converged().await.unwrap();
    let ctl = cluster.ctl(0);
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "before"]).unwrap();
    ctl.save("before.txt", &["receipt", "before"]).unwrap();
    ctl.save("old-keys.txt", &["keys"]).unwrap();
    for node in 0..2 {
        let key = raftbankd(&cluster, node, "--new-key");
        let rekey = ["member", "rekey", &name(node), &key];
        assert_eq!(ctl.fails(3, &rekey).unwrap(), "member_running", "it has not been restarted");
        restart(&mut cluster, node).await;
        assert!(ctl.text(&rekey).unwrap().contains("bankctl keys --since OLD"));
        ctl.save("keys.txt", &["keys", "--since", "old-keys.txt"]).unwrap();
        cluster.converged().await.unwrap();
    }
    restart(&mut cluster, 0).await;
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "after"]).unwrap();
    ctl.save("after.txt", &["receipt", "after"]).unwrap();
    for receipt in ["before.txt", "after.txt"] {
        ctl.text(&["verify-receipt", receipt, "--keys", "keys.txt"]).unwrap();
    }
    for node in 0..2 {
        let members = cluster.node(node).diagnose().await.unwrap().members;
        assert!(members.iter().all(|member| member.dropped.is_empty()), "{members:?}");
    }
}

#[tokio::test]
async fn mistakes_remove_no_member_and_a_lost_key_is_replaced() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.converged().await.unwrap();
    let ctl = cluster.ctl(0);
    let key = |number| members::public(number).to_string();
    ctl.text(&["member", "replace", "n2", "n2", &key(2)]).unwrap();

    assert!(cluster.stop_node(2).await.unwrap().success());
    eventually("n3 is unreachable", || ctl.json(&["member"]).unwrap()["members"][2]["reachable"] == false);
    assert_eq!(ctl.fails(3, &["member", "replace", "n3", "n4", &key(1)]).unwrap(), "key_in_use");
    assert_eq!(ctl.fails(3, &["member", "replace", "n3", "n1", &key(4)]).unwrap(), "member_running");
    assert_eq!(ctl.fails(2, &["member", "replace", "n3", "n4", &"0".repeat(64)]).unwrap(), "bad_key");
    assert_eq!(ctl.json(&["member"]).unwrap()["version"], 1);

    std::fs::remove_file(cluster.key(2)).unwrap();
    let new = raftbankd(&cluster, 2, "--new-key");
    cluster.start_node(2).unwrap();
    ctl.text(&["member", "rekey", "n3", &new]).unwrap();
    cluster.converged().await.unwrap();
    cluster.ctl(2).text(&["transfer", "a0", "a1", "1"]).unwrap();
}

#[tokio::test]
async fn follower_reports_the_rotation_of_its_own_key() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let follower = (leader + 1) % 3;
    let key = raftbankd(&cluster, follower, "--new-key");
    restart(&mut cluster, follower).await;
    // The new key ends the sessions that would carry the leader's response.
    let text = cluster.ctl(follower).within("5s").text(&["member", "rekey", &name(follower), &key]).unwrap();
    assert!(text.contains("now has this key"), "{text}");
}
