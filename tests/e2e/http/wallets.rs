//! Draws, holds that change, forced payments and opening steps: their routes, rights and events.

use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer, with};

const PATH: &str = "/v1/transactions";

fn open(account: &str) -> Value {
    json!({ "op": "open", "account": account })
}

fn forced(mut body: Value) -> Value {
    body["force"] = json!(true);
    body
}

/// Some fields of each object in a list.
fn columns(list: &[Value], fields: &[&str]) -> Value {
    list.iter().map(|row| fields.iter().map(|field| row.pointer(field).cloned()).collect::<Value>()).collect()
}

fn effects(done: &Value) -> Value {
    columns(done["effects"].as_array().unwrap(), &["/from", "/to", "/amount"])
}

#[tokio::test]
async fn a_hold_spans_credit_and_cash() {
    let api = Api::start(Plan::new(1)).await;
    let fund = |to: &str, amount: &str| op("transfer", transfer("a0", to, amount));
    api.commit(PATH, "signup", &steps([open("promo"), open("cash"), fund("promo", "10"), fund("cash", "50")]));
    let first = api.height() + 1;
    let both = |amount: &str| json!({ "from": ["promo", "cash"], "to": "a1", "amount": amount, "expires_in_s": 3_600 });
    let held = || ["promo", "cash"].map(|account| api.get(&format!("/v1/accounts/{account}")).json["held"].clone());

    assert_eq!(api.post("/v1/holds", "too-much", &both("61")).code(), "insufficient_funds");
    let narrow = api.add_token("narrow --role pay --account cash");
    assert_eq!(api.outcome(&narrow, "/v1/holds", "call", &both("30")), "403 account_not_permitted");
    let parts = json!([["promo", "a1", "10"], ["cash", "a1", "20"]]);
    assert_eq!(effects(&api.post("/v1/holds?dry_run=true", "call", &both("30")).json), parts);
    assert_eq!(held(), ["0", "0"]);
    assert_eq!(effects(&api.commit("/v1/holds", "call", &both("30"))), parts);
    let retry = api.post("/v1/holds", "call", &both("30")).json;
    assert_eq!((effects(&retry), &retry["duplicate"]), (parts, &json!(true)));
    for verb in ["post", "void"] {
        let path = format!("/v1/holds/call/{verb}");
        assert_eq!(api.outcome(&narrow, &path, "not-mine", &json!({})), "403 account_not_permitted");
    }

    api.commit("/v1/holds/call/adjust", "lower", &json!({ "amount": "8" }));
    assert_eq!(held(), ["8", "0"]);
    api.commit("/v1/holds/call/adjust", "raise", &json!({ "amount": "25" }));
    assert_eq!(held(), ["10", "15"]);
    let risk = api.add_token("risk --role pay,force");
    assert_eq!(api.outcome(&risk, "/v1/transfers", "chargeback", &forced(transfer("cash", "a0", "50"))), "201");
    let part = api.commit("/v1/holds/call/post", "part", &json!({ "amount": "12", "final": false }));
    assert_eq!(effects(&part), json!([["promo", "a1", "10"], ["cash", "a1", "2"]]));
    let shown = api.get("/v1/holds/call").json;
    let sources = columns(shown["sources"].as_array().unwrap(), &["/account", "/held", "/posted"]);
    assert_eq!(sources, json!([["promo", "0", "10"], ["cash", "13", "2"]]));
    let rest = api.commit("/v1/holds/call/post", "rest", &json!({ "amount": "3" }));
    assert_eq!((effects(&rest), held()), (json!([["cash", "a1", "3"]]), [json!("0"), json!("0")]));
    let refund = api.commit("/v1/requests/call/reverse", "back", &json!({ "amount": "6" }));
    assert_eq!(effects(&refund), json!([["a1", "cash", "5"], ["a1", "promo", "1"]]));

    let (events, _) = api.poll(&api.token, &format!("from={first}"), None);
    let fields = ["/id", "/verb", "/amount", "/sources/0/amount", "/sources/1/amount", "/movements/1/amount"];
    let wanted = json!([
        ["call", "pending", "30", "10", "20", null],
        ["lower/0", "adjust", "8", "8", "0", null],
        ["raise/0", "adjust", "25", "10", "15", null],
        ["chargeback/0", "transfer", "50", null, null, null],
        ["part/0", "partial_post", "12", "10", "2", "2"],
        ["rest/0", "post", "3", "0", "3", null],
        ["back/0", "reverse", null, null, null, "1"],
    ]);
    assert_eq!(columns(&events[1..], &fields), wanted);

    let mut guarded = both("1");
    guarded["four_eyes"] = json!(true);
    let author = api.add_token("author --role pay,approve");
    assert_eq!(api.outcome(&author, "/v1/holds", "guarded", &guarded), "201");
    let approver = api.add_token("approver --role approve");
    assert_eq!(api.outcome(&author, "/v1/holds/guarded/post", "alone", &json!({})), "422 same_author");
    assert_eq!(api.outcome(&approver, "/v1/holds/guarded/post", "approved", &json!({})), "201");
}

