//! `bankctl shell`: the verbs at a prompt, with history and completion; a script or a program may write to it as well.
//!
//! A command is sent before the one before it is answered, where neither can change what the other is told. Answers are
//! printed in the order of the commands.

mod completion;
mod input;

use std::collections::VecDeque;
use std::panic::resume_unwind;

use raftbank_api::FailKind;
use raftbank_client::account;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use self::input::Input;
use crate::args::Format;
use crate::cli::{self, Args, Verb};
use crate::context::{Context, SOON};
use crate::failure::Failure;
use crate::files;
use crate::output::{Out, Printed, bounded, held, line, note, reader_has_gone, visible_lines};

const HELP: &str = "\
use ACCOUNT       select the account for query, credit N and debit N
query [ACCOUNT]   show its balance
credit N          deposit; add a description with --memo TEXT
debit N           withdraw
exit              quit (or Ctrl-D)
bankctl's own commands also work: open, balance, accounts, transfer, post, void, pending, linked, put, get, show, history,
statement, find, transaction, refund, freeze, unfreeze, period, receipt, status, block, blocks, verify, partition, link

Commands are pipelined: you can enter the next before the previous one completes. Results are printed in order.
- payments (transfer, credit, debit) run concurrently, unless one pays into an account that another draws on
- queries (balance, query, accounts, get) run concurrently, but wait for all earlier payments
- any other command waits for all earlier commands";

/// Most commands that wait for an answer. Then no line is read until there is one.
const ASKED_MAX: usize = 32;

/// Runs until the input ends. A failed command does not end the shell.
pub async fn run(context: &mut Context) -> Result<(), Failure> {
    let mut teller = Teller { account: None, asked: VecDeque::new(), has_begun: false, input: Input::open()? };
    files::keep_stdin();
    if teller.input.is_typed() {
        note("raftbank shell; type help for commands, exit to quit");
    }
    // One object for each command, or a program could not tell where an answer ends.
    if context.out.is_json() {
        context.out.format = Format::Json;
    }
    let ended = loop {
        match teller.next(context).await {
            // Nobody hears any more what became of a payment.
            _ if reader_has_gone() => break Ok(()),
            Some(Ok(text)) if teller.obey(context, &text).await => {}
            Some(Err(failure)) if failure.kind == FailKind::Usage => teller.refuse("", context.out, failure),
            Some(Err(failure)) => break Err(failure),
            _ => break Ok(()),
        }
    };
    teller.settle(context, |_| true).await;
    ended
}

struct Teller {
    account: Option<String>,
    /// Commands that are not answered, in their order.
    asked: VecDeque<Asked>,
    /// The last of them was typed just now.
    has_begun: bool,
    input: Input,
}

/// A command that is under way.
struct Asked {
    /// As it was typed.
    text: String,
    action: Action,
    /// Ends with what the command prints.
    task: JoinHandle<Vec<Printed>>,
    /// Something else was typed before its answer, which therefore names it.
    is_named: bool,
}

/// What a command does that need not wait for all others.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    /// Nothing is asked of the bank.
    Remark,
    Question,
    /// `None` is `world`, which may have any balance.
    Payment {
        from: Option<String>,
        to: Option<String>,
    },
}

impl Action {
    /// `None`: it has to wait.
    fn of(verb: &Verb) -> Option<Self> {
        let payment = |from: &str, to: &str| {
            let [from, to] = [from, to].map(|name| (name != "world").then(|| name.to_owned()));
            Self::Payment { from, to }
        };
        match verb {
            Verb::Transfer(args) => args.parties().map(|(from, to)| payment(from, to)),
            Verb::Credit(args) => Some(payment("world", &args.account)),
            Verb::Debit(args) => Some(payment(&args.account, "world")),
            Verb::Balance(args) => args.is_of_now().then_some(Self::Question),
            Verb::Accounts(_) | Verb::Get(_) => Some(Self::Question),
            _ => None,
        }
    }

    /// Whichever comes first, both are told the same.
    fn is_free_of(&self, other: &Self) -> bool {
        let feeds = |to: &Option<String>, from: &Option<String>| to.is_some() && to == from;
        match (self, other) {
            (Self::Remark, _) | (_, Self::Remark) | (Self::Question, Self::Question) => true,
            (Self::Payment { from, to }, Self::Payment { from: others_from, to: others_to }) => {
                !feeds(to, others_from) && !feeds(others_to, from)
            }
            _ => false,
        }
    }
}

