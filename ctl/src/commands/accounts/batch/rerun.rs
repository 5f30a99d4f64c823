//! Makes it safe to run a file again under the same `--id-prefix`.
//!
//! `PREFIX:LINE` ties a payment to its line. If an edit moves a row, it gets an id that was never used, and would be paid
//! again. So before anything is sent, every id of the prefix that the ledger has must still mean the same payment.

use raftbank_api::FailKind;
use raftbank_client::NodeClient;
use raftbank_ledger::{Entry, Leg, Metadata, Outcome, Request, Step};

use super::{lookups, transfer};
use crate::failure::Failure;
use crate::output::progress;
use crate::payment_file::{Priced, at_line};

/// How far past the last line ids are looked up, to notice rows that were removed.
const LINES_PAST_END: u64 = 1_000;
/// The number of ids whose blocks are read together.
const CHUNK_IDS: u64 = 16_384;

/// A row whose id is `PREFIX:number`.
struct Claim {
    number: u64,
    line: u64,
    digest: [u8; 16],
}

/// The file's rows that have an id with the prefix.
struct Claims<'a> {
    prefix: &'a str,
    /// Sorted by number.
    all: Vec<Claim>,
    has_own_ids: bool,
    last_number: u64,
}

/// The lines that the ledger already has, in order. Fails if it has an id of the prefix that the file contradicts.
pub async fn recorded_lines(
    node: &NodeClient,
    priced: &mut Priced,
    prefix: &str,
    metadata: &Metadata,
) -> Result<Vec<u64>, Failure> {
    let claims = Claims::of(priced, prefix, metadata)?;
    // Only a node that has caught up can say that an id is unused.
    claims.compare(&node.catch_up().await?).await
}

impl<'a> Claims<'a> {
    fn of(priced: &mut Priced, prefix: &'a str, metadata: &Metadata) -> Result<Self, Failure> {
        let mut all = Vec::with_capacity(priced.file.row_count());
        let mut has_own_ids = false;
        for row in priced.rows()? {
            let (row, amount) = row?;
            has_own_ids |= row.has_own_id;
            let line = row.line;
            let request = transfer(row, amount, metadata)?;
            // An id cell may spell out PREFIX:LINE, which lets a recorded row move.
            let digits = request.id.as_str().strip_prefix(prefix).and_then(|rest| rest.strip_prefix(':'));
            if let Some(number) =
                digits.filter(|digits| !digits.starts_with('0')).and_then(|digits| digits.parse().ok())
            {
                all.push(Claim { number, line, digest: digest(&request) });
            }
        }
        all.sort_unstable_by_key(|claim| (claim.number, claim.line));
        Ok(Self { prefix, all, has_own_ids, last_number: priced.file.line_count() + LINES_PAST_END })
    }

    async fn compare(&self, node: &NodeClient) -> Result<Vec<u64>, Failure> {
        let mut lines = Vec::new();
        let mut show = progress("ids looked up");
        for first in (1..=self.last_number).step_by(CHUNK_IDS as usize) {
            let last = self.last_number.min(first + CHUNK_IDS - 1);
            let id = |number| format!("{}:{number}", self.prefix);
            let located = lookups::locate(node, (first..=last).collect(), id).await?;
            let mut conflicts = Vec::new();
            lookups::entries(node, located, |number, entry, has_local_date| {
                match self.match_entry(number, entry, has_local_date) {
                    Ok(line) => lines.extend(line),
                    Err(failure) => conflicts.push((number, failure)),
                }
            })
            .await?;
            if let Some((_, failure)) = conflicts.into_iter().min_by_key(|(number, _)| *number) {
                return Err(failure);
            }
            show(last, self.last_number);
        }
        lines.sort_unstable();
        Ok(lines)
    }

    /// Returns the line that repeats a recorded request, or fails if the file contradicts it.
    fn match_entry(&self, number: u64, entry: &Entry, has_local_date: bool) -> Result<Option<u64>, Failure> {
        let undated = || Request { date: None, ..entry.request.clone() };
        let claim = self.all.get(self.all.partition_point(|claim| claim.number < number));
        let was_paid = entry.outcome == Outcome::Committed;
        let (line, now) = match claim.filter(|claim| claim.number == number) {
            Some(claim) if claim.digest == digest(&entry.request) => return Ok(Some(claim.line)),
            Some(claim) if has_local_date && claim.digest == digest(&undated()) => return Ok(Some(claim.line)),
            Some(claim) => (claim.line, "the row has since changed"),
            // A refused row is retried under a new id.
            None if !was_paid && self.has_own_ids => return Ok(None),
            None => (number, "no row has that id any more"),
        };
        let id = &entry.request.id;
        let prefix = self.prefix;
        let what = match &entry.request.steps()[..] {
            [Step::Transfer(Leg { from, to, amount, .. })] => format!("{from} -> {to} {amount}"),
            _ => crate::output::describe::verb(entry.request.verb()).to_owned(),
        };
        let outcome = if was_paid { "committed" } else { "refused" };
        let message = format!("{id} was {outcome} in an earlier run ({what}), and {now}");
        let next = vec![
            format!(
                "add an id column: keep the original id ({prefix}:LINE, with the original line number) for rows \
                 that were paid, and give new or refused rows new ids"
            ),
            "undo any change to a paid row: under a new id it is paid again; to correct it, use bankctl refund"
                .to_owned(),
            "if this is a different file and none of its rows has been paid, use a new --id-prefix".to_owned(),
        ];
        Err(at_line(line, Failure { next, ..Failure::new(FailKind::Refused, "id_reused", message) }))
    }
}

/// Half of the digest by which the ledger tells a retry from another request.
fn digest(request: &Request) -> [u8; 16] {
    let digest = request.digest();
    std::array::from_fn(|at| digest.0[at])
}
