//! No route reveals other people's accounts to a narrow token.
//!
//! The routes of the API come from its OpenAPI document and those of the web UI from its source, so a new route is
//! called too. Whatever a token must not learn contains `secret` or `77`, and no request below contains either.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::path::Path;

use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer, with};

/// Requests and holds that concern only other people.
const FOREIGN: [&str; 14] = [
    "sums",
    "paid",
    "paid:refund",
    "refused",
    "cash",
    "held",
    "eyes",
    "ended",
    "theirs",
    "other-hold",
    "other-freeze",
    "other-note",
    "their-wallet",
    "their-sweep",
];
/// Requests with a step or leg of `ada`, and control requests for that account.
const SHARED: [&str; 13] = [
    "mixed",
    "mixed:refund",
    "mixed:part",
    "cart",
    "cart:refund",
    "failed",
    "own-hold",
    "ada",
    "freeze",
    "unfreeze",
    "note",
    "wallet",
    "signup",
];

fn leaks(text: &str) -> bool {
    // Random hashes in base64 contain any three letters now and then.
    let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"+/".contains(c));
    // A time can end in .770 to .779, and a relay's address can be 127.64.77.1 or 127.64.1.77.
    let mut numbers = text.split(|c: char| !c.is_ascii_digit() && c != '.');
    let has_amount = numbers.any(|number| number.trim_matches('.').split('.').skip(1).eq(["77"]));
    text.contains("secret") || has_amount || words.any(|word| word == "USD")
}

#[test]
fn only_an_amount_counts_as_a_leaked_number() {
    for text in ["\"9.77\"", "It needs 99,999.77.", "<td>-0.77</td>"] {
        assert!(leaks(text), "{text}");
    }
    for text in ["127.64.77.33:45077", "127.64.1.77:80", "17:20:33.771Z"] {
        assert!(!leaks(text), "{text}");
    }
}

