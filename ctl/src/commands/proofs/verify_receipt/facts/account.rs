//! The facts of a receipt that proves one account's movements.

use raftbank_ledger::{Account, LineKind, MovementLeaf, MovementRecord, Outcome};

use super::{Fact, LATER_CHANGES, LATER_REFUNDS, Rows, State, fact, movement, readable_time, release, value_date};

/// The facts of an account's leaf in a block of this time. The state comes first.
pub fn of_account(account: &Account, leaf: &MovementLeaf, time_ms: u64) -> Vec<Fact> {
    let mut rows = Rows { facts: Vec::new(), prefix: "", executed_ms: Some(time_ms) };
    let has = |is_wanted: fn(LineKind) -> bool| leaf.movements.iter().any(|each| is_wanted(each.kind));
    rows.push("state", State::of(Outcome::Committed, &leaf.movements).to_string());
    if has(LineKind::moves_money) || leaf.date().is_some() {
        rows.push("value date", value_date(leaf.date(), time_ms));
    }
    rows.push("account", format!("{account}: these are all of its movements in the request"));
    for each in &leaf.movements {
        rows.facts.push(of_movement(each));
        rows.memo(&each.leg.memo);
    }
    rows.push("request id", leaf.id().as_str());
    rows.push("recorded", readable_time(time_ms));
    rows.push("not shown", "what the request moved between other accounts, its author and its metadata");
    if has(|kind| kind.moves_money() && kind != LineKind::Refund) {
        rows.push("not shown", LATER_REFUNDS);
    }
    if has(|kind| matches!(kind, LineKind::Hold | LineKind::Adjust | LineKind::PartialCapture)) {
        rows.push("not shown", LATER_CHANGES);
    }
    rows.facts
}

fn of_movement(MovementRecord { kind, is_forced, leg, hold, refunds, .. }: &MovementRecord) -> Fact {
    let label = match kind {
        LineKind::Transfer | LineKind::Deposit | LineKind::Withdrawal => "paid",
        LineKind::Hold => "held",
        LineKind::Capture | LineKind::PartialCapture => "captured",
        LineKind::Void => "released",
        LineKind::Refund => "refunded",
        LineKind::Draw => "drawn",
        LineKind::Adjust => "now held",
        LineKind::Open => "opened",
    };
    let forced = if *is_forced { "FORCED " } else { "" };
    let open = if *kind == LineKind::PartialCapture { " stays open" } else { "" };
    let refunds = refunds.as_ref().map(|id| format!(" for {id}")).unwrap_or_default();
    let hold = hold.as_ref().map(|id| format!(" (hold {id}{open})")).unwrap_or_default();
    let words = if *kind == LineKind::Void { release } else { movement };
    fact(label, format!("{forced}{}{refunds}{hold}", words(leg.amount, &leg.from, &leg.to)))
}
