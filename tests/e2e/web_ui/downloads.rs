//! A download has what its page shows, under a name that states its range, and its amounts add up.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use raftbank_client::ledger::Day;
use serde_json::json;

use super::{Market, Page, between};

fn name(page: &Page) -> &str {
    between(&page.head, "filename=\"", "\"")
}

/// The sum of a column, in cents.
fn sum(page: &Page, column: &str) -> i64 {
    let mut reader = csv::Reader::from_reader(page.html.trim_start_matches('\u{feff}').as_bytes());
    let rows = reader.deserialize::<BTreeMap<String, String>>();
    rows.map(|row| row.unwrap()[column].replace('.', "").parse::<i64>().unwrap()).sum()
}

#[tokio::test]
async fn trial_balance_keeps_the_filter_of_its_page() {
    let market = Market::start().await;
    let today = raftbank_client::when::today();
    let page = market.get(&format!("/month-end?at={today}&under=seller"));
    let file = market.get(&page.link("Download CSV").unwrap());
    assert_eq!(file.html, "\u{feff}account,balance,asset\nseller,1080.00,EUR\n");
    assert_eq!(name(&file), format!("trial-balance-seller-{today}.csv"));
}

#[tokio::test]
async fn payments_add_up_to_what_has_moved() {
    let market = Market::start().await;
    market.hold("stay", "100", false);
    market.write("holds/stay/post", "night", json!({ "amount": "40", "final": false }));
    market.write("requests/night/reverse", "back", json!({ "amount": "10" }));
    market.write("transfers", "declined", json!({ "from": "buyer", "to": "seller", "amount": "9999" }));
    let file = market.get("/payments.csv?account=seller");
    assert_eq!(sum(&file, "amount"), (1_200 + 40 - 10) * 100);
    assert_eq!((sum(&file, "change"), market.balance("seller")), (111_000, json!("1110.00")));
    assert_eq!(sum(&file, "listed_amount"), (1_200 + 100 + 40 + 10 + 9_999) * 100);
}

#[tokio::test]
async fn range_that_passes_today_is_named_by_its_true_end() {
    let market = Market::start().await;
    let day = |days: u64| Day::of((UNIX_EPOCH.elapsed().unwrap().as_secs() + days * 86_400) * 1_000);
    let [today, soon, later] = [0, 20, 40].map(day);
    market.write(
        "transfers",
        "rent",
        json!({ "from": "seller", "to": "fees", "amount": "30", "date": soon.to_string() }),
    );
    for (query, range, has_rent) in [
        (format!("from=2020-01-01&to={later}"), format!("-2020-01-01-to-{today}"), false),
        (format!("from={soon}&to={later}"), format!("-{soon}-to-{later}"), true),
        (String::new(), String::new(), true),
    ] {
        let journal = market.get(&format!("/export?format=csv&{query}"));
        assert_eq!((name(&journal), journal.html.contains("rent")), (&*format!("journal{range}.csv"), has_rent));
    }
    let page = market.get(&format!("/account?name=seller&from=2020-01-01&to={later}"));
    let file = market.get(&page.has(&[&format!("ends today, on {today}")]).link("Download CSV").unwrap());
    assert_eq!(name(&file), format!("seller-2020-01-01-to-{today}.csv"));

    let page = market.get(&format!("/month-end?from={today}&at={later}"));
    page.has(&[&format!("Trial balance at the end of {today}"), &format!("Turnover from {today} through {later}")]);
    let form = between(&page.html, "action=\"/month-end#trial-balance\"", "</form>");
    assert!(form.contains(&format!("name=\"from\" value=\"{today}\"")), "{form}");
}
