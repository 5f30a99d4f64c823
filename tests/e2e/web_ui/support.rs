//! What support staff and accountants find, in the CLI, over HTTP and in the web UI.

use serde_json::json;

use super::Market;

#[tokio::test]
async fn order_is_found_by_its_total_and_its_refund_names_the_customer() {
    let market = Market::start().await;
    let ctl = market.cluster.ctl(0);
    let http = |path: &str| market.gateway.ask(&market.admin, &format!("GET {path}"), &[], None).unwrap().json;
    let pay = |from, to, amount| json!({ "op": "transfer", "from": from, "to": to, "amount": amount });
    market.steps("order-3002", json!([pay("buyer", "seller", "100"), pay("buyer", "fees", "9.75")]));
    market.steps("order-13002", json!([pay("buyer", "seller", "1")]));
    for (typed, query) in [
        ("€109.75", "q=%E2%82%AC109.75"),
        ("109,75 €", "q=109,75+%E2%82%AC"),
        ("#3002", "q=%233002"),
        ("--amount=109.75", "amount=109.75"),
    ] {
        let found = ctl.text(&["find", typed]).unwrap();
        assert!(found.contains("order-3002"), "{typed}: {found}");
        assert!(!found.contains("13002"), "{typed}: {found}");
        let hits = http(&format!("/v1/search?{query}"))["requests"].take();
        assert_eq!(hits[0]["id"], "order-3002", "{query}: {hits}");
        assert!(hits[1].is_null(), "{query}: {hits}");
        market.get(&format!("/payments?{}", query.replace("amount", "q"))).has(&["109.75", "1 payment."]);
    }
    assert!(!ctl.text(&["find", "$109.75"]).unwrap().contains("order-3002"), "the order is in euros");
    assert!(ctl.text(&["find", "#17"]).unwrap().contains("capture-17"));

    market.hold("Stay", "5", false);
    market.steps("declined-1", json!([pay("buyer", "seller", "99999")]));
    for id in ["Stay", "declined-1"] {
        assert_eq!(ctl.json(&["find", id]).unwrap()["other_requests"][0]["id"], id);
    }

    market.steps("by-card", json!([pay("world:EUR", "buyer", "60"), pay("buyer", "seller", "60")]));
    market.write("requests/by-card/reverse", "store-credit", json!({ "step": 1 }));
    let expected = json!([{ "account": "buyer", "asset": "EUR", "amount": "60.00" }]);
    assert_eq!(http("/v1/requests/by-card")["payment"]["refunded_to"], expected);
    assert!(ctl.text(&["show", "by-card"]).unwrap().contains("Refunded 60.00 EUR to buyer."));
    market.get("/request?id=by-card").has(&["Refunded 60.00 EUR to buyer."]);
    market.get("/payments").has(&["−60.00 EUR Completed Refund"]);
}

#[tokio::test]
async fn reports_keep_their_period_and_their_account_types() {
    let market = Market::start().await;
    let ctl = market.cluster.ctl(0);
    let http = |path: &str| market.gateway.ask(&market.admin, &format!("GET {path}"), &[], None).unwrap();
    for (query, days) in [("at=2020-01-31", "2020-01-01"), ("from=2019-02-01&at=2020-01-31", "2019-02-01")] {
        let report = market.get(&format!("/month-end?{query}"));
        let link = format!("/account?name=buyer&amp;from={days}&amp;to=2020-01-31");
        assert_eq!(report.html.matches(&link).count(), 2, "the trial balance and the turnover: {}", report.html);
        let statement = market.get(&report.link("buyer").unwrap());
        assert!(statement.link("world:EUR").unwrap().ends_with("&to=2020-01-31"));
    }
    let review = market.get("/period/review?how=close&day=2020-01-31&at=2020-01-31");
    market.confirm(&market.admin, &review, "/period", "").has(&["Trial balance at the end of 2020-01-31"]);

    let journal =
        ctl.text(&["export", "--format=beancount", "--account-type=f*=equity", "--account-type=fee*=income"]).unwrap();
    for posting in ["Income:Fees  -120.00", "Liabilities:Buyer  -5000.00", "Assets:World:EUR  5000.00"] {
        assert!(journal.contains(posting), "{journal}");
    }
    assert_eq!(http("/v1/export?format=beancount&account_type=fee*=income&account_type=f*=equity").text, journal);
    assert_eq!(market.get("/export?format=beancount&account_type=f*%3Dequity,+fee*%3Dincome").html, journal);
    assert_eq!(http("/v1/export?format=hledger&account_type=w=income").code(), "bad_argument");
    for query in [
        "csv&account_type=f=income",
        "chain&account_type=f=income",
        "hledger&account_type==income",
        "hledger&account_type=f=sales",
        "hledger&account_type=f=asset&account_type=f=income",
    ] {
        assert_eq!(http(&format!("/v1/export?format={query}")).code(), "bad_argument", "{query}");
    }
}
