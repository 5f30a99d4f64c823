//! Input that looks like something else: dates and Unix times given as heights, `null` for an optional field, and
//! the routes that people guess.

use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer};

/// The optional fields of an object's schema become `null` where they are absent, in nested objects too.
fn fill_with_null(document: &Value, schema: &Value, body: &mut Value) {
    let schema = schema["$ref"].as_str().map_or(schema, |path| document.pointer(&path[1..]).unwrap());
    let variant = body["op"].as_str().and_then(|op| schema["discriminator"]["mapping"][op].as_str());
    let schema = variant.map_or(schema, |path| document.pointer(&path[1..]).unwrap());
    for item in body.as_array_mut().into_iter().flatten() {
        fill_with_null(document, &schema["items"], item);
    }
    // A null amount is refused, because an absent one means everything.
    for (name, field) in schema["properties"].as_object().into_iter().flatten().filter(|(name, _)| *name != "amount") {
        let value = body.as_object_mut().unwrap().entry(name).or_insert(Value::Null);
        if !value.is_null() {
            fill_with_null(document, field, value);
        }
    }
}

#[tokio::test]
async fn null_is_the_same_as_an_absent_field_in_every_body() {
    let api = Api::upgraded(Plan::new(1)).await;
    let document = api.get("/openapi.json").json;
    let pay = transfer("a0", "a1", "5");
    let cash = json!({ "account": "a0", "amount": "5" });
    api.commit("/v1/transfers", "paid", &pay);
    for id in ["to-post", "to-void", "h1", "h2"] {
        api.commit("/v1/holds", id, &hold("a0", "a1", "5"));
    }
    let all_steps = steps([
        op("transfer", pay.clone()),
        op("hold", super::with(hold("a0", "a1", "5"), "id", "h3")),
        op("post", json!({ "hold": "h1" })),
        op("void", json!({ "hold": "h2" })),
        op("reverse", json!({ "request": "paid" })),
    ]);
    let writes = [
        ("/v1/accounts", "", json!({ "account": "new" })),
        ("/v1/accounts/{account}/overdraft", "new", json!({ "overdraft": "5" })),
        ("/v1/accounts/{account}/freeze", "new", json!({})),
        ("/v1/accounts/{account}/unfreeze", "new", json!({})),
        ("/v1/accounts/{account}/close", "new", json!({})),
        ("/v1/transfers", "", pay.clone()),
        ("/v1/requests/{id}/reverse", "w5", json!({})),
        ("/v1/transfers/linked", "", linked(&[("a0", "a1", "1"), ("a1", "a0", "1")])),
        ("/v1/transfers/batch", "", json!({ "transfers": [super::with(pay, "id", "row")] })),
        ("/v1/credits", "", cash.clone()),
        ("/v1/debits", "", cash),
        ("/v1/holds", "", hold("a0", "a1", "5")),
        ("/v1/holds/{id}/post", "to-post", json!({})),
        ("/v1/holds/{id}/void", "to-void", json!({})),
        ("/v1/transactions", "", all_steps),
        ("/v1/period/close", "", json!({ "day": "2020-01-31" })),
        ("/v1/period/reopen", "", json!({ "day": "2020-01-01" })),
    ];
    for (at, (route, name, body)) in writes.iter().enumerate() {
        let mut filled = body.clone();
        let schema = &document["paths"][route]["post"]["requestBody"]["content"]["application/json"]["schema"];
        fill_with_null(&document, schema, &mut filled);
        assert_ne!(filled, *body, "{route}");
        let path = route.replace("{account}", name).replace("{id}", name);
        let id = format!("w{at}");
        let first = api.post(&path, &id, &filled);
        assert!(first.status < 300, "{route} {filled}: {}", first.text);
        assert!(first.text.contains("committed"), "{route} {filled}: {}", first.text);
        let again = api.post(&path, &id, body);
        assert!(again.text.contains(r#""duplicate":true"#), "{route}: {}", again.text);
    }
    assert_eq!(api.post("/v1/transfers", "required", &json!({ "from": "a0", "to": "a1", "amount": null })).status, 400);
}

#[tokio::test]
async fn no_route_or_command_takes_a_date_or_a_unix_time_for_a_height() {
    let api = Api::upgraded(Plan::new(1)).await;
    api.commit("/v1/transfers", "paid", &transfer("a0", "a1", "5"));
    for (number, meant) in
        [("20261031", "2026-10-31"), ("1796061600", "2026-11-30T18"), ("1796061600000", "2026-11-30T18")]
    {
        for path in [
            "/v1/accounts/a0/statement?to=",
            "/v1/accounts/a0/statement?from=2020-01-01&to=",
            "/v1/accounts/a0/statement?from=",
            "/v1/accounts/a0?at=",
            "/v1/accounts?at=",
            "/v1/export?format=csv&to=",
            "/v1/search?to=",
            "/v1/blocks?from=",
            "/v1/blocks/",
        ] {
            let response = api.get(&format!("{path}{number}"));
            assert!((400..500).contains(&response.status), "{path}: {}", response.text);
            assert!(response.text.contains(meant), "{path}: {}", response.text);
        }
        assert!(api.get(&format!("/v1/events?from={number}")).text.contains("not a date or a time"));
        for command in [
            "history a0 --to",
            "history a0 --limit 1 --to",
            "statement a0 --to",
            "find --to",
            "export --to",
            "export --format hledger --to",
            "export --format csv --to",
            "blocks --to",
            "block",
            "accounts --at",
            "balance a0 --at",
            "balance a0 --proof --at",
            "checkpoint --min-height",
        ] {
            let words: Vec<_> = command.split(' ').chain([number]).collect();
            let refusal = api.cluster.ctl(0).text(&words).expect_err(command).to_string();
            assert!(refusal.contains(meant), "{command}: {refusal}");
        }
    }
    let all = api.get("/v1/accounts/a0/statement?to=999999999");
    assert_eq!((all.status, &all.json["closing"]), (200, &api.get("/v1/accounts/a0").json["balance"]));
}

#[tokio::test]
async fn missing_route_names_the_one_that_captures_or_refunds() {
    let api = Api::start(Plan::new(1)).await;
    for (guess, route) in [
        ("/v1/holds/h/capture", "POST /v1/holds/{id}/post"),
        ("/v1/requests/p/refund", "POST /v1/requests/{id}/reverse"),
        ("/v1/refunds", "POST /v1/requests/{id}/reverse"),
        ("/v1/holds/h/release", "POST /v1/holds/{id}/void"),
        ("/v1/transfers/p/x", "GET /v1/requests/{id}"),
        ("/v1/holds/h/other", "/openapi.json"),
    ] {
        let reply = api.post(guess, "guess", &json!({}));
        assert_eq!(reply.status, 404, "{guess}: {}", reply.text);
        assert!(reply.text.contains(route), "{guess}: {}", reply.text);
    }
}

#[tokio::test]
async fn hold_is_found_by_its_id_before_and_after_it_ends() {
    let api = Api::upgraded(Plan::new(1)).await;
    let state = |id: &str| {
        let hold = api.get(&format!("/v1/holds/{id}")).json;
        ["status", "held", "posted"].map(|field| hold[field].as_str().unwrap_or("none").to_owned()).join(" ")
    };
    api.commit("/v1/holds", "single", &hold("a0", "a1", "5"));
    api.commit("/v1/transactions", "outer", &steps([op("hold", super::with(hold("a0", "a1", "7"), "id", "inner"))]));
    assert_eq!([state("single"), state("inner")], ["pending 5 0", "pending 7 0"]);
    api.commit("/v1/holds/single/post", "captured", &json!({ "amount": "3" }));
    api.commit("/v1/holds/inner/void", "voided", &json!({}));
    assert_eq!([state("single"), state("inner")], ["posted 0 3", "voided 0 0"]);
    for id in ["outer", "captured", "unused"] {
        let reply = api.get(&format!("/v1/holds/{id}"));
        assert_eq!((reply.status, &reply.json["code"]), (404, &json!("unknown_pending")), "{id}");
    }
    let stranger = api.add_token("stranger --role read --account fees");
    assert_eq!(api.gateway.ask(&stranger, "GET /v1/holds/single", &[], None).unwrap().code(), "id_not_permitted");
}
