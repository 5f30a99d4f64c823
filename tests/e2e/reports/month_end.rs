//! A month in a small shop, mirrored in a minimal model. Statements, trial balances, exports, hledger and beancount
//! must all agree with the model.
// Amounts are cents: 12_50 is 12.50.
#![allow(clippy::inconsistent_digit_grouping)]

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::{Context, Result, ensure};
use raftbank_tests::accounting::{self, Balances};
use raftbank_tests::ctl::{Ctl, DevUp};
use raftbank_tests::long;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

/// The last day before the month, its first one, and its last.
const BEFORE: &str = "2024-01-31";
const FIRST: &str = "2024-02-01";
const LAST: &str = "2024-02-29";
/// The day of payments without a value date. It sorts after all dates.
const TODAY: &str = "today";

const CUSTOMERS: [&str; 5] = ["anna", "ben", "cleo", "dora", "kim"];

/// Committed, or refused with this code.
type Outcome = Result<(), &'static str>;

/// A committed payment.
#[derive(Clone)]
struct Payment {
    id: String,
    day: String,
    from: &'static str,
    to: &'static str,
    cents: i64,
}

/// The expected state of the ledger.
#[derive(Default)]
struct Model {
    payments: Vec<Payment>,
    held: BTreeMap<&'static str, i64>,
    overdrafts: BTreeMap<&'static str, i64>,
}

impl Model {
    /// An account's balance at the end of a day.
    fn balance(&self, account: &str, day: &str) -> i64 {
        let changes = self.payments.iter().filter(|payment| payment.day.as_str() <= day).map(|payment| match account {
            _ if account == payment.from => -payment.cents,
            _ if account == payment.to => payment.cents,
            _ => 0,
        });
        changes.sum()
    }

    fn can_pay(&self, account: &str, cents: i64) -> Outcome {
        let [held, overdraft] = [&self.held, &self.overdrafts].map(|of| of.get(account).copied().unwrap_or(0));
        let free = self.balance(account, TODAY) - held + overdraft;
        if account.starts_with("world") || cents <= free { Ok(()) } else { Err("insufficient_funds") }
    }

    fn pay(&mut self, id: &str, day: &str, from: &'static str, to: &'static str, cents: i64) -> Outcome {
        self.can_pay(from, cents)?;
        self.payments.push(Payment { id: id.to_owned(), day: day.to_owned(), from, to, cents });
        Ok(())
    }

    fn accounts(&self) -> Vec<&'static str> {
        let mut all: Vec<&str> = self.payments.iter().flat_map(|payment| [payment.from, payment.to]).collect();
        all.sort_unstable();
        all.dedup();
        all
    }

    fn balances(&self, day: &str) -> Balances {
        let accounts = self.accounts().into_iter().map(|account| (account, self.balance(account, day)));
        let reported = |(account, cents)| (String::from(account), format!("{} {}", money(cents), currency(account)));
        accounts.filter(|(_, cents)| *cents != 0).map(reported).collect()
    }
}

fn money(cents: i64) -> String {
    format!("{}{}.{:02}", if cents < 0 { "-" } else { "" }, cents.abs() / 100, cents.abs() % 100)
}

fn cents(text: &Value) -> Result<i64> {
    Ok(text.as_str().context("an amount")?.replace('.', "").parse()?)
}

/// The names of dollar accounts end in `usd`.
fn currency(account: &str) -> &'static str {
    if account.to_lowercase().ends_with("usd") { "USD" } else { "EUR" }
}

/// A client of the ledger, and the model.
struct Shop {
    ctl: Ctl,
    model: Model,
    rng: ChaCha8Rng,
}

impl Shop {
    /// Runs a command and checks its outcome.
    fn expect(&self, expected: Outcome, arguments: &[&str]) -> Result<()> {
        match expected {
            Ok(()) => drop(self.ctl.json(arguments)?),
            Err(code) => ensure!(self.ctl.fails(3, arguments)? == code, "{arguments:?}: not {code}"),
        }
        Ok(())
    }

