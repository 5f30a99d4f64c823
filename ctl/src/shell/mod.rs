//! `bankctl shell`: an interactive prompt with history and completion, which scripts and programs can also write to.
//!
//! Commands are pipelined if neither can affect the other's result. Results are printed in command order.

mod completion;
mod input;

use std::collections::VecDeque;
use std::panic::resume_unwind;

use clap::error::ErrorKind;
use raftbank_api::FailKind;
use raftbank_client::account;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use self::input::Input;
use crate::cli::{self, Args, BankCommand};
use crate::context::{Context, SPINNER_DELAY};
use crate::failure::Failure;
use crate::files;
use crate::output::screen;
use crate::output::{
    Format, Out, Printed, bounded, bytes, capture, escaped_note, line, note, reader_has_gone, visible_lines,
};

const HELP: &str = "\
use ACCOUNT       select the account for balance, transfer, deposit and withdraw
balance           (also: query) show its balance
transfer TO N     pay another account
deposit N         (also: credit N); add a description with --memo TEXT
withdraw N        (also: debit N)
exit              quit (or Ctrl-D)
# TEXT            a comment, also after a command
bankctl's own commands also work: open, annotate, balance, accounts, transfer, draw, sweep, hold, holds, capture,
adjust, void, linked, put, get, show, history, statement, search, transaction, refund, freeze, unfreeze, period,
receipt, status, block, blocks, verify, partition, link

Commands are pipelined: you can enter the next before the previous one completes. Results are printed in order.
- payments (transfer, hold, deposit, withdraw) run concurrently, unless one pays into an account that another draws on
- queries (balance, query, accounts, get) run concurrently, but wait for all earlier payments
- any other command waits for all earlier commands";

/// The most commands in flight. At the limit, no further line is read.
const IN_FLIGHT_MAX: usize = 32;

/// The kinds of failure, the worst first. After the first three, a payment may have committed unseen.
const WORST_FIRST: [FailKind; 6] = [
    FailKind::Corruption,
    FailKind::Internal,
    FailKind::Unknown,
    FailKind::NotExecuted,
    FailKind::Refused,
    FailKind::Usage,
];

/// Runs until the input ends. A failed command does not end the shell, but a script gets the worst failure's exit code.
pub async fn run(context: &mut Context) -> Result<(), Failure> {
    let input = Input::open()?;
    let mut shell = Shell { account: None, in_flight: VecDeque::new(), just_started: false, worst: None, input };
    files::reserve_stdin();
    if shell.input.is_interactive() {
        note("raftbank shell; type help for commands, exit to quit");
    }
    // JSON Lines become one object per command, so that a program can tell where a response ends.
    if context.out.is_json() {
        context.out.format = Format::Json;
    }
    let ended = loop {
        match shell.next(context).await {
            // Stop once standard output is closed: the outcomes of further payments would be lost.
            Some(_) if reader_has_gone() => {
                note("error: standard output is closed, so the remaining commands were not executed");
                shell.record(Some(FailKind::NotExecuted));
                break Ok(());
            }
            Some(Ok(text)) => {
                let goes_on = shell.execute(context, &text).await;
                if !goes_on {
                    break Ok(());
                }
            }
            Some(Err(failure)) if failure.kind == FailKind::Usage => shell.reject("", context.out, failure),
            Some(Err(failure)) => break Err(failure),
            None => break Ok(()),
        }
    };
    shell.wait_for(context, |_| true).await;
    ended?;
    match shell.worst {
        // A person has seen each error.
        Some(kind) if !shell.input.is_interactive() => Err(Failure::printed(kind)),
        _ => Ok(()),
    }
}

struct Shell {
    account: Option<String>,
    /// The commands in flight, in order.
    in_flight: VecDeque<InFlight>,
    /// The last of them was entered just now.
    just_started: bool,
    /// The worst failure so far.
    worst: Option<FailKind>,
    input: Input,
}

/// The kind of a command's failure, if it has failed, and its output.
type Finished = (Option<FailKind>, Vec<Printed>);

