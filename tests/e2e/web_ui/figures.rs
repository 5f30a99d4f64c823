//! Every interface shows the same figures, and no page misleads about them.

use serde_json::json;

use super::{Market, between};

#[tokio::test]
async fn refunded_sale_has_one_amount_in_every_interface() {
    let market = Market::start().await;
    market.write("requests/capture-17/reverse", "fee-back", json!({ "amount": "20", "step": 1 }));
    let fee_only = market.cluster.ctl(0).json(&["show", "capture-17"]).unwrap();
    assert_eq!(fee_only["payment"]["amounts"][0]["refunded"], "0.00");
    market
        .get("/request?id=capture-17")
        .has(&["Partly refunded", "Refunded 20.00 EUR to seller. Not refunded: 1,200.00 EUR from buyer"]);

    market.write("requests/capture-17/reverse", "back", json!({}));
    let ctl = market.cluster.ctl(0);
    let by_http = market.gateway.ask(&market.admin, "GET /v1/requests/capture-17", &[], None).unwrap().json;
    let amounts = json!([{ "asset": "EUR", "amount": "1200.00", "refunded": "1200.00" }]);
    let refunded_to = json!([
        { "account": "buyer", "asset": "EUR", "amount": "1200.00" },
        { "account": "seller", "asset": "EUR", "amount": "120.00" },
    ]);
    for body in [by_http, ctl.json(&["show", "capture-17"]).unwrap()] {
        assert_eq!(body["payment"], json!({ "state": "refunded", "amounts": amounts, "refunded_to": refunded_to }));
        assert_eq!(body["returned_amount"], "1320.00", "a released field keeps its meaning");
    }
    let shown = ctl.text(&["show", "capture-17"]).unwrap();
    assert!(shown.contains("Refunded 1200.00 EUR to buyer and 120.00 EUR to seller."), "{shown}");
    assert!(!shown.contains("1300.00"), "{shown}");
    market.get("/request?id=capture-17").has(&["Refunded 1,200.00 EUR to buyer and"]).lacks(&["1,320.00"]);

    let token = market.token("fees", "--role read --account fees");
    let narrow = market.gateway.ask(&token, "GET /v1/requests/capture-17", &[], None).unwrap().json;
    assert_eq!(narrow["payment"]["amounts"], json!([{ "asset": "EUR", "amount": "120.00", "refunded": "120.00" }]));
    assert_eq!(narrow["payment"]["refunded_to"], json!([refunded_to[1]]), "it learns nothing about the buyer");

    std::fs::write(ctl.file("legs.csv"), "world:EUR,fees,1.00\nworld:EUR,fees,2.00\n").unwrap();
    ctl.text(&["linked", "legs.csv", "--id", "legs"]).unwrap();
    ctl.text(&["refund", "legs", "--id", "legs-back"]).unwrap();
    let shown = ctl.text(&["show", "legs"]).unwrap();
    assert!(shown.contains(" all by legs-back"), "{shown}");
}

#[tokio::test]
async fn hold_is_found_once_and_its_refund_is_a_share_of_what_was_captured() {
    let market = Market::start().await;
    let found = market.get("/search?q=Walnut");
    assert_eq!(found.text().matches("1,200.00").count(), 1, "{}", found.text());

    market.hold("stay", "500", false);
    market.write("holds/stay/post", "night-1", json!({ "amount": "100", "final": false }));
    market.write("requests/night-1/reverse", "back", json!({ "amount": "40" }));
    market.get("/request?id=stay").has(&["40.00 EUR of the captured 100.00 EUR was refunded"]);
}

