//! The HTTP gateway: permissions, responses to writes, event streams, and resistance to hostile clients.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Read, Write};
use std::time::{Duration, Instant};

use raftbank_tests::cluster::network::{heal, partition};
use raftbank_tests::cluster::{Cluster, PATIENCE, Plan};
use raftbank_tests::ctl::eventually;
use raftbank_tests::gateway::Gateway;
use raftbank_tests::load;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};

/// `force` needs a second role. The tests of `spend` are in `http/`, because it needs accounts too.
const ROLES: [&str; 8] = ["read", "pay", "cash", "approve", "audit", "operate", "pay,force", "cash,force"];
const ALL: &str = "read pay cash approve audit operate";

async fn start() -> (Cluster, Gateway) {
    start_with(Plan::new(1)).await
}

async fn start_with(plan: Plan) -> (Cluster, Gateway) {
    let cluster = Cluster::start(plan).await.unwrap();
    let gateway = Gateway::start(&cluster).await.unwrap();
    (cluster, gateway)
}

fn transfer(from: &str, to: &str, amount: u64) -> Value {
    json!({ "from": from, "to": to, "amount": amount.to_string() })
}

fn hold(from: &str, four_eyes: bool) -> Value {
    json!({ "from": from, "to": "a1", "amount": "1", "expires_in_s": 3_600, "four_eyes": four_eyes })
}

