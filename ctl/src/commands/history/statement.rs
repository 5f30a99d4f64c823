//! `statement`: an account's opening balance, movements and closing balance, whole or in pages.

use std::fmt::Write;

use clap::Args;
use raftbank_client::bodies::StatementBody;
use raftbank_client::{Calendar, PostingFilter, PostingStream, Span, StatementHeader, StatementPage, account};

use super::postings::PostingWriter;
use crate::args::number;
use crate::context::Context;
use crate::failure::Failure;
use crate::moment::{LocalArg, SpanArg};
use crate::output::report::ReportOutput;
use crate::output::{Format, note};

/// A page is held in memory.
const PAGE_ROWS_MAX: u64 = 10_000;

/// `statement`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The postings are reconciled with the node's balance; a mismatch exits with code 6.

Examples:
  bankctl statement alice --from 2026-11-01 --to 2026-11-30
  bankctl statement alice --from block:100 --to block:250
  bankctl statement alice --limit 100               # the first page; continue with --after
  bankctl -o csv statement alice > alice.csv        # for a spreadsheet")]
pub struct StatementArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    span: SpanArg,
    #[command(flatten)]
    local: LocalArg,
    /// Print a page of this many movements, at most 10,000, instead of the whole statement.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = number::<usize, 1, PAGE_ROWS_MAX>)]
    limit: Option<usize>,
    /// Continue after the page that printed this cursor (`next` in JSON). Repeat its --from and --to.
    #[arg(long, value_name = "CURSOR", requires = "limit", allow_hyphen_values = true)]
    after: Option<String>,
}

/// Writes what surrounds the movements.
struct Frame {
    header: StatementHeader,
    span: Span,
    calendar: Calendar,
    /// Absent unless this is a page.
    page: Option<PageBounds>,
}

struct PageBounds {
    is_first: bool,
    next: Option<String>,
}

pub async fn run(context: &mut Context, args: StatementArgs) -> Result<(), Failure> {
    let account = account(&args.account)?;
    let (Context { node, out, .. }, calendar) = context.for_report(args.span.to.as_ref(), args.local).await?;
    let span = args.span.on(&calendar)?;
    let Some(limit) = args.limit else {
        let stream = node.postings_stream(account, span, PostingFilter::Movements).await?;
        let mut report = ReportOutput::new(out, "rows");
        let result = write_whole(&mut report, out.format, span, calendar, stream).await;
        return report.finish(result).await;
    };
    let StatementPage { header, postings, next } =
        node.statement_page(account, span, args.after.as_deref(), limit).await?;
    let frame = Frame { header, span, calendar, page: Some(PageBounds { is_first: args.after.is_none(), next }) };
    let mut report = ReportOutput::new(out, "rows");
    // Another page may have metadata, and all pages need the same columns.
    let mut writer = frame.begin(&mut report, out.format, true);
    writer.write(&mut report, &frame.header.account, frame.header.asset, &postings);
    frame.end(&mut report, writer);
    report.finish(Ok(())).await?;
    if !out.is_json()
        && let Some(next) = frame.next()
    {
        note(&format!("more movements follow; repeat the command with --after {next}"));
    }
    Ok(())
}

async fn write_whole(
    report: &mut ReportOutput,
    format: Format,
    span: Span,
    calendar: Calendar,
    mut stream: PostingStream,
) -> Result<(), Failure> {
    let frame = Frame { header: stream.header().clone(), span, calendar, page: None };
    let has_metadata = format == Format::Csv && stream.has_metadata().await?;
    let mut writer = frame.begin(report, format, has_metadata);
    writer.write_all(report, &mut stream).await?;
    frame.end(report, writer);
    Ok(())
}

impl Frame {
    /// In a table and in CSV, only the first page has the opening balance.
    fn begin(&self, report: &mut ReportOutput, format: Format, has_metadata: bool) -> PostingWriter {
        let StatementHeader { ref account, asset, from, to, opening, .. } = self.header;
        let is_first = self.page.as_ref().is_none_or(|page| page.is_first);
        match format {
            Format::Table => {
                _ = writeln!(report.text, "account  {account}");
                if is_first {
                    let (start, _) = self.calendar.in_words(self.span, from, to);
                    _ = writeln!(report.text, "opening  {}  {start}", asset.tell(opening));
                }
                report.text.push('\n');
                PostingWriter::table()
            }
            Format::Csv => {
                // The file has no row for it.
                if is_first && let Some(sum) = self.header.dated_ahead() {
                    note(&format!(
                        "the statement ends today; {} with a later value date is not included",
                        asset.tell(sum)
                    ));
                }
                let writer = PostingWriter::csv(report, has_metadata);
                if is_first && let PostingWriter::Csv(csv) = &writer {
                    csv.opening(&mut report.text, self.span, asset, opening);
                }
                writer
            }
            Format::Json | Format::Jsonl => {
                report.begin_list(self.body(), "postings");
                PostingWriter::JsonList
            }
        }
    }

    /// In a table and in CSV, only the last page has the closing balance.
    fn end(&self, report: &mut ReportOutput, writer: PostingWriter) {
        let is_last = self.next().is_none();
        match writer {
            PostingWriter::Table(mut table) => {
                table.flush(&mut report.text);
                if is_last {
                    self.write_totals(&mut report.text);
                }
            }
            PostingWriter::Csv(csv) if is_last => {
                let (_, end) = self.calendar.bounds(self.span);
                csv.closing_at(&mut report.text, end, self.header.asset, self.header.closing);
            }
            PostingWriter::Csv(_) => {}
            PostingWriter::JsonList | PostingWriter::JsonLines => report.end_object(self.body()),
        }
    }

    fn write_totals(&self, out: &mut String) {
        let StatementHeader { asset, from, to, closing, ref turnover, .. } = self.header;
        _ = writeln!(out, "\nclosing  {}  {}", asset.tell(closing), self.calendar.in_words(self.span, from, to).1);
        _ = writeln!(out, "in       {}\nout      {}", asset.tell(turnover.money_in), asset.tell(turnover.money_out));
        // It explains why the closing balance differs from the current one.
        if let Some(sum) = self.header.dated_ahead() {
            _ = writeln!(out, "later    {}  is dated after today", asset.tell(sum));
        }
    }

    fn next(&self) -> Option<&str> {
        self.page.as_ref()?.next.as_deref()
    }

    fn body(&self) -> StatementBody {
        StatementBody { next: self.page.as_ref().map(|page| page.next.clone()), ..StatementBody::from(&self.header) }
    }
}
