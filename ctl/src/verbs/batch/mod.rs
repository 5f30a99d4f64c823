//! `transfer --batch`: sends a payment file in pipelined frames of many rows, and prints one result per row, in file
//! order.

pub mod forecast;
mod lookups;
mod padding;
mod rerun;
mod tally;

use std::collections::{BTreeMap, VecDeque};
use std::iter::Peekable;
use std::path::Path;

use raftbank_api::Many;
use raftbank_client::request;
use raftbank_frontend::words::counted;
use raftbank_ledger::{Metadata, Money, Operation, Request};

use self::forecast::Forecast;
use self::tally::{SentRow, Tally};
use super::faults;
use super::submit;
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::interrupt::DeferredSignal;
use crate::output::{note, progress_bar};
use crate::payment_file::{self, Allow, Column, FileArgs, PaymentFile, Priced, Row, Schema};

pub const SCHEMA: Schema = Schema {
    columns: &[Column::From, Column::To, Column::Amount, Column::Id, Column::Memo, Column::Date],
    bytes_max: 256 << 20,
    rows_max: 1_000_000,
    too_many: "rows are allowed per file; split it",
};
/// The maximum rows per frame. A frame's response arrives once all its rows are in blocks.
const FRAME_ROWS_MAX: usize = 1_000;
const FRAMES_IN_FLIGHT_MAX: usize = 16;

/// Validates and sends the file. The exit code is 5 if any outcome is unknown, otherwise that of the worst outcome.
pub async fn run(
    context: &mut Context,
    path: &Path,
    args: &FileArgs,
    prefix: Option<&str>,
    metadata: &Metadata,
) -> Result<(), Failure> {
    let file = PaymentFile::read(files::open(path)?, &SCHEMA, args, prefix)?;
    file.warnings.iter().for_each(|warning| note(&format!("warning: {warning}")));
    // Report an unreachable node once, not for each row.
    context.node.connect().await?;
    let mut priced = Priced::new(file, &context.node).await?;
    priced.ambiguities.confirm(path, args.dry_run)?;
    if !args.allows(Allow::RepaddedIds) {
        padding::check(&context.node, &mut priced).await?;
    }
    let recorded = match prefix {
        Some(prefix) if priced.transfers > 0 => {
            rerun::recorded_lines(&context.node, &mut priced, prefix, metadata).await?
        }
        _ => Vec::new(),
    };
    if args.dry_run {
        preview(context, &mut priced, &recorded, metadata).await?;
    } else if !context.out.is_json() && priced.transfers > 0 {
        note(&format!("{} totalling {}", counted(priced.transfers, "transfer"), priced.totals_text()));
    }
    if !context.out.is_json() && !recorded.is_empty() {
        let verb = if recorded.len() == 1 { "was" } else { "were" };
        note(&format!("{} of them {verb} recorded by an earlier run and will not be executed again", recorded.len()));
    }
    if args.dry_run { Ok(()) } else { send(context, &mut priced, metadata).await }
}

/// Prints the rows and totals, and warns of each row that is certain to be refused.
async fn preview(context: &Context, priced: &mut Priced, recorded: &[u64], metadata: &Metadata) -> Result<(), Failure> {
    // The digest of the first row with each id that is repeated.
    let (repeats, mut firsts) = (priced.file.repeats.clone(), BTreeMap::new());
    if !repeats.is_empty() {
        let repeated = priced.file.rows()?.flatten().filter(|row| repeats.binary_search(&row.line).is_ok());
        firsts.extend(repeated.filter_map(|row| Some((row.id?, None))));
    }
    let bar = progress_bar("rows tried");
    bar.set_length(priced.file.row_count() as u64);
    let mut forecast = Forecast::new(&context.node).await;
    let mut rows = priced.rows()?;
    loop {
        let (mut chunk, mut amounts) = (Vec::new(), Vec::new());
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
                if let Some(first) = firsts.get_mut(&request.id)
                    && *first.get_or_insert(request.digest()) != request.digest()
                    && !prediction.is_recorded
                {
                    let cause = "an earlier row has this id with other content";
                    prediction.refusal = Some(("id_reused".to_owned(), cause.to_owned()));
                }
                let is_recorded = prediction.is_recorded || recorded.binary_search(&row.line).is_ok();
                payment_file::print_row(context.out, row, amount, is_recorded);
                prediction.warn(row.line);
            }
        });
        bar.inc(chunk.len() as u64);
    }
    drop((rows, bar));
    payment_file::print_totals(context.out, priced);
    Ok(())
}