#[tokio::test]
async fn void_after_a_partial_capture_is_no_payment() {
    let market = Market::start().await;
    market.hold("stay", "500", false);
    market.write("holds/stay/post", "night-1", json!({ "amount": "100", "final": false }));
    market.write("requests/stay/reverse", "back", json!({ "amount": "40" }));
    let ctl = market.cluster.ctl(0);
    let voided = ctl.text(&["void", "stay", "--id", "left"]).unwrap();
    assert!(voided.contains("released 400.00 EUR that buyer had on hold for seller"), "{voided}");
    assert!(ctl.text(&["show", "left"]).unwrap().contains("refunds  of its hold's captures"));
    ctl.fails(3, &["capture", "stay", "--id", "late"]).unwrap();

    for id in ["left", "late"] {
        let page = market.get(&format!("/request?id={id}"));
        page.lacks(&["40.00 EUR refunded"]);
        assert!(!page.html.contains("/refund?"), "{id}");
        market.get(&format!("/refund?id=form&payment={id}")).has(&["has moved nothing that can be refunded"]);
    }
    market.get("/request?id=left").has(&["shows 400.00 EUR no longer held for seller"]);
    market.get("/account?name=buyer").has(&["500.00 held at first", "100.00 captured"]);
}

#[tokio::test]
async fn declined_request_without_an_amount_says_whose_amount_it_shows() {
    const CAVEAT: &str = "is shown with the hold's original amount";
    let market = Market::start().await;
    market.hold("stay", "500", false);
    market.write("holds/stay/post", "night-1", json!({ "amount": "100", "final": false }));
    market.write("holds/stay/post", "rest", json!({}));
    let ctl = market.cluster.ctl(0);
    ctl.fails(3, &["capture", "stay", "--id", "again"]).unwrap();
    ctl.fails(3, &["capture", "stay", "7", "--id", "stated"]).unwrap();

    let has_caveat = |id: &str| {
        let page = market.get(&format!("/request?id={id}"));
        [page.html.contains(CAVEAT), ctl.text(&["show", id]).unwrap().contains(CAVEAT)]
    };
    assert_eq!(["again", "stated", "rest"].map(has_caveat), [[true; 2], [false; 2], [false; 2]]);
}

#[tokio::test]
async fn declined_refund_of_a_hold_or_a_draw_explains_its_amount() {
    let market = Market::start().await;
    market.hold("stay", "500", false);
    market.write("holds/stay/post", "night-1", json!({ "amount": "100", "final": false }));
    let ctl = market.cluster.ctl(0);
    ctl.text(&["draw", "fees,buyer", "seller", "130", "--id", "drawn"]).unwrap();
    ctl.text(&["freeze", "seller"]).unwrap();
    ctl.fails(3, &["refund", "stay", "--id", "of-hold"]).unwrap();
    ctl.fails(3, &["refund", "drawn", "--id", "of-draw"]).unwrap();

    market.get("/request?id=of-hold").has(&["can exceed what was captured"]);
    market.get("/request?id=of-draw").has(&["with the original amount", "the amount is for all of them"]);
    let narrow = market.gateway.token(&["add", "narrow", "--role", "read", "--account", "seller"]).unwrap();
    market.get_as(&narrow, "/request?id=of-draw").has(&["130.00 EUR"]).lacks(&["several accounts"]);
}

#[tokio::test]
async fn repeated_refusal_does_not_give_the_old_balance_as_the_current_one() {
    let market = Market::start().await;
    let ctl = market.cluster.ctl(0);
    let pay =
        || String::from_utf8(ctl.run(&["transfer", "fees", "buyer", "150", "--id", "p"]).unwrap().stderr).unwrap();
    assert!(pay().contains("fees has 120.00 EUR available"));
    ctl.text(&["deposit", "fees", "50"]).unwrap();
    let repeated = pay();
    assert!(repeated.contains("fees then had 120.00 EUR available"), "{repeated}");
}

