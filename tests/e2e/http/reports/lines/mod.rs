//! Every reader shows the same lines of an entry, and a restricted token learns nothing from what they inherit.

mod history;

use std::collections::{BTreeMap, BTreeSet};

use raftbank_tests::cluster::Plan;
use serde_json::{Value, json};

use self::history::{ACCOUNTS, Expected, History};
use crate::http::{Api, hold, steps, with};

/// Request id, payer, payee, amount and memo.
type Row = [String; 5];

fn rows<'a>(movements: impl IntoIterator<Item = &'a Expected>) -> Vec<Row> {
    let row = |Expected { request, from, to, amount, memo, .. }: &Expected| {
        [request, from, to, &amount.to_string(), memo].map(String::clone)
    };
    movements.into_iter().map(row).collect()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

fn list(value: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    value.as_array().unwrap().iter()
}

fn row(id: &Value, leg: &Value) -> Row {
    [id, &leg["from"], &leg["to"], &leg["amount"], &leg["memo"]].map(text)
}

/// Whether a row comes from the test rather than the genesis file.
fn is_sent([id, ..]: &Row) -> bool {
    !id.starts_with("genesis")
}

fn page(api: &Api, token: &str, path: &str) -> String {
    let cookie = format!("raftbank={token}");
    let answer = api.gateway.ask("", &format!("GET {path}"), &[("cookie", &cookie)], None).unwrap();
    assert_eq!(answer.status, 200, "{path}: {}", answer.text);
    answer.text
}

#[tokio::test]
#[ignore = "slow"]
async fn all_readers_agree_on_a_random_history() {
    let api = Api::upgraded(Plan { balance: 10_000, ..Plan::new(1) }).await;
    let first = api.height() + 1;
    let history = History::send(&api, 1, 90);
    api.commit("/v1/accounts", "last", &json!({ "account": "last" }));
    let all = &history.movements;
    let ctl = api.cluster.ctl(0);
    let expected = rows(all);
    assert_is_varied(&history);

    assert_eq!(events(&api, first), expected, "events");
    assert_eq!(searched(&api, ""), expected, "search");
    assert_eq!(payments(&ctl.json(&["find"]).unwrap()), expected, "find");
    assert_eq!(journal(&ctl.text(&["export", "--format", "hledger"]).unwrap()), expected, "journal");
    for account in ACCOUNTS {
        let own = rows(all.iter().filter(|line| line.from == account || line.to == account));
        let [statement, whole] = [&["statement", account][..], &["history", account, "--limit", "1000"]]
            .map(|arguments| ctl.json(arguments).unwrap());
        assert_eq!(postings(account, &statement), own, "statement of {account}");
        assert_eq!(postings(account, &whole), own, "history of {account}");
        // The index counts the lines that a window leaves out.
        let newest = ctl.json(&["history", account, "--limit", "3"]).unwrap();
        let counted = newest["left_out"].as_u64().unwrap() as usize + list(&newest["postings"]).count();
        assert_eq!(counted, list(&whole["postings"]).count(), "lines of {account}");
    }

    assert_payments_agree(&api, &history);

    for (number, order) in all.iter().flat_map(|line| &line.orders).collect::<BTreeSet<_>>().into_iter().enumerate() {
        let tagged: Vec<_> = all.iter().filter(|line| line.order.as_ref() == Some(order)).collect();
        let requests = {
            let voids = history.voids.iter().filter(|line| line.order.as_ref() == Some(order));
            tagged.iter().copied().chain(voids).map(|line| &line.request).collect::<BTreeSet<_>>()
        };
        let whole_requests = rows(all.iter().filter(|line| requests.contains(&line.request)));
        assert_eq!(searched(&api, &format!("&meta=order:{order}")), whole_requests, "search for {order}");
        // A sample, because these cost more.
        if number % 5 == 0 {
            let found = ctl.json(&["find", "--meta", &format!("order={order}")]).unwrap();
            assert_eq!(payments(&found), rows(tagged), "find {order}");
            let html = page(&api, &api.token, &format!("/search?q={order}"));
            assert!(requests.iter().all(|id| html.contains(&format!("/request?id={id}\""))), "UI search for {order}");
        }
    }
    for line in all.iter().filter(|line| line.captures.is_some() || line.refunds.is_some()).step_by(5) {
        let html = page(&api, &api.token, &format!("/request?id={}", line.request));
        for shown in [html, ctl.text(&["show", &line.request]).unwrap()] {
            assert!(line.orders.iter().chain([&line.memo]).all(|part| shown.contains(part)), "{line:?}: {shown}");
        }
    }
}

/// Every reader has the same amount, refunded amount and state of each request.
fn assert_payments_agree(api: &Api, history: &History) {
    let ctl = api.cluster.ctl(0);
    let csv = page(api, &api.token, "/payments.csv?type=all");
    let mut plain = 0;
    for id in history.movements.iter().map(|line| &line.request).chain(&history.refused).collect::<BTreeSet<_>>() {
        let payment = &api.get(&format!("/v1/requests/{id}")).json["payment"];
        assert_eq!(ctl.json(&["show", id]).unwrap()["payment"], *payment, "{id}");
        let figures = &payment["amounts"][0];
        let [state, amount, refunded] = [&payment["state"], &figures["amount"], &figures["refunded"]].map(text);
        let cells = csv
            .lines()
            .map(|line| line.split(',').collect::<Vec<_>>())
            .find(|cells| cells.get(2) == Some(&id.as_str()));
        let cells = cells.unwrap_or_else(|| panic!("no {id} in {csv}"));
        let listed_refund = if cells[7].is_empty() { "0" } else { cells[7] };
        assert_eq!([cells[4], cells[cells.len() - 2], listed_refund], [&state, &amount, &refunded], "{id}");
        let filtered =
            page(api, &api.token, &format!("/payments.csv?type=all&state={state}&min={amount}&max={amount}"));
        assert!(filtered.contains(&format!(",{id},")), "{id} {payment}: {filtered}");

        let mut lines = history.movements.iter().filter(|line| line.request == *id);
        if let Some(line) = lines.find(|line| line.step.is_none() && line.refunds.is_none()) {
            let is_refunded = |other: &&Expected| {
                other
                    .refunds
                    .as_ref()
                    .is_some_and(|refunded| refunded == id || Some(refunded) == line.captures.as_ref())
            };
            let expected: u64 = history.movements.iter().filter(is_refunded).map(|refund| refund.amount).sum();
            assert_eq!([amount, refunded], [line.amount, expected].map(|units| units.to_string()), "{id}");
            plain += 1;
        }
    }
    assert!(plain > 0, "no figure was compared with the history");
}

fn assert_is_varied(History { movements, refused, .. }: &History) {
    let mut captures: BTreeMap<&String, usize> = BTreeMap::new();
    for line in movements.iter().filter(|line| line.captures.is_some()) {
        *captures.entry(&line.request).or_default() += 1;
    }
    assert!(captures.values().any(|count| *count > 1), "no transaction captures two holds");
    let has_steps = |id: &String| movements.iter().any(|line| line.request == *id && line.step.is_some());
    assert!(movements.iter().any(|line| line.refunds.as_ref().is_some_and(has_steps)), "no step is refunded");
    assert!(movements.iter().any(|line| line.refunds.is_some() && line.orders.len() > 1), "no refund inherits");
    assert!(!refused.is_empty(), "nothing is refused");
}

fn events(api: &Api, first: u64) -> Vec<Row> {
    let mut listener = api.gateway.listen(&api.token, first, None).unwrap();
    let events = std::iter::from_fn(|| listener.next_event().unwrap()).take_while(|event| event["id"] != "last");
    let moved = |event: Value| {
        let id = event.get("transaction").unwrap_or(&event["id"]);
        list(&event["movements"]).map(|leg| row(id, leg)).collect::<Vec<_>>()
    };
    events.flat_map(moved).collect()
}

fn searched(api: &Api, criteria: &str) -> Vec<Row> {
    let found = api.get(&format!("/v1/search?limit=1000{criteria}")).json;
    let hits = list(&found["requests"]).rev();
    hits.flat_map(|hit| list(&hit["movements"]).map(|leg| row(&hit["id"], leg))).filter(is_sent).collect()
}

fn payments(found: &Value) -> Vec<Row> {
    list(&found["payments"]).map(|payment| row(&payment["id"], payment)).filter(is_sent).collect()
}

fn postings(account: &str, report: &Value) -> Vec<Row> {
    let row = |posting: &Value| {
        let [id, other, change, memo] = ["id", "counterpart", "change", "memo"].map(|field| text(&posting[field]));
        match change.strip_prefix('-') {
            Some(amount) => [id, account.to_owned(), other, amount.to_owned(), memo],
            None => [id, other, account.to_owned(), change.trim_start_matches('+').to_owned(), memo],
        }
    };
    list(&report["postings"]).filter(|posting| posting["change"] != "0").map(row).filter(is_sent).collect()
}

fn journal(journal: &str) -> Vec<Row> {
    let row = |entry: &str| {
        let mut lines = entry.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(';'));
        let (id, memo) = lines.next()?.split_once(" (")?.1.split_once(')')?;
        let (from, _) = lines.next()?.split_once("  ")?;
        let (to, amount) = lines.next()?.split_once("  ")?;
        Some([id, from, to, amount, memo].map(|field| field.trim().to_owned()))
    };
    journal.split("\n\n").filter_map(row).filter(is_sent).collect()
}

