//! `show`: one request, with its outcome and its position.

use clap::Args;
use raftbank_client::bodies::RequestBody;
use raftbank_client::payment::{Summary, amount_caveats, listed_day, refund_sentence, retain_lines_of};
use raftbank_client::{Culprit, Hold, HoldChange, RefundablePart, Returned, Shown, request_id, when};
use raftbank_ledger::{Day, HoldPart, LineKind, Money, Pending, PendingStatus, RequestId};

use crate::context::Context;
use crate::failure::Failure;
use crate::moment::LocalArg;
use crate::output::{Format, describe, progress};

/// What a node sends in place of a number for the amount of a full refund.
const REFUNDED_IN_FULL: &str = "all";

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
    #[command(flatten)]
    local: LocalArg,
}

pub async fn run(context: &mut Context, args: ShowArgs) -> Result<(), Failure> {
    let id = request_id(&args.id)?;
    let context = context.caught_up(None, args.local).await?;
    let (details, calendar) =
        tokio::try_join!(context.with_spinner(context.node.details(&id)), context.node.calendar())?;
    let (shown, since) = context.node.show_with_progress(details, progress("blocks")).await?;
    let resolved = context.node.resolved(&shown.found).await?;
    let mut lines = resolved.lines();
    retain_lines_of(&args.id, &resolved.entry.request.id, &mut lines);
    let summary = Summary::of(&resolved.entry, &lines, &since, calendar.today(), |_| true);
    let mut body = RequestBody::with_payment(&shown, &summary, &calendar);
    // The payment contains a list, which would become the rows of the CSV file.
    if context.out.format == Format::Csv {
        body.payment = None;
    }
    let day = listed_day(&resolved.entry, resolved.time_ms, calendar.day_of(resolved.time_ms));
    let caveats = amount_caveats(&resolved.entry, &lines);
    context.out.result(body, || text_of(&shown, &summary, &caveats, day, &describe::inherited(&resolved)));
    Ok(())
}

fn text_of(shown: &Shown, summary: &Summary, caveats: &[&str], day: Day, inherited: &[String]) -> String {
    let request = &shown.found.entry.request;
    let mut lines = request_lines(shown, day);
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
    if let Some(returned) = &shown.returned {
        lines.extend(refund_lines(shown, returned, summary));
    }
    if let Some(hold) = &shown.hold {
        lines.extend(hold_lines(hold, &request.id));
    }
    lines.join("\n")
}

/// The lines that every request has: what it asked for, its outcome, and where and when it was recorded.
fn request_lines(Shown { found, .. }: &Shown, day: Day) -> Vec<String> {
    let header = &found.block.header;
    let request = &found.entry.request;
    let verb = describe::verb(request.verb());
    // Legs and steps are aligned below the first.
    let indent = " ".repeat("request    ".len() + verb.len());
    let about = describe::about(request).join(&format!("\n{indent}"));
    let asked = match request.date {
        Some(date) if date != day => format!(" (the request asked for the value date {date})"),
        _ => String::new(),
    };
    vec![
        format!("id       {}", request.id),
        format!("request  {verb}  {about}"),
        format!("outcome  {}", Culprit::of_transaction(&found.entry).describe(found.entry.outcome.code())),
        format!("place    block {}, request {}", header.height, found.index),
        format!("time     {}", when::local(header.time_ms)),
        format!("date     {day}{asked}"),
    ]
}

/// The total of the refunds, each refund, and what was refunded of each step.
fn refund_lines(shown: &Shown, returned: &Returned, summary: &Summary) -> Vec<String> {
    let has_steps = shown.found.entry.request.operation.has_steps();
    // A void or a declined capture has paid nothing, and comes with the refunds of its hold.
    let sentence = if summary.paid.is_empty() {
        "of its hold's captures (this request itself moved no money):".to_owned()
    } else {
        refund_sentence(summary, |asset, units| asset.tell(units))
    };
    let mut lines = vec![format!("refunds  {sentence}")];
    // With several steps, a refund's total would include the fees, and so could exceed the payment.
    let hides_totals = has_steps && shown.refundable.len() > 1;
    for (id, amount) in &returned.parts {
        if hides_totals && amount != REFUNDED_IN_FULL {
            lines.push(format!("         by {id}"));
        } else {
            lines.push(format!("         {amount} by {id}"));
        }
    }
    // A linked transfer that was refunded in full needs no details.
    if has_steps && returned.amount != REFUNDED_IN_FULL {
        for RefundablePart { step, from, to, amount, refunded, .. } in &shown.refundable {
            let refunded = amount.asset.show((*refunded).into());
            lines.push(format!("step {step:<3} {from} -> {to}  {refunded} of {amount} refunded"));
        }
    }
    lines
}

/// The hold that the request with `request_id` placed or changed, and what became of it.
fn hold_lines(hold: &Hold, request_id: &RequestId) -> Vec<String> {
    let Hold { id, pending: Pending { from, to, amount, .. }, memo, .. } = hold;
    let mut lines = Vec::new();
    if id != request_id {
        let memo = if memo.is_empty() { String::new() } else { format!("  {memo:?}") };
        lines.push(format!("hold     {id}  {from} -> {to}  {amount}{memo}"));
    }
    lines.push(format!("status   {}", status(hold)));
    for HoldPart { account, amount: held, posted } in from.several() {
        let held = if hold.pending.is_open() { *held } else { 0 };
        let [held, captured] = [held, *posted].map(|units| amount.asset.show(units.into()));
        lines.push(format!("source   {account}  {held} held, {captured} captured"));
    }
    if hold.has_more_changes {
        lines.push("         (earlier captures and adjustments omitted)".to_owned());
    }
    // The status already describes a hold's only capture.
    if hold.changes.iter().any(|change| change.kind != LineKind::Capture) || hold.pending.partial > 0 {
        lines.extend(hold.changes.iter().map(change));
    }
    lines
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
