//! Totals and attestations, over HTTP and with `bankctl`.

use raftbank_proofs::{BalanceProof, Receipt};
use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, steps, transfer, with};

/// The customers have 70.00 EUR and owe 5.00. Of that, 20.00 have the value date 2020-01-15.
async fn with_customers(plan: Plan) -> Api {
    let api = Api::start(Plan { assets: &["EUR"], ..plan }).await;
    api.commit("/v1/accounts", "o1", &json!({ "account": "customer:1" }));
    api.commit("/v1/accounts", "o2", &json!({ "account": "customer:2", "overdraft": "9" }));
    api.commit("/v1/transfers", "dated", &with(transfer("a0", "customer:1", "20"), "date", "2020-01-15"));
    api.commit("/v1/transfers", "in", &transfer("a0", "customer:1", "50"));
    api.commit("/v1/transfers", "out", &transfer("customer:2", "a0", "5"));
    api
}

fn euros(accounts: u64, positive: &str, negative: &str) -> Value {
    json!([{ "asset": "EUR", "accounts": accounts, "positive": positive, "negative": negative }])
}

#[tokio::test]
async fn an_attestation_is_recorded_retried_and_proven() {
    let api = with_customers(Plan { level: 3, ..Plan::new(3) }).await;
    let ctl = api.cluster.ctl(1);
    let body = json!({ "prefix": "customer:" });
    let owed = euros(2, "70.00", "-5.00");
    let tried = api.post("/v1/attestations?dry_run=true", "owed", &body).json;
    assert_eq!((&tried["totals"], &tried["dry_run"]), (&owed, &json!(true)));
    let first = api.commit("/v1/attestations", "owed", &body);
    let as_of = first["height"].as_u64().unwrap() - 1;
    assert_eq!((&first["totals"], &first["as_of"]), (&owed, &json!(as_of)));

    api.commit("/v1/transfers", "later", &transfer("a0", "customer:1", "1"));
    let retried = api.post("/v1/attestations", "owed", &body);
    assert_eq!(retried.status, 200);
    let by_bankctl = ctl.json(&["attest", "customer:", "--id", "owed"]).unwrap();
    for again in [retried.json, by_bankctl, api.get("/v1/requests/owed").json] {
        assert_eq!((&again["totals"], &again["as_of"]), (&owed, &json!(as_of)), "{again}");
    }
    assert_eq!(api.post("/v1/attestations", "owed", &json!({ "prefix": "c" })).json["code"], "id_reused");
    let text = ctl.text(&["attest", "customer:"]).unwrap();
    assert!(text.contains("as of height"), "{text}");
    assert!(text.contains("71.00     -5.00  EUR"), "{text}");

    let receipt = api.get("/v1/requests/owed/receipt").json["receipt"].clone();
    let receipt = Receipt::parse(receipt.as_str().unwrap()).unwrap();
    let entry = receipt.check(None, None).unwrap().entry;
    assert_eq!(entry.request.attestation().unwrap().totals.rows()[0].positive, 7_000);
    // The second and third proofs come from the cached state.
    for (account, balance) in [("customer:1", Some(7_000)), ("customer:2", Some(-500)), ("customer:3", None)] {
        let text = api.get(&format!("/v1/accounts/{account}/proof?at={as_of}")).json["proof"].clone();
        let proof = BalanceProof::parse(text.as_str().unwrap()).unwrap();
        proof.check(None).unwrap();
        assert_eq!(proof.state.map(|state| state.balance), balance);
    }
    ctl.json(&["verify"]).unwrap();

    let step = steps([json!({ "op": "attest", "prefix": "customer:" })]);
    assert_eq!(api.post("/v1/transactions", "inside", &step).status, 400);
    for prefix in ["*customer:", "a b", &"c".repeat(65)] {
        assert_eq!(api.post("/v1/attestations", "bad", &json!({ "prefix": prefix })).json["code"], "bad_name");
        assert_eq!(ctl.fails(2, &["totals", prefix]).unwrap(), "bad_name");
    }
}