/// A command in flight.
struct InFlight {
    /// The line as entered.
    text: String,
    effect: CommandEffect,
    task: JoinHandle<Finished>,
    /// Other commands were in flight too, so its output is labelled with its text.
    is_labelled: bool,
}

/// The effect of a command that can be pipelined.
#[derive(Clone, Debug, PartialEq, Eq)]
enum CommandEffect {
    /// Prints locally, without a request.
    Local,
    Query,
    /// `None` is `world`, which may have any balance.
    Payment {
        from: Option<String>,
        to: Option<String>,
    },
}

impl CommandEffect {
    /// Returns `None` if the command must wait for all earlier ones.
    fn of(command: &BankCommand) -> Option<Self> {
        let payment = |from: &str, to: &str| {
            let [from, to] = [from, to].map(|name| (name != "world").then(|| name.to_owned()));
            Self::Payment { from, to }
        };
        match command {
            BankCommand::Transfer(args) => args.parties().map(|(from, to)| payment(from, to)),
            BankCommand::Hold(args) => Some(payment(&args.from, &args.to)),
            BankCommand::Deposit(args) => Some(payment("world", &args.account)),
            BankCommand::Withdraw(args) => Some(payment(&args.account, "world")),
            BankCommand::Balance(args) => args.is_current().then_some(Self::Query),
            BankCommand::Accounts(_) | BankCommand::Get(_) => Some(Self::Query),
            _ => None,
        }
    }

    /// Whether both commands may be in flight together. A payment waits only for one that it could depend on: one that
    /// funds its payer, or spends from its payee. Payments from the same account do overlap, so that a script can pay
    /// out quickly. If the funds do not cover them all, the ledger refuses whichever arrives last.
    fn may_overlap(&self, other: &Self) -> bool {
        let feeds = |to: &Option<String>, from: &Option<String>| to.is_some() && to == from;
        match (self, other) {
            (Self::Local, _) | (_, Self::Local) | (Self::Query, Self::Query) => true,
            (Self::Payment { from, to }, Self::Payment { from: others_from, to: others_to }) => {
                !feeds(to, others_from) && !feeds(others_to, from)
            }
            _ => false,
        }
    }
}

impl Shell {
    /// Returns the next line, or `None` at the end of the input. Prints results while it waits.
    async fn next(&mut self, context: &Context) -> Option<Result<String, Failure>> {
        while self.in_flight.len() >= IN_FLIGHT_MAX {
            self.print_next(context).await;
        }
        // On a terminal, wait briefly so that most results appear before the next prompt.
        let just_started = std::mem::take(&mut self.just_started);
        if just_started && self.input.is_interactive() && timeout(SPINNER_DELAY, self.print_all(context)).await.is_err()
        {
            let limit = context.node.timeout().as_secs();
            note(&format!("no response yet; the result will appear within {limit} s. You can keep typing"));
        }
        let prompt = self.account.as_ref().map_or_else(|| "bank> ".to_owned(), |account| format!("{account}> "));
        loop {
            tokio::select! {
                biased;
                finished = oldest_output(&mut self.in_flight) => self.show(finished, context),
                text = self.input.next(&prompt) => return text,
            }
        }
    }

    async fn print_all(&mut self, context: &Context) {
        while !self.in_flight.is_empty() {
            let finished = oldest_output(&mut self.in_flight).await;
            self.show(finished, context);
        }
    }

    /// Waits for the oldest command, and prints its result.
    async fn print_next(&mut self, context: &Context) {
        let finished = context.with_spinner(oldest_output(&mut self.in_flight)).await;
        self.show(finished, context);
    }

