//! Command-line parsing for all programs: clap, with a guard against options that end up as values.
//!
//! Memos, ids and names may start with a hyphen, so clap is told to take any word for them. With `NOTE` unset,
//! `--memo $NOTE --dry-run` would then pay, with the memo `--dry-run`. The guard reads the words before clap does:
//!
//! - One of the command's own options is never a value, unless it follows `=` or `--`. Nor is a misspelt one.
//! - A word that starts with `--` is no new name either, because it is more likely a misspelt option.
#![forbid(unsafe_code)]

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, ArgMatches, Command, Error, Parser};

/// Word processors and chat programs turn two hyphens into a dash.
const DASHES: [char; 3] = ['-', '–', '—'];

/// Parses this process's arguments. Prints the help or a usage error, and exits, as [`Parser::parse`] does.
pub fn parse<P: Parser>() -> P {
    let words: Vec<_> = std::env::args_os().collect();
    let matches = matches(P::command(), &words, |_, _| false);
    matches.and_then(|mut matches| P::from_arg_matches_mut(&mut matches)).unwrap_or_else(|error| error.exit())
}

/// Parses a command line that starts with the program's name. `is_new_name` says whether an argument of a subcommand
/// creates or selects something by a name that need not exist, so that nothing else would expose a misspelt option.
///
/// # Errors
/// A usage error, or a request for the help or the version.
pub fn matches(
    command: Command,
    words: &[OsString],
    is_new_name: impl Fn(&Command, &Arg) -> bool,
) -> Result<ArgMatches, Error> {
    let Checked { words, stray } = check(&command, words, &is_new_name)?;
    command.try_get_matches_from(words).map_err(|error| match stray {
        // In `transfer --to bob --amount 5`, the unknown options have used up the arguments, and clap blames the 5.
        Some(stray) if error.kind() == ErrorKind::UnknownArgument => stray,
        _ => error,
    })
}

/// A command line that clap cannot misread.
struct Checked {
    words: Vec<OsString>,
    /// The error for the first unknown option that clap will take for a positional argument.
    stray: Option<Error>,
}

fn check(root: &Command, words: &[OsString], is_new_name: &dyn Fn(&Command, &Arg) -> bool) -> Result<Checked, Error> {
    let mut checked = Checked { words: words.to_vec(), stray: None };
    let mut scope = Scope { command: root, parents: Vec::new() };
    let mut positionals = 0;
    let mut words = words.iter().map(|word| word.to_string_lossy()).enumerate().skip(1);
    while let Some((at, word)) = words.next() {
        if word == "--" {
            break;
        }
        match scope.option(&word) {
            Some(Found::Complete) => {}
            // clap would take `-ojson` for a positional argument that allows hyphens.
            Some(Found::Attached { long, value }) => checked.words[at] = format!("--{long}={value}").into(),
            Some(Found::WantsValue(arg)) => {
                let Some((_, value)) = words.next() else { break };
                let joined = format!("--{}={value}", arg.get_long().unwrap_or_default());
                if scope.option(&value).is_some() {
                    let message = format!("{word} needs a value, but is followed by the option {value}");
                    let tip = match arg.is_allow_hyphen_values_set() {
                        true => format!("is a variable empty? If {value} is the value, write {joined}"),
                        false => format!("is a variable empty? Give {word} a value, or leave it out"),
                    };
                    return Err(scope.error(&message, &tip));
                }
                // A memo may well start with a single dash, so only the option that prevents a payment counts then.
                let is_dry_run = value.starts_with(DASHES) && scope.similar(&value) == Some("dry-run");
                if is_dry_run
                    || value.starts_with("--") && (is_new_name(scope.command, arg) || scope.similar(&value).is_some())
                {
                    return Err(scope.unknown(&value, &format!("if it is the value of {word}, write {joined}")));
                }
            }
            None => {
                if let Some(subcommand) = scope.command.find_subcommand(&*word) {
                    scope.parents.push(scope.command);
                    scope.command = subcommand;
                    positionals = 0;
                    continue;
                }
                let arg = scope.command.get_positionals().nth(positionals);
                positionals += 1;
                let Some(arg) = arg.filter(|arg| word.starts_with("--") && arg.is_allow_hyphen_values_set()) else {
                    continue;
                };
                if is_new_name(scope.command, arg) {
                    let tip = format!("if it is not an option, write it after all options, as in: -- {word}");
                    return Err(scope.unknown(&word, &tip));
                }
                checked
                    .stray
                    .get_or_insert_with(|| scope.unknown(&word, "arguments have no names, and go in this order:"));
            }
        }
    }
    Ok(checked)
}

