//! Ledger time in the future: payments get their true day, and the runbook's way out works.

use std::fs;
use std::process::Command;

use raftbank_ledger::Day;
use raftbank_os::time::now_ms;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::gateway::Gateway;
use serde_json::json;

use super::{lose_everything, restore, run};

#[test]
fn init_refuses_a_genesis_time_in_the_future() {
    let cluster = Cluster::create(Plan::new(1)).unwrap();
    let path = cluster.file("genesis.toml");
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("time_ms = 1\n", "time_ms = 1767225600000000\n"))
        .unwrap();
    if cluster.data(0).exists() {
        fs::remove_dir_all(cluster.data(0)).unwrap();
    }
    for (flag, exit_code) in [("--check-config", 0), ("--init", 2)] {
        let output = cluster.node_command(0).unwrap().arg(flag).output().unwrap();
        assert_eq!(output.status.code(), Some(exit_code), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("is in the future"), "{output:?}");
    }
    assert!(!cluster.data(0).exists());
}

#[tokio::test]
#[ignore = "slow"]
async fn payments_get_their_true_day_after_a_wrong_clock_and_a_restore_undoes_it() {
    let found =
        Command::new("find").args(["/usr/lib", "-name", "libfaketimeMT.so.1", "-print", "-quit"]).output().unwrap();
    let library = String::from_utf8(found.stdout).unwrap();
    if library.is_empty() {
        return raftbank_os::skipped("libfaketime is not installed");
    }
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = cluster.ctl(0);
    run(&ctl, "hold a0 a1 5 --id stay");
    cluster.stop_node(0).await.unwrap();
    let mut fast = cluster.node_command(0).unwrap();
    fast.envs([("LD_PRELOAD", library.trim()), ("FAKETIME", "+1000d"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
    cluster.spawn_node(0, &mut fast).unwrap();
    cluster.leader().await.unwrap();
    run(&ctl, "transfer a0 a1 1 --id during");
    cluster.stop_node(0).await.unwrap();
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();

    let day_of = |id: &str| Day::parse(run(&ctl, &format!("show {id}"))["date"].as_str().expect(id)).unwrap();
    let first_day = Day::of(now_ms());
    let gateway = Gateway::start(&cluster).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "pay"]).unwrap();
    let batch = json!({ "transfers": [{ "id": "http", "from": "a0", "to": "a1", "amount": "4" }] });
    for is_repeat in [false, true] {
        let paid = run(&ctl, "transfer a0 a1 2 --id after");
        assert_eq!((&paid["duplicate"], paid.get("warnings")), (&json!(is_repeat), None), "{paid}");
        let file = ctl.run_with(&["transfer", "--batch", "-"], b"a0,a1,3,row\n").unwrap();
        assert!(file.status.success(), "{file:?}");
        let answer = gateway.write(&token, "/v1/transfers/batch", "batch", &batch).unwrap().text;
        assert!(answer.contains(&format!("\"duplicate\":{is_repeat}")), "{answer}");
    }
    for id in ["after", "row", "http"] {
        assert!((first_day..=Day::of(now_ms())).contains(&day_of(id)), "{id}");
    }
    drop(gateway);
    run(&ctl, "transfer a0 a1 6 --id dated --date 2020-01-02");
    assert_eq!(run(&ctl, "show dated")["date"], "2020-01-02");

    run(&ctl, "backup backup");
    lose_everything(&mut cluster).await;
    run(&ctl, &restore(&cluster, "backup --to -0s"));
    let dropped = fs::read_to_string(cluster.data(0).join("dropped.jsonl")).unwrap();
    assert!(
        ["during", "after", "row", "http", "dated"].iter().all(|id| dropped.contains(&format!("\"{id}\""))),
        "{dropped}"
    );
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    let again = run(&ctl, "transfer a0 a1 2 --id after");
    assert_eq!(again["duplicate"], false, "{again}");
    run(&ctl, "capture stay");
    run(&ctl, "backup backup --rotate 30d");
}
