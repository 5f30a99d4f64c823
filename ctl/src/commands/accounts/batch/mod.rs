//! `transfer --batch`: checks a payment file against the ledger, and then previews or sends it.

pub mod forecast;
mod lookups;
mod padding;
mod preview;
mod rerun;
mod send;
mod tally;

use std::path::Path;

use raftbank_client::request;
use raftbank_client::words::counted;
use raftbank_ledger::{Leg, Metadata, Money, Request};

use self::preview::preview;
use self::send::send;
use crate::context::Context;
use crate::failure::Failure;
use crate::files;
use crate::output::note;
use crate::payment_file::{Allow, Column, FileArgs, PaymentFile, Priced, Row, Schema};

pub const SCHEMA: Schema = Schema {
    columns: &[Column::From, Column::To, Column::Amount, Column::Id, Column::Memo, Column::Date],
    bytes_max: 256 << 20,
    rows_max: 1_000_000,
    too_many: "rows are allowed per file; split it",
};
/// The maximum rows per frame. A frame's response arrives once all its rows are in blocks.
const FRAME_ROWS_MAX: usize = 1_000;

/// Validates and sends the file. The exit code is 5 if any outcome is unknown, otherwise that of the worst outcome.
pub async fn run(
    context: &mut Context,
    path: &Path,
    args: &FileArgs,
    prefix: Option<&str>,
    metadata: &Metadata,
) -> Result<(), Failure> {
    let file = PaymentFile::read(files::open(path)?, &SCHEMA, args, prefix)?;
    for line in file.notes() {
        note(&line);
    }
    if file.row_count() == 0 {
        note("warning: the file contains no payments");
    }
    // Report an unreachable node once, not for each row.
    context.node.connect().await?;
    let mut priced = Priced::new(file, &context.node, None).await?;
    if !args.allows(Allow::RepaddedIds) {
        padding::check(&context.node, &mut priced).await?;
    }
    let recorded = match prefix {
        Some(prefix) if priced.transfers > 0 => {
            rerun::recorded_lines(&context.node, &mut priced, prefix, metadata).await?
        }
        _ => Vec::new(),
    };
    if args.dry_run {
        preview(context, &mut priced, &recorded, metadata).await?;
        if !context.out.is_json() && priced.transfers > 0 {
            note("balances were not checked");
        }
    } else if !context.out.is_json() && priced.transfers > 0 {
        note(&format!("{} totalling {}", counted(priced.transfers, "transfer"), priced.totals_text()));
    }
    if !context.out.is_json() && !recorded.is_empty() {
        let verb = if recorded.len() == 1 { "was" } else { "were" };
        note(&format!("{} of them {verb} recorded by an earlier run and will not be executed again", recorded.len()));
    }
    if args.dry_run { Ok(()) } else { send(context, &mut priced, metadata).await }
}

/// Builds a row's request.
fn transfer(Row { id, from, to, memo, date, .. }: Row, amount: Money, metadata: &Metadata) -> Result<Request, Failure> {
    let id = id.expect("the schema has ids");
    Ok(Request { metadata: metadata.clone(), ..request(id, date, Leg { from, to, amount, memo }.into())? })
}
