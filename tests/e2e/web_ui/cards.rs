//! Gift cards and credits, where one transaction concerns many customers.

use raftbank_tests::gateway::Gateway;
use raftbank_tests::tap::Tap;
use serde_json::{Value, json};

use super::{Market, between};

/// The market with `card:0` to `card:3`, issued together with 25.00 each.
async fn with_cards() -> Market {
    let market = Market::start().await;
    let issue = |card: String| {
        [
            json!({ "op": "open", "account": card }),
            json!({ "op": "transfer", "from": "buyer", "to": card, "amount": "25" }),
        ]
    };
    market.steps("issue", cards().flat_map(issue).collect::<Value>());
    market
}

fn cards() -> impl Iterator<Item = String> {
    (0..4).map(|number| format!("card:{number}"))
}

#[tokio::test]
async fn payments_of_an_account_or_a_prefix_show_only_their_own_money() {
    let market = with_cards().await;
    market.get("/payments?account=card:2").has(&["25.00 EUR", "card:2"]).lacks(&["100.00", "card:0"]);
    market.get("/payments?account=card:2&max=30").has(&["25.00 EUR"]);
    market.get("/payments?account=card:2&min=30").has(&["No payment matches"]);
    market.get("/payments?account=card:*").has(&["100.00 EUR", "1 payment."]);
    let holder = market.token("holder", "--role read --account card:1");
    market.get_as(&holder, "/payments?account=card:*").has(&["25.00 EUR"]).lacks(&["100.00"]);
    market.get_as(&holder, "/payments?account=sel*").has(&["No payment matches"]);

    let till = market.token("till", "--role pay");
    let redeem = json!({ "from": "card:1", "to": "seller", "amount": "7" });
    market.gateway.write(&till, "/v1/transfers", "redeemed", &redeem).unwrap();
    for token in [&market.admin, &holder] {
        market.get_as(token, "/payments?by=till").has(&["7.00 EUR", "1 payment."]);
    }
    assert_eq!(market.get("/payments?account=a+b*").status, 400);
}

#[tokio::test]
async fn list_of_accounts_has_the_total_of_all_its_pages() {
    let market = with_cards().await;
    market.get("/accounts?find=card:").has(&["Total of 4 accounts 100.00 EUR"]);
    market.get("/accounts?find=card:&after=card:2").has(&["Total of 4 accounts 100.00 EUR"]).lacks(&["card:1"]);
    let holder = market.token("holder", "--role read --account card:1 --account card:3");
    market.get_as(&holder, "/accounts?after=card:2").has(&["Total of 2 accounts 50.00 EUR"]);
}

#[tokio::test]
async fn statement_does_not_blame_a_bystander() {
    let market = with_cards().await;
    market.write("accounts/card:3/freeze", "freeze", json!({}));
    let expire = |card| json!({ "op": "transfer", "from": card, "to": "fees", "amount": "25" });
    market.steps("declined-expiry", cards().map(expire).collect::<Value>());
    market.get("/account?name=card:0").has(&["another step failed: the payer's account is frozen: card:3"]);
    market.get("/account?name=card:3").has(&["frozen: card:3"]).lacks(&["another step"]);
    let holder = market.token("holder", "--role read --account card:0");
    market.get_as(&holder, "/account?name=card:0").has(&["another step failed", "not about your"]).lacks(&["card:3"]);

    let legs = [("card:0", "1"), ("card:1", "99")]
        .map(|(from, amount)| json!({ "from": from, "to": "fees", "amount": amount }));
    market.write("transfers/linked", "declined-legs", json!({ "transfers": legs }));
    market.get("/account?name=card:0").has(&["one of its transfers failed: insufficient funds"]);
}

