//! Turnover over HTTP and with `bankctl`: its pages, what a narrow token gets, and hledger's opinion of the figures.

use std::collections::BTreeMap;

use raftbank_tests::accounting;
use raftbank_tests::cluster::Plan;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::{Api, hold, linked, transfer, with};

const SHOPS: [&str; 3] = ["sales:cake", "sales:coffee", "sales:tea"];

async fn with_shops() -> Api {
    let api = Api::start(Plan { assets: &["EUR"], ..Plan::new(1) }).await;
    for shop in SHOPS {
        api.commit("/v1/accounts", shop, &json!({ "account": shop, "overdraft": "unlimited" }));
    }
    api
}

#[tokio::test]
async fn closing_entries_can_be_left_out() {
    let api = with_shops().await;
    let dated = |from: &str, to: &str, amount: &str, date: &str| with(transfer(from, to, amount), "date", date);
    api.commit("/v1/transfers", "sale", &dated("a0", "sales:tea", "30", "2020-12-05"));
    api.commit("/v1/transfers", "close", &dated("sales:tea", "a1", "25", "2020-12-31"));
    api.commit("/v1/transfers", "rest", &dated("sales:tea", "a2", "5", "2020-12-31"));
    for group in ["account", "day", "month", "counterpart"] {
        for (exclude, out) in [("", 30.0), ("&exclude=a1", 5.0), ("&exclude=a1&exclude=a2", 0.0)] {
            let report = api.get(&format!("/v1/turnover?prefix=sales&to=2020-12-31&group={group}{exclude}")).json;
            let sum = |field: &str| -> f64 {
                report["rows"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|row| row[field].as_str().unwrap().parse::<f64>().unwrap())
                    .sum()
            };
            assert_eq!([sum("in"), sum("out")], [30.0, out], "{group}{exclude}");
        }
    }
    assert_eq!(api.get("/v1/turnover?exclude=retaned").code(), "unknown_account");
}

#[tokio::test]
async fn rows_are_paged_at_one_height_and_limited_to_the_tokens_accounts() {
    let api = with_shops().await;
    for (id, from, to, amount, date) in [
        ("old", "a0", "sales:tea", "10", "2024-10-31"),
        ("tea", "a1", "sales:tea", "7.50", "2024-11-01"),
        ("cake", "a2", "sales:cake", "3", "2024-11-30"),
        ("late", "a2", "sales:cake", "99", "2024-12-01"),
    ] {
        api.commit("/v1/transfers", id, &with(transfer(from, to, amount), "date", date));
    }
    api.commit("/v1/requests/tea/reverse", "back", &json!({ "amount": "0.50", "date": "2024-11-02" }));
    let november = "/v1/turnover?prefix=sales:&from=2024-11-01&to=2024-11-30";
    let tea = json!({ "account": "sales:tea", "asset": "EUR", "opening": "10.00", "in": "7.50", "out": "0.50", "closing": "17.00" });
    let first = api.get(&format!("{november}&limit=1")).json;
    assert_eq!(first["rows"][0]["account"], "sales:cake");
    api.commit("/v1/transfers", "meanwhile", &with(transfer("a0", "sales:tea", "1"), "date", "2024-12-02"));
    api.commit("/v1/transfers", "new", &with(transfer("a0", "sales:coffee", "1"), "date", "2024-11-15"));
    let next = first["next"].as_str().unwrap();
    let second = api.get(&format!("{november}&limit=1&after={next}")).json;
    assert_eq!([&second["rows"], &second["next"], &second["height"]], [&json!([tea]), &Value::Null, &first["height"]]);

    let seller = api.add_token("seller --role read --account sales:tea");
    let rows = |query: &str| api.get_as(&seller, &format!("{november}&{query}")).json["rows"].clone();
    assert_eq!(rows("group=account"), json!([tea]));
    assert_eq!(rows("group=month"), json!([{ "month": "2024-11", "asset": "EUR", "in": "7.50", "out": "0.50" }]));
    assert_eq!(
        rows("group=counterpart"),
        json!([{ "counterpart": "a1", "asset": "EUR", "in": "7.50", "out": "0.50" }])
    );
    assert_eq!(api.get_as(&seller, "/v1/turnover?prefix=a*").json["rows"], json!([]));

    let ctl = api.cluster.ctl(0);
    let report = ["turnover", "sales:t*", "--from", "2024-11-01", "--to", "2024-11-30"];
    assert_eq!(ctl.json(&report).unwrap()["rows"], json!([tea]));
    let csv = ctl.text(&[&["-o", "csv"], &report[..]].concat()).unwrap();
    assert_eq!(
        csv.lines().collect::<Vec<_>>(),
        ["account,asset,opening,in,out,closing", "sales:tea,EUR,10.00,7.50,0.50,17.00"]
    );
    let table = ctl.text(&["turnover", "sales:", "--group", "month"]).unwrap();
    assert_eq!(table.lines().last().unwrap().split_whitespace().collect::<Vec<_>>(), ["sum", "121.50", "0.50", "EUR"]);

    for (query, code) in [
        ("group=week", "bad_argument"),
        ("prefix=*sales:", "bad_name"),
        ("from=12", "bad_range"),
        ("from=2024-12-01&to=2024-11-01", "bad_range"),
        ("limit=0", "bad_limit"),
        ("after=x", "bad_cursor"),
        (&format!("group=day&after={next}"), "bad_cursor"),
        ("group=day&after=1~day~x~EUR", "bad_cursor"),
    ] {
        let response = api.get(&format!("/v1/turnover?{query}"));
        assert_eq!((response.status, response.code()), (400, code), "{query}");
    }
}

