//! Generates the reference of the commands from clap, and that of the configuration from the samples in `etc/`.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Arg, Command, CommandFactory};
use raftbank_os::generated::check_page;

const LINE_CHARS_MAX: usize = 120;
/// An option that this many commands share is described once, above the commands.
const SHARED_BY_MIN: usize = 8;

fn in_workspace(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

#[test]
fn the_command_reference_is_current() {
    let program = built(bankctl::command());
    let shared = shared_options(&program);
    let mut text = format!("\n## Global options\n{}", table(arguments(&program)));
    text += &format!("\n## Shared options\n{}", table(shared.iter().copied()));
    for command in program.get_subcommands() {
        if let Some((title, _)) = bankctl::GROUPS.iter().find(|(_, first)| *first == command.get_name()) {
            text += &format!("\n## {title}\n");
        }
        for command in with_subcommands(command) {
            text += &section(command, &shared);
        }
    }
    assert!(text.contains("| `--time-zone <ZONE>` |"), "the options of subcommands are missing");
    check_page(&in_workspace("docs/reference/bankctl.md"), &text).unwrap();
}

#[test]
fn the_configuration_reference_is_current() {
    let mut text = String::new();
    for (file, subject) in [
        ("raftbankd.toml", "one node"),
        ("relayd.toml", "the relay"),
        ("httpd.toml", "the gateway"),
        ("genesis.toml", "the cluster"),
    ] {
        let sample = fs::read_to_string(in_workspace("etc").join(file)).unwrap();
        text += &format!("\n## {file}: {subject}\n\n```toml\n{sample}```\n");
    }
    text += "\n## Daemon command lines\n";
    for daemon in [
        raftbankd::args::Args::command(),
        raftbank_relayd::args::Args::command(),
        raftbank_httpd::args::Args::command(),
    ] {
        for command in with_subcommands(&built(daemon)) {
            text += &section(command, &[]);
        }
    }
    check_page(&in_workspace("docs/reference/configuration.md"), &text).unwrap();
}

/// Building gives each subcommand its full name, such as `bankctl dev up`.
fn built(program: Command) -> Command {
    let mut program = program.disable_help_subcommand(true);
    program.build();
    program
}

/// The command and all commands below it.
fn with_subcommands(command: &Command) -> Vec<&Command> {
    let visible = command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
    let mut commands = vec![command];
    commands.extend(visible.flat_map(with_subcommands));
    commands
}

/// The arguments and options that belong to this command. Global options belong to the program.
fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_program = !full_name(command).contains(' ');
    let visible = command.get_arguments().filter(|arg| !arg.is_hide_set());
    visible
        .filter(|arg| !matches!(arg.get_long(), Some("help" | "version")))
        .filter(move |arg| is_program || !arg.is_global_set())
}

fn full_name(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

fn shared_options(program: &Command) -> Vec<&Arg> {
    let commands = program.get_subcommands().flat_map(with_subcommands);
    let options: Vec<&Arg> = commands.flat_map(arguments).filter(|arg| !arg.is_positional()).collect();
    let mut shared: Vec<&Arg> = Vec::new();
    for option in &options {
        let uses = options.iter().filter(|other| row(other) == row(option)).count();
        // A name can stand for only one description.
        let is_listed = shared.iter().any(|listed| listed.get_long() == option.get_long());
        if uses >= SHARED_BY_MIN && !is_listed {
            shared.push(option);
        }
    }
    shared
}

fn section(command: &Command, shared: &[&Arg]) -> String {
    let mut text = format!("\n### {}\n", full_name(command));
    let about = command.get_long_about().or(command.get_about()).unwrap().to_string();
    let mut summary = sentences(&about);
    for alias in command.get_visible_aliases() {
        summary += &format!(" Alias: `{alias}`.");
    }
    text += &paragraph(&summary);

    let positionals: Vec<String> = arguments(command).filter(|arg| arg.is_positional()).map(Arg::to_string).collect();
    if !positionals.is_empty() {
        text += &format!("\n    {} {}\n", full_name(command), positionals.join(" "));
    }
    let is_shared = |arg: &&Arg| shared.iter().any(|option| row(option) == row(arg));
    let (common, own): (Vec<&Arg>, Vec<&Arg>) = arguments(command).partition(is_shared);
    if !own.is_empty() {
        text += &table(own.into_iter());
    }
    if !common.is_empty() {
        let names: Vec<String> = common.iter().map(|option| format!("`--{}`", option.get_long().unwrap())).collect();
        text += &paragraph(&format!("[Shared options](#shared-options): {}.", names.join(", ")));
    }
    text + &notes(command)
}

/// The prose that follows the options in `--help`. Examples and other indented lists are left to `--help`.
fn notes(command: &Command) -> String {
    let after = command.get_after_long_help().or(command.get_after_help()).map(ToString::to_string);
    let after = after.unwrap_or_default();
    after.split("\n\n").filter(|note| !note.contains("\n  ") && !note.is_empty()).map(paragraph).collect()
}

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let rows: String = arguments.map(row).collect();
    format!("\n| argument | meaning |\n| --- | --- |\n{rows}")
}

fn row(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help()).unwrap().to_string();
    let mut meaning = sentences(&help);
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let values: Vec<String> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        if !values.is_empty() {
            meaning += &format!(" Values: {}.", values.join(", "));
        }
        if let Some(default) = arg.get_default_values().iter().find(|default| !default.is_empty()) {
            meaning += &format!(" Default: `{}`.", default.display());
        }
    }
    if let Some(variable) = arg.get_env() {
        meaning += &format!(" Environment: `{}`.", variable.display());
    }
    let short = arg.get_short().map(|letter| format!("`-{letter}`, ")).unwrap_or_default();
    format!("| {short}`{}` | {} |\n", arg.to_string().replace('|', "\\|"), meaning.replace('|', "\\|"))
}

/// Joins the paragraphs of a help text. clap drops the full stop of a summary.
fn sentences(help: &str) -> String {
    let paragraphs: Vec<String> = help.split("\n\n").map(|text| format!("{}.", text.trim_end_matches('.'))).collect();
    paragraphs.join(" ").replace('\n', " ")
}

fn paragraph(text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < LINE_CHARS_MAX => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    format!("\n{}\n", lines.join("\n"))
}
