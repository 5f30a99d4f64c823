//! What happened to an account, as `history` and `statement` print it.

use raftbank_client::Posting;
use raftbank_ledger::{Asset, Outcome};

use crate::{describe, output};

fn row(posting: &Posting, asset: Asset) -> [String; 8] {
    let notes = [
        (posting.outcome != Outcome::Committed).then(|| posting.outcome.code().to_owned()),
        posting.holds.map(|amount| format!("holds {amount}")),
        posting.reverses.as_ref().map(|id| format!("reverses {id}")),
        posting.returned.as_ref().map(|(amount, by)| format!("{amount} given back, last by {by}")),
        (!posting.memo.is_empty()).then(|| format!("{:?}", posting.memo)),
        (!posting.by.is_empty()).then(|| format!("by {}", posting.by)),
        (!posting.metadata.is_empty()).then(|| describe::pairs(&posting.metadata).join(" ")),
    ];
    [
        posting.date.to_string(),
        posting.height.to_string(),
        posting.id.to_string(),
        posting.verb.to_owned(),
        posting.counterpart.as_ref().map(ToString::to_string).unwrap_or_default(),
        if posting.change > 0 { format!("+{}", asset.show(posting.change)) } else { asset.show(posting.change) },
        asset.show(posting.balance),
        notes.into_iter().flatten().collect::<Vec<_>>().join("  "),
    ]
}

/// For people.
pub fn table<'a>(asset: Asset, postings: impl IntoIterator<Item = &'a Posting>) -> String {
    let header = ["DATE", ">BLOCK", "ID", "VERB", "WITH", ">CHANGE", ">BALANCE", "NOTE"];
    output::table(header, postings.into_iter().map(|posting| row(posting, asset)))
}
