//! Tests of argument parsing and of the help text.

use clap::Command;
use clap::error::ErrorKind;

use super::help::{self, FIRST_STEPS, GROUPS};
use super::{BankCommand, command};

fn parse(line: &str) -> Result<(), String> {
    let words = std::iter::once("bankctl").chain(line.split_whitespace());
    super::parse(words).map(drop).map_err(|error| {
        assert_eq!(error.exit_code(), 2, "{line}");
        error.to_string()
    })
}

#[test]
fn command_definition_is_valid() {
    command().debug_assert();
}

#[test]
fn every_command_has_an_example() {
    for subcommand in command().get_subcommands().filter(|subcommand| !["dev", "help"].contains(&subcommand.get_name()))
    {
        let help = subcommand.clone().render_long_help().to_string();
        assert!(help.contains("Example"), "{}: {help}", subcommand.get_name());
        assert!(subcommand.get_about().is_some(), "{}", subcommand.get_name());
    }
}

#[test]
fn help_groups_every_command_and_fits_80_columns() {
    let help = help::command().term_width(80).render_long_help().to_string();
    let mut groups = GROUPS.iter().peekable();
    for subcommand in command().get_subcommands() {
        let name = subcommand.get_name();
        let names = subcommand.get_name_and_visible_aliases();
        if let Some((title, _)) = groups.next_if(|(_, first)| *first == name) {
            assert!(help.contains(&format!("\n\n{title}:\n  {name} ")), "{title}: {help}");
        }
        assert_eq!(help.matches(&format!("\n  {} ", names.join(", "))).count(), 1, "{name}: {help}");
    }
    assert_eq!(groups.next(), None, "a group starts with an unknown command");
    let (commands, _) = help.split_once("Global options:").expect("the options follow the commands");
    assert!(commands.lines().all(|line| line.chars().count() <= 80), "{help}");
}

#[test]
fn help_begins_with_commands_that_parse() {
    let help = help::command().term_width(80).render_long_help().to_string();
    assert!(help.contains(&format!("<COMMAND>\n\n{FIRST_STEPS}\n\n{}:\n", GROUPS[0].0)), "{help}");
    for line in FIRST_STEPS.lines().skip(1) {
        let (words, _) = line.trim_start_matches("  bankctl ").split_once("  ").expect(line);
        parse(words).expect(line);
    }
}

/// The parsed command as text, with `hold` in the form that is executed.
fn meaning(line: &str) -> String {
    match super::parse(std::iter::once("bankctl").chain(line.split(' '))).expect(line).command {
        BankCommand::Hold(args) => format!("{:?}", BankCommand::Transfer(args.into())),
        command => format!("{command:?}"),
    }
}

#[test]
fn aliases_mean_their_commands() {
    for (alias, command) in [
        ("deposit a 1", "credit a 1"),
        ("withdraw a 1", "debit a 1"),
        ("holds a", "pending a"),
        ("capture h --amount 1", "post h --amount 1"),
        ("adjust h --expires-in 2h", "adjust h --pending 2h"),
        ("search rent", "find rent"),
        ("refund r", "reverse r"),
    ] {
        assert_eq!(meaning(alias), meaning(command));
    }
}

#[test]
fn misspelt_option_creates_nothing_and_selects_no_prefix() {
    for (line, word) in [
        ("open", "--dryrun"),
        ("put", "--x v"),
        ("attest", "--hlep"),
        ("totals", "--all"),
        ("turnover", "--all"),
        ("get --list", "--all"),
    ] {
        let error = parse(&format!("{line} {word}")).expect_err(line);
        assert!(error.contains("unknown option --"), "{error}");
        assert!(error.contains("as in: -- --"), "{error}");
        parse(&format!("{line} -- {word}")).expect(line);
        parse(&format!("{line} {}", &word[1..].replace("-h", "-x"))).expect("one hyphen is as released");
    }
    assert!(parse("open --dryrun").expect_err("a slip").contains("did you mean --dry-run?"));
    assert!(parse("accounts --prefix --all").expect_err("a slip").contains("write --prefix=--all"));
    for line in ["accounts --prefix=--all", "get --x", "balance --x", "transfer --x --y 1", "put k --x", "close --x"] {
        parse(line).expect(line);
    }
    let error = parse("transfer --from alice --to bob --amount 5").expect_err("these are arguments");
    assert!(error.starts_with("error: unknown option --to\n"), "{error}");
}

