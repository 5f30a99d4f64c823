//! Payment files: the CSV input of `transfer --batch` and `linked` (`docs/reference/payment-files.md`).
//!
//! A file pays what its author meant, or nothing. One row can settle how another is read (`30/11/2026` settles
//! `01/12/2026`), so the file is copied once and then read in passes, none of which keeps the rows in memory:
//!
//! 1. [`text`] makes a private UTF-8 copy, and [`layout`] finds the delimiter and the columns.
//! 2. [`survey`] collects the conventions of the whole file for amounts, dates and ids.
//! 3. [`row`] checks every row. No node is needed up to here.
//! 4. [`pricing`] checks the rows against the ledger: assets, days, and the accounts in ignored text ([`parties`]).
//! 5. [`ambiguities`] lists the rows that still have a second reading, and asks for confirmation on a terminal.

mod ambiguities;
mod amount;
mod currency;
mod date;
mod heading;
mod ignored;
mod layout;
mod lookup;
mod options;
mod parties;
mod preview;
mod pricing;
#[cfg(test)]
mod properties;
mod records;
mod row;
mod shapes;
mod shift;
mod split;
mod survey;
#[cfg(test)]
mod tests;
mod text;

use std::hash::{BuildHasher, RandomState};
use std::io::Read;

use raftbank_client::Warning;

use raftbank_ledger::RequestId;

use self::ambiguities::Ambiguities;
use self::layout::Layout;
pub use self::options::{Allow, Column, FileArgs};
pub use self::preview::{print_row, print_totals};
pub use self::pricing::Priced;
use self::records::Records;
pub use self::row::Row;
use self::row::Source;
use self::split::Split;
use self::survey::Conventions;
use self::text::Text;
use crate::failure::Failure;

/// The digits that a spreadsheet keeps of a number.
const SPREADSHEET_DIGITS: usize = 15;

/// The file format that a command expects.
#[derive(Debug)]
pub struct Schema {
    /// The columns of a file without a header.
    pub columns: &'static [Column],
    pub bytes_max: u64,
    pub rows_max: usize,
    /// Completes "at most N …".
    pub too_many: &'static str,
}

impl Schema {
    /// Each row is a request with an id of its own.
    fn has_ids(&self) -> bool {
        self.columns.contains(&Column::Id)
    }
}

/// Everything that decides how a record becomes a row.
struct RowFormat {
    schema: &'static Schema,
    args: FileArgs,
    id_prefix: Option<String>,
    layout: Layout,
}

/// A file whose rows are all well-formed.
pub struct PaymentFile {
    text: Text,
    format: RowFormat,
    conventions: Conventions,
    /// Lines whose id an earlier line has, in order. Empty unless that is allowed.
    pub repeats: Vec<u64>,
    /// The number of rows whose id consists of digits.
    pub numeric_ids: usize,
    /// The ambiguous rows that are known without a node.
    ambiguities: Ambiguities,
    /// Notes on skipped lines and assumptions.
    pub warnings: Vec<String>,
}

impl PaymentFile {
    /// Reads and checks the whole file. Rows without an id get `PREFIX:LINE`.
    pub fn read(
        input: impl Read,
        schema: &'static Schema,
        args: &FileArgs,
        id_prefix: Option<&str>,
    ) -> Result<Self, Failure> {
        let mut warnings = Vec::new();
        let mut text = Text::load(input, schema.bytes_max, args.encoding, &mut warnings)?;
        let layout = Layout::find(&mut text, schema, args, &mut warnings)?;
        let format = RowFormat { schema, args: args.clone(), id_prefix: id_prefix.map(str::to_owned), layout };
        let conventions = survey::run(&mut text, &format, &mut warnings)?;
        let mut ambiguities = Ambiguities::default();
        conventions.ignored.check_marks(&format.layout, &mut ambiguities)?;
        let mut file = Self { text, format, conventions, repeats: Vec::new(), numeric_ids: 0, ambiguities, warnings };
        file.check_rows()?;
        Ok(file)
    }

    /// The number of payments.
    pub fn row_count(&self) -> usize {
        self.conventions.rows
    }

    /// The number of lines, blank ones included.
    pub fn line_count(&self) -> u64 {
        self.conventions.lines
    }

