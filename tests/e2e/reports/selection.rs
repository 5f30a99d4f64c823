//! A report selects exactly what was asked for, or fails: heights and dates, prefixes, empty filters and searches.

use std::collections::BTreeSet;

use raftbank_tests::cluster::{Cluster, Plan};
use raftbank_tests::ctl::Ctl;
use raftbank_tests::gateway::{Answer, Gateway};
use serde_json::{Value, json};

struct Ledger {
    ctl: Ctl,
    gateway: Gateway,
    token: String,
    _cluster: Cluster,
}

impl Ledger {
    async fn after(commands: &str) -> Self {
        let mut cluster = Cluster::start(Plan::new(1)).await.unwrap();
        cluster.leader().await.unwrap();
        let gateway = Gateway::start(&cluster).await.unwrap();
        let token = gateway.token(&["add", "app", "--role", "read,operate"]).unwrap();
        let ledger = Self { ctl: cluster.ctl(0), gateway, token, _cluster: cluster };
        for command in commands.split("; ") {
            ledger.text(command);
        }
        ledger
    }

    fn text(&self, line: &str) -> String {
        self.ctl.text(&words(line)).unwrap()
    }

    fn json(&self, line: &str) -> Value {
        self.ctl.json(&words(line)).unwrap()
    }

    /// The message of a command that must fail with this exit code, and print no result.
    fn refusal(&self, exit_code: i32, line: &str) -> String {
        let output = self.ctl.run(&words(line)).unwrap();
        assert!(output.status.code() == Some(exit_code) && output.stdout.is_empty(), "{line}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn get(&self, path: &str) -> Answer {
        let cookie = format!("raftbank={}", self.token);
        self.gateway.ask(&self.token, &format!("GET {path}"), &[("cookie", &cookie)], None).unwrap()
    }

    fn attest(&self, id: &str, prefix: &str) -> Answer {
        self.gateway.write(&self.token, "/v1/attestations", id, &json!({ "prefix": prefix })).unwrap()
    }
}

/// `''` stands for an empty word.
fn words(line: &str) -> Vec<&str> {
    line.split(' ').map(|word| if word == "''" { "" } else { word }).collect()
}

fn column<'a>(rows: &'a Value, name: &str) -> Vec<&'a str> {
    rows.as_array().into_iter().flatten().map(|row| row[name].as_str().unwrap()).collect()
}

const SALES: &str =
    "open sales; open sales:eu; open salestax; deposit sales 1; deposit sales:eu 20; deposit salestax 300";

#[tokio::test]
async fn number_that_reads_as_a_date_is_refused_and_block_n_is_a_height() {
    let ledger = Ledger::after("transfer a0 a1 5; transfer a0 a1 7").await;
    for command in ["balance a1 --at", "accounts --at", "totals a1 --at", "statement a1 --to", "export --to"] {
        let refusal = ledger.refusal(2, &format!("{command} 2027"));
        assert!(refusal.contains("block:2027") && refusal.contains("2027-12-31"), "{command}: {refusal}");
        assert_eq!(ledger.text(&format!("{command} block:1")), ledger.text(&format!("{command} 1")));
    }
    assert_eq!(ledger.text("export --to block:2027"), ledger.text("export"));
    assert_eq!(ledger.json("block block:1")["height"], 1);
    assert_eq!(ledger.json("balance a1 --proof --at block:1")["height"], 1);
    // A proof takes no date, so the number has one reading.
    assert_eq!(ledger.ctl.impatient().fails(4, &words("balance a1 --proof --at 2027")).unwrap(), "no_checkpoint");

    for route in ["accounts/a1?at", "accounts?at", "totals?at", "accounts/a1/statement?to", "search?to"] {
        let refused = ledger.get(&format!("/v1/{route}=202612"));
        assert_eq!((refused.status, refused.code()), (400, "bad_range"), "{route}");
        assert!(refused.text.contains("block:202612") && refused.text.contains("2026-12-31"), "{}", refused.text);
        let named = ledger.get(&format!("/v1/{route}=block:1"));
        assert_eq!((named.status, named.json), (200, ledger.get(&format!("/v1/{route}=1")).json), "{route}");
    }
    assert_eq!(ledger.get("/v1/accounts/a1/proof?at=block:1").json["height"], 1);
    assert_eq!(ledger.get("/proof?account=a1&at=block:1&file=proof").status, 200);
}