    fn pay(&mut self, id: &str, day: &str, from: &'static str, to: &'static str, cents: i64) -> Result<()> {
        let outcome = self.model.pay(id, day, from, to, cents);
        self.expect(outcome, &["transfer", from, to, &money(cents), "--id", id, "--date", day])
    }

    /// Refunds part of a payment.
    fn refund(&mut self, id: &str, day: &str, payment: &Payment, cents: i64) -> Result<()> {
        let outcome = self.model.pay(id, day, payment.to, payment.from, cents);
        self.expect(outcome, &["refund", &payment.id, &money(cents), "--id", id, "--date", day])
    }

    /// A linked transfer: all legs commit, or none.
    fn linked(&mut self, id: &str, day: &str, legs: &[(&'static str, &'static str, i64)]) -> Result<()> {
        let before = self.model.payments.len();
        let outcome = legs.iter().try_for_each(|(from, to, cents)| self.model.pay(id, day, from, to, *cents));
        if outcome.is_err() {
            self.model.payments.truncate(before);
        }
        let row = |(from, to, cents): &(&str, &str, i64)| format!("{from},{to},{},{from} to {to}\n", money(*cents));
        std::fs::write(self.ctl.file("linked.csv"), legs.iter().map(row).collect::<String>())?;
        self.expect(outcome, &["linked", "linked.csv", "--id", id, "--date", day])
    }

    fn open(&mut self) -> Result<()> {
        for account in CUSTOMERS.into_iter().chain(["shop", "supplier", "fees", "gone", "shop:usd", "hank:usd"]) {
            self.ctl.text(&["open", account, "--asset", currency(account)])?;
        }
        for account in ["house:eur", "house:usd"] {
            self.ctl.text(&["open", account, "--asset", currency(account), "--overdraft", "unlimited"])?;
            self.model.overdrafts.insert(account, i64::MAX / 2);
        }
        self.overdraft("kim", 50_00)?;
        for (number, account) in CUSTOMERS.into_iter().chain(["gone", "hank:usd"]).enumerate() {
            let id = format!("first:{number}");
            let world = if account == "hank:usd" { "world:USD" } else { "world:EUR" };
            self.model.pay(&id, BEFORE, world, account, 250_00).expect("cash");
            self.ctl.text(&["credit", account, "250", "--id", &id, "--date", BEFORE])?;
        }
        Ok(())
    }

    fn overdraft(&mut self, account: &'static str, cents: i64) -> Result<()> {
        self.model.overdrafts.insert(account, cents);
        self.ctl.text(&["overdraft", account, &money(cents)]).map(drop)
    }

    /// A week's sales, wages and purchases as one payment file. Some customers lack the funds.
    fn batch(&mut self, week: usize, rows: usize) -> Result<()> {
        let mut file = "id,date,from,to,amount,memo\n".to_owned();
        let mut outcomes = Vec::new();
        for row in 0..rows {
            let customer = *CUSTOMERS.choose(&mut self.rng).expect("some");
            let (from, to) = match self.rng.random_range(0..10) {
                0 => ("world:EUR", customer),
                1 => ("shop", "supplier"),
                2 => ("world:USD", "hank:usd"),
                3 | 4 => ("hank:usd", "shop:usd"),
                _ => (customer, "shop"),
            };
            let cents = self.rng.random_range(1..=if from.starts_with("world") { 400_00 } else { 90_00 });
            let day = format!("2024-02-{:02}", (7 * week + self.rng.random_range(1..=8)).min(29));
            let id = format!("week-{week}:{row}");
            outcomes.push(self.model.pay(&id, &day, from, to, cents));
            _ = writeln!(
                file,
                "{id},{day},{from},{to},{},\"week {week}, \"\"{row}\"\"\n; thanks | bye\"",
                money(cents)
            );
        }
        let reported = self.ctl.run_with(&["-o", "jsonl", "transfer", "--batch", "-"], file.as_bytes())?;
        let reported = String::from_utf8(reported.stdout)?;
        ensure!(reported.lines().count() == rows, "{reported}");
        for (line, outcome) in reported.lines().zip(outcomes) {
            let reported: Value = serde_json::from_str(line)?;
            ensure!(reported["error"]["code"].as_str() == outcome.err(), "{reported}, not {outcome:?}");
        }
        Ok(())
    }

