//! hledger and beancount accept our exports with any name or memo, and compute the ledger's balances.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use anyhow::{Result, ensure};
use raftbank_tests::accounting::{END, accounts, programs};
use raftbank_tests::ctl::{Ctl, DevUp};

const MEMOS: [&str; 14] = [
    "",
    "say \"cheese\" 'please'",
    "half; the rest | later",
    "C:\\new\\table\\",
    "two\nlines\r\n\r\n2026-01-01 * \"a third\"\n  a  5 EUR",
    "\ttabs\t\tand  spaces  ",
    "😀 Käse für Zoë, 5 €, 漢字",
    "\u{1b}[31mred\u{7} \u{7f}\u{85}\u{2028}\u{202e}\u{feff}",
    "date:yesterday",
    "x, date:2026-13-99, [2026-13-99]",
    "* ! (code) = 5 @ 6 {7}",
    "; comment",
    "#tag ^link 1.000,00",
    "%%%",
];

/// Every character that is valid in a name, and names that are easily conflated.
const NAMES: [&str; 24] = [
    "abcdefghijklmnopqrstuvwxyz0123456789",
    "ABCDEFGHIJKLMNOPQRSTUVWXYZ._:-",
    "alice",
    "Alice",
    "ALICE",
    "alice-U",
    "alice:",
    "alice:a",
    "alice:A",
    "a.b",
    "a-b",
    "a_b",
    "a:b",
    "a-2Eb",
    ".",
    "_",
    ":",
    "::",
    "-",
    "--x",
    "0",
    "0x",
    "assets:cash",
    "worlds:EUR",
];

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}

/// Asserts that every accounting program computes the ledger's balances from an export.
fn assert_balances_match(ctl: &Ctl, span: &[&str]) -> Result<()> {
    let expected = accounts(ctl, &[])?;
    for (name, mut found) in programs(ctl, span, END)? {
        for balance in found.values_mut() {
            // Beancount requires a currency, and reserves some words.
            *balance = balance.replace(" UNITS", "").replace("-ASSET", "");
        }
        ensure!(found == expected, "{name}: {found:?}\nnot {expected:?}");
    }
    Ok(())
}

#[test]
#[ignore = "slow"]
fn accounting_programs_accept_any_name_memo_and_asset() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let assets = ["EUR:2", "C3:3", "GOLD:0", "WEI:18", "NULL:2", "TRUE:1", "AUTO:2"];
    let assets: Vec<&str> = assets.iter().flat_map(|asset| ["--asset", asset]).collect();
    let opening = "c:1.000:C3,d:0.001:C3,g:123456789:GOLD,h:1000:GOLD,w:1.223372036854775807:WEI,v:1.000:WEI,\
                 n:1000:NULL,t:1000:TRUE,u:1000:AUTO,till:1000000:EUR";
    let up = DevUp::start(&dir.path().join("bank"), &[&["-n", "1", "--accounts", opening], &assets[..]].concat())?;
    let ctl = up.ctl("n1");
    ensure!(NAMES.iter().collect::<BTreeSet<_>>().len() == NAMES.len());
    let mut batch = String::new();
    for (number, name) in NAMES.into_iter().enumerate() {
        ctl.text(&["open", "--asset", "EUR", "--", name])?;
        // Distinct amounts tell the accounts apart.
        _ = writeln!(batch, "till,{name},{}.07,pay:{number},{}", 1_000 + number, quoted(MEMOS[number % MEMOS.len()]));
    }
    for (from, to, amount) in [("c", "d", "0.999"), ("g", "h", "1000"), ("w", "v", "0.000000000000000001")] {
        _ = writeln!(batch, "{from},{to},{amount},{from}-{to},1.000");
    }
    let batch = ctl.run_with(&["transfer", "--batch", "-"], batch.as_bytes())?;
    ensure!(batch.status.success(), "{batch:?}");
    // In value-date order, an account can owe more than a single payment can move.
    ctl.text(&["open", "mint", "--asset", "WEI", "--overdraft", "unlimited"])?;
    for (from, to, date) in [("mint", "v", "2024-01-01"), ("v", "mint", "2024-01-02"), ("mint", "w", "2024-01-01")] {
        ctl.text(&["transfer", from, to, "8", "--date", date])?;
    }
    let legs: String = MEMOS.iter().map(|memo| format!("till,alice,1.00,{}\n", quoted(memo))).collect();
    let linked = ctl.run_with(&["linked", "-", "--id", "all"], legs.as_bytes())?;
    ensure!(linked.status.success(), "{linked:?}");
    ctl.text(&["reverse", "pay:3", "0.07"])?;
    let rent = ["till", "alice", "1.00", "--pending", "1h", "--four-eyes", "--id", "rent", "--by", "kim"];
    ctl.text(&[&["transfer"], &rent[..]].concat())?;
    ctl.text(&["post", "rent", "--by", "lee"])?;
    for format in ["hledger", "beancount"] {
        let text = ctl.text(&["export", "--format", format])?.replace('"', "");
        ensure!(text.contains("by: lee") && text.contains("held_by: kim"), "the requester and the approver: {text}");
    }
    let balances = accounts(&ctl, &[])?;
    ensure!(
        balances["Alice"] == "1003.00 EUR"
            && balances["v"] == "1.000000000000000001 WEI"
            && balances["d"] == "1.000 C3",
        "{balances:?}"
    );
    assert_balances_match(&ctl, &[])?;
    assert_balances_match(&ctl, &["--from", "2024-01-02"])
}

#[test]
fn accounting_programs_accept_a_ledger_without_assets() -> Result<()> {
    let dir = tempfile::tempdir()?;
    // bean-query cannot show a billion.
    let up = DevUp::start(&dir.path().join("bank"), &["-n", "1", "--accounts", "alice:900000000,bob:1000"])?;
    let ctl = up.ctl("n1");
    ctl.text(&["transfer", "alice", "bob", "1"])?;
    assert_balances_match(&ctl, &[])
}
