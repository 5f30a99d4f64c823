//! Writes and reports share the ledger's day. At any hour, one of the zones here has another date than UTC.

use base64::prelude::{BASE64_STANDARD, Engine};
use raftbank_client::ledger::Day;
use raftbank_tests::cluster::Plan;
use raftbank_tests::ctl::DevUp;
use raftbank_tests::wait::{avoid_midnight, avoid_midnight_at};
use serde_json::{Value, json};

use super::{Api, hold, op, steps, transfer, with};

const ZONES: [(&str, i32); 2] = [("Pacific/Kiritimati", 14), ("Etc/GMT+12", -12)];

fn avoid_every_midnight() {
    avoid_midnight();
    for (_, hours) in &ZONES {
        avoid_midnight_at((*hours).into());
    }
}

fn ids(postings: &Value) -> Vec<&str> {
    postings.as_array().unwrap().iter().map(|posting| posting["id"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn payments_get_the_local_day_and_retries_survive_a_change_of_zone() {
    avoid_every_midnight();
    let api = Api::start(Plan::new(3)).await;
    let ctl = api.cluster.ctl(1);
    let customer = api.add_token_without_ids("customer --role spend --account a0 --up-to 100");
    assert_eq!(ctl.json(&["time-zone"]).unwrap()["time_zone"], Value::Null);
    std::fs::write(ctl.file("rows.csv"), "a0,a1,3\n").unwrap();
    let mut writes = Vec::new();
    for (zone, hours) in ZONES {
        ctl.text(&["time-zone", &zone.to_lowercase()]).unwrap();
        let id = |name: &str| format!("{name}{hours}");
        let new = [
            (&customer, "/v1/transfers".to_owned(), id("paid"), transfer("a0", "a1", "10")),
            (&api.token, "/v1/holds".to_owned(), id("held"), hold("a0", "a1", "5")),
            (&api.token, format!("/v1/holds/{}/post", id("held")), id("captured"), json!({})),
            (&api.token, "/v1/holds".to_owned(), id("stay"), hold("a2", "a3", "5")),
            (
                &api.token,
                format!("/v1/holds/{}/post", id("stay")),
                id("night"),
                json!({ "amount": "2", "final": false }),
            ),
            (&api.token, format!("/v1/requests/{}/reverse", id("stay")), id("night-back"), json!({})),
            (&api.token, "/v1/transactions".to_owned(), id("drawn"), steps([op("draw", transfer("a0", "a1", "2"))])),
            (&api.token, format!("/v1/requests/{}/reverse", id("paid")), id("part"), json!({ "amount": "4" })),
            (&api.token, format!("/v1/requests/{}/reverse", id("paid")), id("rest"), json!({})),
        ];
        for (token, path, id, body) in &new {
            let response = api.gateway.write(token, path, id, body).unwrap();
            assert_eq!((response.status, &response.json["warnings"]), (201, &Value::Null), "{}", response.text);
        }
        writes.extend(new);
        ctl.text(&["transfer", "--batch", "rows.csv", "--id-prefix", &id("file")]).unwrap();

        let paid = api.get(&format!("/v1/requests/{}", id("paid"))).json;
        let today = Day::local(paid["time_ms"].as_u64().unwrap(), hours * 3_600).to_string();
        assert_eq!(paid["date"], today);
        let shown = ctl.json(&["time-zone"]).unwrap();
        assert_eq!([&shown["time_zone"], &shown["today"]], [zone, &today]);
        let expected = ["paid", "captured", "drawn", "part", "rest"].map(id).into_iter().chain([id("file") + ":1"]);
        let expected: Vec<_> = expected.collect();
        let by_http = api.get("/v1/accounts/a1/statement?from=today&to=today").json;
        let by_bankctl = ctl.json(&["statement", "a1", "--from", "today"]).unwrap();
        for statement in [by_http, by_bankctl] {
            // The initial balance may count on the same day.
            assert!(
                ids(&statement["postings"]).ends_with(&expected.iter().map(String::as_str).collect::<Vec<_>>()),
                "{statement}"
            );
        }
        let csv = ctl.text(&["-o", "csv", "statement", "a1", "--from", "today"]).unwrap();
        assert!(csv.lines().last().unwrap().starts_with(&today), "{csv}");
        assert!(ctl.text(&["export", "--from", "today", "--to", "today"]).unwrap().contains(&id("rest")));
        let day = &api.get("/v1/turnover?prefix=a1&from=today&group=day").json["rows"][0];
        assert_eq!([&day["day"], &day["out"]], [&today, "10"]);
        assert_eq!(api.get("/v1/totals?prefix=a1&at=2199-01-01").json["date"], today);

        assert_eq!([&api.get("/v1/period").json["time_zone"], &api.get("/v1/period").json["today"]], [zone, &today]);

        // Every reader lists what moves no money on the local day.
        let account = id("new");
        api.commit("/v1/accounts", &account, &json!({ "account": account }));
        assert_eq!(ctl.json(&["balance", &account, "--at", "today"]).unwrap()["balance"], "0");
        api.commit("/v1/holds", &id("open"), &hold("a2", &account, "1"));
        api.commit(&format!("/v1/holds/{}/void", id("open")), &id("void"), &json!({}));
        assert_eq!(api.post("/v1/transfers", &id("declined"), &transfer(&account, "a2", "1")).status, 422);
        let unmoved = ["new", "open", "void", "declined"].map(id);
        let history = ctl.json(&["history", &account, "--from", "today", "--to", "today"]).unwrap();
        assert_eq!(ids(&history["postings"]), unmoved);
        let found = api.get(&format!("/v1/search?account={account}&from={today}&to={today}")).json;
        let whole = api.get(&format!("/v1/accounts/{account}/history")).json;
        for rows in [&history["postings"], &found["requests"], &whole["postings"]] {
            assert_eq!(
                rows.as_array().unwrap().iter().map(|row| &row["date"]).collect::<Vec<_>>(),
                [&today; 4],
                "{rows}"
            );
        }
        for id in &unmoved {
            assert!(ctl.text(&["show", id]).unwrap().contains(&format!("date     {today}")), "{id}");
        }
        assert_eq!(api.get(&format!("/v1/requests/{}", id("void"))).json["date"], today);
        let cookie = format!("raftbank={}", api.token);
        let page = |path: &str| api.gateway.ask("", &format!("GET {path}"), &[("cookie", &cookie)], None).unwrap().text;
        let listed = page(&format!("/payments?account=a2&type=hold&from={today}&to={today}"));
        assert!(listed.contains(&id("open")), "{listed}");
        assert!(!listed.contains("(value)"), "{listed}");
        assert!(page(&format!("/account?name={account}&from={today}&to={today}")).contains(&id("open")));
        // The index's tag for a later date goes by the day in UTC.
        let tomorrow = Day::local(paid["time_ms"].as_u64().unwrap() + 86_400_000, hours * 3_600).to_string();
        api.commit("/v1/transfers", &id("ahead"), &with(transfer("a2", "a3", "1"), "date", &tomorrow));
        assert!(page("/payments?state=future_dated").contains(&id("ahead")));
        for download in ["/payments.csv?account=a1", "/statement.csv?name=a1"] {
            assert!(page(download).contains(&format!("{hours:+03}:00")), "{download}: {}", page(download));
        }

        let refusal = api.post("/v1/period/close", "close", &json!({ "day": today }));
        assert_eq!((refusal.status, refusal.code()), (422, "period_not_past"));
        assert!(refusal.text.contains(zone), "{}", refusal.text);
    }
    let height = api.height();
    for (token, path, id, body) in &writes {
        assert_eq!(api.outcome(token, path, id, body), "200", "{id}");
    }
    ctl.text(&["transfer", "--batch", "rows.csv", "--id-prefix", "file14"]).unwrap();
    assert_eq!(api.height(), height);
    ctl.json(&["verify"]).unwrap();
}

#[tokio::test]
async fn without_a_zone_today_is_the_day_in_utc_for_every_reader() {
    avoid_midnight();
    let api = Api::start(Plan { level: 4, ..Plan::new(1) }).await;
    let ctl = api.cluster.ctl(0);
    api.commit("/v1/transfers", "paid", &transfer("a0", "a1", "1"));
    // In the first it is always tomorrow, and in the second yesterday.
    for zone in ["EAST-24", "WEST+24"] {
        let mut command = ctl.command(&["-o", "json", "statement", "a1", "--from", "today", "--to", "today"]).unwrap();
        let statement: Value = serde_json::from_slice(&command.env("TZ", zone).output().unwrap().stdout).unwrap();
        assert!(ids(&statement["postings"]).contains(&"paid"), "{zone}: {statement}");
    }
    assert_eq!(ctl.fails(3, &["time-zone", "Europe/Berlin"]).unwrap(), "upgrade_required");
    ctl.fails(2, &["time-zone", "Europe/Berln"]).unwrap();
}

#[test]
fn new_ledger_starts_with_its_zone_and_its_balances_count_today() {
    avoid_every_midnight();
    let dir = tempfile::tempdir().unwrap();
    let flags = ["-n", "1", "--no-http", "--time-zone", "Etc/GMT+12", "--accounts", "alice:100"];
    let up = DevUp::start(&dir.path().join("bank"), &flags).unwrap();
    let ctl = up.ctl("n1");
    ctl.text(&["debit", "alice", "1"]).unwrap();
    assert_eq!(ctl.json(&["time-zone"]).unwrap()["time_zone"], "Etc/GMT+12");
    assert_eq!(ctl.json(&["balance", "alice", "--at", "today"]).unwrap()["balance"], "99");

    ctl.save("chain", &["export"]).unwrap();
    let verifier = raftbank_tests::binaries::workspace().join("verifier/verify.py");
    let output = raftbank_tests::python().arg(verifier).arg("export").arg(ctl.file("chain")).output().unwrap();
    assert!(output.status.success(), "{output:?}");

    ctl.text(&["cluster", "new", "bundles", "n1=127.0.0.1", "--time-zone", "asia/tokyo"]).unwrap();
    let bundle = std::fs::read_to_string(ctl.file("bundles/n1.bundle")).unwrap();
    let origin = bundle.lines().find_map(|line| line.strip_prefix("origin = ")).unwrap().trim_matches('"');
    let genesis = String::from_utf8(BASE64_STANDARD.decode(origin).unwrap()).unwrap();
    assert!(genesis.contains("time_zone = \"Asia/Tokyo\""), "{genesis}");
}

#[test]
fn payment_file_is_refused_if_a_time_in_utc_is_on_another_day_of_the_ledger() {
    let dir = tempfile::tempdir().unwrap();
    let up = DevUp::start(&dir.path().join("bank"), &["-n", "1", "--no-http", "--accounts", "a:100,b:0"]).unwrap();
    let ctl = up.ctl("n1");
    let write = |date: &str| {
        std::fs::write(ctl.file("rows.csv"), format!("from,to,amount,date\na,b,1,{date}\na,b,2,{date}\n")).unwrap();
    };
    for (zone, refused, accepted) in [
        ("America/Los_Angeles", "2024-12-01T07:59:59.9Z", "2024-12-01T08:00:00Z"),
        ("America/Los_Angeles", "1 Jul 2024 6:59 GMT", "1 Jul 2024 7:00 GMT"),
        ("America/Los_Angeles", "2024-12-01 00:00:00+00", "2024-12-01 00:00:00"),
        ("Asia/Kolkata", "2024-11-30 18:30:00 +0000 UTC", "2024-11-30 18:29:59 UTC"),
        ("Asia/Kolkata", "2024-11-30T24:00:00Z", "2024-11-30"),
    ] {
        ctl.text(&["time-zone", zone]).unwrap();
        for command in [&["transfer", "--batch", "rows.csv", "--id-prefix", "p"][..], &["linked", "rows.csv"]] {
            write(refused);
            assert_eq!(ctl.fails(2, command).unwrap(), "bad_date", "{refused}");
            write(accepted);
            ctl.text(&[command, &["--dry-run"]].concat()).unwrap();
        }
    }
    assert_eq!(ctl.json(&["balance", "b"]).unwrap()["balance"], "0");
}
