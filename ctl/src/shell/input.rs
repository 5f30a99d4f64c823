//! The shell's input, from a terminal or a pipe.

use std::io::{BufRead, BufReader, IsTerminal, Read, stdin, stdout};
use std::sync::mpsc as std_mpsc;
use std::thread;

use raftbank_os::stream::Blocking;
use rustyline::error::ReadlineError;
use rustyline::history::DefaultHistory;
use rustyline::{ColorMode, Config, Editor};
use tokio::sync::mpsc;

use super::completion::Completion;
use crate::failure::Failure;
use crate::output::screen;

/// The longest line; the largest command, with a value of 64 KiB, is much shorter.
const LINE_BYTES_MAX: u64 = 1 << 20;

type Lines = mpsc::Sender<Result<String, Failure>>;

/// Reads lines on a separate thread, one per request.
pub struct Input {
    prompts: std_mpsc::Sender<String>,
    lines: mpsc::Receiver<Result<String, Failure>>,
    is_interactive: bool,
    /// A line has been requested, but has not arrived yet.
    is_reading: bool,
}

impl Input {
    pub fn open() -> Result<Self, Failure> {
        let (prompts, requests) = std_mpsc::channel();
        let (sender, lines) = mpsc::channel(1);
        let is_interactive = stdin().is_terminal();
        if is_interactive {
            // The helper learns of the line only while colours are on, so NO_COLOR must not turn them off.
            let colors = if stdout().is_terminal() { ColorMode::Forced } else { ColorMode::Disabled };
            // Treat pasted lines as separate commands.
            let config = Config::builder().bracketed_paste(false).color_mode(colors).build();
            let mut editor: Editor<Completion, DefaultHistory> = Editor::with_config(config)
                .map_err(|error| Failure::internal(format!("cannot initialize the terminal: {error}")))?;
            editor.set_helper(Some(Completion::new()));
            thread::spawn(move || type_lines(&mut editor, &requests, &sender));
        } else {
            thread::spawn(move || read_lines(&requests, &sender));
        }
        Ok(Self { prompts, lines, is_interactive, is_reading: false })
    }

    /// Returns true if the input is a terminal.
    pub fn is_interactive(&self) -> bool {
        self.is_interactive
    }

    /// Returns the next line, or `None` at the end. Cancel-safe: the request stays open, with the same prompt.
    pub async fn next(&mut self, prompt: &str) -> Option<Result<String, Failure>> {
        if !self.is_reading {
            let _ = self.prompts.send(prompt.to_owned()); // the reader exits at the end of the input
            self.is_reading = true;
        }
        let line = self.lines.recv().await;
        self.is_reading = false;
        line
    }
}

fn type_lines(editor: &mut Editor<Completion, DefaultHistory>, prompts: &std_mpsc::Receiver<String>, lines: &Lines) {
    for prompt in prompts {
        let line = loop {
            let typed = editor.readline(&prompt);
            screen::finish_line();
            match typed {
                Ok(text) => {
                    let _ = editor.add_history_entry(&text); // history is best effort
                    break Ok(text);
                }
                Err(ReadlineError::Interrupted) => {}
                Err(ReadlineError::Eof) => return,
                Err(error) => break Err(Failure::internal(format!("cannot read from the terminal: {error}"))),
            }
        };
        if lines.blocking_send(line).is_err() {
            return;
        }
    }
}

fn read_lines(prompts: &std_mpsc::Receiver<String>, lines: &Lines) {
    let mut input = BufReader::new(Blocking(stdin()));
    for _ in prompts {
        let mut text = Vec::new();
        let line = match input.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut text) {
            Ok(0) => return,
            Ok(_) if text.len() as u64 == LINE_BYTES_MAX && !text.ends_with(b"\n") => {
                let _ = input.skip_until(b'\n'); // an error recurs on the next read
                Err(Failure::usage("usage", format!("the line exceeds {LINE_BYTES_MAX} bytes")))
            }
            Ok(_) => match String::from_utf8(text) {
                // Notepad may start a script with a byte order mark.
                Ok(text) => Ok(text.trim_start_matches('\u{feff}').to_owned()),
                Err(_) => Err(Failure::usage("usage", "the line is not valid UTF-8")),
            },
            Err(error) => Err(Failure::internal(format!("cannot read standard input: {error}"))),
        };
        if lines.blocking_send(line).is_err() {
            return;
        }
    }
}
