//! A movement as one line of a receipt.

use raftbank_ledger::{LineKind, MovementRecord};
use serde_json::{Value, json};

use super::read::{Fields, parse_value};
use super::write::transfer;
use crate::error::ProofError;

const WHAT: &str = "the movement";

fn kind_name(kind: LineKind) -> &'static str {
    match kind {
        LineKind::Transfer => "transfer",
        LineKind::Deposit => "deposit",
        LineKind::Withdrawal => "withdrawal",
        LineKind::Hold => "hold",
        LineKind::Capture => "capture",
        LineKind::Void => "void",
        LineKind::Refund => "refund",
        LineKind::Draw => "draw",
        LineKind::PartialCapture => "partial_capture",
        LineKind::Adjust => "adjust",
        LineKind::Open => "open",
    }
}

/// A movement with everything that is hashed.
pub fn movement_json(MovementRecord { kind, is_forced, leg, hold, refunds, .. }: &MovementRecord) -> Value {
    let mut object = json!({ "kind": kind_name(*kind) });
    transfer(&mut object, &leg.from, &leg.to, leg.amount, &leg.memo);
    if *is_forced {
        object["force"] = json!(true);
    }
    for (field, id) in [("hold", hold), ("refunds", refunds)] {
        if let Some(id) = id {
            object[field] = json!(id.as_str());
        }
    }
    object
}

/// Reads [`movement_json`]. The caller checks its spelling.
pub(crate) fn parse_movement(line: &str) -> Result<MovementRecord, ProofError> {
    let value = parse_value(WHAT, line)?;
    let fields = Fields::of(WHAT, &value)?;
    let name = fields.text("kind")?;
    let kind = LineKind::ALL.into_iter().find(|kind| kind_name(*kind) == name).ok_or_else(|| fields.invalid("kind"))?;
    let mut movement = MovementRecord::new(kind, fields.leg()?).map_err(|error| ProofError::malformed(WHAT, error))?;
    let id = |field: &str| fields.object.contains_key(field).then(|| fields.id(field)).transpose();
    movement.is_forced = fields.object.contains_key("force");
    movement.hold = id("hold")?;
    movement.refunds = id("refunds")?;
    Ok(movement)
}
