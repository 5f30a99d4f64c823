//! `statement`: what an account had, what came and went, and what is left.

use clap::Args;
use raftbank_client::bodies::StatementBody;
use raftbank_client::journal::statement_csv;
use raftbank_client::{Report, Span, account};
use raftbank_ledger::Balance;

use super::postings;
use crate::args::{Format, SpanArg};
use crate::context::Context;
use crate::csv;
use crate::failure::Failure;
use crate::output::progress;

/// `statement`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
The postings are reconciled with the node's balance; a mismatch exits with code 6.

Examples:
  bankctl statement alice --from 2026-11-01 --to 2026-11-30
  bankctl statement alice --from 100 --to 250       # block heights
  bankctl -o csv statement alice > alice.csv        # for a spreadsheet")]
pub struct StatementArgs {
    /// The account.
    #[arg(allow_hyphen_values = true)]
    account: String,
    #[command(flatten)]
    span: SpanArg,
}

pub async fn run(context: &mut Context, args: StatementArgs) -> Result<(), Failure> {
    let span = Span::from(args.span);
    let account = account(&args.account)?;
    let context = context.caught_up(span.to).await?;
    let report = context.node.report(account, span, progress("blocks")).await?;
    if context.out.format == Format::Csv {
        csv::emit(&statement_csv(&report, span, csv::audience()));
    } else {
        context.out.result(StatementBody::from(&report), || text_of(&report, span));
    }
    Ok(())
}

fn text_of(report: &Report, span: Span) -> String {
    let Report { account, asset, from, to, opening, closing, .. } = report;
    let (came, went) = report.sums();
    let (begin, end) = span.in_words(*from, *to);
    let tell = |balance: Balance| asset.tell(balance);
    // Whoever compares it with today's balance has to know.
    let later = report.dated_ahead().map(|sum| format!("\nlater    {}  is dated after today", tell(sum)));
    let later = later.unwrap_or_default();
    format!(
        "account  {account}\nopening  {}  {begin}\n\n{}\n\nclosing  {}  {end}\nin       {}\nout      {}{later}",
        tell(*opening),
        postings::table(*asset, report.movements()),
        tell(*closing),
        tell(came),
        tell(went)
    )
}