#[test]
fn amount_has_two_forms_and_only_one_at_a_time() {
    for command in ["capture h", "refund r", "adjust h"] {
        for form in ["3", "--amount 3", "--amount=3"] {
            assert!(meaning(&format!("{command} {form}")).contains("Some(\"3\")"), "{command} {form}");
        }
        parse(&format!("{command} 3 --amount 4")).expect_err(command);
    }
    parse("capture h 3 --partial").expect("a part");
}

#[test]
fn empty_variable_names_no_prefix_and_no_process() {
    for line in ["transfer --batch rows.csv --id-prefix", "dev kill", "dev start"] {
        let with = |value| super::parse(std::iter::once("bankctl").chain(line.split(' ')).chain([value])).map(drop);
        with("n1").expect(line);
        assert_eq!(with("").expect_err(line).exit_code(), 2, "{line}");
    }
}

#[test]
fn unknown_command_leads_nowhere_harmful() {
    for (word, advice) in [
        ("delete", "a ledger deletes nothing"),
        ("token", "raftbank-httpd token"),
        ("send", "use transfer"),
        ("chain", "bankctl blocks"),
        ("logs", "raftbank-dev/logs"),
        ("partition n1/n2,n3", "bankctl partition set n1/n2,n3"),
        ("partition clear", "bankctl partition heal"),
        ("link heal", "bankctl link clear"),
        ("--dir paxos balance", "--socket DIR"),
        ("balance --dir paxos", "--socket DIR"),
        ("tranfser", "did you mean transfer?"),
        ("stat", "did you mean status?"),
        ("deleted", "--help lists the commands"),
        ("debug-it", "--help lists the commands"),
    ] {
        let error = parse(&format!("{word} alice")).expect_err(word);
        assert!(error.contains(advice), "{error}");
        assert!(!error.contains("debit"), "{error}");
    }
}

#[test]
fn json_flag_is_the_json_format() {
    for line in ["--json status", "status --json", "status --json -o json", "find -ojson"] {
        let args = super::parse(std::iter::once("bankctl").chain(line.split(' '))).expect(line);
        assert_eq!(args.options.output, crate::output::Format::Json, "{line}");
    }
    parse("-o csv accounts --json").expect_err("two formats");
}

#[test]
fn turnover_suggests_only_days() {
    let error = parse("turnover a --from 30.11").expect_err("malformed");
    assert!(error.contains("expected a date such as 2026-11-30, today or yesterday"));
    assert!(!error.contains("18:00"));
    for day in ["2026-11-30", "today", "yesterday"] {
        assert!(meaning(&format!("turnover a --from {day}")).contains("in_utc: Day("), "{day}");
    }
}

#[test]
fn hold_is_always_a_pending_transfer() {
    assert_eq!(meaning("hold a b 5"), meaning("transfer a b 5 --pending 7d"));
    let options = "--four-eyes --asset EUR --memo rent --id h --meta k=v --dry-run";
    for flag in ["--expires-in", "--pending"] {
        let transfer = meaning(&format!("transfer a b 5 --pending 1h {options}"));
        assert_eq!(meaning(&format!("hold a b 5 {flag} 1h {options}")), transfer);
    }
    for rest in ["", "5 --force", "5 --date 2026-11-30", "5 --batch f", "5 --expires-in 0s", "5 --expires-in 367d"] {
        parse(&format!("hold a b {rest}")).expect_err(rest);
    }
}

