//! The editor's helper: it completes the first word, and reports what the editor draws.

use std::borrow::Cow;

use rustyline::Helper;
use rustyline::completion::Completer;
use rustyline::highlight::{CmdKind, Highlighter};
use rustyline::hint::Hinter;
use rustyline::validate::Validator;

use crate::cli;
use crate::output::screen;

const SHELL_COMMANDS: [&str; 5] = ["use", "query", "help", "exit", "quit"];

/// Completes the first word.
pub struct Completion {
    commands: Vec<String>,
}

impl Completion {
    pub fn new() -> Self {
        let mut commands: Vec<String> = cli::command()
            .get_subcommands()
            .flat_map(clap::Command::get_name_and_visible_aliases)
            .map(str::to_owned)
            .filter(|command| !["shell", "dev", "demo", "help"].contains(&command.as_str()))
            .chain(SHELL_COMMANDS.map(str::to_owned))
            .collect();
        commands.sort();
        commands.dedup();
        Self { commands }
    }
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(&self, text: &str, at: usize, _: &rustyline::Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        let typed = text.get(..at).unwrap_or(text);
        if typed.contains(' ') {
            return Ok((at, Vec::new()));
        }
        Ok((
            0,
            self.commands
                .iter()
                .filter(|command| command.starts_with(typed))
                .map(|command| format!("{command} "))
                .collect(),
        ))
    }
}

impl Hinter for Completion {
    type Hint = String;
}

/// Adds no colours. These are the only calls that tell of every change of the prompt, the line and the cursor.
impl Highlighter for Completion {
    fn highlight_prompt<'b, 's: 'b, 'p: 'b>(&'s self, prompt: &'p str, _: bool) -> Cow<'b, str> {
        screen::set_prompt(prompt);
        prompt.into()
    }

    fn highlight<'l>(&self, line: &'l str, cursor: usize) -> Cow<'l, str> {
        screen::set_line(line, cursor);
        line.into()
    }

    fn highlight_char(&self, line: &str, cursor: usize, _: CmdKind) -> bool {
        screen::set_line(line, cursor);
        false
    }
}

impl Validator for Completion {}
impl Helper for Completion {}

#[cfg(test)]
mod tests {
    use super::Completion;

    #[test]
    fn aliases_are_completed() {
        let commands = Completion::new().commands;
        for word in ["hold", "holds", "capture", "deposit", "withdraw", "search", "refund"] {
            assert!(commands.iter().any(|command| command == word), "{word}");
        }
    }
}
