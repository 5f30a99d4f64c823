//! A customer gets the receipt of their own part of a request.

use raftbank_proofs::MovementReceipt;
use raftbank_tests::cluster::Plan;
use serde_json::json;

use super::{Api, hold, op, steps, transfer, with};

#[tokio::test]
async fn a_customer_proves_a_purchase_and_its_refund_without_the_fee() {
    let api = Api::upgraded(Plan { assets: &["EUR"], ..Plan::new(1) }).await;
    let ada = api.add_token("ada --role spend --account a0 --account a2 --ids ada:");
    api.commit("/v1/accounts", "open", &json!({ "account": "secret:fees" }));
    let pay = |from: &str, amount: &str| op("transfer", transfer(from, "a1", amount));
    let fee = || op("transfer", with(transfer("a1", "secret:fees", "0.77"), "memo", "secret rate"));
    api.commit("/v1/transactions", "old", &steps([pay("a0", "30"), fee()]));
    api.cluster.ctl(0).json(&["upgrade", "finalize"]).unwrap();
    api.commit("/v1/transactions", "order", &steps([pay("a0", "30"), fee()]));
    api.commit("/v1/transactions", "back", &steps([op("reverse", json!({ "request": "order" }))]));
    api.commit("/v1/transactions", "split", &steps([pay("a0", "1"), pay("a2", "2"), fee()]));
    api.commit("/v1/transactions", "foreign", &steps([pay("a3", "1"), fee()]));
    assert_eq!(api.post("/v1/transactions", "declined", &steps([pay("a0", "99999999"), fee()])).status, 422);
    api.commit("/v1/holds", "bike", &hold("a0", "a1", "5"));
    api.commit("/v1/holds/bike/post", "captured", &json!({}));

    let get = |id: &str, query: &str| {
        let response = api.get_as(&ada, &format!("/v1/requests/{id}/receipt{query}"));
        assert!(!response.text.contains("secret"), "{}", response.text);
        assert!(!response.text.contains("0.77"), "{}", response.text);
        response
    };
    for (id, query, account, moved) in [
        ("order", "", Some("a0"), ("a0", "a1", 3_000)),
        ("order", "?account=a0", Some("a0"), ("a0", "a1", 3_000)),
        ("back", "", Some("a0"), ("a1", "a0", 3_000)),
        ("split", "?account=a2", Some("a2"), ("a2", "a1", 200)),
        ("captured", "", None, ("a0", "a1", 500)),
    ] {
        let response = get(id, query);
        let receipt = MovementReceipt::parse(response.json["receipt"].as_str().expect(&response.text)).unwrap();
        receipt.check(None).unwrap();
        assert_eq!(receipt.leaf.account().map(ToString::to_string).as_deref(), account);
        let legs = receipt.leaf.movements.iter().map(|movement| &movement.leg);
        assert_eq!(
            legs.map(|leg| (leg.from.as_str(), leg.to.as_str(), leg.amount.amount.get())).collect::<Vec<_>>(),
            [moved]
        );
    }
    for (id, query, status, code) in [
        ("bike", "?account=a0", 200, ""),
        ("bike", "?account=a2", 404, "no_movements"),
        ("order", "?account=a2", 404, "no_movements"),
        ("order", "?account=a1", 403, "account_not_permitted"),
        ("order", "?account=nobody", 403, "account_not_permitted"),
        ("order", "?account=", 400, "bad_request"),
        ("order", "?account=a0&account=a2", 400, "bad_request"),
        ("foreign", "?account=a0", 403, "id_not_permitted"),
        ("unused", "?account=a0", 403, "id_not_permitted"),
        ("declined", "", 403, "not_permitted"),
        ("declined", "?account=a0", 404, "no_movements"),
        ("old", "", 403, "not_permitted"),
        ("old", "?account=a0", 422, "upgrade_required"),
        ("split", "", 403, "not_permitted"),
    ] {
        let response = get(id, query);
        assert_eq!((response.status, response.code()), (status, code), "{id}{query}: {}", response.text);
    }
    assert!(get("split", "").text.contains("?account=NAME, with one of a0, a2\""));
    let shows_fee = |query: &str| api.get(&format!("/v1/requests/order/receipt{query}")).text.contains("secret");
    assert_eq!(["", "?account=a1", "?account=a0"].map(shows_fee), [true, true, false]);
}
