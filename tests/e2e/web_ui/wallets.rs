//! Draws, holds that are adjusted or captured in parts, forced payments and opened accounts on the pages.

use serde_json::{Value, json};

use super::Market;

fn fee(amount: &str) -> Value {
    json!({ "op": "transfer", "from": "seller", "to": "fees", "amount": amount, "memo": "Commission" })
}

#[tokio::test]
async fn pages_explain_each_step_to_those_whom_it_concerns() {
    let market = Market::start().await;
    captures_in_parts(&market);
    rest_held_again(&market);
    captures_behind_many_adjustments(&market);
    refund_of_a_hold_between_captures(&market);
    draws(&market);
    draw_in_equal_shares(&market);
    forced_payment(&market);
}

fn captures_in_parts(market: &Market) {
    let part = |amount: &str| json!({ "op": "post", "hold": "stay", "amount": amount, "final": false });
    market.hold("stay", "100", false);
    market.steps("upgrade", json!([{ "op": "adjust", "hold": "stay", "amount": "150", "expires_in_s": 7_200 }]));
    market.steps("night-1", json!([part("60"), fee("6")]));
    market.get("/request?id=upgrade").has(&["Hold adjustment of stay New expiry", "150.00 EUR held afterwards"]);
    market
        .get("/request?id=night-1")
        .has(&["60.00 EUR was captured, and 90.00 EUR is still held"])
        .lacks(&["released"]);
    market.get("/holds").has(&["90.00 EUR 60.00 EUR captured"]);
    let amounts = "100.00 held at first 60.00 captured 90.00 held now";
    market.get("/account?name=buyer").has(&["Partial capture", "Hold adjustment", amounts]);
    market.get("/refund?payment=stay").has(&["Refund of night-1", "Commission Up to 6.00 EUR"]);

    market.write("holds/stay/post", "night-2", json!({ "amount": "70" }));
    let hold = market.get("/request?id=stay");
    hold.has(&["130.00 EUR was captured in 2 parts. The other 20.00 EUR was released", "Hold adjustment upgrade"]);
    let choice = market.get(&hold.link("Refund").unwrap());
    choice.has(&["Choose the capture", "Paid with it: 6.00 EUR, seller → fees", "night-2"]);
    let review = market.get("/refund/review?id=r1&payment=night-1&scope=steps&step-0=10");
    review.has(&["Not refunded 6.00 EUR, seller → fees Commission"]);
    market.confirm(&market.admin, &review, "/refund", "");
    let review = market.get("/refund/review?id=r2&payment=night-2");
    market.confirm(&market.admin, review.has(&["70.00 EUR seller → buyer"]), "/refund", "");
    market.get("/refund?payment=stay").has(&["60.00 EUR 50.00 EUR left", "70.00 EUR Refunded"]);

    let buyer = market.token("buyer", "--role spend --account buyer --ids buyer:");
    for path in ["/request?id=stay", "/request?id=night-1", "/refund?payment=stay", "/refund?payment=night-1"] {
        market.get_as(&buyer, path).has(&["night-1"]).lacks(&["fees", "Commission", "6.00 EUR"]);
    }
    let seller = market.token("seller", "--role pay --account seller");
    market.get_as(&seller, "/refund?payment=night-1").has(&["Up to 50.00 EUR", "may not refund this 6.00 EUR"]);
    let platform = market.token("platform", "--role pay --account fees");
    for path in ["/request?id=stay", "/request?id=night-1", "/refund?payment=stay", "/refund?payment=night-1"] {
        market.get_as(&platform, path).lacks(&["buyer", "night-2", "60.00", "50.00", "Walnut"]);
    }
}

fn rest_held_again(market: &Market) {
    market.hold("room", "100", false);
    let again =
        json!({ "op": "hold", "id": "rest", "from": "buyer", "to": "seller", "amount": "40", "expires_in_s": 600 });
    market.steps("first", json!([{ "op": "post", "hold": "room", "amount": "60" }, again]));
    for id in ["first", "room"] {
        let page = market.get(&format!("/request?id={id}"));
        page.has(&["60.00 EUR was captured. The other 40.00 EUR was held again as rest"]).lacks(&["released"]);
    }
    market.get("/refund/review?id=r3&payment=first&amount=5").has(&["5.00 EUR seller → buyer", "Confirm"]);
    market.get("/refund/review?id=r3&payment=first").has(&["60.00 EUR seller → buyer"]).lacks(&["later"]);
    market.write("holds/rest/post", "second", json!({}));
    market.get("/refund?payment=first").has(&["A later request captured this from hold rest"]);
    let review = market.get("/refund/review?id=r3&payment=first&scope=all");
    review.has(&["would also return money that a later request captured"]).lacks(&["--step", "Confirm refund"]);
}

fn captures_behind_many_adjustments(market: &Market) {
    market.hold("meter", "10", false);
    market.steps("early", json!([{ "op": "post", "hold": "meter", "amount": "1", "final": false }]));
    for at in 0..51 {
        market.steps(&format!("tick-{at}"), json!([{ "op": "adjust", "hold": "meter", "amount": "9" }]));
    }
    market.get("/request?id=meter").has(&["Capture Amount early", "tick-50", "may be missing"]).lacks(&["tick-0"]);
    market.get("/refund?payment=meter").has(&["Refund of early"]);
}

