//! Transactions: outcomes, refunds of their steps, and rights that no arrangement of steps gets around.

use raftbank_client::{account, request, request_id};
use raftbank_ledger::Operation;
use raftbank_tests::cluster::{PATIENCE, Plan};
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer, with};

const PATH: &str = "/v1/transactions";

fn pay(from: &str, to: &str, amount: &str) -> Value {
    op("transfer", transfer(from, to, amount))
}

fn reserve(id: &str, from: &str, amount: &str, four_eyes: bool) -> Value {
    let mut step = op("hold", with(hold(from, "a1", amount), "id", id));
    step["four_eyes"] = json!(four_eyes);
    step
}

fn post(hold: &str) -> Value {
    json!({ "op": "post", "hold": hold })
}

fn refund(request: &str) -> Value {
    json!({ "op": "reverse", "request": request })
}

#[tokio::test]
async fn a_capture_with_a_fee_is_atomic_and_refundable_up_to_its_amount() {
    let api = Api::upgraded(Plan { balance: 1_000, ..Plan::new(1) }).await;
    api.commit("/v1/holds", "order", &hold("a0", "a1", "100"));
    let refused = api.post(PATH, "greedy", &steps([post("order"), pay("a1", "a2", "5000")]));
    assert_eq!(blame(&refused), (422, "insufficient_funds", json!(1), json!("a1")));
    assert_eq!(api.get("/v1/accounts/a0").json["held"], "100");

    let mut capture = steps([post("order"), pay("a1", "a2", "10")]);
    capture["metadata"] = json!({ "order": "17" });
    let done = api.commit(PATH, "capture", &capture);
    assert_eq!(done["balances"], json!({ "a0": "900", "a1": "1090", "a2": "1010" }));
    assert_eq!(done["effects"], json!([{ "step": 0, "part": 0, "from": "a0", "to": "a1", "amount": "100" }]));
    let again = api.post(PATH, "capture", &capture);
    assert_eq!((again.status, &again.json["effects"]), (200, &done["effects"]));
    capture["metadata"]["order"] = json!("18");
    assert_eq!(api.post(PATH, "capture", &capture).status, 409);

    let path = "/v1/requests/capture/reverse";
    assert_eq!(api.post(path, "vague", &json!({ "amount": "4" })).code(), "bad_amount");
    api.commit(path, "fee-back", &json!({ "step": 1, "amount": "4" }));
    api.commit("/v1/requests/order/reverse", "part-back", &json!({ "amount": "40" }));
    let excess = api.post(path, "excess", &json!({ "step": 0, "amount": "61" }));
    assert_eq!((excess.status, excess.code(), &excess.json["step"]), (422, "exceeds_original", &Value::Null));
    let rest = api.commit(path, "rest", &json!({}));
    assert_eq!(rest["balances"], json!({ "a0": "1000", "a1": "1000", "a2": "1000" }));
    assert_eq!(api.post(path, "rest", &json!({})).status, 200);
    assert_eq!(api.post(path, "more", &json!({})).code(), "exceeds_original");

    api.commit("/v1/transfers/linked", "split", &linked(&[("a0", "a1", "30"), ("a1", "a2", "3")]));
    api.commit("/v1/requests/split/reverse", "leg-back", &json!({ "step": 0, "amount": "10" }));
    let rest = api.commit("/v1/requests/split/reverse", "split-back", &json!({}));
    assert_eq!(rest["balances"], json!({ "a0": "1000", "a1": "1000", "a2": "1000" }));
}

fn blame(response: &raftbank_tests::gateway::Answer) -> (u16, &str, Value, Value) {
    (response.status, response.code(), response.json["step"].clone(), response.json["account"].clone())
}

#[tokio::test]
async fn a_malformed_step_is_named_and_leaves_the_key_unused() {
    let api = Api::upgraded(Plan { assets: &["EUR", "USD"], ..Plan::new(1) }).await;
    let good = || pay("a0", "a2", "1");
    for (bad, status, code) in [
        (pay("a0", "a2", "0.001"), 400, "bad_amount"),
        (pay("a 0", "a2", "1"), 400, "bad_name"),
        (with(good(), "asset", "USD"), 400, "wrong_asset"),
        (with(good(), "memo", &"x".repeat(257)), 400, "bad_argument"),
        (post("nothing"), 404, "unknown_pending"),
        (refund("nothing"), 404, "unknown_request"),
    ] {
        let response = api.post(PATH, "key", &steps([good(), bad]));
        assert_eq!(blame(&response), (status, code, json!(1), Value::Null), "{}", response.text);
    }
    for count in [0, 129] {
        assert_eq!(api.post(PATH, "key", &steps(vec![good(); count])).code(), "bad_argument");
    }
    assert_eq!(api.post(PATH, "key", &steps([with(good(), "op", "pay")])).code(), "bad_json");
    api.commit(PATH, "key", &steps(vec![good(); 128]));
}

