//! Finds the start of the table, its delimiter and its columns.
//!
//! Account names contain no delimiter, so a header or a payment is recognisable under one delimiter only. The first line
//! that is either settles it.

use clap::ValueEnum;
use raftbank_client::account;
use raftbank_ledger::Account;

use super::heading::columns;
use super::options::{self, Column, FileArgs};
use super::records::{Cell, CsvRecord, Records, Syntax};
use super::text::Text;
use super::{Schema, amount, at_line, quoted};
use crate::failure::Failure;

pub const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];
const REQUIRED: [Column; 3] = [Column::From, Column::To, Column::Amount];
/// The most lines of text above the table.
const TITLES_MAX: usize = 50;
/// The most names in one warning.
const NAMES_SHOWN: usize = 20;

pub const PAYER_HINT: &str = "name the account that pays every row: --from ACCOUNT";

#[derive(Debug, Default)]
pub struct Layout {
    pub syntax: Syntax,
    pub columns: Vec<Column>,
    /// A header or `--columns` says what the columns are.
    pub is_named: bool,
    pub has_header: bool,
    /// The header lacks `to`, so another heading stands in.
    pub has_guessed_payee: bool,
    /// The skipped lines of text above the table.
    pub titles: Vec<(u64, String)>,
    /// The account of `--from`.
    pub payer: Option<Account>,
    /// The positions and headings of the header's unrecognised columns.
    pub ignored: Vec<(usize, String)>,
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
        let payer = args.payer.as_deref().map(account).transpose();
        let payer = payer.map_err(|error| Failure { message: format!("--from: {}", error.message), ..error.into() })?;
        let syntax = Syntax { delimiter: args.delimiter.unwrap_or(','), quotes: !args.no_quotes };
        let preamble_lines = args.skip_lines.unwrap_or(0);
        let mut layout = Self { syntax, columns, is_named, payer, preamble_lines, ..Self::default() };
        layout.check().map_err(|why| Failure::usage("usage", format!("--columns: {why}")))?;
        let line = layout.find_start(text, args.delimiter)?;
        if layout.has_header {
            let mut records = Records::new(text.lines_after(line - 1)?, layout.syntax);
            if let Some(header) = records.next().transpose()? {
                layout.name_columns(&header, schema, warnings).map_err(|failure| at_line(line, failure))?;
            }
            layout.preamble_lines = records.lines.number;
            if let Some((above, _)) = layout.titles.iter().rfind(|(_, title)| layout.looks_like_payment(title)) {
                let message = format!("this line looks like a payment, but is above the header on line {line}");
                let hint = format!("move it below the header; to ignore it: --skip-lines {above}");
                return Err(at_line(*above, Failure::usage("bad_row", message).hint(hint)));
            }
        } else {
            // Without a header, a line that may be a mistyped payment is a row, and is refused as one.
            let titles = &layout.titles;
            let first_row = titles.iter().position(|(_, title)| !layout.is_title(title)).unwrap_or(titles.len());
            layout.preamble_lines = titles.get(first_row).map_or(line, |(line, _)| *line) - 1;
            layout.titles.truncate(first_row);
        }
        for (line, title) in &layout.titles {
            warnings.push(format!("line {line} is skipped as a title: {}", quoted(title.trim())));
        }
        Ok(layout)
    }

    /// The columns that every file has.
    pub fn required(&self) -> &'static [Column] {
        &REQUIRED[usize::from(self.payer.is_some())..]
    }

    pub fn is_header<'a>(&self, cells: impl Iterator<Item = &'a str>) -> bool {
        let columns = columns(&cells.collect::<Vec<_>>(), self.payer.is_some());
        self.required().iter().all(|required| columns.contains(required))
            || (self.is_named && columns.get(self.amount_at()) == Some(&Column::Amount))
    }

    /// The record would be a header or a payment with `--from`.
    pub fn lacks_payer(&self, record: &CsvRecord) -> bool {
        let cells: Vec<&str> = record.cells.iter().map(Cell::value).collect();
        let columns = columns(&cells, true);
        let is_header = REQUIRED.map(|column| columns.contains(&column)) == [false, true, true];
        let is_payment = matches!(cells[..], [to, amount, ref rest @ ..]
            if Account::parse(to).is_ok() && amount::is_number(amount)
                && !rest.first().is_some_and(|next| next.contains(|c: char| c.is_ascii_digit())));
        self.payer.is_none() && (is_header || is_payment)
    }

    /// The position of a column.
    pub fn position(&self, column: Column) -> Option<usize> {
        self.columns.iter().position(|other| *other == column)
    }

    pub fn amount_at(&self) -> usize {
        self.position(Column::Amount).expect("the column is required")
    }

    /// An ignored column's heading, or else its number.
    pub fn column_name(&self, at: usize) -> String {
        let heading = self.ignored.iter().find(|(other, heading)| *other == at && !heading.is_empty());
        heading.map_or_else(|| (at + 1).to_string(), |(_, heading)| quoted(heading))
    }

    /// The `--columns` flag that gives `role` to the column at `at` alone, and leaves the rest as it is.
    pub fn flag_with(&self, at: usize, role: Column) -> String {
        let mut columns: Vec<_> =
            self.columns.iter().map(|old| if *old == role { Column::Skip } else { *old }).collect();
        columns[at] = role;
        format!("--columns {}", columns.into_iter().map(Column::name).collect::<Vec<_>>().join(","))
    }

    pub fn cell<'a>(&self, record: &'a CsvRecord, column: Column) -> Option<&'a Cell> {
        record.cells.get(self.position(column)?)
    }

    /// The value in a column; empty if the cell is omitted.
    pub fn value<'a>(&self, record: &'a CsvRecord, column: Column) -> &'a str {
        self.cell(record, column).map_or("", Cell::value)
    }

    /// The codes or symbols in the asset column and beside the number.
    pub fn stated_currencies<'a>(&self, record: &'a CsvRecord) -> impl Iterator<Item = &'a str> {
        let stated = [self.value(record, Column::Asset), amount::split_unit(self.value(record, Column::Amount)).1];
        stated.into_iter().filter(|text| !text.is_empty())
    }

    /// The line has account names and an amount in their columns.
    pub fn looks_like_payment(&self, line: &str) -> bool {
        self.is_payment(&self.syntax.guess_cells(line))
    }

    /// Refuses a record that lacks a required cell, or has values beyond the last column.
    pub fn check_width(&self, record: &CsvRecord) -> Result<(), Failure> {
        let width = record.cells.len();
        let too_wide = record.cells.iter().skip(self.columns.len()).any(|cell| !cell.value().is_empty());
        if !too_wide && self.required().iter().all(|column| self.cell(record, *column).is_some()) {
            return Ok(());
        }
        let names: Vec<String> = self.columns.iter().take(NAMES_SHOWN).map(|column| column.name()).collect();
        let shape = if self.is_named {
            names.join(",")
        } else {
            let (needed, optional) = names.split_at(self.amount_at() + 1);
            format!("{}[,{}{}", needed.join(","), optional.join("[,"), "]".repeat(optional.len()))
        };
        let delimiter = self.syntax.delimiter;
        let hint = match (too_wide, width) {
            (true, _) => format!("quote a cell that contains {delimiter:?}; for other columns: --columns NAMES"),
            (false, 1) => format!("cells are taken to be separated by {delimiter:?}; otherwise: --delimiter CHAR"),
            (false, _) if self.payer.is_some() => "every row needs to and amount".to_owned(),
            (false, _) => "every row needs from, to and amount".to_owned(),
        };
        let fields = if width == 1 { "field" } else { "fields" };
        Err(Failure::usage("bad_row", format!("{width} {fields}; a row is {shape}")).hint(hint))
    }

    fn is_payment(&self, cells: &[String]) -> bool {
        let cell = |column| self.position(column).and_then(|at| cells.get(at));
        let is_name = |column| cell(column).is_some_and(|name| Account::parse(name).is_ok());
        (is_name(Column::From) || self.position(Column::From).is_none() || (self.payer.is_some() && self.is_named))
            && is_name(Column::To)
            && cell(Column::Amount).is_some_and(|text| amount::is_number(text.trim_start_matches('-')))
    }

    /// With `--from` and no names, a row starts with its payee, unless only a payer in front makes it a payment.
    fn guess_payer_column(&mut self, cells: &[String]) {
        if self.is_named {
            return;
        }
        let Some(payer) = self.payer.clone() else { return };
        self.columns.retain(|column| *column != Column::From);
        let fits_without = self.is_payment(cells) && cells.first().is_some_and(|first| first != payer.as_str());
        self.columns.insert(0, Column::From);
        if fits_without || !self.is_payment(cells) {
            self.columns.remove(0);
        }
    }

    fn check(&self) -> Result<(), String> {
        for column in Column::value_variants().iter().filter(|column| **column != Column::Skip) {
            match self.columns.iter().filter(|other| *other == column).count() {
                0 if *column == Column::From && self.payer.is_none() => {
                    return Err(format!("the column from is missing; {PAYER_HINT}"));
                }
                0 if self.required().contains(column) => {
                    return Err(format!("the column {} is missing", column.name()));
                }
                2.. => return Err(format!("the column {} appears twice", column.name())),
                _ => {}
            }
        }
        Ok(())
    }

    /// Sets the delimiter and the titles, and returns the first line of the table. If nothing is recognised, that is
    /// the first text, whose error then says why.
    fn find_start(&mut self, text: &mut Text, mut delimiter: Option<char>) -> Result<u64, Failure> {
        let mut lines = text.lines_after(self.preamble_lines)?;
        let mut titles: Vec<(u64, String)> = Vec::new();
        while titles.len() <= TITLES_MAX
            && let Some(line) = lines.text()?
        {
            if line.chars().all(|c| c.is_whitespace() || c == '"' || DELIMITERS.contains(&c) || Some(c) == delimiter) {
                continue;
            }
            if titles.is_empty()
                && let Some(declared) = sep_line(&line)
            {
                delimiter = delimiter.or(Some(declared));
                continue;
            }
            for candidate in delimiter.map_or(DELIMITERS.to_vec(), |delimiter| vec![delimiter]) {
                self.syntax.delimiter = candidate;
                let cells = self.syntax.guess_cells(&line);
                let is_header = self.is_header(cells.iter().map(String::as_str));
                self.guess_payer_column(&cells);
                if is_header || self.is_payment(&cells) {
                    self.titles = titles;
                    self.has_header = is_header;
                    return Ok(lines.number);
                }
            }
            titles.push((lines.number, line));
        }
        let first = titles.iter().find(|(_, title)| !is_comment(title)).or(titles.first());
        let count = |candidate: &char| first.map_or(0, |(_, title)| title.matches(*candidate).count());
        self.syntax.delimiter = delimiter.or(DELIMITERS.into_iter().rev().max_by_key(count)).unwrap_or(',');
        Ok(first.map_or(lines.number + 1, |(line, _)| *line))
    }

    /// Whether a line is a comment, or a single cell that is not a payment under any other delimiter.
    fn is_title(&self, line: &str) -> bool {
        let words = line.split(|c: char| c.is_whitespace() || c == '"' || DELIMITERS.contains(&c));
        let words: Vec<String> = words.filter(|word| !word.is_empty()).map(str::to_owned).collect();
        // "Wages December 2026"
        let is_year = |word: &String| word.parse().is_ok_and(|year: u32| (2000..2100).contains(&year));
        let has_year = words.get(if self.position(Column::From).is_some() { 2 } else { 1 }).is_some_and(is_year);
        let is_prose = !line.trim_end_matches(|c: char| !c.is_alphanumeric()).contains(DELIMITERS);
        let cells = self.syntax.guess_cells(line);
        // `,5.00` has lost its payee.
        let has_amount = cells.get(self.amount_at()).is_some_and(|text| amount::is_number(text) && !is_year(text));
        let is_single = cells.iter().filter(|cell| !cell.is_empty()).count() == 1;
        is_comment(line) || (is_single && !has_amount && (!self.is_payment(&words) || (has_year && is_prose)))
    }

    fn name_columns(&mut self, header: &CsvRecord, schema: &Schema, warnings: &mut Vec<String>) -> Result<(), Failure> {
        let titles: Vec<&str> = header.cells.iter().map(Cell::value).collect();
        let literal = columns(&titles, false);
        if self.is_named {
            let differ =
                |(titled, given): &(&Column, &Column)| titled != given && ![**titled, **given].contains(&Column::Skip);
            let Some((titled, given)) = literal.iter().zip(&self.columns).find(differ) else { return Ok(()) };
            let message = format!("the header has {} where --columns has {}", titled.name(), given.name());
            return Err(Failure::usage("bad_row", message).hint(format!("to ignore it: --skip-lines {}", header.line)));
        }
        self.has_guessed_payee = !literal.contains(&Column::To);
        self.columns = columns(&titles, self.payer.is_some());
        self.is_named = true;
        let columns = &self.columns;
        if !schema.has_ids() && columns.contains(&Column::Id) {
            warnings.push("the column \"id\" is ignored: the whole file is one request, whose id is --id".to_owned());
        }
        let ignored = titles.iter().enumerate().filter(|(at, _)| columns[*at] == Column::Skip);
        self.ignored = ignored.map(|(at, title)| (at, (*title).to_owned())).collect();
        let mut ignored: Vec<_> =
            self.ignored.iter().filter(|(_, text)| !text.is_empty()).map(|(_, text)| quoted(text)).collect();
        if ignored.len() > NAMES_SHOWN {
            ignored[NAMES_SHOWN] = format!("and {} more", ignored.len() - NAMES_SHOWN);
            ignored.truncate(NAMES_SHOWN + 1);
        }
        if !ignored.is_empty() {
            warnings.push(format!("ignored columns: {}", ignored.join(", ")));
        }
        self.check().map_err(|why| {
            let named = || columns.iter().enumerate().filter(|(_, column)| **column != Column::Skip);
            let rivals = named().filter(|(_, column)| named().filter(|(_, other)| other == column).count() > 1);
            let choices = rivals.map(|(at, role)| format!("for {}: {}", quoted(titles[at]), self.flag_with(at, *role)));
            Failure::usage("bad_row", why).hint(choices.take(NAMES_SHOWN).collect::<Vec<_>>().join("; "))
        })
    }
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// The delimiter of a line such as `sep=;`, which Excel reads.
fn sep_line(line: &str) -> Option<char> {
    let (key, value) = line.trim_start_matches(['"', ' ']).split_once('=')?;
    let (declared, rest) = value.split_at_checked(1)?;
    let is_sep = key.eq_ignore_ascii_case("sep") && !rest.contains(char::is_alphanumeric);
    if is_sep { options::delimiter(declared).ok() } else { None }
}
