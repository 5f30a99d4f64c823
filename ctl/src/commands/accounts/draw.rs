//! `draw` and `sweep`: pay from several accounts in order.

use clap::Args;
use raftbank_client::Form;
use raftbank_client::bodies::{Amount, NewStep, Sources};

use crate::args::{AssetArg, DateArg, MemoArg, WriteArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::submit::send_step;

/// `draw`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Each account gives what it has available, until the amount is reached. Only the last account may use its overdraft.

Example:
  bankctl draw promo:ada,cash:ada shop 30 --id order-17")]
pub struct DrawArgs {
    #[command(flatten)]
    common: SweepArgs,
    /// The amount, such as 30 or 12.50.
    #[arg(allow_hyphen_values = true)]
    amount: String,
}

/// `sweep`, and what `draw` shares with it.
#[derive(Clone, Debug, Args)]
pub struct SweepArgs {
    /// The accounts that pay, in order: up to 8, separated by commas.
    #[arg(value_name = "FROM[,FROM...]", allow_hyphen_values = true)]
    from: String,
    /// The account that is paid.
    #[arg(allow_hyphen_values = true)]
    to: String,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn draw(context: &mut Context, args: DrawArgs) -> Result<(), Failure> {
    run(context, args.common, Some(args.amount)).await
}

pub async fn sweep(context: &mut Context, args: SweepArgs) -> Result<(), Failure> {
    run(context, args, None).await
}

async fn run(context: &mut Context, args: SweepArgs, typed: Option<String>) -> Result<(), Failure> {
    let SweepArgs { from, to, asset, memo, date, write } = args;
    let from = Sources::typed(&from);
    let step = match typed.map(Amount::Typed) {
        None => NewStep::Sweep { from, to, asset: asset.asset, memo: memo.memo },
        amount => NewStep::Draw { from, to, amount, asset: asset.asset, memo: memo.memo },
    };
    send_step(context, write, date, step, Form::Single).await
}