#[tokio::test]
async fn report_at_a_time_says_that_it_selects_by_commit() {
    let ledger = Ledger::after("open cash:ada; deposit cash:ada 9 --date 2020-11-30").await;
    let rule = "selects by commit, and a day such as 2026-12-31 by value date";
    let totals = ledger.text("totals cash: --at 2020-12-31T23:59:59Z");
    assert!(totals.contains(rule), "{totals}");
    assert!(ledger.refusal(3, "balance cash:ada --at 2020-12-31T23:59:59Z").contains(rule));
    assert_eq!(ledger.json("totals cash: --at 2020-12-31")["totals"][0]["positive"], "9");
}

#[tokio::test]
async fn time_that_two_zones_read_differently_is_refused() {
    let ledger = Ledger::after("time-zone Asia/Tokyo").await;
    let run = |at: &str| ledger.ctl.command(&["accounts", "--at", at]).unwrap().env("TZ", "UTC").output().unwrap();
    let refused = run("2020-11-30 18:00");
    assert_eq!(refused.status.code(), Some(2), "{refused:?}");
    for advice in ["2020-11-30 18:00 Asia/Tokyo", "2020-11-30 18:00:00+00:00"] {
        assert!(String::from_utf8_lossy(&refused.stderr).contains(advice), "{refused:?}");
        assert!(run(advice).status.success(), "{advice}");
    }
}

#[tokio::test]
async fn prefix_ends_at_a_separator_unless_it_has_a_star() {
    let ledger = Ledger::after(SALES).await;
    for (prefix, sum, names) in [
        ("sales", "21", &["sales", "sales:eu"][..]),
        ("sales:", "20", &["sales:eu"]),
        ("sales*", "321", &["sales", "sales:eu", "salestax"]),
    ] {
        for (flag, parameter) in [("", ""), (" --at today", "&at=today")] {
            assert_eq!(ledger.json(&format!("totals {prefix}{flag}"))["totals"][0]["positive"], sum);
            assert_eq!(
                ledger.get(&format!("/v1/totals?prefix={prefix}{parameter}")).json["totals"][0]["positive"],
                sum
            );
            assert_eq!(
                column(&ledger.json(&format!("accounts --prefix {prefix}{flag}"))["accounts"], "account"),
                names
            );
            let listed = ledger.get(&format!("/v1/accounts?prefix={prefix}{parameter}")).json;
            assert_eq!(column(&listed["accounts"], "account"), names);
        }
        for turnover in
            [ledger.json(&format!("turnover {prefix}")), ledger.get(&format!("/v1/turnover?prefix={prefix}")).json]
        {
            assert_eq!(column(&turnover["rows"], "account"), names);
            assert_eq!(turnover["accounts"], names.len());
        }
        let page = ledger.get(&format!("/totals?prefix={prefix}")).text;
        assert!(page.contains(&format!(">{sum}<")), "{prefix}: {page}");
        let today = &ledger.json("turnover sales")["to"];
        let page = ledger.get(&format!("/month-end?under={prefix}&at={}", today.as_str().unwrap())).text;
        assert!(page.contains("sales:"), "{page}");
        assert_eq!(page.contains("salestax"), prefix == "sales*", "{page}");
    }
}

#[tokio::test]
async fn account_type_covers_whole_words_and_must_cover_an_account() {
    let ledger = Ledger::after(&format!("{SALES}; open idle")).await;
    let export = "export --format beancount --account-type";
    let tax = |rules: &str| {
        let journal = ledger.text(&format!("{export} {rules}"));
        journal.lines().find(|line| line.contains(" open ") && line.contains("alestax")).unwrap().to_owned()
    };
    assert!(tax("sales=income --account-type idle=expense").contains("Liabilities:"));
    assert!(tax("sales*=income").contains("Income:"));
    assert!(tax("sales=income --account-type sales*=equity").contains("Equity:"));
    assert!(ledger.refusal(2, &format!("{export} sale=income")).contains("'sale*'"));
    assert_eq!(ledger.get("/v1/export?format=hledger&account_type=sale=income").status, 400);
}

