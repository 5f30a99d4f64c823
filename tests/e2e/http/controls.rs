//! Dry runs, metadata, freezes, overdrafts, the closed period, and tokens that expire.

use std::time::UNIX_EPOCH;

use raftbank_client::when;
use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer, with};

#[tokio::test]
async fn every_write_takes_metadata_and_its_dry_run_predicts_it() {
    let api = Api::upgraded(Plan::new(1)).await;
    let cash = json!({ "account": "a0", "amount": "5" });
    let day = json!({ "day": "2020-01-31" });
    let writes = [
        ("accounts", json!({ "account": "new" })),
        ("transfers", transfer("a0", "a1", "5")),
        ("transfers/linked", linked(&[("a0", "a1", "5"), ("a1", "a2", "1")])),
        ("credits", cash.clone()),
        ("debits", cash),
        ("holds", hold("a0", "a1", "5")),
        ("holds", hold("a0", "a1", "5")),
        ("holds/w5/post", json!({})),
        ("holds/w6/void", json!({})),
        ("requests/w1/reverse", json!({})),
        ("requests/w2/reverse", json!({ "step": 1 })),
        ("transactions", steps([op("transfer", transfer("a0", "a1", "5"))])),
        ("accounts/new/overdraft", json!({ "overdraft": "50" })),
        ("accounts/new/freeze", json!({})),
        ("accounts/new/unfreeze", json!({})),
        ("accounts/new/close", json!({})),
        ("period/close", day.clone()),
        ("period/reopen", day),
    ];
    for (number, (route, mut body)) in writes.into_iter().enumerate() {
        let path = format!("/v1/{route}");
        let id = format!("w{number}");
        let height = api.height();
        body["metadata"] = json!({ "a:b": "c" });
        assert_eq!(api.post(&path, &id, &body).code(), "bad_metadata", "{route}");
        body["metadata"] = json!({ "route": route, "Größe": "\"ü\"\n" });
        let dry = api.post(&format!("{path}?dry_run=true"), &id, &body);
        assert_eq!((dry.status, &dry.json["dry_run"], api.height()), (200, &json!(true), height), "{}", dry.text);
        let real = api.commit(&format!("{path}?dry_run=false"), &id, &body);
        assert_eq!([&dry.json["balances"], &dry.json["effects"]], [&real["balances"], &real["effects"]], "{route}");
        assert_eq!(api.get(&format!("/v1/requests/{id}")).json["metadata"], body["metadata"], "{route}");
    }
    assert_eq!(api.get("/v1/accounts/new").json["metadata"]["route"], "accounts");

    let refused = api.post("/v1/transfers?dry_run=true", "free", &transfer("a0", "a1", "99999999")).json;
    assert_eq!([&refused["code"], &refused["account"]], ["insufficient_funds", "a0"]);
    assert_eq!([&refused["dry_run"], &refused["height"]], [&json!(true), &Value::Null]);
    for query in ["dry_run=1", "dry_run", "dryRun=true", "dry_run=true&dry_run=false"] {
        assert_eq!(api.post(&format!("/v1/transfers?{query}"), "free", &transfer("a0", "a1", "1")).status, 400);
    }
    api.commit("/v1/transfers", "free", &transfer("a0", "a1", "1"));
}

#[tokio::test]
async fn the_dry_run_of_a_batch_sees_the_earlier_transfers() {
    let api = Api::upgraded(Plan { balance: 10, ..Plan::new(1) }).await;
    api.commit("/v1/transfers", "r0", &transfer("a3", "a2", "1"));
    let rows = [
        ("a3", "a2", "1"),
        ("a0", "a1", "10"),
        ("a0", "a1", "1"),
        ("a1", "a2", "20"),
        ("a1", "b", "1"),
        ("a1", "a2", "x"),
    ];
    let rows = rows
        .iter()
        .enumerate()
        .map(|(at, (from, to, amount))| with(transfer(from, to, amount), "id", &format!("r{at}")));
    let mut body = json!({ "transfers": rows.collect::<Vec<_>>() });
    body["transfers"][1]["metadata"] = json!({ "row": "1" });
    let outcomes = |path: &str| {
        let response = api.post(path, "unused", &body);
        let results = response.json["results"].as_array().unwrap_or_else(|| panic!("{}", response.text));
        results.iter().map(|row| json!([row["id"], row["code"], row["duplicate"]])).collect::<Vec<_>>()
    };
    let height = api.height();
    let dry = outcomes("/v1/transfers/batch?dry_run=true");
    assert_eq!(api.height(), height);
    assert_eq!([&dry[2][1], &dry[3][1]], [&json!("insufficient_funds"), &Value::Null]);
    assert_eq!(dry, outcomes("/v1/transfers/batch"));
    assert_eq!(api.get("/v1/requests/r1").json["metadata"]["row"], "1");
}

