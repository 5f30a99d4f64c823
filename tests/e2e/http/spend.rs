//! The rights and limits of a `spend` token.

use std::fs;

use raftbank_tests::cluster::Plan;
use serde_json::json;

use super::{Api, hold, op, steps, transfer, with};

impl Api {
    /// A `spend` token that may use any request id, as releases up to 0.9.0 stored it.
    pub(super) fn add_token_without_ids(&self, arguments: &str) -> String {
        let secret = self.add_token(&format!("{arguments} --ids removed:"));
        let text = fs::read_to_string(&self.gateway.tokens).unwrap();
        let edited = self.gateway.tokens.with_extension("edited");
        fs::write(&edited, text.replace("ids = \"removed:\"\n", "")).unwrap();
        fs::rename(edited, &self.gateway.tokens).unwrap();
        secret
    }
}

#[tokio::test]
async fn a_hold_binds_the_customer_and_only_its_creator_posts_it() {
    let api = Api::upgraded(Plan::new(1)).await;
    let ada = api.add_token_without_ids("ada --role spend --account a0");
    let shop = api.add_token_without_ids("shop --role spend --account a1");
    let end = |token: &str, hold: &str, how: &str| {
        let single = |query| api.outcome(token, &format!("/v1/holds/{hold}/{how}{query}"), "end", &json!({}));
        let step = steps([op(how, json!({ "hold": hold }))]);
        let tried = single("?dry_run=true");
        assert_eq!(api.outcome(token, "/v1/transactions?dry_run=true", "end", &step), tried, "{how} {hold}");
        if tried != "200" {
            assert_eq!(single(""), tried);
        }
        tried
    };
    let mut four_eyes = hold("a0", "a1", "100");
    four_eyes["four_eyes"] = json!(true);
    api.commit("/v1/holds", "card", &hold("a0", "a1", "100"));
    assert_eq!(api.outcome(&ada, "/v1/holds", "own", &hold("a0", "a1", "100")), "201");
    assert_eq!(api.outcome(&ada, "/v1/holds", "payout", &four_eyes), "201");
    let placed = steps([op("hold", with(hold("a0", "a1", "5"), "id", "step"))]);
    assert_eq!(api.outcome(&ada, "/v1/transactions", "placing", &placed), "201");
    // Retrying another token's request does not transfer its ownership.
    assert_eq!(api.outcome(&ada, "/v1/holds", "card", &hold("a0", "a1", "100")), "200");
    const NO: &str = "403 not_permitted";
    for (token, hold, post, void) in [
        (&ada, "card", NO, NO),
        (&ada, "own", "200", "200"),
        (&ada, "step", "200", "200"),
        (&ada, "payout", NO, "200"),
        (&shop, "card", NO, "200"),
        (&shop, "payout", NO, "200"),
    ] {
        assert_eq!([end(token, hold, "post"), end(token, hold, "void")], [post, void], "{hold}");
    }
    let shadowed =
        steps([op("hold", with(hold("a0", "a1", "1"), "id", "card")), op("void", json!({ "hold": "card" }))]);
    assert_eq!(api.outcome(&ada, "/v1/transactions", "shadow", &shadowed), "422 hold_id_taken");

    api.gateway.token(&["revoke", "ada"]).unwrap();
    let successor = api.add_token_without_ids("ada --role spend --account a0");
    assert_eq!(["own", "payout"].map(|hold| end(&successor, hold, "void")), [NO, NO], "a name is not inherited");
    let till = api.add_token("till --role pay --account a0");
    assert_eq!([end(&till, "card", "post"), end(&till, "card", "void")], ["200", "200"], "pay keeps its rights");
}

#[tokio::test]
async fn spend_token_pays_within_limits_and_cannot_backdate_or_open_accounts() {
    let api = Api::upgraded(Plan { assets: &["EUR", "USD"], ..Plan::new(1) }).await;
    let ada = api.add_token_without_ids(
        "ada --role spend --account a0 --account a1 --account ada:* --up-to 50:EUR --up-to 5:USD",
    );
    api.commit("/v1/transfers", "in", &transfer("a2", "a0", "100"));
    api.commit("/v1/transactions", "mixed", &steps([op("transfer", transfer("a2", "a0", "9"))]));
    let dated = |body| with(body, "date", "2020-01-01");
    for (at, (path, body, wanted)) in [
        ("/v1/transfers", transfer("a0", "a2", "50"), "201"),
        ("/v1/transfers", transfer("a1", "a3", "5"), "201"),
        ("/v1/transfers", transfer("a1", "a3", "5.01"), "403 above_limit"),
        ("/v1/transfers", transfer("a2", "a0", "1"), "403 account_not_permitted"),
        ("/v1/requests/in/reverse", json!({ "amount": "10" }), "201"),
        ("/v1/requests/mixed/reverse", json!({ "step": 0 }), "201"),
        ("/v1/requests/0/reverse", json!({}), "403 account_not_permitted"),
        ("/v1/transfers", dated(transfer("a0", "a2", "1")), "403 not_permitted"),
        ("/v1/requests/in/reverse", dated(json!({ "amount": "1" })), "403 not_permitted"),
        ("/v1/transactions", dated(steps([op("transfer", transfer("a0", "a2", "1"))])), "403 not_permitted"),
        ("/v1/accounts", json!({ "account": "ada:new", "asset": "EUR" }), "403 not_permitted"),
        ("/v1/debits", json!({ "account": "a0", "amount": "1" }), "403 not_permitted"),
    ]
    .into_iter()
    .enumerate()
    {
        assert_eq!(api.outcome(&ada, path, &at.to_string(), &body), wanted, "{path} {body}");
    }
    let batch = json!({ "transfers": [with(dated(transfer("a0", "a2", "1")), "id", "row")] });
    assert_eq!(api.gateway.write(&ada, "/v1/transfers/batch", "-", &batch).unwrap().json["results"][0]["status"], 403);

    let refund = steps([op("reverse", json!({ "request": "in" }))]);
    for (path, body) in [("/v1/requests/in/reverse", json!({})), ("/v1/transactions", refund)] {
        let response = api.gateway.write(&ada, path, "large", &body).unwrap();
        assert_eq!(response.code(), "above_limit", "{}", response.text);
        assert!(!response.text.contains("hold"), "{}", response.text);
    }
}