#[tokio::test]
async fn a_wallet_is_opened_drawn_on_charged_back_and_streamed() {
    let api = Api::upgraded(Plan::new(1)).await;
    let first = api.height() + 1;
    let fund = |to: &str, amount: &str| op("transfer", transfer("a0", to, amount));
    let mut signup = steps([open("promo"), open("cash"), fund("promo", "10"), fund("cash", "200")]);
    signup["metadata"] = json!({ "tier": "new", "kyc": "open" });
    api.commit(PATH, "signup", &signup);
    api.commit("/v1/accounts/cash/metadata", "kyc", &json!({ "metadata": { "kyc": "passed", "tier": "" } }));
    assert_eq!(api.get("/v1/accounts/cash").json["metadata"], json!({ "kyc": "passed" }));
    assert_eq!(api.post("/v1/accounts/cash/metadata", "none", &json!({ "metadata": {} })).code(), "bad_metadata");

    let order = steps([json!({ "op": "draw", "from": ["promo", "cash"], "to": "a1", "amount": "30" })]);
    let drawn = json!([["promo", "a1", "10"], ["cash", "a1", "20"]]);
    assert_eq!(effects(&api.post("/v1/transactions?dry_run=true", "order", &order).json), drawn);
    assert_eq!(effects(&api.commit(PATH, "order", &order)), drawn);
    assert_eq!(effects(&api.post(PATH, "order", &order).json), drawn);
    let sweep = steps([json!({ "op": "sweep", "from": ["promo"], "to": "a1" })]);
    assert_eq!(effects(&api.commit(PATH, "sweep", &sweep)), json!([]));

    api.commit("/v1/holds", "stay", &hold("cash", "a1", "100"));
    let part = |amount: &str| json!({ "amount": amount, "final": false });
    assert_eq!(api.post("/v1/holds/stay/post", "vague", &json!({ "final": false })).status, 400);
    assert_eq!(api.post("/v1/holds/stay/adjust", "vague", &json!({})).status, 400);
    for query in ["final=false", "Partial"] {
        let path = format!("/v1/holds/stay/post?{query}");
        assert_eq!(api.post(&path, "misplaced", &json!({ "amount": "60" })).status, 400, "{query}");
    }
    assert_eq!(api.post("/v1/holds/stay/post?dry_run=true", "whole", &json!({})).status, 200);
    api.commit("/v1/holds/stay/post", "night", &part("60"));
    api.commit("/v1/holds/stay/adjust", "longer", &json!({ "amount": "120", "expires_in_s": 9_000 }));
    api.commit("/v1/holds/stay/post", "rest", &part("120"));
    let refund = api.commit("/v1/requests/night/reverse", "night-back", &json!({}));
    assert_eq!(effects(&refund), json!([["a1", "cash", "60"]]));

    api.commit("/v1/accounts/cash/freeze", "freeze", &json!({}));
    let listed = api.get("/v1/accounts?after=a3").json;
    let frozen = json!([["cash", true], ["promo", null], ["world", null]]);
    assert_eq!(columns(listed["accounts"].as_array().unwrap(), &["/account", "/frozen"]), frozen);
    let risk = api.add_token("risk --role pay,force --account cash");
    let path = "/v1/requests/signup/reverse";
    let top_up = json!({ "step": 3 });
    assert_eq!(api.outcome(&risk, path, "gently", &top_up), "422 account_frozen");
    assert_eq!(api.post(path, "chargeback", &forced(top_up.clone())).code(), "not_permitted");
    assert_eq!(api.outcome(&risk, path, "chargeback", &forced(json!({ "step": 2 }))), "403 account_not_permitted");
    assert_eq!(api.outcome(&risk, path, "chargeback", &forced(top_up)), "201");
    assert_eq!(
        api.outcome(&risk, "/v1/transfers", "fee", &forced(transfer("a1", "a2", "5"))),
        "403 account_not_permitted"
    );
    assert_eq!(api.outcome(&risk, "/v1/transfers", "fee", &forced(transfer("cash", "a2", "5"))), "201");
    assert_eq!(api.get("/v1/accounts/cash").json["balance"], "-145");

    // They are read after the hold has ended, and still describe it as it was.
    let (events, cursor) = api.poll(&api.token, &format!("from={first}"), None);
    let fields = ["/id", "/verb", "/step_count", "/last", "/amount", "/hold/status", "/hold/amount", "/forced"];
    let wanted = json!([
        ["signup/0", "open", 4, false, null, null, null, null],
        ["signup/1", "open", 4, false, null, null, null, null],
        ["signup/2", "transfer", 4, false, "10", null, null, null],
        ["signup/3", "transfer", 4, true, "200", null, null, null],
        ["kyc", "annotate", null, null, null, null, null, null],
        ["order/0", "draw", 1, true, null, null, null, null],
        ["sweep/0", "draw", 1, true, null, null, null, null],
        ["stay", "pending", null, null, "100", "pending", "100", null],
        ["night/0", "partial_post", 1, true, "60", null, null, null],
        ["longer/0", "adjust", 1, true, "120", null, null, null],
        ["rest/0", "post", 1, true, "120", "posted", "120", null],
        ["night-back/0", "reverse", 1, true, "60", null, null, null],
        ["freeze", "freeze", null, null, null, null, null, null],
        ["gently", "transaction", 1, null, null, null, null, null],
        ["chargeback/0", "reverse", 1, true, "200", null, null, true],
        ["fee/0", "transfer", 1, true, "5", null, null, true],
    ]);
    assert_eq!(columns(&events, &fields), wanted);
    assert_eq!(columns(events[5]["movements"].as_array().unwrap(), &["/from", "/to", "/amount"]), drawn);
    let changes = json!([["stay", "cash", "a1", null, "60"], ["stay", "cash", "a1", 9_000_000, null]]);
    assert_eq!(columns(&events[8..10], &["/pending", "/from", "/to", "/timeout_ms", "/movements/0/amount"]), changes);

    let of_promo = json!([["signup/0", false], ["signup/2", true], ["order/0", true], ["sweep/0", true]]);
    let narrow = api.add_token("narrow --role read --account promo");
    for (token, query) in [(&narrow, ""), (&api.token, "&account=promo")] {
        let (events, end) = api.poll(token, &format!("from={first}{query}"), None);
        assert_eq!((columns(&events, &["/id", "/last"]), &end), (of_promo.clone(), &cursor));
    }
    assert_eq!(api.poll(&api.token, "", Some(&cursor)), (Vec::new(), cursor.clone()));
    api.commit("/v1/transfers", "later", &transfer("a0", "a1", "1"));
    assert_eq!(columns(&api.poll(&api.token, "", Some(&cursor)).0, &["/id"]), json!([["later"]]));
}

