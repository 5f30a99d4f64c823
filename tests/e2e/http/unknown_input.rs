//! No route ignores a query parameter, a precondition, a field or a body.

use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer, with};

/// Each route's method and path, with its OpenAPI operation.
fn routes(api: &Api) -> Vec<(String, Value)> {
    let document = api.get("/openapi.json").json;
    let mut routes = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let path = path.replace("{account}", "a0").replace("{id}", "x").replace("{height}", "0");
        for (method, operation) in methods.as_object().unwrap() {
            routes.push((format!("{} {path}", method.to_uppercase()), operation.clone()));
        }
    }
    assert!(routes.len() >= 40, "{routes:?}");
    for path in ["/healthz", "/metrics", "/openapi.json"] {
        routes.push((format!("GET {path}"), Value::Null));
    }
    routes.push(("GET /readyz".to_owned(), json!({ "parameters": [{ "in": "query", "name": "cluster" }] })));
    routes
}

#[track_caller]
fn assert_refused(api: &Api, what: &str, headers: &[(&str, &str)], body: Option<&Value>, cause: &str) {
    let headers = [headers, &[("idempotency-key", "unused")]].concat();
    let response = api.gateway.ask(&api.token, what, &headers, body).unwrap();
    assert_eq!(response.status, 400, "{what}: {}", response.text);
    assert!(response.json["detail"].as_str().unwrap().contains(cause), "{what}: {}", response.text);
}

#[tokio::test]
async fn every_route_refuses_unknown_repeated_and_empty_parameters() {
    let api = Api::upgraded(Plan::new(1)).await;
    for (route, operation) in routes(&api) {
        let refuses = |query: &str, cause: &str| assert_refused(&api, &format!("{route}?{query}"), &[], None, cause);
        for name in ["commit", "_", "dryRun"] {
            refuses(&format!("{name}=false"), &format!("does not take the query parameter {name:?}"));
        }
        for parameter in operation["parameters"].as_array().into_iter().flatten().filter(|each| each["in"] == "query") {
            let name = parameter["name"].as_str().unwrap();
            for empty in ["", "=", "=%20"] {
                refuses(&format!("{name}{empty}"), &format!("{name:?} is empty"));
            }
            if parameter["schema"]["type"] != "array" {
                refuses(&format!("{name}=1&{name}=1"), &format!("{name:?} is repeated"));
            }
        }
    }
    assert_eq!(api.get("/v1/search?meta=a:1&meta=b:2&").status, 200);
    assert_eq!(api.gateway.ask(&api.token, "HEAD /v1/search?account=", &[], None).unwrap().status, 400);
}

#[tokio::test]
async fn every_route_refuses_preconditions_fields_and_bodies_that_it_would_ignore() {
    let api = Api::upgraded(Plan::new(1)).await;
    let surprise = json!({ "surprise": 1 });
    for (route, operation) in routes(&api) {
        if operation["requestBody"].is_null() {
            assert_refused(&api, &route, &[], Some(&surprise), "takes no body");
            continue;
        }
        assert_refused(&api, &route, &[], Some(&surprise), "surprise");
        for header in ["if-match", "if-none-match", "if-unmodified-since", "if-modified-since"] {
            assert_refused(&api, &route, &[(header, "*")], None, header);
        }
    }
    let leg = with(transfer("a0", "a1", "1"), "surprise", "1");
    for (route, body) in [
        ("POST /v1/transfers/linked", json!({ "transfers": [leg] })),
        ("POST /v1/transfers/batch", json!({ "transfers": [with(leg.clone(), "id", "row")] })),
        ("POST /v1/transactions", steps([op("transfer", leg.clone())])),
    ] {
        assert_refused(&api, route, &[], Some(&body), "surprise");
    }
    assert_eq!(api.gateway.ask(&api.token, "GET /v1/status", &[("if-none-match", "*")], None).unwrap().status, 200);
}

#[tokio::test]
async fn a_refused_write_leaves_its_key_free_and_a_recorded_one_still_returns_its_outcome() {
    let api = Api::upgraded(Plan::new(1)).await;
    let send = |id: &str, path: &str, headers: &[(&str, &str)], body: &Value| {
        let headers = [headers, &[("idempotency-key", id)]].concat();
        api.gateway.ask(&api.token, &format!("POST {path}"), &headers, Some(body)).unwrap()
    };
    let payment = transfer("a0", "a1", "9");
    let attempts = [("/v1/transfers?commit=false", &[][..]), ("/v1/transfers", &[("if-match", "\"7\"")][..])];
    for (path, headers) in attempts {
        assert_eq!(send("paid", path, headers, &payment).code(), "bad_request");
    }
    let height = api.commit("/v1/transfers", "paid", &payment)["height"].clone();
    for (path, headers) in attempts {
        let retry = send("paid", path, headers, &payment);
        assert_eq!((retry.status, &retry.json["height"]), (200, &height), "{}", retry.text);
        assert_eq!(send("paid", path, headers, &transfer("a0", "a1", "8")).code(), "id_reused");
    }

    // A recorded key admits no write that has another id.
    api.commit("/v1/transactions", "order", &steps([op("hold", with(hold("a0", "a1", "1"), "id", "held"))]));
    assert_eq!(send("held", "/v1/transfers?commit=false", &[], &payment).code(), "bad_request");
    let batch = json!({ "transfers": [with(payment, "id", "row")] });
    assert_eq!(send("paid", "/v1/transfers/batch?commit=false", &[], &batch).code(), "bad_request");
    assert_eq!(send("-", "/v1/transfers/batch", &[], &batch).json["results"][0]["duplicate"], false);
    assert_eq!(send("-", "/v1/transfers/batch?commit=false", &[], &batch).json["results"][0]["duplicate"], true);
    assert_eq!(send("refund", "/v1/requests/paid/reverse?refund_amount=5", &[], &json!({})).code(), "bad_request");
    assert_eq!(api.get("/v1/requests/refund").status, 404);
}

#[tokio::test]
async fn a_height_may_be_written_as_in_a_report() {
    let api = Api::upgraded(Plan::new(1)).await;
    for path in ["/v1/blocks/", "/v1/blocks?from=", "/v1/events?follow=false&from="] {
        let [bare, named, wrong] =
            ["0", "block:0", "x"].map(|height| api.get_as(&api.token, &format!("{path}{height}")));
        assert_eq!((bare.status, named.status, wrong.status), (200, 200, 400), "{path}: {}", named.text);
    }
}
