//! Parses a command line, with the checks and the advice that clap lacks.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command, CommandFactory, Error, FromArgMatches};

use super::help::command;
use super::{Args, BankCommand, two_ledgers};
use crate::output::Format;

/// Words that people try as commands, and what to do instead.
const NOT_COMMANDS: [(&[&str], &str); 7] = [
    (&["token", "tokens"], "the gateway manages tokens: see raftbank-httpd token --help"),
    (
        &["delete", "remove", "rm", "undo", "cancel"],
        "a ledger deletes nothing: close an account, void a hold, or refund a payment",
    ),
    (&["chain", "blockchain", "ledger"], "bankctl blocks lists the chain, and bankctl accounts the balances"),
    (
        &["log", "logs"],
        "a development cluster logs to raftbank-dev/logs, and an installed node to the journal: journalctl -u \
         'raftbankd*'. bankctl blocks lists the committed blocks",
    ),
    (&["nodes", "leader", "health"], "use bankctl status"),
    (&["send", "pay"], "to pay, use transfer"),
    (&["up", "down", "kill", "start", "stop"], "bankctl dev --help lists the commands of a development cluster"),
];

/// Parses a command line, including the program name.
pub fn parse(words: impl IntoIterator<Item = impl Into<OsString> + Clone>) -> Result<Args, Error> {
    let words: Vec<OsString> = words.into_iter().map(Into::into).collect();
    let is_new_name = |subcommand: &Command, arg: &Arg| match (subcommand.get_name(), arg.get_id().as_str()) {
        (_, "prefix") | ("open", "account") | ("put", "key") => true,
        // There the key is a prefix.
        ("get", "key") => words.iter().any(|word| word == "--list"),
        _ => false,
    };
    // Only the help needs the grouped list of commands, which is costly to build.
    let matches = raftbank_args::matches(Args::command(), &words, is_new_name);
    let mut matches = matches
        .or_else(|error| {
            raftbank_args::matches(Args::command(), &with_prune_directory(&words).ok_or(error)?, is_new_name)
        })
        .or_else(|_| raftbank_args::matches(command(), &words, is_new_name))
        .map_err(|error| advise(error, &words))?;
    // Counted first, because `authors` builds and parses the whole command a second time.
    let by_count = words.iter().filter(|word| word.as_encoded_bytes().starts_with(b"--by")).count();
    if by_count > 1 && matches.contains_id("by") && authors(&words).len() > 1 {
        return Err(command().error(ErrorKind::ArgumentConflict, "--by is given twice, with different names"));
    }
    let is_write = two_ledgers::is_write(&matches);
    let mut args = Args { is_write, ..Args::from_arg_matches_mut(&mut matches)? };
    match &mut args.command {
        BankCommand::Refund(refund) => refund.amount.lost = swallowed_amount(&words),
        BankCommand::Capture(capture) => capture.amount.lost = swallowed_amount(&words),
        BankCommand::Adjust(adjust) => adjust.amount.lost = swallowed_amount(&words),
        _ => {}
    }
    // clap sees no conflict between global options on different sides of the command's name.
    if args.options.json {
        if matches!(args.options.output, Format::Csv | Format::Jsonl) {
            return Err(command().error(ErrorKind::ArgumentConflict, "--json contradicts --output"));
        }
        args.options.output = Format::Json;
    }
    Ok(args)
}

/// With `NOTE` empty, `refund p --memo $NOTE 3` has no amount, and would refund everything.
fn swallowed_amount(words: &[OsString]) -> Option<String> {
    let is_amount = |text: &str| {
        text.bytes().any(|byte| byte.is_ascii_digit()) && text.chars().all(|c| "0123456789.,$€£¥".contains(c))
    };
    let mut pairs = words.windows(2).filter_map(|pair| pair[0].to_str().zip(pair[1].to_str()));
    let (option, value) =
        pairs.rfind(|(option, value)| ["--memo", "--id", "--by"].contains(option) && is_amount(value))?;
    Some(format!(
        "{value} is read as the value of {option}, which leaves no amount; is a variable empty? If you mean that, \
         write {option}={value}; otherwise give the amount with --amount"
    ))
}