/// Each endpoint with a body and the roles that may call it. `ROLE` is replaced by the caller's role.
fn endpoints() -> Vec<(&'static str, Option<Value>, &'static str)> {
    let linked = |from: &str| Some(json!({ "transfers": [transfer("a0", "a1", 1), transfer(from, "a2", 1)] }));
    let batch = |from: &str| {
        let mut row = transfer(from, "a1", 1);
        row["id"] = json!(format!("batch-{from}-ROLE"));
        Some(json!({ "transfers": [row] }))
    };
    let nothing = || Some(json!({}));
    let cash = || Some(json!({ "account": "a0", "amount": "1" }));
    let step = |op: &str, mut fields: Value| {
        fields["op"] = json!(op);
        Some(json!({ "steps": [fields] }))
    };
    let hold_step = |from: &str| {
        let mut fields = hold(from, false);
        fields["id"] = json!(format!("step-{from}-ROLE"));
        step("hold", fields)
    };
    let forced = |mut body: Value| {
        body["force"] = json!(true);
        body
    };
    let draw = |from: &[&str], to: &str| step("draw", json!({ "from": from, "to": to, "amount": "1" }));
    let part = || Some(json!({ "amount": "1", "final": false }));
    let day = || Some(json!({ "day": "2020-01-31" }));
    vec![
        ("POST /v1/accounts", Some(json!({ "account": "new-ROLE" })), "pay cash operate"),
        ("POST /v1/accounts", Some(json!({ "account": "rich-ROLE", "overdraft": "unlimited" })), "operate"),
        ("POST /v1/transfers", Some(transfer("a0", "a1", 1)), "pay"),
        ("POST /v1/transfers", Some(transfer("world", "a1", 1)), "cash"),
        ("POST /v1/transfers", Some(transfer("a0", "world", 1)), "cash"),
        ("POST /v1/transfers/batch", batch("a0"), "pay"),
        ("POST /v1/transfers/batch", batch("world"), "cash"),
        ("POST /v1/transfers/linked", linked("a0"), "pay"),
        ("POST /v1/transfers/linked", linked("world"), ""),
        ("POST /v1/credits", cash(), "cash"),
        ("POST /v1/debits", cash(), "cash"),
        ("POST /v1/holds", Some(hold("a0", false)), "pay"),
        ("POST /v1/holds", Some(hold("world", false)), "cash"),
        ("POST /v1/holds/plain/post", nothing(), "pay"),
        ("POST /v1/holds/plain/void", nothing(), "pay"),
        ("POST /v1/holds/eyes/post", nothing(), "approve"),
        ("POST /v1/holds/eyes/void", nothing(), "approve"),
        ("POST /v1/requests/paid/reverse", nothing(), "pay"),
        ("POST /v1/requests/cashed/reverse", nothing(), "cash"),
        ("POST /v1/requests/paid/reverse", Some(json!({ "step": 0 })), "pay"),
        ("POST /v1/transactions", step("transfer", transfer("a0", "a1", 1)), "pay"),
        ("POST /v1/transactions", step("transfer", transfer("world", "a1", 1)), "cash"),
        ("POST /v1/transactions", hold_step("a0"), "pay"),
        ("POST /v1/transactions", hold_step("world"), "cash"),
        ("POST /v1/transactions", step("post", json!({ "hold": "plain" })), "pay"),
        ("POST /v1/transactions", step("void", json!({ "hold": "plain" })), "pay"),
        ("POST /v1/transactions", step("post", json!({ "hold": "eyes" })), "approve"),
        ("POST /v1/transactions", step("void", json!({ "hold": "eyes" })), "approve"),
        ("POST /v1/transactions", step("reverse", json!({ "request": "paid" })), "pay"),
        ("POST /v1/transactions", step("reverse", json!({ "request": "cashed" })), "cash"),
        ("POST /v1/transactions", draw(&["a0", "a2"], "a1"), "pay"),
        ("POST /v1/transactions", draw(&["a0"], "world"), "cash"),
        ("POST /v1/transactions", draw(&["a0", "world"], "a1"), ""),
        ("POST /v1/transactions?dry_run=true", step("sweep", json!({ "from": ["a0"], "to": "a1" })), "pay"),
        ("POST /v1/transactions", step("open", json!({ "account": "step-ROLE" })), "pay cash operate"),
        ("POST /v1/transactions", step("open", json!({ "account": "step-ROLE", "overdraft": "5" })), "operate"),
        ("POST /v1/holds/plain/post", part(), "pay"),
        ("POST /v1/holds/eyes/post", part(), "approve"),
        ("POST /v1/holds/plain/adjust", Some(json!({ "amount": "1" })), "pay"),
        ("POST /v1/holds/eyes/adjust", Some(json!({ "amount": "1" })), "approve"),
        ("POST /v1/transfers", Some(forced(transfer("a0", "a1", 1))), "pay,force"),
        ("POST /v1/transfers", Some(forced(transfer("a0", "world", 1))), "cash,force"),
        ("POST /v1/requests/paid/reverse", Some(forced(json!({}))), "pay,force"),
        ("POST /v1/requests/cashed/reverse", Some(forced(json!({}))), "cash,force"),
        ("POST /v1/accounts/a3/metadata", Some(json!({ "metadata": { "k": "v" } })), "operate"),
        ("POST /v1/transfers?dry_run=true", Some(transfer("a0", "a1", 1)), "pay"),
        ("POST /v1/accounts/a3/freeze", nothing(), "operate"),
        ("POST /v1/accounts/a3/unfreeze", nothing(), "operate"),
        ("POST /v1/accounts/a3/close", nothing(), "operate"),
        ("POST /v1/accounts/a3/overdraft", Some(json!({ "overdraft": "5" })), "operate"),
        ("POST /v1/period/close", day(), "operate"),
        ("POST /v1/period/reopen", day(), "operate"),
        ("GET /v1/period", None, ALL),
        ("GET /v1/search?q=paid", None, ALL),
        ("GET /v1/export?format=csv", None, ALL),
        ("GET /v1/accounts", None, ALL),
        ("GET /v1/accounts/a0", None, ALL),
        ("GET /v1/accounts/a0/history", None, ALL),
        ("GET /v1/accounts/a0/statement", None, ALL),
        ("GET /v1/accounts/a0/proof", None, ALL),
        ("GET /v1/holds", None, ALL),
        ("GET /v1/holds/plain", None, ALL),
        ("GET /v1/requests/paid", None, ALL),
        ("GET /v1/requests/paid/receipt", None, ALL),
        ("GET /v1/blocks", None, ALL),
        ("GET /v1/blocks/0", None, ALL),
        ("GET /v1/checkpoint", None, ALL),
        ("GET /v1/consistency?old=1", None, ALL),
        ("GET /v1/totals", None, ALL),
        ("GET /v1/turnover", None, ALL),
        ("POST /v1/attestations", Some(json!({ "prefix": "a" })), "operate"),
        ("GET /v1/keys", None, ALL),
        ("GET /v1/assets", None, ALL),
        ("GET /v1/status", None, ALL),
    ]
}

