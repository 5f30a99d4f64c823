//! Prints above the line that is being typed.
//!
//! rustyline has an `ExternalPrinter` for this, but before version 19 it makes the editor stall on pasted text.

use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::termios::tcgetwinsize;
use unicode_width::UnicodeWidthStr;

use crate::output::bytes;

const COLUMNS_DEFAULT: usize = 80;

/// What the editor has drawn last. It is empty while no line is being edited.
#[derive(Default)]
pub struct Screen(Mutex<Drawn>);

#[derive(Default)]
struct Drawn {
    prompt: String,
    line: String,
    /// The cursor's byte offset in `line`.
    cursor: usize,
}

impl Screen {
    pub fn set_prompt(&self, prompt: &str) {
        prompt.clone_into(&mut self.drawn().prompt);
    }

    pub fn set_line(&self, line: &str, cursor: usize) {
        let mut drawn = self.drawn();
        line.clone_into(&mut drawn.line);
        drawn.cursor = cursor;
    }

    pub fn finish_line(&self) {
        *self.drawn() = Drawn::default();
    }

    /// Erases the line, runs `print`, and draws the line again. The editor draws nothing new meanwhile.
    pub fn print_above(&self, print: impl FnOnce()) {
        let drawn = self.drawn();
        if drawn.prompt.is_empty() {
            return print();
        }
        let columns = tcgetwinsize(std::io::stdout()).map_or(0, |size| usize::from(size.ws_col));
        let columns = if columns == 0 { COLUMNS_DEFAULT } else { columns };
        bytes(drawn.erase(columns).as_bytes());
        print();
        bytes(drawn.draw(columns).as_bytes());
    }

    fn drawn(&self) -> MutexGuard<'_, Drawn> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drawn {
    fn erase(&self, columns: usize) -> String {
        format!("\r{}\x1b[J", moved(self.cells_before(self.cursor) / columns, 'A'))
    }

    fn draw(&self, columns: usize) -> String {
        let end = self.cells_before(self.line.len());
        let cursor = self.cells_before(self.cursor);
        // A terminal keeps its cursor on a full row until the next character.
        let wrap = if end.is_multiple_of(columns) { "\n" } else { "" };
        let up = moved(end / columns - cursor / columns, 'A');
        format!("{}{}{wrap}\r{up}{}", self.prompt, self.line, moved(cursor % columns, 'C'))
    }

    fn cells_before(&self, offset: usize) -> usize {
        self.prompt.width() + self.line[..offset].width()
    }
}

/// The escape code that moves the cursor up (`A`) or right (`C`). Terminals take a distance of 0 for 1.
fn moved(distance: usize, direction: char) -> String {
    if distance == 0 { String::new() } else { format!("\x1b[{distance}{direction}") }
}

#[cfg(test)]
mod tests {
    use super::Drawn;

    #[test]
    fn cursor_returns_to_its_place_in_a_wrapped_line() {
        let drawn = |line: &str, cursor| Drawn { prompt: "> ".into(), line: line.into(), cursor };
        assert_eq!(drawn("", 0).erase(4), "\r\x1b[J");
        assert_eq!(drawn("", 0).draw(4), "> \r\x1b[2C");
        assert_eq!(drawn("円", 3).erase(4), "\r\x1b[1A\x1b[J");
        assert_eq!(drawn("円", 3).draw(4), "> 円\n\r");
        assert_eq!(drawn("abcdefg", 1).draw(4), "> abcdefg\r\x1b[2A\x1b[3C");
    }
}
