//! `find`: payments by memo, account, amount and day.

use clap::Args;
use raftbank_client::bodies::{PaymentBody, PaymentsBody};
use raftbank_client::{Part, Payment, Search, Span, account, money};

use crate::args::{Format, SpanArg};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{note, progress, table, to_object};

/// The columns of payments in a spreadsheet.
pub const COLUMNS: [&str; 13] =
    ["date", "height", "id", "verb", "from", "to", "amount", "asset", "memo", "by", "reverses", "pending", "held_by"];

/// `find`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl find rent
  bankctl find --amount 12.50 --from 2026-11-01 --to 2026-11-30
  bankctl find --account shop order-17
  bankctl find --by kim                      # payments requested by kim")]
pub struct FindArgs {
    /// Text to find in the memo or id (case-insensitive).
    #[arg(allow_hyphen_values = true)]
    text: Option<String>,
    /// Only payments from or to this account.
    #[arg(long, value_name = "ACCOUNT", allow_hyphen_values = true)]
    account: Option<String>,
    /// Only payments of exactly this amount, in any asset.
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    amount: Option<String>,
    #[command(flatten)]
    span: SpanArg,
}

pub async fn run(context: &mut Context, args: FindArgs) -> Result<(), Failure> {
    let account = args.account.as_deref().map(account).transpose()?;
    args.amount.as_deref().map_or(Ok(()), money::check)?;
    let span = Span::from(args.span);
    let context = context.caught_up(span.to).await?;
    // Here the global `--by` selects whose payments are wanted.
    let (text, author) = (args.text.unwrap_or_default().to_lowercase(), context.by.clone());
    let search = Search { text, account: account.clone(), author };
    let is_wanted = |payment: &Payment, part: &Part| {
        let has_amount = |text: &str| money::read(text, part.amount.asset).is_ok_and(|money| money == part.amount);
        search.matches(payment, part) && args.amount.as_deref().is_none_or(has_amount)
    };
    let payments = context.node.payments(account.as_ref(), span, progress("blocks")).await?;
    let found: Vec<(&Payment, &Part)> = payments
        .iter()
        .flat_map(|payment| payment.parts.iter().map(move |part| (payment, part)))
        .filter(|(payment, part)| is_wanted(payment, part))
        .collect();
    let bodies = found.iter().map(|(payment, part)| PaymentBody::new(payment, part));
    if context.out.format == Format::Jsonl {
        bodies.map(to_object).for_each(|object| context.out.json(object));
        return Ok(());
    }
    context.out.rows(&COLUMNS, PaymentsBody { payments: bodies.collect() }, || {
        let rows = found.iter().map(|(payment, part)| {
            let memo = if part.memo.is_empty() { String::new() } else { format!("{:?}", part.memo) };
            let (from, to) = (part.from.to_string(), part.to.to_string());
            let (date, id) = (payment.date.to_string(), payment.id.to_string());
            [date, id, payment.verb.to_owned(), from, to, part.amount.to_string(), memo]
        });
        table(["DATE", "ID", "VERB", "FROM", "TO", ">AMOUNT", "MEMO"], rows)
    });
    if found.is_empty() {
        note("no matching payments");
    }
    Ok(())
}