#[tokio::test]
async fn no_arrangement_of_steps_evades_a_tokens_restrictions() {
    let api = Api::upgraded(Plan::new(1)).await;
    let shop = api.add_token("shop --role pay --account a0 --up-to 100 --ids shop:");
    api.commit("/v1/transfers", "big", &transfer("a1", "a0", "150"));
    api.commit("/v1/transfers", "paid", &transfer("a0", "a1", "5"));
    api.commit("/v1/credits", "cash", &json!({ "account": "a0", "amount": "5" }));
    api.commit("/v1/holds", "foreign", &hold("a3", "a0", "5"));
    api.commit("/v1/holds", "own", &hold("a0", "a1", "60"));
    api.commit(PATH, "mixed", &steps([pay("a1", "a0", "5"), pay("a1", "a3", "5"), reserve("eyes", "a0", "5", true)]));
    let height = api.height();
    let sixty = || pay("a0", "a1", "60");
    for (second, code) in [
        (sixty(), "above_limit"),
        (reserve("shop:h", "a0", "60", false), "above_limit"),
        (post("own"), "above_limit"),
        (with(refund("big"), "amount", "60"), "above_limit"),
        (refund("big"), "above_limit"),
        (pay("a1", "a0", "1"), "account_not_permitted"),
        (reserve("shop:h", "a1", "1", true), "account_not_permitted"),
        (post("foreign"), "account_not_permitted"),
        (with(post("foreign"), "asset", "EUR"), "account_not_permitted"),
        (json!({ "op": "void", "hold": "foreign" }), "account_not_permitted"),
        (refund("paid"), "account_not_permitted"),
        (refund("mixed"), "account_not_permitted"),
        (pay("world", "a0", "1"), "not_permitted"),
        (pay("a0", "world", "1"), "not_permitted"),
        (refund("cash"), "not_permitted"),
        (post("eyes"), "not_permitted"),
        (reserve("h", "a0", "1", false), "id_not_permitted"),
    ] {
        for path in [PATH, "/v1/transactions?dry_run=true"] {
            let response = api.gateway.write(&shop, path, "shop:1", &steps([sixty(), second.clone()])).unwrap();
            assert_eq!(blame(&response), (403, code, json!(1), Value::Null), "{second}: {}", response.text);
            assert!(!response.text.contains("a3"), "{}", response.text);
        }
    }
    let send = |path: &str, id: &str, body: Value| api.gateway.write(&shop, path, id, &body).unwrap();
    assert_eq!(send(PATH, "shop:1", steps([reserve("shop:h", "a0", "500", true), post("shop:h")])).status, 403);
    assert_eq!(send("/v1/requests/mixed/reverse", "shop:1", json!({ "step": 1 })).status, 403);
    assert_eq!(api.post(PATH, "other", &steps([reserve("shop:h", "a0", "1", false)])).code(), "id_not_permitted");
    assert_eq!(api.height(), height);

    assert_eq!(send("/v1/requests/mixed/reverse", "shop:1", json!({ "step": 0 })).status, 201);
    let done = send(PATH, "shop:2", steps([reserve("shop:h", "a0", "100", false), post("shop:h")]));
    assert_eq!((done.status, done.json["balances"].as_object().unwrap().len()), (201, 1), "{}", done.text);
    assert_eq!(send(PATH, "shop:3", steps([reserve("shop:payout", "a0", "500", true), sixty()])).status, 201);
    assert_eq!(send(PATH, "shop:4", steps([with(refund("big"), "amount", "60")])).status, 201);
    assert_eq!(send(PATH, "shop:5", steps([refund("big")])).status, 201, "the remaining 90 are within the limit");

    let [junior, senior] =
        ["junior --role approve --up-to 499", "senior --role approve"].map(|arguments| api.add_token(arguments));
    let approve =
        |token: &str| api.gateway.write(token, PATH, "approval", &steps([post("shop:payout")])).unwrap().status;
    assert_eq!([approve(&junior), approve(&senior)], [403, 201]);
}

#[tokio::test]
async fn a_refusal_hides_a_foreign_account_that_the_step_does_not_name() {
    let api = Api::upgraded(Plan::new(1)).await;
    let shop = api.add_token("shop --role pay --account a0");
    api.commit("/v1/accounts", "open", &json!({ "account": "hidden" }));
    api.commit("/v1/holds", "order", &hold("a0", "hidden", "5"));
    // The gateway would not close an account that a hold pays.
    let close = Operation::Close { account: account("hidden").unwrap() };
    api.cluster
        .node(0)
        .within(PATIENCE)
        .write(&request(request_id("close").unwrap(), None, close).unwrap())
        .await
        .unwrap();
    for path in ["/v1/transactions?dry_run=true", PATH] {
        let response = api.gateway.write(&shop, path, "by-id", &steps([post("order")])).unwrap();
        assert_eq!(blame(&response), (422, "account_closed", json!(0), Value::Null));
        assert!(!response.text.contains("hidden"), "{}", response.text);
        let response = api.gateway.write(&shop, path, "by-name", &steps([pay("a0", "hidden", "1")])).unwrap();
        assert_eq!(blame(&response), (422, "account_closed", json!(0), json!("hidden")));
    }
}
