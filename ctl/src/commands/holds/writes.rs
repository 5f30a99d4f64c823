//! `capture`, `adjust` and `void`: the writes that use a hold. `hold` and `transfer --pending` create one.

use std::time::Duration;

use clap::Args;
use raftbank_client::Form;
use raftbank_client::bodies::NewStep;

use crate::args::{AmountArg, AssetArg, DateArg, MemoArg, WriteArgs, hold_timeout};
use crate::context::Context;
use crate::failure::Failure;
use crate::submit::send_step;

/// `capture`.
#[derive(Clone, Debug, Args)]
#[command(
    mut_arg("amount", |amount| amount.help("The amount to capture. Default: all that is still held")),
    after_help = "\
Examples:
  bankctl capture hold-7
  bankctl capture hold-7 25 --memo \"room 12\"    # releases the rest
  bankctl capture hold-7 25 --partial           # keeps the rest held"
)]
pub struct CaptureArgs {
    /// The id of the hold.
    #[arg(value_name = "HOLD-ID", allow_hyphen_values = true)]
    hold: String,
    #[command(flatten)]
    pub amount: AmountArg,
    /// Keep the rest held, for further captures.
    #[arg(long, requires = "any_amount")]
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

pub async fn capture(context: &mut Context, args: CaptureArgs) -> Result<(), Failure> {
    let amount = args.amount.get();
    let asset = args.asset.asset;
    let memo = args.memo.memo;
    let step = NewStep::Post { hold: args.hold, amount, asset, memo, is_final: Some(!args.partial) };
    send_step(context, args.write, args.date, step, Form::Single).await
}

/// `adjust`.
#[derive(Clone, Debug, Args)]
#[command(
    mut_arg("amount", |amount| amount.help("The amount to hold from now on, not counting earlier captures. Default: unchanged")),
    group = clap::ArgGroup::new("change").args(["amount", "amount_flag", "expires_in"]).multiple(true).required(true),
    after_help = "\
A four-eyes hold, and a hold on a frozen account, can only be lowered or shortened. To release all of a hold, void it.

Examples:
  bankctl adjust hold-7 150                  # hold 150 from now on
  bankctl adjust hold-7 --expires-in 3d      # expire three days from now"
)]
pub struct AdjustArgs {
    /// The id of the hold.
    #[arg(value_name = "HOLD-ID", allow_hyphen_values = true)]
    hold: String,
    #[command(flatten)]
    pub amount: AmountArg,
    /// Let the hold expire this long from now: 1ms to 366d. Default: unchanged.
    #[arg(long, visible_alias = "pending", value_name = "DURATION", value_parser = hold_timeout)]
    expires_in: Option<u64>,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn adjust(context: &mut Context, args: AdjustArgs) -> Result<(), Failure> {
    let amount = args.amount.get();
    let asset = args.asset.asset;
    let step =
        NewStep::Adjust { hold: args.hold, amount, asset, expires_in: args.expires_in.map(Duration::from_millis) };
    send_step(context, args.write, DateArg::default(), step, Form::Single).await
}

/// `void`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "Example:\n  bankctl void hold-7")]
pub struct VoidArgs {
    /// The id of the hold.
    #[arg(value_name = "HOLD-ID", allow_hyphen_values = true)]
    pending: String,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn void(context: &mut Context, args: VoidArgs) -> Result<(), Failure> {
    send_step(context, args.write, DateArg::default(), NewStep::Void { hold: args.pending }, Form::Single).await
}
