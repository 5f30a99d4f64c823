//! Output: data goes to standard output, everything else to standard error. A write error ends the program, except for
//! a closed pipe, which says nothing about the command's outcome.

pub mod csv;
pub mod describe;
pub mod fit;
pub mod maintenance;
pub mod report;
pub mod screen;
pub mod table;
pub mod totals;

use std::borrow::Cow;
use std::cell::RefCell;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use raftbank_api::Level;
use raftbank_client::text::{visible, visible_json};
use raftbank_codec::excerpt;
use raftbank_os::stream::Blocking;
use serde::Serialize;
use serde_json::{Value, json};

use self::table::Table;
use crate::failure::Failure;

/// The `schema` field of every JSON object.
pub const SCHEMA: u32 = 1;

/// Set once the reader of standard output has closed the pipe, as `head` does.
static READER_HAS_GONE: AtomicBool = AtomicBool::new(false);

tokio::task_local! {
    /// The buffered output of a command that runs concurrently with others.
    static CAPTURED: RefCell<Vec<Printed>>;
}

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text.
    Table,
    /// A single JSON object.
    Json,
    /// One JSON object per line.
    Jsonl,
    /// Comma-separated values.
    Csv,
}

/// A piece of buffered output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Printed {
    /// Bytes for standard output.
    Data(Vec<u8>),
    /// A line for standard error, in which users' text is escaped.
    Note(String),
    /// A generated request id, which was already printed.
    Id(String),
}

/// Runs `work`, and returns its result, and its output instead of printing it.
pub async fn capture<T>(work: impl Future<Output = T>) -> (T, Vec<Printed>) {
    let work = async { (work.await, CAPTURED.with(RefCell::take)) };
    CAPTURED.scope(RefCell::default(), work).await
}

/// Whether this task's output is being collected by [`capture`].
pub fn is_captured() -> bool {
    CAPTURED.try_with(|_| ()).is_ok()
}

/// Buffers the output and returns true if this task's output is being captured.
fn try_capture(printed: impl FnOnce() -> Printed) -> bool {
    CAPTURED.try_with(|buffer| buffer.borrow_mut().push(printed())).is_ok()
}

/// Prints results in the selected format.
#[derive(Clone, Copy, Debug)]
pub struct Out {
    /// The output format.
    pub format: Format,
    /// The node could not catch up with the quorum, which JSON results must say.
    pub stale: bool,
    colour: bool,
}

impl Out {
    /// Uses colours only on a terminal, and never if `NO_COLOR` is set.
    pub fn new(format: Format) -> Self {
        let wanted = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        Self { format, stale: false, colour: wanted && io::stdout().is_terminal() && format == Format::Table }
    }

    /// Formats a finding's level, padded to a fixed width and coloured.
    pub fn level(&self, level: Level) -> String {
        // Pad first, because escape codes have no width.
        let text = format!("{:<7}", level.as_str());
        match level {
            Level::Ok => self.green(&text),
            Level::Note => text,
            Level::Warning => self.bold(&text),
            Level::Problem => self.red(&text),
        }
    }

    /// True if results are JSON.
    pub fn is_json(&self) -> bool {
        matches!(self.format, Format::Json | Format::Jsonl)
    }

    /// Prints a result: `object` as JSON or CSV, or `text` as a table.
    pub fn result(&self, object: impl Serialize, text: impl FnOnce() -> String) {
        self.rows(&[], object, text);
    }

    /// Like [`Out::result`] for a list, with fixed CSV columns.
    pub fn rows(&self, columns: &[&str], object: impl Serialize, text: impl FnOnce() -> String) {
        match self.format {
            Format::Table => line(&text()),
            Format::Csv => bytes(csv::render(columns, &to_object(object)).as_bytes()),
            Format::Json | Format::Jsonl => self.json(to_object(object)),
        }
    }

    /// Prints one JSON result.
    pub fn json(&self, mut object: Value) {
        if self.stale {
            object["stale"] = true.into();
        }
        json_line(object);
    }

