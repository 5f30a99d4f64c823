//! A node rewrites damaged history from its own index, and says so.

use std::fs;
use std::process::Output;

use raftbank_tests::binaries::daemon;
use raftbank_tests::cluster::Cluster;
use raftbank_tests::ctl::eventually;
use raftbank_tests::gateway::Gateway;

use super::aging::{corrupt_oldest, wait_until_compressed};
use super::scrub::node_with_sealed_ranges;

const FAST: (&str, &str) = ("SCRUB_MIB_PER_S", "1000");

fn damage(cluster: &Cluster) {
    wait_until_compressed(&cluster.data(0));
    corrupt_oldest(&cluster.data(0).join("ranges"), "db.lz4");
}

fn status(cluster: &Cluster) -> String {
    cluster.ctl(0).json(&["status"]).unwrap()["findings"].to_string()
}

fn repair(cluster: &Cluster) -> Output {
    daemon("raftbankd", &cluster.config(0)).unwrap().arg("--repair").output().unwrap()
}

#[tokio::test]
async fn verify_reports_the_damage_that_a_single_node_survives() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    let ctl = cluster.ctl(0);
    damage(&cluster);
    let (exit_code, report) = ctl.object(&["verify"]).unwrap();
    assert_eq!(exit_code, 6, "{report}");
    assert!(report.to_string().contains("fails its checksum. It was repaired"), "{report}");
    assert_eq!(ctl.json(&["verify"]).unwrap()["blocks"], report["blocks"]);
    ctl.json(&["transfer", "a0", "a1", "1"]).unwrap();
    eventually("the finding", || status(&cluster).contains("storage.repaired"));
    let (_, doctor) = ctl.object(&["doctor", "--config", cluster.config(0).to_str().unwrap()]).unwrap();
    assert!(doctor.to_string().contains("storage.repaired"), "{doctor}");
    let gateway = Gateway::start(&cluster).await.unwrap();
    let metrics = || gateway.ask("", "GET /metrics", &[], None).unwrap().text;
    eventually("the metric", || metrics().contains("raftbank_node_repairs_total{node=\"n1\"} 1"));
    fs::remove_dir_all(cluster.data(0).join("damaged")).unwrap();
    eventually("the acknowledgement", || !status(&cluster).contains("storage."));
    assert_eq!(cluster.unexpected_exits(), [""; 0]);
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn scrub_repairs_a_range_three_times_and_then_keeps_serving() {
    let cluster = node_with_sealed_ranges(&[FAST, ("SCRUB_INTERVAL_S", "1")]).await;
    for finding in ["storage.repaired", "2 times", "3 times"] {
        damage(&cluster);
        eventually("a repair", || status(&cluster).contains(finding));
    }
    damage(&cluster);
    eventually("the node to give up", || status(&cluster).contains("damaged again after 3 repairs"));
    assert_eq!(cluster.ctl(0).fails(6, &["verify"]).unwrap(), "corruption");
    cluster.ctl(0).json(&["transfer", "a0", "a1", "1"]).unwrap();
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn repair_clears_only_a_flag_that_it_resolves() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    damage(&cluster);
    cluster.stop_node(0).await.unwrap();
    let flag = cluster.data(0).join("corrupt");
    fs::write(&flag, "block 7 is not what this node computed.\n").unwrap();
    assert_eq!(repair(&cluster).status.code(), Some(6));
    assert!(flag.exists());

    // As 0.7.0 words it.
    fs::write(&flag, "corruption: a sealed log range is corrupt: db.lz4 fails its checksum; move it.\n").unwrap();
    cluster.start_node(0).unwrap();
    assert_eq!(cluster.exited(0).await.unwrap().code(), Some(6));
    assert!(cluster.log(0).contains("Run `raftbankd --repair`"), "{}", cluster.logs());
    let advice = cluster.ctl(0).run(&["status"]).unwrap();
    assert!(String::from_utf8_lossy(&advice.stderr).contains("n1.toml --repair && "), "{advice:?}");
    let output = repair(&cluster);
    assert!(output.status.success(), "{output:?}");
    assert!(!flag.exists(), "{output:?}");
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    assert!(status(&cluster).contains("storage.repaired"));
    cluster.ctl(0).json(&["verify"]).unwrap();

    damage(&cluster);
    cluster.stop_node(0).await.unwrap();
    fs::remove_dir_all(cluster.data(0).join("index")).unwrap();
    cluster.start_node(0).unwrap();
    assert_eq!(cluster.exited(0).await.unwrap().code(), Some(6));
    assert_eq!(repair(&cluster).status.code(), Some(6), "both copies are bad");
    assert!(flag.exists(), "both copies are bad");
}

#[tokio::test]
#[ignore = "slow"]
async fn scrub_continues_after_a_restart() {
    let mut cluster = node_with_sealed_ranges(&[FAST]).await;
    damage(&cluster);
    cluster.kill_node(0).unwrap();
    // It had passed the first range before that was damaged.
    let newest = fs::read_dir(cluster.data(0).join("ranges")).unwrap().map(|entry| entry.unwrap().file_name()).max();
    let position = cluster.data(0).join("scrub-position");
    fs::write(&position, format!("{} 0 1000000000\n", newest.unwrap().display())).unwrap();
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    let bytes = || cluster.ctl(0).json(&["status"]).unwrap()["storage"]["last_scrub"]["bytes"].as_u64();
    eventually("the scrub to finish", || bytes() > Some(1_000_000_000));
    assert!(!position.exists());
    assert!(!status(&cluster).contains("storage."));
}

#[tokio::test]
#[ignore = "slow"]
async fn scrub_that_stops_the_node_does_not_resume_at_the_same_place() {
    let mut cluster = node_with_sealed_ranges(&[FAST, ("SCRUB_INTERVAL_S", "1")]).await;
    wait_until_compressed(&cluster.data(0));
    // Like a bad sector, a loop of links is an I/O error.
    let newest = fs::read_dir(cluster.data(0).join("ranges")).unwrap().map(|entry| entry.unwrap().path()).max();
    let link = cluster.file("link");
    std::os::unix::fs::symlink("db.lz4", &link).unwrap();
    fs::rename(link, newest.unwrap().join("db.lz4")).unwrap();
    assert_eq!(cluster.exited(0).await.unwrap().code(), Some(7));
    assert!(!cluster.data(0).join("scrub-position").exists());
}
