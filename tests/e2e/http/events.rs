//! Cursors, the greeting, and streams without a quorum.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Instant;

use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{PATIENCE, Plan};
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer, with};

struct Stream(BufReader<TcpStream>);

impl Stream {
    /// Sends the request. `headers` are whole lines.
    fn open(api: &Api, query: &str, headers: &str) -> Self {
        let mut stream = api.gateway.connect().unwrap();
        write!(stream, "GET /v1/events{query} HTTP/1.0\r\nauthorization: Bearer {}\r\n{headers}\r\n", api.token)
            .unwrap();
        Self(BufReader::new(stream))
    }

    /// The `name: value` lines up to the next empty one: first the HTTP head, then one event at a time. `None` at the end.
    fn paragraph(&mut self) -> Option<BTreeMap<String, String>> {
        let mut fields = BTreeMap::new();
        loop {
            let mut line = String::new();
            if self.0.read_line(&mut line).unwrap() == 0 {
                return None;
            }
            let Some((name, value)) = line.trim_end().split_once([':', ' ']) else { return Some(fields) };
            fields.insert(name.to_owned(), value.trim().to_owned());
        }
    }

    #[track_caller]
    fn accepted(mut self) -> Self {
        let head = self.paragraph().unwrap();
        assert_eq!([&head["HTTP/1.0"], &head["x-accel-buffering"]], ["200 OK", "no"]);
        self
    }

    /// Skips the head and the event `ready`.
    #[track_caller]
    fn greeted(self) -> Self {
        let mut stream = self.accepted();
        assert_eq!(stream.event().unwrap().0, "ready");
        stream
    }

    /// The next event that has data: its name, id and data.
    fn event(&mut self) -> Option<(String, String, Value)> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            assert!(Instant::now() < deadline, "the stream has only heartbeats");
            let fields = self.paragraph()?;
            let field = |name| fields.get(name).cloned().unwrap_or_default();
            if let Some(data) = fields.get("data") {
                return Some((field("event"), field("id"), data.parse().unwrap()));
            }
        }
    }
}

fn resume(api: &Api, cursor: &str) -> Stream {
    Stream::open(api, "", &format!("last-event-id: {cursor}\r\n")).accepted()
}

fn refusal(api: &Api, query: &str, cursor: Option<&str>) -> (u16, String) {
    let headers = Vec::from_iter(cursor.map(|cursor| ("last-event-id", cursor)));
    let response = api.gateway.ask(&api.token, &format!("GET /v1/events{query}"), &headers, None).unwrap();
    (response.status, response.code().to_owned())
}

fn pay(api: &Api, id: &str) {
    api.commit("/v1/transfers", id, &transfer("a0", "a1", "1"));
}

#[tokio::test]
async fn every_stream_has_a_greeting_and_hashes_and_resumes_from_a_cursor_without_one() {
    let api = Api::start(Plan::new(1)).await;
    pay(&api, "before");
    let mut versioned = Stream::open(&api, "", "event-stream-version: 2\r\n").greeted();
    let (name, cursor, data) = Stream::open(&api, "", "").accepted().event().unwrap();
    assert_eq!((name.as_str(), data["height"].as_u64()), ("ready", Some(api.height())));
    pay(&api, "after");
    let height = api.height();
    let hash = api.get(&format!("/v1/blocks/{height}")).json["hash"].as_str().unwrap().to_owned();
    let (name, id, data) = versioned.event().unwrap();
    assert_eq!((name.as_str(), id, &data["id"]), ("", format!("{height}-0-{hash}"), &"after".into()));

    let mut resumed = resume(&api, &cursor);
    assert_eq!(resumed.event().unwrap().1, cursor);
    assert_eq!(resumed.event().unwrap(), (String::new(), format!("{height}-0-{hash}"), data));
    assert_eq!(resume(&api, &format!("{height}-0")).event().unwrap().1, format!("{height}-0-{hash}"));

    let first = api.gateway.ask(&api.token, "GET /v1/events?follow=false", &[("event-stream-version", "1")], None);
    assert_eq!(first.unwrap().code(), "bad_request");
}

