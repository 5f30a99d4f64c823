//! `refund` (alias `reverse`): refunds a payment.

use clap::Args;
use raftbank_api::{ErrorCause, codes};
use raftbank_client::bodies::NewStep;
use raftbank_client::text::without_step_label;
use raftbank_client::{Form, request_id};
use raftbank_ledger::{RequestId, Step};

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
pub struct RefundArgs {
    /// The id of the original payment: a transfer, deposit, withdrawal, linked transfer, transaction or captured hold.
    #[arg(value_name = "ID", allow_hyphen_values = true)]
    payment: String,
    #[command(flatten)]
    pub amount: AmountArg,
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

pub async fn run(context: &mut Context, args: RefundArgs) -> Result<(), Failure> {
    let payment = request_id(&args.payment)?;
    let amount = args.amount.get();
    let asset = args.asset.asset;
    let memo = args.memo.memo;
    let step =
        NewStep::Reverse { request: args.payment, step: args.step.into(), amount, asset, memo, force: args.force };
    let refund = match submit::build_step(context, &args.write, args.date, step, Form::Single).await {
        Ok(refund) => refund,
        Err(failure) => return Err(with_hint(context, &payment, failure).await),
    };
    submit::send_built(context, args.write, args.date, refund).await.map_err(|mut failure| {
        // The refund may be sent as a transaction of one step, whose number is not the one given with --step.
        if let Some(step) = failure.culprit.step.take() {
            failure.message = without_step_label(&failure.message, step);
        }
        failure
    })
}

/// Suggests what to do instead, if the user has named a refund, or a payment of which only a step can be refunded.
async fn with_hint(context: &Context, payment: &RequestId, failure: Failure) -> Failure {
    if failure.code == codes::NOT_REVERSIBLE
        && let Ok(found) = context.node.look_up_entry(payment).await
        && let [Step::Refund { request: original, .. }] = &found.entry.request.steps()[..]
    {
        return failure.hint(format!(
            "to pay it again, use bankctl transfer; to see the original payment: bankctl show {original}"
        ));
    }
    if failure.cause == Some(ErrorCause::StepNeeded) {
        return failure.hint(format!("bankctl show {payment} lists its steps; select one with --step N"));
    }
    failure
}
