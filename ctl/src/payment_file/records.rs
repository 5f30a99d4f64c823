//! Splits lines into cells (RFC 4180, plus spaces around cells).
//!
//! The `csv` crate never fails on broken quoting: an unclosed quote swallows the rest of the file. It also does not
//! tell whether a cell was quoted, which decides whether `1,250` can be one amount.

use std::io::BufRead;

use super::text::{LINE_BYTES_MAX, Lines};
use super::{at_line, bad_row};
use crate::failure::Failure;

/// How cells are separated.
#[derive(Clone, Copy, Debug, Default)]
pub struct Syntax {
    /// An ASCII character.
    pub delimiter: char,
    pub quotes: bool,
}

impl Syntax {
    /// The cells of one line on its own, however it is quoted. Only for guessing what a line is.
    pub fn guess_cells(self, line: &str) -> Vec<String> {
        match Records::new(Lines::new(line.as_bytes()), self).next() {
            Some(Ok(record)) => record.cells.iter().map(|cell| cell.value().to_owned()).collect(),
            Some(Err(_)) => line.split(self.delimiter).map(|cell| cell.trim().trim_matches('"').to_owned()).collect(),
            None => Vec::new(),
        }
    }
}

#[derive(Debug)]
pub struct Cell {
    /// The text between the quotes, or else between the delimiters.
    pub text: String,
    pub is_quoted: bool,
    /// It has spaces around it, outside of any quotes.
    pub is_padded: bool,
}

impl Cell {
    pub fn value(&self) -> &str {
        self.text.trim()
    }
}

#[derive(Debug)]
pub struct CsvRecord {
    /// Its first line.
    pub line: u64,
    pub cells: Vec<Cell>,
    /// As in the file: more than one line if a quoted cell has line breaks.
    pub source: String,
}

impl CsvRecord {
    /// The value at a position; empty if the cell is omitted.
    pub fn value(&self, at: usize) -> &str {
        self.cells.get(at).map_or("", Cell::value)
    }
}

/// The records that have a value in some cell.
pub struct Records<R> {
    pub lines: Lines<R>,
    syntax: Syntax,
}

impl<R: BufRead> Records<R> {
    pub fn new(lines: Lines<R>, syntax: Syntax) -> Self {
        Self { lines, syntax }
    }

    fn record(&mut self) -> Result<Option<CsvRecord>, Failure> {
        let Some(mut source) = self.lines.text()? else { return Ok(None) };
        let Syntax { delimiter, quotes } = self.syntax;
        let ends = [delimiter, '\r', '\n'];
        let padding = |text: &str| text.find(|c: char| !c.is_whitespace() || ends.contains(&c)).unwrap_or(text.len());
        let line = self.lines.number;
        let mut cells = Vec::new();
        let mut at = 0;
        loop {
            let before = padding(&source[at..]);
            if quotes && source[at + before..].starts_with('"') {
                let opened = self.lines.number;
                let (text, end) = self.quoted(&mut source, at + before + 1)?;
                let after = padding(&source[end..]);
                at = end + after;
                if at < source.len() && !source[at..].starts_with(ends) {
                    return Err(match self.lines.number {
                        closed if closed == opened => broken(opened, "text follows a closing quote"),
                        closed => {
                            broken(opened, &format!("a quote is not closed before the next one, on line {closed}"))
                        }
                    });
                }
                cells.push(Cell { text, is_quoted: true, is_padded: before + after > 0 });
            } else {
                let end = source[at..].find(ends).map_or(source.len(), |length| at + length);
                let text = source[at..end].to_owned();
                cells.push(Cell { is_padded: text.trim().len() < text.len(), text, is_quoted: false });
                at = end;
            }
            if !source[at..].starts_with(delimiter) {
                return Ok(Some(CsvRecord { line, cells, source }));
            }
            at += 1;
        }
    }

    /// The quoted text that starts at `at`, and the offset after its closing quote. Appends more lines to `source`.
    fn quoted(&mut self, source: &mut String, mut at: usize) -> Result<(String, usize), Failure> {
        let opened = self.lines.number;
        let mut text = String::new();
        loop {
            let Some(length) = source[at..].find('"') else {
                text += &source[at..];
                at = source.len();
                match self.lines.text()? {
                    Some(line) if at + line.len() <= LINE_BYTES_MAX => *source += &line,
                    Some(_) => {
                        return Err(broken(opened, &format!("a quote is not closed within {LINE_BYTES_MAX} bytes")));
                    }
                    None => return Err(broken(opened, "a quote is never closed")),
                }
                continue;
            };
            text += &source[at..at + length];
            at += length + 1;
            if !source[at..].starts_with('"') {
                return Ok((text, at));
            }
            text.push('"');
            at += 1;
        }
    }
}

impl<R: BufRead> Iterator for Records<R> {
    type Item = Result<CsvRecord, Failure>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.record() {
                Ok(Some(record)) if record.cells.iter().all(|cell| cell.value().is_empty()) => {}
                other => return other.transpose(),
            }
        }
    }
}

fn broken(line: u64, message: &str) -> Failure {
    let hint =
        "close the quote, and double a quote inside quotes; if quotes are ordinary text in this file: --no-quotes";
    at_line(line, bad_row(message, hint))
}
