//! Search, past balances, lists and exports, for unrestricted and restricted tokens.

mod lines;

use std::io::{Read, Write};

use raftbank_client::Span;
use raftbank_client::api::When;
use raftbank_client::journal::JournalFormat;
use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use super::{Api, hold, linked, op, steps, transfer, with};

/// One field of every row on every page. `path` has a query string.
fn pages(api: &Api, token: &str, path: &str, rows: &str, field: &str) -> Vec<Value> {
    let mut all = Vec::new();
    let mut after = String::new();
    loop {
        let page = api.get_as(token, &format!("{path}{after}"));
        assert_eq!(page.status, 200, "{path}: {}", page.text);
        all.extend(page.json[rows].as_array().unwrap().iter().map(|row| row[field].clone()));
        let Some(next) = page.json["next"].as_str() else { return all };
        after = format!("&after={next}");
    }
}

#[tokio::test]
async fn a_search_finds_by_every_criterion_and_only_the_tokens_own_requests() {
    let api = Api::upgraded(Plan::new(1)).await;
    api.commit(
        "/v1/transfers",
        "one",
        &with(with(transfer("a0", "a1", "7"), "memo", "Order 1040"), "date", "2020-01-05"),
    );
    let mut split = steps([op("transfer", transfer("a0", "a1", "30")), op("transfer", transfer("a1", "a3", "3"))]);
    split["metadata"] = json!({ "order": "17", "url": "https://x" });
    api.commit("/v1/transactions", "two", &split);
    api.commit("/v1/transfers", "three", &with(transfer("a1", "a3", "7"), "memo", "secret order"));
    let find = |token: &str, query: &str| pages(&api, token, &format!("/v1/search?limit=1&{query}"), "requests", "id");
    for (query, ids) in [
        ("q=ORDER", &["three", "one"][..]),
        ("q=order+1040", &["one"]),
        ("account=a3&by=app", &["three", "two"]),
        ("amount=7", &["three", "one"]),
        ("from=2020-01-01&to=2020-01-31", &["one"]),
        ("meta=order:17&meta=url:https://x", &["two"]),
        ("meta=order:17&meta=url:other", &[]),
    ] {
        assert_eq!(find(&api.token, query), ids, "{query}");
    }
    for query in
        ["meta=order", "meta=:17", "amount=x", "after=x", "limit=0", "from=x", "memo=x", "q=a&q=b", "account=%20"]
    {
        assert_eq!(api.get(&format!("/v1/search?{query}")).status, 400, "{query}");
    }

    for arguments in
        ["single --role read --account a0", "several --role read --account a0 --account b* --allow partial-prefixes"]
    {
        let token = api.add_token(arguments);
        assert_eq!(find(&token, "by=app"), ["two", "one"]);
        let own = api.get_as(&token, "/v1/search?meta=order:17");
        assert_eq!(
            own.json["requests"][0]["movements"],
            json!([{ "from": "a0", "to": "a1", "amount": "30", "memo": "" }])
        );
        assert!(!own.text.contains("a3"), "{}", own.text);
        let guess = |text: &str| api.get_as(&token, &format!("/v1/search?limit=1&q={text}")).json;
        assert_eq!(guess("secret"), guess("wrong"), "a foreign match leaves no trace");
        assert_eq!(api.get_as(&token, "/v1/search?account=a3").status, 403);
        assert_eq!(api.get_as(&token, "/v1/export?format=csv").status, 403);
    }
}

