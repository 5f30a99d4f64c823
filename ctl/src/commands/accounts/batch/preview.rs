//! `transfer --batch --dry-run`: prints the rows and totals, and warns of each row that is certain to be refused.

use std::collections::BTreeMap;

use raftbank_ledger::{Hash, Metadata, Request, RequestId};

use super::forecast::Forecast;
use super::{FRAME_ROWS_MAX, transfer};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::progress_bar;
use crate::payment_file::{self, Priced};

/// `recorded` has the lines that an earlier run has paid, in ascending order.
pub async fn preview(
    context: &Context,
    priced: &mut Priced,
    recorded: &[u64],
    metadata: &Metadata,
) -> Result<(), Failure> {
    let mut repeated = RepeatedIds::of(priced)?;
    let bar = progress_bar("rows tried");
    bar.set_length(priced.file.row_count() as u64);
    let mut forecast = Forecast::new(&context.node).await;
    let mut rows = priced.rows()?;
    loop {
        let mut chunk = Vec::new();
        let mut amounts = Vec::new();
        for row in rows.by_ref().take(FRAME_ROWS_MAX) {
            let (row, amount) = row?;
            chunk.push((row.clone(), transfer(row, amount, metadata)?));
            amounts.push(amount);
        }
        if chunk.is_empty() {
            break;
        }
        let predictions = forecast.of(&chunk).await?;
        bar.suspend(|| {
            for (((row, request), amount), mut prediction) in chunk.iter().zip(amounts).zip(predictions) {
                let is_conflict = repeated.record(request);
                if is_conflict && !prediction.is_recorded {
                    let cause = "an earlier row uses this id for a different payment";
                    prediction.refusal = Some(("id_reused".to_owned(), cause.to_owned()));
                }
                let is_recorded = prediction.is_recorded || recorded.binary_search(&row.line).is_ok();
                payment_file::print_row(context.out, row, amount, is_recorded);
                prediction.warn(row.line);
            }
        });
        bar.inc(chunk.len() as u64);
    }
    drop(rows);
    drop(bar);
    payment_file::print_totals(context.out, priced);
    Ok(())
}

/// For each id that the file has more than once, the digest of its first row. Keeping all ids would take too much memory.
struct RepeatedIds(BTreeMap<RequestId, Option<Hash>>);

impl RepeatedIds {
    fn of(priced: &mut Priced) -> Result<Self, Failure> {
        let lines = priced.repeats.clone();
        let mut ids = BTreeMap::new();
        if !lines.is_empty() {
            let rows = priced.file.rows()?.flatten().filter(|row| lines.binary_search(&row.line).is_ok());
            ids.extend(rows.filter_map(|row| Some((row.id?, None))));
        }
        Ok(Self(ids))
    }

    /// Notes a row, and returns whether an earlier one has its id with other content.
    fn record(&mut self, request: &Request) -> bool {
        let Some(first) = self.0.get_mut(&request.id) else { return false };
        let digest = request.digest();
        let first = first.get_or_insert(digest);
        *first != digest
    }
}