#[tokio::test]
async fn month_end_starts_with_the_trial_balance_and_sums_by_prefix() {
    let market = Market::start().await;
    for name in ["sales:north", "sales:south", "seller2"] {
        market.write("accounts", name, json!({ "account": name }));
        market.write("transfers", &format!("to-{name}"), json!({ "from": "buyer", "to": name, "amount": "5" }));
    }
    let today = market.gateway.ask(&market.admin, "GET /v1/period", &[], None).unwrap().json["today"].clone();
    let month_end = format!("/month-end?at={}", today.as_str().unwrap());
    let page = market.get(&month_end);
    let text = page.text();
    assert!(text.find("Trial balance") < text.find("Turnover"), "{text}");
    page.has(&["sales:* EUR 0.00 10.00 0.00 10.00"]);
    assert!(!page.html.contains("<svg"), "over all accounts, money in equals money out");

    market.get(&format!("{month_end}&under=seller*")).has(&["2 accounts"]);
    market.get(&format!("{month_end}&under=seller")).has(&["seller and seller:* (1 account)"]);
    let ctl = market.cluster.ctl(0);
    let by_http = market.gateway.ask(&market.admin, "GET /v1/turnover?account=seller", &[], None).unwrap().json;
    for one in [by_http, ctl.json(&["turnover", "--account", "seller"]).unwrap()] {
        assert_eq!(
            [&one["accounts"], &one["rows"][0]["in"], &one["rows"][1]],
            [&json!(1), &json!("1200.00"), &json!(null)]
        );
    }
    assert!(ctl.text(&["turnover", "seller*"]).unwrap().starts_with("seller* (2 accounts)"));
    assert_eq!(ctl.fails(3, &["turnover", "--account", "sell"]).unwrap(), "unknown_account");

    let token = market.token("narrow", "--role read --account seller");
    let ask = |query: &str| market.gateway.ask(&token, &format!("GET /v1/turnover?{query}"), &[], None).unwrap();
    assert_eq!(ask("prefix=s*").json["accounts"], 1, "it must not count the accounts of others");
    assert_eq!([ask("account=seller2").status, ask("account=seller3").status], [403; 2]);
}

#[tokio::test]
async fn first_link_is_the_payers_and_says_what_it_shows() {
    let market = Market::start().await;
    let page = market.get("/request?id=capture-17");
    assert_eq!(between(&page.html, "Get link for ", "<"), "buyer");
    market.get(&page.link("Get link for buyer").unwrap()).has(&["capture-17 shows only the movements of buyer"]);
    market.get(&page.link("Get link for the whole request").unwrap()).has(&["capture-17 shows the whole request"]);
}

#[tokio::test]
async fn frozen_account_has_nothing_available() {
    let market = Market::start().await;
    market.write("accounts/buyer/freeze", "freeze", json!({}));
    market.get("/account?name=buyer").has(&["Available 0.00 EUR"]);
}

#[tokio::test]
async fn transaction_counts_only_the_holds_that_it_has_not_released() {
    let market = Market::start().await;
    let hold = |id: &str, amount: &str| {
        json!({ "op": "hold", "id": id, "from": "buyer", "to": "fees",
            "amount": amount, "expires_in_s": 3_600 })
    };
    market.steps("cart", json!([hold("desk", "200"), hold("lamp", "20"), hold("rug", "3")]));
    market.write("holds/desk/void", "no-desk", json!({}));
    assert_eq!(market.get("/request?id=cart").has(&["23.00 EUR Hold"]).state(), "Pending");
    market.write("holds/lamp/post", "paid", json!({}));
    assert_eq!(market.get("/request?id=cart").has(&["23.00 EUR Hold"]).state(), "Partly captured");
    market.get("/payments?state=partly_captured").has(&["23.00 EUR"]);
    market.write("holds/rug/void", "no-rug", json!({}));
    assert_eq!(market.get("/request?id=cart").has(&["20.00 EUR Hold"]).lacks(&["223.00"]).state(), "Captured");
    market.get("/payments?account=fees&max=50").has(&["20.00 EUR Captured Capture", "1 payment."]);
    let shown = market.cluster.ctl(0).json(&["show", "cart"]).unwrap()["payment"].clone();
    assert_eq!([&shown["amounts"][0]["amount"], &shown["state"]], ["20.00", "captured"]);
}
