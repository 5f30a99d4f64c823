//! `refund` (alias `reverse`): refunds a payment.

use clap::Args;
use raftbank_api::codes;
use raftbank_client::bodies::NewStep;
use raftbank_client::{Form, request_id};
use raftbank_ledger::Operation;

use crate::args::{AmountArg, AssetArg, DateArg, MemoArg, WriteArgs, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::submit;

/// `refund`.
#[derive(Clone, Debug, Args)]
#[command(
    mut_arg("amount", |amount| amount.help("The amount to refund. Default: everything not yet refunded")),
    after_help = "\
Refunds cannot total more than the original amount. To refund part of a transaction or of a linked transfer,
name its step.

Examples:
  bankctl refund order-17 --id refund-17              # full refund
  bankctl refund order-17 5.00 --memo \"broken cup\"    # partial
  bankctl refund capture-17 4.00 --step 1             # part of the second step
  bankctl refund top-up-9 --force                     # a chargeback of money that was spent"
)]
pub struct ReverseArgs {
    /// The id of the original payment: a transfer, deposit, withdrawal, linked transfer, transaction or captured hold.
    #[arg(value_name = "ID", allow_hyphen_values = true)]
    payment: String,
    #[command(flatten)]
    amount: AmountArg,
    /// Refund only this step of a transaction or of a linked transfer. The first is 0.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = number::<u8, 0, 127>)]
    step: Option<u8>,
    /// Refund even if the original payee lacks the funds or is frozen, as for a chargeback. Allowed only for root and the
    /// node's own user.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    write: WriteArgs,
}

pub async fn run(context: &mut Context, args: ReverseArgs) -> Result<(), Failure> {
    let payment = request_id(&args.payment)?;
    let amount = args.amount.get();
    let asset = args.asset.asset;
    let memo = args.memo.memo;
    let step = NewStep::Reverse { request: args.payment, step: args.step, amount, asset, memo, force: args.force };
    let reversal = submit::build_step(context, &args.write, step, Form::Single).await;
    if let Err(error) = &reversal
        && error.code == codes::NOT_REVERSIBLE
        && let Ok(found) = context.node.look_up_entry(&payment).await
        && let Operation::Reverse { original, .. } = found.entry.request.operation
    {
        let hint =
            format!("to pay it again, use bankctl transfer; to see the original payment: bankctl show {}", original.id);
        return reversal.map(drop).map_err(|error| error.hint(hint));
    }
    let refund = reversal.map_err(|error| match error.message.contains(" step") {
        true => error.hint(format!("bankctl show {payment} lists its steps; select one with --step N")),
        false => error,
    })?;
    submit::send_built(context, args.write, args.date, refund).await.map_err(|mut failure| {
        // The refund may be sent as a transaction of one step, whose number is not the one given with --step.
        if let Some(step) = failure.culprit.step.take() {
            failure.message = failure.message.replacen(&format!("step {step}: "), "", 1);
        }
        failure
    })
}
