//! The command line: the list of all commands, in the groups in which `--help` shows them. Each has its arguments and
//! examples in a file of its own.

use clap::builder::StyledStr;
use clap::{Command, CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::context::{Context, Options};
use crate::failure::Failure;
use crate::verbs::{
    accounts, asset, balance, bench, blocks, checkpoint, consistency, debug, demo, dev, diff, doctor, export, faults,
    find, get, history, import, keys, lead, linked, member, pending, queue, receipt, reverse, show, statement, status,
    transfer, upgrade, verify, verify_consistency, verify_receipt, watch, witness, writes,
};

const EXAMPLES: &str = "\
Examples:
  bankctl dev up                    a whole bank on this machine, until Ctrl-C
  bankctl open alice
  bankctl credit alice 100
  bankctl transfer alice bob 40 --memo rent
  bankctl balance bob
  bankctl transfer --batch payments.csv --id-prefix 2026-11
  bankctl -o json status
  bankctl transfer --help           what one command can do

Exit codes:
  0 done             2 wrong usage    6 corruption found
  1 internal error   3 the bank refused
  4 not executed: this attempt did nothing and never will
  5 outcome unknown: send the same write again with the same --id, until it
    ends with 0 or 3";

/// Talk to a raftbank: move money, read balances and blocks, verify the books.
#[derive(Clone, Debug, Parser)]
#[command(name = "bankctl", version, after_help = EXAMPLES, arg_required_else_help = true)]
pub struct Args {
    #[command(flatten)]
    pub options: Options,
    #[command(subcommand)]
    pub verb: Verb,
}

/// Where a group of commands begins in `--help`: its title, and its first command. It ends where the next begins.
pub const GROUPS: [(&str, &str); 7] = [
    ("Every day", "open"),
    ("Money that waits", "pending"),
    ("Looking back", "show"),
    ("The bank itself", "status"),
    ("Answers that anyone can check", "keys"),
    ("Faults for a drill", "partition"),
    ("Trying things out", "dev"),
];

/// What to do. The first line of each is what `--help` says of it: at most 58 characters, to fit 80 columns.
#[derive(Clone, Debug, Subcommand)]
pub enum Verb {
    /// Open an account
    Open(writes::OpenArgs),
    /// Pay cash in, from `world` to an account
    #[command(
        after_help = "Examples:\n  bankctl credit alice 100\n  bankctl credit alice 100 --memo \"first deposit\""
    )]
    Credit(writes::CashArgs),
    /// Pay cash out, from an account to `world`
    #[command(after_help = "Examples:\n  bankctl debit alice 100\n  bankctl debit alice 100 --memo \"at the counter\"")]
    Debit(writes::CashArgs),
    /// Move money between accounts: one transfer, or a file
    Transfer(transfer::TransferArgs),
    /// Do several transfers together: all of them, or none
    Linked(linked::LinkedArgs),
    /// Give money back along a payment, all of it or a part
    #[command(visible_alias = "refund")]
    Reverse(reverse::ReverseArgs),
    /// Show what an account has, and how much of it is held
    Balance(balance::BalanceArgs),
    /// Show all accounts; the sum is always 0
    Accounts(accounts::AccountsArgs),
    /// Change how far below 0 an account may go
    Overdraft(writes::OverdraftArgs),
    /// Close an account; its history stays
    Close(writes::CloseArgs),
    /// Set a key of the key-value store
    Put(writes::PutArgs),
    /// Show the value of a key, or list keys
    Get(get::GetArgs),
    /// Talk to the bank at a prompt, with history and completion
    ///
    /// A program can write commands to it as well, one a line. The next command can be given before the last one is
    /// answered; answers come in the order of the commands. What may depend on an answer waits for it: `help` in the shell
    /// says how.
    #[command(after_help = "Example:\n  bankctl shell\n  > use alice\n  > credit 10\n  > query")]
    Shell,

    /// List the money that is held by pending transfers
    Pending(pending::PendingArgs),
    /// Move the money of a pending transfer, all of it or less
    Post(writes::PostArgs),
    /// Free the money of a pending transfer
    Void(writes::VoidArgs),

    /// Show a request, with its outcome and its place
    Show(show::ShowArgs),
    /// List all requests that name an account
    History(history::HistoryArgs),
    /// Print what an account had, what came and went, and is left
    Statement(statement::StatementArgs),
    /// Search payments by memo, account, amount or day
    Find(find::FindArgs),
    /// Print payments for accounting programs, or the chain
    Export(export::ExportArgs),
    /// Show a block
    Block(blocks::BlockArgs),
    /// List blocks
    Blocks(blocks::BlocksArgs),

    /// Show a node, and the others as it sees them
    #[command(after_help = "Example:\n  bankctl -o json status")]
    Status,
    /// Show the members; add, remove or replace one
    Member(member::MemberArgs),
    /// Show what the bank counts; add an asset
    Asset(asset::AssetArgs),
    /// Hand the leadership to another node
    Lead(lead::LeadArgs),
    /// Show versions and the feature level; finalize an upgrade
    Upgrade(upgrade::UpgradeArgs),
    /// Show the requests that wait or are in flight at a node
    #[command(after_help = "Example:\n  bankctl queue")]
    Queue,
    /// Show blocks, balances and leaders as they change
    #[command(after_help = "Example:\n  bankctl watch")]
    Watch,
    /// Check this installation: what is wrong, and what helps
    Doctor(doctor::DoctorArgs),
    /// Collect what a bug report needs
    #[command(after_help = "Example:\n  bankctl debug bundle")]
    Debug {
        #[command(subcommand)]
        action: debug::DebugAction,
    },
    /// Execute every block again, and compare everything
    Verify(verify::VerifyArgs),
    /// Say in which block and which account two nodes differ
    Diff(diff::DiffArgs),
    /// Make a node's data folder from a complete export
    Import(import::ImportArgs),

    /// Print the members' public keys, which all checks need
    Keys(keys::KeysArgs),
    /// Print the newest head of the chain that a majority signed
    Checkpoint(checkpoint::CheckpointArgs),
    /// Print the proof that a request is in the chain
    Receipt(receipt::ReceiptArgs),
    /// Check a receipt, a balance or a checkpoint, with no server
    VerifyReceipt(verify_receipt::VerifyReceiptArgs),
    /// Print the proof that the chain still begins as it did
    Consistency(consistency::ConsistencyArgs),
    /// Check such a proof, with no server
    VerifyConsistency(verify_consistency::VerifyConsistencyArgs),
    /// Sign what extends all before; fail if history was changed
    Witness(witness::WitnessArgs),

    /// Keep nodes from reaching each other, and heal that
    Partition(faults::PartitionArgs),
    /// Cut, delay or lose what nodes say to each other
    Link(faults::LinkArgs),

    /// Run a whole bank on this machine, without root
    Dev {
        #[command(subcommand)]
        action: dev::DevAction,
    },
    /// See a partition and a killed leader, on a bank of its own
    Demo(demo::DemoArgs),
    /// Measure how fast a running bank is; writes to it
    Bench(bench::BenchArgs),
}

