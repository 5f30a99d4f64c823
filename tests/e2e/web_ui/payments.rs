//! The list of payments: its rows, filters and download, and what a restricted token learns from them.

use std::collections::BTreeMap;

use raftbank_client::ledger::Day;
use serde_json::{Value, json};

use super::{Market, Page, between};

impl Page {
    /// The ids of the rows of its tables of payments.
    fn ids(&self) -> Vec<&str> {
        self.html.split("<td class=\"memo\">").skip(1).map(|cell| between(cell, "?id=", "\"")).collect()
    }
}

impl Market {
    fn transact(&self, id: &str, steps: Value) {
        self.write("transactions", id, json!({ "steps": steps }));
    }

    /// Each state and type that occurs lists exactly the rows that have it in the list of all requests.
    fn check_filters(&self, token: &str) {
        let file = self.get_as(token, "/payments.csv?type=all").html;
        let mut expected = BTreeMap::<String, Vec<&str>>::new();
        for row in file.lines().skip(1).map(|row| row.split(',').collect::<Vec<_>>()) {
            let kind = row[3].replace("partial_", "").replace("sweep", "draw").replace("hold_adjustment", "adjust");
            expected.entry(format!("type=all&state={}", row[4])).or_default().push(row[2]);
            if ["transfer", "deposit", "withdrawal", "draw", "hold", "capture", "adjust", "void", "refund"]
                .contains(&&*kind)
            {
                expected.entry(format!("type={kind}&state={}", row[4])).or_default().push(row[2]);
            }
        }
        for (query, ids) in expected {
            assert_eq!(self.get_as(token, &format!("/payments?{query}")).ids(), ids, "{query}");
        }
    }

    /// The ids that a filter lists, which must be those of its download too.
    #[track_caller]
    fn listed(&self, token: &str, query: &str) -> String {
        let page = self.get_as(token, &format!("/payments?{query}"));
        let file = self.get_as(token, &page.link("Download CSV").unwrap()).html;
        let ids = file.lines().skip(1).map(|row| row.split(',').nth(2).unwrap());
        assert_eq!(page.ids(), ids.collect::<Vec<_>>(), "{query}");
        page.ids().join(" ")
    }
}

/// The market, with one payment of most kinds and states.
async fn wallets() -> Market {
    let mut market = Market::start().await;
    market.admin = market.token("owner", "--role pay,cash,operate,force");
    market.transact("join", json!([{ "op": "open", "account": "promo", "asset": "EUR" }]));
    market.write("credits", "bonus", json!({ "account": "promo", "amount": "5", "memo": "=1+1" }));
    let draw =
        json!({ "op": "draw", "from": ["promo", "buyer"], "to": "seller", "amount": "15.07", "memo": "Trekking tent" });
    market.write("transactions", "tent", json!({ "steps": [draw], "metadata": { "order": "ORD-7" } }));
    market.transact("tent-back", json!([{ "op": "reverse", "request": "tent", "amount": "10.07" }]));
    market.transact("sweep", json!([{ "op": "sweep", "from": ["promo"], "to": "fees" }]));
    market.hold("stay", "100", false);
    market.transact("raise", json!([{ "op": "adjust", "hold": "stay", "amount": "150" }]));
    market.transact("night", json!([{ "op": "post", "hold": "stay", "amount": "60", "final": false }]));
    market.hold("gone", "7", false);
    market.transact("void", json!([{ "op": "void", "hold": "gone" }]));
    market.hold("large", "1500", true);
    market.write("transfers", "declined", json!({ "from": "fees", "to": "buyer", "amount": "9000" }));
    market.transact("charge", json!([{ "op": "reverse", "request": "capture-17", "step": 1, "force": true }]));
    market
}

