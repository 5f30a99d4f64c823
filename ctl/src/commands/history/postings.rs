//! The rows of `history` and `statement`, in every output format.

use raftbank_client::bodies::PostingBody;
use raftbank_client::journal::CsvWriter;
use raftbank_client::{Posting, PostingStream, StatementHeader};
use raftbank_ledger::{Account, Asset, LineKind, Outcome};
use serde::Serialize;

use crate::failure::Failure;
use crate::output::report::ReportOutput;
use crate::output::table::Table;
use crate::output::{csv, describe};

/// Writes postings in one format.
pub enum PostingWriter {
    Table(Table<8>),
    Csv(CsvWriter),
    /// The items of a JSON list that the caller has begun.
    JsonList,
    /// One JSON result for each posting.
    JsonLines,
}

#[derive(Serialize)]
struct PostingLine<'a> {
    account: &'a str,
    #[serde(flatten)]
    posting: PostingBody,
}

impl PostingWriter {
    pub fn table() -> Self {
        Self::Table(Table::new(["DATE", ">BLOCK", "ID", "VERB", "WITH", ">CHANGE", ">BALANCE", "~NOTE"]))
    }

    /// Writes the CSV header.
    pub fn csv(report: &mut ReportOutput, has_metadata: bool) -> Self {
        let writer = CsvWriter::new(csv::audience(), has_metadata);
        writer.posting_header(&mut report.text);
        Self::Csv(writer)
    }

    /// Writes the postings of a stream as they arrive, until the reader closes the pipe.
    pub async fn write_all(&mut self, report: &mut ReportOutput, stream: &mut PostingStream) -> Result<(), Failure> {
        while let Some(postings) = stream.next().await? {
            let StatementHeader { account, asset, .. } = stream.header();
            self.write(report, account, *asset, &postings);
            if !report.advance(stream.progress()).await {
                break;
            }
        }
        Ok(())
    }

    pub fn write(&mut self, report: &mut ReportOutput, account: &Account, asset: Asset, postings: &[Posting]) {
        for posting in postings {
            match self {
                Self::Table(table) => table.row(&mut report.text, row(posting, asset)),
                Self::Csv(writer) => writer.posting(&mut report.text, posting, asset),
                Self::JsonList => report.item(PostingBody::new(posting, asset)),
                Self::JsonLines => {
                    report.json_line(PostingLine {
                        account: account.as_str(),
                        posting: PostingBody::new(posting, asset),
                    });
                }
            }
        }
    }
}

/// Explains a step that the verb and the change alone do not.
fn step_note(Posting { leg, kind, pending, amount, .. }: &Posting) -> Option<String> {
    Some(match ((*kind)?, pending) {
        (LineKind::Adjust, Some(hold)) => format!("adjusts {hold} to {}", (*amount)?),
        (LineKind::PartialCapture, Some(hold)) => format!("captures part of {hold}"),
        (LineKind::Capture, Some(hold)) if leg.is_some() => format!("captures {hold}"),
        (LineKind::Void, Some(hold)) if leg.is_some() => format!("releases {hold}"),
        (LineKind::Open, _) => "opens the account".to_owned(),
        (LineKind::Draw, _) if amount.is_none() => "draws nothing".to_owned(),
        _ => return None,
    })
}

fn row(posting: &Posting, asset: Asset) -> [String; 8] {
    let is_refused = posting.outcome != Outcome::Committed;
    let refused_amount = if is_refused { posting.amount } else { None };
    let notes = [
        is_refused.then(|| posting.outcome.code().to_owned()),
        posting.is_forced.then(|| "forced".to_owned()),
        step_note(posting),
        refused_amount.map(|amount| format!("asked for {amount}")),
        posting.holds.map(|amount| format!("holds {amount}")),
        posting.reverses.as_ref().map(|id| format!("refunds {id}")),
        posting.returned.as_ref().map(|(amount, by)| format!("{amount} refunded, most recently by {by}")),
        (!posting.memo.is_empty()).then(|| format!("{:?}", posting.memo)),
        (!posting.by.is_empty()).then(|| format!("by {}", posting.by)),
        (!posting.metadata.is_empty()).then(|| describe::pairs(&posting.metadata).join(" ")),
    ];
    [
        posting.date.to_string(),
        posting.height.to_string(),
        posting.id.to_string(),
        describe::verb(posting.verb).to_owned(),
        posting.counterpart.as_ref().map(ToString::to_string).unwrap_or_default(),
        if posting.change > 0 { format!("+{}", asset.show(posting.change)) } else { asset.show(posting.change) },
        asset.show(posting.balance),
        notes.into_iter().flatten().collect::<Vec<_>>().join("  "),
    ]
}