#[tokio::test]
async fn nobody_changes_a_hold_or_an_account_that_they_could_not_otherwise() {
    let api = Api::upgraded(Plan::new(1)).await;
    let [ada, shop, till, payee, approver] = [
        "ada --role spend --account a0 --account ada:*",
        "shop --role spend --account a1",
        "till --role pay --account a0 --account ada:*",
        "payee --role pay --account a1",
        "approver --role approve",
    ]
    .map(|arguments| api.add_token_without_ids(arguments));
    let mut four_eyes = hold("a0", "a1", "100");
    four_eyes["four_eyes"] = json!(true);
    api.commit("/v1/holds", "card", &hold("a0", "a1", "100"));
    assert_eq!(api.outcome(&ada, "/v1/holds", "own", &hold("a0", "a1", "100")), "201");
    assert_eq!(api.outcome(&ada, "/v1/holds", "payout", &four_eyes), "201");
    let status = |token: &str, path: &str, body: Value| {
        api.gateway.write(token, &format!("{path}?dry_run=true"), "try", &body).unwrap().status
    };
    // Lower, shorten, raise, extend, and capture a part.
    for (token, hold, wanted) in [
        (&ada, "card", [403; 5]),
        (&ada, "own", [200; 5]),
        (&ada, "payout", [200, 200, 422, 422, 403]),
        (&shop, "card", [403; 5]),
        (&payee, "card", [403; 5]),
        (&till, "card", [200; 5]),
        (&till, "payout", [403; 5]),
        (&approver, "card", [403; 5]),
        (&approver, "payout", [200, 200, 422, 422, 200]),
    ] {
        let changes = [
            ("adjust", json!({ "amount": "1" })),
            ("adjust", json!({ "expires_in_s": 1 })),
            ("adjust", json!({ "amount": "101" })),
            ("adjust", json!({ "expires_in_s": 9_000 })),
            ("post", json!({ "amount": "1", "final": false })),
        ];
        let found = changes.map(|(how, body)| status(token, &format!("/v1/holds/{hold}/{how}"), body));
        assert_eq!(found, wanted, "{hold}");
    }
    assert_eq!(api.outcome(&ada, "/v1/holds/payout/adjust", "up", &json!({ "amount": "101" })), "422 four_eyes_hold");

    let draw = |from: &[&str]| json!({ "op": "draw", "from": from, "to": "a2", "amount": "1" });
    for (token, all, wanted) in [
        (&ada, vec![draw(&["a0"])], 200),
        (&ada, vec![draw(&["a0", "a1"])], 403),
        (&till, vec![draw(&["a0", "world"])], 403),
        (&ada, vec![open("ada:new")], 403),
        (&till, vec![open("ada:new"), draw(&["ada:new", "a0"])], 200),
        (&till, vec![open("eve:new")], 403),
        (&till, vec![with(open("ada:new"), "overdraft", "5")], 403),
    ] {
        let body = steps(all);
        assert_eq!(status(token, PATH, body.clone()), wanted, "{body}");
    }
    let clerk = api.add_token("clerk --role operate --account a0");
    let annotate =
        |account| status(&clerk, &format!("/v1/accounts/{account}/metadata"), json!({ "metadata": { "k": "v" } }));
    assert_eq!(["a0", "a1", "missing"].map(annotate), [200, 403, 403]);
}

#[tokio::test]
async fn hold_has_ended_for_a_source_that_is_released_or_used_up() {
    let api = Api::start(Plan::new(1)).await;
    api.commit(PATH, "signup", &steps([open("promo"), op("transfer", transfer("a0", "promo", "3"))]));
    let both = json!({ "from": ["promo", "a2"], "to": "a1", "amount": "10", "expires_in_s": 3_600 });
    api.commit("/v1/holds", "call", &both);
    let [promo, cash] = ["promo", "a2"].map(|name| api.add_token(&format!("{name} --role read --account {name}")));

    api.commit("/v1/holds/call/adjust", "lower", &json!({ "amount": "3" }));
    let payment = &api.get_as(&cash, "/v1/requests/call").json["payment"];
    assert_eq!([&payment["state"], &payment["amounts"][0]["amount"]], ["voided", "7"]);

    api.commit("/v1/holds/call/adjust", "raise", &json!({ "amount": "8" }));
    api.commit("/v1/holds/call/post", "part", &json!({ "amount": "3", "final": false }));
    let open_holds = |token: &str| api.get_as(token, "/v1/holds").json["pending"].as_array().unwrap().len();
    assert_eq!([open_holds(&promo), open_holds(&cash)], [0, 1]);
}
