//! Prints reports of any length in bounded memory, with progress on a terminal.

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use raftbank_client::text::BOM;
use raftbank_client::{JsonStyle, JsonWriter};
use serde::Serialize;

use super::csv;
use crate::failure::Failure;
use crate::output::{self, Format, Out, SCHEMA, progress_bar, reader_has_gone};

/// Output is held back up to this size and for this time, so that a short report appears whole or not at all.
const BUFFER_BYTES: usize = 256 << 10;
const BUFFER_TIME: Duration = Duration::from_secs(1);

/// The last line of text that a failure has cut off. No accounting program accepts it.
pub const INCOMPLETE: &str = "INCOMPLETE: this report failed before its end";

/// The buffered standard output of a report.
pub struct ReportOutput {
    /// Text that has not been printed yet.
    pub text: String,
    out: Out,
    json: JsonWriter,
    bar: ProgressBar,
    flushed_at: Instant,
    has_printed: bool,
    is_mid_line: bool,
}

/// An object with the fields that every JSON result has.
#[derive(Serialize)]
struct Versioned<T> {
    #[serde(flatten)]
    object: T,
    schema: u32,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    stale: bool,
}

impl ReportOutput {
    /// Output that must end with [`ReportOutput::finish`]. `unit` is that of the progress bar.
    pub fn new(out: Out, unit: &str) -> Self {
        let text = if out.format == Format::Csv && csv::take_bom() { BOM.to_owned() } else { String::new() };
        let json = JsonWriter::new(JsonStyle::Sorted);
        let bar = progress_bar(unit);
        Self { text, out, json, bar, flushed_at: Instant::now(), has_printed: false, is_mid_line: false }
    }

    /// Prints the rest, or marks what was printed as incomplete. Returns `result`.
    pub async fn finish(mut self, result: Result<(), Failure>) -> Result<(), Failure> {
        self.bar.finish_and_clear();
        if result.is_err() {
            self.text =
                if self.has_printed { ending_after_failure(self.out.format, self.is_mid_line) } else { String::new() };
        }
        self.flush().await;
        result
    }

    /// Call after each batch of rows. Returns false once the reader has closed the pipe.
    pub async fn advance(&mut self, (done, total): (u64, u64)) -> bool {
        if done < total {
            self.bar.set_length(total);
            self.bar.set_position(done);
        }
        if self.is_full() || self.flushed_at.elapsed() >= BUFFER_TIME {
            self.flush().await;
        }
        !reader_has_gone()
    }

    /// Whether [`ReportOutput::advance`] is due before the batch has ended.
    pub fn is_full(&self) -> bool {
        self.text.len() >= BUFFER_BYTES
    }

    /// Starts the list `name` of a JSON result, after those fields of `known` that precede it.
    pub fn begin_list(&mut self, known: impl Serialize, name: &str) {
        let known = self.versioned(known);
        self.json.begin_list(&mut self.text, &known, name);
    }

    /// Appends an object to that list.
    pub fn item(&mut self, object: impl Serialize) {
        self.json.item(&mut self.text, &object);
    }

    /// Ends the JSON result with the fields of `whole` that are still missing.
    pub fn end_object(&mut self, whole: impl Serialize) {
        let whole = self.versioned(whole);
        self.json.end(&mut self.text, &whole);
        self.text.push('\n');
    }

    /// Writes a JSON result on a line of its own.
    pub fn json_line(&mut self, object: impl Serialize) {
        let object = self.versioned(object);
        self.json.object(&mut self.text, &object);
        self.text.push('\n');
    }

    fn versioned<T>(&self, object: T) -> Versioned<T> {
        Versioned { object, schema: SCHEMA, stale: self.out.stale }
    }

    async fn flush(&mut self) {
        if self.text.is_empty() {
            return;
        }
        let text = std::mem::take(&mut self.text);
        self.has_printed = true;
        self.is_mid_line = !text.ends_with('\n');
        if output::is_captured() {
            output::bytes(text.as_bytes());
        } else {
            let shares_terminal = io::stdout().is_terminal();
            if shares_terminal && self.is_mid_line {
                // Redrawing the bar would erase the line.
                self.bar.finish_and_clear();
            }
            let bar = (shares_terminal && !self.bar.is_finished()).then(|| self.bar.clone());
            // A pager blocks the write for as long as it likes. Requests in flight must not time out meanwhile.
            let write = move || {
                let print = || output::bytes(text.as_bytes());
                match bar {
                    Some(bar) => bar.suspend(print),
                    None => print(),
                }
                text
            };
            self.text = tokio::task::spawn_blocking(write).await.expect("printing does not panic");
            self.text.clear();
        }
        self.flushed_at = Instant::now();
    }
}

/// In JSON, the error object follows on its own line, after an object that is never closed. In CSV, the quote is never
/// closed.
fn ending_after_failure(format: Format, is_mid_line: bool) -> String {
    let line_end = if is_mid_line { "\n" } else { "" };
    match format {
        Format::Json | Format::Jsonl => line_end.to_owned(),
        Format::Csv => format!("{line_end}\"{INCOMPLETE}\n"),
        Format::Table => format!("{line_end}{INCOMPLETE}\n"),
    }
}
