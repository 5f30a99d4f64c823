//! A refusal names its leg and its account, and never a wrong one.

use std::time::Duration;

use raftbank_client::api::Many;
use raftbank_client::ledger::{Account, Asset, Leg, Money, Operation, Refusal, Request};
use raftbank_client::{account, money, request, request_id};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use serde_json::{Value, json};

use super::{Api, hold, linked, transfer, with};

fn blamed(problem: &Value) -> (&str, Option<u64>, Option<&str>) {
    (problem["code"].as_str().unwrap_or_default(), problem["leg"].as_u64(), problem["account"].as_str())
}

/// `bankctl` and the gateway would not close an account that a hold pays.
async fn close_despite_holds(api: &Api, name: &str) {
    let close = request(request_id("close").unwrap(), None, Operation::Close { account: account(name).unwrap() });
    api.cluster.node(0).within(PATIENCE).write(&close.unwrap()).await.unwrap();
}

#[tokio::test]
async fn refusal_names_its_leg_and_account_over_http_and_in_bankctl() {
    let api = Api::with_assets().await;
    let ctl = api.cluster.ctl(0);
    for name in ["b", "gone"] {
        api.commit("/v1/accounts", name, &json!({ "account": name, "asset": "EUR" }));
    }
    api.commit("/v1/holds", "held", &hold("a0", "gone", "1"));
    close_despite_holds(&api, "gone").await;
    for (second, code, leg, name) in [
        (("b", "typo", "1"), "unknown_account", 1, Some("typo")),
        (("typo", "a0", "1"), "unknown_account", 1, Some("typo")),
        (("typo", "other", "1"), "unknown_account", 1, Some("typo")),
        (("b", "a2", "5.01"), "insufficient_funds", 1, Some("b")),
        (("b", "a2", "5"), "insufficient_funds", 2, Some("b")),
        (("b", "gone", "1"), "account_closed", 1, Some("gone")),
        (("b", "a1", "1"), "asset_mismatch", 1, Some("a1")),
        (("b", "b", "1"), "same_account", 1, Some("b")),
        (("b", "a2", "0.001"), "bad_amount", 1, None),
    ] {
        let id = format!("{}-{}-{}", second.0, second.1, second.2);
        let response = api.post("/v1/transfers/linked", &id, &linked(&[("a0", "b", "5"), second, ("b", "a0", "1")]));
        assert_eq!(blamed(&response.json), (code, Some(leg), name), "{id}");
        let detail = response.json["detail"].as_str().unwrap();
        let names_account = detail.trim_end_matches(" does not exist").ends_with(name.unwrap_or(""));
        assert!(detail.starts_with(&format!("leg {leg}: ")), "{detail}");
        assert!(names_account, "{detail}");
    }
    let (_, unnamed) = api.cluster.ctl(0).object(&["credit", "world", "1"]).unwrap();
    assert!(unnamed.to_string().contains("such as world:EUR"), "{unnamed}");

    let singles = [
        (transfer("b", "a0", "1"), ("insufficient_funds", None, Some("b"))),
        (transfer("a0", "typo", "1"), ("unknown_account", None, Some("typo"))),
        (transfer("a0", "a2", "1"), ("", None, None)),
        (transfer("a0", "a2", "x"), ("bad_amount", None, None)),
        (transfer("gone", "a0", "1"), ("account_closed", None, Some("gone"))),
    ];
    let rows = singles.iter().enumerate().map(|(at, (body, _))| with(body.clone(), "id", &format!("row-{at}")));
    let batch = api.post("/v1/transfers/batch", "-", &json!({ "transfers": rows.collect::<Vec<_>>() })).json;
    for (at, (body, wanted)) in singles.iter().enumerate() {
        assert_eq!(blamed(&api.post("/v1/transfers", &format!("single-{at}"), body).json), *wanted);
        assert_eq!(blamed(&batch["results"][at]), *wanted, "row {at}");
    }

    let post = |token: &str| api.gateway.write(token, "/v1/holds/held/post", "post", &json!({})).unwrap();
    assert_eq!(blamed(&post(&api.token).json), ("account_closed", None, Some("gone")));
    let limited = post(&api.gateway.token(&["add", "till", "--role", "pay", "--account", "a0"]).unwrap());
    assert_eq!(limited.code(), "account_closed", "{}", limited.text);
    assert!(!limited.text.contains("gone"), "{}", limited.text);

    // A refund undoes the legs from the last to the first.
    api.commit("/v1/transfers/linked", "cart", &linked(&[("a0", "b", "5"), ("a0", "a2", "1"), ("a0", "a2", "1")]));
    api.commit("/v1/debits", "spent", &json!({ "account": "b", "amount": "1" }));
    let refund = api.post("/v1/requests/cart/reverse", "refund", &json!({}));
    assert_eq!(blamed(&refund.json), ("insufficient_funds", Some(0), Some("b")));

    std::fs::write(ctl.file("legs.csv"), "a0,b,1\nb,a2,9\n").unwrap();
    let file = ctl.file("legs.csv").display().to_string();
    let text = String::from_utf8(ctl.run(&["linked", &file]).unwrap().stderr).unwrap();
    assert!(text.contains(&format!("leg 1: {}: b", Refusal::InsufficientFunds)), "{text}");
    let (_, object) = ctl.object(&["linked", &file]).unwrap();
    assert_eq!((&object["leg"], &object["account"]), (&json!(1), &json!("b")));
}

fn name(text: &str) -> Account {
    account(text).unwrap()
}

fn units(amount: u64) -> Money {
    money::read(&amount.to_string(), Asset::NONE).unwrap()
}

fn pay(from: &str, to: &str, amount: u64) -> Operation {
    Operation::Transfer { from: name(from), to: name(to), amount: units(amount), memo: String::new() }
}