#[tokio::test]
async fn attestation_never_sums_a_longer_name_unasked() {
    let ledger = Ledger::after("open sales; open sales:eu; deposit sales 1; attest sales --id before").await;
    assert_eq!(ledger.attest("by-app", "sales").status, 201);
    // One of these names sorts after those with a colon, and one before.
    for longer in ["salestax", "sales-tax"] {
        ledger.text(&format!("open {longer}"));
        let refusal = ledger.refusal(2, "attest sales --id after");
        assert!(refusal.contains(longer) && refusal.contains("'sales*'"), "{refusal}");
        assert_eq!(ledger.attest("after", "sales").code(), "bad_name");
    }
    assert_eq!(ledger.json("attest sales --id before")["duplicate"], true);
    assert_eq!(ledger.attest("by-app", "sales").json["duplicate"], true);
    assert_eq!(ledger.json("attest sales* --id after")["totals"][0]["accounts"], 4);
}

#[tokio::test]
async fn empty_prefix_or_filter_never_means_everything() {
    let ledger = Ledger::after("put colour red; attest * --id all").await;
    let lines = "totals ''; turnover ''; attest ''; attest '' --id new; accounts --prefix ''; get --list ''; find ''; \
        find --account ''; find --amount ''; find --by ''; holds ''; turnover --account ''; statement a0 --from ''; \
        balance a0 --at ''; balance a0 --proof --at ''; statement a0 --limit 1 --after ''";
    for line in lines.split("; ") {
        ledger.refusal(2, line);
    }
    assert_eq!(ledger.attest("new", "").status, 400);
    // An attestation of all accounts is recorded with the empty prefix, and can be retried with it.
    assert_eq!(ledger.ctl.json(&["attest", "", "--id", "all"]).unwrap()["duplicate"], true);
    assert_eq!(ledger.json("totals *")["totals"], ledger.get("/v1/totals").json["totals"]);
}

#[tokio::test]
async fn own_metadata_replaces_the_inherited_value() {
    let ledger = Ledger::after(
        "transfer a0 a1 9 --id top --meta kind=topup --meta order=7; refund top 1 --id own --meta kind=refund; \
         refund top 1 --id plain; hold a0 a1 5 --id held --meta kind=topup; capture held --id took --meta kind=sale; \
         refund took 1 --id back",
    )
    .await;
    for (query, ids) in [
        ("meta=kind:topup", &["held", "plain", "top"][..]),
        ("q=kind:topup", &["held", "plain", "top"]),
        ("meta=kind:refund&meta=order:7", &["own"]),
        ("meta=kind:sale", &["back", "took"]),
    ] {
        assert_eq!(column(&ledger.get(&format!("/v1/search?{query}")).json["requests"], "id"), ids, "{query}");
    }
    assert_eq!(column(&ledger.json("find --meta kind=topup")["payments"], "id"), ["top", "plain"]);
}

#[tokio::test]
async fn find_and_http_search_find_the_same() {
    let ledger = Ledger::after(
        "open cust:1 --id opened --meta email=ada@example.org; annotate cust:1 --id noted --meta tier=gold; \
         deposit cust:1 9 --id paid --meta ref=invoice-17; hold cust:1 a0 2 --id held --memo hotel; \
         refund paid 1 --id back",
    )
    .await;
    ledger.ctl.fails(3, &words("transfer cust:1 a0 99 --id declined --memo hotel")).unwrap();
    for text in ["ada@example.org", "email:ada@example.org", "GOLD", "invoice", "hotel", "cust:1", "paid"] {
        let found = ledger.json(&format!("find {text}"));
        let found =
            BTreeSet::from_iter([column(&found["payments"], "id"), column(&found["other_requests"], "id")].concat());
        let searched = ledger.get(&format!("/v1/search?q={text}")).json;
        assert!(!found.is_empty(), "{text}");
        assert_eq!(found, BTreeSet::from_iter(column(&searched["requests"], "id")), "{text}");
    }
    assert!(ledger.text("find ada@example.org --account cust:1").contains("opened"));
}
