//! `raftbank-httpd token` does what it says, also when its output is lost, a quorum is missing or the chain is replaced.

use std::fs::{self, File};
use std::process::Stdio;

use raftbank_tests::cluster::Plan;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::eventually;

use super::cluster_tokens::{ends_everywhere, run, start, status, token};

/// Runs a command whose output goes to a full disk, or to a pipe whose reader leaves without reading.
fn lose_output(gateway: &Gateway, arguments: &str, is_pipe: bool) {
    let mut command = gateway.token_command(&arguments.split(' ').collect::<Vec<_>>()).unwrap();
    let out = if is_pipe { Stdio::piped() } else { File::create("/dev/full").unwrap().into() };
    let mut child = command.stdout(out).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(said.contains("was withdrawn"), "{output:?}");
    assert!(!said.contains("Renewed"), "{output:?}");
}

#[tokio::test]
async fn secret_that_is_not_written_is_withdrawn_and_the_one_in_use_survives() {
    for cluster_tokens in [false, true] {
        let (_cluster, gateways) = start(Plan::new(1), cluster_tokens).await;
        let gateway = &gateways[0];
        lose_output(gateway, "add shop --role pay --ids shop:", true);
        let in_use = token(gateway, "add shop --role pay --ids shop:");
        lose_output(gateway, "renew shop", true);
        lose_output(gateway, "renew shop", false);
        let new = token(gateway, "renew shop");
        assert_eq!([&new, &in_use].map(|secret| status(gateway, secret)), [200, 200]);
        let (exit_code, said) = run(gateway, "renew shop");
        assert_eq!((exit_code, said.contains("--end-old")), (2, true), "{said}");
        assert_eq!(status(gateway, &in_use), 200, "a third secret would have ended it");
    }
}

#[tokio::test]
async fn each_secret_is_shown_with_its_own_end() {
    for cluster_tokens in [false, true] {
        let (_cluster, gateways) = start(Plan::new(1), cluster_tokens).await;
        let gateway = &gateways[0];
        let row = |name: &str| token(gateway, "list").lines().find(|row| row.starts_with(name)).unwrap().to_owned();
        token(gateway, "add brief --role read --expires 1d");
        let end = row("brief").rsplit("  ").next().unwrap().to_owned();
        let said = run(gateway, "renew brief --expires 90d").1;
        assert!(said.contains(&format!("The old secret stays valid until {end}, or")), "{said}");
        assert!(row("brief").contains(&format!("old secret: {end}; new: ")), "{}", row("brief"));

        token(gateway, "add permanent --role read");
        token(gateway, "renew permanent --expires 1d");
        assert!(row("permanent").contains("old secret: never; new: "), "{}", row("permanent"));
        assert!(run(gateway, "list").1.contains("--end-old: brief, permanent."));
        token(gateway, "renew permanent --end-old");
        assert!(!row("permanent").contains("old secret"), "{}", row("permanent"));
    }
}

#[tokio::test]
async fn local_token_takes_no_name_or_prefix_of_the_cluster() {
    let (_cluster, gateways) = start(Plan::new(1), true).await;
    token(&gateways[0], "add shop --role pay --ids shop:");
    for (arguments, why) in [("till --role pay --ids shop:", "overlaps"), ("shop --role read", "already exists")] {
        let (exit_code, said) = run(&gateways[0], &format!("add --local {arguments}"));
        assert_eq!(exit_code, 2, "{said}");
        assert!(said.contains(why), "{said}");
    }
}

#[tokio::test]
async fn revocation_without_a_quorum_is_reported_until_it_is_repeated() {
    let (mut cluster, gateways) = start(Plan::new(2), true).await;
    let gateway = &gateways[0];
    let [bert, old] = ["bert", "shop"].map(|name| token(gateway, &format!("add {name} --role pay")));
    let new = token(gateway, "renew shop");
    assert_eq!(status(gateway, &new), 200);
    cluster.kill_node(0).unwrap();
    assert_eq!(["revoke bert", "renew shop --end-old"].map(|command| run(gateway, command).0), [4, 4]);
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();

    let has_pending = |count: u32| {
        let metrics = gateway.ask("", "GET /metrics", &[], None).unwrap().text;
        metrics.contains(&format!("\nraftbank_http_revocations_pending {count}\n"))
    };
    eventually("the metrics have both", || has_pending(2));
    // Where `doctor` looks outside an installation.
    fs::copy(cluster.file("0-httpd.toml"), cluster.config(0).with_file_name("http.toml")).unwrap();
    let config = cluster.config(0).display().to_string();
    let finding = || {
        let (_, report) = cluster.ctl(0).object(&["doctor", "--config", &config]).unwrap();
        report["findings"].as_array().unwrap().iter().find(|found| found["check"] == "gateway.revocations").cloned()
    };
    let found = finding().unwrap();
    assert_eq!(found["level"], "problem");
    for command in found["remedy"].as_str().unwrap().split("raftbank-httpd token ").skip(1) {
        token(gateway, command.trim_end_matches("; "));
    }
    ends_everywhere(&gateways, &bert);
    ends_everywhere(&gateways, &old);
    assert_eq!(status(&gateways[1], &new), 200);
    eventually("the metric ends", || has_pending(0));
    assert_eq!(finding(), None);
}

#[tokio::test]
async fn gateway_follows_revocations_after_its_node_is_reverted() {
    let (mut cluster, gateways) = start(Plan::new(1), true).await;
    let other = Gateway::start_with(&cluster, "cluster_tokens = true\n").await.unwrap();
    let eve = token(&gateways[0], "add eve --role read");
    let ctl = cluster.ctl(0);
    let snapshot = cluster.file("snapshot");
    cluster.stop_node(0).await.unwrap();
    assert!(std::process::Command::new("cp").arg("-a").arg(cluster.data(0)).arg(&snapshot).status().unwrap().success());
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    for _ in 0..5 {
        ctl.text(&["transfer", "a0", "a1", "1"]).unwrap();
    }
    assert_eq!(status(&other, &token(&gateways[0], "add later --role read")), 200);

    cluster.stop_node(0).await.unwrap();
    fs::remove_dir_all(cluster.data(0)).unwrap();
    fs::rename(snapshot, cluster.data(0)).unwrap();
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    token(&gateways[0], "revoke eve");
    ends_everywhere(&[other], &eve);
}
