//! Where the table starts, what separates its cells, and what its columns are.
//!
//! Account names contain no delimiter, so a header or a payment is recognisable under one delimiter only. The first line
//! that is either settles it.

use clap::ValueEnum;
use raftbank_ledger::Account;

use super::options::{self, Column, FileArgs};
use super::records::{Cell, Record, Records, Syntax};
use super::text::Text;
use super::{Schema, amount, at_line, quoted};
use crate::failure::Failure;

const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];
const REQUIRED: [Column; 3] = [Column::From, Column::To, Column::Amount];
/// Most lines with text above the table.
const TITLES_MAX: usize = 50;
/// Most names in one warning.
const NAMES_SHOWN: usize = 20;

pub const COLUMNS_HINT: &str =
    "a header needs from, to and amount. If this line is a header with other names: --skip-lines 1 --columns NAMES";

#[derive(Debug)]
pub struct Layout {
    pub syntax: Syntax,
    pub columns: Vec<Column>,
    /// A header or `--columns` says what the columns are.
    pub is_named: bool,
    /// Columns under an empty heading.
    pub untitled: Vec<usize>,
    /// Lines before the first row, the header included.
    pub preamble_lines: u64,
}

impl Layout {
    pub fn find(
        text: &mut Text,
        schema: &Schema,
        args: &FileArgs,
        warnings: &mut Vec<String>,
    ) -> Result<Self, Failure> {
        let is_named = !args.columns.is_empty();
        let columns = if is_named { args.columns.clone() } else { schema.columns.to_vec() };
        check(&columns).map_err(|why| Failure::usage("usage", format!("--columns: {why}")))?;
        let syntax = Syntax { delimiter: args.delimiter.unwrap_or(','), quotes: !args.no_quotes };
        let preamble_lines = args.skip_lines.unwrap_or(0);
        let mut layout = Self { syntax, columns, is_named, untitled: Vec::new(), preamble_lines };
        let Start { mut titles, line, is_header } = layout.find_start(text, args.delimiter)?;
        if is_header {
            let mut records = Records::new(text.lines_after(line - 1)?, layout.syntax);
            if let Some(header) = records.next().transpose()? {
                layout
                    .name_columns(&header, schema, warnings)
                    .map_err(|why| at_line(line, Failure::usage("bad_row", why)))?;
            }
            layout.preamble_lines = records.lines.number;
            if let Some((above, _)) = titles.iter().find(|(_, title)| layout.looks_like_payment(title)) {
                let message = format!("it looks like a payment, but is above the header on line {line}");
                let hint = format!("move it below the header; to ignore it: --skip-lines {above}");
                return Err(at_line(*above, Failure::usage("bad_row", message).hint(hint)));
            }
        } else {
            // Without a header, a line that may be a mistyped payment is a row, and is refused as one.
            let first_row = titles.iter().position(|(_, title)| !layout.is_title(title)).unwrap_or(titles.len());
            layout.preamble_lines = titles.get(first_row).map_or(line, |(line, _)| *line) - 1;
            titles.truncate(first_row);
        }
        for (line, title) in titles {
            warnings.push(format!("line {line} is skipped as a title: {}", quoted(title.trim())));
        }
        Ok(layout)
    }

    /// The position of a column.
    pub fn position(&self, column: Column) -> Option<usize> {
        self.columns.iter().position(|other| *other == column)
    }