/// Before `prune` was a subcommand, `backup prune` wrote into an existing directory of that name. Returns the words that
/// still do so.
fn with_prune_directory(words: &[OsString]) -> Option<Vec<OsString>> {
    let at = words.iter().position(|word| word == "prune")?;
    let is_directory = words[..at].iter().any(|word| word == "backup") && Path::new("prune").is_dir();
    is_directory.then(|| [&words[..at], &["prune/".into()], &words[at + 1..]].concat())
}

/// What to type instead of a word that is not a command.
pub fn advice(word: &str) -> Option<String> {
    if let Some((_, advice)) = NOT_COMMANDS.iter().find(|(words, _)| words.contains(&word)) {
        return Some((*advice).to_owned());
    }
    let all = Args::command();
    let names = all.get_subcommands().flat_map(Command::get_name_and_visible_aliases);
    raftbank_args::closest(word, names).map(|name| format!("did you mean {name}?"))
}

/// Replaces clap's suggestions for an unknown command, which can be of a quite different one that moves money.
fn advise(error: Error, words: &[OsString]) -> Error {
    let mut all = command();
    if error.use_stderr() && is_stray_dir(&all, words) {
        let tip = "to use the development cluster in DIR, write --socket DIR";
        return all.error(ErrorKind::UnknownArgument, format!("unknown option --dir\n\n  tip: {tip}"));
    }
    let Some(word) = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string) else { return error };
    let earlier = words.iter().skip(1).take_while(|earlier| **earlier != *word);
    let parent = earlier.into_iter().find_map(|earlier| all.find_subcommand(earlier));
    let tip = match (parent.map(Command::get_name), word.as_str()) {
        _ if error.kind() != ErrorKind::InvalidSubcommand => return error,
        (None, _) => advice(&word).unwrap_or_else(|| "bankctl --help lists the commands".to_owned()),
        (Some("dev" | "cluster"), "status") => "use bankctl status".to_owned(),
        (Some("dev"), "stop") => "use bankctl dev down, or bankctl dev kill NODE".to_owned(),
        (Some("dev"), "restart") => "use bankctl dev kill NODE, and then bankctl dev start NODE".to_owned(),
        (Some("partition"), "clear" | "restore" | "reset" | "remove" | "off") => {
            "use bankctl partition heal".to_owned()
        }
        (Some("partition"), groups) if groups.contains('/') => format!("use bankctl partition set {groups}"),
        (Some("partition"), _) => "use bankctl partition set n1/n2,n3, or bankctl partition heal".to_owned(),
        (Some("link"), "heal" | "reset" | "off") => "use bankctl link clear, or bankctl link restore A B".to_owned(),
        _ => return error,
    };
    let mut scope = match parent {
        Some(parent) => parent.clone().bin_name(format!("bankctl {}", parent.get_name())),
        None => all,
    };
    scope.error(ErrorKind::InvalidSubcommand, format!("unknown command {word}\n\n  tip: {tip}"))
}

/// Whether `--dir` is given to a command that lacks it, also in all of its subcommands.
fn is_stray_dir(all: &Command, words: &[OsString]) -> bool {
    fn has_dir(command: &Command) -> bool {
        command.get_arguments().any(|arg| arg.get_long() == Some("dir")) || command.get_subcommands().any(has_dir)
    }
    let is_given = words.iter().any(|word| word == "--dir" || word.as_encoded_bytes().starts_with(b"--dir="));
    is_given && !words.iter().find_map(|word| all.find_subcommand(word)).is_some_and(has_dir)
}

/// The values of `--by` on both sides of a command's name. clap keeps only the last value of a global option.
fn authors(words: &[OsString]) -> BTreeSet<String> {
    fn with_own_flag(command: Command) -> Command {
        command.arg(Arg::new("by").long("by")).mut_subcommands(with_own_flag)
    }
    let command = Args::command().mut_arg("by", |by| by.global(false)).mut_subcommands(with_own_flag);
    let matches = raftbank_args::matches(command, words, |_, _| false).ok();
    let levels = std::iter::successors(matches.as_ref(), |level| Some(level.subcommand()?.1));
    levels.filter_map(|level| level.get_one::<String>("by").cloned()).collect()
}
