//! Finds the start of the table, its delimiter and its columns.
//!
//! Account names contain no delimiter, so a header or a payment is recognisable under one delimiter only. The first
//! line that is either settles it.

use clap::ValueEnum;
use raftbank_client::account;
use raftbank_ledger::Account;

use super::options::{self, Column, FileArgs, name};
use super::records::{Cell, CsvRecord, Records, Syntax};
use super::text::{Reader, Text};
use super::{Schema, amount, at_line, bad_row, currency, heading, quoted};
use crate::failure::Failure;

pub const DELIMITERS: [char; 4] = [',', ';', '\t', '|'];
const REQUIRED: [Column; 3] = [Column::From, Column::To, Column::Amount];
/// The most lines of text above the table.
const TITLES_MAX: usize = 50;
/// The most columns that a message names.
const NAMES_SHOWN: usize = 20;

#[derive(Debug, Default)]
pub struct Layout {
    pub syntax: Syntax,
    pub columns: Vec<Column>,
    /// A header or `--columns` says what the columns are.
    pub is_named: bool,
    pub has_header: bool,
    /// The skipped lines of text above the table.
    pub titles: Vec<(u64, String)>,
    /// The last currency that a title names, with its line.
    pub title_currency: Option<(u64, String)>,
    /// The account of `--from`.
    pub payer: Option<Account>,
    /// The positions and the quoted headings of the unknown columns that seem not to matter.
    pub ignored: Vec<(usize, String)>,
    /// The refusal of the first unknown column whose heading suggests that it matters.
    pub doubt: Option<Failure>,
    /// The positions of the columns without a heading, which must be empty because nothing says what they mean.
    untitled: Vec<usize>,
    /// Lines before the first row, the header included.
    pub preamble_lines: u64,
}

