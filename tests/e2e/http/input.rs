//! Assets, amounts, keys and paths.

use serde_json::{Value, json};

use super::{Api, hold, linked, transfer, with};

#[tokio::test]
async fn a_stated_asset_is_checked_by_every_write() {
    let api = Api::with_assets().await;
    let cash = json!({ "account": "a0", "amount": "5" });
    for (path, id, body) in [
        ("/v1/transfers", "paid", transfer("a0", "a2", "5")),
        ("/v1/credits", "in", cash.clone()),
        ("/v1/debits", "out", cash),
        ("/v1/holds", "held", hold("a0", "a2", "5")),
        ("/v1/holds/held/post", "posted", json!({})),
        ("/v1/requests/paid/reverse", "refund", json!({})),
    ] {
        let wrong = api.post(path, id, &with(body.clone(), "asset", "USD"));
        assert_eq!((wrong.status, wrong.code()), (400, "wrong_asset"), "{path}");
        api.commit(path, id, &with(body.clone(), "asset", "EUR"));
        assert_eq!(api.post(path, id, &body).status, 200, "{path}: the same request, stated or not");
    }
    let mut exchange = linked(&[("a0", "a2", "1"), ("a1", "a3", "1")]);
    for leg in [0, 1] {
        exchange["transfers"][leg]["asset"] = json!("EUR");
    }
    let wrong = api.post("/v1/transfers/linked", "exchange", &exchange);
    assert_eq!((wrong.code(), &wrong.json["leg"]), ("wrong_asset", &json!(1)));
    for row in [0, 1] {
        exchange["transfers"][row]["id"] = json!(format!("row-{row}"));
    }
    let rows = api.post("/v1/transfers/batch", "-", &exchange).json;
    assert_eq!([&rows["results"][0]["outcome"], &rows["results"][1]["code"]], ["committed", "wrong_asset"]);

    let till = api.gateway.token(&["add", "till", "--role", "pay", "--account", "a0"]).unwrap();
    let foreign = api.gateway.write(&till, "/v1/transfers", "x", &with(transfer("a1", "a3", "1"), "asset", "EUR"));
    assert_eq!(foreign.unwrap().code(), "account_not_permitted", "it does not learn what a1 holds");

    let ctl = api.cluster.ctl(0);
    let height = api.height();
    for command in ["transfer a0 a2 1", "credit a0 1", "debit a0 1", "post held", "refund row-0"] {
        let arguments: Vec<_> = command.split(' ').chain(["--asset", "USD"]).collect();
        assert_eq!(ctl.fails(2, &arguments).unwrap(), "wrong_asset", "{command}");
    }
    assert_eq!(api.height(), height);
    ctl.text(&["transfer", "a0", "a2", "1", "--asset", "EUR"]).unwrap();
}

#[tokio::test]
async fn amounts_and_keys_may_be_spelled_as_libraries_spell_them() {
    let api = Api::with_assets().await;
    let paid = api.commit("/v1/transfers", "\"fee-1\"", &transfer("a0", "a2", "1.9900"));
    assert_eq!([&paid["id"], &paid["balances"]["a2"]], ["fee-1", "1000001.99"]);
    assert_eq!(api.post("/v1/transfers", "fee-1", &transfer("a0", "a2", "1.99")).status, 200);
    let ctl = api.cluster.ctl(0);
    assert_eq!(ctl.json(&["transfer", "a0", "a2", "1.99000", "--id", "fee-1"]).unwrap()["duplicate"], true);
    assert!(ctl.text(&["find", "--amount", "1.990"]).unwrap().contains("fee-1"));
    assert_eq!(api.post("/v1/transfers", "x", &transfer("a0", "a2", "1.9901")).code(), "bad_amount");

    let body = transfer("a0", "a2", "1");
    for key in ["\"", "\"\"", "\"x", "\"\"x\"\"", "x, y"] {
        assert_eq!(api.post("/v1/transfers", key, &body).code(), "bad_id", "{key}");
    }
    let twice = |keys: [&str; 2]| {
        let headers = keys.map(|key| ("idempotency-key", key));
        api.gateway.ask(&api.token, "POST /v1/transfers", &headers, Some(&body)).unwrap().status
    };
    assert_eq!([twice(["x", "y"]), twice(["x", "\"x\""])], [400, 201]);
}

#[tokio::test]
async fn dots_can_be_named_in_a_path_and_a_linked_refund_has_a_number() {
    let api = Api::with_assets().await;
    api.commit("/v1/accounts", "open", &json!({ "account": ".", "asset": "EUR" }));
    api.commit("/v1/holds", "..", &hold("a0", ".", "1"));
    api.commit("/v1/holds/~../void", "void", &json!({}));
    assert_eq!(api.get("/v1/requests/~..").json["hold"]["status"], "voided");
    assert_eq!(api.get("/v1/accounts/~./history").json["account"], ".");

    for (id, second, total) in [("cart", ("a0", "a2", "0.50"), json!("30.50")), ("fx", ("a1", "a3", "1"), Value::Null)]
    {
        api.commit("/v1/transfers/linked", id, &linked(&[("a0", "a2", "30"), second]));
        api.commit(&format!("/v1/requests/{id}/reverse"), &format!("{id}:refund"), &json!({}));
        let shown = api.get(&format!("/v1/requests/{id}")).json;
        assert_eq!([&shown["returned_amount"], &shown["reversals"][0]["returned_amount"]], [&total; 2]);
    }
}

#[tokio::test]
async fn errors_stay_short_and_name_the_limit() {
    let api = Api::with_assets().await;
    let long = "ü".repeat(5_000);
    let unknown = api.post("/v1/transfers", "x", &with(transfer("a0", "a2", "1"), &long, ""));
    assert!(unknown.text.contains("expected one of"), "{}", unknown.text);
    let row = json!({ "transfers": [with(transfer("a0", "a2", "1"), "id", &long)] });
    for response in [
        unknown,
        api.post("/v1/transfers", "x", &with(transfer("a0", "a2", "1"), "date", &long)),
        api.post("/v1/accounts", "x", &json!({ "account": "new", "asset": long })),
        api.post("/v1/transfers/batch", "x", &row),
        api.get(&format!("/v1/accounts/a0/history?after={}", "x".repeat(5_000))),
    ] {
        assert!(response.text.contains("\"status\":400"), "{}", response.text);
        assert!(response.text.len() < 1_500, "{}", response.text);
    }
    // One byte too many, so that the gateway has read everything when it responds.
    for (path, limit) in [("/v1/transfers", 256 << 10), ("/v1/transfers/batch", 8 << 20)] {
        let response = api.post(path, "x", &json!("x".repeat(limit - 1)));
        assert_eq!(response.status, 413, "{}", response.text);
        assert!(response.text.contains(&format!("{limit} bytes")), "{}", response.text);
    }
}
