//! Completion of the first word at the prompt.

use rustyline::Helper;
use rustyline::completion::Completer;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::validate::Validator;

use crate::cli;

const SHELL_COMMANDS: [&str; 5] = ["use", "query", "help", "exit", "quit"];

/// Completes the first word.
pub struct Completion {
    verbs: Vec<String>,
}

impl Completion {
    pub fn new() -> Self {
        let mut verbs: Vec<String> = cli::command()
            .get_subcommands()
            .flat_map(clap::Command::get_name_and_visible_aliases)
            .map(str::to_owned)
            .filter(|verb| !["shell", "dev", "demo", "help"].contains(&verb.as_str()))
            .chain(SHELL_COMMANDS.map(str::to_owned))
            .collect();
        verbs.sort();
        verbs.dedup();
        Self { verbs }
    }
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(&self, text: &str, at: usize, _: &rustyline::Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        let typed = text.get(..at).unwrap_or(text);
        if typed.contains(' ') {
            return Ok((at, Vec::new()));
        }
        Ok((0, self.verbs.iter().filter(|verb| verb.starts_with(typed)).map(|verb| format!("{verb} ")).collect()))
    }
}

impl Hinter for Completion {
    type Hint = String;
}
impl Highlighter for Completion {}
impl Validator for Completion {}
impl Helper for Completion {}

#[cfg(test)]
mod tests {
    use super::Completion;

    #[test]
    fn aliases_are_completed() {
        let verbs = Completion::new().verbs;
        for word in ["hold", "holds", "capture", "deposit", "withdraw", "search", "refund"] {
            assert!(verbs.iter().any(|verb| verb == word), "{word}");
        }
    }
}
