//! One keys file verifies the receipts of all years, and a gateway publishes it.

use std::process::Command;

use raftbank_proofs::{Keys, Receipt};
use raftbank_tests::binaries::program;
use raftbank_tests::cluster::{Cluster, Plan, name};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::eventually;
use serde_json::json;

fn pay(ctl: &Ctl, id: &str) {
    ctl.text(&["transfer", "a0", "a1", "1", "--id", id]).unwrap();
    ctl.save(id, &["receipt", id]).unwrap();
}

fn history(ctl: &Ctl) -> String {
    let mut text = None;
    eventually("the last change is signed", || {
        text = ctl.save("history", &["keys", "--history"]).ok();
        let today = Keys::parse(&ctl.text(&["keys"]).unwrap()).unwrap();
        text.as_ref().is_some_and(|text| Keys::parse(text).unwrap().nodes() == today.nodes())
    });
    text.unwrap()
}

/// Runs `raftbankd` with a flag on a stopped node, and starts it again.
async fn restart_after(cluster: &mut Cluster, flag: &str) -> String {
    assert!(cluster.stop_node(0).await.unwrap().success());
    let mut command = Command::new(program("raftbankd").unwrap());
    let output = command.arg("--config").arg(cluster.config(0)).arg(flag).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

#[tokio::test]
#[ignore = "slow"]
async fn receipts_verify_after_every_founder_was_replaced() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    cluster.converged().await.unwrap();
    pay(&cluster.ctl(0), "before");
    let first = cluster.add_member(0).await.unwrap();
    let ctl = cluster.ctl(first);
    let gateway = Gateway::start_beside(&cluster, first, false).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "read"]).unwrap();
    pay(&ctl, "during");
    for old in 0..3 {
        if old > 0 {
            cluster.add_member(first).await.unwrap();
        }
        history(&ctl);
        ctl.text(&["member", "remove", &name(old)]).unwrap();
        cluster.retire(old).unwrap();
    }
    pay(&ctl, "after");

    let history = history(&ctl);
    assert_eq!(Keys::parse(&history).unwrap().voter_changes().count(), 6);
    for (id, has_left) in [("before", true), ("during", true), ("after", false)] {
        let verdict = ctl.json(&["verify-receipt", id, "--keys", "history"]).unwrap();
        assert_eq!(verdict.get("notice").is_some(), has_left, "{verdict}");
    }
    eventually("the gateway has the history", || gateway.ask("", "GET /keys.txt", &[], None).unwrap().text == history);
    let body = gateway.ask(&token, "GET /v1/keys", &[], None).unwrap().json;
    assert_eq!([&body["history"], &body["keys"]], [&json!(history), &json!(ctl.text(&["keys"]).unwrap())]);
}

#[tokio::test]
#[ignore = "slow"]
async fn after_a_refound_the_history_begins_with_the_survivor() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    pay(&ctl, "founder");
    for is_rekeyed in [true, false] {
        restart_after(&mut cluster, "--refound").await;
        std::fs::remove_dir_all(cluster.data(0).with_extension("data.before-refounding")).unwrap();
        // The relay still serves the former identity.
        cluster.kill_relay().unwrap();
        std::fs::remove_file(cluster.file("relay").join("members")).unwrap();
        cluster.start_relay().await.unwrap();
        let id = format!("survivor-{is_rekeyed}");
        pay(&ctl, &id);
        if is_rekeyed {
            let key = restart_after(&mut cluster, "--new-key").await;
            ctl.text(&["member", "rekey", "n1", &key]).unwrap();
        } else {
            cluster.add_member(0).await.unwrap();
        }
        let keys = Keys::parse(&history(&ctl)).unwrap();
        assert_eq!(keys.voter_changes().count(), 1);
        let receipt = Receipt::parse(&std::fs::read_to_string(ctl.file(&id)).unwrap()).unwrap();
        receipt.check(None, Some(&keys)).unwrap();
        assert_eq!(ctl.fails(6, &["verify-receipt", "founder", "--keys", "history"]).unwrap(), "wrong_keys");
    }
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn a_backup_that_a_former_key_signed_later_is_untrusted() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    let old = cluster.file("old-copy");
    assert!(cluster.stop_node(0).await.unwrap().success());
    assert!(Command::new("cp").arg("-a").args([&cluster.data(0), &old]).status().unwrap().success());
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    // The old key counts up to the height of the change, so the fork must stay below that.
    for number in 0..9 {
        pay(&ctl, &format!("genuine-{number}"));
    }
    ctl.text(&["backup", "genuine"]).unwrap();
    let key = restart_after(&mut cluster, "--new-key").await;
    ctl.text(&["member", "rekey", "n1", &key]).unwrap();
    history(&ctl);

    assert!(cluster.stop_node(0).await.unwrap().success());
    cluster.kill_relay().unwrap();
    std::fs::remove_dir_all(cluster.data(0)).unwrap();
    std::fs::rename(old, cluster.data(0)).unwrap();
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    pay(&ctl, "forged");
    ctl.text(&["backup", "fork"]).unwrap();
    ctl.text(&["backup", "verify", "genuine", "--keys", "history"]).unwrap();
    assert_eq!(ctl.fails(6, &["backup", "verify", "fork", "--keys", "history"]).unwrap(), "backup_untrusted");
}