/// The subcommand whose words are being read. clap's `Command::build` would add the help and the global options to
/// it, but builds every other subcommand too.
struct Scope<'a> {
    command: &'a Command,
    parents: Vec<&'a Command>,
}

/// How a word names an option.
enum Found<'a> {
    /// `--dry-run` or `--id=x`.
    Complete,
    /// `-ojson`.
    Attached { long: &'a str, value: String },
    /// `--id` or `-o`.
    WantsValue(&'a Arg),
}

impl<'a> Scope<'a> {
    fn options(&self) -> impl Iterator<Item = &'a Arg> {
        let global = self.parents.iter().flat_map(|parent| parent.get_arguments()).filter(|arg| arg.is_global_set());
        self.command.get_arguments().filter(|arg| !arg.is_positional()).chain(global)
    }

    fn option(&self, word: &str) -> Option<Found<'a>> {
        let has_version = self.command.get_version().is_some();
        if ["--help", "-h"].contains(&word) || has_version && ["--version", "-V"].contains(&word) {
            return Some(Found::Complete);
        }
        let alone =
            |arg: &'a Arg| if arg.get_action().takes_values() { Found::WantsValue(arg) } else { Found::Complete };
        if let Some(long) = word.strip_prefix("--") {
            let name = long.split('=').next()?;
            let arg = self.options().find(|arg| long_names(arg).any(|known| known == name))?;
            return Some(if name == long { alone(arg) } else { Found::Complete });
        }
        let mut letters = word.strip_prefix('-')?.chars();
        let letter = letters.next()?;
        let arg = self.options().find(|arg| arg.get_short() == Some(letter))?;
        let rest = letters.as_str();
        if rest.is_empty() {
            return Some(alone(arg));
        }
        // `-old stock` is not `-o` with a format.
        let value = rest.strip_prefix('=').unwrap_or(rest);
        accepts(arg, value).then_some(Found::Attached { long: arg.get_long()?, value: value.to_owned() })
    }

    /// The option that a word is probably a misspelling of.
    fn similar(&self, word: &str) -> Option<&'a str> {
        let names = self.options().filter(|arg| !arg.is_hide_set()).flat_map(long_names).chain(["help"]);
        let typed = word.trim_start_matches(DASHES).split('=').next().unwrap_or_default();
        closest(typed, names)
    }

    /// The error for a word that looks like an option and is none.
    fn unknown(&self, word: &str, tip: &str) -> Error {
        let similar = self.similar(word).map(|name| format!("did you mean --{name}?\n  tip: "));
        self.error(&format!("unknown option {word}"), &(similar.unwrap_or_default() + tip))
    }

    fn error(&self, message: &str, tip: &str) -> Error {
        let path: Vec<_> = self.parents.iter().chain([&self.command]).map(|command| command.get_name()).collect();
        let mut command = self.command.clone().bin_name(path.join(" "));
        command.error(ErrorKind::InvalidValue, format!("{message}\n\n  tip: {tip}"))
    }
}

fn long_names(arg: &Arg) -> impl Iterator<Item = &str> {
    arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default())
}

/// Whether an option takes this value. clap runs a value parser only as part of a command.
fn accepts(arg: &Arg, value: &str) -> bool {
    let alone = Command::new("").arg(Arg::new("value").value_parser(arg.get_value_parser().clone()));
    arg.get_action().takes_values() && alone.try_get_matches_from(["", "--", value]).is_ok()
}

/// The name that a typing error most likely stands for. clap's measure is looser, and leads from `delete` to `debit`.
pub fn closest<'a>(typed: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    // No name is this long, and the comparison takes quadratic time.
    let typed = (typed.len() <= 64).then(|| typed.to_lowercase())?;
    let errors_max = if typed.len() < 7 { 1 } else { 2 };
    let scored = names.map(|name| (strsim::osa_distance(&typed, name), name));
    let similar = scored.filter(|(errors, name)| *errors <= errors_max || typed.len() >= 3 && name.starts_with(&typed));
    similar.min_by_key(|(errors, _)| *errors).map(|(_, name)| name)
}