    /// The rows, from the first.
    pub fn rows(&mut self) -> Result<impl Iterator<Item = Result<Row, Failure>> + Send, Failure> {
        let Self { text, format, conventions, .. } = self;
        let format = &*format;
        let conventions = &*conventions;
        Ok(format.records(text)?.map(move |record| Source { record: &record?, format, conventions }.row()))
    }

    /// Reads every row once, and looks for ids that occur twice.
    fn check_rows(&mut self) -> Result<(), Failure> {
        // 128 random bits stand for an id: a million of them take a third of the memory, and do not collide.
        let keys = [RandomState::new(), RandomState::new()];
        let mut ids = Vec::with_capacity(self.row_count());
        let mut numeric_ids = 0;
        let mut padded = None;
        let mut long = None;
        let mut far_ahead = None;
        let now_ms = raftbank_os::time::now_ms();
        for row in self.rows()? {
            let row = row?;
            if far_ahead.is_none() {
                far_ahead = Warning::of_value_date(row.date, now_ms).map(|text| format!("line {}: {text}", row.line));
            }
            numeric_ids += usize::from(row.numeric_id().is_some());
            if padded.is_none()
                && let Some(id) = row.numeric_id().filter(|id| id.len() > 1 && id.starts_with('0'))
            {
                padded = Some(format!(
                    "line {}: a spreadsheet would drop the leading zeros of ids such as {id}, which makes them new \
                     ids; keep the column as text",
                    row.line
                ));
            }
            if long.is_none()
                && let Some(id) = row.numeric_id().filter(|id| id.len() > SPREADSHEET_DIGITS)
            {
                long = Some(format!(
                    "line {}: a spreadsheet would round ids such as {id} to {SPREADSHEET_DIGITS} digits, which makes \
                     them new ids; keep the column as text",
                    row.line
                ));
            }
            ids.extend(row.id.map(|id| (keys.each_ref().map(|key| key.hash_one(&id)), row.line)));
        }
        self.numeric_ids = numeric_ids;
        self.warnings.extend(padded.into_iter().chain(long).chain(far_ahead));
        ids.sort_unstable();
        // Each line that repeats an id, with the previous line that has this id.
        let pairs = || {
            ids.windows(2).filter_map(|pair| match pair {
                [(id, earlier), (next_id, line)] if id == next_id => Some((*line, *earlier)),
                _ => None,
            })
        };
        if !self.format.args.allows(Allow::RepeatedIds)
            && let Some((line, first)) = pairs().min()
        {
            return Err(at_line(line, self.repeated_id(line, first)?));
        }
        self.repeats = pairs().map(|(line, _)| line).collect();
        self.repeats.sort_unstable();
        Ok(())
    }

    /// The refusal of a row whose id is that of the line `first`.
    fn repeated_id(&mut self, line: u64, first: u64) -> Result<Failure, Failure> {
        let Self { text, format, conventions, .. } = self;
        let format = &*format;
        let conventions = &*conventions;
        let record = format.records(text)?.flatten().find(|record| record.line == line);
        let split = record.as_ref().and_then(|record| Split::of(record, format));
        // Cents repeat, and ids do not.
        if let Some(split) = split.filter(|split| split.id_may_be_cents(conventions.split_evidence())) {
            return Ok(split.refused(&format!("as an id, its second part would repeat line {first}")));
        }
        let id = record.as_ref().and_then(|record| Source { record, format, conventions }.row().ok()?.id);
        let id = id.as_ref().map_or("", RequestId::as_str);
        let message = format!("the id {id} is already used on line {first}, and an id is executed only once");
        let hint = "give each payment its own id; to execute only the first row with an id: --allow repeated-ids";
        Ok(Failure::usage("bad_id", message).hint(hint))
    }
}

impl RowFormat {
    /// The records below the header.
    fn records<'a>(&self, text: &'a mut Text) -> Result<Records<text::Reader<'a>>, Failure> {
        Ok(Records::new(text.lines_after(self.layout.preamble_lines)?, self.layout.syntax))
    }
}

/// A failure that names its line.
pub fn at_line(line: u64, failure: Failure) -> Failure {
    Failure { message: format!("line {line}: {} (nothing was executed)", failure.message), ..failure }
}

/// Quotes a cell for a message.
fn quoted(text: &str) -> String {
    format!("{:?}", raftbank_codec::excerpt(text, 60))
}