#[tokio::test]
async fn restricted_token_matches_only_what_its_own_lines_inherit() {
    let api = Api::upgraded(Plan { balance: 100, ..Plan::new(1) }).await;
    for (id, from, to, secret) in [("theirs", "a2", "a3", "walnut"), ("ours", "a0", "a1", "maple")] {
        let mut body = with(hold(from, to, "10"), "memo", &format!("{secret}-memo"));
        body["metadata"] = json!({ "order": format!("{secret}-order") });
        api.commit("/v1/holds", id, &body);
    }
    api.commit(
        "/v1/transactions",
        "both",
        &steps(["theirs", "ours"].map(|hold| json!({ "op": "post", "hold": hold }))),
    );
    api.commit("/v1/requests/both/reverse", "back", &json!({}));

    let listed = api.cluster.ctl(0).text(&["find", "--meta", "order=maple-order"]).unwrap();
    assert!(listed.contains("captured by both"), "{listed}");
    assert!(!listed.contains("walnut"), "{listed}");

    for rights in [
        "one --role read --account a0",
        "two --role read --account a0 --account x",
        "wallet --role spend --account a0 --ids wallet:",
    ] {
        let token = api.add_token(rights);
        let search = |criteria: &str| api.get_as(&token, &format!("/v1/search?{criteria}")).json;
        let ids = |criteria: &str| list(&search(criteria)["requests"]).map(|hit| text(&hit["id"])).collect::<Vec<_>>();
        for own in ["meta=order:maple-order", "q=maple-order", "q=maple-memo"] {
            assert_eq!(ids(own), ["back", "both", "ours"], "{rights}: {own}");
        }
        for (right, wrong) in
            [("meta=order:walnut-order", "meta=order:oak"), ("q=walnut-order", "q=oak"), ("q=walnut-memo", "q=oak")]
        {
            for more in ["", "&limit=1", "&limit=1&account=a0"] {
                assert_eq!(
                    search(&format!("{right}{more}")),
                    search(&format!("{wrong}{more}")),
                    "{rights}: {right}{more}"
                );
            }
        }
        for id in ["both", "back"] {
            let html = page(&api, &token, &format!("/request?id={id}"));
            assert!(html.contains("maple-order"), "{rights}: {html}");
            assert!(!html.contains("walnut"), "{rights}: {html}");
        }
    }
}
