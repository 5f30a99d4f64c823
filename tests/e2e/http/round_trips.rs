//! A write takes at most one read before it and none after it, and a success always says what moved.

use raftbank_api::ApiError;
use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::tap::Tap;
use raftbank_tests::wait::eventually;
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer, with};

const STEPS: &str = "/v1/transactions";

pub(super) async fn tapped() -> (Api, Tap) {
    let cluster = Cluster::start(Plan { assets: &["EUR"], ..Plan::new(1).aging() }).await.unwrap();
    let tap = Tap::start(&cluster.socket(0)).unwrap();
    let gateway = Gateway::start_at(&cluster, std::slice::from_ref(&tap.socket)).await.unwrap();
    let token = gateway.token(&["add", "app", "--role", "pay,cash,operate"]).unwrap();
    eventually("the gateway has read the keys", || gateway.ask("", "GET /keys.txt", &[], None).unwrap().status == 200);
    (Api { cluster, gateway, token }, tap)
}

/// The effects of a success, or the code and account of a problem.
fn summary(answer: &Value) -> String {
    let effect = |effect: &Value| format!("{}>{} {}", effect["from"], effect["to"], effect["amount"]);
    let text = match answer.get("code") {
        Some(code) => format!("{code} {}", answer["account"]),
        None => answer["effects"].as_array().into_iter().flatten().map(effect).collect::<Vec<_>>().join(", "),
    };
    text.replace('"', "")
}

/// The path, id, body and summary of each write.
fn writes() -> Vec<(&'static str, &'static str, Value, &'static str)> {
    let refund = |id: &str| json!({ "op": "reverse", "request": id, "amount": "1" });
    let place = |id: &str| with(op("hold", hold("a0", "a1", "4")), "id", id);
    let mixed = [refund("pay"), refund("part"), refund("draw"), json!({ "op": "post", "hold": "h2" })];
    vec![
        ("/v1/transfers", "pay", transfer("a0", "a1", "10"), ""),
        ("/v1/transfers", "lost", transfer("a0", "nobody", "10"), "unknown_account nobody"),
        ("/v1/transfers/linked", "legs", linked(&[("a0", "a1", "2"), ("a1", "a2", "1")]), ""),
        ("/v1/holds", "h1", hold("a0", "a1", "50"), ""),
        (STEPS, "holds", steps([place("h2"), place("h3")]), ""),
        (STEPS, "draw", steps([op("draw", transfer("a2", "a1", "3"))]), "a2>a1 3.00"),
        (STEPS, "stray", steps([op("draw", transfer("a2", "nobody", "3"))]), "unknown_account nobody"),
        ("/v1/holds/h1/post", "part", json!({ "amount": "20", "final": false }), "a0>a1 20.00"),
        ("/v1/holds/h1/adjust", "less", json!({ "amount": "7" }), "a0>a1 7.00"),
        ("/v1/holds/h1/post", "rest", json!({}), "a0>a1 7.00"),
        ("/v1/holds/h3/void", "void", json!({}), "a0>a1 4.00"),
        (STEPS, "mixed", steps(mixed), "a1>a0 1.00, a1>a0 1.00, a1>a2 1.00, a0>a1 4.00"),
        ("/v1/requests/pay/reverse", "some", json!({ "amount": "3" }), "a1>a0 3.00"),
        ("/v1/requests/pay/reverse", "all", json!({}), "a1>a0 6.00"),
        ("/v1/requests/rest/reverse", "rest-back", json!({}), "a1>a0 7.00"),
        ("/v1/requests/legs/reverse", "legs-back", json!({}), "a2>a1 1.00, a1>a0 2.00"),
    ]
}