    /// Prints a document such as a proof: `object` as JSON, otherwise `text` verbatim.
    pub fn file(&self, object: impl Serialize, text: &str) {
        if self.is_json() { self.json(to_object(object)) } else { bytes(text.as_bytes()) }
    }

    /// Prints a human-readable line: on standard output for a table, otherwise on standard error.
    pub fn tell(&self, text: &str) {
        if self.format == Format::Table { line(text) } else { note(text) }
    }

    /// Prints a failure: as JSON on standard output, or as a message with hints on standard error.
    pub fn failure(&self, failure: &Failure) {
        if failure.is_printed() {
            return;
        }
        if self.is_json() {
            return json_line(failure_json(failure));
        }
        self.error(&failure.message);
        if let Some((height, index, duplicate)) = failure.recorded {
            let again = if duplicate { ", by an earlier attempt" } else { "" };
            note(&format!("       no money moved; the refusal is recorded at height {height}, index {index}{again}"));
        }
        if failure.is_dry_run {
            note("       dry run: nothing was recorded");
        }
        for next in &failure.next {
            note(&format!("  next: {}", bounded(next)));
        }
    }

    /// Prints what clap has to say. Its own printing would pass on any control characters in a word that it quotes.
    pub fn usage(&self, error: &clap::Error) {
        let text = error.to_string();
        match text.trim_end().strip_prefix("error: ") {
            Some(message) => self.error(message),
            None => note(&bounded(text.trim_end())),
        }
    }

    fn error(&self, message: &str) {
        // With `2>log`, only standard output is a terminal.
        let label = if io::stderr().is_terminal() { self.red("error:") } else { "error:".to_owned() };
        escaped_note(&format!("{label} {}", visible_lines(&bounded(message))));
    }

    /// Bold on a terminal.
    pub fn bold(&self, text: &str) -> String {
        self.styled("1", text)
    }

    /// Green on a terminal.
    pub fn green(&self, text: &str) -> String {
        self.styled("32", text)
    }

    /// Red on a terminal.
    pub fn red(&self, text: &str) -> String {
        self.styled("31", text)
    }

