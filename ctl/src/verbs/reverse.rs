//! `reverse`: money goes back along a payment.

use clap::Args;
use raftbank_client::{money, request_id};
use raftbank_ledger::Operation;

use super::writes;
use crate::args::{AssetArg, DateArg, IdArg, MemoArg};
use crate::context::Context;
use crate::failure::Failure;

/// `reverse`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Refunds cannot total more than the original amount. Linked transfers can only be refunded in full.

Examples:
  bankctl reverse order-17 --id refund-17             # full refund
  bankctl refund order-17 5.00 --memo \"broken cup\"    # partial; refund is an alias of reverse")]
pub struct ReverseArgs {
    /// The id of the original payment: a transfer, credit, debit, linked request or posted hold.
    #[arg(value_name = "ID", allow_hyphen_values = true)]
    payment: String,
    /// The amount to refund. Default: everything not yet refunded.
    #[arg(allow_hyphen_values = true)]
    amount: Option<String>,
    #[command(flatten)]
    asset: AssetArg,
    #[command(flatten)]
    memo: MemoArg,
    #[command(flatten)]
    date: DateArg,
    #[command(flatten)]
    id: IdArg,
}

pub async fn run(context: &mut Context, args: ReverseArgs) -> Result<(), Failure> {
    let payment = request_id(&args.payment)?;
    let id = args.id.id.as_deref().map(request_id).transpose()?;
    let reversal = context.node.reversal(id.as_ref(), &payment, args.amount.as_deref(), args.memo.memo).await;
    if let Err(error) = &reversal
        && error.code == "not_reversible"
        && let Ok(found) = context.node.look_up(&payment).await
        && let Operation::Reverse { original, .. } = found.entry.request.operation
    {
        let hint =
            format!("to pay it again, use bankctl transfer; to see the original payment: bankctl show {}", original.id);
        return Err(Failure::from(error.clone()).hint(hint));
    }
    let operation = reversal?;
    money::check_assets(args.asset.asset.as_deref(), &operation, None)?;
    writes::submit(context, args.id, args.date, operation, args.amount.is_none()).await
}
