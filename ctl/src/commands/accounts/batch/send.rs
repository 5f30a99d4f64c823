//! Sends a payment file's rows in pipelined frames, and prints one result per row, in file order.

use std::collections::VecDeque;
use std::iter::Peekable;

use indicatif::ProgressBar;
use raftbank_api::{ApiError, Many, WriteResult};
use raftbank_client::Culprit;
use raftbank_ledger::{Metadata, Money, Request};

use super::tally::{SentRow, Tally};
use super::{FRAME_ROWS_MAX, transfer};
use crate::commands::faults;
use crate::context::Context;
use crate::failure::Failure;
use crate::interrupt::DeferredSignal;
use crate::output::{note, progress_bar};
use crate::payment_file::{Priced, Row};
use crate::submit;

const FRAMES_IN_FLIGHT_MAX: usize = 16;

/// A row's line, its amount, and the request that pays it.
type ReadyRow = (u64, Money, Request);

/// The result of each request in a frame, and the culprit of each refusal.
type FrameResponse = Result<(Vec<WriteResult>, Vec<Culprit>), ApiError>;

pub async fn send(context: &Context, priced: &mut Priced, metadata: &Metadata) -> Result<(), Failure> {
    let bar = progress_bar("transfers");
    bar.set_length(u64::try_from(priced.file.row_count()).unwrap_or(0));
    let mut tally = Tally::new(priced);
    let signal =
        DeferredSignal::begin().map_err(|error| Failure::internal(format!("cannot handle Ctrl-C: {error}")))?;
    // If the copy of the file fails now, the frames in flight are still reported.
    let mut read_failure = None;
    let ready = |row: Result<(Row, Money), Failure>| {
        row.and_then(|(row, amount)| Ok((row.line, amount, transfer(row, amount, metadata)?)))
    };
    let rows = priced.rows()?.map(ready).map_while(|row| match row {
        Ok(row) => Some(row),
        Err(failure) => {
            read_failure = Some(failure);
            None
        }
    });
    send_rows(context, rows, &signal, &bar, &mut tally).await?;
    bar.finish_and_clear();
    print_summary(context, &tally, &signal).await;
    match read_failure {
        Some(failure) => Err(Failure::internal(format!("the remaining rows were not sent: {}", failure.message))),
        None => tally.result(),
    }
}

/// Keeps several frames in flight, and reports them in the order in which they were sent.
async fn send_rows(
    context: &Context,
    rows: impl Iterator<Item = ReadyRow>,
    signal: &DeferredSignal,
    bar: &ProgressBar,
    tally: &mut Tally,
) -> Result<(), Failure> {
    let mut rows = rows.fuse().peekable();
    let mut in_flight = VecDeque::new();
    loop {
        // After a signal the frames in flight are still awaited, so that every row has a known outcome.
        while in_flight.len() < FRAMES_IN_FLIGHT_MAX && !signal.has_arrived() {
            let Some((sent, requests)) = pack(&mut rows) else { break };
            let node = context.node.clone();
            let task = tokio::spawn(async move { node.execute_many(requests).await });
            in_flight.push_back((sent, task));
        }
        let Some((sent, task)) = in_flight.pop_front() else { return Ok(()) };
        let response = task.await.map_err(|error| Failure::internal(error.to_string()))?;
        bar.suspend(|| report_frame(context, &sent, response, tally));
        bar.inc(u64::try_from(sent.len()).unwrap_or(0));
    }
}

/// Prints and counts the result of each row of a frame.
fn report_frame(context: &Context, sent: &[SentRow], response: FrameResponse, tally: &mut Tally) {
    // An error for the frame applies to each of its rows.
    let (results, culprits) = response.unwrap_or_else(|error| (vec![Err(error); sent.len()], Vec::new()));
    let mut culprits = culprits.into_iter();
    for (row, result) in sent.iter().zip(results) {
        let result = match result {
            Ok(written) => submit::written(&row.id, written, &[])
                .map_err(|failure| Failure { culprit: culprits.next().unwrap_or_default(), ..failure }),
            Err(error) => Err(submit::failed(&row.id, error)),
        };
        tally.row(context, row, result);
    }
}

/// Prints the summary, and any injected faults that may explain missing results. With JSON output, only a signal
/// calls for a summary.
async fn print_summary(context: &Context, tally: &Tally, signal: &DeferredSignal) {
    if context.out.is_json() && !signal.has_arrived() {
        return;
    }
    note(&tally.summary());
    if tally.is_incomplete() && !signal.has_arrived() {
        for fault in faults::active(context).await {
            note(&format!("{}\n  next: {}", fault.message, fault.remedy.unwrap_or_default()));
        }
    }
}

/// Packs the next rows into one frame.
fn pack(rows: &mut Peekable<impl Iterator<Item = ReadyRow>>) -> Option<(Vec<SentRow>, Many)> {
    let mut sent = Vec::new();
    let mut many = Many::default();
    while sent.len() < FRAME_ROWS_MAX {
        let Some((line, amount, request)) = rows.peek() else { break };
        let has_room = many.push(&request.encode());
        if !has_room {
            break;
        }
        sent.push(SentRow { line: *line, id: request.id.as_str().to_owned(), amount: *amount });
        rows.next();
    }
    (!many.is_empty()).then_some((sent, many))
}