async fn send(context: &Context, priced: &mut Priced, metadata: &Metadata) -> Result<(), Failure> {
    let bar = progress_bar("transfers");
    bar.set_length(u64::try_from(priced.file.row_count()).unwrap_or(0));
    let mut tally = Tally::new(priced);
    let signal =
        DeferredSignal::begin().map_err(|error| Failure::internal(format!("cannot handle Ctrl-C: {error}")))?;
    let mut in_flight = VecDeque::new();
    // If the copy of the file fails now, the frames in flight are still reported.
    let mut read_failure = None;
    let ready = |row: Result<(Row, Money), Failure>| {
        row.and_then(|(row, amount)| Ok((row.line, amount, transfer(row, amount, metadata)?)))
    };
    let mut rows = priced
        .rows()?
        .map(ready)
        .map_while(|row| row.map_err(|failure| read_failure = Some(failure)).ok())
        .fuse()
        .peekable();
    loop {
        // After a signal the frames in flight are still awaited, so that every row has a known outcome.
        while in_flight.len() < FRAMES_IN_FLIGHT_MAX
            && !signal.has_arrived()
            && let Some((sent, requests)) = pack(&mut rows)
        {
            let node = context.node.clone();
            let task = tokio::spawn(async move { node.execute_many(requests).await });
            in_flight.push_back((sent, task));
        }
        let Some((sent, task)) = in_flight.pop_front() else { break };
        let response = task.await.map_err(|error| Failure::internal(error.to_string()))?;
        // An error for the frame applies to each of its rows.
        let (results, culprits) = response.unwrap_or_else(|error| (vec![Err(error); sent.len()], Vec::new()));
        let (count, mut culprits) = (sent.len(), culprits.into_iter());
        bar.suspend(|| {
            for (row, result) in sent.iter().zip(results) {
                let id = &row.id;
                let result = result.map_err(|error| submit::failed(id, error)).and_then(|written| {
                    submit::written(id, written, &[])
                        .map_err(|failure| Failure { culprit: culprits.next().unwrap_or_default(), ..failure })
                });
                tally.row(context, row, result);
            }
        });
        bar.inc(u64::try_from(count).unwrap_or(0));
    }
    bar.finish_and_clear();
    drop(rows);
    if !context.out.is_json() || signal.has_arrived() {
        note(&tally.summary());
        if tally.is_incomplete() && !signal.has_arrived() {
            for fault in faults::active(context).await {
                note(&format!("{}\n  next: {}", fault.message, fault.remedy.unwrap_or_default()));
            }
        }
    }
    match read_failure {
        Some(failure) => Err(Failure::internal(format!("the remaining rows were not sent: {}", failure.message))),
        None => tally.result(),
    }
}

/// Builds a row's request.
fn transfer(Row { id, from, to, memo, date, .. }: Row, amount: Money, metadata: &Metadata) -> Result<Request, Failure> {
    let id = id.expect("the schema has ids");
    Ok(Request { metadata: metadata.clone(), ..request(id, date, Operation::Transfer { from, to, amount, memo })? })
}

/// Packs the next rows into one frame.
fn pack(rows: &mut Peekable<impl Iterator<Item = (u64, Money, Request)>>) -> Option<(Vec<SentRow>, Many)> {
    let (mut sent, mut many) = (Vec::new(), Many::default());
    while sent.len() < FRAME_ROWS_MAX
        && let Some((line, amount, request)) = rows.peek()
        && many.push(&request.encode())
    {
        sent.push(SentRow { line: *line, id: request.id.as_str().to_owned(), amount: *amount });
        rows.next();
    }
    (!many.is_empty()).then_some((sent, many))
}