#[tokio::test]
#[ignore = "slow"]
async fn replayed_blocks_yield_the_same_events_as_the_live_stream() {
    let mut api = Api::start(Plan::new(1)).await;
    let first = api.height() + 1;
    let mut live = Stream::open(&api, "", "").greeted();
    let mut received = Vec::new();
    for round in 0..2 {
        let hold = json!({ "from": "a0", "to": "a1", "amount": "7", "expires_in_s": 1 });
        for number in 0..2 {
            _ = api.commit("/v1/holds", &format!("hold-{round}-{number}"), &hold);
        }
        let mut expired = 0;
        while expired < 2 {
            received.push(live.event().unwrap());
            expired += usize::from(received.last().unwrap().2["verb"] == "expire");
        }
        for number in 0..200 {
            pay(&api, &format!("pay-{round}-{number}"));
            received.push(live.event().unwrap());
        }
    }
    // The gateway drops its block cache when it reconnects to the node.
    drop(live);
    api.cluster.stop_node(0).await.unwrap();
    api.cluster.start_node(0).unwrap();
    api.cluster.leader().await.unwrap();
    pay(&api, "later");
    let mut old = Stream::open(&api, &format!("?from={first}"), "").greeted();
    assert_eq!(received.iter().map(|_| old.event().unwrap()).collect::<Vec<_>>(), received);
}

#[tokio::test]
async fn a_cursor_from_before_a_restore_is_refused() {
    let mut api = Api::start(Plan::new(1)).await;
    pay(&api, "kept");
    let kept = api.height();
    let data = api.cluster.data(0);
    let backup = api.cluster.file("backup");
    api.cluster.stop_node(0).await.unwrap();
    assert!(Command::new("cp").arg("-a").args([&data, &backup]).status().unwrap().success());
    api.cluster.start_node(0).unwrap();
    api.cluster.leader().await.unwrap();
    let mut live = Stream::open(&api, "", "").accepted();
    let (_, at_backup, _) = live.event().unwrap();
    let [.., lost] = ["lost-1", "lost-2", "lost-3"].map(|id| {
        pay(&api, id);
        live.event().unwrap().1
    });

    api.cluster.stop_node(0).await.unwrap();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&backup, &data).unwrap();
    api.cluster.start_node(0).unwrap();
    api.cluster.leader().await.unwrap();
    let unknown = (400, "unknown_cursor".to_owned());
    assert_eq!(refusal(&api, "", Some(&lost)), unknown);
    assert_eq!(refusal(&api, "", Some(&format!("{}-0", kept + 3))), unknown);
    assert_eq!(refusal(&api, &format!("?from={}", kept + 2), None), unknown);
    assert_eq!(refusal(&api, "", Some(&format!("{}-{}", u64::MAX, u32::MAX))), unknown);

    let new = ["new-1", "new-2", "new-3", "new-4"];
    for id in new {
        pay(&api, id);
    }
    assert_eq!(refusal(&api, "", Some(&lost)), unknown, "its height exists again, with another block");
    assert_eq!(live.event().unwrap().0, "unavailable", "an open stream does not skip to new-4");
    assert_eq!(live.event(), None);
    let mut resumed = resume(&api, &at_backup);
    assert_eq!(resumed.event().unwrap().0, "ready");
    assert_eq!(new.map(|_| resumed.event().unwrap().2["id"].clone()), new, "nothing comes from a stale cache");
}

#[tokio::test]
async fn streams_end_without_a_quorum_and_resume_with_one() {
    let mut api = Api::start(Plan::new(3)).await;
    let mut named = Stream::open(&api, "", "").accepted();
    let (_, cursor, _) = named.event().unwrap();
    partition(&api.cluster, &[&[0], &[1], &[2]]).await.unwrap();
    // Any status but 200 would stop an `EventSource` for good.
    let mut late = Stream::open(&api, "?from=0", "").accepted();
    assert_eq!((late.event().unwrap().0.as_str(), late.event()), ("unavailable", None));
    assert_eq!(refusal(&api, "?from=0&follow=false", None).0, 503, "a poll has no such reason to report success");
    let (name, _, problem) = named.event().unwrap();
    assert_eq!((name.as_str(), &problem["code"], named.event()), ("unavailable", &"no_quorum".into(), None));

    heal(&api.cluster).await.unwrap();
    api.cluster.leader().await.unwrap();
    pay(&api, "later");
    let mut resumed = resume(&api, &cursor);
    assert_eq!(resumed.event().unwrap().0, "ready");
    assert_eq!(resumed.event().unwrap().2["id"], "later");
}