/// The foreign accounts are `secret:*` and `other`. They hold USD, whereas `ada` holds EUR.
async fn with_foreign_data() -> Api {
    let api = Api::start(Plan { assets: &["EUR", "USD"], accounts: 2, ..Plan::new(1) }).await;
    let officer = api.add_token("secret-officer --role operate");
    let control = |path: &str, id: &str, mut body: Value| {
        body["metadata"] = json!({ "case": "secret-zq" });
        assert_eq!(api.gateway.write(&officer, path, id, &body).unwrap().status, 201);
    };
    for (account, asset) in
        [("ada", "EUR"), ("eve", "EUR"), ("other", "USD"), ("secret:a", "USD"), ("secret:zq", "USD")]
    {
        control("/v1/accounts", &account.replace("secret", "s"), json!({ "account": account, "asset": asset }));
    }
    let cash = |account: &str, amount: &str| json!({ "account": account, "amount": amount });
    api.commit("/v1/credits", "cash", &cash("secret:a", "900.77"));
    api.commit("/v1/credits", "other-cash", &cash("other", "9.77"));
    // The balance of ada's counterparty.
    api.commit("/v1/credits", "payer-cash", &cash("a0", "0.77"));
    let foreign = |amount| with(transfer("secret:a", "secret:zq", amount), "memo", "secret zq");
    let held = |amount| with(hold("secret:a", "secret:zq", amount), "memo", "secret zq");
    let own = || transfer("a0", "ada", "20");
    api.commit("/v1/transfers", "paid", &foreign("9.77"));
    api.commit("/v1/requests/paid/reverse", "paid:refund", &json!({ "amount": "3.77" }));
    for id in ["held", "captured", "voided"] {
        api.commit("/v1/holds", id, &held("5.77"));
    }
    api.commit("/v1/holds/voided/void", "ended", &json!({}));
    let mut four_eyes = held("5.77");
    four_eyes["four_eyes"] = json!(true);
    api.commit("/v1/holds", "eyes", &four_eyes);
    api.commit(
        "/v1/transactions",
        "theirs",
        &steps([op("transfer", foreign("1.77")), op("transfer", foreign("2.77"))]),
    );
    let mixed = steps([
        op("post", json!({ "hold": "captured" })),
        op("transfer", own()),
        op("transfer", foreign("41.77")),
        op("hold", with(held("6.77"), "id", "other-hold")),
        op("hold", with(hold("ada", "a0", "2"), "id", "own-hold")),
    ]);
    api.commit("/v1/transactions", "mixed", &mixed);
    api.commit("/v1/requests/mixed/reverse", "mixed:part", &json!({ "step": 1, "amount": "1" }));
    let refund = |step: u8, amount: &str| op("reverse", json!({ "request": "mixed", "step": step, "amount": amount }));
    api.commit("/v1/transactions", "mixed:refund", &steps([refund(1, "1"), refund(2, "1.77")]));
    api.commit("/v1/transactions", "secret-refund", &steps([refund(2, "1.77")]));
    api.commit("/v1/transfers/linked", "cart", &linked(&[("secret:a", "secret:zq", "41.77"), ("a0", "ada", "3")]));
    api.commit("/v1/requests/cart/reverse", "cart:refund", &json!({}));
    assert_eq!(api.post("/v1/transfers", "refused", &foreign("99999.77")).status, 422);
    let failed =
        steps([op("transfer", own()), op("post", json!({ "hold": "held" })), op("transfer", foreign("99999.77"))]);
    assert_eq!(api.post("/v1/transactions", "failed", &failed).status, 422);
    for (account, verb, id) in
        [("ada", "freeze", "freeze"), ("ada", "unfreeze", "unfreeze"), ("other", "freeze", "other-freeze")]
    {
        control(&format!("/v1/accounts/{account}/{verb}"), id, json!({}));
    }
    control("/v1/accounts/ada/metadata", "note", json!({}));
    control("/v1/accounts/other/metadata", "other-note", json!({}));
    let open = |account: &str| json!({ "op": "open", "account": account, "asset": "EUR" });
    control("/v1/transactions", "signup", steps([open("ada:new"), open("secret:new")]));
    let wallet = |account: &str| {
        vec![
            open(account),
            json!({ "op": "draw", "from": ["secret:a", "other"], "to": "secret:zq", "amount": "2.77" }),
            json!({ "op": "adjust", "hold": "held", "amount": "7.77" }),
            json!({ "op": "post", "hold": "held", "amount": "1.77", "final": false }),
        ]
    };
    api.commit("/v1/transactions", "their-wallet", &steps(wallet("secret:b")));
    api.commit(
        "/v1/transactions",
        "wallet",
        &steps([wallet("secret:c"), vec![op("transfer", transfer("a0", "ada", "6"))]].concat()),
    );
    api.commit(
        "/v1/transactions",
        "their-sweep",
        &steps([json!({ "op": "sweep", "from": ["secret:b"], "to": "secret:c" })]),
    );
    control("/v1/attestations", "sums", json!({ "prefix": "*" }));
    api.commit("/v1/transfers", "last", &transfer("a0", "eve", "4"));
    api.commit("/v1/transfers", "last-ada", &transfer("a0", "ada", "4"));
    api
}

