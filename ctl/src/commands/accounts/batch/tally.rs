//! Prints the result of each row of a batch, and counts them for the summary and the exit code.

use std::collections::BTreeMap;

use raftbank_api::{FailKind, codes};
use raftbank_client::bodies::WrittenBody;
use raftbank_client::words::counted;
use raftbank_ledger::{Asset, Balance, Money};
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::output::{Format, failure_json, to_object};
use crate::payment_file::Priced;

/// A row that waits for its result.
pub struct SentRow {
    pub line: u64,
    pub id: String,
    pub amount: Money,
}

#[derive(Debug, Default)]
pub struct Tally {
    /// The rows without a result.
    unsent: usize,
    /// The file's total.
    total: String,
    /// The lines that repeat an earlier row's id, in order.
    repeats: Vec<u64>,
    /// What this run and earlier ones have paid of that total.
    paid: BTreeMap<Asset, Balance>,
    /// A refused row may have been paid before it was edited.
    has_reused_id: bool,
    committed: usize,
    /// Committed by an earlier run or row.
    duplicates: usize,
    refused: usize,
    not_executed: usize,
    unknown: usize,
    failed: usize,
}

impl Tally {
    pub fn new(priced: &Priced) -> Self {
        Self {
            unsent: priced.file.row_count(),
            total: priced.totals_text(),
            repeats: priced.repeats.clone(),
            paid: priced.totals.keys().map(|asset| (*asset, 0)).collect(),
            ..Self::default()
        }
    }

    pub fn row(&mut self, context: &Context, row: &SentRow, result: Result<(WrittenBody, String), Failure>) {
        let SentRow { line: number, id, amount } = row;
        self.unsent -= 1;
        match result {
            Ok((body, text)) => {
                if !body.duplicate || self.repeats.binary_search(number).is_err() {
                    *self.paid.entry(amount.asset).or_default() += Balance::from(*amount);
                }
                *(if body.duplicate { &mut self.duplicates } else { &mut self.committed }) += 1;
                let mut object = to_object(body);
                object["line"] = json!(number);
                context.out.result(object, || format!("{number:>6}  {id}  {text}"));
            }
            Err(failure) => {
                self.has_reused_id |= failure.code == codes::ID_REUSED;
                match failure.kind {
                    FailKind::Refused => self.refused += 1,
                    FailKind::NotExecuted => self.not_executed += 1,
                    FailKind::Unknown => self.unknown += 1,
                    FailKind::Usage | FailKind::Corruption | FailKind::Internal => self.failed += 1,
                }
                let mut object = match context.out.format {
                    // The same columns as a committed row.
                    Format::Csv => {
                        let (height, index, duplicate) = match failure.recorded {
                            Some((height, index, duplicate)) => (json!(height), json!(index), json!(duplicate)),
                            None => (json!(null), json!(null), json!(null)),
                        };
                        json!({ "outcome": failure.code, "height": height, "index": index, "duplicate": duplicate })
                    }
                    _ => failure_json(&failure),
                };
                object["line"] = json!(number);
                object["id"] = json!(id);
                context.out.result(object, || {
                    let before = failure.recorded.is_some_and(|(.., duplicate)| duplicate);
                    let again = if before { " (refused before; a new try needs a new id)" } else { "" };
                    format!(
                        "{number:>6}  {id}  {}: {}{again}",
                        failure.code,
                        failure.culprit.describe(&failure.message)
                    )
                });
            }
        }
    }

    /// Some rows have no outcome yet.
    pub fn is_incomplete(&self) -> bool {
        self.not_executed + self.unknown + self.unsent > 0
    }

    pub fn summary(&self) -> String {
        let Self { committed, duplicates, refused, not_executed, unknown, failed, unsent, .. } = self;
        let mut text =
            format!("{committed} committed, {refused} refused, {not_executed} not executed, {unknown} unknown");
        if *duplicates > 0 {
            let noun = if *duplicates == 1 { "duplicate" } else { "duplicates" };
            text += &format!(", {duplicates} {noun} (already paid, not executed again)");
        }
        if *failed > 0 {
            text += &format!(", {failed} failed");
        }
        if *unsent > 0 {
            text += &format!("\ninterrupted with {} not sent", counted(unsent, "row"));
        }
        if self.is_incomplete() || refused + failed > 0 {
            let paid = self.paid.iter().map(|(asset, sum)| asset.tell(*sum)).collect::<Vec<_>>().join(" and ");
            text += &format!("\nconfirmed as paid so far: {paid}, of {}", self.total);
        }
        if self.has_reused_id {
            text += "\na row with id_reused may be paid already: check it with bankctl show ID";
        }
        if self.is_incomplete() {
            text += "\nrows without an outcome may have been paid by an earlier run";
            text += "\nto resume, rerun the same file with the same ids; no row is executed twice";
        }
        text
    }

    pub fn result(&self) -> Result<(), Failure> {
        Err(Failure::printed(match self {
            Self { unknown: 1.., .. } => FailKind::Unknown,
            Self { failed: 1.., .. } => FailKind::Internal,
            Self { not_executed: 1.., .. } => FailKind::NotExecuted,
            Self { refused: 1.., .. } => FailKind::Refused,
            _ => return Ok(()),
        }))
    }
}
