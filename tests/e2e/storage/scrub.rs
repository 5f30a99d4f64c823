//! A node's scrub and the sizes of its log and index, as `status`, `doctor` and the gateway's metrics report them.

use raftbank_ledger::{Account, Amount, Operation, Request, RequestId};
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::eventually;
use raftbank_tests::gateway::Gateway;
use serde_json::Value;

/// A single node whose log has several sealed ranges, with further `[storage]` settings.
pub async fn node_with_sealed_ranges(settings: &[(&str, &str)]) -> Cluster {
    let plan = Plan::stable(1).storage(&[("RANGE_BYTES", "4096")]).storage(settings);
    let mut cluster = Cluster::start(plan).await.unwrap();
    cluster.leader().await.unwrap();
    for number in 0..30 {
        let account = Account::parse("a0").unwrap();
        let amount = Amount::new(1).unwrap().into();
        let credit = Operation::Credit { account, amount, memo: "m".repeat(100) };
        let request = Request::new(RequestId::parse(&format!("c{number}")).unwrap(), credit).unwrap();
        cluster.node(0).write(&request).await.unwrap();
    }
    cluster
}

#[tokio::test]
async fn the_last_scrub_is_in_status_doctor_and_metrics() {
    let mut cluster = node_with_sealed_ranges(&[("FLUSH_REQUESTS", "8"), ("SCRUB_INTERVAL_S", "1")]).await;

    let ctl = cluster.ctl(0);
    let number = |value: &Value| value.as_u64().unwrap_or(0);
    let mut storage = Value::Null;
    eventually("a scrub reads sealed files", || {
        storage = ctl.json(&["status"]).unwrap()["storage"].take();
        [&storage["ranges"], &storage["segments"], &storage["last_scrub"]["bytes"]].map(number).iter().all(|n| *n > 0)
    });
    assert!(number(&storage["log_bytes"]) > 0, "{storage}");
    assert!(number(&storage["index_bytes"]) > 0, "{storage}");
    assert_eq!(storage["scrub_interval_ms"], 1_000);
    let finished_ms = number(&storage["last_scrub"]["finished_ms"]);
    let text = ctl.text(&["status"]).unwrap();
    assert!(text.contains("\nstorage  log "), "{text}");
    assert!(text.contains("\nscrub    finished "), "{text}");

    // Other checks depend on the machine, so the exit code does too.
    let (_, doctor) = ctl.object(&["doctor", "--config", cluster.config(0).to_str().unwrap()]).unwrap();
    let finding = doctor["findings"].as_array().unwrap().iter().find(|finding| finding["check"] == "data.scrub");
    assert_eq!(finding.unwrap()["level"], "ok", "{doctor}");

    let gateway = Gateway::start(&cluster).await.unwrap();
    let metrics = gateway.ask("", "GET /metrics", &[], None).unwrap().text;
    let metric = |name: &str| {
        let series = format!("raftbank_node_{name}{{node=\"n1\"}} ");
        let value = metrics.lines().find_map(|line| line.strip_prefix(&series));
        value.unwrap_or_else(|| panic!("{series}is not in\n{metrics}")).parse::<f64>().unwrap()
    };
    assert!(metric("scrub_timestamp_seconds") >= (finished_ms / 1_000) as f64, "{metrics}");
    assert!(metric("log_ranges") >= number(&storage["ranges"]) as f64, "{metrics}");
    assert!(metric("index_bytes") > 0.0, "{metrics}");
    assert_eq!(cluster.unexpected_exits(), Vec::<String>::new());
}
