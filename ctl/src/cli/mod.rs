//! The list of all commands, grouped as in `--help`. Each command's arguments and examples are in its own file.

mod help;
mod parse;
pub mod two_ledgers;

use clap::{Command, CommandFactory, Parser, Subcommand};
use raftbank_api::codes;

pub use self::help::GROUPS;
pub use self::parse::{advice, parse};
use crate::commands::accounts::{
    balance, controls, draw, get, linked, refund, time_zone, totals, transaction, transfer, writes,
};
use crate::commands::cluster::{
    asset, backup, debug, deployment, diff, doctor, import, lead, member, queue, restore, status, upgrade, verify,
    watch,
};
use crate::commands::development::{bench, demo, dev};
use crate::commands::history::{blocks, export, find, show, statement, turnover};
use crate::commands::proofs::{checkpoint, consistency, keys, receipt, verify_consistency, verify_receipt, witness};
use crate::commands::{accounts, faults, history, holds};
use crate::context::{Context, Options};
use crate::failure::Failure;

const EXAMPLES: &str = "\
Examples:
  bankctl transfer alice bob 40 --memo rent --id rent-2026-11
  bankctl transfer --batch payments.csv --id-prefix 2026-11
  bankctl status --json
  bankctl transfer --help           help for one command

Exit codes:
  0 success          2 usage error    6 corruption detected
  1 internal error   3 refused by the ledger
  4 not executed: this attempt had no effect and never will
  5 outcome unknown: retry the write with the same --id until it exits with
    code 0 or 3";

/// Command-line client for raftbank, a replicated double-entry ledger.
#[derive(Clone, Debug, Parser)]
#[command(name = "bankctl", version, before_help = help::FIRST_STEPS, after_help = EXAMPLES, arg_required_else_help = true)]
pub struct Args {
    #[command(flatten)]
    pub options: Options,
    #[command(subcommand)]
    pub command: BankCommand,
    /// See [`two_ledgers::is_write`].
    #[arg(skip)]
    pub is_write: bool,
}

/// The commands. The first doc line is the summary in `--help`: at most 58 characters, to fit 80 columns.
#[derive(Clone, Debug, Subcommand)]
pub enum BankCommand {
    /// Open an account
    Open(writes::OpenArgs),
    /// Deposit money from `world` into an account
    #[command(
        visible_alias = "credit",
        after_help = "Examples:\n  bankctl deposit alice 100\n  bankctl deposit alice 100 --memo \"first deposit\""
    )]
    Deposit(writes::CashArgs),
    /// Withdraw money from an account to `world`
    #[command(
        visible_alias = "debit",
        after_help = "Examples:\n  bankctl withdraw alice 100\n  bankctl withdraw alice 100 --memo \"at the counter\""
    )]
    Withdraw(writes::CashArgs),
    /// Transfer money between accounts, singly or from a file
    Transfer(transfer::TransferArgs),
    /// Pay from several accounts in order
    Draw(draw::DrawArgs),
    /// Move the available balances of accounts to another account
    #[command(after_help = "\
A sweep does not touch funds that are on hold, and never uses an overdraft. If nothing is available, the sweep \
succeeds and moves nothing.