/// Bodies for a write that name this request or account. Some are wrong in ways that only a lookup would find.
fn bodies(path: &str, id: &str, account: &str) -> Vec<Value> {
    let each = |make: &dyn Fn(&str) -> Value| vec![make("1"), make("0.001"), with(make("1"), "asset", "XXX")];
    let pay = |amount: &str| transfer(account, "a0", amount);
    let by_id = || [vec![json!({})], each(&|amount| json!({ "amount": amount }))].concat();
    let refunds =
        || [by_id(), (0..6).map(|step| json!({ "step": step, "amount": "0.001" })).collect::<Vec<_>>()].concat();
    let too = |bodies: Vec<Value>, field: &str, value: bool| {
        let mut changed = bodies[..bodies.len().min(4)].to_vec();
        for body in &mut changed {
            body[field] = json!(value);
        }
        [bodies, changed].concat()
    };
    let forced_too = |bodies| too(bodies, "force", true);
    match path.rsplit('/').next().unwrap() {
        "transfers" => forced_too(each(&pay)),
        "holds" => each(&|amount| hold(account, "a0", amount)),
        "linked" => each(&pay).into_iter().map(|leg| json!({ "transfers": [leg, leg] })).collect::<Vec<_>>(),
        "batch" => {
            each(&pay).into_iter().map(|row| json!({ "transfers": [with(row, "id", "k:row")] })).collect::<Vec<_>>()
        }
        "credits" | "debits" => each(&|amount| json!({ "account": account, "amount": amount })),
        "accounts" => vec![json!({ "account": account }), json!({ "account": account, "overdraft": "0.001" })],
        "overdraft" => vec![json!({ "overdraft": "0.001" })],
        "attestations" => vec![json!({ "prefix": account }), json!({ "prefix": "*" })],
        "metadata" => vec![json!({ "metadata": { "k": "v" } })],
        "post" => too(by_id(), "final", false),
        "adjust" => by_id(),
        "reverse" => forced_too(refunds()),
        "transactions" => {
            let mut all = vec![op("void", json!({ "hold": id }))];
            all.extend(by_id().into_iter().map(|body| op("post", with(body, "hold", id))));
            all.extend(refunds().into_iter().map(|body| op("reverse", with(body, "request", id))));
            all.extend(each(&pay).into_iter().map(|body| op("transfer", body)));
            all.extend(each(&|amount| json!({ "op": "draw", "from": [account], "to": "a0", "amount": amount })));
            all.push(json!({ "op": "sweep", "from": [account], "to": "a0" }));
            all.extend(each(&|amount| json!({ "op": "open", "account": account, "overdraft": amount })));
            all.into_iter().map(|step| steps([step])).collect::<Vec<_>>()
        }
        "close" | "reopen" if path.contains("period") => vec![json!({ "day": "2020-01-01" })],
        "void" | "freeze" | "unfreeze" | "close" => vec![json!({})],
        _ => panic!("add bodies for {path}"),
    }
}

/// The method, target and body of calls to every route of the API that name this request or account.
fn api_calls(description: &Value, id: &str, account: &str) -> Vec<(String, Option<Value>)> {
    let mut calls = Vec::new();
    for (template, methods) in description["paths"].as_object().unwrap() {
        let path = template.replace("{id}", id).replace("{account}", account).replace("{height}", "9");
        assert!(!path.contains('{'), "fill in {path}");
        let queries = match path.as_str() {
            // It does not end, so it is read separately.
            "/v1/events" => vec![],
            "/v1/export" => vec!["?format=csv".to_owned(), "?format=chain".to_owned()],
            "/v1/search" => vec![String::new(), format!("?q={id}"), format!("?account={account}")],
            "/v1/holds" => vec![String::new(), format!("?account={account}")],
            "/v1/accounts" => vec![String::new(), "?at=9".to_owned(), format!("?prefix={account}")],
            "/v1/totals" => vec![String::new(), format!("?prefix={account}"), "?prefix=s&at=9".to_owned()],
            _ if path.ends_with("receipt") => vec![String::new(), format!("?account={account}")],
            _ if path.ends_with("history") => vec![String::new(), "?order=desc".to_owned()],
            _ => vec![String::new()],
        };
        if methods.get("get").is_some() {
            calls.extend(queries.iter().map(|query| (format!("GET {path}{query}"), None)));
        }
        if methods.get("post").is_some() {
            let bodies = bodies(template, id, account).into_iter();
            calls.extend(bodies.map(|body| (format!("POST {path}?dry_run=true"), Some(body))));
        }
    }
    calls
}