    /// A week's refunds, corrections, fees and holds.
    fn week(&mut self, week: usize) -> Result<()> {
        let day = &format!("2024-02-{:02}", 7 * week + 7);
        let id = |what: &str| format!("{what}-{week}");
        let sales: Vec<Payment> = self.model.payments.iter().filter(|sale| sale.to == "shop").cloned().collect();
        let mut sales = sales.iter().rev().filter(|sale| sale.cents > 3 && sale.day <= *day).take(2);

        // One full and one partial refund. Neither can exceed the payment.
        let whole = sales.next().context("a sale")?;
        let part = sales.next().context("another sale")?;
        self.refund(&id("whole"), day, whole, whole.cents)?;
        self.expect(Err("exceeds_original"), &["refund", &whole.id, "0.01"])?;
        self.refund(&id("part"), day, part, part.cents - 2)?;
        self.expect(Err("exceeds_original"), &["refund", &part.id, "0.03"])?;
        self.refund(&id("rest"), day, part, 2)?;

        // Booked on the wrong account, and corrected.
        self.pay(&id("wages"), day, "world:EUR", "anna", 500_00)?;
        self.pay(&id("wrong"), day, "anna", "ben", 123_45)?;
        let wrong = self.model.payments.last().context("the wrong one")?.clone();
        self.expect(Err("asset_mismatch"), &["transfer", "anna", "shop:usd", "1.00"])?;
        self.refund(&id("undone"), day, &wrong, 123_45)?;
        self.pay(&id("right"), day, "anna", "shop", 123_45)?;

        // A fee, and a currency exchange through the house accounts.
        self.linked(&id("fee"), day, &[("anna", "shop", 20_00), ("shop", "fees", 35)])?;
        self.linked(&id("exchange"), day, &[("anna", "house:eur", 10_00), ("house:usd", "hank:usd", 10_87)])?;
        self.linked(&id("too-much"), day, &[("anna", "shop", 1), ("gone", "shop", 999_99)])?;
        self.holds(week, day)
    }

    /// One hold is captured in part, one voided, and one expires.
    fn holds(&mut self, week: usize, day: &str) -> Result<()> {
        let [posted, voided, expired, post] =
            ["posted", "voided", "expired", "post"].map(|what| format!("{what}-{week}"));
        self.hold(&posted, "1h")?;
        self.hold(&voided, "1h")?;
        self.model.held.insert("anna", 160_00);
        let all = self.model.balance("anna", TODAY) - 160_00 + 1;
        self.pay(&format!("held-{week}"), day, "anna", "shop", all)?;
        self.ctl.text(&["post", &posted, "--amount", "55.50", "--id", &post, "--date", day])?;
        self.ctl.text(&["void", &voided])?;
        self.model.held.clear();
        self.model.pay(&posted, day, "anna", "shop", 55_50).expect("it was held");
        self.hold(&expired, "1ms")?;
        self.expect(Err("pending_expired"), &["post", &expired])
    }

    fn hold(&self, id: &str, time: &str) -> Result<()> {
        self.expect(Ok(()), &["transfer", "anna", "shop", "80", "--pending", time, "--id", id])
    }

    /// Checks every account's statement for the month.
    fn statements(&self) -> Result<()> {
        for account in self.model.accounts() {
            let reported = self.ctl.json(&["statement", account, "--from", FIRST, "--to", LAST])?;
            let changes = self.model.payments.iter().filter(|payment| (FIRST..=LAST).contains(&payment.day.as_str()));
            let money_in: Vec<i64> = changes.clone().filter(|of| of.to == account).map(|of| of.cents).collect();
            let money_out: Vec<i64> = changes.filter(|of| of.from == account).map(|of| of.cents).collect();
            let [opening, closing] = [BEFORE, LAST].map(|day| self.model.balance(account, day));
            let expected = [opening, closing, money_in.iter().sum(), money_out.iter().sum()];
            let found = ["opening", "closing", "in", "out"].map(|key| cents(&reported[key]).unwrap_or(i64::MIN));
            ensure!(found == expected, "{account}: {found:?}, not {expected:?}");
            let postings = reported["postings"].as_array().context("postings")?;
            ensure!(postings.len() == money_in.len() + money_out.len(), "{account}: {} postings", postings.len());
        }
        Ok(())
    }

