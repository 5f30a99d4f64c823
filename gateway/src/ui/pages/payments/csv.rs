//! All rows that pass a filter, as a CSV file for a spreadsheet.
//!
//! The page's amounts cannot be summed, so `amount` is what each request has moved, and `listed_amount` is the page's.

use axum::response::Response;
use futures_util::stream;
use raftbank_client::Calendar;
use raftbank_client::api::SEARCH_ROWS_MAX;
use raftbank_client::journal::Audience;
use raftbank_client::journal::csv::{Cells, cells, write_rows};
use raftbank_client::ledger::{Account, Asset, Balance, Money, Outcome};
use raftbank_client::text::{BOM, write_row};
use serde_json::{Value, json};

use super::filter::{Filter, FilterParams};
use super::row::Row;
use super::scan::Scan;
use crate::problem::Problem;
use crate::streaming::Download;
use crate::ui::shared::document;
use crate::ui::shared::error_page::Params;
use crate::ui::shared::month::days_in_name;
use crate::ui::shared::session::Visitor;

const COLUMNS: [&str; 18] = [
    "date",
    "time",
    "id",
    "type",
    "state",
    "amount",
    "asset",
    "refunded",
    "from",
    "to",
    "memo",
    "by",
    "forced",
    "outcome",
    "other_amounts",
    "metadata",
    "listed_amount",
    "change",
];

/// Streams the file. It holds one step of the scan at a time.
pub async fn download(visitor: Visitor, Params(params): Params<FilterParams>) -> Result<Response, Problem> {
    let client = visitor.caller.client();
    let download = Download::admit(visitor.caller)?;
    let head = client.caught_up_height().await?;
    let (assets, _) = client.assets(&[]).await?;
    let filter =
        Filter::new(&params, &assets, &download.caller().token.rights, head).map_err(|wrong| *wrong.problem)?;
    let name = document::file_name(&["payments", &days_in_name(filter.from, filter.to)], "csv");
    let is_focused = filter.account.is_some() || !download.caller().token.rights.sees_all();
    let pieces =
        stream::try_unfold(Some(Scan::new(download.caller(), &visitor.calendar, filter)), move |scan| async move {
            let Some(mut scan) = scan else { return Ok(None) };
            let (rows, end) = scan.step(SEARCH_ROWS_MAX).await?;
            let mut text = String::new();
            write_rows(
                &mut text,
                &COLUMNS,
                &rows.iter().map(|row| row_cells(row, &scan.calendar, is_focused)).collect::<Vec<_>>(),
            );
            Ok(Some((text.into_bytes(), end.next.map(|_| scan))))
        });
    let mut header = BOM.to_owned();
    write_row(&mut header, &COLUMNS);
    Ok(document::download(&name, download.respond(header.into(), pieces).await?))
}

/// `is_focused`: the list is about some accounts. Over all of them, the changes cancel out.
fn row_cells(row: &Row, calendar: &Calendar, is_focused: bool) -> Cells {
    let request = &row.moved.entry.request;
    let summary = &row.summary;
    let main = summary.amounts.first();
    let names = |accounts: &[Account]| accounts.iter().map(Account::as_str).collect::<Vec<_>>().join(" ");
    let refunded = summary.refunded.iter().find(|refunded| main.is_some_and(|main| main.asset == refunded.asset));
    let sum = |asset: Asset, all: &[(Asset, Balance)]| {
        asset.show(all.iter().filter(|(each, _)| *each == asset).map(|(_, units)| units).sum())
    };
    let others =
        summary.amounts.iter().skip(1).map(|other| format!("{} {}", sum(other.asset, &row.moved_units), other.asset));
    let Value::Object(fields) = json!({
        "date": row.date.to_string(),
        "time": calendar.time_with_offset(row.moved.time_ms),
        "id": request.id.as_str(),
        "type": row.label.to_lowercase().replace(' ', "_"),
        "state": summary.state.code(),
        "amount": main.map(|main| sum(main.asset, &row.moved_units)),
        "listed_amount": main.map(Money::number),
        "change": main.filter(|_| is_focused).map(|main| sum(main.asset, &row.changes)),
        "asset": main.map(|main| main.asset.to_string()),
        "refunded": refunded.map(Money::number),
        "from": names(&row.payers),
        "to": names(&row.payees),
        "memo": row.memo,
        "by": request.by.as_ref().map(ToString::to_string),
        "forced": row.is_forced.then_some(true),
        "outcome": match row.moved.entry.outcome {
            Outcome::Committed => "committed",
            Outcome::Refused(why) => why.code(),
        },
        "other_amounts": others.collect::<Vec<_>>().join(", "),
        "metadata": (!row.metadata.is_empty()).then_some(&row.metadata),
    }) else {
        unreachable!("it is an object")
    };
    cells(&fields, Audience::Spreadsheet)
}
