//! `export`: the payments for an accounting program, or the chain itself.

mod beancount;
mod hledger;

use clap::{Args, ValueEnum};
use raftbank_api::When;
use raftbank_client::bodies::{PaymentBody, PaymentsBody};
use raftbank_client::{NodeClient, Part, Payment, Span, when};
use raftbank_ledger::{Account, Amount, Day, Money, RequestId};
use raftbank_proofs::block_json;

use super::{blocks, find};
use crate::args::SpanArg;
use crate::context::Context;
use crate::csv;
use crate::failure::Failure;
use crate::output::{bytes, export_line, progress, to_object};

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
    if args.format == ExportFormat::Chain {
        return blocks::each(context, args.span, |block| export_line(block_json(block))).await;
    }
    let span = Span::from(args.span);
    let context = context.caught_up(span.to).await?;
    let payments = context.node.payments(None, span, progress("blocks")).await?;
    let with_opening = async || -> Result<Vec<Payment>, Failure> {
        let begin = span.from.and_then(when::before);
        let opening = match begin {
            Some(before) => opening(&context.node, before, payments.first()).await?,
            None => None,
        };
        Ok(opening.into_iter().chain(payments.clone()).collect())
    };
    match args.format {
        ExportFormat::Hledger => bytes(hledger::journal(&with_opening().await?).as_bytes()),
        ExportFormat::Beancount => bytes(beancount::ledger(&with_opening().await?).as_bytes()),
        ExportFormat::Csv | ExportFormat::Chain => {
            let bodies = |payment: &Payment| {
                payment.parts.iter().map(|part| PaymentBody::new(payment, part)).collect::<Vec<_>>()
            };
            let payments = payments.iter().flat_map(bodies).collect();
            csv::print(&find::COLUMNS, &to_object(PaymentsBody { payments }));
        }
    }
    Ok(())
}

/// What the accounts had before a span, as one payment out of each `world`: so the balances of a journal are those of the
/// bank, though it begins in the middle.
async fn opening(node: &NodeClient, before: When, first: Option<&Payment>) -> Result<Option<Payment>, Failure> {
    let rows = node.accounts_at(None, before, progress("blocks")).await?.rows;
    let mut parts = Vec::new();
    for (name, state) in rows.into_iter().filter(|(name, _)| !name.is_world()) {
        let (asset, mut left) = (state.asset, state.balance.unsigned_abs());
        // On a past day it may be more than one payment can move.
        while let Ok(amount) = Amount::new(u64::try_from(left).unwrap_or(u64::MAX).min(Amount::MAX)) {
            let (name, world) = (name.clone(), Account::world(asset));
            let (from, to) = if state.balance < 0 { (name, world) } else { (world, name) };
            parts.push(Part { from, to, amount: Money { amount, asset }, memo: "opening balance".to_owned() });
            left -= u128::from(amount.get());
        }
    }
    let date = match before {
        When::Day(number) => Day::of_number(number),
        _ => first.map(|payment| payment.date),
    };
    Ok((!parts.is_empty()).then(|| Payment {
        metadata: Default::default(),
        date: date.unwrap_or_else(when::today),
        height: 0,
        index: 0,
        id: RequestId::parse("opening").expect("letters"),
        verb: "opening",
        by: String::new(),
        pending: None,
        held_by: String::new(),
        reverses: None,
        parts,
    }))
}