/// The command line with its groups.
pub fn command() -> Command {
    let command = Args::command();
    let (header, literal) = (*command.get_styles().get_header(), *command.get_styles().get_literal());
    let width = command.get_subcommands().map(|verb| verb.get_name().len()).max().unwrap_or(0);
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for verb in command.get_subcommands() {
        let name = verb.get_name();
        if let Some((title, _)) = GROUPS.iter().find(|(_, first)| *first == name) {
            template += &format!("\n{header}{title}:{header:#}\n");
        }
        let about = verb.get_about().map(ToString::to_string).unwrap_or_default();
        template += &format!("  {literal}{name:<width$}{literal:#}  {about}\n");
    }
    template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(StyledStr::from(template))
}

/// Reads a command line, whose first word is the program.
pub fn parse(words: impl IntoIterator<Item = impl Into<std::ffi::OsString> + Clone>) -> Result<Args, clap::Error> {
    let mut matches = command().try_get_matches_from(words)?;
    Args::from_arg_matches_mut(&mut matches)
}

/// Runs one command. A failure names faults that were ordered and may be the reason.
pub async fn dispatch(context: &mut Context, verb: Verb) -> Result<(), Failure> {
    match run(context, verb).await {
        Err(failure) => Err(faults::explain(&context.relay, failure).await),
        done => done,
    }
}

async fn run(context: &mut Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::Open(args) => writes::open(context, args).await,
        Verb::Credit(args) => writes::credit(context, args).await,
        Verb::Debit(args) => writes::debit(context, args).await,
        Verb::Transfer(args) => transfer::run(context, args).await,
        Verb::Linked(args) => linked::run(context, args).await,
        Verb::Reverse(args) => reverse::run(context, args).await,
        Verb::Overdraft(args) => writes::overdraft(context, args).await,
        Verb::Close(args) => writes::close(context, args).await,
        Verb::Asset(args) => asset::run(context, args).await,
        Verb::Find(args) => find::run(context, args).await,
        Verb::Balance(args) => balance::run(context, args).await,
        Verb::Accounts(args) => accounts::run(context, args).await,
        Verb::Put(args) => writes::put(context, args).await,
        Verb::Get(args) => get::run(context, args).await,
        // It stands above all others, which it runs.
        Verb::Shell => unreachable!("the shell is no command of its own"),
        Verb::Pending(args) => pending::run(context, args).await,
        Verb::Post(args) => writes::post(context, args).await,
        Verb::Void(args) => writes::void(context, args).await,
        Verb::Show(args) => show::run(context, args).await,
        Verb::History(args) => history::run(context, args).await,
        Verb::Statement(args) => statement::run(context, args).await,
        Verb::Block(args) => blocks::block(context, args).await,
        Verb::Blocks(args) => blocks::blocks(context, args).await,
        Verb::Export(args) => export::run(context, args).await,
        Verb::Status => status::run(context).await,
        Verb::Member(args) => member::run(context, args).await,
        Verb::Lead(args) => lead::run(context, args).await,
        Verb::Upgrade(args) => upgrade::run(context, args).await,
        Verb::Queue => queue::run(context).await,
        Verb::Watch => watch::run(context).await,
        Verb::Doctor(args) => doctor::run(context, args).await,
        Verb::Debug { action } => debug::run(context, action).await,
        Verb::Verify(args) => verify::run(context, args).await,
        Verb::Diff(args) => diff::run(context, args).await,
        Verb::Import(args) => import::run(context, args),
        Verb::Keys(args) => keys::run(context, args).await,
        Verb::Checkpoint(args) => checkpoint::run(context, args).await,
        Verb::Receipt(args) => receipt::run(context, args).await,
        Verb::VerifyReceipt(args) => verify_receipt::run(context, args),
        Verb::Consistency(args) => consistency::run(context, args).await,
        Verb::VerifyConsistency(args) => verify_consistency::run(context, args),
        Verb::Witness(args) => witness::run(context, args).await,
        Verb::Partition(args) => faults::partition(context, args).await,
        Verb::Link(args) => faults::link(context, args).await,
        Verb::Dev { action } => dev::run(context, action).await,
        Verb::Demo(args) => demo::run(context, args).await,
        Verb::Bench(args) => bench::run(context, args).await,
    }
}

#[cfg(test)]
mod tests;