#[tokio::test]
async fn a_transaction_yields_the_events_of_its_single_verbs_under_unique_ids() {
    let api = Api::upgraded(Plan::new(1)).await;
    let first = api.height() + 1;
    let order = with(hold("a0", "a1", "100"), "memo", "shoes");
    let fee = transfer("a1", "a2", "10");
    let singles = [
        ("holds", "h1", order.clone()),
        ("holds", "h2", order.clone()),
        ("holds/h1/post", "post", json!({ "amount": "90" })),
        ("holds/h2/void", "void", json!({})),
        ("transfers", "fee", fee.clone()),
        ("requests/fee/reverse", "refund", json!({ "amount": "4" })),
    ];
    for (route, id, body) in &singles {
        _ = api.commit(&format!("/v1/{route}"), id, body);
    }
    let mut transaction = steps([
        op("hold", with(order.clone(), "id", "h3")),
        op("hold", with(order, "id", "h4")),
        json!({ "op": "post", "hold": "h3", "amount": "90" }),
        json!({ "op": "void", "hold": "h4" }),
        op("transfer", fee),
        json!({ "op": "reverse", "request": "fee", "amount": "4" }),
    ]);
    transaction["metadata"] = json!({ "order": "17" });
    api.commit("/v1/transactions", "all", &transaction);
    assert_eq!(api.post("/v1/transactions", "again", &transaction).code(), "hold_id_taken");
    api.commit("/v1/accounts/a2/freeze", "freeze", &json!({ "metadata": { "case": "9" } }));

    let read = |api: &Api, query: &str, count: usize| {
        let mut stream = Stream::open(api, &format!("?from={first}{query}"), "").greeted();
        (0..count).map(|_| stream.event().unwrap()).collect::<Vec<_>>()
    };
    let events = read(&api, "", 14);
    let ids = |events: &[(String, String, Value)]| events.iter().map(|event| event.2["id"].clone()).collect::<Vec<_>>();
    assert_eq!(ids(&events[6..]), ["h3", "h4", "all/2", "all/3", "all/4", "all/5", "again", "freeze"]);
    for (number, ((.., single), (.., step))) in events.iter().zip(&events[6..12]).enumerate() {
        for field in ["verb", "by", "outcome", "from", "to", "amount", "memo", "reverses", "movements"] {
            assert_eq!(step[field], single[field], "{field} of {step}");
        }
        assert_eq!(step["hold"]["status"], single["hold"]["status"]);
        assert_eq!(
            json!([step["transaction"], step["step"], step["metadata"]]),
            json!(["all", number, { "order": "17" }])
        );
    }
    assert_eq!([&events[13].2["verb"], &events[13].2["metadata"]["case"]], ["freeze", "9"]);

    let mistaken = api.post("/v1/requests/all/4/reverse", "mistaken", &json!({}));
    assert!(mistaken.text.contains("field `transaction`"), "{}", mistaken.text);

    let mut resumed = resume(&api, &events[8].1);
    assert_eq!([resumed.event().unwrap().0, resumed.event().unwrap().2["id"].to_string()], ["ready", "\"all/3\""]);
    let of_fees = ["fee", "refund", "all/4", "all/5", "again", "freeze"];
    assert_eq!(ids(&read(&api, "&account=a2", 6)), of_fees);
    let api = Api { token: api.add_token("fees --role read --account a2"), ..api };
    assert_eq!(ids(&read(&api, "", 6)), of_fees);
    assert_eq!(refusal(&api, "?account=a0", None), (403, "account_not_permitted".to_owned()));
}