#[tokio::test]
async fn totals_are_read_at_any_point_and_before_level_3() {
    let api = with_customers(Plan { level: 2, ..Plan::new(1) }).await;
    let ctl = api.cluster.ctl(0);
    let height = api.height();
    for (prefix, at, expected) in [
        ("customer:", None, euros(2, "70.00", "-5.00")),
        ("customer:2", None, euros(1, "0.00", "-5.00")),
        ("nobody", None, json!([])),
        ("customer:", Some((height - 1).to_string()), euros(2, "70.00", "0.00")),
        ("customer:", Some("0".to_owned()), json!([])),
        ("customer:", Some("2020-01-31".to_owned()), euros(1, "20.00", "0.00")),
    ] {
        let query = at.as_ref().map(|at| format!("&at={at}")).unwrap_or_default();
        assert_eq!(api.get(&format!("/v1/totals?prefix={prefix}{query}")).json["totals"], expected, "{prefix} {at:?}");
        let words: Vec<_> = ["totals", prefix].into_iter().chain(at.iter().flat_map(|at| ["--at", at])).collect();
        assert_eq!(ctl.json(&words).unwrap()["totals"], expected, "{words:?}");
    }
    let dates = ["2020-01-31", "2199-01-01"].map(|at| api.get(&format!("/v1/totals?at={at}")).json["date"].clone());
    assert_eq!(dates[0], "2020-01-31", "{dates:?}");
    assert!(dates[1].as_str().unwrap() < "2199", "{dates:?}");
    let all = &api.get("/v1/totals").json["totals"][0];
    assert_eq!(all["negative"], format!("-{}", all["positive"].as_str().unwrap()));
    let csv = ctl.text(&["-o", "csv", "totals", "customer:"]).unwrap();
    assert_eq!(csv.lines().collect::<Vec<_>>(), ["asset,accounts,positive,negative", "EUR,2,70.00,-5.00"]);
    assert_eq!(api.post("/v1/attestations", "a", &json!({ "prefix": "*" })).json["code"], "upgrade_required");
    assert_eq!(api.height(), height);
}

#[tokio::test]
async fn only_a_token_that_covers_the_whole_prefix_learns_its_totals() {
    let api = with_customers(Plan { level: 3, ..Plan::new(1) }).await;
    let body = json!({ "prefix": "customer:" });
    api.commit("/v1/attestations", "owed", &body);
    api.commit("/v1/transfers", "last", &transfer("a0", "customer:1", "1"));
    for (number, (rights, reads, attests)) in (0..).zip([
        ("--role operate --account customer:*", true, true),
        ("--role operate --account cust* --allow partial-prefixes", true, true),
        ("--role read", true, false),
        ("--role read,pay,cash --account customer:*", true, false),
        ("--role audit,operate --account a0", true, false),
        ("--role operate --account customer:1* --allow partial-prefixes", false, false),
        ("--role operate --account customer: --account customer:1 --account customer:2", false, false),
        ("--role spend --account customer:1 --ids one:", false, false),
    ]) {
        let token = api.add_token(&format!("t{number} {rights}"));
        for path in [
            "/v1/totals?prefix=customer:",
            "/v1/totals?prefix=customer:&at=1",
            "/v1/requests/owed",
            "/v1/requests/owed/receipt",
        ] {
            assert_eq!(api.get_as(&token, path).status, if reads { 200 } else { 403 }, "{rights}: {path}");
        }
        for path in ["/v1/attestations", "/v1/attestations?dry_run=true"] {
            let retry = api.gateway.write(&token, path, "owed", &body).unwrap();
            assert_eq!(retry.status, if attests { 200 } else { 403 }, "{rights}: {}", retry.text);
        }
        let mut listener = api.gateway.listen(&token, 0, None).unwrap();
        let mut received = String::new();
        while !received.contains("\"last\"") {
            received += &listener.next_event().unwrap().unwrap().to_string();
        }
        assert_eq!(received.contains("\"positive\":\"70.00\""), reads, "{rights}");
        let found = api.get_as(&token, "/v1/search?q=customer:").text;
        assert_eq!(found.contains("\"id\":\"owed\""), reads, "{rights}: {found}");
    }

    // As with any control request, a `spend` token does not learn the author, and so gets no receipt.
    let spend = api.add_token("s --role spend --account customer:* --ids s:");
    let shown = api.get_as(&spend, "/v1/requests/owed").json;
    assert_eq!((&shown["totals"], &shown["by"]), (&euros(2, "70.00", "-5.00"), &json!("")));
    assert_eq!(api.get_as(&spend, "/v1/requests/owed/receipt").status, 403);
}