/// The paths that the web UI's source passes to its router. An axum router cannot list them.
fn ui_paths() -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    let ui = Path::new(env!("CARGO_MANIFEST_DIR")).join("../gateway/src/ui");
    for file in raftbank_tests::mutants::copy::sources(&ui).unwrap() {
        let source = std::fs::read_to_string(ui.join(file)).unwrap();
        paths.extend(source.split(".route(").skip(1).filter_map(|rest| Some(rest.split('"').nth(1)?.to_owned())));
    }
    paths.retain(|path| !path.starts_with("/assets/"));
    assert!(paths.len() > 20, "{paths:?}");
    assert!(paths.contains("/request"), "{paths:?}");
    paths
}

/// The whole response of the web UI, with its head.
fn browse(api: &Api, token: &str, what: &str, form: &str) -> String {
    let mut stream = api.gateway.connect().unwrap();
    let mut response = String::new();
    write!(stream, "{what} HTTP/1.0\r\ncookie: raftbank={token}\r\ncontent-length: {}\r\n\r\n{form}", form.len())
        .unwrap();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Calls every route, and returns the responses that leak.
fn sweep(api: &Api, token: &str, targets: &[(&str, &str)]) -> Vec<String> {
    let description = api.get("/openapi.json").json;
    let accounts = browse(api, token, "GET /accounts", "");
    let guard = accounts.split("name=\"guard\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let mut responses = Vec::new();
    let mut called = BTreeSet::new();
    for (id, account) in targets {
        for (what, body) in api_calls(&description, id, account) {
            if what != "GET /v1/assets" && called.insert(format!("{what} {body:?}")) {
                let reply = api.gateway.ask(token, &what, &[("idempotency-key", "k:1")], body.as_ref()).unwrap();
                assert!(reply.status < 500, "{what}: {}", reply.text);
                responses.push((format!("{what} {body:?}"), reply.text));
            }
        }
        let fields = format!("payment={id}&hold={id}&q={id}&name={account}&account={account}&height=9&format=csv");
        for path in ui_paths() {
            let more = if path.starts_with("/pay") && !path.starts_with("/payments") {
                format!("from={account}&to=a0&amount=0.001")
            } else {
                String::new()
            };
            let key = if ["/request", "/receipt"].contains(&&*path) { id } else { "k:2" };
            let form = format!("{fields}&id={key}&file=request&{more}");
            responses.push((format!("GET {path}?{form}"), browse(api, token, &format!("GET {path}?{form}"), "")));
            if !SHARED.contains(id) {
                let form = format!("{form}&guard={guard}&how=void&frozen=true&day=2020-01-01&what=heal");
                responses.push((format!("POST {path} {form}"), browse(api, token, &format!("POST {path}"), &form)));
            }
        }
    }
    // Two forms and one error list every asset, as `/v1/assets` does. The login page asks for the token's secret.
    let is_harmless = |what: &str| what.contains(" /login");
    let responses = responses.into_iter().map(|(what, mut text)| {
        for assets in ["<option>USD", r#"<option value="USD">USD"#, "the ledger has EUR, USD"] {
            text = text.replace(assets, "");
        }
        (what, text)
    });
    responses
        .filter(|(what, text)| leaks(text) && !is_harmless(what))
        .map(|(what, text)| format!("{what}: {text}"))
        .collect()
}

fn events(api: &Api, token: &str, last: &str) -> String {
    let mut listener = api.gateway.listen(token, 0, None).unwrap();
    let mut all = String::new();
    while !all.contains(&format!("\"{last}\"")) {
        all += &listener.next_event().unwrap().unwrap().to_string();
    }
    all
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn no_route_reveals_foreign_requests_to_any_role() {
    let api = with_foreign_data().await;
    let description = api.get("/openapi.json").json;
    assert!(sweep(&api, &api.add_token("auditor --role audit"), &[("paid", "other")]).len() > 10, "leaks are noticed");
    for (name, roles) in [("spender", "spend"), ("staff", "read,pay,cash,approve,operate,force")] {
        let token = api.add_token_without_ids(&format!("{name} --role {roles} --account nobody:*"));
        assert_eq!(sweep(&api, &token, &FOREIGN.map(|id| (id, "other"))), [""; 0], "{roles}");

        // Nor does a response depend on the kind of the request, or on whether an account exists.
        let responses = |id: &str, account: &str| {
            let calls = api_calls(&description, id, account).into_iter();
            let calls = calls.filter(|(what, body)| format!("{what} {body:?}").contains(id) || body.is_some());
            calls
                .filter(|(what, _)| !what.contains("search"))
                .map(|(what, body)| {
                    let reply = api.gateway.ask(&token, &what, &[("idempotency-key", "paid:refund")], body.as_ref());
                    let text = reply.unwrap().text.replace(&format!("request {id} "), "");
                    text.replace(&format!("account {account}"), "").replace(&format!("{account}*"), "")
                })
                .collect::<Vec<_>>()
        };
        let usual = responses("paid", "other");
        for id in ["refused", "cash", "theirs", "sums", "eyes", "voided", "their-wallet"] {
            let found = responses(id, "missing");
            assert_eq!(found.len(), usual.len());
            for (found, usual) in found.iter().zip(&usual) {
                assert_eq!(found, usual, "{roles}: {id}");
            }
        }
        let form = |id: &str| browse(&api, &token, &format!("GET /pay?id={id}"), "");
        assert!(!form("paid").contains("already been submitted"));
        assert!(!form("refused").contains("value=\"web-"));
    }
    assert!(!leaks(&events(&api, &api.add_token("eve --role spend --account eve --ids eve:"), "last")));
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn foreign_lines_inherit_nothing_from_their_holds() {
    let api = Api::start(Plan { assets: &["EUR"], accounts: 2, ..Plan::new(1) }).await;
    for account in ["shop", "fees"] {
        api.commit("/v1/accounts", account, &json!({ "account": account, "asset": "EUR" }));
    }
    api.commit("/v1/holds", "own", &with(hold("a0", "fees", "5"), "memo", "own memo"));
    let mut foreign = with(hold("a1", "shop", "5"), "memo", "secret memo");
    foreign["metadata"] = json!({ "order": "secret order" });
    api.commit("/v1/holds", "foreign", &foreign);
    let post = |id: &str| op("post", json!({ "hold": id }));
    let paid = steps([post("own"), post("foreign"), op("transfer", transfer("shop", "fees", "1"))]);
    api.commit("/v1/transactions", "paid", &paid);
    api.commit("/v1/transactions", "back", &steps([op("reverse", json!({ "request": "paid" }))]));

    let narrow = api.add_token("narrow --role read --account fees");
    let received = events(&api, &narrow, "back/0");
    assert!(!leaks(&received), "{received}");
    assert!(received.contains("\"shop\""), "{received}");
    assert!(!received.contains("\"a1\""), "the refund of a foreign step: {received}");
    assert_eq!(received.matches("own memo").count(), 3, "the hold, its capture and its refund: {received}");
    assert_eq!(sweep(&api, &narrow, &[("paid", "fees"), ("back", "fees")]), [""; 0]);
    for token in ["payer --role read --account a1", "auditor --role audit"] {
        let received = events(&api, &api.add_token(token), "back/0");
        assert_eq!(received.matches("secret memo").count(), 3, "{token}: {received}");
    }
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn no_route_reveals_the_foreign_steps_of_a_shared_request() {
    let api = with_foreign_data().await;
    let targets: Vec<_> = SHARED.into_iter().chain(["other-hold"]).map(|id| (id, "ada")).collect();
    for roles in ["spend", "read", "pay,cash,approve,operate,force"] {
        let ada = api.add_token(&format!("ada --role {roles} --account ada --account ada:new --ids k:"));
        assert_eq!(sweep(&api, &ada, &targets), [""; 0], "{roles}");
        api.gateway.token(&["revoke", "ada"]).unwrap();
    }
}

#[tokio::test]
async fn new_token_does_not_see_what_an_earlier_author_of_its_name_wrote() {
    let api = with_foreign_data().await;
    api.gateway.token(&["revoke", "app"]).unwrap();
    for role in ["read", "pay"] {
        let heir = api.add_token(&format!("app --role {role} --account ada"));
        assert_eq!(api.get_as(&heir, "/v1/requests/paid").status, 403, "{role}");
        assert!(!leaks(&api.get_as(&heir, "/v1/requests/mixed").text), "{role}");
        api.gateway.token(&["revoke", "app"]).unwrap();
    }
}

#[tokio::test]
async fn spend_token_sees_only_its_own_steps() {
    sees_only_its_own_steps("spend").await;
}

#[tokio::test]
async fn read_token_sees_only_its_own_steps() {
    sees_only_its_own_steps("read").await;
}

#[tokio::test]
async fn pay_token_sees_only_its_own_steps() {
    sees_only_its_own_steps("pay").await;
}

async fn sees_only_its_own_steps(role: &str) {
    let api = with_foreign_data().await;
    let ada = api.add_token(&format!("ada --role {role} --account ada --account ada:new --ids k:"));
    assert_eq!(sweep(&api, &ada, &[("mixed", "ada"), ("failed", "ada")]), [""; 0]);
    let received = events(&api, &ada, "last-ada");
    assert!(!leaks(&received), "{received}");
    assert!(received.contains("cart:refund"), "{received}");
    assert!(received.contains("unfreeze"), "{received}");

    let mixed = api.get_as(&ada, "/v1/requests/mixed").json;
    assert_eq!(mixed["steps"].as_array().unwrap().iter().map(|step| &step["index"]).collect::<Vec<_>>(), [1, 4]);
    let part = json!({ "step": 1, "from": "a0", "to": "ada", "amount": "20.00", "refunded": "2.00", "asset": "EUR" });
    assert_eq!(mixed["refundable"], json!([part]));
    for path in
        ["/v1/requests/failed/receipt", "/v1/requests/freeze/receipt", "/v1/requests/other-hold", "/v1/requests/unused"]
    {
        assert_eq!(api.get_as(&ada, path).status, 403, "{path}");
    }
    assert_eq!(api.get_as(&ada, "/v1/requests/k:unused").status, 404);

    let search = |query: &str| api.get_as(&ada, &format!("/v1/search?limit=1&{query}")).json;
    for guess in [
        "q=zq",
        "q=41.77",
        "amount=41.77",
        "q=other-hold",
        "q=held",
        "meta=case:secret-zq",
        "by=secret-officer",
        "q=secret:c",
        "q=secret:new",
    ] {
        assert_eq!(search(guess), search("q=wrong"), "{guess}");
    }
    assert!(!browse(&api, &ada, "GET /search?q=secret-zq", "").contains("Freeze"));
    assert_eq!(search("amount=20.00")["requests"][0]["id"], "failed");
    let receipt = api.get_as(&ada, "/v1/requests/mixed/receipt");
    assert_eq!(receipt.status, 200, "{}", receipt.text);
    assert!(!receipt.json["receipt"].as_str().unwrap().starts_with("raftbank receipt v1\n"), "only its account's");
    if role == "read" {
        return;
    }

    let page = browse(&api, &ada, "GET /refund?payment=mixed&id=k:form", "");
    assert!(page.contains("name=\"step-1\""), "{page}");
    assert_eq!(page.contains("Value date"), role == "pay", "{page}");
    let review = |amount| {
        browse(&api, &ada, &format!("GET /refund/review?payment=mixed&id=k:f&scope=steps&step-2={amount}"), "")
    };
    assert_eq!(["3", "3.000"].map(|amount| review(amount)[9..12].to_owned()), ["403", "403"], "a foreign step");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn a_hold_hides_its_other_sources() {
    let api = Api::start(Plan { assets: &["EUR"], accounts: 2, ..Plan::new(1) }).await;
    for account in ["promo", "secret:cash", "secret:empty", "shop"] {
        api.commit("/v1/accounts", account, &json!({ "account": account }));
    }
    let held = |from: &[&str], to: &str, amount: &str| json!({ "from": from, "to": to, "amount": amount, "expires_in_s": 3_600 });
    // What `promo` must not learn: the source before it, its part, and every total.
    api.commit("/v1/transfers", "fund-1", &transfer("a0", "secret:cash", "5.77"));
    api.commit("/v1/transfers", "fund-2", &transfer("a0", "promo", "50"));
    api.commit("/v1/holds", "order", &held(&["secret:cash", "promo"], "a1", "9.77"));
    api.commit("/v1/holds/order/adjust", "more", &json!({ "amount": "12.77" }));
    api.commit("/v1/holds/order/post", "part", &json!({ "amount": "6.77", "final": false }));
    api.commit("/v1/holds/order/post", "rest", &json!({ "amount": "2" }));
    api.commit("/v1/requests/part/reverse", "back", &json!({}));
    api.commit("/v1/holds", "small", &held(&["secret:cash", "promo"], "a1", "9.77"));
    assert_eq!(api.post("/v1/holds/small/post", "excess", &json!({ "amount": "99.77" })).status, 422);
    api.commit("/v1/holds/small/post", "early", &json!({ "amount": "1.77" }));
    api.commit("/v1/transfers", "fund-3", &transfer("a0", "secret:cash", "1.77"));
    api.commit("/v1/holds", "open", &held(&["secret:cash", "promo"], "a1", "8.77"));
    assert_eq!(api.post("/v1/holds", "short", &held(&["promo", "secret:cash"], "a1", "999.77")).status, 422);
    // What `shop` must not learn: a source that gave nothing.
    api.commit("/v1/holds", "unused", &held(&["secret:empty", "promo", "secret:cash"], "shop", "3"));
    assert_eq!(api.post("/v1/holds/unused/post", "greedy", &json!({ "amount": "4" })).status, 422);
    api.commit("/v1/holds/unused/post", "paid", &json!({ "amount": "1", "final": false }));
    api.commit("/v1/holds/unused/void", "ended", &json!({}));

    let of_promo = ["order", "more", "part", "rest", "back", "small", "excess", "early", "open", "short", "unused"];
    for (account, role, ids) in
        [("promo", "pay", &of_promo[..]), ("shop", "spend", &["unused", "greedy", "paid", "ended"])]
    {
        let token = api.add_token_without_ids(&format!("{account} --role {role} --account {account}"));
        let targets: Vec<_> = ids.iter().map(|id| (*id, account)).collect();
        assert_eq!(sweep(&api, &token, &targets), [""; 0], "{account}");
        let events = Value::from(api.poll(&token, "from=0", None).0).to_string();
        assert!(events.contains("paid/0") && !leaks(&events), "{events}");
    }
    assert_eq!(api.get("/v1/holds/open").json["held"], "8.77");
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn a_draw_hides_its_other_sources() {
    let api = Api::start(Plan { assets: &["EUR"], accounts: 2, ..Plan::new(1) }).await;
    for account in ["promo", "secret:cash", "secret:empty", "shop"] {
        api.commit("/v1/accounts", account, &json!({ "account": account }));
    }
    let fund = |account: &str, amount: &str| api.commit("/v1/transfers", amount, &transfer("a0", account, amount));
    let draw = |from: &[&str], to: &str, amount: Option<&str>| {
        let mut step = json!({ "op": if amount.is_some() { "draw" } else { "sweep" }, "from": from, "to": to });
        if let Some(amount) = amount {
            step["amount"] = amount.into();
        }
        steps([step])
    };
    // What `promo` must not learn: the source before it, its balance, and the total.
    fund("secret:cash", "5.77");
    fund("promo", "50");
    api.commit("/v1/transactions", "order", &draw(&["secret:cash", "promo"], "a1", Some("9.77")));
    api.commit("/v1/requests/order/reverse", "back", &json!({ "amount": "5.77" }));
    let refused = draw(&["promo", "secret:cash"], "a1", Some("999.77"));
    assert_eq!(api.post("/v1/transactions", "short", &refused).json["account"], "secret:cash");
    // What `shop` must not learn: a source that gave nothing or caused a refusal, and that a draw was a sweep.
    api.commit("/v1/transactions", "swept", &draw(&["secret:empty", "promo"], "shop", None));
    api.commit("/v1/transactions", "nothing", &draw(&["secret:empty", "promo"], "shop", None));
    api.commit("/v1/requests/swept/reverse", "swept-back", &json!({ "amount": "1" }));
    api.commit("/v1/accounts/secret:cash/freeze", "freeze", &json!({}));
    let refused = draw(&["secret:cash", "promo"], "shop", Some("2"));
    assert_eq!(api.post("/v1/transactions", "frozen", &refused).code(), "account_frozen");
    api.commit("/v1/transactions", "whole", &draw(&["promo"], "shop", Some("1")));

    for (account, role) in [("promo", "spend"), ("promo", "pay"), ("shop", "spend"), ("shop", "pay")] {
        let token = api.add_token_without_ids(&format!("{account}-{role} --role {role} --account {account}"));
        let ids = ["order", "back", "short", "swept", "nothing", "swept-back", "frozen"];
        assert_eq!(sweep(&api, &token, &ids.map(|id| (id, account))), [""; 0], "{account} {role}");
        let events = Value::from(api.poll(&token, "from=0", None).0).to_string();
        assert!(!leaks(&events), "{events}");
        assert!(events.contains("nothing/0"), "{events}");
        assert!(events.contains("frozen"), "{events}");

        let swept = api.get_as(&token, "/v1/requests/swept").json;
        let step = &swept["steps"][0];
        let effect = &swept["effects"][0];
        assert_eq!(json!([step["sources"], step["amount"], effect["part"]]), json!([["promo"], "50.00", 0]));
        let is_whole = |id: &str| {
            let body = api.get_as(&token, &format!("/v1/requests/{id}/receipt")).json;
            body["receipt"].as_str().unwrap().starts_with("raftbank receipt v1\n")
        };
        assert_eq!(["swept", "swept-back", "whole"].map(is_whole), [false, false, true]);
    }
    let owner = api.add_token("owner --role spend --account promo --account secret:* --ids owner:");
    assert_eq!(api.get_as(&owner, "/v1/requests/order").json["effects"], api.get("/v1/requests/order").json["effects"]);
    assert_eq!(api.get_as(&owner, "/v1/requests/order/receipt").status, 200);
}

#[tokio::test]
#[ignore = "slow, guards a guarantee"]
async fn the_cursor_of_a_search_confirms_no_guess() {
    let api = with_foreign_data().await;
    // More than a node examines in one call.
    let row = |number| {
        let mut row = with(transfer("a0", "a1", "0.01"), "id", &format!("row-{number}"));
        row["metadata"] = json!({ "case": "aml" });
        row
    };
    let payroll = api.add_token("payroll --role pay");
    let rows = (0..5_000).map(row).collect::<Vec<_>>();
    let batch = api.gateway.write(&payroll, "/v1/transfers/batch", "rows", &json!({ "transfers": rows })).unwrap();
    assert_eq!(batch.status, 200, "{}", batch.text);
    for token in ["one --role read --account ada", "two --role spend --account ada --account eve --ids two:"] {
        let token = api.add_token(token);
        let search = |query: &str| api.get_as(&token, &format!("/v1/search?{query}")).json;
        assert_eq!(search("meta=case:aml"), search("meta=case:none"));
        assert_eq!(search("q=aml"), search("q=none"));
    }
}
