//! A journal for hledger. Accounts keep their names.

use std::collections::BTreeSet;
use std::fmt::Write;

use raftbank_ledger::{Account, Asset, Balance};

use super::tag_name;
use crate::Payment;
use crate::text::visible;

/// The payments as a journal. Of linked transfers each is a transaction with a memo of its own; the code is the id of all.
pub fn journal(payments: &[Payment]) -> String {
    let parts = || payments.iter().flat_map(|payment| &payment.parts);
    let accounts: BTreeSet<&Account> = parts().flat_map(|part| [&part.from, &part.to]).collect();
    let assets: BTreeSet<Asset> = parts().map(|part| part.amount.asset).collect();
    let mut text = "; payments of a raftbank\ndecimal-mark .\n".to_owned();
    for asset in assets {
        // A number with a point, so that it is known for one.
        let number = if asset.decimals() == 0 { "1000.".to_owned() } else { asset.show(1_000) };
        _ = writeln!(text, "commodity {}", with(&number, asset));
    }
    for account in accounts {
        // The kind of account that reports such as `balancesheet` ask for.
        let kind = if account.is_world() { "E" } else { "A" };
        _ = writeln!(text, "account {account}  ; type: {kind}");
    }
    for Payment { date, id, by, held_by, reverses, metadata, parts, .. } in payments {
        for part in parts {
            _ = writeln!(text, "\n{}", format!("{date} ({id}) {}", plain(&part.memo)).trim_end());
            if !by.is_empty() {
                _ = writeln!(text, "    ; by: {by}");
            }
            if !held_by.is_empty() {
                _ = writeln!(text, "    ; held_by: {held_by}");
            }
            if let Some(id) = reverses {
                _ = writeln!(text, "    ; reverses: {id}");
            }
            for (key, value) in metadata.iter() {
                // A comma would end the value, and what follows could pose as another tag.
                let tag = format!("    ; {}: {}", tag_name(key), visible(value).replace(',', ";"));
                _ = writeln!(text, "{}", tag.trim_end());
            }
            let (amount, asset) = (Balance::from(part.amount), part.amount.asset);
            for (account, change) in [(&part.from, -amount), (&part.to, amount)] {
                _ = writeln!(text, "    {account}  {}", with(&asset.show(change), asset));
            }
        }
    }
    text
}

/// A number with the code of its asset, in quotes where hledger wants them.
fn with(number: &str, asset: Asset) -> String {
    match asset.code() {
        "" => number.to_owned(),
        // hledger reads this commodity as "no amount", even in quotes.
        "AUTO" => format!("{number} \"AUTO-ASSET\""),
        code if code.bytes().any(|byte| byte.is_ascii_digit()) => format!("{number} \"{code}\""),
        code => format!("{number} {code}"),
    }
}

/// A memo on one line, without what ends a description.
fn plain(memo: &str) -> String {
    visible(memo).replace(';', ",").replace('|', "/").trim().to_owned()
}
