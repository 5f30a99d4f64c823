//! A confirmation moves what its review showed, or nothing.

use serde_json::json;

use super::Market;

#[tokio::test]
async fn a_change_since_the_review_leads_to_another_review() {
    let market = Market::start().await;
    approval(&market);
    refund(&market);
    refund_of_a_linked_transfer(&market);
}

fn approval(market: &Market) {
    let mut payout = json!({ "from": "buyer", "to": "seller", "amount": "500", "expires_in_s": 3_600, "memo": "Desk" });
    payout["four_eyes"] = json!(true);
    payout["metadata"] = json!({ "invoice": "INV-9" });
    market.write("holds", "payout", payout);
    let approver = market.token("second", "--role approve");
    let review = market.get_as(&approver, "/capture/review?hold=payout");
    review.has(&["500.00 EUR buyer → seller Desk", "Requested by admin", "invoice INV-9", "buyer 3,300.00 EUR"]);

    market.steps("lower", json!([{ "op": "adjust", "hold": "payout", "amount": "300" }]));
    let review = market.confirm(&approver, &review, "/capture", "");
    review.has(&["changed from 500.00 EUR to 300.00 EUR", "buyer 3,500.00 EUR", "Confirm approval"]);
    assert_eq!(market.balance("buyer"), "3800.00");
    for (name, rights) in [("small", "--role approve --up-to 100"), ("stranger", "--role approve --account fees")] {
        let page = market.get_as(&market.token(name, rights), "/capture/review?hold=payout");
        assert_eq!(page.lacks(&["Desk", "INV-9", "buyer"]).status, 403, "{rights}");
    }
    assert_eq!(market.get("/capture/review?hold=payout").lacks(&["Confirm"]).status, 403, "the requester");
    for _ in 0..2 {
        assert_eq!(market.confirm(&approver, &review, "/capture", "").state(), "Captured");
    }
    assert_eq!(market.balance("buyer"), "3500.00");

    market.hold("tab", "10", false);
    let review = market.get("/capture/review?hold=tab");
    market.steps("raise", json!([{ "op": "adjust", "hold": "tab", "amount": "90" }]));
    market.confirm(&market.admin, &review, "/capture", "").has(&["changed from 10.00 EUR to 90.00 EUR"]);
    assert_eq!(market.balance("buyer"), "3500.00");
}

fn refund(market: &Market) {
    let meanwhile = |id: &str| market.write("requests/capture-17/reverse", id, json!({ "step": 0, "amount": "100" }));
    let form = market.get("/refund?payment=capture-17");
    let seen = super::between(&form.html, "name=\"seen\" value=\"", "\"");
    let path = format!("/refund/review?id=r&payment=capture-17&scope=all&seen={seen}");
    market.get(&path).lacks(&["has changed"]);
    meanwhile("first");
    let review = market.get(&path);
    review.has(&["has changed", "1,100.00 EUR seller → buyer"]);

    meanwhile("second");
    let review = market.confirm(&market.admin, &review, "/refund", "");
    review.has(&["has changed", "120.00 EUR fees → seller", "1,000.00 EUR seller → buyer"]);
    assert_eq!(market.balance("buyer"), "3700.00");
    for _ in 0..2 {
        market.confirm(&market.admin, &review, "/refund", "").has(&["Refund r ", "1,000.00 EUR"]);
    }
    assert_eq!(market.balance("buyer"), "4700.00");
    let steps = market.gateway.ask(&market.admin, "GET /v1/requests/r", &[], None).unwrap().json["steps"].clone();
    assert_eq!([&steps[0]["amount"], &steps[1]["amount"]], ["120.00", "1000.00"], "no later change could alter them");
}

fn refund_of_a_linked_transfer(market: &Market) {
    let leg = |to: &str, amount: &str| json!({ "from": "buyer", "to": to, "amount": amount });
    for id in ["cart", "basket"] {
        market.write("transfers/linked", id, json!({ "transfers": [leg("seller", "30"), leg("fees", "3")] }));
    }
    let review = |id: &str| market.get(&format!("/refund/review?id={id}-back&payment={id}&scope=all"));
    let whole = review("cart");
    let stale = review("basket");
    for _ in 0..2 {
        market.confirm(&market.admin, &whole, "/refund", "").has(&["Refund cart-back", "30.00 EUR", "3.00 EUR"]);
    }
    market.write("requests/basket/reverse", "leg", json!({ "step": 0, "amount": "10" }));
    market.confirm(&market.admin, &stale, "/refund", "").has(&["has changed", "20.00 EUR seller → buyer"]);
    assert_eq!(market.balance("buyer"), "4677.00");
}
