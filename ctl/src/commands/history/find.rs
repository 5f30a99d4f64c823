//! `find`: payments and other requests by memo, account, amount, metadata and day.

use clap::Args;
use raftbank_client::bodies::{EntryBody, NewMetadata, PaymentBody};
use raftbank_client::journal::CsvWriter;
use raftbank_client::{Moved, Part, Payment, PaymentFilter, PaymentStream, RequestStream, Search, account, money};
use serde_json::{Value, json};

use crate::args::pair;
use crate::context::Context;
use crate::failure::Failure;
use crate::moment::{LocalArg, SpanArg};
use crate::output::report::ReportOutput;
use crate::output::table::Table;
use crate::output::{Format, csv, describe, note, to_object};

/// `find`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
With TEXT or --meta, the requests that moved no money follow the payments: holds, refusals and opened accounts.

Examples:
  bankctl find rent
  bankctl find --amount 12.50 --from 2026-11-01 --to 2026-11-30
  bankctl find --account shop order-17
  bankctl find --meta order=17
  bankctl find --by kim                      # payments requested by kim")]
pub struct FindArgs {
    /// Words to find in an id, an account's name, a memo or a metadata value (case-insensitive), an amount such as
    /// '15.07 EUR' or '$15.07', a reference such as '#3002', or KEY:VALUE.
    #[arg(allow_hyphen_values = true)]
    text: Option<String>,
    /// Only payments from or to this account.
    #[arg(long, value_name = "ACCOUNT", allow_hyphen_values = true)]
    account: Option<String>,
    /// Only payments with exactly this total, or with a step of this amount, in any asset.
    #[arg(long, value_name = "AMOUNT", allow_hyphen_values = true)]
    amount: Option<String>,
    /// Only requests with exactly this pair of metadata, found by index. If repeated, all must match.
    #[arg(long, value_name = "KEY=VALUE", allow_hyphen_values = true, value_parser = pair)]
    meta: Vec<(String, String)>,
    #[command(flatten)]
    span: SpanArg,
    #[command(flatten)]
    local: LocalArg,
}

pub async fn run(context: &mut Context, args: FindArgs) -> Result<(), Failure> {
    if args.text.as_deref().is_some_and(|text| text.trim().is_empty()) {
        return Err(Failure::usage("bad_argument", "the text to find is empty; to list all payments, leave it out"));
    }
    let account = args.account.as_deref().map(account).transpose()?;
    args.amount.as_deref().map_or(Ok(()), money::check)?;
    NewMetadata(args.meta.clone()).check()?;
    let (context, calendar) = context.for_report(args.span.to.as_ref(), args.local).await?;
    let span = args.span.on(&calendar)?;
    // Here the global `--by` selects whose payments are wanted.
    let text = args.text.unwrap_or_default().to_lowercase();
    let author = context.by.clone();
    let filter = PaymentFilter { search: Search { text, account, author }, amount: args.amount, metadata: args.meta };
    let stream = context.node.payments_stream(filter, span).await?;
    let mut report = ReportOutput::new(context.out, "blocks");
    let found = write(&mut report, &context, stream).await;
    let is_empty = found == Ok(0);
    report.finish(found.map(drop)).await?;
    if is_empty && context.out.format != Format::Jsonl {
        note("no matching payments");
    }
    Ok(())
}

/// Writes the payments and the requests that moved no money. Returns the number of matches.
async fn write(report: &mut ReportOutput, context: &Context, mut stream: PaymentStream) -> Result<usize, Failure> {
    let format = context.out.format;
    let csv = CsvWriter::new(csv::audience(), format == Format::Csv && stream.has_metadata().await?);
    let mut table = Table::new(["DATE", "ID", "VERB", "FROM", "TO", ">AMOUNT", "~MEMO"]);
    let mut count = 0;
    match format {
        Format::Csv => csv.payment_header(&mut report.text),
        Format::Json => {
            // Fields are sorted by name.
            count += write_others(report, context, stream.other_requests()).await?;
            report.begin_list(json!({}), "payments");
        }
        Format::Table | Format::Jsonl => {}
    }
    while let Some(payments) = stream.next().await? {
        count += payments.len();
        for payment in &payments {
            let parts = payment.parts.iter();
            match format {
                Format::Table => {
                    for part in parts {
                        table.row(&mut report.text, row(payment, part));
                    }
                }
                Format::Csv => csv.payment(&mut report.text, payment),
                Format::Json => {
                    for part in parts {
                        report.item(PaymentBody::new(payment, part));
                    }
                }
                Format::Jsonl => {
                    for part in parts {
                        report.json_line(PaymentBody::new(payment, part));
                    }
                }
            }
            // Every leg repeats the metadata, so a batch can yield far more text than its own size.
            if report.is_full() && !report.advance(stream.progress()).await {
                return Ok(count);
            }
        }
        if !report.advance(stream.progress()).await {
            return Ok(count);
        }
    }
    if format == Format::Table {
        table.flush(&mut report.text);
    }
    if format == Format::Json {
        report.end_object(json!({}));
    } else {
        count += write_others(report, context, stream.other_requests()).await?;
    }
    Ok(count)
}

/// Returns how many there are. CSV omits them, and so needs to know only whether there is one.
async fn write_others(
    report: &mut ReportOutput,
    context: &Context,
    mut stream: RequestStream,
) -> Result<usize, Failure> {
    let format = context.out.format;
    let mut table = Table::new(["ID", "VERB", "OUTCOME", "~WHAT"]);
    let mut count = 0;
    while let Some(others) = stream.next().await? {
        if count == 0 && !others.is_empty() {
            match format {
                Format::Table => report.text.push_str("\nholds and other requests:\n"),
                Format::Json => report.begin_list(json!({}), "other_requests"),
                Format::Csv => return Ok(others.len()),
                Format::Jsonl => {}
            }
        }
        count += others.len();
        match format {
            Format::Json => {
                for other in &others {
                    report.item(other_json(other));
                }
            }
            Format::Jsonl => {
                for other in &others {
                    report.json_line(other_json(other));
                }
            }
            Format::Table | Format::Csv => {
                for (other, state) in others.iter().zip(describe::states(&context.node, &others).await?) {
                    table.row(&mut report.text, other_row(other, state));
                }
            }
        }
        if !report.advance((0, 0)).await {
            break;
        }
    }
    if format == Format::Table && count > 0 {
        table.flush(&mut report.text);
    }
    Ok(count)
}

fn row(payment: &Payment, part: &Part) -> [String; 7] {
    let memo = if part.memo.is_empty() { String::new() } else { format!("{:?}", part.memo) };
    let from = part.from.to_string();
    let to = part.to.to_string();
    // Each step of a transaction is a row, and a refund must not look like its sale.
    let verb = match payment {
        Payment { reverses: Some(_), .. } => "refund",
        Payment { pending: Some(_), .. } => "capture",
        _ => describe::verb(payment.verb),
    };
    let verb = format!("{verb}{}", if part.is_forced { " (forced)" } else { "" });
    [payment.date.to_string(), payment.id.to_string(), verb, from, to, part.amount.to_string(), memo]
}

fn other_json(Moved { height, index, time_ms, entry, .. }: &Moved) -> Value {
    let mut object = to_object(EntryBody::from(entry));
    object["height"] = (*height).into();
    object["index"] = (*index).into();
    object["time_ms"] = (*time_ms).into();
    object
}

fn other_row(Moved { entry, .. }: &Moved, state: String) -> [String; 4] {
    let request = &entry.request;
    let what = describe::about(&entry.request).join("; ");
    [request.id.to_string(), describe::verb(request.verb()).to_owned(), state, what]
}