/// Creates the requests that the endpoints refer to.
fn prepare(gateway: &Gateway) {
    let roles = ALL.replace(' ', ",");
    let token = gateway.token(&["add", "somebody", "--role", &roles]).unwrap();
    for (path, id, body) in [
        ("/v1/transfers", "paid", transfer("a0", "a1", 100)),
        ("/v1/credits", "cashed", json!({ "account": "a0", "amount": 100 })),
        ("/v1/holds", "plain", hold("a0", false)),
        ("/v1/holds", "eyes", hold("a0", true)),
    ] {
        let response = gateway.write(&token, path, id, &body).unwrap();
        assert_eq!(response.status, 201, "{response:?}");
    }
}

/// Adds tokens and waits until the gateway has loaded them.
fn tokens(gateway: &Gateway, names: &[(&str, &[&str])]) -> Vec<String> {
    let add = |(name, arguments): &(&str, &[&str])| gateway.token(&[&["add", name], *arguments].concat()).unwrap();
    let made: Vec<String> = names.iter().map(add).collect();
    gateway.reload().unwrap();
    let last = made.last().unwrap();
    eventually("the tokens are loaded", || gateway.ask(last, "GET /v1/status", &[], None).unwrap().status != 401);
    made
}

#[tokio::test]
async fn each_role_is_permitted_exactly_its_endpoints() {
    let (_cluster, gateway) = start_with(Plan { level: 3, ..Plan::new(1) }).await;
    prepare(&gateway);
    let arguments: Vec<[&str; 2]> = ROLES.iter().map(|role| ["--role", *role]).collect();
    let names = ROLES.map(|role| role.replace(',', "-"));
    let names: Vec<(&str, &[&str])> = names.iter().zip(&arguments).map(|(name, args)| (&**name, &args[..])).collect();
    let secrets = tokens(&gateway, &names);
    let mut wrong = Vec::new();
    for (at, (what, body, permitted)) in endpoints().into_iter().enumerate() {
        let ask = |token: &str, role: &str| {
            let body = body.as_ref().map(|body| body.to_string().replace("ROLE", role).parse::<Value>().unwrap());
            let id = format!("{role}-{at}");
            gateway.ask(token, what, &[("idempotency-key", &id)], body.as_ref()).unwrap()
        };
        assert_eq!(["", "raftbank_wrong"].map(|token| ask(token, "nobody").status), [401, 401], "{what}");
        for ((role, secret), (name, _)) in ROLES.iter().zip(&secrets).zip(&names) {
            let response = ask(secret, name);
            // Each transfer of a batch has its own status.
            let status = response.json["results"][0]["status"].as_u64().unwrap_or(response.status.into());
            assert!(status < 500, "{what} by {role}: {response:?}");
            if (status != 403) != permitted.split_whitespace().any(|allowed| role.starts_with(allowed)) {
                wrong.push(format!("{what} by {role}: {}", response.text));
            }
        }
        // Stay below the per-second limit on wrong secrets from one address.
        std::thread::sleep(Duration::from_millis(100));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[tokio::test]
async fn role_table_covers_every_documented_endpoint() {
    let (_cluster, gateway) = start().await;
    let description = gateway.ask("", "GET /openapi.json", &[], None).unwrap().json;
    assert_eq!(description["openapi"], "3.1.0");
    let mut described = BTreeSet::new();
    for (path, methods) in description["paths"].as_object().unwrap() {
        for method in methods.as_object().unwrap().keys().filter(|key| ["get", "post"].contains(&key.as_str())) {
            described.insert(format!("{} {path}", method.to_uppercase()));
        }
    }
    let is_route = |endpoint: &str, requested: &str| {
        let requested = requested.split('?').next().unwrap();
        let endpoint: Vec<&str> = endpoint.split('/').collect();
        let requested: Vec<&str> = requested.split('/').collect();
        endpoint.len() == requested.len()
            && endpoint.iter().zip(requested).all(|(part, requested)| part.starts_with('{') || *part == requested)
    };
    described.retain(|endpoint| !endpoints().iter().any(|(requested, ..)| is_route(endpoint, requested)));
    // The event stream has its own tests.
    assert_eq!(described.into_iter().collect::<Vec<_>>(), ["GET /v1/events"]);
}

#[tokio::test]
async fn scoped_token_reads_and_debits_only_its_accounts() {
    let (_cluster, gateway) = start().await;
    prepare(&gateway);
    let of_a1 = ["--role", "pay", "--account", "a1", "--up-to", "10", "--ids", "shop:"];
    let secrets = tokens(&gateway, &[("shop", &of_a1), ("other", &["--role", "pay,audit", "--account", "a2"])]);
    let [shop, other] = [0, 1].map(|at| secrets[at].as_str());
    let status = |token: &str, what: &str| gateway.ask(token, what, &[], None).unwrap().status;
    for (what, expected) in [
        ("GET /v1/accounts/a1", [200, 200]),
        ("GET /v1/accounts/a0", [403, 200]),
        ("GET /v1/accounts/a0/statement", [403, 200]),
        ("GET /v1/blocks", [403, 200]),
        ("GET /v1/requests/paid", [200, 200]),
        ("GET /v1/requests/cashed", [403, 200]),
        ("GET /v1/requests/cashed/receipt", [403, 200]),
    ] {
        assert_eq!([status(shop, what), status(other, what)], expected, "{what}");
    }
    let seen = gateway.ask(shop, "GET /v1/accounts", &[], None).unwrap().json;
    assert_eq!((seen["accounts"].as_array().unwrap().len(), seen["sum"].as_str()), (1, None), "{seen}");
    for (id, body, code) in [
        ("shop:1", transfer("a1", "a0", 10), ""),
        ("shop:2", transfer("a1", "a0", 11), "above_limit"),
        ("shop:3", transfer("a0", "a1", 1), "account_not_permitted"),
        ("mine", transfer("a1", "a0", 1), "id_not_permitted"),
    ] {
        assert_eq!(gateway.write(shop, "/v1/transfers", id, &body).unwrap().code(), code, "{id}");
    }
    let stolen = gateway.write(other, "/v1/transfers", "shop:4", &transfer("a2", "a0", 1)).unwrap();
    assert_eq!(stolen.code(), "id_not_permitted");
    // The payer does not learn the payee's balance.
    let paid = gateway.write(shop, "/v1/transfers", "shop:1", &transfer("a1", "a0", 10)).unwrap();
    assert_eq!(paid.json["balances"].as_object().unwrap().keys().collect::<Vec<_>>(), ["a1"]);
    // A refund debits the payee: a0 paid a1 here.
    let refund =
        |token: &str, id: &str, body: Value| gateway.write(token, "/v1/requests/paid/reverse", id, &body).unwrap();
    let foreign = refund(other, "x5", json!({ "amount": 5 }));
    assert_eq!(foreign.status, 403, "a guessed id reveals no account: {foreign:?}");
    assert!(!foreign.text.contains("a1"), "a guessed id reveals no account: {foreign:?}");
    assert_eq!(refund(shop, "shop:5", json!({ "amount": 5 })).status, 201);
    assert_eq!(refund(shop, "shop:6", json!({ "amount": 6 })).status, 201);
    assert_eq!(refund(shop, "shop:7", json!({})).code(), "above_limit", "89 are left");
    let mut listener = gateway.listen(shop, 0, None).unwrap();
    let received: Vec<Value> = (0..5).map(|_| listener.next_event().unwrap().unwrap()["id"].clone()).collect();
    assert_eq!(received[2..], ["paid", "plain", "eyes"], "only what is about a1");
}

#[tokio::test]
async fn writes_are_idempotent_and_report_their_outcome() {
    let (mut cluster, gateway) = start().await;
    let token = &tokens(&gateway, &[("dev", &["--role", "pay,cash"])])[0];
    let pay = |id: &str, body: &Value| gateway.write(token, "/v1/transfers", id, body).unwrap();
    let body = transfer("a0", "a1", 5);
    let other = transfer("a0", "a1", 6);
    let first = pay("o-1", &body);
    let again = pay("o-1", &body);
    assert_eq!((first.status, again.status, &again.json["duplicate"]), (201, 200, &json!(true)));
    assert_eq!(first.json["height"], again.json["height"]);
    assert_eq!((pay("o-1", &other).status, pay("o-1", &other).code().to_owned()), (409, "id_reused".to_owned()));
    let overdrawn = pay("o-2", &transfer("a0", "a1", 1_000_000_000));
    assert_eq!(
        (overdrawn.status, overdrawn.code(), overdrawn.headers["content-type"].as_str()),
        (422, "insufficient_funds", "application/problem+json")
    );
    for (what, headers, body, code) in [
        ("POST /v1/transfers", vec![], Some(body.clone()), "missing_id"),
        ("POST /v1/transfers", vec![("idempotency-key", "a b")], Some(body.clone()), "bad_id"),
        ("POST /v1/transfers", vec![("idempotency-key", "x")], Some(json!({ "from": "a0" })), "bad_json"),
        (
            "POST /v1/transfers",
            vec![("idempotency-key", "x")],
            Some(json!({ "from": "a0", "to": "a1", "amount": 1.5 })),
            "bad_json",
        ),
        ("POST /v1/transfers", vec![("idempotency-key", "x")], Some(transfer("a0", "a1", 0)), "bad_amount"),
        ("GET /v1/accounts?limit=0", vec![], None, "bad_limit"),
        ("GET /v1/accounts?limits=1", vec![], None, "bad_request"),
        ("GET /v1/accounts/a%20b", vec![], None, "bad_name"),
        ("GET /v1/accounts/nobody", vec![], None, "unknown_account"),
        ("GET /v1/requests/nothing", vec![], None, "unknown_request"),
        ("GET /v1/nothing", vec![], None, "not_found"),
        ("PUT /v1/transfers", vec![], None, "wrong_method"),
    ] {
        let response = gateway.ask(token, what, &headers, body.as_ref()).unwrap();
        let status = match code {
            "unknown_account" | "unknown_request" | "not_found" => 404,
            "wrong_method" => 405,
            _ => 400,
        };
        assert_eq!((response.code(), response.status), (code, status), "{what}");
    }
    // Without an amount the remainder is refunded, and a retry is a duplicate.
    let refund = |id: &str, body: Value| gateway.write(token, "/v1/requests/o-1/reverse", id, &body).unwrap();
    assert_eq!(refund("b-1", json!({ "amount": 2 })).status, 201);
    assert_eq!(refund("b-1", json!({})).code(), "id_reused", "a part is not the rest");
    let rest = [refund("b-2", json!({})), refund("b-2", json!({})), refund("b-3", json!({}))];
    assert_eq!(rest.each_ref().map(|response| response.status), [201, 200, 422], "{rest:?}");
    assert_eq!(rest[2].code(), "exceeds_original");
    assert_eq!(refund("b-4", json!({ "amount": "x" })).code(), "bad_amount");
    cluster.kill_node(0).unwrap();
    // A write sent before the gateway sees the connection close has an unknown outcome (504). A read makes it look.
    assert_eq!(gateway.ask(token, "GET /v1/requests/o-1", &[], None).unwrap().status, 503);
    let gone = pay("o-3", &body);
    assert_eq!((gone.status, gone.headers.get("retry-after").map(String::as_str)), (503, Some("1")), "{gone:?}");
    cluster.start_node(0).unwrap();
    cluster.leader().await.unwrap();
    // The gateway remembers a failed connection for a moment, and the node may have started sooner than that.
    eventually("the gateway reconnects", || gateway.ask(token, "GET /v1/status", &[], None).unwrap().status == 200);
    assert_eq!(pay("o-3", &body).status, 201);
}

#[tokio::test]
async fn amounts_use_the_payers_asset_regardless_of_earlier_requests() {
    let (_cluster, gateway) = start_with(Plan { assets: &["EUR", "USD"], ..Plan::new(1) }).await;
    let token = &tokens(&gateway, &[("dev", &["--role", "pay"])])[0];
    let pay = |id: &str, from, to| gateway.write(token, "/v1/transfers", id, &transfer(from, to, 1)).unwrap();
    assert_eq!(pay("dollars", "a1", "a3").status, 201);
    assert_eq!(pay("mixed", "a0", "a1").code(), "asset_mismatch");
    assert_eq!(pay("euros", "a0", "a2").status, 201);
    assert_eq!(pay("mixed", "a0", "a1").code(), "asset_mismatch", "the same request as before");
    let rows = [("no", "body"), ("nobody", "a0"), ("a b", "a0"), ("a2", "a0")];
    let rows = rows.map(|(from, to)| json!({ "id": from, "from": from, "to": to, "amount": "0.50" }));
    let batch = gateway.ask(token, "POST /v1/transfers/batch", &[], Some(&json!({ "transfers": rows }))).unwrap();
    let statuses = [0, 1, 2, 3].map(|at| batch.json["results"][at]["status"].as_u64());
    assert_eq!((statuses, batch.status), ([Some(404), Some(422), Some(400), None], 200), "{batch:?}");
}

#[tokio::test]
async fn isolated_node_does_not_deny_that_a_block_exists() {
    let (cluster, gateway) = start_with(Plan::new(3)).await;
    let token = &tokens(&gateway, &[("eye", &["--role", "read"])])[0];
    partition(&cluster, &[&[0], &[1], &[2]]).await.unwrap();
    let status = |height| gateway.ask(token, &format!("GET /v1/blocks/{height}"), &[], None).unwrap().status;
    assert_eq!([0, 1].map(status), [200, 503]);
}

#[tokio::test]
async fn pagination_returns_every_row_once() {
    let (_cluster, gateway) = start().await;
    let token = &tokens(&gateway, &[("dev", &["--role", "pay"])])[0];
    let listed = || gateway.ask(token, "GET /v1/accounts", &[], None).unwrap().json["accounts"][0]["balance"].clone();
    assert_eq!(listed(), "1000000");
    let rows: Vec<Value> = (0..25)
        .map(|at| {
            let mut row = transfer("a0", "a1", at + 1);
            row["id"] = json!(format!("r{at}"));
            row
        })
        .collect();
    let batch = gateway.ask(token, "POST /v1/transfers/batch", &[], Some(&json!({ "transfers": rows }))).unwrap();
    assert!(batch.json["results"].as_array().unwrap().iter().all(|row| row["outcome"] == "committed"), "{batch:?}");
    // More bytes than fit into one request to a node.
    let long: Vec<Value> = (0..4_000)
        .map(|at| json!({ "id": format!("long{at}"), "from": "a2", "to": "a3", "amount": 1, "memo": "x".repeat(256) }))
        .collect();
    let batch = gateway.ask(token, "POST /v1/transfers/batch", &[], Some(&json!({ "transfers": long }))).unwrap();
    let done = batch.json["results"].as_array().unwrap().iter().filter(|row| row["outcome"] == "committed").count();
    assert_eq!(done, 4_000);
    let pages = |path: &str, rows: &str, cursor: &str| {
        let mut all = Vec::new();
        let mut next = String::new();
        loop {
            let page = gateway.ask(token, &format!("GET {path}?limit=4{next}"), &[], None).unwrap();
            let found = page.json[rows].as_array().unwrap_or_else(|| panic!("{page:?}"));
            assert!(found.len() <= 4, "{path}: {}", found.len());
            all.extend(found.clone());
            match &page.json["next"] {
                Value::Null => return all,
                position => next = format!("&{cursor}={}", position.to_string().trim_matches('"')),
            }
        }
    };
    let history = pages("/v1/accounts/a0/history", "postings", "after");
    let paid: Vec<&Value> = history.iter().filter(|row| row["verb"] == "transfer").map(|row| &row["id"]).collect();
    assert_eq!(paid, (0..25).map(|at| json!(format!("r{at}"))).collect::<Vec<_>>().iter().collect::<Vec<_>>());
    assert_eq!(history.last().unwrap()["balance"], (1_000_000 - 25 * 26 / 2).to_string());
    assert_eq!(listed(), history.last().unwrap()["balance"]);
    let names: Vec<Value> =
        pages("/v1/accounts", "accounts", "after").into_iter().map(|row| row["account"].clone()).collect();
    assert_eq!(names, ["a0", "a1", "a2", "a3", "world"]);
    let heights: Vec<u64> =
        pages("/v1/blocks", "blocks", "from").iter().map(|row| row["height"].as_u64().unwrap()).collect();
    assert!(heights.iter().copied().eq(0..heights.len() as u64), "{heights:?}");
}

#[tokio::test]
async fn event_stream_has_no_gaps_or_duplicates() {
    let (_cluster, gateway) = start().await;
    let secrets = tokens(&gateway, &[("dev", &["--role", "pay"]), ("ear", &["--role", "read"])]);
    let [token, reader] = [0, 1].map(|at| secrets[at].as_str());
    let mut live = gateway.listen(reader, 0, None).unwrap();
    let brief = json!({ "from": "a0", "to": "a1", "amount": "7", "expires_in_s": 1 });
    assert_eq!(gateway.write(token, "/v1/holds", "brief", &brief).unwrap().status, 201);
    assert_eq!(gateway.write(token, "/v1/holds", "long", &hold("a0", false)).unwrap().status, 201);
    assert_eq!(gateway.write(token, "/v1/holds/long/post", "post", &json!({})).unwrap().status, 201);
    std::thread::sleep(Duration::from_millis(1_100));
    let mut delays = Vec::new();
    for at in 0..20 {
        let begun = Instant::now();
        assert_eq!(
            gateway.write(token, "/v1/transfers", &format!("t{at}"), &transfer("a0", "a1", 1)).unwrap().status,
            201
        );
        let acknowledged = Instant::now();
        while live.next_event().unwrap().unwrap()["id"] != json!(format!("t{at}")) {}
        delays.push((acknowledged.elapsed(), begun.elapsed()));
    }
    delays.sort_unstable();
    eprintln!("an event comes {:?} after the answer to its write (median)", delays[10].0);
    // Replay the stream from every cursor.
    let read = |last: Option<&str>| {
        let mut listener = gateway.listen(reader, 0, last).unwrap();
        let mut all = Vec::new();
        while all.last().is_none_or(|(_, event): &(String, Value)| event["id"] != "t19") {
            let event = listener.next_event().unwrap().unwrap();
            all.push((listener.id.clone(), event));
        }
        all
    };
    let all = read(None);
    let ids: BTreeMap<&str, &Value> = all.iter().map(|(_, event)| (event["id"].as_str().unwrap(), event)).collect();
    let expired: Vec<&Value> = all.iter().map(|(_, event)| event).filter(|event| event["verb"] == "expire").collect();
    assert_eq!((expired.len(), &expired[0]["hold"]["id"]), (1, &json!("brief")));
    assert_eq!(ids["post"]["movements"], json!([{ "from": "a0", "to": "a1", "amount": "1", "memo": "" }]));
    assert_eq!((&ids["post"]["by"], &ids["post"]["hold"]["id"]), (&json!("dev"), &json!("long")));
    for at in 0..all.len() - 1 {
        assert_eq!(read(Some(&all[at].0)), all[at + 1..], "behind {}", all[at].0);
    }
    // Revoking the token ends its stream.
    gateway.token(&["revoke", "ear"]).unwrap();
    let revoked = Instant::now();
    while live.next_event().unwrap().is_some() {}
    eprintln!("a stream ends {:?} after its token", revoked.elapsed());
    gateway.token(&["revoke", "dev"]).unwrap();
    assert_eq!(gateway.ask(token, "GET /v1/status", &[], None).unwrap().status, 401, "at once");
}

#[tokio::test]
async fn stream_resumes_from_its_greeting_without_a_gap() {
    let (_cluster, gateway) = start().await;
    let token = &tokens(&gateway, &[("dev", &["--role", "pay"])])[0];
    let mut stream = gateway.connect().unwrap();
    write!(stream, "GET /v1/events HTTP/1.0\r\nauthorization: Bearer {token}\r\n\r\n").unwrap();
    let mut greeting = BufReader::new(stream).lines().map(Result::unwrap).take_while(|line| line != ":");
    let id = greeting.find_map(|line| Some(line.strip_prefix("id: ")?.to_owned())).unwrap();
    drop(greeting);
    gateway.write(token, "/v1/transfers", "meanwhile", &transfer("a0", "a1", 1)).unwrap();
    assert_eq!(gateway.listen(token, 0, Some(&id)).unwrap().next_event().unwrap().unwrap()["id"], "meanwhile");
}

#[tokio::test]
async fn event_stream_does_not_block_large_batches() {
    let (_cluster, gateway) = start_with(Plan { accounts: 400, ..Plan::new(1) }).await;
    let token = &tokens(&gateway, &[("dev", &["--role", "pay"])])[0];
    let mut listener = gateway.listen(token, 1, None).unwrap();
    for round in 0..5 {
        let row = |at| json!({ "id": format!("r{round}:{at}"), "from": format!("a{at}"), "to": "a0", "amount": 1 });
        let rows: Vec<Value> = (1..400).map(row).collect();
        let batch = gateway.ask(token, "POST /v1/transfers/batch", &[], Some(&json!({ "transfers": rows }))).unwrap();
        assert_eq!(batch.status, 200, "{batch:?}");
        assert_eq!(gateway.ask("", "GET /readyz", &[], None).unwrap().status, 200);
        for row in &rows {
            assert_eq!(listener.next_event().unwrap().unwrap()["id"], row["id"]);
        }
    }
}

#[tokio::test]
async fn event_stream_survives_any_isolated_or_paused_node() {
    let (mut cluster, gateway) = start_with(Plan::new(3)).await;
    let token = &tokens(&gateway, &[("ear", &["--role", "read"])])[0];
    let mut listener = gateway.listen(token, 1, None).unwrap();
    for (round, away) in [0, 1, 2, 0, 1, 2].into_iter().enumerate() {
        let others = [(away + 1) % 3, (away + 2) % 3];
        let is_cut = round < 3;
        if is_cut { partition(&cluster, &[&[away], &others]).await } else { cluster.pause(away) }.unwrap();
        // Bypass the gateway, so that no write of its own reveals that a node is unreachable.
        let leader = cluster.leader_among(&others).await.unwrap();
        let id = format!("round-{round}");
        cluster.node(leader).within(PATIENCE).write(&load::transfer(&id, "a0", "a1", 1).unwrap()).await.unwrap();
        assert_eq!(listener.next_event().unwrap().unwrap()["id"], id);
        if is_cut { heal(&cluster).await } else { cluster.resume(away) }.unwrap();
        cluster.converged().await.unwrap();
    }
}

#[tokio::test]
async fn hostile_clients_do_not_affect_others() {
    // The usual soft limit of 1,024 descriptors is too low, for this process and for the gateway, which inherits it.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let (_cluster, gateway) = start().await;
    let token = &tokens(&gateway, &[("dev", &["--role", "pay"])])[0];
    let served = |at: usize| {
        let response =
            gateway.write(token, "/v1/transfers", &format!("served-{at}"), &transfer("a0", "a1", 1)).unwrap();
        assert_eq!(response.status, 201, "{response:?}");
    };
    // Idle connections, some of which send a single byte.
    let mut idle: Vec<_> = (0..1_500).map(|_| gateway.connect().unwrap()).collect();
    served(0);
    for stream in idle.iter_mut().take(200) {
        stream.write_all(b"G").unwrap();
    }
    served(1);
    for garbage in [
        &b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[..],
        b"GET / HTTP/9.9\r\n\r\n",
        b"POST /v1/transfers HTTP/1.1\r\nhost: x\r\ncontent-length: 99999999999999999999\r\n\r\n",
        b"POST /v1/transfers HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n",
        &[b'a'; 100_000],
    ] {
        let mut stream = gateway.connect().unwrap();
        // It may be closed before all is sent.
        let _ = stream.write_all(garbage);
        let mut response = Vec::new();
        let _ = stream.read_to_end(&mut response);
        assert!(response.is_empty() || response.starts_with(b"HTTP/1.1 4"), "{}", String::from_utf8_lossy(&response));
    }
    served(2);
    let long = json!({ "from": "a0", "to": "a1", "amount": "1", "memo": "x".repeat(9 << 20) });
    if let Ok(response) = gateway.write(token, "/v1/transfers", "long", &long) {
        assert_eq!(response.status, 413);
    }
    let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
    let mut stream = gateway.connect().unwrap();
    write!(stream, "POST /v1/transfers HTTP/1.0\r\nauthorization: Bearer {token}\r\nidempotency-key: deep\r\ncontent-length: {}\r\n\r\n{deep}", deep.len()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.0 400"), "{response}");
    served(3);
    // Guessing secrets is throttled per client. The limit is per second, and a busy machine may need several tries to
    // fit enough guesses into one.
    let guess = |_| gateway.ask("raftbank_guess", "GET /v1/status", &[], None).unwrap().status;
    let deadline = Instant::now() + PATIENCE;
    loop {
        let begun = Instant::now();
        if (0..40).map(guess).any(|status| status == 429) {
            break;
        }
        assert!(begun.elapsed() > Duration::from_secs(1), "40 guesses within a second were not throttled");
        assert!(Instant::now() < deadline, "guessing is never throttled");
    }
    served(4);
}