Example:
  bankctl sweep tenant:7 revenue --id sweep-2026-11:7    # a retry prints the recorded amount")]
    Sweep(draw::SweepArgs),
    /// Execute several transfers atomically
    Linked(linked::LinkedArgs),
    /// Execute transfers, holds, captures and refunds atomically
    Transaction(transaction::TransactionArgs),
    /// Refund a payment in full or in part
    #[command(visible_alias = "reverse")]
    Refund(refund::RefundArgs),
    /// Show an account's balance and the amount on hold
    Balance(balance::BalanceArgs),
    /// List all accounts (the trial balance; it sums to 0)
    Accounts(accounts::list::AccountsArgs),
    /// Sum the positive and negative balances under a prefix
    Totals(totals::TotalsArgs),
    /// Set an account's overdraft limit
    Overdraft(writes::OverdraftArgs),
    /// Change an account's metadata
    Annotate(writes::AnnotateArgs),
    /// Close an account, keeping its history
    Close(writes::CloseArgs),
    /// Stop money from leaving an account
    #[command(
        after_help = "The account can still receive money, and its holds can be voided.\n\nExample:\n  bankctl freeze seller --meta case=4711"
    )]
    Freeze(controls::FreezeArgs),
    /// Lift an account's freeze
    #[command(after_help = "Example:\n  bankctl unfreeze seller")]
    Unfreeze(controls::FreezeArgs),
    /// Show, close or reopen the accounting period
    Period(controls::PeriodArgs),
    /// Show or set the ledger's time zone
    TimeZone(time_zone::TimeZoneArgs),
    /// Set a key in the key-value store
    Put(writes::PutArgs),
    /// Read a key, or list keys
    Get(get::GetArgs),
    /// Start an interactive shell with history and completion
    ///
    /// Scripts can also write commands to it, one per line, with `#` comments. Commands are pipelined and results are
    /// printed in order. A command that may depend on an earlier one waits for it; type `help` in the shell for the
    /// rules. A failed command does not end the shell, but a script gets the worst exit code of its commands.
    #[command(after_help = "Example:\n  bankctl shell\n  > use alice\n  > deposit 10\n  > transfer bob 5\n  > balance")]
    Shell,

    /// Place a hold: reserve funds now, capture them later
    Hold(transfer::HoldArgs),
    /// List the open holds
    #[command(visible_alias = "pending")]
    Holds(holds::list::HoldsArgs),
    /// Capture a hold in full or in part
    #[command(visible_alias = "post")]
    Capture(holds::writes::CaptureArgs),
    /// Raise, lower or extend a hold
    Adjust(holds::writes::AdjustArgs),
    /// Void a hold, releasing its funds
    Void(holds::writes::VoidArgs),

    /// Show a request, its outcome and its position in the chain
    Show(show::ShowArgs),
    /// List the requests that involve an account
    History(history::account::HistoryArgs),
    /// Print an account statement
    Statement(statement::StatementArgs),
    /// Sum money in and out by account, day, month or counterpart
    Turnover(turnover::TurnoverArgs),
    /// Search payments by memo, account, amount or metadata
    #[command(visible_alias = "search")]
    Find(find::FindArgs),
    /// Export the chain, or payments for accounting software
    Export(export::ExportArgs),
    /// Show a block
    Block(blocks::BlockArgs),
    /// List blocks
    Blocks(blocks::BlocksArgs),

    /// Show whether the cluster works, and each member's state
    Status(status::StatusArgs),
    /// Set up a cluster, or a machine as one of its members
    Cluster(deployment::ClusterArgs),
    /// List, add, remove or replace cluster members
    Member(member::MemberArgs),
    /// List or add assets
    Asset(asset::AssetArgs),
    /// Transfer leadership to another node
    Lead(lead::LeadArgs),
    /// Show versions and the feature level; finalize an upgrade
    Upgrade(upgrade::UpgradeArgs),
    /// List a node's queued and in-flight requests
    #[command(after_help = "Example:\n  bankctl queue")]
    Queue,
    /// Stream new blocks, balance changes and leader changes
    #[command(after_help = "Example:\n  bankctl watch")]
    Watch,
    /// Diagnose this installation and suggest fixes
    Doctor(doctor::DoctorArgs),
    /// Collect diagnostics for a bug report
    #[command(after_help = "Example:\n  bankctl debug bundle")]
    Debug {
        #[command(subcommand)]
        action: debug::DebugAction,
    },
    /// Verify the ledger by re-executing every block
    Verify(verify::VerifyArgs),
    /// Find the block and account where two nodes diverge
    Diff(diff::DiffArgs),
    /// Back up the ledger incrementally, or verify a backup
    Backup(backup::BackupArgs),
    /// Create a node's data directory from a backup
    Restore(restore::RestoreArgs),
    /// Create a node's data directory from a full export
    Import(import::ImportArgs),

    /// Print the members' public keys, needed to verify proofs
    Keys(keys::KeysArgs),
    /// Print the latest checkpoint signed by a quorum
    Checkpoint(checkpoint::CheckpointArgs),
    /// Record the totals under a prefix in the chain
    Attest(totals::AttestArgs),
    /// Print a proof that a request is in the chain
    Receipt(receipt::ReceiptArgs),
    /// Verify a receipt, balance proof or checkpoint offline
    VerifyReceipt(verify_receipt::VerifyReceiptArgs),
    /// Print a proof that the chain extends an older checkpoint
    Consistency(consistency::ConsistencyArgs),
    /// Verify a consistency proof offline
    VerifyConsistency(verify_consistency::VerifyConsistencyArgs),
    /// Cosign checkpoints; fail if history was rewritten
    Witness(witness::WitnessArgs),

    /// Create, show or heal a network partition
    Partition(faults::PartitionArgs),
    /// Cut links between nodes, or delay or drop messages
    Link(faults::LinkArgs),

    /// Run a local development cluster (no root needed)
    Dev {
        #[command(subcommand)]
        action: dev::DevAction,
    },
    /// Demonstrate a partition and a leader failover
    Demo(demo::DemoArgs),
    /// Benchmark a running cluster (writes to its ledger)
    Bench(bench::BenchArgs),
    /// Print bankctl's version
    #[command(after_help = "`bankctl upgrade` shows the versions of the nodes.\n\nExample:\n  bankctl version")]
    Version,
}

