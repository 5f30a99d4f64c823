//! `show`: one request, with its outcome and its position.

use clap::Args;
use raftbank_client::{Culprit, Hold, HoldChange, RefundablePart, Returned, Shown, request_id, when};
use raftbank_frontend::payment::{
    RequestWithPayment, Summary, amount_caveats, listed_day, refund_sentence, retain_lines_of,
};
use raftbank_ledger::{Day, LineKind, Money, Pending, PendingStatus};

use crate::context::Context;
use crate::failure::Failure;
use crate::output::describe;
use crate::output::{Format, progress};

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
    let id = request_id(&args.id)?;
    let read = async {
        let (details, calendar) = tokio::try_join!(context.answer(context.node.details(&id)), context.node.calendar())?;
        context.node.show_with_progress(details, progress("blocks")).await.map(|shown| (shown, calendar))
    };
    let (context, ((shown, since), calendar)) = context.look_up(read).await?;
    let resolved = context.node.resolved(&shown.found).await?;
    let mut lines = resolved.lines();
    retain_lines_of(&args.id, &resolved.entry.request.id, &mut lines);
    let summary = Summary::of(&resolved.entry, &lines, &since, calendar.today());
    let mut body = RequestWithPayment::new(&shown, &summary, &calendar);
    // Its list would become the rows of the file.
    body.payment.take_if(|_| context.out.format == Format::Csv);
    let day = listed_day(&resolved.entry, resolved.time_ms, calendar.day_of(resolved.time_ms));
    let caveats = amount_caveats(&resolved.entry, &lines);
    context.out.result(body, || {
        let text = text_of(&shown, &summary, &caveats, day, &describe::inherited(&resolved));
        if context.out.stale {
            text + "\nnote     possibly stale: a later refund, capture or void may be missing"
        } else {
            text
        }
    });
    Ok(())
}

fn text_of(shown: &Shown, summary: &Summary, caveats: &[&str], day: Day, inherited: &[String]) -> String {
    let Shown { found, hold, returned, refundable, .. } = shown;
    let header = &found.block.header;
    let request = &found.entry.request;
    let verb = describe::verb(request.verb());
    // Legs and steps are aligned below the first.
    let about = describe::about(&request.operation).join(&format!("\n{:1$}", "", "request    ".len() + verb.len()));
    let mut lines = vec![
        format!("id       {}", request.id),
        format!("request  {verb}  {about}"),
        format!("outcome  {}", Culprit::of_transaction(&found.entry).describe(found.entry.outcome.code())),
        format!("place    block {}, request {}", header.height, found.index),
        format!("time     {}", when::local(header.time_ms)),
    ];
    let asked =
        request.date.filter(|date| *date != day).map(|date| format!(" (the request asked for the value date {date})"));
    lines.push(format!("date     {day}{}", asked.unwrap_or_default()));
    if !summary.amounts.is_empty() {
        let amounts = summary.amounts.iter().map(Money::to_string).collect::<Vec<_>>().join(" and ");
        lines.push(format!("payment  {amounts}, {}", summary.state.name().to_lowercase()));
        lines.extend(caveats.iter().map(|sentence| format!("         {sentence}")));
    }
    if let Some(by) = &request.by {
        lines.push(format!("by       {by}"));
    }
    lines.extend(describe::pairs(&request.metadata).iter().map(|pair| format!("meta     {pair}")));
    lines.extend(inherited.iter().map(|line| format!("related  {line}")));
    if let Some(Returned { amount, parts, .. }) = returned {
        // A void or a declined capture has paid nothing, and comes with the refunds of its hold.
        let sentence = match summary.paid.is_empty() {
            true => "of its hold's captures (this request itself moved no money):".to_owned(),
            false => refund_sentence(summary, |asset, units| asset.tell(units)),
        };
        lines.push(format!("refunds  {sentence}"));
        // With several steps, a refund's total would include the fees, and so could exceed the payment.
        let has_several = refundable.len() > 1 && request.operation.has_steps();
        lines.extend(parts.iter().map(|(id, amount)| match has_several && amount != "all" {
            true => format!("         by {id}"),
            false => format!("         {amount} by {id}"),
        }));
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
        lines.extend(hold.has_more_changes.then(|| "         (earlier captures and adjustments omitted)".to_owned()));
        // The status already describes a hold's only capture.
        if hold.changes.iter().any(|change| change.kind != LineKind::Capture) || hold.pending.partial > 0 {
            lines.extend(hold.changes.iter().map(change));
        }
    }
    lines.join("\n")
}

/// The status of a hold, in words.
fn status(hold: &Hold) -> String {
    let Pending { status, expires_ms, amount, posted, partial, ended_by, .. } = &hold.pending;
    let by = match (ended_by, hold.ended) {
        (Some(by), Some((height, time_ms))) => format!("by {by}, block {height}, {}", when::local(time_ms)),
        _ => String::new(),
    };
    let captured = amount.asset.tell((*posted).into());
    let expiry = when::local(*expires_ms);
    match status {
        PendingStatus::Pending if *posted > 0 => format!("captured {captured} so far; {amount} held until {expiry}"),
        // The request shows the amount that was held at first.
        PendingStatus::Pending if !hold.changes.is_empty() => format!("{amount} held until {expiry}"),
        PendingStatus::Pending => format!("held until {expiry}"),
        PendingStatus::Posted if *partial > 0 => format!("captured {captured} in all, last {by}"),
        PendingStatus::Posted => format!("captured {} of {amount} {by}", amount.asset.show((*posted).into())),
        PendingStatus::Voided if *posted > 0 => format!("captured {captured}; the rest voided {by}"),
        PendingStatus::Voided => format!("voided {by}"),
        PendingStatus::Expired if *posted > 0 => format!("captured {captured}; the rest expired {expiry}"),
        PendingStatus::Expired => format!("expired {expiry}; nothing was moved"),
    }
}

fn change(HoldChange { id, kind, amount, expires_ms, height, .. }: &HoldChange) -> String {
    let what = if kind.captures() { "captured" } else { "adjusted to" };
    let until = expires_ms.map(|ms| format!(" until {}", when::local(ms))).unwrap_or_default();
    format!("{what} {amount}{until} by {id}, block {height}")
}