#[test]
fn balance_rejects_conflicting_flags() {
    for line in
        ["balance a --at 3", "balance a --local --at 3", "balance a --proof", "balance a --at 3 --proof --checkpoint c"]
    {
        parse(line).expect(line);
    }
    for line in ["balance a --local --proof", "balance a --at -1", "balance a --at x"] {
        parse(line).expect_err(line);
    }
    parse("balance a --checkpoint c").expect_err("--checkpoint requires --proof");
}

#[test]
fn file_and_height_arguments_are_validated() {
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
fn bench_arguments_are_bounded() {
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

/// Returns the errors for an invalid value in each argument of `parent` and of its subcommands.
fn invalid_value_errors(path: &[String], parent: &Command) -> Vec<String> {
    let mut errors = Vec::new();
    for argument in parent.get_arguments().filter(|argument| argument.get_action().takes_values()) {
        let mut words: Vec<String> = [&["bankctl".to_owned()], path].concat();
        match (argument.get_long(), argument.get_index()) {
            (Some(long), _) => words.push(format!("--{long}=?!")),
            (None, Some(index)) => words.extend((1..index).map(|_| "1".to_owned()).chain(["?!".to_owned()])),
            (None, None) => continue,
        }
        if let Err(error) = command().try_get_matches_from(&words)
            && matches!(error.kind(), ErrorKind::ValueValidation | ErrorKind::InvalidValue)
        {
            errors.push(error.to_string());
        }
    }
    for subcommand in parent.get_subcommands().filter(|subcommand| subcommand.get_name() != "help") {
        errors.extend(invalid_value_errors(&[path, &[subcommand.get_name().to_owned()]].concat(), subcommand));
    }
    errors
}

#[test]
#[ignore = "slow"]
fn invalid_value_error_says_what_is_expected() {
    let mut all = command();
    all.build();
    let errors = invalid_value_errors(&[], &all);
    // Heights, durations, numbers and choices.
    assert!(errors.len() > 25, "{}", errors.len());
    for message in errors {
        let is_explained =
            ["expected", "such as", "use a date", "possible values"].iter().any(|word| message.contains(word));
        assert!(is_explained, "{message}");
        assert!(!["invalid digit", "invalid float", "parse"].iter().any(|word| message.contains(word)), "{message}");
    }
}

#[test]
fn points_in_time_accept_heights_dates_times_and_durations() {
    for when in ["7", "2026-12-01", "2026-11-30T18:00", "-7d"] {
        for line in
            ["history a --from", "statement a --to", "balance a --at", "accounts --at", "blocks --from", "find --to"]
        {
            parse(&format!("{line} {when}")).expect(when);
        }
        parse(&format!("export --format hledger --from {when}")).expect(when);
    }
    let message = parse("block +1").expect_err("a block has a height");
    assert!(message.contains("expected a block height such as 120"), "{message}");
}

#[test]
fn incomplete_steps_are_not_completed_by_a_guess() {
    for line in ["draw a b", "sweep a b 5", "adjust h", "post h --partial", "annotate a"] {
        parse(line).expect_err(line);
    }
    for line in ["adjust h 5", "adjust h --pending 1h", "annotate a --meta k="] {
        parse(line).expect(line);
    }
}

#[test]
fn every_payment_command_accepts_memo_and_date() {
    for line in ["credit a 1", "debit a 1", "transfer a b 1", "post p", "post p --amount 1", "reverse r", "refund r 1"]
    {
        parse(&format!("{line} --memo rent --date 2026-11-30")).expect(line);
        parse(line).expect(line);
    }
    for line in ["draw a,b c 1", "sweep a b", "post p --amount 1 --partial", "transfer a b 1 --force"] {
        parse(&format!("{line} --memo rent --date 2026-11-30")).expect(line);
    }
    parse("transfer a b 1 --pending 1h --four-eyes --memo rent").expect("a hold");
    parse("transfer --batch f --memo rent").expect_err("the rows have memos");
    parse("transfer --batch f").expect("no memo is given");
}