    pub fn cell<'a>(&self, record: &'a Record, column: Column) -> Option<&'a Cell> {
        record.cells.get(self.position(column)?)
    }

    /// The value in a column; empty if the cell is omitted.
    pub fn value<'a>(&self, record: &'a Record, column: Column) -> &'a str {
        self.cell(record, column).map_or("", Cell::value)
    }

    /// The line has two account names and an amount in their columns.
    pub fn looks_like_payment(&self, line: &str) -> bool {
        self.is_payment(&self.syntax.guess_cells(line))
    }

    /// Refuses a record that lacks a required cell, or has values beyond the last column.
    pub fn check_width(&self, record: &Record) -> Result<(), Failure> {
        let width = record.cells.len();
        let too_wide = record.cells.iter().skip(self.columns.len()).any(|cell| !cell.value().is_empty());
        if !too_wide && REQUIRED.iter().all(|column| self.cell(record, *column).is_some()) {
            return Ok(());
        }
        let names: Vec<String> = self.columns.iter().take(NAMES_SHOWN).map(|column| column.name()).collect();
        let shape = match self.is_named {
            true => names.join(","),
            false => format!("{}[,{}{}", names[..3].join(","), names[3..].join("[,"), "]".repeat(names.len() - 3)),
        };
        let delimiter = self.syntax.delimiter;
        let hint = match (too_wide, width) {
            (true, _) => format!("quote a cell that contains {delimiter:?}; for other columns: --columns NAMES"),
            (false, 1) => format!("cells are taken to be separated by {delimiter:?}; otherwise: --delimiter CHAR"),
            (false, _) => "every row needs from, to and amount".to_owned(),
        };
        let fields = if width == 1 { "field" } else { "fields" };
        Err(Failure::usage("bad_row", format!("{width} {fields}; a row is {shape}")).hint(hint))
    }

    fn is_payment(&self, cells: &[String]) -> bool {
        let [from, to, amount] = REQUIRED.map(|column| self.position(column).and_then(|at| cells.get(at)));
        [from, to].iter().all(|name| name.is_some_and(|name| Account::parse(name).is_ok()))
            && amount.is_some_and(|text| amount::is_number(text.trim_start_matches('-')))
    }

    /// Sets the delimiter. If nothing is recognised, the table starts at the first text, whose error then says why.
    fn find_start(&mut self, text: &mut Text, mut delimiter: Option<char>) -> Result<Start, Failure> {
        let mut lines = text.lines_after(self.preamble_lines)?;
        let mut titles: Vec<(u64, String)> = Vec::new();
        while titles.len() <= TITLES_MAX
            && let Some(line) = lines.text()?
        {
            if line.chars().all(|c| c.is_whitespace() || c == '"' || DELIMITERS.contains(&c) || Some(c) == delimiter) {
                continue;
            }
            if let Some(declared) = sep_line(&line).filter(|_| titles.is_empty()) {
                delimiter = delimiter.or(Some(declared));
                continue;
            }
            for candidate in delimiter.map_or(DELIMITERS.to_vec(), |delimiter| vec![delimiter]) {
                self.syntax.delimiter = candidate;
                let cells = self.syntax.guess_cells(&line);
                let is_header = is_header(cells.iter().map(String::as_str));
                if is_header || self.is_payment(&cells) {
                    return Ok(Start { titles, line: lines.number, is_header });
                }
            }
            titles.push((lines.number, line));
        }
        let first = titles.iter().find(|(_, title)| !is_comment(title)).or(titles.first());
        let count = |candidate: &char| first.map_or(0, |(_, title)| title.matches(*candidate).count());
        self.syntax.delimiter = delimiter.or(DELIMITERS.into_iter().rev().max_by_key(count)).unwrap_or(',');
        Ok(Start { line: first.map_or(lines.number + 1, |(line, _)| *line), titles: Vec::new(), is_header: false })
    }

    /// A comment, or a single cell that is no payment with another delimiter either.
    fn is_title(&self, line: &str) -> bool {
        let words = line.split(|c: char| c.is_whitespace() || c == '"' || DELIMITERS.contains(&c));
        let words: Vec<String> = words.filter(|word| !word.is_empty()).map(str::to_owned).collect();
        // "Wages December 2026"
        let has_year = words.get(2).and_then(|word| word.parse().ok()).is_some_and(|year| (2000..2100).contains(&year));
        let is_prose = !line.trim_end_matches(|c: char| !c.is_alphanumeric()).contains(DELIMITERS);
        let cells = self.syntax.guess_cells(line).iter().filter(|cell| !cell.is_empty()).count();
        is_comment(line) || (cells == 1 && (!self.is_payment(&words) || (has_year && is_prose)))
    }

    fn name_columns(&mut self, header: &Record, schema: &Schema, warnings: &mut Vec<String>) -> Result<(), String> {
        let titles: Vec<&str> = header.cells.iter().map(Cell::value).collect();
        let columns: Vec<Column> = titles.iter().map(|title| column(title)).collect();
        if self.is_named {
            let mut pairs = columns.iter().zip(&self.columns);
            return match pairs.find(|(titled, given)| titled != given && ![**titled, **given].contains(&Column::Skip)) {
                Some((titled, given)) => {
                    Err(format!("the header has {} where --columns has {}", titled.name(), given.name()))
                }
                None => Ok(()),
            };
        }
        if !schema.has_ids() && columns.contains(&Column::Id) {
            warnings.push("the column \"id\" is ignored: the whole file is one request, whose id is --id".to_owned());
        }
        let ignored =
            titles.iter().zip(&columns).filter(|(title, column)| **column == Column::Skip && !title.is_empty());
        let mut ignored: Vec<String> = ignored.map(|(title, _)| quoted(title)).collect();
        if ignored.len() > NAMES_SHOWN {
            ignored[NAMES_SHOWN] = format!("and {} more", ignored.len() - NAMES_SHOWN);
            ignored.truncate(NAMES_SHOWN + 1);
        }
        if !ignored.is_empty() {
            warnings.push(format!("ignored columns: {}", ignored.join(", ")));
        }
        check(&columns)?;
        self.untitled = (0..titles.len()).filter(|at| titles[*at].is_empty()).collect();
        self.columns = columns;
        self.is_named = true;
        Ok(())
    }
}

/// The first line of the table, and the lines with text above it.
struct Start {
    titles: Vec<(u64, String)>,
    line: u64,
    is_header: bool,
}

pub fn is_header<'a>(cells: impl Iterator<Item = &'a str>) -> bool {
    let columns: Vec<Column> = cells.map(column).collect();
    REQUIRED.iter().all(|required| columns.contains(required))
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

fn column(title: &str) -> Column {
    Column::from_str(title, true).unwrap_or(Column::Skip)
}

fn check(columns: &[Column]) -> Result<(), String> {
    for column in Column::value_variants().iter().filter(|column| **column != Column::Skip) {
        match columns.iter().filter(|other| *other == column).count() {
            0 if REQUIRED.contains(column) => return Err(format!("the column {} is missing", column.name())),
            2.. => return Err(format!("the column {} appears twice", column.name())),
            _ => {}
        }
    }
    Ok(())
}

/// The delimiter of a line such as `sep=;`, which Excel reads.
fn sep_line(line: &str) -> Option<char> {
    let (key, value) = line.trim_start_matches(['"', ' ']).split_once('=')?;
    let (declared, rest) = value.split_at_checked(1)?;
    let is_sep = key.eq_ignore_ascii_case("sep") && !rest.contains(char::is_alphanumeric);
    options::delimiter(declared).ok().filter(|_| is_sep)
}