    /// Checks that every report and program agrees with the model at the end of `day`. `next` is the day after.
    fn check_balances(&self, day: &str, next: &str) -> Result<()> {
        let expected = self.model.balances(day);
        let same = |source: &str, found: &Balances| {
            ensure!(*found == expected, "{source} on {day}: {found:?}\nnot {expected:?}");
            Ok(())
        };
        let at = if day == TODAY { vec![] } else { vec!["--at", day] };
        same("accounts", &accounting::accounts(&self.ctl, &at)?)?;
        same("csv", &sums(&self.ctl.text(&["export", "--format", "csv"])?, day)?)?;
        for (source, found) in &accounting::programs(&self.ctl, &[], next)? {
            same(source, found)?;
        }
        if day == LAST {
            // The journal of a single month starts with opening balances.
            let month = accounting::programs(&self.ctl, &["--from", FIRST, "--to", LAST], accounting::END)?;
            for (source, found) in &month {
                same(source, found)?;
            }
        }
        Ok(())
    }
}

/// The balances at the end of `day`, from a CSV export.
fn sums(table: &str, day: &str) -> Result<Balances> {
    let mut sums = BTreeMap::<String, i64>::new();
    for row in csv::Reader::from_reader(table.as_bytes()).deserialize() {
        let row: BTreeMap<String, String> = row?;
        let cents: i64 = row["amount"].replace('.', "").parse()?;
        if row["date"].as_str() <= day {
            *sums.entry(row["from"].clone()).or_default() -= cents;
            *sums.entry(row["to"].clone()).or_default() += cents;
        }
    }
    sums.retain(|_, cents| *cents != 0);
    let reported =
        |(account, cents): (String, i64)| (account.clone(), format!("{} {}", money(cents), currency(&account)));
    Ok(sums.into_iter().map(reported).collect())
}

#[test]
#[ignore = "slow"]
fn month_of_a_small_shop_reconciles_in_every_report() -> Result<()> {
    let seed = raftbank_tests::seed(1);
    let dir = tempfile::tempdir()?;
    let up = DevUp::start(&dir.path().join("bank"), &["--asset", "EUR", "--asset", "USD"])?;
    let mut shop = Shop { ctl: up.ctl("n1"), model: Model::default(), rng: ChaCha8Rng::seed_from_u64(seed) };
    shop.open()?;
    for week in 0..4 {
        shop.batch(week, if long() { 540 } else { 60 })?;
        shop.week(week)?;
    }
    // A January invoice arrives late. One account is emptied and closed.
    shop.pay("late", "2024-01-15", "shop", "supplier", 5_00)?;
    shop.expect(Err("not_empty"), &["close", "gone"])?;
    shop.pay("last", LAST, "gone", "shop", 250_00)?;
    shop.expect(Ok(()), &["close", "gone"])?;
    shop.expect(Err("account_closed"), &["transfer", "anna", "gone", "1"])?;
    // An account beyond its overdraft limit can still be credited.
    shop.overdraft("kim", 0)?;
    shop.model.pay("now", TODAY, "world:EUR", "kim", 7).expect("cash");
    shop.ctl.text(&["credit", "kim", "0.07", "--id", "now"])?;

    println!("{} payments", shop.model.payments.len());
    shop.statements()?;
    shop.check_balances(BEFORE, FIRST)?;
    shop.check_balances(LAST, "2024-03-01")?;
    shop.check_balances(TODAY, accounting::END)?;
    shop.ctl.text(&["verify"]).map(drop)
}