fn refund_of_a_hold_between_captures(market: &Market) {
    let part = |amount: &str| json!([{ "op": "post", "hold": "tour", "amount": amount, "final": false }]);
    market.hold("tour", "100", false);
    market.steps("day-1", part("30"));
    market.steps("rain", json!([{ "op": "reverse", "request": "tour" }]));
    market.steps("day-2", part("50"));
    market.get("/request?id=day-1").has(&["30.00 EUR Walnut desk tour Partial capture Refunded"]);
    market.get("/request?id=day-2").has(&["50.00 EUR Walnut desk tour Partial capture Captured"]).lacks(&["rain"]);
    market.get("/refund?payment=day-2").has(&["Up to 50.00 EUR"]);
    market.steps("goodwill", json!([{ "op": "reverse", "request": "tour", "amount": "8" }]));
    market.get("/request?id=day-2").has(&["8.00 EUR of 50.00 EUR was refunded", "goodwill"]).lacks(&["rain"]);
    market.get("/refund?payment=tour").has(&["30.00 EUR Refunded", "50.00 EUR 42.00 EUR left"]);
}

fn draws(market: &Market) {
    let open = |account: &str| json!({ "op": "open", "account": account, "asset": "EUR" });
    let bonus = json!({ "op": "transfer", "from": "fees", "to": "promo", "amount": "5" });
    market.steps("join", json!([open("promo"), open("voucher"), bonus]));
    market.get("/request?id=join").has(&["Step 0 Open account promo EUR", "Step 1 Open account voucher"]);
    market.get("/account?name=voucher").has(&["Account opened"]);
    let draw = json!({ "op": "draw", "from": ["promo", "voucher", "buyer"], "to": "seller", "amount": "32" });
    market.steps("lunch", json!([draw]));
    market.get("/request?id=lunch").has(&[
        "32.00 EUR Draw Completed",
        "Source 1 of 3 promo → seller 5.00 EUR",
        "Source 2 of 3 voucher → seller nothing taken",
        "Source 3 of 3 buyer → seller 27.00 EUR",
    ]);
    market.get("/refund?payment=lunch").has(&["seller → buyer , then promo", "Up to 32.00 EUR"]);
    let review = market.get("/refund/review?id=r4&payment=lunch&amount=28");
    market.confirm(&market.admin, review.has(&["27.00 EUR seller → buyer", "1.00 EUR seller → promo"]), "/refund", "");
    market.get("/request?id=lunch").has(&["5.00 EUR 1.00 EUR refunded", "27.00 EUR 27.00 EUR refunded"]);
    for role in ["spend", "pay"] {
        let promo = market.token(&format!("promo-{role}"), &format!("--role {role} --account promo --ids {role}:"));
        for path in ["/request?id=lunch", "/request?id=join", "/request?id=r4", "/refund?payment=lunch"] {
            market.get_as(&promo, path).lacks(&["voucher", "buyer", "32.00", "27.00", "28.00", "of 3"]);
        }
    }
    market.steps("sweep", json!([{ "op": "sweep", "from": ["voucher"], "to": "fees" }]));
    market.get("/request?id=sweep").has(&["Sweep Completed", "Nothing was available"]);
    market.get("/account?name=voucher").has(&["Sweep, nothing moved"]);
}

fn draw_in_equal_shares(market: &Market) {
    let gift = json!({ "op": "transfer", "from": "fees", "to": "voucher", "amount": "3" });
    market.steps("gift", json!([gift]));
    market.steps("halves", json!([{ "op": "draw", "from": ["voucher", "buyer"], "to": "seller", "amount": "6" }]));
    market.steps("half-back", json!([{ "op": "reverse", "request": "halves", "amount": "3" }]));
    for (account, other, state) in [("buyer", "voucher", "Refunded"), ("voucher", "buyer", "Completed")] {
        let token = market.token(&format!("{account}-reader"), &format!("--role read --account {account}"));
        market.get_as(&token, "/request?id=halves").has(&[&format!("3.00 EUR Draw {state}")]).lacks(&[other]);
        for path in ["/payments?type=draw", "/search?q=halves"] {
            market.get_as(&token, path).has(&[&format!("3.00 EUR {state}")]).lacks(&[other]);
        }
    }
}

fn forced_payment(market: &Market) {
    market.write("accounts/promo/freeze", "freeze", json!({}));
    let bank = market.token("bank", "--role pay,force");
    let penalty = json!({ "from": "promo", "to": "fees", "amount": "15", "force": true });
    assert_eq!(market.gateway.write(&bank, "/v1/transfers", "penalty", &penalty).unwrap().status, 201);
    market.get("/request?id=penalty").has(&["15.00 EUR Transfer Completed Forced", "Transfer Forced"]);
    market.get("/account?name=promo").has(&["fees Forced"]);
    for path in ["/accounts", "/search?q=promo"] {
        assert_eq!(market.get(path).has(&["promo Frozen -14.00 EUR"]).text().matches("Frozen").count(), 1, "{path}");
    }
}