#[tokio::test]
async fn a_freeze_and_a_closed_period_refuse_payments_until_they_are_lifted() {
    let api = Api::upgraded(Plan::new(1)).await;
    api.commit("/v1/accounts/a0/freeze", "freeze", &json!({}));
    assert_eq!(api.get("/v1/accounts/a0").json["frozen"], true);
    let refused = api.post("/v1/transfers", "out", &transfer("a0", "a1", "1")).json;
    assert_eq!([&refused["code"], &refused["account"]], ["account_frozen", "a0"]);
    api.commit("/v1/transfers", "in", &transfer("a1", "a0", "1"));
    api.commit("/v1/accounts/a0/unfreeze", "unfreeze", &json!({}));
    assert_eq!(api.get("/v1/accounts/a0").json["frozen"], Value::Null);

    let day = json!({ "day": "2020-01-31" });
    let late = with(transfer("a0", "a1", "1"), "date", "2020-01-31");
    assert_eq!(api.get("/v1/period").json.get("closed_through"), Some(&Value::Null));
    let next_week = when::utc(u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap() + 7 * 86_400_000);
    assert_eq!(api.post("/v1/period/close", "early", &json!({ "day": next_week[..10] })).code(), "period_not_past");
    api.commit("/v1/period/close", "close", &day);
    assert_eq!(api.get("/v1/period").json["closed_through"], "2020-01-31");
    assert_eq!(api.post("/v1/transfers", "late", &late).code(), "period_closed");

    let branch = api.add_token("branch --role operate --account a0");
    for path in ["period/close", "period/reopen", "accounts/a1/freeze", "accounts/a1/close", "accounts/b/overdraft"] {
        let body = match path {
            "accounts/b/overdraft" => json!({ "overdraft": "1" }),
            _ if path.starts_with("period") => day.clone(),
            _ => json!({}),
        };
        let response = api.gateway.write(&branch, &format!("/v1/{path}"), "branch", &body).unwrap();
        assert_eq!(response.code(), "account_not_permitted", "{path}");
    }
    api.commit("/v1/period/reopen", "reopen", &day);
    api.commit("/v1/transfers", "late-again", &late);
}

#[tokio::test]
async fn before_the_upgrade_new_requests_are_refused_and_dry_runs_work() {
    let api = Api::start(Plan { level: 1, ..Plan::new(1) }).await;
    let mut body = transfer("a0", "a1", "1");
    assert_eq!(api.post("/v1/transactions", "key", &steps([op("transfer", body.clone())])).code(), "upgrade_required");
    body["metadata"] = json!({ "order": "17" });
    assert_eq!(api.post("/v1/transfers", "key", &body).code(), "upgrade_required");
    body["metadata"] = json!({});
    assert_eq!(api.post("/v1/transfers?dry_run=true", "key", &body).status, 200);
    api.commit("/v1/transfers", "key", &body);
}

#[tokio::test]
async fn an_expired_token_is_refused_and_its_stream_ends() {
    let api = Api::upgraded(Plan::new(1)).await;
    // On a slow machine, a short-lived token can expire before its stream is open.
    let (token, mut listener) = [1, 4, 16, 64]
        .into_iter()
        .find_map(|seconds| {
            let token = api.add_token(&format!("temp-{seconds} --role read --expires {seconds}s"));
            api.gateway.listen(&token, api.height() + 1, None).ok().map(|listener| (token, listener))
        })
        .unwrap();
    assert_eq!(listener.next_event().unwrap(), None);
    let response = api.get_as(&token, "/v1/status");
    assert_eq!(response.status, 401, "{}", response.text);
    assert!(response.text.contains("expired at"), "{}", response.text);
    assert!(api.gateway.token(&["list"]).unwrap().contains("(expired)"));
}
