//! A spreadsheet saves the id `000417` as `417`, which the ledger has never seen. A file with such ids can have been
//! paid with `--allow numeric-ids` or by an earlier release. So a row with a numeric id is refused if the same payment
//! was made under the same number with other padding.

use std::collections::BTreeSet;

use raftbank_api::{FailKind, codes};
use raftbank_client::NodeClient;
use raftbank_ledger::{Metadata, Outcome, Request};

use super::{lookups, transfer};
use crate::failure::Failure;
use crate::payment_file::{Priced, at_line};

/// The widest padding that is looked for.
const DIGITS_MAX: usize = 20;
/// The most rows that are checked, spread over the file. Each takes a lookup for every width.
const ROWS_MAX: usize = 1_000;

pub async fn check(node: &NodeClient, priced: &mut Priced) -> Result<(), Failure> {
    let count = priced.numeric_ids;
    if count == 0 {
        return Ok(());
    }
    // Without a quorum, each row reports that it was not executed. A node that is only behind would pay them unchecked.
    if let Err(error) = node.catch_up().await
        && error.code == codes::LAGGING
    {
        return Err(error.into());
    }
    let numbered = priced.rows()?.filter(|row| !matches!(row, Ok((row, _)) if !row.has_numeric_id()));
    let mut rows = Vec::new();
    let mut keys = Vec::new();
    for (at, row) in numbered.step_by(count.div_ceil(ROWS_MAX)).enumerate() {
        let (row, amount) = row?;
        let line = row.line;
        let request = transfer(row, amount, &Metadata::default())?;
        let widths = padded(&request, 1).len()..=DIGITS_MAX;
        keys.extend(widths.filter(|width| *width != request.id.as_str().len()).map(|width| (at, width)));
        rows.push((line, request));
    }
    let twins = lookups::locate(node, keys, |(at, width): (usize, usize)| padded(&rows[at].1, width)).await?;
    let mut paid = BTreeSet::new();
    lookups::entries(node, twins, |(at, width), entry, has_local_date| {
        let request = &rows[at].1;
        let twin = &entry.request;
        let is_same_day = twin.date == request.date || has_local_date && request.date.is_none();
        if entry.outcome == Outcome::Committed && twin.operation == request.operation && is_same_day {
            paid.insert((at, width));
        }
    })
    .await?;
    // A row that is recorded under its own id too will not be executed again.
    let keys = paid.iter().copied().collect();
    for located in lookups::locate(node, keys, |(at, _): (usize, usize)| rows[at].1.id.to_string()).await? {
        paid.remove(&located.key);
    }
    let Some((at, width)) = paid.first() else { return Ok(()) };
    let (line, request) = &rows[*at];
    let id = &request.id;
    let twin = padded(request, *width);
    let message = format!("this payment was already made under the id {twin}, and {id} differs only in leading zeros");
    let hint = "restore the ids, which a spreadsheet may have changed; if it is another payment: --allow repadded-ids";
    Err(at_line(*line, Failure::new(FailKind::Refused, "id_reused", message).hint(hint)))
}

fn padded(request: &Request, width: usize) -> String {
    format!("{:0>width$}", request.id.as_str().trim_start_matches('0'))
}