#[tokio::test]
async fn hledger_computes_the_same_figures_from_a_random_history() {
    let api = with_shops().await;
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut paid = Vec::<(String, String)>::new();
    for number in 0..150 {
        let id = format!("p{number}");
        let mut date = format!("2024-{}-{:02}", rng.random_range(10..=12), rng.random_range(1..=30));
        let amount = format!("{}.{:02}", rng.random_range(1..20), rng.random_range(0..100));
        let customer = ["a0", "a1", "a2"].choose(&mut rng).unwrap();
        let [shop, other] = SHOPS.sample_array(&mut rng).unwrap();
        let (path, body) = match (rng.random_range(0..6), paid.choose(&mut rng)) {
            (0 | 1, Some((payment, paid_on))) => {
                date = date.max(paid_on.clone());
                (format!("/v1/requests/{payment}/reverse"), json!({ "amount": "0.10" }))
            }
            (2, _) => ("/v1/transfers/linked".to_owned(), linked(&[(customer, shop, &amount), (shop, other, "0.25")])),
            (3, _) => {
                api.commit("/v1/holds", &format!("h{number}"), &hold(customer, shop, "30"));
                (format!("/v1/holds/h{number}/post"), json!({ "amount": amount }))
            }
            _ => {
                // An undated payment counts today, and its refund cannot be dated earlier.
                if number % 10 != 0 {
                    paid.push((id.clone(), date.clone()));
                }
                ("/v1/transfers".to_owned(), transfer(customer, shop, &amount))
            }
        };
        api.commit(&path, &id, &if number % 10 == 0 { body } else { with(body, "date", &date) });
    }
    let ctl = api.cluster.ctl(0);
    ctl.save("journal", &["export", "--format", "hledger"]).unwrap();
    // The sum of each account, or in a report by period of each column.
    let hledger = |query: &str| -> Option<BTreeMap<String, String>> {
        let arguments =
            ["-f", "journal", "balance", "^sales:", "--flat", "-O", "csv"].into_iter().chain(query.split(' '));
        let table = accounting::run(&ctl, "hledger", &arguments.collect::<Vec<_>>()).unwrap()?;
        let cell = |cell: &str| cell.trim_matches(['"', '-']).trim_end_matches(" EUR").to_owned();
        let rows: Vec<_> = table.lines().map(|row| row.split(',').map(cell).collect::<Vec<_>>()).collect();
        let (total, rows) = rows.split_last()?;
        let sums: Vec<_> = match query.contains("--period") {
            true => rows[0].iter().cloned().zip(total.iter().cloned()).skip(1).collect(),
            false => rows[1..].iter().map(|row| (row[0].clone(), row[1].clone())).collect(),
        };
        Some(sums.into_iter().filter(|(_, sum)| sum != "0").collect())
    };
    let ours = |group: &str, field: &str| -> BTreeMap<String, String> {
        let page = api.get(&format!("/v1/turnover?prefix=sales:&from=2024-11-05&to=2024-12-20&group={group}")).json;
        let text = |value: &Value| value.as_str().unwrap().trim_start_matches('-').to_owned();
        let rows = page["rows"].as_array().unwrap().iter().map(|row| (text(&row[group]), text(&row[field])));
        rows.filter(|(_, sum)| sum != "0.00").collect()
    };
    let span = "date:2024-11-05..2024-12-21";
    for (group, field, query) in [
        ("account", "opening", "--end 2024-11-05".to_owned()),
        ("account", "closing", "--end 2024-12-21".to_owned()),
        ("account", "in", format!("{span} amt:>0")),
        ("account", "out", format!("{span} amt:<0")),
        ("day", "in", format!("{span} amt:>0 --period daily")),
        ("day", "out", format!("{span} amt:<0 --period daily")),
    ] {
        let Some(expected) = hledger(&query) else { return };
        assert!(expected.len() >= 3, "{query}: {expected:?}");
        assert_eq!(ours(group, field), expected, "{query}");
    }
    // hledger widens a span to whole months.
    let months = api.get("/v1/turnover?prefix=sales:&to=2024-12-31&group=month").json;
    let month = |row: &Value| (row["month"].as_str().unwrap().to_owned(), row["in"].as_str().unwrap().to_owned());
    let months: BTreeMap<_, _> = months["rows"].as_array().unwrap().iter().map(month).collect();
    assert_eq!(Some(months), hledger("date:2024-10-01..2025-01-01 amt:>0 --period monthly"));
}
