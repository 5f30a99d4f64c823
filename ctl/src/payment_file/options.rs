//! The flags that `transfer --batch` and `linked` share. Each resolves one kind of ambiguity in a file.

use clap::{Args, ValueEnum};
use encoding_rs::Encoding;

use crate::args::number;

/// How to read a payment file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(next_help_heading = "Options for payment files")]
pub struct FileArgs {
    /// Execute nothing. Check a file and print its parsed rows and totals, or show the outcome of a single transfer.
    #[arg(long)]
    pub dry_run: bool,
    /// The account that pays every row, for a file without a payer column. Rows are then `to,amount,...`. If the file
    /// does name payers, each must be this account.
    #[arg(long = "from", value_name = "ACCOUNT")]
    pub payer: Option<String>,
    /// The columns in the order of the file, such as from,to,amount,currency,id.
    #[arg(long, value_name = "NAMES", value_enum, value_delimiter = ',', ignore_case = true)]
    pub columns: Vec<Column>,
    /// A column that does not matter, by its heading, such as Status. Can be repeated.
    #[arg(long, value_name = "NAME")]
    pub ignore_column: Vec<String>,
    /// The character between cells, or `tab`. Default: auto-detected.
    #[arg(long, value_name = "CHAR", value_parser = delimiter)]
    pub delimiter: Option<char>,
    /// The decimal mark, for ambiguous amounts such as 1,250 or 1.250.
    #[arg(long, value_name = "MARK", value_enum)]
    pub decimal_mark: Option<DecimalMark>,
    /// The order of day, month and year, for ambiguous dates such as 01/02/2026.
    #[arg(long, value_name = "ORDER", value_enum)]
    pub date_order: Option<DateOrder>,
    /// The character encoding, such as windows-1252, of a file without a byte order mark. Default: UTF-8.
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Ignore this many lines at the top.
    #[arg(long, value_name = "N", value_parser = number::<u64, 0, { u64::MAX }>)]
    pub skip_lines: Option<u64>,
    /// Treat double quotes as ordinary characters.
    #[arg(long)]
    pub no_quotes: bool,
    /// Accept input that would otherwise be rejected as a likely mistake.
    #[arg(long, value_name = "FORMS", value_enum, value_delimiter = ',')]
    pub allow: Vec<Allow>,
}

impl FileArgs {
    /// As if these flags were on the command line.
    #[cfg(any(test, feature = "fuzzing"))]
    pub fn of(flags: &[&str]) -> Self {
        let matches = Self::augment_args(clap::Command::new("file").no_binary_name(true)).try_get_matches_from(flags);
        clap::FromArgMatches::from_arg_matches(&matches.expect("valid flags")).expect("valid flags")
    }

    pub fn allows(&self, form: Allow) -> bool {
        self.allow.contains(&form)
    }
}

/// The meaning of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Column {
    From,
    To,
    Amount,
    Id,
    Memo,
    #[value(aliases = ["value date", "value_date", "value-date"])]
    Date,
    #[value(aliases = ["currency", "currency code", "currency_code", "currency-code", "currencycode", "ccy"])]
    #[value(aliases = ["asset code", "asset_code"])]
    Asset,
    Skip,
}

/// A column, mark or order as the flags spell it.
pub(super) fn name(value: impl std::fmt::Debug) -> String {
    format!("{value:?}").to_lowercase()
}

/// The decimal mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DecimalMark {
    #[value(alias = ".")]
    Point,
    #[value(alias = ",")]
    Comma,
}

/// The order of the numbers in a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DateOrder {
    Dmy,
    Mdy,
    Ymd,
}

/// Forms that are usually mistakes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Allow {
    /// In 12,50 the amount is 12, and 50 is the next cell.
    NumberAfterAmount,
    /// A quoted cell may contain lines that look like payments.
    RowsInQuotes,
    /// Rows may share an id; only the first is executed.
    RepeatedIds,
    /// Pay a row with the id 417 although the same payment was made under 000417.
    RepaddedIds,
    /// Ids may be ones that a spreadsheet would change, such as 000417, 1E5 or MAR-1.
    NumericIds,
    /// A value date may be more than 90 days ahead.
    FarDates,
}

pub(super) fn delimiter(text: &str) -> Result<char, String> {
    match (text, text.parse::<char>()) {
        ("tab" | "\\t", _) => Ok('\t'),
        (_, Ok(c)) if c == '\t' || (c.is_ascii_punctuation() && !"\"._:-".contains(c)) => Ok(c),
        _ => Err("expected `tab` or one punctuation character such as ; (not a quote or one of . _ : -)".to_owned()),
    }
}

fn encoding(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes())
        .ok_or_else(|| "expected an encoding such as utf-8, utf-16le, windows-1252 or shift_jis".to_owned())
}