#[tokio::test]
async fn reservation_and_its_capture_are_one_payment_from_one_read() {
    let mut market = with_cards().await;
    let place = |card| json!({ "op": "hold", "id": format!("h-{card}"), "from": card, "to": "seller", "amount": "5", "expires_in_s": 600, "memo": "One call" });
    let steps: Value = cards().map(place).collect();
    market.write("transactions", "reserve", json!({ "steps": steps, "metadata": { "call": "CALL-7" } }));
    market.steps("settle", cards().map(|card| json!({ "op": "post", "hold": format!("h-{card}") })).collect::<Value>());
    market.steps("back", json!([{ "op": "reverse", "request": "settle", "step": 1 }]));

    let tap = Tap::start(&market.cluster.socket(0)).unwrap();
    market.gateway = Gateway::start_at(&market.cluster, std::slice::from_ref(&tap.socket)).await.unwrap();
    market.admin = market.token("support", "--role pay");
    market.get("/request?id=settle");
    tap.take();
    let page = market.get("/request?id=settle");
    let mut reads = tap.take();
    reads.retain(|name| !["Status", "Settings", "Checkpoint", "Voters"].contains(&name.as_str()));
    assert_eq!(reads, ["Height", "Payment"], "the first confirms that the node is current");
    page.has(&["Held reserve", "Captured settle", "Refund back", "UTC"]).lacks(&["Transaction"]);
    assert_eq!(page.text().matches("CALL-7").count(), 1);
    let heading = between(&page.html, "<h1", "</h1>");
    assert!(heading.contains("20.00 EUR"), "{heading}");
    assert!(heading.contains("One call"), "{heading}");
    assert!(!heading.contains("settle"), "{heading}");
}

#[tokio::test]
async fn refund_of_an_exchange_has_a_clause_for_each_currency() {
    let market = Market::start().await;
    market.cluster.ctl(0).text(&["asset", "add", "USD", "--decimals", "2"]).unwrap();
    let exchange = json!([
        { "op": "open", "account": "desk", "asset": "USD", "overdraft": "unlimited" },
        { "op": "open", "account": "dollars", "asset": "USD" },
        { "op": "transfer", "from": "buyer", "to": "seller", "amount": "50" },
        { "op": "transfer", "from": "desk", "to": "dollars", "amount": "53.71" },
    ]);
    market.steps("exchange", exchange);
    market.steps("back", json!([{ "op": "reverse", "request": "exchange", "step": 2 }]));
    market.get("/request?id=exchange").has(&["Refunded 50.00 EUR to buyer. Not refunded: 53.71 USD from desk"]);
}

#[tokio::test]
async fn month_end_has_the_turnover_with_its_chart_and_its_file() {
    let market = Market::start().await;
    market.write("transfers", "sale", json!({ "from": "buyer", "to": "seller", "amount": "40", "date": "2020-02-03" }));
    let page = market.get("/month-end?at=2020-02-29&under=buyer");
    page.has(&["Turnover from 2020-02-01 through 2020-02-29", "buyer EUR 5,000.00 0.00 40.00 4,960.00"]);
    assert_eq!(page.html.matches("<rect").count(), 1);
    let page = market.get("/month-end?from=2019-01-01&at=2020-02-29&under=buyer&group=counterpart");
    page.has(&["2020-01: 5,000.00 EUR in", "2020-02: 40.00 EUR out", "seller EUR 0.00 40.00"]);
    let query = between(&page.html, "href=\"/turnover.csv", "\"").replace("&amp;", "&");
    let file = market.get(&format!("/turnover.csv{query}")).html;
    assert_eq!(file.lines().skip(1).collect::<Vec<_>>(), ["seller,EUR,0.00,40.00", "world:EUR,EUR,5000.00,0.00"]);
}

#[tokio::test]
async fn mistyped_address_gets_a_page_and_a_program_gets_json() {
    let market = Market::start().await;
    let page = market.get("/customers");
    assert_eq!(page.status, 404);
    assert!(page.html.contains("<nav"));
    assert!(page.head.contains("content-security-policy"));
    page.has(&["There is no page at this address"]);
    assert!(!market.get_as("expired", "/customers").html.contains("<nav"));
    assert!(market.get("/v1/customers").html.contains("\"not_found\""));
    assert_eq!(market.gateway.ask(&market.admin, "GET /customers", &[], None).unwrap().code(), "not_found");
}