/// Returns the clap command with all its options, as manual pages and completions need it.
pub fn command() -> Command {
    Args::command()
}

/// Runs one command. A failure mentions any injected faults that may have caused it.
pub async fn dispatch(context: &mut Context, command: BankCommand) -> Result<(), Failure> {
    // These examine one particular node, so a healthier node is no substitute.
    if matches!(
        command,
        BankCommand::Doctor(_) | BankCommand::Debug { .. } | BankCommand::Verify(_) | BankCommand::Queue
    ) {
        context.node = context.node.regardless_of_leader();
    }
    let is_about_installation =
        matches!(command, BankCommand::Cluster(_) | BankCommand::Restore(_) | BankCommand::Import(_));
    let Err(mut failure) = run(context, command).await else { return Ok(()) };
    if [codes::UNREACHABLE, codes::NOT_CONFIGURED].contains(&failure.code.as_str()) && context.has_found_no_cluster() {
        failure.message += "; there is no development cluster in ./raftbank-dev either";
        let is_installed = failure.code == codes::UNREACHABLE && crate::local::host::etc().exists();
        let at = if is_installed { failure.next.len() } else { 0 };
        failure
            .next
            .insert(at, "if bankctl dev up is running, change to the directory where you started it".to_owned());
    }
    let mut failure = faults::explain(context, failure).await;
    if !is_about_installation {
        crate::dev_advice::adapt_failure(&mut failure, context).await;
    }
    Err(failure)
}

