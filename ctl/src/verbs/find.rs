//! `find`: payments by memo, account, amount, metadata and day.

use clap::Args;
use raftbank_api::{SEARCH_ROWS_MAX, SearchQuery};
use raftbank_client::bodies::{EntryBody, NewMetadata, PaymentBody, PaymentsBody};
use raftbank_client::journal::csv::PAYMENT_COLUMNS;
use raftbank_client::{Moved, NodeClient, Part, Payment, Search, Span, account, money, payments_of};
use serde_json::Value;

use crate::args::{Format, SpanArg, pair};
use crate::context::Context;
use crate::describe;
use crate::failure::Failure;
use crate::output::{note, progress, table, to_object, waiting};

/// `find`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl find rent
  bankctl find --amount 12.50 --from 2026-11-01 --to 2026-11-30
  bankctl find --account shop order-17
  bankctl find --meta order=17               # also holds and accounts with this pair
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
    /// Only requests with exactly this pair of metadata, found by index. If repeated, all must match.
    #[arg(long, value_name = "KEY=VALUE", allow_hyphen_values = true, value_parser = pair)]
    meta: Vec<(String, String)>,
    #[command(flatten)]
    span: SpanArg,
}

pub async fn run(context: &mut Context, args: FindArgs) -> Result<(), Failure> {
    let account = args.account.as_deref().map(account).transpose()?;
    args.amount.as_deref().map_or(Ok(()), money::check)?;
    NewMetadata(args.meta.clone()).check()?;
    let span = Span::from(args.span);
    let context = context.caught_up(span.to).await?;
    // Here the global `--by` selects whose payments are wanted.
    let (text, author) = (args.text.unwrap_or_default().to_lowercase(), context.by.clone());
    let search = Search { text, account: account.clone(), author };
    let is_wanted = |payment: &Payment, part: &Part| {
        let has_amount = |text: &str| money::read(text, part.amount.asset).is_ok_and(|money| money == part.amount);
        search.matches(payment, part) && args.amount.as_deref().is_none_or(has_amount)
    };
    let (payments, mut others) = if args.meta.is_empty() {
        (context.node.payments(account.as_ref(), span, progress("blocks")).await?, Vec::new())
    } else {
        let ((from, to), text, amount) = (span.bounds(), search.text.clone(), args.amount.clone());
        let query = SearchQuery {
            text,
            account: args.account,
            amount,
            metadata: args.meta,
            from,
            to,
            limit: SEARCH_ROWS_MAX,
            ..SearchQuery::default()
        };
        by_metadata(&context.node, query).await?
    };
    // The node was not given the author, because a payment also matches the author of its hold.
    others
        .retain(|other| context.by.is_none() || other.entry.request.by.as_ref().map(ToString::to_string) == context.by);
    let found: Vec<(&Payment, &Part)> = payments
        .iter()
        .flat_map(|payment| payment.parts.iter().map(move |part| (payment, part)))
        .filter(|(payment, part)| is_wanted(payment, part))
        .collect();
    let bodies = found.iter().map(|(payment, part)| PaymentBody::new(payment, part));
    if context.out.format == Format::Jsonl {
        bodies.map(to_object).chain(others.iter().map(other_json)).for_each(|object| context.out.json(object));
        return Ok(());
    }
    let mut object = to_object(PaymentsBody { payments: bodies.collect() });
    if !others.is_empty() {
        object["other_requests"] = others.iter().map(other_json).collect();
    }
    context.out.rows(&PAYMENT_COLUMNS, object, || {
        let rows = found.iter().map(|(payment, part)| {
            let memo = if part.memo.is_empty() { String::new() } else { format!("{:?}", part.memo) };
            let (from, to) = (part.from.to_string(), part.to.to_string());
            let (date, id) = (payment.date.to_string(), payment.id.to_string());
            [date, id, payment.verb.to_owned(), from, to, part.amount.to_string(), memo]
        });
        table(["DATE", "ID", "VERB", "FROM", "TO", ">AMOUNT", "MEMO"], rows) + &others_text(&others)
    });
    if found.is_empty() && others.is_empty() {
        note("no matching payments");
    }
    Ok(())
}

/// All pages of a search: the payments by value date, and the requests that moved no money in chain order.
async fn by_metadata(node: &NodeClient, mut query: SearchQuery) -> Result<(Vec<Payment>, Vec<Moved>), Failure> {
    let (mut payments, mut others, sign) = (Vec::new(), Vec::new(), waiting());
    loop {
        let page = node.search(query.clone()).await?;
        for row in page.rows {
            match payments_of(&row) {
                none if none.is_empty() => others.push(row),
                some => payments.extend(some),
            }
        }
        query.before = page.end.next;
        let Some((height, _)) = query.before else { break };
        sign.set_message(format!("{} matches so far; searched back to block {height}", payments.len() + others.len()));
    }
    payments.sort_by_key(|payment| (payment.date, payment.height, payment.index));
    others.reverse();
    Ok((payments, others))
}

fn other_json(Moved { height, index, time_ms, entry, .. }: &Moved) -> Value {
    let mut object = to_object(EntryBody::from(entry));
    object["height"] = (*height).into();
    object["index"] = (*index).into();
    object["time_ms"] = (*time_ms).into();
    object
}

fn others_text(others: &[Moved]) -> String {
    if others.is_empty() {
        return String::new();
    }
    let rows = others.iter().map(|Moved { entry, .. }| {
        let (request, what) = (&entry.request, describe::about(&entry.request.operation).join("; "));
        [request.id.to_string(), request.verb().to_owned(), entry.outcome.code().to_owned(), what]
    });
    format!("\n\nrequests that moved no money:\n{}", table(["ID", "VERB", "OUTCOME", "WHAT"], rows))
}
