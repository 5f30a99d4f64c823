//! Payment files: the CSV input of `transfer --batch` and `linked` (`docs/reference/payment-files.md`).
//!
//! A file pays what its author meant, or nothing. One row can settle how another is read (`30/11/2026` settles
//! `01/12/2026`), so the file is copied once and then read in passes, none of which keeps the rows in memory:
//!
//! 1. [`text`] makes a private UTF-8 copy, and [`layout`] finds the delimiter and the columns.
//! 2. [`survey`] finds the file's decimal mark and the order of its dates.
//! 3. [`row`] checks every row. No node is needed up to here.
//! 4. [`pricing`] checks the rows against the ledger, and refuses a row that raises one of the [`doubts`].

mod amount;
mod currency;
mod date;
mod doubts;
mod heading;
mod layout;
mod options;
mod preview;
mod pricing;
#[cfg(test)]
mod properties;
mod records;
mod row;
mod survey;
#[cfg(test)]
mod tests;
mod text;

use std::io::Read;

pub use self::doubts::far_date;
use self::layout::Layout;
pub use self::options::{Allow, Column, FileArgs};
pub use self::preview::{print_row, print_totals};
pub use self::pricing::Priced;
pub use self::row::Row;
use self::survey::Conventions;
use self::text::Text;
use crate::failure::Failure;

/// The file format that a command expects.
#[derive(Debug)]
pub struct Schema {
    /// The columns of a file without a header. With an id among them, each row is a request of its own.
    pub columns: &'static [Column],
    pub bytes_max: u64,
    pub rows_max: usize,
    /// Completes "at most N …".
    pub too_many: &'static str,
}

/// Everything that decides how a record becomes a row.
struct Format {
    has_ids: bool,
    args: FileArgs,
    id_prefix: Option<String>,
    layout: Layout,
    conventions: Conventions,
}

/// A file whose rows are all well-formed.
pub struct PaymentFile {
    text: Text,
    format: Format,
}

impl PaymentFile {
    /// Reads and checks the whole file. Rows without an id get `PREFIX:LINE`.
    pub fn read(input: impl Read, schema: &Schema, args: &FileArgs, id_prefix: Option<&str>) -> Result<Self, Failure> {
        let mut text = Text::load(input, schema.bytes_max, args.encoding)?;
        let layout = Layout::find(&mut text, schema, args)?;
        let conventions = survey::run(&mut text, &layout, schema, args)?;
        let has_ids = schema.columns.contains(&Column::Id);
        let id_prefix = id_prefix.map(str::to_owned);
        let mut file = Self { text, format: Format { has_ids, args: args.clone(), id_prefix, layout, conventions } };
        for row in file.rows()? {
            row?;
        }
        Ok(file)
    }

    /// The number of payments.
    pub fn row_count(&self) -> usize {
        self.format.conventions.rows
    }

    /// The number of lines, blank ones included.
    pub fn line_count(&self) -> u64 {
        self.format.conventions.lines
    }

    pub fn has_column(&self, column: Column) -> bool {
        self.format.layout.position(column).is_some()
    }

    /// Says which titles and columns are left out.
    pub fn notes(&self) -> Vec<String> {
        let Layout { titles, ignored, .. } = &self.format.layout;
        let mut notes = Vec::new();
        for (line, title) in titles {
            notes.push(format!("note: line {line} is skipped as a title: {}", quoted(title.trim())));
        }
        let ignored: Vec<_> = ignored.iter().map(|(_, heading)| heading.as_str()).collect();
        if !ignored.is_empty() {
            notes.push(format!("note: ignored columns: {}", raftbank_codec::excerpt(&ignored.join(", "), 500)));
        }
        notes
    }

    /// The rows, from the first.
    pub fn rows(&mut self) -> Result<impl Iterator<Item = Result<Row, Failure>> + Send, Failure> {
        let format = &self.format;
        Ok(format.layout.records(&mut self.text)?.map(move |record| row::read(&record?, format)))
    }
}

/// A failure that names its line.
pub fn at_line(line: u64, failure: Failure) -> Failure {
    Failure { message: format!("line {line}: {} (nothing was executed)", failure.message), ..failure }
}

fn bad_row(message: impl Into<String>, hint: impl Into<String>) -> Failure {
    Failure::usage("bad_row", message).hint(hint)
}

/// Quotes a cell for a message.
fn quoted(text: &str) -> String {
    format!("{:?}", raftbank_codec::excerpt(text, 60))
}
