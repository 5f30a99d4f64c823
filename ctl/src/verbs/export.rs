//! `export`: the payments for an accounting program, or the chain itself.

use clap::{Args, ValueEnum};
use raftbank_client::{JournalFormat, Span, journal};
use raftbank_proofs::block_json;

use super::blocks;
use crate::args::SpanArg;
use crate::context::Context;
use crate::csv;
use crate::failure::Failure;
use crate::output::{bytes, export_line, progress};

/// What is printed.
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
  bankctl export --format beancount > bank.beancount && bean-check bank.beancount
  bankctl export --format csv --from 2026-11-01 --to 2026-11-30 > november.csv")]
pub struct ExportArgs {
    /// Export format.
    #[arg(long, value_enum, default_value = "chain")]
    format: ExportFormat,
    #[command(flatten)]
    span: SpanArg,
}

pub async fn run(context: &mut Context, args: ExportArgs) -> Result<(), Failure> {
    let format = match args.format {
        ExportFormat::Chain => return blocks::each(context, args.span, |block| export_line(block_json(block))).await,
        ExportFormat::Hledger => JournalFormat::Hledger,
        ExportFormat::Beancount => JournalFormat::Beancount,
        ExportFormat::Csv => JournalFormat::Csv,
    };
    let span = Span::from(args.span);
    let context = context.caught_up(span.to).await?;
    if format == JournalFormat::Csv {
        let payments = context.node.payments(None, span, progress("blocks")).await?;
        csv::emit(&journal::payments_csv(&payments, csv::audience()));
    } else {
        bytes(context.node.journal(format, span, progress("blocks")).await?.as_bytes());
    }
    Ok(())
}
