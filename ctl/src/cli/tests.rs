//! What is accepted, what contradicts itself, and that every verb has an example.

use clap::Command;
use clap::error::ErrorKind;

use super::{GROUPS, command};

fn parse(line: &str) -> Result<(), String> {
    let words = std::iter::once("bankctl").chain(line.split_whitespace());
    super::parse(words).map(drop).map_err(|error| {
        assert_eq!(error.exit_code(), 2, "{line}");
        error.to_string()
    })
}

#[test]
fn the_command_line_is_consistent() {
    command().debug_assert();
}

#[test]
fn every_verb_has_an_example() {
    for verb in command().get_subcommands().filter(|verb| !["dev", "help"].contains(&verb.get_name())) {
        let help = verb.clone().render_long_help().to_string();
        assert!(help.contains("Example"), "{}: {help}", verb.get_name());
        assert!(verb.get_about().is_some(), "{}", verb.get_name());
    }
}

#[test]
fn the_help_has_every_command_in_its_group_and_fits_a_terminal() {
    let help = command().term_width(80).render_help().to_string();
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/bankctl.md"));
    let page = page.expect("the page of the commands");
    let (mut groups, mut section) = (GROUPS.iter().peekable(), "");
    for verb in command().get_subcommands() {
        let name = verb.get_name();
        if let Some((title, _)) = groups.next_if(|(_, first)| *first == name) {
            assert!(help.contains(&format!("\n\n{title}:\n  {name} ")), "{title}: {help}");
            let (_, rest) = page.split_once(&format!("\n## {title}\n")).expect(title);
            section = rest.split("\n## ").next().unwrap_or_default();
        }
        assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}: {help}");
        assert!(section.contains(&format!("`{name}")), "the page has {name} elsewhere");
    }
    assert_eq!(groups.next(), None, "a group that begins with no command");
    assert!(help.lines().all(|line| line.chars().count() <= 80), "{help}");
}

#[test]
fn a_balance_is_of_one_kind() {
    for line in ["balance a --at 3", "balance a --proof", "balance a --at 3 --proof --checkpoint c"] {
        parse(line).expect(line);
    }
    for line in ["balance a --local --at 3", "balance a --local --proof", "balance a --at -1", "balance a --at x"] {
        parse(line).expect_err(line);
    }
    parse("balance a --checkpoint c").expect_err("a checkpoint belongs to a proof");
}

#[test]
fn files_and_heights_are_where_they_belong() {
    for line in [
        "keys --out k",
        "checkpoint --min-height 4",
        "receipt -1 --request-out f",
        "verify-receipt - --keys k --request r",
        "verify-consistency a b --keys k",
        "consistency a",
        "consistency a b --keys k",
        "show x",
        "history a --from 1 --to 2 --limit 3",
        "statement a --from 1 --to 2",
        "verify --checkpoint c --keys k",
        "verify --data-dir d --checkpoint c",
        "verify --export - --keys k",
        "import f --config c",
        "diff a b",
        "witness --state s --keys k --every 1m --out o --name n",
        "witness --state s --print-key",
    ] {
        parse(line).expect(line);
    }
    for line in [
        "verify-receipt",
        "verify-consistency a",
        "consistency",
        "show",
        "history a --limit 0",
        "history",
        "statement",
        "verify --export e --data-dir d",
        "import f",
        "import --config c",
        "diff a",
        "witness --keys k",
        "witness --state s --every 0s",
    ] {
        parse(line).expect_err(line);
    }
}

#[test]
fn a_measurement_has_bounds() {
    for line in [
        "bench",
        "bench --mode batch --clients 10000 --batch 100000 --accounts 10000000 --seconds 86400 --skew hot --yes",
        "bench --mode single --clients 1 --batch 1 --accounts 2 --seconds 1 --skew zipf --rate 1000000",
        "bench --mode read --rate 0.01 --skew uniform",
        "--socket a --socket b bench",
        "bench --socket a --socket b",
    ] {
        parse(line).expect(line);
    }
    for (flag, values) in [
        ("--clients", ["0", "10001", "-1", "x"]),
        ("--batch", ["0", "100001", "1.5", ""]),
        ("--accounts", ["1", "10000001", "-2", "4294967298"]),
        ("--seconds", ["0", "86401", "1s", "-1"]),
        ("--rate", ["0", "1000001", "nan", "inf"]),
        ("--skew", ["cold", "", "0", "HOT "]),
        ("--mode", ["write", "", "all", "single,read"]),
    ] {
        for value in values {
            let error = super::parse(["bankctl", "bench", flag, value]).expect_err(value);
            assert_eq!(error.exit_code(), 2, "{flag} {value}");
            assert!(error.to_string().contains(flag), "{error}");
        }
    }
}

/// What `bankctl` says of a word that means nothing, in the place of each argument of this verb and those below it.
fn answers_to_nonsense(path: &[String], verb: &Command) -> Vec<String> {
    let mut answers = Vec::new();
    for argument in verb.get_arguments().filter(|argument| argument.get_action().takes_values()) {
        let mut words: Vec<String> = [&["bankctl".to_owned()], path].concat();
        match (argument.get_long(), argument.get_index()) {
            (Some(long), _) => words.push(format!("--{long}=?!")),
            (None, Some(index)) => words.extend((1..index).map(|_| "1".to_owned()).chain(["?!".to_owned()])),
            (None, None) => continue,
        }
        if let Err(error) = command().try_get_matches_from(&words)
            && matches!(error.kind(), ErrorKind::ValueValidation | ErrorKind::InvalidValue)
        {
            answers.push(error.to_string());
        }
    }
    for below in verb.get_subcommands().filter(|verb| verb.get_name() != "help") {
        answers.extend(answers_to_nonsense(&[path, &[below.get_name().to_owned()]].concat(), below));
    }
    answers
}

#[test]
fn a_refused_value_is_told_what_is_expected() {
    let mut all = command();
    all.build();
    let answers = answers_to_nonsense(&[], &all);
    // Heights, durations, numbers and choices.
    assert!(answers.len() > 25, "{}", answers.len());
    for answer in answers {
        let told = ["expected", "such as", "use a date", "possible values"].iter().any(|word| answer.contains(word));
        assert!(told, "{answer}");
        assert!(!["invalid digit", "invalid float", "parse"].iter().any(|word| answer.contains(word)), "{answer}");
    }
}

#[test]
fn wherever_a_height_is_taken_a_date_a_time_and_a_span_are_too() {
    for when in ["7", "2026-12-01", "2026-11-30T18:00", "-7d"] {
        for line in
            ["history a --from", "statement a --to", "balance a --at", "accounts --at", "blocks --from", "find --to"]
        {
            parse(&format!("{line} {when}")).expect(when);
        }
        parse(&format!("export --format hledger --from {when}")).expect(when);
    }
    let answer = parse("block +1").expect_err("a block has a height");
    assert!(answer.contains("expected a block height such as 120"), "{answer}");
}

#[test]
fn whatever_moves_money_takes_a_memo() {
    for line in ["credit a 1", "debit a 1", "transfer a b 1", "post p", "post p --amount 1", "reverse r", "refund r 1"]
    {
        parse(&format!("{line} --memo rent --date 2026-11-30")).expect(line);
        parse(line).expect(line);
    }
    parse("transfer a b 1 --pending 1h --four-eyes --memo rent").expect("a pending one");
    parse("transfer --batch f --memo rent").expect_err("the rows have memos");
    parse("transfer --batch f").expect("no memo is given");
}
