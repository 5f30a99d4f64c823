//! A spreadsheet saves the id `000417` as `417`, which the ledger has never seen. So a row with a numeric id is refused
//! if the same payment was made under the same number with other padding.

use std::collections::BTreeSet;

use raftbank_api::{FailKind, codes};
use raftbank_client::NodeClient;
use raftbank_ledger::{Metadata, Outcome, Request};

use super::{lookups, transfer};
use crate::failure::Failure;
use crate::output::progress;
use crate::payment_file::{Priced, at_line};

/// The widest padding that is looked for.
const DIGITS_MAX: usize = 20;
/// The number of ids, spread over the file, that are looked up in every width. The others are looked up only in the
/// widths that this sample found.
const SAMPLE_MAX: usize = 100;
/// Rows that are looked up together.
const CHUNK_ROWS: usize = 1_000;

pub async fn check(node: &NodeClient, priced: &mut Priced) -> Result<(), Failure> {
    let count = priced.file.numeric_ids;
    if count == 0 {
        return Ok(());
    }
    // Without a quorum, each row reports that it was not executed. A node that is only behind would pay them unchecked.
    if let Err(error) = node.catch_up().await
        && error.code == codes::LAGGING
    {
        return Err(error.into());
    }
    let sample: Vec<_> = numbered(priced)?.step_by(count.div_ceil(SAMPLE_MAX)).collect::<Result<_, _>>()?;
    let found = twins(node, &sample, &(0..=DIGITS_MAX).collect()).await?;
    let widths: BTreeSet<usize> = found.iter().map(|located| located.key.1).collect();
    if widths.is_empty() {
        return Ok(());
    }
    let mut rows = numbered(priced)?;
    let mut done = 0;
    let mut show = progress("ids looked up");
    loop {
        let chunk: Vec<_> = rows.by_ref().take(CHUNK_ROWS).collect::<Result<_, _>>()?;
        if chunk.is_empty() {
            return Ok(());
        }
        check_rows(node, &chunk, &widths).await?;
        done += chunk.len() as u64;
        show(done, count as u64);
    }
}

async fn check_rows(node: &NodeClient, rows: &[(u64, Request)], widths: &BTreeSet<usize>) -> Result<(), Failure> {
    let mut paid = BTreeSet::new();
    lookups::entries(node, twins(node, rows, widths).await?, |(at, width), entry, has_local_date| {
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

/// The recorded ids that are those of these rows in another of these widths, by row and width. Width 0 is unpadded.
async fn twins(
    node: &NodeClient,
    rows: &[(u64, Request)],
    widths: &BTreeSet<usize>,
) -> Result<Vec<lookups::Located<(usize, usize)>>, Failure> {
    let mut keys = Vec::new();
    for (at, (_, request)) in rows.iter().enumerate() {
        let own = request.id.as_str().len();
        let unpadded = padded(request, 0).len();
        let is_other =
            |width: &&usize| if **width == 0 { unpadded != own } else { **width > unpadded && **width != own };
        keys.extend(widths.iter().filter(is_other).map(|width| (at, *width)));
    }
    lookups::locate(node, keys, |(at, width)| padded(&rows[at].1, width)).await
}

fn padded(request: &Request, width: usize) -> String {
    format!("{:0>width$}", request.id.as_str().trim_start_matches('0'), width = width.max(1))
}

/// The lines and requests of the rows with numeric ids.
fn numbered(priced: &mut Priced) -> Result<impl Iterator<Item = Result<(u64, Request), Failure>> + Send, Failure> {
    let rows = priced.rows()?.filter(|row| !matches!(row, Ok((row, _)) if row.numeric_id().is_none()));
    Ok(rows.map(|row| row.and_then(|(row, amount)| Ok((row.line, transfer(row, amount, &Metadata::default())?)))))
}
