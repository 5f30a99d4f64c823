//! `export`: the payments for an accounting program, or the chain itself.

use clap::{Args, ValueEnum};
use raftbank_client::JournalFormat;
use raftbank_client::journal::AccountTypes;
use raftbank_proofs::block_json;

use super::blocks;
use crate::context::Context;
use crate::failure::Failure;
use crate::moment::{LocalArg, SpanArg};
use crate::output::csv;
use crate::output::report::{INCOMPLETE, ReportOutput};
use crate::output::{Format, Out, export_line, line};

/// The export formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ExportFormat {
    /// The chain, one JSON object per block. Can be verified offline.
    Chain,
    /// An hledger journal.
    Hledger,
    /// A beancount ledger.
    Beancount,
    /// CSV with one row per payment.
    Csv,
}

/// `export`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  bankctl export > chain.jsonl
  bankctl export --format hledger > bank.journal && hledger -f bank.journal balance
  bankctl export --format hledger --account-type sales=income | hledger -f - is
  bankctl export --format beancount > bank.beancount && bean-check bank.beancount
  bankctl export --format csv --from 2026-11-01 --to 2026-11-30 > november.csv")]
pub struct ExportArgs {
    /// Export format.
    #[arg(long, value_enum, default_value = "chain")]
    format: ExportFormat,
    /// For hledger and beancount: give the accounts under PREFIX the type asset, liability, equity, income or expense,
    /// and use accountants' signs. `sales` covers `sales:eu`, but only `sales*` covers `salestax`. Repeatable; the
    /// longest prefix wins. Other accounts are liabilities, and `world` is an asset.
    #[arg(long, value_name = "PREFIX=TYPE", allow_hyphen_values = true)]
    account_type: Vec<String>,
    #[command(flatten)]
    span: SpanArg,
    #[command(flatten)]
    local: LocalArg,
}

pub async fn run(context: &mut Context, args: ExportArgs) -> Result<(), Failure> {
    let types = AccountTypes::parse(args.account_type.iter().map(String::as_str))?;
    let format = match args.format {
        ExportFormat::Chain => {
            types.require_empty()?;
            return chain(context, args.span, args.local).await;
        }
        ExportFormat::Hledger => JournalFormat::Hledger,
        ExportFormat::Beancount => JournalFormat::Beancount,
        ExportFormat::Csv => JournalFormat::Csv,
    };
    let (context, calendar) = context.for_report(args.span.to.as_ref(), args.local).await?;
    let span = args.span.on(&calendar)?;
    let mut journal = context.node.journal_stream(format, span, csv::audience()).await?.with_account_types(types)?;
    // A journal is text, whatever the output format.
    let out = Out::new(if format == JournalFormat::Csv { Format::Csv } else { Format::Table });
    let mut report = ReportOutput::new(out, "blocks");
    let write = async {
        while let Some(piece) = journal.next().await? {
            report.text += &piece;
            if !report.advance(journal.progress()).await {
                break;
            }
        }
        Ok(())
    };
    let result = write.await;
    report.finish(result).await
}

async fn chain(context: &Context, span: SpanArg, local: LocalArg) -> Result<(), Failure> {
    let mut has_begun = false;
    let result = blocks::each(context, &span, None, local, |block| {
        has_begun = true;
        export_line(block_json(block));
    })
    .await;
    // Any prefix of a chain verifies. In JSON, the error object marks the end.
    if result.is_err() && has_begun && !context.out.is_json() {
        line(INCOMPLETE);
    }
    result
}