    fn styled(&self, code: &str, text: &str) -> String {
        if self.colour { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// An error message that stays readable, however much of the input it quotes. Help and reports fit.
pub fn bounded(message: &str) -> Cow<'_, str> {
    const LINE_CHARS_MAX: usize = 1_500;
    const CHARS_MAX: usize = 8_000;
    if message.len() <= CHARS_MAX && message.lines().all(|line| line.len() <= LINE_CHARS_MAX) {
        return Cow::Borrowed(message);
    }
    let lines: Vec<Cow<'_, str>> = message.lines().map(|line| excerpt(line, LINE_CHARS_MAX)).collect();
    Cow::Owned(excerpt(&lines.join("\n"), CHARS_MAX).into_owned())
}

/// A failure as JSON.
pub fn failure_json(failure: &Failure) -> Value {
    let exit = failure.exit_code();
    let mut object = json!({ "error": { "code": failure.code, "message": bounded(&failure.message), "exit": exit } });
    if let Some(id) = &failure.id {
        object["id"] = json!(id);
    }
    if !failure.next.is_empty() {
        object["next"] = failure.next.iter().map(|next| json!(bounded(next))).collect();
    }
    if let Some((height, index, duplicate)) = failure.recorded {
        object["height"] = json!(height);
        object["index"] = json!(index);
        object["duplicate"] = json!(duplicate);
    }
    if let Some(leg) = failure.culprit.leg {
        object["leg"] = json!(leg);
    }
    if let Some(step) = failure.culprit.step {
        object["step"] = json!(step);
    }
    if failure.is_dry_run {
        object["dry_run"] = json!(true);
    }
    if let Some(account) = &failure.culprit.account {
        object["account"] = json!(account.as_str());
    }
    object
}

/// Prints an object as one line of JSON.
pub fn json_line(object: Value) {
    line(&visible_json(&versioned(object).to_string()));
}

/// A line of a chain export. Verifiers accept only its canonical spelling, so only a terminal gets additional escapes.
pub fn export_line(object: Value) {
    if io::stdout().is_terminal() { json_line(object) } else { line(&versioned(object).to_string()) }
}

/// Adds the `schema` field.
pub fn versioned(mut object: Value) -> Value {
    object["schema"] = json!(SCHEMA);
    object
}

/// Serializes to a JSON value, so that fields can be added.
pub fn to_object(object: impl Serialize) -> Value {
    serde_json::to_value(object).expect("all map keys are strings")
}

/// Prints a line on standard output.
pub fn line(text: &str) {
    bytes(text.as_bytes());
    bytes(b"\n");
}

/// Writes to standard output and flushes it.
pub fn bytes(bytes: &[u8]) {
    if try_capture(|| Printed::Data(bytes.to_vec())) {
        return;
    }
    let mut out = Blocking(io::stdout().lock());
    written(out.write_all(bytes).and_then(|()| out.flush()));
}

/// Handles the result of a write to standard output. Lost data must not look like success.
pub fn written(result: io::Result<()>) {
    match result {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::BrokenPipe => READER_HAS_GONE.store(true, Ordering::Relaxed),
        Err(error) => {
            note(&format!("error: cannot write to standard output: {error}"));
            note("  next: redirect the output or free up space, then retry; for a write, use the same --id");
            std::process::exit(1);
        }
    }
}

/// Whether standard output is a closed pipe, so that a stream can end early.
pub fn reader_has_gone() -> bool {
    READER_HAS_GONE.load(Ordering::Relaxed)
}

/// Text that cannot control a terminal. Line breaks and tabs are kept.
pub fn visible_lines(text: &str) -> String {
    let line = |line: &str| line.split('\t').map(visible).collect::<Vec<_>>().join("\t");
    text.split('\n').map(line).collect::<Vec<_>>().join("\n")
}

/// A line on standard error. Messages quote what users wrote, so control characters are escaped here, for all of them.
pub fn note(text: &str) {
    escaped_note(&visible_lines(text));
}

/// A line on standard error whose only escape codes are this program's own, because the rest was escaped already.
pub fn escaped_note(text: &str) {
    if !try_capture(|| Printed::Note(text.to_owned())) {
        write_note(text);
    }
}

/// Writes the line in one piece. Where both streams go to one log, as from a container, the `ready` of `dev up` could
/// otherwise land before a note's line break, and whoever waits for that line would miss it.
fn write_note(text: &str) {
    let _ = Blocking(io::stderr()).write_all(format!("{text}\n").as_bytes()); // standard error may be closed
}

/// Prints a generated request id on standard error before the request is sent, even if output is captured.
pub fn new_id(id: &str) {
    try_capture(|| Printed::Id(id.to_owned()));
    screen::print_above(|| write_note(&format!("id: {id}")));
}

/// Formats a [`Table`].
pub fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    Table::new(header).format(rows)
}

/// Like [`table`], without the header line.
pub fn lines<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> Vec<String> {
    table(header, rows).lines().skip(1).map(str::to_owned).collect()
}

/// Returns how many rows to show, given a soft limit: one extra row is shown rather than "and 1 more".
pub fn shown(rows: usize, limit: usize) -> usize {
    if rows <= limit + 1 { rows } else { limit }
}

/// Returns a callback that updates a progress bar with the done and total counts.
pub fn progress(unit: &str) -> impl FnMut(u64, u64) {
    let bar = progress_bar(unit);
    move |done, total| {
        bar.set_length(total);
        bar.set_position(done);
    }
}

/// Returns a status line that is shown only on a terminal and cleared on drop.
pub fn waiting() -> ProgressBar {
    let line = ProgressStyle::with_template("{msg}").unwrap_or_else(|_| ProgressStyle::default_bar());
    progress_bar("").with_style(line)
}

/// Returns a progress bar that is shown only on a terminal and cleared on drop.
pub fn progress_bar(unit: &str) -> ProgressBar {
    if !io::stderr().is_terminal() || is_captured() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template(&format!("{{bar:40}} {{pos}}/{{len}} {unit}  {{eta}} left"))
        .unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(0).with_style(style).with_finish(ProgressFinish::AndClear)
}