impl Layout {
    pub fn find(text: &mut Text, schema: &Schema, args: &FileArgs) -> Result<Self, Failure> {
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
                layout.name_columns(&header, &args.ignore_column).map_err(|failure| at_line(line, failure))?;
            }
            layout.preamble_lines = records.lines.number;
            if let Some((above, _)) = layout.titles.iter().rfind(|(_, title)| layout.looks_like_payment(title)) {
                let message = format!("this line looks like a payment, but is above the header on line {line}");
                let hint = format!("move it below the header; to ignore it: --skip-lines {above}");
                return Err(at_line(*above, bad_row(message, hint)));
            }
        } else if !args.ignore_column.is_empty() {
            return Err(bad_row("--ignore-column needs a file with a header", "use --columns, with skip in its place"));
        } else {
            // Without a header, a line that may be a mistyped payment is a row, and is refused as one.
            let titles = &layout.titles;
            let first_row = titles.iter().position(|(_, title)| !layout.is_title(title)).unwrap_or(titles.len());
            layout.preamble_lines = titles.get(first_row).map_or(line, |(line, _)| *line) - 1;
            layout.titles.truncate(first_row);
        }
        let named = |(line, title): &(u64, String)| Some((*line, currency::mentioned(title)?.to_owned()));
        layout.title_currency = layout.titles.iter().rev().find_map(named);
        Ok(layout)
    }

    /// The records below the header.
    pub fn records<'a>(&self, text: &'a mut Text) -> Result<Records<Reader<'a>>, Failure> {
        Ok(Records::new(text.lines_after(self.preamble_lines)?, self.syntax))
    }

    /// The columns that every file has.
    fn required(&self) -> &'static [Column] {
        &REQUIRED[usize::from(self.payer.is_some())..]
    }

    pub fn is_header(&self, cells: &[&str]) -> bool {
        let columns = heading::columns(cells, self.payer.is_some());
        self.required().iter().all(|required| columns.contains(required))
            || (self.is_named && columns.get(self.amount_at()) == Some(&Column::Amount))
    }

    /// The position of a column.
    pub fn position(&self, column: Column) -> Option<usize> {
        self.columns.iter().position(|other| *other == column)
    }

    pub fn amount_at(&self) -> usize {
        self.position(Column::Amount).expect("the column is required")
    }

    /// The `--columns` flag that gives `role` to the column at `at` alone, and leaves the rest as it is.
    pub fn flag_with(&self, at: usize, role: Column) -> String {
        let mut columns: Vec<_> =
            self.columns.iter().map(|old| if *old == role { Column::Skip } else { *old }).collect();
        columns[at] = role;
        format!("--columns {}", columns.into_iter().map(name).collect::<Vec<_>>().join(","))
    }

    pub fn cell<'a>(&self, record: &'a CsvRecord, column: Column) -> Option<&'a Cell> {
        record.cells.get(self.position(column)?)
    }

    /// The value in a column; empty if the cell is omitted.
    pub fn value<'a>(&self, record: &'a CsvRecord, column: Column) -> &'a str {
        self.cell(record, column).map_or("", Cell::value)
    }

    /// The line has account names and an amount in their columns.
    pub fn looks_like_payment(&self, line: &str) -> bool {
        self.is_payment(&self.syntax.guess_cells(line))
    }

    /// Refuses a record that lacks a required cell, or has values beyond the last column.
    pub fn check_width(&self, record: &CsvRecord) -> Result<(), Failure> {
        if let Some(at) = self.untitled.iter().find(|at| !record.value(**at).is_empty()) {
            let message = format!("column {} has no heading, but holds {}", at + 1, quoted(record.value(*at)));
            let hint = format!("give it a heading; to ignore it: {}", self.flag_with(*at, Column::Skip));
            return Err(bad_row(message, hint));
        }
        let width = record.cells.len();
        let too_wide = record.cells.iter().skip(self.columns.len()).any(|cell| !cell.value().is_empty());
        if !too_wide && self.required().iter().all(|column| self.cell(record, *column).is_some()) {
            return Ok(());
        }
        let names: Vec<String> = self.columns.iter().take(NAMES_SHOWN).map(name).collect();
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
        Err(bad_row(format!("{width} {fields}; a row is {shape}"), hint))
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
                    return Err("the column from is missing; name the account that pays: --from ACCOUNT".to_owned());
                }
                0 if self.required().contains(column) => return Err(format!("the column {} is missing", name(column))),
                2.. => return Err(format!("the column {} appears twice", name(column))),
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
                let is_header = self.is_header(&cells.iter().map(String::as_str).collect::<Vec<_>>());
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

    fn name_columns(&mut self, header: &CsvRecord, to_ignore: &[String]) -> Result<(), Failure> {
        let all: Vec<&str> = header.cells.iter().map(Cell::value).collect();
        let is_same = |one: &str, other: &str| one.trim().to_lowercase() == other.trim().to_lowercase();
        if let Some(absent) = to_ignore.iter().find(|name| !all.iter().any(|text| is_same(name, text))) {
            return Err(bad_row(format!("the header has no column {}", quoted(absent)), "correct --ignore-column"));
        }
        let is_waived = |text: &str| to_ignore.iter().any(|name| is_same(name, text));
        let headings: Vec<&str> = all.iter().map(|text| if is_waived(text) { "" } else { *text }).collect();
        if self.is_named {
            for ((titled, given), text) in heading::columns(&headings, false).iter().zip(&mut self.columns).zip(&all) {
                if is_waived(text) {
                    *given = Column::Skip;
                } else if titled != given && ![*titled, *given].contains(&Column::Skip) {
                    let message = format!("the header has {} where --columns has {}", name(titled), name(given));
                    return Err(bad_row(message, format!("to ignore it: --skip-lines {}", header.line)));
                }
            }
        } else {
            self.columns = heading::columns(&headings, self.payer.is_some());
            self.is_named = true;
            for (at, text) in all.iter().enumerate() {
                if self.columns[at] == Column::Skip && !is_waived(text) {
                    self.note_unknown(at, text, header.line);
                }
            }
        }
        let hint = "say which columns count: --columns NAMES, or --ignore-column NAME for one of two";
        self.check().map_err(|why| bad_row(why, hint))
    }

    fn note_unknown(&mut self, at: usize, text: &str, line: u64) {
        if text.is_empty() {
            // Data frames write their row numbers first, without a heading.
            self.untitled.extend((at > 0).then_some(at));
            return;
        }
        let column = quoted(text);
        let Some(subject) = heading::suggestion(text) else { return self.ignored.push((at, column)) };
        let message = format!("the column {column} may hold {subject}, which bankctl would disregard");
        let hint = format!(
            "remove the rows that must not be paid, and add --ignore-column {column}; if it is the date, the currency \
             or an account to use: --columns NAMES"
        );
        self.doubt.get_or_insert_with(|| at_line(line, bad_row(message, hint)));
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
