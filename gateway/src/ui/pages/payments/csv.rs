//! All rows that pass a filter, as a CSV file for a spreadsheet.

use axum::extract::Query;
use axum::response::Response;
use futures_util::stream;
use raftbank_client::Calendar;
use raftbank_client::api::SEARCH_ROWS_MAX;
use raftbank_client::journal::Audience;
use raftbank_client::journal::csv::{Cells, cells, write_rows};
use raftbank_client::ledger::{Account, Money, Outcome};
use raftbank_client::text::{BOM, write_row};
use serde_json::{Value, json};

use super::filter::{Filter, FilterParams};
use super::row::Row;
use super::scan::Scan;
use crate::streaming::Download;
use crate::ui::shared::document;
use crate::ui::shared::error_page::ErrorPage;
use crate::ui::shared::session::Visitor;

const COLUMNS: [&str; 16] = [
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
];

/// Streams the file. It holds one step of the scan at a time.
pub async fn download(visitor: Visitor, Query(params): Query<FilterParams>) -> Result<Response, ErrorPage> {
    let client = visitor.caller.client();
    let download = Download::admit(visitor.caller)?;
    let head = client.caught_up_height().await?;
    let (assets, _) = client.assets(&[]).await?;
    let filter =
        Filter::new(&params, &assets, &download.caller().token.rights, head).map_err(|wrong| *wrong.problem)?;
    let name = match (filter.from, filter.to) {
        (None, None) => "payments.csv".to_owned(),
        (Some(from), None) => format!("payments-from-{from}.csv"),
        (None, Some(to)) => format!("payments-to-{to}.csv"),
        (Some(from), Some(to)) => format!("payments-{from}-to-{to}.csv"),
    };
    let pieces = stream::try_unfold(Some(Scan::new(download.caller(), &visitor.calendar, filter)), |scan| async move {
        let Some(mut scan) = scan else { return Ok(None) };
        let (rows, end) = scan.step(SEARCH_ROWS_MAX).await?;
        let mut text = String::new();
        write_rows(&mut text, &COLUMNS, &rows.iter().map(|row| row_cells(row, &scan.calendar)).collect::<Vec<_>>());
        Ok(Some((text.into_bytes(), end.next.map(|_| scan))))
    });
    let mut header = BOM.to_owned();
    write_row(&mut header, &COLUMNS);
    Ok(document::download(&name, download.respond(header.into(), pieces).await?))
}

fn row_cells(row: &Row, calendar: &Calendar) -> Cells {
    let request = &row.moved.entry.request;
    let summary = &row.summary;
    let main = summary.amounts.first();
    let names = |accounts: &[Account]| accounts.iter().map(Account::as_str).collect::<Vec<_>>().join(" ");
    let refunded = summary.refunded.iter().find(|refunded| main.is_some_and(|main| main.asset == refunded.asset));
    let Value::Object(fields) = json!({
        "date": row.date.to_string(),
        "time": calendar.time_with_offset(row.moved.time_ms),
        "id": request.id.as_str(),
        "type": row.label.to_lowercase().replace(' ', "_"),
        "state": summary.state.code(),
        "amount": main.map(Money::number),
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
        "other_amounts": summary.amounts.iter().skip(1).map(Money::to_string).collect::<Vec<_>>().join(", "),
        "metadata": (!row.metadata.is_empty()).then_some(&row.metadata),
    }) else {
        unreachable!("it is an object")
    };
    cells(&fields, Audience::Spreadsheet)
}