    /// Prints the oldest command's output, and removes it.
    fn show(&mut self, (failed, mut printed): Finished, context: &Context) {
        self.record(failed);
        let Some(command) = self.in_flight.pop_front() else { return };
        if command.is_labelled && !context.out.is_json() {
            let id = printed.iter().find_map(|printed| match printed {
                Printed::Id(id) => Some(format!(" (id: {id})")),
                _ => None,
            });
            let name = format!("{}{}:", visible_lines(&bounded(command.text.trim())), id.unwrap_or_default());
            printed.insert(0, Printed::Note(name));
        }
        // A value may end without a line break.
        let last = printed.iter().rev().find_map(|printed| match printed {
            Printed::Data(data) => data.last(),
            _ => None,
        });
        if last.is_some_and(|last| *last != b'\n') {
            printed.push(Printed::Data(b"\n".to_vec()));
        }
        screen::print_above(|| {
            for printed in printed {
                match printed {
                    Printed::Data(data) => bytes(&data),
                    Printed::Note(text) => escaped_note(&text),
                    Printed::Id(_) => {}
                }
            }
        });
    }

    fn record(&mut self, failed: Option<FailKind>) {
        self.worst = WORST_FIRST.into_iter().find(|kind| [self.worst, failed].contains(&Some(*kind)));
    }

    /// Waits until no command in flight matches the predicate.
    async fn wait_for(&mut self, context: &Context, predicate: impl Fn(&CommandEffect) -> bool) {
        while self.in_flight.iter().any(|command| predicate(&command.effect)) {
            self.print_next(context).await;
        }
    }

    /// Starts a command. Its output is buffered, and printed in order.
    fn begin(
        &mut self,
        text: &str,
        effect: CommandEffect,
        work: impl Future<Output = Option<FailKind>> + Send + 'static,
    ) {
        self.just_started = true;
        let is_labelled = !self.in_flight.is_empty();
        for command in &mut self.in_flight {
            command.is_labelled = true;
        }
        self.in_flight.push_back(InFlight {
            text: text.to_owned(),
            effect,
            task: tokio::spawn(capture(work)),
            is_labelled,
        });
    }

    /// Reports an invalid line, in order with the other results.
    fn reject(&mut self, text: &str, out: Out, failure: Failure) {
        self.begin(text, CommandEffect::Local, async move { report(out, Err(failure)) });
    }

    /// Executes one line. Returns false to exit.
    async fn execute(&mut self, context: &Context, text: &str) -> bool {
        let out = context.out;
        let Args { options, command, .. } = match self.read(text) {
            Ok(ParsedLine::Empty) => return true,
            Ok(ParsedLine::Exit) => return false,
            Ok(ParsedLine::Help) => {
                self.begin(text, CommandEffect::Local, async {
                    line(HELP);
                    None
                });
                return true;
            }
            Ok(ParsedLine::Command(args)) => *args,
            Err(LineError::Usage(failure)) => {
                self.reject(text, out, failure);
                return true;
            }
            Err(LineError::Arguments(error)) => {
                self.begin(text, CommandEffect::Local, async move {
                    if out.is_json() && error.use_stderr() {
                        out.failure(&Failure::from_clap(&error));
                    } else {
                        out.usage(&error);
                    }
                    error.use_stderr().then_some(FailKind::Usage)
                });
                return true;
            }
        };
        let mut context = match options.with_node_selected(&context.sockets).await {
            Ok(options) => context.overridden_by(options),
            Err(failure) => {
                self.reject(text, out, failure);
                return true;
            }
        };
        let Some(effect) = CommandEffect::of(&command) else {
            self.wait_for(&context, |_| true).await;
            self.record(report(out, cli::dispatch(&mut context, command).await));
            return true;
        };
        self.wait_for(&context, |before| !effect.may_overlap(before)).await;
        self.begin(text, effect, async move { report(out, cli::dispatch(&mut context, command).await) });
        true
    }

