//! `post`, `adjust` and `void`: the writes that use a hold. `hold` and `transfer --pending` create one.

use clap::Args;
use raftbank_client::{money, request_id};
use raftbank_ledger::{Money, Operation, RequestId, Step};

use super::submit::{send, send_step};
use crate::args::{AssetArg, DateArg, MemoArg, WriteArgs, hold_timeout};
use crate::context::Context;
use crate::failure::Failure;
use crate::typed::check_amount;

/// `post`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl post hold-7
  bankctl post hold-7 --amount 25 --memo \"room 12\"    # releases the rest
  bankctl post hold-7 --amount 25 --partial           # keeps the rest held")]
pub struct PostArgs {
    /// The id of the hold.
    #[arg(value_name = "PENDING-ID", allow_hyphen_values = true)]
    pending: String,
    /// The amount to post. Default: all that is still held.
    #[arg(long, allow_hyphen_values = true)]
    amount: Option<String>,
    /// Keep the rest held, for further posts.
    #[arg(long, requires = "amount")]
    partial: bool,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn post(context: &mut Context, args: PostArgs) -> Result<(), Failure> {
    let pending = request_id(&args.pending)?;
    let (amount, memo) = (read_amount(context, &pending, args.amount.as_deref(), &args.asset).await?, args.memo.memo);
    match amount.filter(|_| args.partial) {
        Some(amount) => {
            send_step(context, args.write, args.date, Step::PartialPost { hold: pending, amount, memo }).await
        }
        None => send(context, args.write, args.date, Operation::Post { pending, amount, memo }).await,
    }
}

/// `adjust`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
A four-eyes hold, and a hold on a frozen account, can only be lowered or shortened. To release all of a hold, void it.

Examples:
  bankctl adjust hold-7 150                  # hold 150 from now on
  bankctl adjust hold-7 --pending 3d         # expire three days from now")]
pub struct AdjustArgs {
    /// The id of the hold.
    #[arg(value_name = "PENDING-ID", allow_hyphen_values = true)]
    hold: String,
    /// The amount to hold from now on, besides what was already posted. Default: unchanged.
    #[arg(required_unless_present = "pending", allow_hyphen_values = true)]
    amount: Option<String>,
    /// Let the hold expire this long from now: 1ms to 366d. Default: unchanged.
    #[arg(long, visible_alias = "expires-in", value_name = "DURATION", value_parser = hold_timeout)]
    pending: Option<u64>,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn adjust(context: &mut Context, args: AdjustArgs) -> Result<(), Failure> {
    let hold = request_id(&args.hold)?;
    let amount = read_amount(context, &hold, args.amount.as_deref(), &args.asset).await?;
    send_step(context, args.write, DateArg::default(), Step::Adjust { hold, amount, timeout_ms: args.pending }).await
}

/// `void`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Example:\n  bankctl void hold-7")]
pub struct VoidArgs {
    /// The id of the hold.
    #[arg(value_name = "PENDING-ID", allow_hyphen_values = true)]
    pending: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn void(context: &mut Context, args: VoidArgs) -> Result<(), Failure> {
    let operation = Operation::Void { pending: request_id(&args.pending)? };
    send(context, args.write, DateArg::default(), operation).await
}

/// Reads an amount in the asset of a hold, and checks the asset that the user expects.
async fn read_amount(
    context: &Context,
    hold: &RequestId,
    typed: Option<&str>,
    expected: &AssetArg,
) -> Result<Option<Money>, Failure> {
    let mut amount = None;
    if let Some(typed) = typed {
        check_amount(typed, amount.insert(context.node.amount_held(typed, hold).await?).asset)?;
    }
    if let Some(stated) = &expected.asset {
        money::check_asset(Some(stated), context.node.asset_held(hold).await?)?;
    }
    Ok(amount)
}
