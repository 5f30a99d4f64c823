//! Output of text that users wrote, such as memos, so that no terminal, browser or spreadsheet acts on it.

use std::borrow::Cow;
use std::fmt::Write;

/// Tells Excel that a CSV file is UTF-8.
pub const BOM: &str = "\u{feff}";

/// Whether a character has no glyph of its own but controls a terminal, reorders text (Unicode Standard Annex #9) or
/// breaks a line. The zero-width joiner and non-joiner are not included: emoji and several scripts need them.
pub fn is_invisible(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{61c}'
                | '\u{200b}'
                | '\u{200e}'
                | '\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{206f}'
                | '\u{feff}'
                | '\u{fff9}'..='\u{fffb}'
        )
}

/// The text on one line. Tabs and line ends become spaces, and other invisible characters escapes such as `\u{202e}`.
pub fn visible(text: &str) -> Cow<'_, str> {
    replace_invisible(text, |out, c| match c {
        '\t' | '\n' | '\r' => out.push(' '),
        c => out.extend(c.escape_unicode()),
    })
}

/// Compact JSON with the same value, in which invisible characters are `\uXXXX` escapes.
pub fn visible_json(json: &str) -> Cow<'_, str> {
    replace_invisible(json, |out, c| _ = write!(out, "\\u{:04x}", u32::from(c)))
}

fn replace_invisible(text: &str, replace: impl Fn(&mut String, char)) -> Cow<'_, str> {
    if !text.contains(is_invisible) {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if is_invisible(c) { replace(&mut out, c) } else { out.push(c) }
    }
    out.into()
}

/// The content of a CSV cell: invisible characters are escaped, and an apostrophe disarms what would be a formula.
///
/// A spreadsheet that splits at semicolons does not see the quotes around a cell. To it, each semicolon and each line
/// feed starts a new cell, so a formula is disarmed there too.
#[must_use]
pub fn cell(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for part in text.split_inclusive([';', '\n']) {
        let (part, line_feed) = part.strip_suffix('\n').map_or((part, ""), |line| (line, "\n"));
        let start = part.trim_start_matches(|c: char| c.is_whitespace() || c == '"');
        let is_formula = start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) && !is_decimal(start);
        if is_formula || (out.is_empty() && part.starts_with(['\t', '\r'])) {
            out.push('\'');
        }
        out += &visible(part);
        out += line_feed;
    }
    out
}

/// Like [`cell`], for a name, id or memo in a file that only people open. An apostrophe also protects what a
/// spreadsheet would change, and any other punctuated number, which one may change in some locale.
#[must_use]
pub fn text_cell(text: &str) -> String {
    let is_punctuated = text.contains(|c: char| c.is_ascii_digit())
        && !is_digits(text)
        && text.chars().all(|c| c.is_ascii_digit() || " .,:/-+%eE".contains(c));
    let cell = cell(text);
    if (spreadsheet_changes(text) || is_punctuated) && !cell.starts_with('\'') { format!("'{cell}") } else { cell }
}

/// Whether a spreadsheet that opens and saves a CSV file would change this id, because it reads it as a number
/// (`0017`, `12e3`), a time (`12:30`), a date (`1-2`, `MAR-1`), a truth value or a formula.
#[must_use]
pub fn spreadsheet_changes(text: &str) -> bool {
    if is_digits(text) {
        // Excel writes longer integers in scientific notation.
        return text.len() > 11 || (text.len() > 1 && text.starts_with('0'));
    }
    let is_number = text.contains(|c: char| c.is_ascii_digit()) && text.parse::<f64>().is_ok();
    let is_time = text.contains(':') && text.split([':', '.']).all(is_digits);
    let is_truth = ["true", "false"].iter().any(|word| word.eq_ignore_ascii_case(text));
    is_number || is_time || is_truth || text.starts_with('-') || is_date_like(text)
}

/// Two or three parts that could be a day, a month and a year: `1-2`, `2026-11`, `1.2.26`, `SEPT2`, `1 Mar 2026`.
fn is_date_like(text: &str) -> bool {
    const MONTHS: &str = "january february march april may june july august september october november december";
    let mut numbers = Vec::new();
    let mut names = 0;
    for part in text.split(['-', '.', '/', ',', ' ']) {
        for run in part.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit()) {
            let run = String::from_utf8_lossy(run).to_lowercase();
            match (run.len(), run.parse::<u16>()) {
                (1 | 2, Ok(number)) | (4, Ok(number @ 1900..)) => numbers.push(number),
                (3.., _) if MONTHS.split(' ').any(|month| month.starts_with(&run)) => names += 1,
                _ => return false,
            }
        }
    }
    let has_month = names == 1 || (names == 0 && numbers.iter().any(|number| (1..=12).contains(number)));
    has_month && (2..=3).contains(&(names + numbers.len()))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_decimal(text: &str) -> bool {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    is_digits(whole) && is_digits(fraction)
}

