//! Runs hledger and beancount on an export. They parse strictly and compute balances independently.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::ctl::Ctl;

/// Later than any value date.
pub const END: &str = "9999-12-31";

/// Each account's balance, such as `-12.50 EUR`. Zero balances are left out.
pub type Balances = BTreeMap<String, String>;

/// The balances that `bankctl accounts` reports. Fails unless each asset sums to zero.
pub fn accounts(ctl: &Ctl, arguments: &[&str]) -> Result<Balances> {
    let listing = ctl.json(&[&["accounts"], arguments].concat())?;
    let sums = listing["sums"].as_object().map_or(vec![&listing["sum"]], |sums| sums.values().collect());
    ensure!(sums.iter().all(|sum| sum.as_str().is_some_and(is_zero)), "{listing}");
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let rows = listing["accounts"].as_array().context("accounts")?.iter();
    Ok(balances(rows.map(|row| (text(&row["account"]), text(&row["balance"]), text(&row["asset"])))))
}

/// Has each accounting program check an export and compute the balances before a day. A missing program is reported as
/// skipped.
pub fn programs(ctl: &Ctl, span: &[&str], before: &str) -> Result<Vec<(&'static str, Balances)>> {
    for name in ["hledger", "beancount"] {
        ctl.save(name, &[&["export", "--format", name], span].concat())?;
    }
    let found = [("hledger", hledger(ctl, "hledger", before)?), ("beancount", beancount(ctl, "beancount", before)?)];
    Ok(found.into_iter().filter_map(|(name, balances)| Some((name, balances?))).collect())
}

/// Checks a journal as strictly as hledger can.
fn hledger(ctl: &Ctl, journal: &str, before: &str) -> Result<Option<Balances>> {
    for check in [&["check"][..], &["check", "--strict"], &["check", "ordereddates"]] {
        let Some(_) = run(ctl, "hledger", &[&["-f", journal], check].concat())? else { return Ok(None) };
    }
    let table = run(ctl, "hledger", &["-f", journal, "balance", "--flat", "--no-total", "--end", before])?
        .context("hledger is there")?;
    Ok(Some(balances(table.lines().filter_map(|line| {
        let cells: Vec<&str> = line.split_whitespace().collect();
        let number = cells.first()?;
        let name = cells.last()?;
        let code = if cells.len() > 2 { cells[1].trim_matches('"') } else { "" };
        Some(((*name).to_owned(), (*number).to_owned(), code.to_owned()))
    }))))
}

/// Maps beancount's account names back to the ledger's.
fn beancount(ctl: &Ctl, ledger: &str, before: &str) -> Result<Option<Balances>> {
    let Some(complaints) = run(ctl, "bean-check", &[ledger])? else { return Ok(None) };
    ensure!(complaints.is_empty(), "{complaints}");
    let query = format!(
        "SELECT getitem(open_meta(account), 'account') AS name, sum(position) AS has WHERE date < {before} GROUP BY name"
    );
    let Some(table) = run(ctl, "bean-query", &[ledger, &query])? else { return Ok(None) };
    // Skip the two header lines.
    Ok(Some(balances(table.lines().skip(2).filter_map(|line| {
        let mut cells = line.split_whitespace().map(str::to_owned);
        Some((cells.next()?, cells.next()?, cells.next()?))
    }))))
}

fn balances(rows: impl Iterator<Item = (String, String, String)>) -> Balances {
    let rows = rows.filter(|(_, number, _)| !is_zero(number));
    rows.map(|(name, number, code)| (name, format!("{number} {code}").trim_end().to_owned())).collect()
}

fn is_zero(number: &str) -> bool {
    number.trim_matches(['0', '.', '-']).is_empty()
}

/// Runs a program in `ctl`'s directory and returns its output; `None` if it is not installed.
pub fn run(ctl: &Ctl, program: &str, arguments: &[&str]) -> Result<Option<String>> {
    // Haskell reads files in the encoding of the locale.
    let output = Command::new(program).args(arguments).current_dir(ctl.file("")).env("LC_ALL", "C.UTF-8").output();
    let output = match output {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            raftbank_os::skipped(format!("{program} is not installed"));
            return Ok(None);
        }
        output => output.with_context(|| program.to_owned())?,
    };
    ensure!(output.status.success(), "{program} {arguments:?}: {output:?}");
    Ok(Some(String::from_utf8(output.stdout)?))
}
