//! A browser gets every error as a page with the navigation, and in words that fit.

use serde_json::json;

use super::Market;

#[tokio::test]
async fn every_error_has_the_navigation() {
    let market = Market::start().await;
    for (what, status, says) in [
        ("GET /block?height=abc", 400, "This address is incomplete or mistyped (height:"),
        ("GET /account", 400, "All accounts"),
        ("GET /account?name=nobody", 404, "All accounts"),
        ("GET /request?id=nothing", 404, "Search for it"),
        ("GET /logout", 405, "Start page"),
        ("GET /nowhere", 404, "no page at this address"),
        ("POST /pay", 403, "was not executed"),
        ("GET /month-end?from=2020-02-01&at=2020-01-01", 400, "Accounting period"),
        ("GET /export?format=csv&from=2020-02-01&to=2020-01-01", 400, "after its end"),
        ("GET /totals?prefix=a+b", 400, "Totals now"),
        ("GET /proof?account=buyer&at=soon", 400, "As of block"),
        ("GET /capture?id=c&hold=order-17", 409, "has already been captured"),
    ] {
        let page = market.send(&market.admin, what, "");
        assert_eq!(page.has(&[says]).status, status, "{what}");
        assert!(page.html.contains("Log out"), "{what}");
    }
}

#[tokio::test]
async fn ended_session_is_explained_and_logging_out_leads_to_the_login() {
    let market = Market::start().await;
    let token = market.token("clerk", "--role pay");
    let review = market.get_as(&token, "/pay/review?from=buyer&to=seller&amount=1");
    market.gateway.token(&["revoke", "clerk"]).unwrap();
    market.confirm(&token, &review, "/pay", "").has(&["Your session has ended", "revoked", "was not executed"]);
    assert_eq!(market.send(&token, "POST /logout", "").location, "/login");
    assert_eq!(market.balance("buyer"), "3800.00");
}

#[tokio::test]
async fn confirmation_cannot_be_forged_by_a_link() {
    let market = Market::start().await;
    market.write("transfers", "declined", json!({ "from": "fees", "to": "buyer", "amount": "999" }));
    market.get("/holds?done=top-up").has(&["Done: Deposit"]);
    for id in ["declined", "nothing"] {
        market.get(&format!("/holds?done={id}")).lacks(&["Done"]);
    }
    market.get_as(&market.token("seller", "--role read --account seller"), "/holds?done=top-up").lacks(&["Done"]);
}

#[tokio::test]
async fn texts_fit_their_case() {
    let market = Market::start().await;
    market
        .get("/refund/review?payment=capture-17&scope=steps&step-0=5&step-1=0")
        .has(&["Confirm refund", "Not refunded"]);
    market.write("requests/capture-17/reverse", "all", json!({}));
    market.get("/refund?payment=capture-17").has(&["refunded in full"]).lacks(&["token"]);

    market.write("accounts/fees/freeze", "freeze", json!({}));
    market.write("accounts/fees/close", "close", json!({}));
    market.get("/account?name=fees").has(&["Closed Frozen"]).lacks(&["can come in"]);
    market.get("/open/review?account=fees").has(&["Reopen account"]);
}
