//! `bankctl backup` and `restore` with real processes. `lib/backup` tests the files themselves.

mod future_time;
mod operation;

use std::fs;
use std::path::{Path, PathBuf};

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::{Ctl, eventually};
use raftbank_tests::gateway::Gateway;
use serde_json::{Value, json};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn run(ctl: &Ctl, line: &str) -> Value {
    ctl.json(&words(line)).unwrap()
}

fn fails(ctl: &Ctl, exit_code: i32, line: &str) -> (String, String) {
    let (code, response) = ctl.object(&words(line)).unwrap();
    assert_eq!(code, exit_code, "{line}: {response}");
    let text = |field: &str| response["error"][field].as_str().unwrap().to_owned();
    (text("code"), text("message"))
}

fn files(backup: &Path) -> Vec<PathBuf> {
    let list = |dir: &Path| fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    list(backup).iter().flat_map(|increment| list(increment)).collect()
}

/// Destroys every node's data and the genesis file, and resets the relay. n1 also loses its key.
async fn lose_everything(cluster: &mut Cluster) {
    for node in 0..cluster.size() {
        if node == 0 { cluster.kill_node(node) } else { cluster.retire(node) }.unwrap();
        fs::remove_dir_all(cluster.data(node)).unwrap();
    }
    cluster.kill_relay().unwrap();
    for file in [cluster.key(0), cluster.file("genesis.toml"), cluster.file("relay").join("members")] {
        fs::remove_file(file).unwrap();
    }
    cluster.start_relay().await.unwrap();
}

fn restore(cluster: &Cluster, rest: &str) -> String {
    format!("restore --config {} {rest}", cluster.config(0).display())
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn a_cluster_that_loses_everything_is_restored_and_grows_again() {
    let mut cluster = Cluster::start(Plan::stable(3).aging()).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    ctl.save("first-keys.txt", &["keys"]).unwrap();
    run(&ctl, "upgrade finalize");
    run(&ctl, "transfer a0 a1 100 --id rent");
    run(&ctl, "reverse rent 60 --id refund");
    run(&ctl, "transfer a0 a2 30 --pending 1d --id hold");
    ctl.save("rent.txt", &["receipt", "rent"]).unwrap();
    run(&ctl, "witness --state witness.state --keys first-keys.txt");
    let first = run(&ctl, "backup backup");
    assert_eq!((&first["new_blocks"], &first["local"]), (&json!(first["height"].as_u64().unwrap() + 1), &json!(false)));
    assert_eq!(run(&ctl, "backup backup")["increment"], first["increment"], "nothing is new");
    let manifest = fs::read_to_string(ctl.file("backup/000001/manifest.toml")).unwrap();
    assert!(manifest.starts_with("# raftbank backup v2\n"), "0.4.0 would take the refund's block for corruption");

    // The voters change twice, and enough follows for the restore to evict the first ids.
    cluster.add_member(0).await.unwrap();
    run(&ctl, "member remove n2");
    cluster.retire(1).unwrap();
    for round in 0..4 {
        let rows: String = (0..2_000).map(|row| format!("a2,a3,1,,{}{row}\n", "m".repeat(250))).collect();
        fs::write(ctl.file("batch.csv"), rows).unwrap();
        ctl.text(&words(&format!("transfer --batch batch.csv --id-prefix b{round}"))).unwrap();
    }
    run(&ctl, "reverse rent 10 --id second-refund");
    ctl.save("late.txt", &["receipt", "second-refund"]).unwrap();
    let accounts = run(&ctl, "accounts")["accounts"].take();
    let second = run(&cluster.ctl(3), "backup backup");
    assert_eq!(second["new_blocks"], second["height"].as_u64().unwrap() - first["height"].as_u64().unwrap());
    let keys = second["keys"].as_str().unwrap();
    assert_eq!(run(&ctl, "backup verify backup --keys first-keys.txt")["signed_height"], second["height"]);
    let secret = fs::read_to_string(cluster.key(0)).unwrap();
    let has_secret = |file: &PathBuf| String::from_utf8_lossy(&fs::read(file).unwrap()).contains(secret.trim());
    assert!(!files(&ctl.file("backup")).iter().any(has_secret));

    lose_everything(&mut cluster).await;
    let line = restore(&cluster, "backup --keys first-keys.txt -o json");
    let output = ctl.command(&words(&line)).unwrap().env("RAFTBANKD_STORAGE__FLUSH_REQUESTS", "64").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let restored: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!([&restored["head"], &restored["level"], &restored["dropped"]], [&second["head"], &json!(6), &json!(0)]);
    assert!(restored["cluster"] != second["cluster"]);
    assert!(restored["previous_cluster"] == second["cluster"]);
    assert!(fails(&ctl, 2, &restore(&cluster, "backup")).1.contains("never overwritten"));

    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    assert_eq!(run(&ctl, "accounts")["accounts"], accounts);
    assert_eq!(run(&ctl, "transfer a0 a1 100 --id rent")["duplicate"], true);
    assert_eq!(fails(&ctl, 3, "reverse rent 31 --id too-much").0, "exceeds_original");
    run(&ctl, "reverse rent 30 --id the-rest");
    run(&ctl, "post hold --id capture");
    for receipt in ["rent.txt", "late.txt"] {
        run(&ctl, &format!("verify-receipt {receipt} --keys {keys}"));
    }
    fails(&ctl, 6, "witness --state witness.state --keys first-keys.txt");
    assert_eq!(fails(&ctl, 2, "backup backup").0, "other_cluster");
    let (_, doctor) = ctl.object(&["doctor", "--config", cluster.config(0).to_str().unwrap()]).unwrap();
    let is_about_identity = |finding: &&Value| {
        ["config.", "cluster.", "node."].iter().any(|area| finding["check"].as_str().unwrap().starts_with(area))
    };
    let mut findings = doctor["findings"].as_array().unwrap().iter().filter(is_about_identity);
    assert!(findings.all(|finding| finding["level"] != "problem"), "{doctor}");

    for _ in 0..2 {
        cluster.add_member(0).await.unwrap();
    }
    cluster.converged().await.unwrap();
    let joined = cluster.ctl(cluster.size() - 1);
    assert_eq!(run(&joined, "verify")["ok"], true);
    ctl.save("new-keys.txt", &["keys"]).unwrap();
    run(&joined, "backup anew");
    assert_eq!(run(&ctl, "backup verify anew --keys new-keys.txt")["cluster"], restored["cluster"]);
    assert_eq!(fails(&ctl, 6, "backup verify anew --keys first-keys.txt").0, "backup_untrusted");
    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new());
}