    /// Parses a line.
    fn read(&mut self, text: &str) -> Result<ParsedLine, LineError> {
        let usage = |message: String| Err(LineError::Usage(Failure::usage("usage", message)));
        let words = split(text);
        // After a failed or mistyped `use`, the next payment must not come from the previous account.
        let first_word =
            words.as_ref().map_or(text.split_whitespace().next(), |words| words.first().map(String::as_str));
        if first_word.is_some_and(|word| strsim::osa_distance(&word.to_lowercase(), "use") <= 1) {
            self.account = None;
        }
        let words = match words {
            Ok(words) => words,
            Err(problem) => return usage(problem),
        };
        let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words[..] {
            [] => return Ok(ParsedLine::Empty),
            ["exit" | "quit"] => return Ok(ParsedLine::Exit),
            ["help"] => return Ok(ParsedLine::Help),
            ["use", name] => {
                self.account = Some(account(name).map_err(|error| LineError::Usage(error.into()))?.to_string());
                return Ok(ParsedLine::Empty);
            }
            ["use", ..] => return usage("use needs exactly one account; no account is selected now".to_owned()),
            _ => {}
        }
        if words[0] == "query" {
            words[0] = "balance";
        }
        if cli::command().find_subcommand(words[0]).is_none() {
            let failure = Failure::usage("usage", format!("Invalid command {:?}; help lists the commands", words[0]));
            return Err(LineError::Usage(Failure { next: Vec::from_iter(cli::advice(words[0])), ..failure }));
        }
        let args = self.parse(words)?;
        match args.command {
            BankCommand::Shell
            | BankCommand::Cluster(_)
            | BankCommand::Dev { .. }
            | BankCommand::Bench(_)
            | BankCommand::Demo(_) => usage("this command is not available in the shell".to_owned()),
            _ => Ok(ParsedLine::Command(Box::new(args))),
        }
    }

    /// Parses a command. The selected account fills in if the command is incomplete without it.
    fn parse<'a>(&'a self, mut words: Vec<&'a str>) -> Result<Args, LineError> {
        let takes_account = ["balance", "transfer", "deposit", "credit", "withdraw", "debit"].contains(&words[0]);
        // With its unquoted memo, `withdraw 10 --memo order 17` would otherwise take 17 from an account named 10.
        let is_option = |word: &str| ["--memo", "--id", "--date", "--meta", "--dry-run"].contains(&word);
        let omits_account = match words[..] {
            ["deposit" | "credit" | "withdraw" | "debit", _, next, ..] => is_option(next),
            // As in `transfer bob 5 --memo rent`. In a complete transfer, the payee stands where that 5 does.
            ["transfer", _, amount, next, ..] if self.account.is_some() => {
                is_option(next) && amount.chars().all(|c| c.is_ascii_digit() || c == '.')
            }
            _ => false,
        };
        let unselected = || {
            let message = "no account selected; give all arguments first, or select an account with: use ACCOUNT";
            LineError::Usage(Failure::usage("usage", message))
        };
        if omits_account {
            words.insert(1, self.account.as_deref().ok_or_else(unselected)?);
        }
        words.insert(0, "bankctl");
        let error = match cli::parse(&words) {
            Err(error) if takes_account && error.kind() == ErrorKind::MissingRequiredArgument => error,
            parsed => return parsed.map_err(LineError::Arguments),
        };
        words.insert(2, self.account.as_deref().unwrap_or("ACCOUNT"));
        match (cli::parse(&words), &self.account) {
            (completed, Some(_)) => completed.map_err(LineError::Arguments),
            (Ok(_), None) => Err(unselected()),
            (Err(_), None) => Err(LineError::Arguments(error)),
        }
    }
}

/// A parsed line.
enum ParsedLine {
    Empty,
    Exit,
    Help,
    Command(Box<Args>),
}

/// The reason why a line cannot be executed.
enum LineError {
    Usage(Failure),
    /// The arguments are invalid, or ask for help.
    Arguments(clap::Error),
}

/// Prints a command's failure, and returns its kind.
fn report(out: Out, result: Result<(), Failure>) -> Option<FailKind> {
    let failure = result.err()?;
    out.failure(&failure);
    Some(failure.kind)
}

