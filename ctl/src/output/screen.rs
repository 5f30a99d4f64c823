//! Prints above the line that is being typed in the shell.
//!
//! rustyline has an `ExternalPrinter` for this, but before version 19 it makes the editor stall on pasted text.

use std::io::{Write, stdout};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raftbank_os::stream::Blocking;
use unicode_width::UnicodeWidthStr;

use super::fit::Window;

const COLUMNS_DEFAULT: usize = 80;

/// What the editor has drawn last. It is empty while no line is being edited.
static DRAWN: Mutex<Drawn> = Mutex::new(Drawn::NOTHING);

struct Drawn {
    prompt: String,
    line: String,
    /// The cursor's byte offset in `line`.
    cursor: usize,
}

pub fn set_prompt(prompt: &str) {
    prompt.clone_into(&mut drawn().prompt);
}

pub fn set_line(line: &str, cursor: usize) {
    let mut drawn = drawn();
    line.clone_into(&mut drawn.line);
    drawn.cursor = cursor;
}

pub fn finish_line() {
    *drawn() = Drawn::NOTHING;
}

/// Erases the line, runs `print`, and draws the line again. The editor draws nothing new meanwhile.
pub fn print_above(print: impl FnOnce()) {
    let drawn = drawn();
    if drawn.prompt.is_empty() {
        return print();
    }
    let columns = Window::of_stdout().map_or(COLUMNS_DEFAULT, |window| window.columns);
    write(&drawn.erase(columns));
    print();
    write(&drawn.draw(columns));
}

fn drawn() -> MutexGuard<'static, Drawn> {
    DRAWN.lock().unwrap_or_else(PoisonError::into_inner)
}

fn write(codes: &str) {
    let mut out = Blocking(stdout().lock());
    // If the terminal is gone, the editor reports it.
    let _ = out.write_all(codes.as_bytes()).and_then(|()| out.flush());
}

impl Drawn {
    const NOTHING: Self = Self { prompt: String::new(), line: String::new(), cursor: 0 };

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
