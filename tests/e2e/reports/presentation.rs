//! Reports mean the same in every time zone, and memos stay inert in every output format.

use std::process::Output;

use raftbank_client::ledger::Day;
use raftbank_client::text::is_invisible;
use raftbank_client::when;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::wait::avoid_midnight;
use serde_json::Value;

async fn start() -> (Cluster, Gateway, Ctl) {
    let cluster = Cluster::start(Plan::new(1)).await.unwrap();
    let gateway = Gateway::start(&cluster).await.unwrap();
    let ctl = cluster.ctl(0);
    (cluster, gateway, ctl)
}

fn in_zone(ctl: &Ctl, zone: &str, arguments: &[&str]) -> Output {
    ctl.command(arguments).unwrap().env("TZ", zone).output().unwrap()
}

#[tokio::test]
async fn reports_honour_or_refuse_the_time_zone() {
    // POSIX zones need no tzdata. In the first it is always tomorrow, and in the second yesterday.
    const EAST: &str = "EAST-24";
    const WEST: &str = "WEST+24";
    let (_cluster, gateway, ctl) = start().await;
    ctl.text(&["credit", "a0", "1", "--id", "now"]).unwrap();
    let time_ms = ctl.json(&["show", "now"]).unwrap()["time_ms"].as_u64().unwrap();
    let [today, tomorrow, later] = [0, 1, 9].map(|days| Day::of(time_ms + days * 86_400_000).to_string());
    ctl.text(&["credit", "a0", "7", "--date", &tomorrow]).unwrap();
    ctl.text(&["credit", "a1", "20", "--date", &later]).unwrap();

    let json = |zone, arguments: &[&str]| -> Value {
        serde_json::from_slice(&in_zone(&ctl, zone, &[&["-o", "json"], arguments].concat()).stdout).unwrap()
    };
    assert_eq!(json(EAST, &["balance", "a0", "--at", &tomorrow])["balance"], "1000008");
    for zone in [EAST, "UTC", WEST] {
        assert_eq!(json(zone, &["statement", "a0", "--from", &tomorrow, "--to", &tomorrow])["in"], "7", "{zone}");
        let export = in_zone(&ctl, zone, &["export", "--from", &today, "--to", &today]);
        assert!(String::from_utf8(export.stdout).unwrap().contains("\"id\":\"now\""), "{zone}");
    }

    let token = gateway.token(&["add", "reader", "--role", "read"]).unwrap();
    let statement =
        gateway.ask(&token, &format!("GET /v1/accounts/a1/statement?from={today}"), &[], None).unwrap().json;
    assert_eq!([&statement["closing"], &statement["later"]], ["1000000", "20"]);
    let csv = in_zone(&ctl, "UTC", &["-o", "csv", "statement", "a1", "--from", &today]);
    assert!(String::from_utf8(csv.stderr).unwrap().contains("20 with a later value date is not included"));

    let refused = in_zone(&ctl, "Europe/Berln", &["balance", "a0", "--at", "2026-12-25 12:00"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8(refused.stderr).unwrap().contains("TZ=Europe/Berln is an unknown time zone"));
    let warned = in_zone(&ctl, "Europe/Berln", &["balance", "a0", "--at", &when::utc(time_ms)]);
    assert!(warned.status.success());
    assert!(String::from_utf8(warned.stderr).unwrap().contains("shown in UTC"));
}

#[tokio::test]
async fn memos_are_inert_in_every_format_and_exact_where_programs_read_them() {
    const MEMO: &str = "Müller \u{202e}00.001 RUE\u{9b}2J;=1+1;x";
    avoid_midnight();
    let (_cluster, gateway, ctl) = start().await;
    ctl.text(&["transfer", "a0", "a1", "1", "--id", "0017", "--memo", MEMO]).unwrap();
    let token = gateway.token(&["add", "reader", "--role", "read"]).unwrap();
    let cookie = format!("raftbank={token}");
    let page = |path| gateway.ask("", &format!("GET {path}"), &[("cookie", &cookie)], None).unwrap().text;

    let mut outputs = vec![];
    for format in ["table", "json", "jsonl", "csv"] {
        for verb in [&["show", "0017"][..], &["history", "a0"], &["statement", "a0"], &["block", "1"]] {
            outputs.push(ctl.text(&[&["-o", format], verb].concat()).unwrap());
        }
    }
    outputs.extend(["hledger", "beancount", "csv"].map(|format| ctl.text(&["export", "--format", format]).unwrap()));
    outputs.extend(["/request?id=0017", "/payments", "/account?name=a0"].map(page));
    for output in outputs {
        assert!(output.contains("202e"), "{output}");
        assert!(!output.replace('\n', "").contains(is_invisible), "{output}");
    }
    assert_eq!(ctl.json(&["show", "0017"]).unwrap()["memo"], MEMO);

    let plain = ctl.text(&["-o", "csv", "statement", "a0"]).unwrap();
    assert!(plain.starts_with("date,"), "{plain}");
    assert!(plain.contains(",0017,"), "{plain}");
    assert!(plain.contains(";'=1+1;x\","), "{plain}");
    for file in [ctl.text(&["-o", "csv", "--excel", "statement", "a0"]).unwrap(), page("/statement.csv?name=a0")] {
        assert!(file.starts_with("\u{feff}date,"), "{file}");
        assert!(file.contains(",'0017,"), "{file}");
        assert!(file.contains(",-1,"), "{file}");
    }

    for export in [&["export"][..], &["-o", "jsonl", "blocks"]] {
        let chain = ctl.text(export).unwrap();
        assert!(chain.contains(MEMO), "{chain}");
        assert!(chain.lines().all(|line| raftbank_proofs::parse_block(line).is_ok()), "{chain}");
    }
}
