//! The simple writes: `open`, `overdraft`, `annotate`, `close`, `deposit`, `withdraw` and `put`.

use std::path::Path;

use clap::Args;
use raftbank_client::bodies::{Amount, NewStep};
use raftbank_client::{Form, account, money};
use raftbank_ledger::{Account, Operation, VALUE_BYTES_MAX};
use raftbank_os::file::read_prefix_from;

use crate::args::{AssetArg, DateArg, DryRunArg, IdArg, MemoArg, MetaArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::submit::{send, send_step};

/// `open`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl open alice
  bankctl open kim --asset USD
  bankctl open fees --overdraft unlimited      # a house account
The same command reopens a closed account.")]
pub struct OpenArgs {
    /// Account name: 1–64 characters from a-z A-Z 0-9 . _ : -
    #[arg(allow_hyphen_values = true)]
    account: String,
    /// The account's asset, which cannot be changed later. Required only if the ledger has several.
    #[arg(long, value_name = "CODE")]
    asset: Option<String>,
    /// Overdraft limit: an amount, or `unlimited`. Default: 0.
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    overdraft: Option<String>,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn open(context: &mut Context, args: OpenArgs) -> Result<(), Failure> {
    let step = NewStep::Open { account: args.account, asset: args.asset, overdraft: args.overdraft.map(Amount::Typed) };
    send_step(context, args.write, DateArg::default(), step, Form::Single).await
}

/// `overdraft`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Lowering the limit does not change the balance. An account that is over its limit can only receive money.

Examples:
  bankctl overdraft shop 500
  bankctl overdraft shop 0")]
pub struct OverdraftArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    /// The new overdraft limit: an amount, 0 or `unlimited`.
    #[arg(allow_hyphen_values = true)]
    amount: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn overdraft(context: &mut Context, args: OverdraftArgs) -> Result<(), Failure> {
    let account = account(&args.account)?;
    let asset = context.node.asset_of(&account, None).await?;
    let overdraft = money::overdraft(&args.amount, asset)?;
    if let Some(doubt) = Amount::Typed(args.amount).doubt(asset) {
        context.node.refuse_unless_recorded(args.write.id.given()?.as_ref(), doubt).await?;
    }
    send(context, args.write, DateArg::default(), Operation::Overdraft { account, asset, overdraft }).await
}

/// `annotate`.
#[derive(Clone, Debug, Args)]
#[command(
    mut_arg("meta", |meta| meta.required(true).help("The metadata to set, such as kyc=passed. Repeat the flag for more keys")),
    after_help = "\
The given keys are set, an empty value removes its key, and other keys stay. An account has at most 16 pairs.

Example:
  bankctl annotate alice --meta kyc=passed --meta review="
)]
pub struct AnnotateArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn annotate(context: &mut Context, args: AnnotateArgs) -> Result<(), Failure> {
    send(context, args.write, DateArg::default(), Operation::Annotate { account: account(&args.account)? }).await
}

/// `close`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The account must have a zero balance and no open holds from or to it. Its history is kept, and `open` reopens it.

Example:
  bankctl close alice")]
pub struct CloseArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn close(context: &mut Context, args: CloseArgs) -> Result<(), Failure> {
    let operation = Operation::Close { account: account(&args.account)? };
    send(context, args.write, DateArg::default(), operation).await
}

/// `deposit` and `withdraw`.
#[derive(Clone, Debug, Args)]
pub struct CashArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    pub account: String,
    /// The amount, such as 100 or 12.50.
    #[arg(allow_hyphen_values = true)]
    amount: String,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn deposit(context: &mut Context, args: CashArgs) -> Result<(), Failure> {
    cash(context, args, Form::Deposit, "to take money out, use: withdraw").await
}

pub async fn withdraw(context: &mut Context, args: CashArgs) -> Result<(), Failure> {
    cash(context, args, Form::Withdrawal, "to put money in, use: deposit").await
}

/// For a negative amount, the hint suggests the opposite command.
async fn cash(context: &mut Context, args: CashArgs, form: Form, opposite: &str) -> Result<(), Failure> {
    let account = account(&args.account)?;
    if let Some(meant) = args.amount.strip_prefix('-').filter(|meant| money::check(meant).is_ok()) {
        let message = format!("an amount must be positive; {} is negative", args.amount);
        return Err(Failure::usage("bad_amount", message).hint(format!("{opposite} {account} {meant}")));
    }
    let (from, to) =
        if form == Form::Deposit { (Account::WORLD, account.as_str()) } else { (account.as_str(), Account::WORLD) };
    let step = NewStep::transfer(from, to, Amount::Typed(args.amount), args.asset.asset, args.memo.memo);
    send_step(context, args.write, args.date, step, form).await
}

/// `put`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Examples:\n  bankctl put motd hello\n  bankctl put logo - < logo.png")]
pub struct PutArgs {
    /// The key, 1–256 bytes.
    #[arg(allow_hyphen_values = true)]
    key: String,
    /// The value, up to 64 KiB (`-`: standard input).
    #[arg(allow_hyphen_values = true)]
    value: String,
    #[command(flatten)]
    id: IdArg,
    #[command(flatten)]
    dry_run: DryRunArg,
}

pub async fn put(context: &mut Context, args: PutArgs) -> Result<(), Failure> {
    let mut value = args.value.into_bytes();
    if value == b"-" {
        // Read one byte past the limit, to detect an oversized value.
        let read = read_prefix_from(&mut files::open(Path::new("-"))?, VALUE_BYTES_MAX as u64 + 1);
        value = read.map_err(|error| Failure::internal(format!("cannot read standard input: {error}")))?;
    }
    let write = WriteArgs { id: args.id, meta: MetaArg::default(), dry_run: args.dry_run };
    send(context, write, DateArg::default(), Operation::Put { key: args.key.into_bytes(), value }).await
}