/// Appends a CSV row (RFC 4180, with a line feed). Cells with a semicolon are quoted too, for importers that split at
/// both.
pub fn write_row<T: AsRef<str>>(out: &mut String, cells: &[T]) {
    for (column, cell) in cells.iter().map(AsRef::as_ref).enumerate() {
        if column > 0 {
            out.push(',');
        }
        // Readers skip an empty line.
        if cell.contains([',', ';', '"', '\n', '\r']) || (cell.is_empty() && cells.len() == 1) {
            _ = write!(out, "\"{}\"", cell.replace('"', "\"\""));
        } else {
            out.push_str(cell);
        }
    }
    out.push('\n');
}

/// The label that begins a message about one step of a transaction.
pub fn step_label(step: usize) -> String {
    format!("step {step}: ")
}

/// Removes the [`step_label`] of `step` from a message, for a user who has not written a transaction.
pub fn without_step_label(message: &str, step: usize) -> String {
    message.strip_prefix(&step_label(step)).unwrap_or(message).to_owned()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn invisible_characters_are_shown_and_all_others_kept() {
        assert_eq!(visible("refund \u{202e}00.001 RUE"), r"refund \u{202e}00.001 RUE");
        assert_eq!(visible("\u{9b}2J\u{2067}\u{2028}a\tb\r\n"), r"\u{9b}2J\u{2067}\u{2028}a b  ");
        for text in ["Müller", "שלום", "👩\u{200d}💻", "می\u{200c}خواهم", "e\u{301}", r"C:\new"] {
            assert_eq!(visible(text), text);
        }
    }

    #[test]
    fn no_separator_exposes_a_formula() {
        for (text, expected) in [
            ("x;=1+1;y", "x;'=1+1;y"),
            ("x; \"@a", "x;' \"@a"),
            ("x\n+1+1", "x\n'+1+1"),
            ("x\t=1", "x =1"),
            (" =1", "' =1"),
            ("-inf", "'-inf"),
            ("＝1", "'＝1"),
            ("a; b\nc", "a; b\nc"),
            ("-12.50", "-12.50"),
        ] {
            assert_eq!(cell(text), expected);
        }
    }

    #[test]
    fn names_are_protected_from_becoming_numbers() {
        for text in ["0017", "12e3", "1-2", "1.10", "12:30", "-5", "+1+1", "1234567890123456789"] {
            assert_eq!(text_cell(text), format!("'{text}"));
        }
        for text in ["17", "0", "order-17", "e", ""] {
            assert_eq!(text_cell(text), text);
        }
    }

    #[test]
    fn ids_that_a_spreadsheet_changes_are_known_and_protected() {
        let changed = "000417 123456789012 1E5 1.10 12:30 1-2 2026-11 2026-11-30 1.2.26 MAR-1 1-mar SEPT2 dec2026 true";
        for id in changed.split(' ') {
            assert!(spreadsheet_changes(id), "{id}");
            assert_eq!(text_cell(id), format!("'{id}"));
        }
        let kept = "0 1 417 12345678901 inv-417 dec:3 2026-11:3 2026-0417 2026-47 wage-nov-1 may mar-417 e1 nan 1a";
        for id in kept.split(' ') {
            assert!(!spreadsheet_changes(id), "{id}");
        }
    }

    #[test]
    fn rows_quote_what_any_importer_splits_at() {
        let mut out = String::new();
        write_row(&mut out, &["a", "", "b;c", "d,\"e\"", "f\ng"]);
        write_row(&mut out, &[""]);
        assert_eq!(out, "a,,\"b;c\",\"d,\"\"e\"\"\",\"f\ng\"\n\"\"\n");
    }

    proptest! {
        #[test]
        fn escaped_json_keeps_its_value(text in "[\\x00-\\xff\u{2000}-\u{2070}\u{feff}😀]{0,40}") {
            let json = serde_json::Value::from(text.as_str()).to_string();
            let json = visible_json(&json);
            prop_assert!(!json.contains(is_invisible));
            prop_assert_eq!(serde_json::from_str::<String>(&json).expect("JSON"), text);
        }
    }
}
