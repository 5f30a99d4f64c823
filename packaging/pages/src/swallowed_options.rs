//! No option of any program is taken for a value. The commands and options come from the parsers' definitions.

use std::ffi::OsString;

use clap::{Arg, ArgMatches, Command, Error};

use super::programs;

/// Calls `visit` with the words that lead to each command, the command as clap completes it, and a program that has
/// only that command. Parsing with all of them would take a minute.
fn each_command(mut visit: impl FnMut(&[&str], &Command, &Command)) {
    fn alone(command: &Command, path: &[&str]) -> Command {
        let arguments = command.get_arguments().map(|arg| {
            // Only the words are tested, not which arguments need or exclude each other.
            let mut plain = Arg::new(arg.get_id().clone()).action(arg.get_action().clone()).global(arg.is_global_set());
            if let Some(long) = arg.get_long() {
                plain = plain.long(leaked(long)).short(arg.get_short());
                plain = plain.aliases(arg.get_all_aliases().into_iter().flatten().map(leaked));
            }
            if arg.get_short().is_some() && arg.get_action().takes_values() {
                plain = plain.value_parser(arg.get_value_parser().clone());
            }
            plain.allow_hyphen_values(arg.is_allow_hyphen_values_set())
        });
        let subcommand = path.first().map(|name| alone(command.find_subcommand(name).expect(name), &path[1..]));
        let version = command.get_version().map(leaked);
        let alone = Command::new(leaked(command.get_name())).args(arguments).subcommands(subcommand);
        version.into_iter().fold(alone, Command::version)
    }
    fn walk(root: &Command, path: &[&str], built: &Command, visit: &mut dyn FnMut(&[&str], &Command, &Command)) {
        visit(path, built, &alone(root, &path[1..]));
        for subcommand in built.get_subcommands().filter(|subcommand| subcommand.get_name() != "help") {
            walk(root, &[path, &[subcommand.get_name()]].concat(), subcommand, visit);
        }
    }
    for (_, program) in programs() {
        let mut built = program.clone();
        built.build();
        walk(&program, &[program.get_name()], &built, &mut visit);
    }
}

/// clap takes only static names.
fn leaked(name: &str) -> &'static str {
    name.to_owned().leak()
}

fn parse(program: &Command, path: &[&str], rest: &[&str]) -> Result<ArgMatches, Error> {
    let words: Vec<_> = path.iter().chain(rest).map(OsString::from).collect();
    let all = raftbank_args::matches(program.clone(), &words, |_, _| false)?;
    Ok(path[1..].iter().fold(all, |mut matches, _| matches.remove_subcommand().expect("the command").1))
}

/// Every way to write an option as one word.
fn spellings(arg: &Arg) -> Vec<String> {
    let longs = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default());
    let mut words: Vec<_> = longs.map(|long| format!("--{long}")).collect();
    let value = arg.get_possible_values().first().map_or("1".to_owned(), |value| value.get_name().to_owned());
    if arg.get_action().takes_values() {
        words.extend(words.clone().iter().map(|word| format!("{word}={value}")));
        words
            .extend(arg.get_short().iter().flat_map(|short| [format!("-{short}{value}"), format!("-{short}={value}")]));
    }
    words.extend(arg.get_short().map(|short| format!("-{short}")));
    words
}

fn raw(matches: &ArgMatches, arg: &Arg) -> Option<String> {
    Some(matches.get_raw(arg.get_id().as_str())?.next()?.to_string_lossy().into_owned())
}

#[test]
fn no_option_is_the_value_of_another() {
    let mut tried = 0;
    each_command(|path, command, program| {
        let options: Vec<_> = command.get_arguments().filter(|arg| !arg.is_positional()).collect();
        let words: Vec<_> = options.iter().flat_map(|arg| spellings(arg)).collect();
        for arg in options.iter().filter(|arg| arg.get_action().takes_values()) {
            let option = format!("--{}", arg.get_long().expect("every option has a long name"));
            // The others take no word with a hyphen anyway.
            let count = if arg.is_allow_hyphen_values_set() { words.len() } else { 1 };
            for word in &words[..count] {
                let error = parse(program, path, &[&option, word]).expect_err(word).to_string();
                let cause = format!("{option} needs a value, but is followed by the option {word}");
                assert!(error.contains(&cause), "{path:?}: {error}");
                assert_eq!(error.contains(&format!("write {option}={word}")), arg.is_allow_hyphen_values_set());
                tried += 1;
            }
            if arg.is_allow_hyphen_values_set() && arg.get_short().is_none() {
                let joined = format!("{option}=--help");
                assert_eq!(raw(&parse(program, path, &[&joined]).expect(&joined), arg).as_deref(), Some("--help"));
                for value in ["-5%", "-old stock", "-o x", "--legal", "--help me", "-7d", "-"] {
                    let matches = parse(program, path, &[&option, value]).expect(value);
                    assert_eq!(raw(&matches, arg).as_deref(), Some(value), "{path:?} {option}");
                }
            }
        }
    });
    assert!(tried > 2_000, "{tried}");
}

#[test]
fn no_option_is_a_positional_argument() {
    let mut tried = 0;
    each_command(|path, command, program| {
        let options = command.get_arguments().filter(|arg| !arg.is_positional());
        let words: Vec<_> = options.flat_map(spellings).collect();
        for (at, arg) in command.get_positionals().enumerate().filter(|(_, arg)| arg.is_allow_hyphen_values_set()) {
            let earlier = vec!["x"; at];
            for word in &words {
                // An option that lacks its value, and a request for help, end in an error.
                let taken = parse(program, path, &[&earlier[..], &[word]].concat()).ok().and_then(|all| raw(&all, arg));
                assert_eq!(taken, None, "{path:?}");
                tried += 1;
            }
            for rest in [&["--", "--help"][..], &["-old"], &["--legal"]] {
                let matches = parse(program, path, &[&earlier[..], rest].concat()).expect("a value");
                assert_eq!(raw(&matches, arg).as_deref(), rest.last().copied(), "{path:?}");
            }
        }
    });
    assert!(tried > 500, "{tried}");
}