async fn run(context: &mut Context, command: BankCommand) -> Result<(), Failure> {
    match command {
        BankCommand::Open(args) => writes::open(context, args).await,
        BankCommand::Deposit(args) => writes::deposit(context, args).await,
        BankCommand::Withdraw(args) => writes::withdraw(context, args).await,
        BankCommand::Transfer(args) => transfer::run(context, args).await,
        BankCommand::Draw(args) => draw::draw(context, args).await,
        BankCommand::Sweep(args) => draw::sweep(context, args).await,
        BankCommand::Linked(args) => linked::run(context, args).await,
        BankCommand::Refund(args) => refund::run(context, args).await,
        BankCommand::Overdraft(args) => writes::overdraft(context, args).await,
        BankCommand::Annotate(args) => writes::annotate(context, args).await,
        BankCommand::Close(args) => writes::close(context, args).await,
        BankCommand::Transaction(args) => transaction::run(context, args).await,
        BankCommand::Freeze(args) => controls::freeze(context, args).await,
        BankCommand::Unfreeze(args) => controls::unfreeze(context, args).await,
        BankCommand::TimeZone(args) => time_zone::run(context, args).await,
        BankCommand::Period(args) => controls::period(context, args).await,
        BankCommand::Asset(args) => asset::run(context, args).await,
        BankCommand::Find(args) => find::run(context, args).await,
        BankCommand::Balance(args) => balance::run(context, args).await,
        BankCommand::Accounts(args) => accounts::list::run(context, args).await,
        BankCommand::Totals(args) => totals::totals(context, args).await,
        BankCommand::Attest(args) => totals::attest(context, args).await,
        BankCommand::Put(args) => writes::put(context, args).await,
        BankCommand::Get(args) => get::run(context, args).await,
        // The shell runs the other commands, so `run` in lib.rs starts it.
        BankCommand::Shell => unreachable!("the shell is not dispatched"),
        BankCommand::Hold(args) => transfer::run(context, args.into()).await,
        BankCommand::Holds(args) => holds::list::run(context, args).await,
        BankCommand::Capture(args) => holds::writes::capture(context, args).await,
        BankCommand::Adjust(args) => holds::writes::adjust(context, args).await,
        BankCommand::Void(args) => holds::writes::void(context, args).await,
        BankCommand::Show(args) => show::run(context, args).await,
        BankCommand::History(args) => history::account::run(context, args).await,
        BankCommand::Turnover(args) => turnover::run(context, args).await,
        BankCommand::Statement(args) => statement::run(context, args).await,
        BankCommand::Block(args) => blocks::block(context, args).await,
        BankCommand::Blocks(args) => blocks::blocks(context, args).await,
        BankCommand::Export(args) => export::run(context, args).await,
        BankCommand::Status(args) => status::run(context, args).await,
        BankCommand::Cluster(args) => deployment::run(context, args).await,
        BankCommand::Member(args) => member::run(context, args).await,
        BankCommand::Lead(args) => lead::run(context, args).await,
        BankCommand::Upgrade(args) => upgrade::run(context, args).await,
        BankCommand::Queue => queue::run(context).await,
        BankCommand::Watch => watch::run(context).await,
        BankCommand::Doctor(args) => doctor::run(context, args).await,
        BankCommand::Debug { action } => debug::run(context, action).await,
        BankCommand::Verify(args) => verify::run(context, args).await,
        BankCommand::Diff(args) => diff::run(context, args).await,
        BankCommand::Backup(args) => backup::run(context, args).await,
        BankCommand::Restore(args) => restore::run(context, args),
        BankCommand::Import(args) => import::run(context, args),
        BankCommand::Keys(args) => keys::run(context, args).await,
        BankCommand::Checkpoint(args) => checkpoint::run(context, args).await,
        BankCommand::Receipt(args) => receipt::run(context, args).await,
        BankCommand::VerifyReceipt(args) => verify_receipt::run(context, args),
        BankCommand::Consistency(args) => consistency::run(context, args).await,
        BankCommand::VerifyConsistency(args) => verify_consistency::run(context, args),
        BankCommand::Witness(args) => witness::run(context, args).await,
        BankCommand::Partition(args) => faults::partition(context, args).await,
        BankCommand::Link(args) => faults::link(context, args).await,
        BankCommand::Dev { action } => dev::run(context, action).await,
        BankCommand::Demo(args) => demo::run(context, args).await,
        BankCommand::Bench(args) => bench::run(context, args).await,
        BankCommand::Version => {
            let version = env!("CARGO_PKG_VERSION");
            context.out.result(serde_json::json!({ "version": version }), || format!("bankctl {version}"));
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests;