impl Teller {
    /// The next line; `None` at the end of the input. Answers are printed meanwhile.
    async fn next(&mut self, context: &Context) -> Option<Result<String, Failure>> {
        while self.asked.len() >= ASKED_MAX {
            self.hear(context).await;
        }
        // Whoever types sees most answers before the next prompt.
        let has_begun = std::mem::take(&mut self.has_begun);
        if has_begun && self.input.is_typed() && timeout(SOON, self.hear_all(context)).await.is_err() {
            let limit = context.node.timeout().as_secs();
            note(&format!("no response yet; the result will appear within {limit} s. You can keep typing"));
        }
        let prompt = self.account.as_ref().map_or_else(|| "bank> ".to_owned(), |account| format!("{account}> "));
        loop {
            tokio::select! {
                biased;
                printed = answer(&mut self.asked) => self.show(printed, context).await,
                text = self.input.next(&prompt) => return text,
            }
        }
    }

    async fn hear_all(&mut self, context: &Context) {
        while !self.asked.is_empty() {
            let printed = answer(&mut self.asked).await;
            self.show(printed, context).await;
        }
    }

    /// Waits for the next answer, and prints it.
    async fn hear(&mut self, context: &Context) {
        let printed = context.answer(answer(&mut self.asked)).await;
        self.show(printed, context).await;
    }

