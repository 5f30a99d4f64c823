//! Totals as text, for `totals` and for the result of an attestation.

use raftbank_ledger::{Attestation, Prefix, Total, Totals};

use crate::output::table;

/// Formats the result of an attestation as text.
pub fn attested(Attestation { prefix, as_of, totals }: &Attestation) -> Vec<String> {
    vec![format!("totals as of height {as_of}:"), text(prefix, totals)]
}

/// Formats the totals under a prefix as a table.
pub fn text(prefix: &Prefix, totals: &Totals) -> String {
    if totals.rows().is_empty() {
        return format!("no account name starts with \"{prefix}\"");
    }
    let row = |Total { asset, accounts, positive, negative }: &Total| {
        [accounts.to_string(), asset.show(*positive), asset.show(*negative), asset.to_string()]
    };
    table([">ACCOUNTS", ">POSITIVE", ">NEGATIVE", ""], totals.rows().iter().map(row))
}
