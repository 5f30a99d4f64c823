//! The help screens: `-h` has the everyday commands, `--help` has all, and a command's help has only its own options.

use clap::Command;

pub const FIRST_STEPS: &str = "\
Getting started:
  bankctl dev up                  run a local cluster until Ctrl-C
  bankctl open alice              open an account; likewise for bob
  bankctl deposit alice 100       put money into it
  bankctl transfer alice bob 40   make a payment
  bankctl balance bob             show a balance
  bankctl status                  show the nodes and their leader";

/// The command groups of `--help`: each one's title and first command. A group ends where the next begins.
pub const GROUPS: [(&str, &str); 7] = [
    ("Accounts and transfers", "open"),
    ("Holds", "hold"),
    ("History", "show"),
    ("Cluster", "status"),
    ("Proofs", "keys"),
    ("Fault injection", "partition"),
    ("Development", "dev"),
];

/// The commands that `-h` lists.
const EVERYDAY: [&str; 25] = [
    "open",
    "deposit",
    "withdraw",
    "transfer",
    "refund",
    "balance",
    "accounts",
    "hold",
    "capture",
    "void",
    "show",
    "statement",
    "find",
    "blocks",
    "status",
    "doctor",
    "backup",
    "receipt",
    "verify-receipt",
    "partition",
    "link",
    "lead",
    "shell",
    "dev",
    "demo",
];

const COLUMNS: usize = 80;

const MORE_HELP: &str = "\
More help:
  bankctl COMMAND --help   one command, with examples
  bankctl --help           all commands, global options and exit codes";

const GLOBAL_OPTIONS: &str = "bankctl --help lists the global options, such as --socket, --node and --json.";

/// Returns the clap command for showing help. It is costly to build, so parsing does without it.
pub fn command() -> Command {
    let command = super::command();
    let header = *command.get_styles().get_header();
    let heading = |title: &str| format!("{header}{title}:{header:#}\n");
    let width = command.get_subcommands().map(|subcommand| names(subcommand).len()).max().unwrap_or(0);
    let literal = *command.get_styles().get_literal();
    let mut everyday = heading("Everyday commands");
    let mut all = String::new();
    for subcommand in command.get_subcommands() {
        if let Some((title, _)) = GROUPS.iter().find(|(_, first)| *first == subcommand.get_name()) {
            all += &format!("\n{}", heading(title));
        }
        let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
        all += &format!("  {literal}{:<width$}{literal:#}  {about}\n", names(subcommand));
        if EVERYDAY.contains(&subcommand.get_name()) {
            everyday += &format!("  {literal}{:<width$}{literal:#}  {about}\n", subcommand.get_name());
        }
    }
    let options = command.clone().help_template("{options}").render_help();
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let long = format!("{}\n{}{}\n{examples}", all.trim_start(), heading("Global options"), options.ansi());
    command
        .help_template("{about-with-newline}\n{usage-heading} {usage}\n\n{before-help}")
        .override_usage("bankctl [OPTIONS] <COMMAND>")
        .before_help(format!("{FIRST_STEPS}\n\n{everyday}\n{MORE_HELP}"))
        .before_long_help(format!("{FIRST_STEPS}\n\n{long}"))
        .mut_args(|arg| arg.hide(true))
        .mut_subcommands(mention_global_options)
}

fn names(subcommand: &Command) -> String {
    subcommand.get_name_and_visible_aliases().join(", ")
}

fn mention_global_options(subcommand: Command) -> Command {
    let mut after = String::new();
    if let Some(text) = subcommand.get_after_help() {
        after.extend(text.to_string().lines().map(fit_example));
        after.push('\n');
    }
    subcommand.after_help(after + GLOBAL_OPTIONS).mut_subcommands(mention_global_options)
}

/// Puts the comment above a long example, because clap would wrap it into what looks like another command.
fn fit_example(line: &str) -> String {
    let example = line.strip_prefix("  ").filter(|example| example.starts_with("bankctl ") && line.len() > COLUMNS);
    match example.and_then(|example| example.split_once(" # ").or_else(|| example.split_once("   "))) {
        Some((command, comment)) => format!("  # {}\n  {}\n", comment.trim(), command.trim()),
        None => format!("{line}\n"),
    }
}