    /// Prints the next answer.
    async fn show(&mut self, mut printed: Vec<Printed>, context: &Context) {
        let Some(asked) = self.asked.pop_front() else { return };
        if asked.is_named && !context.out.is_json() {
            let id = printed.iter().find_map(|printed| match printed {
                Printed::Id(id) => Some(format!(" (id: {id})")),
                _ => None,
            });
            let name = format!("{}{}:", visible_lines(&bounded(asked.text.trim())), id.unwrap_or_default());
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
        self.input.show(printed).await;
    }

    /// Waits until no command is under way of which this holds.
    async fn settle(&mut self, context: &Context, holds: impl Fn(&Action) -> bool) {
        while self.asked.iter().any(|asked| holds(&asked.action)) {
            self.hear(context).await;
        }
    }

    /// Begins a command. What it prints is shown in its turn.
    fn begin(&mut self, text: &str, action: Action, work: impl Future<Output = ()> + Send + 'static) {
        self.has_begun = true;
        let is_named = !self.asked.is_empty();
        self.asked.iter_mut().for_each(|asked| asked.is_named = true);
        self.asked.push_back(Asked { text: text.to_owned(), action, task: tokio::spawn(held(work)), is_named });
    }

    /// Says in its turn what is wrong with a line.
    fn refuse(&mut self, text: &str, out: Out, failure: Failure) {
        self.begin(text, Action::Remark, async move { out.failure(&failure) });
    }

    /// Does what one line says; `false` to leave.
    async fn obey(&mut self, context: &Context, text: &str) -> bool {
        let out = context.out;
        let Args { options, verb } = match self.read(text) {
            Ok(Said::Nothing) => return true,
            Ok(Said::Leave) => return false,
            Ok(Said::Help) => {
                self.begin(text, Action::Remark, async { line(HELP) });
                return true;
            }
            Ok(Said::Command(args)) => *args,
            Err(Wrong::Usage(failure)) => {
                self.refuse(text, out, failure);
                return true;
            }
            Err(Wrong::Words(error)) => {
                self.begin(text, Action::Remark, async move {
                    match out.is_json() && error.use_stderr() {
                        true => out.failure(&Failure::misused(&error)),
                        false => note(bounded(&error.to_string()).trim_end()),
                    }
                });
                return true;
            }
        };
        let mut context = context.overridden_by(options);
        let Some(action) = Action::of(&verb) else {
            self.settle(&context, |_| true).await;
            if let Err(failure) = cli::dispatch(&mut context, verb).await {
                out.failure(&failure);
            }
            return true;
        };
        self.settle(&context, |before| !action.is_free_of(before)).await;
        self.begin(text, action, async move {
            if let Err(failure) = cli::dispatch(&mut context, verb).await {
                out.failure(&failure);
            }
        });
        true
    }

    /// Reads a line.
    fn read(&mut self, text: &str) -> Result<Said, Wrong> {
        let usage = |message: String| Err(Wrong::Usage(Failure::usage("usage", message)));
        let words = match split(text) {
            Ok(words) => words,
            Err(problem) => return usage(problem),
        };
        let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words[..] {
            [] => return Ok(Said::Nothing),
            ["exit" | "quit"] => return Ok(Said::Leave),
            ["help"] => return Ok(Said::Help),
            ["use", name] => {
                self.account = Some(account(name).map_err(|error| Wrong::Usage(error.into()))?.to_string());
                return Ok(Said::Nothing);
            }
            // An account and an amount, or the amount alone, before any flag.
            ["query"]
            | ["credit" | "debit", _]
            | ["credit" | "debit", _, "--memo" | "--id" | "--date" | "--meta" | "--dry-run", ..] => {
                let Some(account) = &self.account else {
                    return usage("no account selected; select one with: use ACCOUNT".to_owned());
                };
                words.insert(1, account);
            }
            _ => {}
        }
        if words[0] == "query" {
            words[0] = "balance";
        }
        if cli::command().find_subcommand(words[0]).is_none() {
            return usage(format!("Invalid command {:?}; help lists the commands", words[0]));
        }
        let args = cli::parse(std::iter::once("bankctl").chain(words)).map_err(Wrong::Words)?;
        match args.verb {
            Verb::Shell | Verb::Dev { .. } | Verb::Bench(_) | Verb::Demo(_) => {
                usage("this command is not available in the shell".to_owned())
            }
            _ => Ok(Said::Command(Box::new(args))),
        }
    }
}

/// What a line says.
enum Said {
    Nothing,
    Leave,
    Help,
    Command(Box<Args>),
}

/// Why a line says nothing that can be done.
enum Wrong {
    Usage(Failure),
    /// The words after a verb are wrong, or ask for its help.
    Words(clap::Error),
}

/// What the first of these commands prints, once it has ended; never, if there is none.
async fn answer(asked: &mut VecDeque<Asked>) -> Vec<Printed> {
    match asked.front_mut() {
        Some(asked) => (&mut asked.task).await.unwrap_or_else(|error| resume_unwind(error.into_panic())),
        None => std::future::pending().await,
    }
}

/// Words between spaces; quotes keep spaces in a word. Or a JSON array of words, which may have anything in them.
///
/// Deliberately not POSIX rules: existing scripts rely on `\` and `#` being ordinary characters, as in `--memo #17`.
pub fn split(text: &str) -> Result<Vec<String>, String> {
    if text.trim_start().starts_with('[') {
        return serde_json::from_str(text)
            .map_err(|_| "a line that starts with [ must be a JSON array of strings".to_owned());
    }
    let (mut words, mut word, mut quote, mut started) = (Vec::new(), String::new(), None, false);
    for c in text.chars() {
        match quote {
            Some(end) if c == end => quote = None,
            Some(_) => word.push(c),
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
    use super::{Action, split};
    use crate::cli;

    fn action(line: &str) -> Option<Action> {
        let words = std::iter::once("bankctl").chain(line.split_whitespace());
        Action::of(&cli::parse(words).expect(line).verb)
    }

    #[test]
    fn only_what_changes_nothing_for_the_other_is_sent_before_an_answer() {
        let free = |first, second| {
            let (first, second) = (action(first).expect(first), action(second).expect(second));
            assert_eq!(first.is_free_of(&second), second.is_free_of(&first));
            second.is_free_of(&first)
        };
        assert!(free("transfer a b 1", "transfer a b 1") && free("transfer a b 1", "transfer c b 1"));
        assert!(free("credit a 1", "credit a 1") && free("debit a 1", "credit b 1") && free("balance a", "accounts"));
        assert!(!free("credit a 1", "debit a 1"), "the cash comes first");
        assert!(!free("transfer a b 1", "transfer b c 1") && !free("transfer a b 1", "balance c"));
        for line in ["open a", "transfer --batch f", "balance a --at 1", "status", "partition heal", "put k v"] {
            assert_eq!(action(line), None, "{line}");
        }
    }

    #[test]
    fn words_and_quotes() {
        assert_eq!(
            split("transfer a b 1 --memo 'two words'"),
            Ok(["transfer", "a", "b", "1", "--memo", "two words"].map(str::to_owned).to_vec())
        );
        assert_eq!(split("  put k \"\" "), Ok(["put", "k", ""].map(str::to_owned).to_vec()));
        assert_eq!(split(r#"#17 a\b "c\""#), Ok(["#17", r"a\b", r"c\"].map(str::to_owned).to_vec()));
        assert_eq!(split(""), Ok(Vec::new()));
        assert!(split("put k 'open").is_err());
    }
}
