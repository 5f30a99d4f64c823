//! Sends a payment file's rows in pipelined frames, and prints one result per row, in file order.

use std::collections::VecDeque;
use std::iter::Peekable;

use raftbank_api::Many;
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

pub async fn send(context: &Context, priced: &mut Priced, metadata: &Metadata) -> Result<(), Failure> {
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
        while in_flight.len() < FRAMES_IN_FLIGHT_MAX && !signal.has_arrived() {
            let Some((sent, requests)) = pack(&mut rows) else { break };
            let node = context.node.clone();
            let task = tokio::spawn(async move { node.execute_many(requests).await });
            in_flight.push_back((sent, task));
        }
        let Some((sent, task)) = in_flight.pop_front() else { break };
        let response = task.await.map_err(|error| Failure::internal(error.to_string()))?;
        // An error for the frame applies to each of its rows.
        let (results, culprits) = response.unwrap_or_else(|error| (vec![Err(error); sent.len()], Vec::new()));
        let count = sent.len();
        let mut culprits = culprits.into_iter();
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

/// Packs the next rows into one frame.
fn pack(rows: &mut Peekable<impl Iterator<Item = (u64, Money, Request)>>) -> Option<(Vec<SentRow>, Many)> {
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
