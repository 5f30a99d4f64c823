//! A journal for hledger. Accounts keep their names.

use std::collections::BTreeSet;
use std::fmt::Write;

use raftbank_ledger::{Account, Asset};

use super::account_types::{AccountType, AccountTypes};
use super::tag_name;
use crate::Payment;
use crate::text::visible;

/// Writes the first lines, which declare the assets.
pub fn preamble(out: &mut String, assets: &BTreeSet<Asset>) {
    out.push_str("; payments of a raftbank\ndecimal-mark .\n");
    for asset in assets {
        // The sample needs a point, which hledger takes as the decimal mark.
        let number = if asset.decimals() == 0 { "1000.".to_owned() } else { asset.show(1_000) };
        _ = writeln!(out, "commodity {number}{}", commodity(*asset));
    }
}

/// Declares an account with the type that reports such as `balancesheet` need.
pub fn declare(out: &mut String, account: &Account, types: &AccountTypes) {
    _ = writeln!(out, "account {account}  ; type: {}", letter(types.of(account)));
}

/// The type that hledger would guess from the account's name.
pub fn guessed_type(account: &Account) -> Option<AccountType> {
    let top = account.as_str().split(':').next()?.to_ascii_lowercase();
    match top.as_str() {
        "asset" | "assets" => Some(AccountType::Asset),
        "debt" | "debts" | "liability" | "liabilities" => Some(AccountType::Liability),
        "equity" => Some(AccountType::Equity),
        "income" | "incomes" | "revenue" | "revenues" => Some(AccountType::Income),
        "expense" | "expenses" => Some(AccountType::Expense),
        _ => None,
    }
}

/// hledger guesses a type unless some account is declared with it, and then lists an account under both of its types.
/// No account of the ledger has a space in its name.
pub fn prevent_guessing(out: &mut String, kind: AccountType) {
    _ = writeln!(out, "account unused type {0}  ; type: {0}", letter(kind));
}

fn letter(kind: AccountType) -> char {
    match kind {
        AccountType::Asset => 'A',
        AccountType::Liability => 'L',
        AccountType::Equity => 'E',
        AccountType::Income => 'R',
        AccountType::Expense => 'X',
    }
}

/// Writes each part as a transaction with its own memo. Their code is the payment's id.
pub fn payment(out: &mut String, payment: &Payment, types: &AccountTypes) {
    let [from_sign, to_sign] = types.signs();
    let Payment { date, id, by, held_by, pending, reverses, metadata, parts, .. } = payment;
    for part in parts {
        _ = write!(out, "\n{date} ({id}) {}", plain(&part.memo));
        end_line(out);
        if !by.is_empty() {
            _ = writeln!(out, "    ; by: {by}");
        }
        if !held_by.is_empty() {
            _ = writeln!(out, "    ; held_by: {held_by}");
        }
        if let Some(id) = pending {
            _ = writeln!(out, "    ; captures: {id}");
        }
        if let Some(id) = reverses {
            _ = writeln!(out, "    ; reverses: {id}");
        }
        if part.is_forced {
            out.push_str("    ; forced: true\n");
        }
        for (key, value) in metadata.iter() {
            // A comma would end the value, and what follows could pose as another tag.
            _ = write!(out, "    ; {}: {}", tag_name(key), visible(value).replace(',', ";"));
            end_line(out);
        }
        let number = part.amount.number();
        let commodity = commodity(part.amount.asset);
        _ = writeln!(
            out,
            "    {}  {from_sign}{number}{commodity}\n    {}  {to_sign}{number}{commodity}",
            part.from, part.to
        );
    }
}

fn end_line(out: &mut String) {
    out.truncate(out.trim_end().len());
    out.push('\n');
}

/// The text after a number: a space and the asset's code, in quotes where hledger needs them.
fn commodity(asset: Asset) -> String {
    match asset.code() {
        "" => String::new(),
        // hledger reads this commodity as "no amount", even in quotes.
        "AUTO" => " \"AUTO-ASSET\"".to_owned(),
        code if code.bytes().any(|byte| byte.is_ascii_digit()) => format!(" \"{code}\""),
        code => format!(" {code}"),
    }
}

/// A memo on one line, without what ends a description.
fn plain(memo: &str) -> String {
    visible(memo).replace(';', ",").replace('|', "/").trim().to_owned()
}
