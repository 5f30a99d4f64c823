//! `bankctl lead`, `queue` and `get --list`, with real processes.

use std::process::Stdio;

use raftbank_client::api::Many;
use raftbank_ledger::{Operation, Request, RequestId};
use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan, name};
use raftbank_tests::ctl::eventually;
use raftbank_tests::history;
use raftbank_tests::load::{Load, LoadPlan};
use serde_json::{Value, json};

async fn cluster() -> (Cluster, usize) {
    let environment = vec![("RAFTBANKD_LOG__LEVEL".to_owned(), "debug".to_owned())];
    let plan = Plan { environment, ..Plan::stable(3) };
    let mut cluster = Cluster::start(plan).await.unwrap();
    let leader = cluster.leader().await.unwrap();
    (cluster, leader)
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn leadership_transfers_under_load_lose_no_payment() {
    let (mut cluster, _) = cluster().await;
    let load = Load::start(&LoadPlan::new(&cluster, "round"));
    for round in 0..3 {
        for node in 0..3 {
            assert!(load.progress(20, PATIENCE).await, "no progress\n{}", cluster.logs());
            // The command goes to the leader, the target and the third node in turn.
            let via = cluster.node((node + round) % 3);
            let term = via.lead(name(node)).await.unwrap_or_else(|error| panic!("{error}\n{}", cluster.logs()));
            assert_eq!(cluster.leader().await.unwrap(), node);
            assert_eq!(via.lead(name(node)).await, Ok(term), "it leads already");
        }
    }
    assert!(load.progress(20, PATIENCE).await, "no progress\n{}", cluster.logs());
    let attempts = load.finish().await.unwrap();
    history::check(&mut cluster, &attempts).await.unwrap();
}

#[tokio::test]
async fn transfer_to_an_ineligible_node_is_refused_with_the_reason() {
    let (mut cluster, leader) = cluster().await;
    let stopped = (leader + 1) % 3;
    let via = (leader + 2) % 3;
    let ctl = cluster.ctl(via);
    assert_eq!(ctl.fails(3, &["lead", "n9"]).unwrap(), "unknown_member");
    assert_eq!(ctl.fails(2, &["lead", "no/name"]).unwrap(), "bad_name");

    cluster.kill_node(stopped).unwrap();
    // The leader briefly still considers it reachable.
    eventually("the leader notices", || ctl.fails(3, &["lead", &name(stopped)]).unwrap() == "member_unreachable");
    let output = ctl.run(&["lead", &name(stopped)]).unwrap();
    let reported = format!("error: the leader, {}, has no contact with {}\n  next: ", name(leader), name(stopped));
    assert!(String::from_utf8(output.stderr).unwrap().starts_with(&reported), "not {reported:?}");
    assert_eq!(cluster.leader().await.unwrap(), leader, "and nothing has changed");
    let reported = ctl.text(&["lead", &name(via)]).unwrap();
    assert!(reported.starts_with(&format!("{} leads, term ", name(via))), "{reported}");
}

#[tokio::test]
async fn queue_shows_requests_that_a_partition_blocks() {
    let (mut cluster, leader) = cluster().await;
    let alone = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let ctl = cluster.ctl(alone);
    let is_empty =
        |ctl: &raftbank_tests::ctl::Ctl| ctl.text(&["queue"]).unwrap() == format!("nothing waits at {}\n", name(alone));
    assert!(is_empty(&ctl));
    partition(&cluster, &[&[alone], &[leader, other]]).await.unwrap();
    eventually("it notices that it is alone", || ctl.json(&["status"]).unwrap()["leader"].is_null());
    let mut command = ctl.command(&["transfer", "a0", "a1", "7", "--id", "rent", "--memo", "May"]).unwrap();
    let waiting = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut reported = Value::Null;
    eventually("the request is queued", || {
        reported = ctl.json(&["queue"]).unwrap();
        reported["total"] == 1
    });
    let row = reported["requests"][0].clone();
    let wanted = json!({
        "id": "rent", "verb": "transfer", "from": "a0", "to": "a1", "amount": "7", "memo": "May",
        "by": row["by"], "asked_at": name(alone), "state": "waiting", "waited_ms": row["waited_ms"],
    });
    assert_eq!((&row, &reported["total"], &reported["leader"]), (&wanted, &json!(1), &Value::Null));
    assert!(row["waited_ms"].is_u64());
    let table = ctl.text(&["queue"]).unwrap();
    let line = table.lines().nth(1).unwrap();
    assert!(line.starts_with("rent  transfer  a0 -> a1  7  \"May\""), "{table}");
    assert!(line.ends_with("waits for a leader"), "{table}");

    heal(&cluster).await.unwrap();
    let output = waiting.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}\n{}", cluster.logs());
    assert!(is_empty(&ctl));
    // The log records where the request was forwarded.
    let leader = name(cluster.leader().await.unwrap());
    let reported = format!("response sent what=\"transfer rent\" forwarded_to=\"{leader}\" waited_ms=");
    eventually(&reported, || cluster.log(alone).contains(&reported));
    let log = cluster.log(alone);
    assert_eq!(log.matches(&reported).count(), 1, "no {reported} in {log}");
}

#[tokio::test]
async fn keys_are_listed_over_several_pages() {
    let (cluster, leader) = cluster().await;
    let mut many = Many::default();
    for number in 0..2_100 {
        let id = format!("put-{number}");
        let key = format!("price/{number:04}");
        let operation = Operation::Put { key: key.into_bytes(), value: vec![b'x'; number % 10] };
        let request = Request::new(RequestId::parse(&id).unwrap(), operation).unwrap();
        assert!(many.push(&request.encode()));
    }
    assert!(cluster.node(leader).write_many(many).await.unwrap().iter().all(Result::is_ok));

    let ctl = cluster.ctl((leader + 1) % 3);
    ctl.text(&["put", "motd", "hello"]).unwrap();
    let reported = ctl.json(&["get", "--list", "price/"]).unwrap();
    let keys = reported["keys"].as_array().unwrap();
    assert_eq!((keys.len(), &reported["more"]), (2_100, &json!(false)));
    for (number, row) in keys.iter().enumerate() {
        assert_eq!((&row["key"], &row["bytes"]), (&json!(format!("price/{number:04}")), &json!(number % 10)));
    }
    let reported = ctl.json(&["get", "--list", "--limit", "1500"]).unwrap();
    let keys = reported["keys"].as_array().unwrap();
    assert_eq!((keys.len(), &keys[0]["key"], &reported["more"]), (1_500, &json!("motd"), &json!(true)));
    assert_eq!(ctl.text(&["get", "--list", "m"]).unwrap(), "KEY   BYTES\nmotd      5\n");
    assert_eq!(ctl.text(&["get", "--list", "x"]).unwrap(), "no key begins with \"x\"\n");
    let lines = ctl.text(&["-o", "jsonl", "get", "--list", "price/", "--local"]).unwrap();
    assert_eq!(lines.lines().count(), 2_100);
}
