//! `show`: one request, with its outcome and its position.

use clap::Args;
use raftbank_client::bodies::RequestBody;
use raftbank_client::{Culprit, Hold, RefundablePart, Returned, Shown, request_id, when};
use raftbank_ledger::{Pending, PendingStatus};

use crate::args::Format;
use crate::context::Context;
use crate::describe;
use crate::failure::Failure;
use crate::output::progress;

/// `show`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl show invoice-17
  bankctl -o json show invoice-17     # as in the block, plus height, index and time_ms")]
pub struct ShowArgs {
    /// The request id.
    #[arg(allow_hyphen_values = true)]
    id: String,
}

pub async fn run(context: &mut Context, args: ShowArgs) -> Result<(), Failure> {
    let shown = context.node.show(&request_id(&args.id)?, progress("blocks")).await?;
    let is_text = context.out.format == Format::Table;
    let inherited = if is_text { describe::inherited(&context.node.resolved(&shown.found).await?) } else { Vec::new() };
    context.out.result(RequestBody::from(&shown), || text_of(&shown, &inherited));
    Ok(())
}

fn text_of(Shown { found, hold, returned, refundable, .. }: &Shown, inherited: &[String]) -> String {
    let header = &found.block.header;
    let request = &found.entry.request;
    let verb = request.verb();
    // Legs and steps are aligned below the first.
    let about = describe::about(&request.operation).join(&format!("\n{:1$}", "", "request    ".len() + verb.len()));
    let mut lines = vec![
        format!("id       {}", request.id),
        format!("request  {verb}  {about}"),
        format!("outcome  {}", Culprit::of_transaction(&found.entry).describe(found.entry.outcome.code())),
        format!("place    block {}, request {}", header.height, found.index),
        format!("time     {}", when::local(header.time_ms)),
    ];
    if request.operation.moves_money() {
        lines.push(format!("date     {}", found.date()));
    }
    if let Some(by) = &request.by {
        lines.push(format!("by       {by}"));
    }
    lines.extend(describe::pairs(&request.metadata).iter().map(|pair| format!("meta     {pair}")));
    lines.extend(inherited.iter().map(|line| format!("related  {line}")));
    if let Some(Returned { amount, parts, .. }) = returned {
        lines.push(format!("returned {amount}"));
        lines.extend(parts.iter().map(|(id, amount)| format!("         {amount} by {id}")));
        // A linked transfer that was refunded in full needs no details.
        if amount != "all" && request.operation.has_steps() {
            lines.extend(refundable.iter().map(|RefundablePart { step, from, to, amount, refunded, .. }| {
                format!("step {step:<3} {from} -> {to}  {} of {amount} refunded", amount.asset.show((*refunded).into()))
            }));
        }
    }
    if let Some(hold) = hold {
        let Hold { id, pending: Pending { from, to, amount, .. }, memo, .. } = hold;
        if *id != request.id {
            let memo = if memo.is_empty() { String::new() } else { format!("  {memo:?}") };
            lines.push(format!("hold     {id}  {from} -> {to}  {amount}{memo}"));
        }
        lines.push(format!("status   {}", status(hold)));
    }
    lines.join("\n")
}

/// The status of a hold, in words.
fn status(hold: &Hold) -> String {
    let Pending { status, expires_ms, amount, posted, ended_by, .. } = &hold.pending;
    let by = match (ended_by, hold.ended) {
        (Some(by), Some((height, time_ms))) => format!("by {by}, block {height}, {}", when::local(time_ms)),
        _ => String::new(),
    };
    match status {
        PendingStatus::Pending => format!("held until {}", when::local(*expires_ms)),
        PendingStatus::Posted => format!("posted {} of {amount} {by}", amount.asset.show((*posted).into())),
        PendingStatus::Voided => format!("voided {by}"),
        PendingStatus::Expired => format!("expired {}; nothing was moved", when::local(*expires_ms)),
    }
}
