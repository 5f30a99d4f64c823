//! A ledger for beancount, which restricts account names: each of ours maps to a distinct one.

use std::fmt::Write;

use raftbank_ledger::{Account, Asset, Day};

use super::account_types::{AccountType, AccountTypes};
use super::tag_name;
use crate::Payment;
use crate::text::visible;

/// Beancount has no amounts without a currency.
const WHOLE_UNITS: &str = "UNITS";

/// The first lines.
pub const PREAMBLE: &str = "; payments of a raftbank\noption \"title\" \"raftbank\"\n\n";

/// Opens an account on the day of its first use.
pub fn declare(out: &mut String, account: &Account, asset: Asset, day: Day, types: &AccountTypes) {
    _ = writeln!(out, "{day} open {} {}\n  account: {}", name(account, types), code(asset), quoted(account.as_str()));
}

/// Writes each part as a transaction with its own memo. They share the payment's id.
pub fn payment(out: &mut String, payment: &Payment, types: &AccountTypes) {
    let [from_sign, to_sign] = types.signs();
    let Payment { date, id, by, held_by, pending, reverses, metadata, parts, .. } = payment;
    // Ids have no characters that need an escape.
    for part in parts {
        _ = write!(out, "\n{date} * {}\n  id: \"{id}\"\n", quoted(&part.memo));
        if !by.is_empty() {
            _ = writeln!(out, "  by: {}", quoted(by));
        }
        if !held_by.is_empty() {
            _ = writeln!(out, "  held_by: {}", quoted(held_by));
        }
        if let Some(id) = pending {
            _ = writeln!(out, "  captures: \"{id}\"");
        }
        if let Some(id) = reverses {
            _ = writeln!(out, "  reverses: \"{id}\"");
        }
        if part.is_forced {
            out.push_str("  forced: TRUE\n");
        }
        for (key, value) in metadata.iter() {
            _ = writeln!(out, "  {}: {}", tag_name(key), quoted(value));
        }
        let number = part.amount.number();
        let code = code(part.amount.asset);
        _ = writeln!(
            out,
            "  {}  {from_sign}{number} {code}\n  {}  {to_sign}{number} {code}",
            name(&part.from, types),
            name(&part.to, types)
        );
    }
}

fn code(asset: Asset) -> String {
    match asset.code() {
        "" => WHOLE_UNITS.to_owned(),
        // Words of its language.
        code @ ("TRUE" | "FALSE" | "NULL") => format!("{code}-ASSET"),
        code => code.to_owned(),
    }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", visible(text).replace('\\', "\\\\").replace('"', "\\\""))
}

/// An account's name there. Each part between colons begins with a capital letter or a digit: `shop:fees` is
/// `Assets:Shop:Fees`. A character that beancount rejects is written as a hyphen and two hexadecimal digits, and a part
/// that begins with a capital letter here ends with `-U`, so no two accounts have one name.
fn name(account: &Account, types: &AccountTypes) -> String {
    let root = match types.of(account) {
        AccountType::Asset => "Assets",
        AccountType::Liability => "Liabilities",
        AccountType::Equity => "Equity",
        AccountType::Income => "Income",
        AccountType::Expense => "Expenses",
    };
    match account.as_str().strip_prefix(Account::WORLD) {
        // Behind it is nothing, or the code of an asset.
        Some(code) if account.is_world() => format!("{root}:World{code}"),
        _ => account.as_str().split(':').fold(root.to_owned(), |name, part| name + ":" + &component(part)),
    }
}

fn component(part: &str) -> String {
    let mut text = String::new();
    for (at, byte) in part.bytes().enumerate() {
        match byte {
            b'a'..=b'z' if at == 0 => text.push(byte.to_ascii_uppercase().into()),
            byte if byte.is_ascii_alphanumeric() => text.push(byte.into()),
            // A part must not begin with a hyphen.
            byte => _ = write!(text, "{}-{byte:02X}", if at == 0 { "0-S" } else { "" }),
        }
    }
    match part.bytes().next() {
        None => "0-U".to_owned(),
        Some(b'A'..=b'Z') => text + "-U",
        Some(_) => text,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;
    use raftbank_ledger::Account;

    use super::{name, quoted};

    #[test]
    fn names_can_be_recognized() {
        for (ours, theirs) in [
            ("alice", "Assets:Alice"),
            ("shop:fees", "Assets:Shop:Fees"),
            ("Alice", "Assets:Alice-U"),
            ("a-b", "Assets:A-2Db"),
            ("-a::", "Assets:0-S-2Da:0-U:0-U"),
            ("0", "Assets:0"),
            ("world:EUR", "Equity:World:EUR"),
            ("worlds:Eur", "Assets:Worlds:Eur-U"),
        ] {
            assert_eq!(name(&Account::parse(ours).expect("a name"), &Default::default()), theirs);
        }
        assert_eq!(quoted("a \"b\"\n\\"), r#""a \"b\" \\""#);
    }

    proptest! {
        #[test]
        fn no_two_accounts_have_one_name(names in prop::collection::btree_set("[aAbU20:._-]{1,4}", 1..200)) {
            let mut found = BTreeMap::new();
            for ours in names {
                let theirs = name(&Account::parse(&ours).expect("a name"), &Default::default());
                prop_assert_eq!(found.insert(theirs, ours.clone()), None, "{}", ours);
            }
        }
    }
}