/// Waits for the output of the oldest command. Never resolves if there is none.
async fn oldest_output(in_flight: &mut VecDeque<InFlight>) -> Finished {
    match in_flight.front_mut() {
        Some(command) => (&mut command.task).await.unwrap_or_else(|error| resume_unwind(error.into_panic())),
        None => std::future::pending().await,
    }
}

/// Splits a line at whitespace outside quotes, or parses it as a JSON array of arbitrary words.
///
/// These are not POSIX rules. `\` is an ordinary character, and after a command, `#` begins a comment only if a space
/// follows it, so that `--memo #17` works.
pub fn split(text: &str) -> Result<Vec<String>, String> {
    if text.trim_start().starts_with('[') {
        return serde_json::from_str(text)
            .map_err(|_| "a line that starts with [ must be a JSON array of strings".to_owned());
    }
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut started = false;
    for (at, c) in text.char_indices() {
        let is_between_words = !started && word.is_empty();
        match quote {
            Some(end) if c == end => quote = None,
            Some(_) => word.push(c),
            None if c == '#' && is_between_words && (words.is_empty() || text[at..].starts_with("# ")) => break,
            None if c == '"' || c == '\'' => {
                quote = Some(c);
                started = true;
            }
            None if c.is_whitespace() => {
                if started || !word.is_empty() {
                    words.push(std::mem::take(&mut word));
                    started = false;
                }
            }
            None => word.push(c),
        }
    }
    if quote.is_some() {
        return Err("unterminated quote".to_owned());
    }
    if started || !word.is_empty() {
        words.push(word);
    }
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::{CommandEffect, split};
    use crate::cli;

    fn effect(line: &str) -> Option<CommandEffect> {
        let words = std::iter::once("bankctl").chain(line.split_whitespace());
        CommandEffect::of(&cli::parse(words).expect(line).command)
    }

    #[test]
    fn only_independent_commands_are_pipelined() {
        let overlap = |first, second| {
            let first = effect(first).expect(first);
            let second = effect(second).expect(second);
            assert_eq!(first.may_overlap(&second), second.may_overlap(&first));
            second.may_overlap(&first)
        };
        assert!(overlap("transfer a b 1", "transfer a b 1"));
        assert!(overlap("transfer a b 1", "transfer c b 1"));
        assert!(overlap("credit a 1", "credit a 1"));
        assert!(overlap("debit a 1", "credit b 1"));
        assert!(overlap("balance a", "accounts"));
        assert!(!overlap("credit a 1", "debit a 1"), "the deposit must come first");
        assert!(!overlap("deposit a 1", "hold a b 1"));
        assert!(!overlap("hold a b 1", "balance a"));
        assert!(!overlap("transfer a b 1", "transfer b c 1"));
        assert!(!overlap("transfer a b 1", "balance c"));
        for line in ["open a", "transfer --batch f", "balance a --at 1", "status", "partition heal", "put k v"] {
            assert_eq!(effect(line), None, "{line}");
        }
        // Each would change the result of a payment from `a` by overtaking it.
        for line in ["transfer a b 1 --force", "draw a,b c 1", "sweep a c", "adjust h 1", "capture h"] {
            assert_eq!(effect(line), None, "{line}");
        }
    }

    #[test]
    fn splits_words_and_quotes() {
        assert_eq!(
            split("transfer a b 1 --memo 'two words'"),
            Ok(["transfer", "a", "b", "1", "--memo", "two words"].map(str::to_owned).to_vec())
        );
        assert_eq!(split("  put k \"\" "), Ok(["put", "k", ""].map(str::to_owned).to_vec()));
        assert_eq!(split(r#"a\b #17 "c\""#), Ok([r"a\b", "#17", r"c\"].map(str::to_owned).to_vec()));
        for nothing in ["", "#", "  #it's a comment", "#!/usr/bin/bankctl shell"] {
            assert_eq!(split(nothing), Ok(Vec::new()));
        }
        assert_eq!(split("put a# '# b' # c's"), Ok(["put", "a#", "# b"].map(str::to_owned).to_vec()));
        assert!(split("put k 'open").is_err());
    }
}