fn reserve(from: &str, amount: u64, timeout_ms: u64) -> Operation {
    let from = name(from);
    let to = name("a3");
    let amount = units(amount);
    Operation::Pending { from, to, amount, timeout_ms, memo: String::new(), four_eyes: false }
}

/// `x` and `y` start with 10 each. The refused request takes 6 from `x`, then 6 from `y`, then 100 from `x`. Whatever follows
/// it, in its block or later, the state of that moment decides.
#[tokio::test]
async fn later_requests_do_not_change_the_blamed_account() {
    let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
    cluster.leader().await.unwrap();
    let node = cluster.node(0).within(PATIENCE);
    for case in 0..8 {
        let x = &format!("x{case}");
        let y = &format!("y{case}");
        let id = |at: usize| request_id(&format!("{case}:{at}")).unwrap();
        let open = |account| Operation::Open { account: name(account), asset: Asset::NONE, overdraft: 0 };
        let post = Operation::Post { pending: id(4), amount: Some(units(1)), memo: String::new() };
        let (before, after, wanted) = match case {
            0 => (pay(y, "a3", 5), pay("a3", y, 500), Some((1, y))),
            1 => (pay("a3", y, 1), pay(x, "a3", 10), Some((2, x))),
            2 => (pay("a3", y, 1), reserve(y, 11, 60_000), Some((2, x))),
            3 => (reserve(y, 5, 60_000), Operation::Void { pending: id(4) }, Some((1, y))),
            4 => (reserve(y, 5, 60_000), post, Some((1, y))),
            5 => (reserve(y, 5, 1), pay("a2", "a3", 1), Some((1, y))),
            6 => (pay(y, "a3", 10), Operation::Close { account: name(y) }, Some((1, y))),
            _ => (
                pay(y, "a3", 5),
                Operation::Overdraft { account: name(y), asset: Asset::NONE, overdraft: 9 },
                Some((1, y)),
            ),
        };
        let leg =
            |from: &str, amount| Leg { from: name(from), to: name("a3"), amount: units(amount), memo: String::new() };
        let refused = Operation::Linked { legs: vec![leg(x, 6), leg(y, 6), leg(x, 100)] };
        let all = [open(x), open(y), pay("a0", x, 10), pay("a0", y, 10), before, refused.clone(), after];
        let all: Vec<Request> =
            all.into_iter().enumerate().map(|(at, each)| request(id(at), None, each).unwrap()).collect();
        let mut batch = Many::default();
        for request in &all {
            assert!(batch.push(&request.encode()));
        }
        let written = node.write_many(batch).await.unwrap().remove(5).unwrap();
        // The next block must be later than the 1 ms hold.
        tokio::time::sleep(Duration::from_millis(5)).await;
        node.write(&request(id(7), None, pay("a2", "a3", 1)).unwrap()).await.unwrap();

        let retry = node.execute(&request(id(5), None, refused).unwrap(), Default::default()).await.unwrap();
        assert_eq!((retry.written.height, retry.written.index), (written.height, written.index));
        let culprit = retry.culprit;
        let (leg, account) = wanted.map(|(leg, account)| (leg, name(account))).unzip();
        assert_eq!((culprit.leg, culprit.account), (leg, account), "case {case}");
    }
}

#[tokio::test]
async fn retry_of_a_refused_refund_keeps_its_outcome_and_its_cause_after_a_restart() {
    let mut api = Api::start(Plan::new(1)).await;
    api.commit("/v1/transfers/linked", "cart", &linked(&[("a0", "a1", "10"), ("a0", "a2", "10")]));
    api.commit("/v1/accounts/a1/freeze", "freeze", &json!({}));
    let told = |api: &Api| {
        let refund = api.post("/v1/requests/cart/reverse", "rest", &json!({})).json;
        let typo = api.post("/v1/transfers", "typo", &transfer("a0", "shop", "1")).json;
        [refund, typo].map(|problem| json!([problem["code"], problem["leg"], problem["account"]]))
    };
    let expected = [json!(["account_frozen", 0, "a1"]), json!(["unknown_account", null, "shop"])];
    assert_eq!(told(&api), expected);

    api.commit("/v1/requests/cart/reverse", "leg", &json!({ "step": 1 }));
    api.commit("/v1/accounts/a1/unfreeze", "unfreeze", &json!({}));
    api.commit("/v1/accounts", "shop", &json!({ "account": "shop" }));
    assert_eq!(told(&api), expected);
    api.cluster.kill_node(0).unwrap();
    api.cluster.start_node(0).unwrap();
    api.cluster.leader().await.unwrap();
    assert_eq!(told(&api), expected);
    let tried = api.post("/v1/requests/cart/reverse?dry_run=true", "rest", &json!({})).json;
    assert_eq!([&tried["duplicate"], &tried["leg"], &tried["account"]], [&json!(true), &json!(0), &json!("a1")]);
    assert_eq!(api.post("/v1/requests/cart/reverse", "rest", &json!({ "memo": "other" })).code(), "id_reused");

    // A token that sees only the payer of a hold does not learn its payee: by a dry run, a write or a retry.
    api.commit("/v1/holds", "held", &hold("a2", "shop", "1"));
    close_despite_holds(&api, "shop").await;
    let till = api.add_token("till --role pay --account a2");
    for path in ["/v1/holds/held/post?dry_run=true", "/v1/holds/held/post", "/v1/holds/held/post"] {
        let refused = api.gateway.write(&till, path, "capture", &json!({})).unwrap();
        assert_eq!(refused.code(), "account_closed", "{}", refused.text);
        assert!(!refused.text.contains("shop"), "{}", refused.text);
    }
}
