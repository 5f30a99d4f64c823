//! Lists the requests that took effect on only one side of a fork.

use std::collections::BTreeSet;
use std::io;

use raftbank_api::settings::REVOKED_PREFIX;
use raftbank_client::when;
use raftbank_client::words::counted;
use raftbank_ledger::{Books, Entry, Operation, Outcome, Request, RequestId};
use raftbank_proofs::entry_json;
use serde_json::{Value, json};

use super::branch::{Action, Branch, Counterpart, money_moved};
use super::side::SideBlock;
use crate::failure::Failure;
use crate::output::describe;
use crate::output::report::ReportOutput;

/// What keeps a request from being repeated on the other side as it is.
struct Conflicts<'a> {
    is_id_used: bool,
    has_equal: bool,
    ambiguous_targets: BTreeSet<&'a RequestId>,
    also_captured: BTreeSet<&'a RequestId>,
    also_refunded: BTreeSet<&'a RequestId>,
}

/// Appends the requests of both sides: as the items of a JSON list, or as text.
pub async fn list(
    output: &mut ReportOutput,
    is_json: bool,
    names: [&str; 2],
    books: [&Books; 2],
    branches: [Branch; 2],
) -> Result<(), Failure> {
    let [left, right] = branches;
    let (left_requests, left_blocks) = left.finish().map_err(no_room)?;
    let (right_requests, right_blocks) = right.finish().map_err(no_room)?;
    let sides = [(left_blocks, &left_requests, &right_requests), (right_blocks, &right_requests, &left_requests)];
    for (side, (blocks, own, other)) in sides.into_iter().enumerate() {
        if !is_json {
            output.text += &format!("\nonly in {}:\n", names[side]);
        }
        let unmatched = other.unmatched_in(own);
        let mut count = 0_u64;
        for block in blocks {
            let block = block.map_err(no_room)?;
            for entry in block.block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
                let is_id_used = match other.counterpart(entry, books[side]) {
                    Counterpart::Same => continue,
                    Counterpart::Missing => false,
                    Counterpart::Different => true,
                };
                let conflicts = Conflicts {
                    is_id_used,
                    has_equal: unmatched.has_equal(entry, books[side]),
                    ambiguous_targets: own.ambiguous_targets(other, entry),
                    also_captured: unmatched.shared_targets(entry, Action::Capture),
                    also_refunded: unmatched.shared_targets(entry, Action::Refund),
                };
                count += 1;
                if is_json {
                    output.item(row_json(side, &block, entry, &conflicts));
                } else {
                    output.text += &row_text(&block, entry, books[side], &conflicts);
                }
            }
            if !output.advance((0, 0)).await {
                return Ok(());
            }
        }
        if !is_json {
            output.text += &format!("  {}\n", counted(count, "request"));
        }
    }
    Ok(())
}

fn row_json(
    side: usize,
    SideBlock { block, committed }: &SideBlock,
    entry: &Entry,
    conflicts: &Conflicts<'_>,
) -> Value {
    let list = |ids: &BTreeSet<&RequestId>| ids.iter().map(|id| id.as_str()).collect::<Value>();
    json!({
        "side": side, "height": block.header.height, "time_ms": block.header.time_ms, "committed": committed,
        "id_used_on_other_side": conflicts.is_id_used, "ambiguous_targets": list(&conflicts.ambiguous_targets),
        "also_captured": list(&conflicts.also_captured), "also_refunded": list(&conflicts.also_refunded),
        "equal_on_other_side": conflicts.has_equal, "request": entry_json(entry),
    })
}

fn row_text(
    SideBlock { block, committed }: &SideBlock,
    Entry { request, .. }: &Entry,
    books: &Books,
    conflicts: &Conflicts<'_>,
) -> String {
    let mut text = format!(
        "  block {}  {}  {}  {}  id {}",
        block.header.height,
        when::local(block.header.time_ms),
        describe::verb(request.verb()),
        arguments(request, books),
        request.id
    );
    if conflicts.is_id_used {
        text += "  (the other side has used this id differently)";
    }
    if conflicts.has_equal {
        text += "  (the other side has the same payment under another id)";
    }
    for id in &conflicts.ambiguous_targets {
        text += &format!("  ({id} is another request on the other side)");
    }
    for (done, ids) in [("captured", &conflicts.also_captured), ("refunded", &conflicts.also_refunded)] {
        for id in ids {
            text += &format!("  (the other side has also {done} {id})");
        }
    }
    if !committed {
        text += "  (not known to be committed)";
    }
    text + "\n"
}

/// The retired side answers no lookup, so a row must have all that is needed to repeat it.
fn arguments(request: &Request, books: &Books) -> String {
    let about = describe::about(request).join("; ");
    let operation = &request.operation;
    match operation {
        _ if operation.single_capture().is_some() => format!("{about}; {}", money_moved(operation, books)),
        Operation::Put { key, value } if key.starts_with(REVOKED_PREFIX.as_bytes()) => {
            format!("revokes a secret of the token {:?}", String::from_utf8_lossy(value))
        }
        _ => about,
    }
}

/// The failure of a branch's temporary file.
pub fn no_room(error: io::Error) -> Failure {
    Failure::internal(format!("cannot keep the differing blocks in a temporary file: {error}"))
        .hint("set TMPDIR to a directory with room for them")
}
