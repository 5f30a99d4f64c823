//! A ledger for beancount, whose accounts have names of another form: each of ours has one of its own there.

use std::collections::BTreeMap;
use std::fmt::Write;

use raftbank_ledger::{Account, Asset, Balance, Day};

use super::tag_name;
use crate::Payment;
use crate::text::visible;

/// Beancount has no amounts without a currency.
const WHOLE_UNITS: &str = "UNITS";

/// The payments as a ledger. Of linked transfers each is a transaction with a memo of its own; the id is that of all.
pub fn ledger(payments: &[Payment]) -> String {
    let mut opened: BTreeMap<&Account, (Day, Asset)> = BTreeMap::new();
    for payment in payments {
        for part in &payment.parts {
            for account in [&part.from, &part.to] {
                // They come in the order of their days.
                opened.entry(account).or_insert((payment.date, part.amount.asset));
            }
        }
    }
    let mut text = "; payments of a raftbank\noption \"title\" \"raftbank\"\n\n".to_owned();
    for (account, (day, asset)) in opened {
        _ = writeln!(text, "{day} open {} {}\n  account: {}", name(account), code(asset), quoted(account.as_str()));
    }
    for Payment { date, id, by, held_by, reverses, metadata, parts, .. } in payments {
        for part in parts {
            _ = write!(text, "\n{date} * {}\n  id: {}\n", quoted(&part.memo), quoted(id.as_str()));
            if !by.is_empty() {
                _ = writeln!(text, "  by: {}", quoted(by));
            }
            if !held_by.is_empty() {
                _ = writeln!(text, "  held_by: {}", quoted(held_by));
            }
            if let Some(id) = reverses {
                _ = writeln!(text, "  reverses: {}", quoted(id.as_str()));
            }
            for (key, value) in metadata.iter() {
                _ = writeln!(text, "  {}: {}", tag_name(key), quoted(value));
            }
            let (amount, asset) = (Balance::from(part.amount), part.amount.asset);
            for (account, change) in [(&part.from, -amount), (&part.to, amount)] {
                _ = writeln!(text, "  {}  {} {}", name(account), asset.show(change), code(asset));
            }
        }
    }
    text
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
/// `Assets:Shop:Fees`. What beancount does not take is written as a hyphen and two hexadecimal digits, and a part that begins
/// with a capital letter here ends with `-U`, so no two accounts have one name.
fn name(account: &Account) -> String {
    match account.as_str().strip_prefix(Account::WORLD) {
        // Behind it is nothing, or the code of an asset.
        Some(code) if account.is_world() => format!("Equity:World{code}"),
        _ => account.as_str().split(':').fold("Assets".to_owned(), |name, part| format!("{name}:{}", component(part))),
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
            assert_eq!(name(&Account::parse(ours).expect("a name")), theirs);
        }
        assert_eq!(quoted("a \"b\"\n\\"), r#""a \"b\" \\""#);
    }

    proptest! {
        #[test]
        fn no_two_accounts_have_one_name(names in prop::collection::btree_set("[aAbU20:._-]{1,4}", 1..200)) {
            let mut found = BTreeMap::new();
            for ours in names {
                let theirs = name(&Account::parse(&ours).expect("a name"));
                prop_assert_eq!(found.insert(theirs, ours.clone()), None, "{}", ours);
            }
        }
    }
}
