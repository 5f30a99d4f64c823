//! `history`: all requests that name an account.

use clap::Args;
use raftbank_client::account;
use raftbank_client::bodies::{HistoryBody, PostingBody};
use raftbank_client::journal::csv::POSTING_COLUMNS;

use super::postings;
use crate::args::{Format, SpanArg, number};
use crate::context::Context;
use crate::failure::Failure;
use crate::output::{progress, to_object};

/// `history`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Includes refused requests, which had no effect on the balance.

Examples:
  bankctl history alice
  bankctl history alice --limit 20               # the latest 20
  bankctl history alice --from -7d
  bankctl -o jsonl history alice --from 100      # one object per line")]
pub struct HistoryArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    span: SpanArg,
    /// Show only this many of the latest requests.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = number::<u64, 1, { u64::MAX }>)]
    limit: Option<u64>,
}

pub async fn run(context: &mut Context, args: HistoryArgs) -> Result<(), Failure> {
    let (account, span) = (account(&args.account)?, raftbank_client::Span::from(args.span));
    let context = context.caught_up(span.to).await?;
    let report = match args.limit.map(|limit| usize::try_from(limit).unwrap_or(usize::MAX)) {
        Some(limit) => context.node.newest_postings(account, span, limit, progress("blocks")).await?,
        None => context.node.report(account, span, progress("blocks")).await?,
    };
    if context.out.format == Format::Jsonl {
        for posting in &report.postings {
            let mut object = to_object(PostingBody::new(posting, report.asset));
            object["account"] = report.account.as_str().into();
            context.out.json(object);
        }
        return Ok(());
    }
    let table = || postings::table(report.asset, &report.postings);
    context.out.rows(&POSTING_COLUMNS, HistoryBody::from(&report), table);
    Ok(())
}
