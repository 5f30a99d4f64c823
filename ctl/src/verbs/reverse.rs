//! `reverse` (alias `refund`): refunds a payment.

use clap::Args;
use raftbank_client::{PreparedRefund, request_id};
use raftbank_ledger::{Money, Operation, Step};

use super::submit;
use crate::args::{AssetArg, DateArg, MemoArg, WriteArgs, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::typed::check_amount;

/// `reverse`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Refunds cannot total more than the original amount. To refund part of a transaction or of a linked transfer,
name its step.

Examples:
  bankctl reverse order-17 --id refund-17             # full refund
  bankctl refund order-17 5.00 --memo \"broken cup\"    # partial; refund is an alias of reverse
  bankctl refund capture-17 4.00 --step 1             # part of the second step
  bankctl reverse top-up-9 --force                    # a chargeback of money that was spent")]
pub struct ReverseArgs {
    /// The id of the original payment: a transfer, credit, debit, linked request, transaction or posted hold.
    #[arg(value_name = "ID", allow_hyphen_values = true)]
    payment: String,
    /// The amount to refund. Default: everything not yet refunded.
    #[arg(allow_hyphen_values = true)]
    amount: Option<String>,
    /// Refund only this step of a transaction, or this leg of a linked transfer. The first is 0.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = number::<u8, 0, 127>)]
    step: Option<u8>,
    /// Refund even if that overdraws the payee, or it is frozen, as for a chargeback. Allowed only for root and the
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
    let id = args.write.id.id.as_deref().map(request_id).transpose()?;
    let (amount, memo) = (args.amount.as_deref(), args.memo.memo);
    let reversal = match args.force {
        true => context.node.forced_refund(&payment, args.step, amount, memo).await,
        false => context.node.refund(id.as_ref(), &payment, args.step, amount, memo).await,
    };
    if let Err(error) = &reversal
        && error.code == "not_reversible"
        && let Ok(found) = context.node.look_up(&payment).await
        && let Operation::Reverse { original, .. } = found.entry.request.operation
    {
        let hint =
            format!("to pay it again, use bankctl transfer; to see the original payment: bankctl show {}", original.id);
        return Err(Failure::from(error.clone()).hint(hint));
    }
    let refund = reversal.map_err(|error| match error.message.contains(" leg") {
        true => Failure::from(error).hint(format!("bankctl show {payment} lists its steps; select one with --step N")),
        false => error.into(),
    })?;
    refund.check_asset(args.asset.asset.as_deref())?;
    let PreparedRefund { operation, is_remainder, .. } = refund;
    if let Some((typed, amount)) = args.amount.as_deref().zip(partial_amount(&operation)) {
        check_amount(typed, amount.asset)?;
    }
    submit::submit(context, args.write, args.date, operation, is_remainder).await.map_err(|mut failure| {
        // The refund may be sent as a transaction of one step, whose number is not the one given with --step.
        if let Some(step) = failure.culprit.step.take() {
            failure.message = failure.message.replacen(&format!("step {step}: "), "", 1);
        }
        failure
    })
}

/// The amount of a refund in either of its two forms, unless it refunds everything.
fn partial_amount(refund: &Operation) -> Option<Money> {
    match refund {
        Operation::Reverse { amount, .. } => *amount,
        Operation::Transaction(transaction) => match transaction.steps[..] {
            [Step::Refund { amount, .. }] => amount,
            _ => None,
        },
        _ => None,
    }
}