#[tokio::test]
async fn balances_at_a_date_lists_by_prefix_and_exports() {
    let api = Api::start(Plan::new(1)).await;
    for name in ["shop:a", "shop:b", "shopper"] {
        api.commit("/v1/accounts", name, &json!({ "account": name }));
    }
    for (id, date) in [("january", "2020-01-31"), ("february", "2020-02-01")] {
        api.commit("/v1/credits", id, &json!({ "account": "shop:a", "amount": "5", "date": date }));
    }
    assert_eq!(api.get("/v1/accounts/shop:a?at=2020-01-31").json["balance"], "5");
    assert_eq!(api.get("/v1/accounts/shop:a?at=soon").code(), "bad_range");
    let january = api.get("/v1/accounts?at=2020-01-31&prefix=shop:a").json;
    assert_eq!([&january["accounts"][0]["balance"], &january["sum"]], ["5", "0"]);

    let scoped =
        api.add_token("scoped --role read --account shop:a --account shopp* --account a0 --allow partial-prefixes");
    for at in [String::new(), format!("&at={}", api.height())] {
        let names = |token: &str, prefix: &str| {
            pages(&api, token, &format!("/v1/accounts?limit=1&prefix={prefix}{at}"), "accounts", "account")
        };
        assert_eq!(names(&api.token, "shop:"), ["shop:a", "shop:b"]);
        assert_eq!(names(&scoped, "shop*"), ["shop:a", "shopper"]);
        assert_eq!(names(&scoped, "shoppe*"), ["shopper"]);
        assert_eq!(names(&scoped, "shop:b"), [""; 0]);
        assert_eq!(api.get_as(&scoped, &format!("/v1/accounts?limit=1{at}")).json["sum"], Value::Null);
    }

    for format in ["hledger", "beancount", "csv"] {
        let export = api.get(&format!("/v1/export?format={format}&from=2020-02-01&to=2020-02-29"));
        assert!(export.text.contains("february"), "{}", export.text);
        assert!(!export.text.contains("january"), "{}", export.text);
        assert_eq!(export.text.contains("opening balance"), format != "csv", "{}", export.text);
    }
    assert_eq!(api.get("/v1/export?format=pdf").status, 400);
    api.commit("/v1/holds", "room", &hold("a0", "a1", "5"));
    api.commit("/v1/holds/room/post", "checkout", &json!({ "metadata": { "captures": "forged" } }));
    for (format, tags) in [
        ("hledger", "; captures: room\n    ; meta-captures: forged"),
        ("beancount", "captures: \"room\"\n  meta-captures:"),
    ] {
        let journal = api.get(&format!("/v1/export?format={format}")).text;
        assert!(journal.contains(tags), "a capture names its hold: {journal}");
    }

    // The library's collecting function keeps its bound.
    let node = api.cluster.node(0);
    let span = Span { from: Some(When::Day(20_200_101)), to: Some(When::Day(20_201_231)) };
    let up_to =
        async |most| node.journal_up_to(most, JournalFormat::Csv, span, |_, _| {}).await.err().map(|error| error.code);
    assert_eq!([up_to(2).await, up_to(1).await], [None, Some("too_many".to_owned())]);
}

#[tokio::test]
async fn newest_first_history_is_the_reverse_of_oldest_first_across_full_blocks() {
    let api = Api::start(Plan::new(1)).await;
    let rows: Vec<_> = (0..150).map(|number| with(transfer("a0", "a1", "1"), "id", &format!("row-{number}"))).collect();
    api.commit("/v1/transfers/linked", "before", &linked(&[("a0", "a1", "1"); 60]));
    assert_eq!(api.post("/v1/transfers/batch", "unused", &json!({ "transfers": rows })).status, 200);
    api.commit("/v1/transfers/linked", "after", &linked(&[("a0", "a1", "1"); 60]));
    let balances =
        |query: &str| pages(&api, &api.token, &format!("/v1/accounts/a0/history?{query}"), "postings", "balance");
    let mut expected = balances("order=asc");
    expected.reverse();
    assert!(expected.len() >= 270);
    for limit in [7, 1_000] {
        assert_eq!(balances(&format!("order=desc&limit={limit}")), expected);
    }

    // Far more reads than run at a time. All are sent before any response is read.
    let paths = ["requests/row-99", "accounts/a0/history?order=desc&limit=2", "accounts/a0/statement?limit=1"];
    let send = |path| {
        let mut stream = api.gateway.connect().unwrap();
        let request = format!("GET /v1/{path} HTTP/1.1\r\nhost: ledger\r\nauthorization: Bearer {}\r\n\r\n", api.token);
        stream.write_all(request.as_bytes()).map(|()| stream).unwrap()
    };
    for mut stream in paths.iter().cycle().take(105).map(send).collect::<Vec<_>>() {
        let mut status = [0; 12];
        stream.read_exact(&mut status).unwrap();
        assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 200");
    }

    // The released lookups still return the whole block.
    let node = api.cluster.node(0);
    let id = raftbank_client::request_id("row-99").unwrap();
    let alone = node.look_up_entry(&id).await.unwrap();
    let shown = node.show(&id, |_, _| {}).await.unwrap();
    assert!(alone.block.entries.is_empty());
    assert_eq!(shown.found.block.entries[alone.index as usize], alone.entry);
    node.receipt(&alone, None).await.unwrap();
}
