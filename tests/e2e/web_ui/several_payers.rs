//! A hold on several accounts on the pages, the list of accounts by balance, and the date of a declined payment.

use serde_json::json;

use super::Market;

#[tokio::test]
async fn hold_on_several_accounts_is_placed_captured_and_refunded() {
    let market = Market::start().await;
    market.write("accounts", "promo", json!({ "account": "promo" }));
    market.write("credits", "gift", json!({ "account": "promo", "amount": "10" }));
    let review = market.get("/pay/review?id=ride&from=promo,buyer&to=seller&amount=25&how=hold&days=1");
    review.has(&["10.00 EUR promo → seller", "15.00 EUR buyer → seller"]);
    market.confirm(&market.admin, &review, "/pay", "");
    market.get("/holds").has(&["promo", "buyer", "25.00 EUR"]);

    market.write("holds/ride/post", "paid", json!({ "amount": "12" }));
    market.get("/request?id=ride").has(&["12.00 EUR was captured", "13.00 EUR was released"]);
    let review = market.get("/refund/review?id=back&payment=paid");
    market.confirm(&market.admin, review.has(&["2.00 EUR seller → buyer", "10.00 EUR seller → promo"]), "/refund", "");
    assert_eq!(market.get("/request?id=ride").state(), "Refunded");
    assert_eq!(market.balance("promo"), "10.00");
}

#[tokio::test]
async fn accounts_are_listed_by_balance() {
    let market = Market::start().await;
    market.get("/accounts?min_balance=120&max_balance=1080.00").has(&["fees", "seller"]).lacks(&["buyer", "world"]);
    market.get("/accounts?min_balance=120.01&max_balance=1080").has(&["seller"]).lacks(&["fees"]);
    market.get("/accounts?max_balance=-1").has(&["world:EUR"]).lacks(&["seller"]);
    market.get("/accounts?max_balance=five").has(&["five"]).lacks(&["seller"]);
}

#[tokio::test]
async fn declined_payment_is_listed_on_its_value_date() {
    let market = Market::start().await;
    let order = json!({ "from": "buyer", "to": "seller", "amount": "9000", "memo": "Oak bed", "date": "2020-11-20" });
    market.write("transfers", "declined-bed", order);
    for page in ["/account?name=buyer&", "/payments?"] {
        market.get(&format!("{page}from=2020-11-01&to=2020-11-30")).has(&["Oak bed"]);
        market.get(&format!("{page}from=2020-12-01")).lacks(&["Oak bed"]);
    }
}

#[tokio::test]
async fn refund_by_the_holds_id_names_the_account_that_got_it() {
    let market = Market::start().await;
    market.write("accounts", "promo", json!({ "account": "promo" }));
    market.write("credits", "gift", json!({ "account": "promo", "amount": "5" }));
    let stay = json!({ "from": ["promo", "buyer"], "to": "seller", "amount": "10", "expires_in_s": 3_600 });
    market.write("holds", "stay", stay);
    market.write("holds/stay/post", "first", json!({ "amount": "5", "final": false }));
    market.write("holds/stay/post", "second", json!({}));
    market.write("requests/stay/reverse", "back", json!({ "amount": "5" }));
    assert_eq!(market.balance("promo"), "0.00");
    market.get("/request?id=first").has(&["was refunded to buyer"]).lacks(&["refunded to promo"]);
    market.get("/refund?payment=second").has(&["not yet repaid"]).lacks(&["seller → buyer"]);
}