#[tokio::test]
#[ignore = "slow"]
async fn a_restore_to_an_earlier_block_lists_what_it_drops() {
    let mut cluster = Cluster::start(Plan::stable(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    let kept = run(&ctl, "transfer a0 a1 1 --id kept")["height"].take();
    let time_ms = run(&ctl, &format!("block {kept}"))["time_ms"].as_u64().unwrap();
    // The cut goes by the block's time, whatever the value date.
    run(&ctl, "transfer a0 a1 2 --id backdated --date 2020-01-01");
    run(&ctl, "transfer a0 a1 4 --id late");
    run(&ctl, "backup backup");
    lose_everything(&mut cluster).await;

    assert!(fails(&ctl, 2, &restore(&cluster, "backup --to 99")).1.contains("the backup ends at block 3"));
    assert!(fails(&ctl, 2, &restore(&cluster, "backup --to 1970-01-01T00:00:00Z")).1.contains("first block"));
    let chunk = files(&ctl.file("backup")).into_iter().find(|file| file.extension().unwrap() == "gz").unwrap();
    let content = fs::read(&chunk).unwrap();
    let name = chunk.file_name().unwrap().to_str().unwrap();
    fs::write(&chunk, content.iter().map(|byte| !byte).collect::<Vec<_>>()).unwrap();
    for line in ["backup verify backup".to_owned(), restore(&cluster, "backup")] {
        assert!(fails(&ctl, 6, &line).1.contains(name));
    }
    assert!(!cluster.data(0).exists());
    fs::write(&chunk, content).unwrap();

    fs::create_dir_all(cluster.data(0).join("photos")).unwrap();
    assert!(fails(&ctl, 2, &restore(&cluster, "backup")).1.contains("is not empty"));
    // A fresh volume.
    fs::rename(cluster.data(0).join("photos"), cluster.data(0).join("lost+found")).unwrap();
    let printed = ctl.text(&words(&restore(&cluster, "backup --to 2099-01-01T00:00+01:00"))).unwrap();
    assert!(printed.contains("the cut is at 2098-12-31T23:00:00Z"), "{printed}");
    assert!(printed.contains("nothing was dropped"), "{printed}");
    assert_eq!(run(&ctl, &format!("verify --data-dir {}", cluster.data(0).display()))["ok"], true);

    let time = raftbank_client::when::utc(time_ms);
    for (to, ids) in [
        ("2020-06-01", json!(["kept", "backdated", "late"])),
        (&time, json!(["backdated", "late"])),
        (&kept.to_string(), json!(["backdated", "late"])),
    ] {
        let _ = fs::remove_dir_all(cluster.data(0));
        let restored = run(&ctl, &restore(&cluster, &format!("backup --to {to}")));
        assert_eq!((&restored["dropped_ids"], &restored["level"]), (&ids, &json!(6)), "{to}");
        assert_eq!(restored["dropped_through_height"], run(&ctl, "backup verify backup")["height"]);
        let listed = fs::read_to_string(restored["dropped_file"].as_str().unwrap()).unwrap();
        let id = |line| serde_json::from_str::<Value>(line).unwrap()["request"]["id"].take();
        assert_eq!(listed.lines().map(id).collect::<Value>(), ids);
        cluster.start_node(0).unwrap();
        cluster.leader().await.unwrap();
        assert_eq!(run(&ctl, "transfer a0 a1 4 --id late")["duplicate"], false);
        assert_eq!(run(&ctl, "verify")["ok"], true);
        cluster.kill_node(0).unwrap();
    }
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn only_a_backup_with_a_quorum_counts() {
    let mut cluster = Cluster::start(Plan::new(3)).await.unwrap();
    cluster.leader().await.unwrap();
    let cut_off = cluster.ctl(0);
    let other = cluster.ctl(1);
    run(&cut_off, "transfer a0 a1 1 --id seen");
    cluster.converged().await.unwrap();
    run(&other, "partition set n1/n2,n3");
    let missed = run(&other, "transfer a0 a1 1 --id missed")["height"].take();

    fails(&cut_off.impatient(), 4, "backup backup");
    assert!(!cut_off.file("backup").exists());
    let local = run(&cut_off, "backup backup --local");
    assert_eq!(local["local"], true, "{local}");
    assert!(local["height"].as_u64() < missed.as_u64(), "{local}");
    assert_eq!(run(&other, "backup verify backup")["local"], true);
    assert_eq!(run(&cut_off, "status")["storage"]["last_backup"], Value::Null);

    assert_eq!(run(&other, "backup backup")["height"], missed);
    assert_eq!(run(&other, "backup verify backup")["local"], false);
    assert_eq!(fails(&cut_off.impatient(), 4, "backup backup --local").0, "lagging");

    run(&other, "partition heal");
    cluster.kill_node(1).unwrap();
    cluster.start_node(1).unwrap();
    cluster.leader().await.unwrap();
    let last = run(&other, "status")["storage"]["last_backup"].take();
    assert_eq!(last["height"], missed, "a restart keeps it");
    let (_, doctor) = other.object(&["doctor", "--config", cluster.config(1).to_str().unwrap()]).unwrap();
    let finding = doctor["findings"].as_array().unwrap().iter().find(|finding| finding["check"] == "data.backup");
    assert_eq!(finding.unwrap()["level"], "ok", "{doctor}");
    let gateway = Gateway::start(&cluster).await.unwrap();
    let series = format!(
        "raftbank_node_backup_timestamp_seconds{{node=\"n2\"}} {}",
        last["finished_ms"].as_u64().unwrap() / 1_000
    );
    eventually("the metric appears", || gateway.ask("", "GET /metrics", &[], None).unwrap().text.contains(&series));
}

#[test]
fn killing_bankctl_stops_the_restore() {
    let cluster = Cluster::create(Plan::new(1)).unwrap();
    let ctl = cluster.ctl(0);
    let pipe = cluster.file("keys.fifo");
    fs::remove_dir_all(cluster.data(0)).unwrap();
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let mut bankctl = ctl.command(&words(&restore(&cluster, "backup --keys keys.fifo"))).unwrap().spawn().unwrap();
    // This returns once raftbankd has opened the pipe, and a write fails once it is gone.
    let mut keys = fs::OpenOptions::new().write(true).open(&pipe).unwrap();
    bankctl.kill().unwrap();
    bankctl.wait().unwrap();
    eventually("raftbankd ends", || std::io::Write::write(&mut keys, b"\n").is_err());
}
