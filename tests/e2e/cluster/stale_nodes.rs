//! Refunds and balances are right at a node that is behind, and when they are retried.
#![allow(clippy::unwrap_used)]

use std::thread;

use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use serde_json::{Value, json};

fn run(ctl: &Ctl, line: &str) -> Value {
    ctl.object(&line.split(' ').collect::<Vec<_>>()).unwrap().1
}

/// The code of a refusal, or `committed`, with the `duplicate` flag.
fn outcome(object: &Value) -> (&str, Option<bool>) {
    let code = object["error"]["code"].as_str().or(object["outcome"].as_str());
    (code.unwrap_or_else(|| panic!("{object}")), object["duplicate"].as_bool())
}

#[tokio::test]
async fn follower_that_is_behind_refunds_the_rest_and_reports_the_freeze() {
    let mut cluster = Cluster::start(Plan::stable(3)).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    let behind = (leader + 1) % 3;
    let third = (leader + 2) % 3;
    let ctl = cluster.ctl(leader);
    let at_follower = cluster.ctl(behind);
    std::fs::write(ctl.file("legs.csv"), "a0,a1,10\na0,a2,10\n").unwrap();
    run(&ctl, &format!("linked {} --id cart", ctl.file("legs.csv").display()));
    for line in ["open shop", "close shop"] {
        assert_eq!(outcome(&run(&ctl, line)).0, "committed");
    }
    cluster.converged().await.unwrap();

    partition(&cluster, &[&[behind], &[leader, third]]).await.unwrap();
    for line in ["refund cart 1 --step 1", "open shop --meta tier=gold", "freeze shop --id frozen"] {
        assert_eq!(outcome(&run(&ctl, line)).0, "committed");
    }
    let stale = run(&at_follower, "balance shop --local");
    assert_eq!([&stale["closed"], &stale["frozen"], &stale["metadata"]], [&json!(true), &Value::Null, &Value::Null]);
    let waiting = ["refund cart --id rest", "balance shop", "receipt frozen"].map(|line| {
        let ctl = cluster.ctl(behind);
        thread::spawn(move || run(&ctl, line))
    });
    while cluster.status(behind).await.is_none_or(|status| status.pending < 3)
        && !waiting.iter().any(|thread| thread.is_finished())
    {
        tokio::task::yield_now().await;
    }
    heal(&cluster).await.unwrap();
    let [refund, balance, receipt] = waiting.map(|thread| thread.join().unwrap());
    assert!(receipt["receipt"].is_string(), "{receipt}");
    assert_eq!((outcome(&refund), &refund["balances"]["a0"]), (("committed", Some(false)), &json!("1000000")));
    assert_eq!([&balance["frozen"], &balance["metadata"]], [&json!(true), &json!({ "tier": "gold" })]);
}

#[tokio::test]
#[ignore = "slow"]
async fn retry_of_every_refund_at_level_2_gets_the_first_outcome() {
    let mut cluster = Cluster::start(Plan { level: 2, ..Plan::new(1) }).await.unwrap();
    cluster.leader().await.unwrap();
    let ctl = &cluster.ctl(0);
    std::fs::write(ctl.file("legs.csv"), "a0,a1,10\na0,a2,10\n").unwrap();
    let legs = format!("linked {} --id cart", ctl.file("legs.csv").display());
    let lines = [
        ("open shop --meta tier=gold --id shop", "committed"),
        ("transfer a0 shop 100 --id paid", "committed"),
        ("refund paid 30 --id part", "committed"),
        ("refund paid --id rest", "committed"),
        ("refund paid --id nothing", "exceeds_original"),
        ("transfer a0 a1 50 --pending 1h --id hold", "committed"),
        ("post hold --amount 20 --id capture", "committed"),
        ("refund capture --id of-capture", "committed"),
        (&legs, "committed"),
        ("refund cart 1 --step 1 --id leg", "committed"),
        ("refund cart --id legs", "committed"),
        ("freeze shop --id freeze", "committed"),
        ("transfer shop a0 1 --id frozen", "account_frozen"),
    ];
    for (line, code) in lines {
        // The dry run of a file prints its rows instead.
        if line != legs {
            assert_eq!(outcome(&run(ctl, &format!("{line} --dry-run"))).0, code, "{line}");
        }
        assert_eq!(outcome(&run(ctl, line)), (code, Some(false)), "{line}");
    }
    for (line, code) in lines {
        assert_eq!(outcome(&run(ctl, line)), (code, Some(true)), "{line}");
    }
    assert_eq!(outcome(&run(ctl, "refund paid --id part")).0, "id_reused");
    assert_eq!(outcome(&run(ctl, "refund hold --id of-capture")), ("committed", Some(true)));
    assert_eq!(run(ctl, "balance a0")["balance"], "1000000");
    let shop = run(ctl, "balance shop");
    assert_eq!([&shop["frozen"], &shop["metadata"]], [&json!(true), &json!({ "tier": "gold" })]);
    assert_eq!(run(ctl, "transfer shop a0 1 --id frozen")["account"], "shop");
}
