//! `token add --payee` limits every way of paying an account, or holding money for it.

use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer, with};

const DENIED: &str = "403 account_not_permitted";

/// The writes from `a0` that name their payee.
fn by_name(to: &str) -> Vec<(String, Value)> {
    let mut four_eyes = hold("a0", to, "1");
    four_eyes["four_eyes"] = json!(true);
    let second = |step| steps([op("transfer", transfer("a0", "shop:1", "1")), step]);
    let sources = json!({ "from": ["a0"], "to": to });
    let writes = [
        ("transfers", transfer("a0", to, "1")),
        ("transfers/linked", linked(&[("a0", "shop:1", "1"), ("a0", to, "1")])),
        ("holds", hold("a0", to, "1")),
        ("holds", four_eyes),
        ("transactions", second(op("transfer", transfer("a0", to, "1")))),
        ("transactions", second(op("hold", with(hold("a0", to, "1"), "id", "step")))),
        ("transactions", second(op("draw", with(sources.clone(), "amount", "1")))),
        ("transactions", second(op("sweep", sources))),
    ];
    writes.map(|(path, body)| (path.to_owned(), body)).into()
}

/// Commits holds for an account and payments from it. Returns the writes that pay it by referring to those.
fn by_id(api: &Api, prefix: &str, to: &str) -> Vec<(String, Value)> {
    let commit =
        |path: &str, id: &str, body: Value| api.commit(&format!("/v1/{path}"), &format!("{prefix}-{id}"), &body);
    let mut four_eyes = hold("a0", to, "5");
    four_eyes["four_eyes"] = json!(true);
    commit("holds", "held", hold("a0", to, "5"));
    commit("holds", "eyes", four_eyes);
    commit("transfers", "paid", transfer(to, "a0", "1"));
    commit("transactions", "drawn", steps([op("draw", json!({ "from": [to], "to": "a0", "amount": "1" }))]));
    commit("holds", "card", hold(to, "a0", "1"));
    commit(&format!("holds/{prefix}-card/post"), "captured", json!({}));
    let refund = |id| (format!("requests/{prefix}-{id}/reverse"), json!({}));
    let mut writes = Vec::from(["paid", "drawn", "captured"].map(refund));
    for id in ["held", "eyes"] {
        writes.extend([
            (format!("holds/{prefix}-{id}/post"), json!({})),
            (format!("holds/{prefix}-{id}/post"), json!({ "amount": "1", "final": false })),
            (format!("holds/{prefix}-{id}/adjust"), json!({ "amount": "4" })),
        ]);
    }
    writes
}

#[tokio::test]
async fn a_token_pays_only_its_payees() {
    // `a0` and `a2` hold EUR, `a1` and `a3` USD.
    let api = Api::upgraded(Plan { assets: &["EUR", "USD"], ..Plan::new(1) }).await;
    api.commit("/v1/accounts", "open", &json!({ "account": "shop:1", "asset": "EUR" }));
    api.commit("/v1/transfers", "fund", &transfer("a2", "shop:1", "10"));
    let ada = api.add_token_without_ids("ada --role spend --account a0 --account a2 --payee shop:* --payee a3");
    let till = api.add_token("till --role pay,approve --account a0 --payee shop:*");
    let wide = api.add_token("wide --role pay,cash,approve,force --payee shop:* --payee world:EUR");
    let dry_run =
        |token: &str, path: &str, body: &Value| api.outcome(token, &format!("/v1/{path}?dry_run=true"), "x", body);
    let denial = |token: &str, path: &str, body: &Value| {
        assert_eq!(dry_run(token, path, body), DENIED, "{path} {body}");
        let response = api.gateway.write(token, &format!("/v1/{path}"), "x", body).unwrap();
        assert_eq!(response.status, 403, "{path}: {}", response.text);
        assert!(response.text.contains("payees"), "{path}: {}", response.text);
        response.text
    };

    for token in [&ada, &wide] {
        for (path, body) in by_name("shop:1") {
            assert_eq!(dry_run(token, &path, &body), "200", "{path} {body}");
        }
        for ((path, own), (_, unknown)) in by_name("a2").into_iter().zip(by_name("nobody")) {
            assert_eq!(denial(token, &path, &own), denial(token, &path, &unknown).replace("nobody", "a2"));
        }
    }
    for ((path, body), (other, _)) in by_id(&api, "yes", "shop:1").into_iter().zip(by_id(&api, "no", "a2")) {
        for token in [&till, &wide] {
            assert_eq!(dry_run(token, &path, &body), "200", "{path} {body}");
            assert!(!denial(token, &other, &body).contains("a2"), "{other} names the payee");
        }
    }
    assert_eq!(dry_run(&till, "holds/no-held/void", &json!({})), "200", "a void pays nobody");
    denial(&ada, "requests/no-paid/reverse", &json!({}));
    denial(&wide, "transfers", &json!({ "from": "a0", "to": "a2", "amount": "1", "force": true }));

    let teller = api.add_token("teller --role cash --account a* --payee world --allow partial-prefixes");
    let top_up = api.add_token("top-up --role cash --account a* --payee a0 --allow partial-prefixes");
    let euros = api.add_token("euros --role cash --account a* --payee world:EUR --allow partial-prefixes");
    for (token, wanted) in
        [(&teller, ["200", "200", DENIED]), (&top_up, [DENIED, DENIED, "200"]), (&euros, ["200", DENIED, DENIED])]
    {
        let cash = |(path, account): (&str, &str)| dry_run(token, path, &json!({ "account": account, "amount": "1" }));
        assert_eq!([("debits", "a0"), ("debits", "a1"), ("credits", "a0")].map(cash), wanted);
    }

    let rows = ["shop:1", "a2"].map(|to| with(transfer("a0", to, "1"), "id", to));
    let batch = api.gateway.write(&ada, "/v1/transfers/batch", "-", &json!({ "transfers": rows })).unwrap().json;
    assert_eq!(batch["results"][0]["outcome"], "committed", "{batch}");
    assert_eq!(batch["results"][1]["status"], 403, "{batch}");
}
