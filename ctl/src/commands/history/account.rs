//! `history`: all requests that name an account.

use clap::Args;
use raftbank_client::bodies::HistoryBody;
use raftbank_client::{PostingFilter, PostingStream, account};

use super::postings::PostingWriter;
use crate::args::number;
use crate::context::Context;
use crate::failure::Failure;
use crate::moment::{LocalArg, SpanArg};
use crate::output::Format;
use crate::output::report::ReportOutput;

/// `history`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Includes refused requests, which had no effect on the balance.

Examples:
  bankctl history alice
  bankctl history alice --limit 20                 # the latest 20
  bankctl history alice --from -7d
  bankctl -o jsonl history alice --from block:100  # one object per line")]
pub struct HistoryArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    span: SpanArg,
    #[command(flatten)]
    local: LocalArg,
    /// Show only this many of the latest requests.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = number::<u64, 1, { u64::MAX }>)]
    limit: Option<u64>,
}

pub async fn run(context: &mut Context, args: HistoryArgs) -> Result<(), Failure> {
    let account = account(&args.account)?;
    let (context, calendar) = context.for_report(args.span.to.as_ref(), args.local).await?;
    let span = args.span.on(&calendar)?;
    let stream = match args.limit {
        Some(limit) => context.node.newest_postings_stream(account, span, limit).await?,
        None => context.node.postings_stream(account, span, PostingFilter::All).await?,
    };
    let mut report = ReportOutput::new(context.out, "rows");
    let result = write(&mut report, context.out.format, stream).await;
    report.finish(result).await
}

async fn write(report: &mut ReportOutput, format: Format, mut stream: PostingStream) -> Result<(), Failure> {
    let body = HistoryBody::from(&stream.header().report(Vec::new()));
    let mut writer = match format {
        Format::Table => PostingWriter::table(),
        Format::Csv => PostingWriter::csv(report, stream.has_metadata().await?),
        Format::Jsonl => PostingWriter::JsonLines,
        Format::Json => {
            report.begin_list(&body, "postings");
            PostingWriter::JsonList
        }
    };
    writer.write_all(report, &mut stream).await?;
    match writer {
        PostingWriter::Table(mut table) => table.flush(&mut report.text),
        PostingWriter::JsonList => report.end_object(&body),
        PostingWriter::Csv(_) | PostingWriter::JsonLines => {}
    }
    Ok(())
}
