//! Opening an account, capturing a part of a hold, and cancelling one's own request for approval.

use super::Market;

#[tokio::test]
async fn operator_opens_an_account_after_a_review() {
    let market = Market::start().await;
    assert_eq!(market.get("/accounts").link("Open an account").as_deref(), Some("/open"));
    let review = market.get("/open/review?id=o1&account=shop:7&asset=EUR&overdraft=50");
    review.has(&["shop:7", "Overdraft limit 50.00"]);
    assert!(market.balance("shop:7").is_null(), "a review opens nothing");
    for _ in 0..2 {
        market.confirm(&market.admin, &review, "/open", "").has(&["shop:7"]);
    }
    assert_eq!(market.cluster.ctl(0).json(&["balance", "shop:7"]).unwrap()["overdraft"], "50.00");
    market.get("/open/review?id=o2&account=shop:7&asset=EUR").has(&["already exists"]);

    let reader = market.token("reader", "--role read");
    assert_eq!(market.get_as(&reader, "/open/review?id=o3&account=shop:8&asset=EUR").status, 403);
}

#[tokio::test]
async fn part_of_a_hold_is_captured_once_after_a_review() {
    let market = Market::start().await;
    market.hold("stay", "500", false);
    let review = market.get("/capture/review?hold=stay&amount=120&keep=true");
    review.has(&["120.00 EUR", "Stays on hold 380.00 EUR"]);
    let stale = market.get("/capture/review?hold=stay&amount=120&keep=true");
    for page in [&review, &review, &stale] {
        market.confirm(&market.admin, page, "/capture", "");
    }
    assert_eq!(market.balance("buyer"), "3680.00");
    market.get("/capture/review?hold=stay&amount=381").has(&["up to 380.00 EUR"]).lacks(&["Confirm"]);

    let review = market.get("/capture/review?hold=stay&amount=80");
    review.has(&["Released 300.00 EUR"]);
    market.confirm(&market.admin, &review, "/capture", "");
    assert_eq!(market.balance("buyer"), "3600.00");
    assert_eq!(market.get("/request?id=stay").state(), "Captured");
}

#[tokio::test]
async fn capture_is_known_to_a_gateway_that_has_not_seen_it() {
    let mut market = Market::start().await;
    market.hold("stay", "100", false);
    let url = market.send(&market.admin, "GET /capture/review?hold=stay&amount=70&keep=true", "").location;
    let review = market.get(&url);
    market.confirm(&market.admin, &review, "/capture", "").has(&["Done: Partial capture"]);
    market.gateway.restart_with(&[]).await.unwrap();
    market.get(&url).has(&["already been submitted", "70.00 EUR"]).lacks(&["Confirm"]);
    market.confirm(&market.admin, &review, "/capture", "").has(&["Already done: Partial capture"]);
    assert_eq!(market.balance("buyer"), "3730.00");
}

#[tokio::test]
async fn approval_covers_the_whole_hold() {
    let market = Market::start().await;
    market.hold("large", "900", true);
    let approver = market.token("second", "--role approve");
    market.get_as(&approver, "/capture/review?hold=large&amount=1").has(&["covers the whole"]).lacks(&["Confirm"]);
    let review = market.get_as(&approver, "/capture/review?hold=large");
    market.confirm(&approver, &review, "/capture", "reviewed=1").has(&["covers the whole"]);
    assert_eq!(market.get("/request?id=large").state(), "Awaiting approval");
}

#[tokio::test]
async fn requester_confirms_before_a_request_is_cancelled() {
    let market = Market::start().await;
    market.hold("large", "900", true);
    market.get("/request?id=large").has(&["Cancel request"]).lacks(&["Withdraw"]);
    let question = market.get("/void?hold=large");
    assert_eq!(market.get("/request?id=large").state(), "Awaiting approval");
    market.confirm(&market.admin, &question, "/void", "");
    assert_eq!(market.get("/request?id=large").state(), "Voided");
}
