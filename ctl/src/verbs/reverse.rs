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
Never more goes back than went, in all parts together. Linked transfers go back as a whole.

Examples:
  bankctl reverse order-17 --id refund-17             # all of it
  bankctl refund order-17 5.00 --memo \"broken cup\"    # a part; refund is another name for reverse")]
pub struct ReverseArgs {
    /// The id of the payment: a transfer, a credit, a debit, linked transfers, or a pending transfer that was posted.
    #[arg(value_name = "ID", allow_hyphen_values = true)]
    payment: String,
    /// How much; if not given, all that has not gone back yet.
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
        let hint = format!("pay it once more: bankctl transfer; what it reversed: bankctl show {}", original.id);
        return Err(Failure::from(error.clone()).hint(hint));
    }
    let operation = reversal?;
    money::check_assets(args.asset.asset.as_deref(), &operation, None)?;
    writes::submit(context, args.id, args.date, operation, args.amount.is_none()).await
}