#[tokio::test]
async fn each_payment_is_one_row_that_filters_searches_and_the_download_agree_on() {
    let market = wallets().await;
    let listed = |query: &str| market.listed(&market.admin, &format!("currency=EUR&{query}"));
    let all = "charge declined large gone night stay tent-back tent bonus capture-17 top-up";
    assert!(listed("").starts_with(all), "{}", listed(""));
    market.get("/payments").has(&[
        "120.00 EUR Completed Refund Forced fees seller Commission",
        "9,000.00 EUR Declined Transfer fees buyer",
        "1,500.00 EUR Awaiting approval Hold",
        "7.00 EUR Voided Hold",
        "60.00 EUR Captured Partial capture",
        "150.00 EUR Partly captured Hold",
        "15.07 EUR Partly refunded Draw buyer +1 seller Trekking tent",
        "1,200.00 EUR Partly refunded Capture buyer seller +1 Walnut desk order-17",
    ]);
    for (query, ids) in [
        ("type=hold", "large gone stay order-17"),
        ("type=capture", "night capture-17"),
        ("type=forced", "charge"),
        ("type=adjust", "raise"),
        ("state=declined", "declined"),
        ("state=partly_refunded", "tent capture-17"),
        ("state=awaiting_approval", "large"),
        ("state=captured&type=hold", "order-17"),
        ("min=15,07&max=15.07", "tent"),
        ("min=121&max=1,200", "stay capture-17"),
        ("account=promo", "tent bonus"),
        ("from=2020-01-01&to=2020-01-31", "top-up"),
        ("q=tent+15.07", "tent"),
        ("q=1,500.00+EUR", "large"),
        ("q=order:ord-7", "tent-back tent"),
        ("q=tent&type=deposit", ""),
    ] {
        assert_eq!(listed(query), ids, "{query}");
    }
    assert_eq!(market.listed(&market.admin, "type=all&account=promo"), "sweep tent bonus join");
    for q in ["15.07+EUR", "tent+15.07", "15,07"] {
        assert_eq!(market.get(&format!("/search?q={q}")).ids(), ["tent"], "{q}");
        let found = market.gateway.ask(&market.admin, &format!("GET /v1/search?q={q}"), &[], None).unwrap().json;
        assert_eq!(found["requests"][0]["id"], "tent", "{q}");
    }
    assert_eq!(market.get("/search?q=order:ORD-7").has(&["Metadata “ order:ORD-7 ”"]).ids(), ["tent-back", "tent"]);
    let find = |text| market.cluster.ctl(0).json(&["find", text]).unwrap()["payments"].as_array().unwrap().len();
    assert_eq!(["desk 1,200.00 eur", "order:SO-17", "desk 1200"].map(find), [1, 3, 0]);
    assert_eq!(["--amount=15.07", "15.07 EUR", "--amount=10.07"].map(find), [2; 3], "a draw by its price, or a share");

    let file = market.get("/payments.csv?account=promo&from=2020-01-01");
    assert!(file.head.contains("payments-from-2020-01-01.csv"), "{file:?}");
    assert!(file.html.starts_with("\u{feff}date,"), "{file:?}");
    for row in [",tent,draw,completed,5.00,EUR,,promo,seller,Trekking tent,owner,", ",'=1+1,"] {
        assert!(file.html.contains(row), "{}", file.html);
    }
    let whole = ",tent,draw,partly_refunded,15.07,EUR,10.07,buyer promo,seller,Trekking tent,owner,";
    assert!(market.get("/payments.csv").html.contains(whole));
    for (query, why) in [
        ("min=12+EUR", "&quot;12 EUR&quot; is not an amount"),
        ("min=1.000", "1.000 is ambiguous"),
        ("min=2&max=1", "minimum amount 2 is above the maximum 1"),
        ("to=yesterday", "Invalid date"),
        ("from=2020-02-01&to=2020-01-01", "after its end"),
        ("account=%3Cb%3E", "An account name must not"),
        ("currency=USD", "use one of EUR"),
        ("state=lost", "Unknown state"),
        ("before=x", "Invalid cursor"),
    ] {
        let page = market.get(&format!("/payments?{query}"));
        assert_eq!(page.has(&[why, "Min. amount"]).status, 400, "{query}");
        assert_eq!(market.get(&format!("/payments.csv?{query}")).has(&[why]).status, 400, "{query}");
    }
    market.get("/payments?account=sell").has(&["There is no account sell"]);

    for (name, role) in [("reader", "read"), ("spender", "spend")] {
        let buyer = market.token(name, &format!("--role {role} --account buyer --ids {name}:"));
        let page = market.get_as(&buyer, "/payments?type=all");
        // Neither the refund of the fee nor the other source of the draw shows.
        page.has(&["1,200.00 EUR Captured Capture buyer seller Walnut", "10.07 EUR Refunded Draw buyer seller"]);
        assert_eq!(market.get_as(&buyer, "/request?id=tent").state(), "Refunded");
        for text in [page.html, market.get_as(&buyer, "/payments.csv?type=all").html] {
            assert!(
                ["promo", "Commission", ">15.07", ",15.07", "120.00"].iter().all(|foreign| !text.contains(foreign)),
                "{text}"
            );
        }
        for guess in ["q=promo", "q=Commission", "q=15.07", "min=120&max=120", "type=forced", "state=partly_refunded"] {
            assert_eq!(market.listed(&buyer, guess), "", "{guess}");
        }
        for path in ["/payments?account=fees", "/payments?account=nobody", "/payments.csv?account=fees"] {
            assert_eq!(market.get_as(&buyer, path).status, 403, "{path}");
        }
    }

    // More than the gateway reads the states of for one page.
    let row = |at| json!({ "id": format!("t{at}"), "from": "buyer", "to": "fees", "amount": if at < 60 { "0.02" } else { "0.01" } });
    market.write("transfers/batch", "batch", json!({ "transfers": (0..5_700).map(row).collect::<Vec<_>>() }));
    assert_eq!(market.get("/payments?state=partly_refunded").lacks(&["stopped early"]).ids(), ["tent", "capture-17"]);
    assert_eq!(market.get("/payments?type=forced").ids(), ["charge"], "the node skips the others");
    let first = market.get("/payments?min=0.02&max=0.02");
    let second = market.get(&first.link("Older").unwrap());
    let file = market.get(&second.link("Download CSV").unwrap()).html;
    let ids: Vec<_> = file.lines().skip(1).map(|row| row.split(',').nth(2).unwrap()).collect();
    assert_eq!((ids.len(), second.link("Older")), (60, None));
    assert_eq!([first.ids(), second.ids()].concat(), ids);
    assert_eq!(market.get("/payments.csv?account=fees&max=1").html.lines().count(), 5_701);
}

