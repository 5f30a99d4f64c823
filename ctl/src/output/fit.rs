//! Fits text to the terminal. A pipe or a file gets every line as it is.

use std::io::stdout;

use rustix::termios::tcgetwinsize;
use unicode_width::UnicodeWidthStr;

/// The size of a terminal.
#[derive(Clone, Copy, Debug)]
pub struct Window {
    pub columns: usize,
    pub rows: usize,
}

impl Window {
    /// `None` unless standard output is a terminal that knows its size.
    pub fn of_stdout() -> Option<Self> {
        let size = tcgetwinsize(stdout()).ok().filter(|size| size.ws_col > 0 && size.ws_row > 0)?;
        Some(Self { columns: size.ws_col.into(), rows: size.ws_row.into() })
    }

    /// The number of rows that this text takes.
    pub fn height_of(self, text: &str) -> usize {
        text.split('\n').map(|line| width(line).div_ceil(self.columns).max(1)).sum()
    }
}

/// The number of columns that a line takes. Colour codes take none.
pub fn width(line: &str) -> usize {
    let mut parts = line.split("\x1b[");
    let plain = parts.next().unwrap_or_default().width();
    plain + parts.map(|part| part.split_once('m').map_or(part, |(_, text)| text).width()).sum::<usize>()
}

/// Breaks a line between words, and indents the further lines. A word is never split, because someone may paste it.
pub fn wrap(line: &str, columns: usize, indent: usize) -> String {
    let mut text = String::new();
    let mut used = 0;
    for word in line.split_inclusive(' ') {
        if word != " " && used > indent && used + width(word.trim_end()) > columns {
            text.truncate(text.trim_end().len());
            text += &format!("\n{:indent$}", "");
            used = indent;
        }
        text += word;
        used += width(word);
    }
    text
}

/// Like [`wrap`] for the terminal of standard output, if there is one.
pub fn wrapped(line: String, indent: usize) -> String {
    match Window::of_stdout() {
        Some(window) => wrap(&line, window.columns, indent),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use super::{width, wrap};

    #[test]
    fn words_stay_whole_and_colours_take_no_room() {
        assert_eq!(wrap("one two  three four", 10, 2), "one two\n  three\n  four");
        assert_eq!(wrap("- 0123456789abcdef x", 10, 2), "- 0123456789abcdef\n  x");
        assert_eq!(width("\x1b[32m円m\x1b[0m."), 4);
    }
}