#[tokio::test]
async fn every_write_and_retry_has_its_effects_after_at_most_one_read() {
    let (api, tap) = tapped().await;
    let customer = api.add_token_without_ids("customer --role spend --account a* --up-to 100 --allow partial-prefixes");
    let send = |path: &str, id: &str, body: &Value| api.gateway.write(&customer, path, id, body).unwrap().json;
    for round in ["first", "retry", "evicted"] {
        if round == "evicted" {
            let mut rows: Vec<_> = (0..200).map(|n| with(transfer("a3", "a0", "1"), "id", &format!("r{n}"))).collect();
            rows[9]["to"] = json!("nobody");
            let results = api.post("/v1/transfers/batch", "batch", &json!({ "transfers": rows })).json;
            assert_eq!(summary(&results["results"][9]), "unknown_account nobody");
            assert_eq!(tap.take(), ["Facts", "Batch"]);
        }
        for (path, id, body, expected) in writes() {
            assert_eq!(summary(&send(&format!("{path}?dry_run=true"), id, &body)), expected, "{round}: dry {id}");
            tap.take();
            let answer = send(path, id, &body);
            let sent = tap.take();
            assert_eq!(summary(&answer), expected, "{round}: {answer}");
            assert_eq!(answer["duplicate"], round != "first", "{round}: {answer}");
            assert!(sent == ["Write"] || sent == ["Facts", "Write"], "{round} {id}: {sent:?}");
        }
    }
}

#[tokio::test]
async fn sweep_and_dated_refund_take_no_read_for_their_checks() {
    let (api, tap) = tapped().await;
    let ctl = Ctl::new(&tap.socket, &api.cluster.relay_socket(), api.cluster.dir());
    api.commit("/v1/transfers", "old", &with(transfer("a0", "a1", "5"), "date", "2020-01-01"));
    tap.take();
    ctl.json(&["refund", "old", "--date", "2020-01-02", "--id", "back"]).unwrap();
    assert_eq!(tap.take(), ["Facts", "Write"]);
    ctl.json(&["sweep", "a0", "a1", "--id", "sweep"]).unwrap();
    assert_eq!(tap.take(), ["Write"]);
}

#[tokio::test]
async fn a_node_that_is_behind_pays_no_file_whose_ids_it_cannot_check() {
    let (api, tap) = tapped().await;
    let ctl = Ctl::new(&tap.socket, &api.cluster.relay_socket(), api.cluster.dir());
    tap.fail(&["Facts"], &ApiError::unless_reached(0, 1).unwrap_err());
    let output = ctl.run_with(&["transfer", "--batch", "-"], b"from,to,amount,id\na0,a1,5.00,1017\n").unwrap();
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(!tap.take().contains(&"Batch".to_owned()));
}

#[tokio::test]
async fn receipts_download_their_block_once_and_the_public_keys_cost_nothing() {
    let (api, tap) = tapped().await;
    let get = |token: &str, path: &str| {
        let cookie = format!("raftbank={token}");
        let answer = api.gateway.ask(token, &format!("GET {path}"), &[("cookie", &cookie)], None).unwrap();
        assert_eq!(answer.status, 200, "{path}: {}", answer.text);
        (answer.json, tap.take())
    };
    api.commit("/v1/transfers/linked", "legs", &linked(&[("a0", "a1", "2"), ("a1", "a2", "1")]));
    tap.take();
    assert_eq!(get("", "/keys.txt").1, [""; 0]);
    let downloads = |path: &str| get(&api.token, path).1.iter().filter(|name| *name == "Block").count();
    assert_eq!(downloads("/request?id=legs"), 0);
    let queries = ["", "", "?account=a0", "?account=a1", "?account=a2"];
    assert_eq!(queries.map(|query| downloads(&format!("/v1/requests/legs/receipt{query}"))), [1, 0, 1, 0, 0]);

    let body = get(&api.token, "/v1/requests/legs/receipt?account=a0").0;
    let fragment = body["link"].as_str().unwrap().strip_prefix("/check#receipt=raftbank+receipt+v2%0A").unwrap();
    assert!(!fragment.contains(['&', ' ', '\n']), "{body}");
    assert!(get(&api.token, "/v1/accounts/a0/proof").1.contains(&"BlockPrefix".to_owned()));
}