#[tokio::test]
async fn declined_steps_and_shared_refunds_have_their_own_amounts() {
    let market = wallets().await;
    let refund = |id: &str, amount: &str| json!({ "op": "reverse", "request": id, "amount": amount });
    let pay =
        |from: &str, to: &str, amount: &str| json!({ "op": "transfer", "from": from, "to": to, "amount": amount });
    let history = || market.cluster.ctl(0).text(&["history", "seller", "--limit", "1"]).unwrap();
    let [buyer, seller, promo] =
        ["buyer", "seller", "promo"].map(|name| market.token(name, &format!("--role read --account {name}")));
    let declined = [
        (refund("tent", "8.88"), "8.88", "Refund seller buyer +1"),
        (
            json!({ "op": "reverse", "request": "night", "amount": "61", "force": true }),
            "61.00",
            "Refund Forced seller buyer",
        ),
        (refund("stay", "62"), "62.00", "Refund seller buyer"),
        (
            json!({ "op": "post", "hold": "stay", "amount": "91", "final": false }),
            "91.00",
            "Partial capture buyer seller",
        ),
        (json!({ "op": "adjust", "hold": "gone", "amount": "92" }), "92.00", "Hold adjustment buyer seller"),
        (json!({ "op": "post", "hold": "gone", "amount": "6" }), "6.00", "Capture buyer seller"),
        (json!({ "op": "void", "hold": "gone" }), "7.00", "Void buyer seller"),
    ];
    for (number, (step, amount, row)) in declined.into_iter().enumerate() {
        let id = format!("declined-{number}");
        market.transact(&id, json!([step]));
        market.get("/payments?account=buyer&state=declined").has(&[&format!("{amount} EUR Declined {row}")]);
        assert_eq!(market.listed(&seller, &format!("state=declined&q={amount}")), id);
        market.get_as(&seller, &format!("/request?id={id}")).has(&[amount]);
        assert!(history().contains(&format!("asked for {amount}")), "{}", history());
    }
    assert_eq!(market.listed(&market.admin, "account=promo&state=declined"), "declined-0");
    assert_eq!(market.listed(&market.admin, "state=declined&q=order:ORD-7"), "", "refused steps inherit no metadata");
    // The amount would tell one source of the draw what the other has paid.
    for (token, name, other) in [(&buyer, "buyer", "promo"), (&promo, "promo", "buyer")] {
        for path in ["/payments?type=all", &format!("/account?name={name}"), "/search?q=declined-0"] {
            market.get_as(token, path).lacks(&["8.88", "15.07", other]);
        }
        assert_eq!(market.listed(token, "q=8.88"), "");
        assert_eq!(market.get_as(token, "/request?id=declined-0").status, 403);
    }
    // A step on a foreign hold names none of that hold's accounts.
    market.transact("declined-both", json!([pay("promo", "fees", "1"), { "op": "void", "hold": "stay" }]));
    market.get_as(&promo, "/request?id=declined-both").has(&["1.00"]).lacks(&["buyer", "Walnut", "100.00"]);
    let customer = market.token("customer", "--role spend --account buyer --ids c:");
    market.transact(
        "declined-mix",
        json!([{ "op": "post", "hold": "stay", "amount": "1" }, pay("promo", "fees", "999")]),
    );
    let own = market.gateway.ask(&customer, "GET /v1/requests/declined-mix", &[], None).unwrap().json;
    assert_eq!(own["steps"].as_array().unwrap().iter().map(|step| &step["amount"]).collect::<Vec<_>>(), ["1.00"]);
    market
        .get_as(&customer, "/request?id=declined-mix")
        .has(&["not about your accounts"])
        .lacks(&["step 1:", "999.00"]);

    market.transact("sale", json!([pay("buyer", "seller", "20"), pay("seller", "fees", "1")]));
    market.transact("sale-back", json!([{ "op": "reverse", "request": "sale", "step": 0 }]));
    let sentence = "20.00 EUR of 20.00 EUR was refunded to buyer. Not refunded: 1.00 EUR from seller to fees.";
    assert_eq!(market.get("/request?id=sale").has(&[sentence]).state(), "Refunded");
    assert_eq!(market.get_as(&buyer, "/request?id=sale").lacks(&["fees"]).state(), "Refunded");
    market.check_filters(&market.admin);

    market.transact("bar", json!([{ "op": "post", "hold": "stay", "amount": "15", "final": false }]));
    market.transact("spa", json!([{ "op": "post", "hold": "stay", "amount": "10" }]));
    for (id, of, amount) in [("r1", "stay", "30"), ("r2", "stay", "32"), ("r3", "spa", "1"), ("r4", "stay", "20")] {
        market.transact(id, json!([refund(of, amount)]));
    }
    for (id, shares) in [("night", "r1 30.00 r2 30.00"), ("bar", "r2 2.00 r4 13.00"), ("spa", "r3 1.00 r4 7.00")] {
        let shown = market.gateway.ask(&market.admin, &format!("GET /v1/requests/{id}"), &[], None).unwrap().json;
        let words = shown["reversals"].as_array().unwrap().iter().flat_map(|one| [&one["id"], &one["amount"]]);
        assert_eq!(words.map(|word| word.as_str().unwrap()).collect::<Vec<_>>().join(" "), shares);
    }
    market.hold("open", "3", false);
    let tomorrow = Day::of(raftbank_os::time::now_ms() + 86_400_000).to_string();
    market.write("debits", "rent", json!({ "account": "buyer", "amount": "1", "date": tomorrow }));
    let several =
        market.token("several", "--role spend --account fe* --account promo --ids s: --allow partial-prefixes");
    for token in [&market.admin, &buyer, &several] {
        market.check_filters(token);
    }
}
