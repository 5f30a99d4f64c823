//! Translates a filter's type and state into tags, by which the node skips requests that cannot match.

use raftbank_client::api::{TagClause, Tags};
use raftbank_client::ledger::LineKind;

use super::filter::{Filter, Type};
use crate::ui::payment_state::State;

/// Clauses of which every match meets one. The rows of a restricted token, or for one account, are made of only some of
/// a request's lines.
pub fn clauses(filter: &Filter, is_restricted: bool) -> Vec<TagClause> {
    let cases = [Tags::NONE, Tags::AMBIGUOUS].into_iter().chain(is_restricted.then_some(Tags::COMPOUND));
    let of_case = |case: Tags| {
        let is_exact = case == Tags::NONE;
        let of_type = of_type(filter.kind, is_exact).and(case.without(Tags::NONE));
        let of_state = filter.state.map_or_else(|| vec![TagClause::default()], |state| of_state(state, is_exact));
        of_state.into_iter().map(move |clause| clause.and(of_type))
    };
    cases.flat_map(of_case).collect()
}

/// `is_exact`: the tags determine the row. Otherwise any of the request's steps may be its main one.
fn main(kind: LineKind, is_exact: bool) -> Tags {
    if is_exact { Tags::main(kind as u8) } else { Tags::step(kind as u8) }
}

fn of_type(kind: Type, is_exact: bool) -> TagClause {
    match kind {
        Type::Payments => Tags::NONE.without(Tags::NO_PAYMENT),
        // The kinds of one type share the tags of the first.
        Type::Of(kinds) => main(kinds[0], is_exact).without(Tags::NONE),
        Type::Forced => Tags::FORCED.without(Tags::NONE),
        Type::All => TagClause::default(),
    }
}

/// Mirrors [`PaymentSummary::new`](crate::ui::payment_summary::PaymentSummary::new).
fn of_state(state: State, is_exact: bool) -> Vec<TagClause> {
    let exactly = |tags: Tags| tags.when(is_exact);
    let [hold, capture, void] = [LineKind::Hold, LineKind::Capture, LineKind::Void].map(|kind| main(kind, is_exact));
    // These take precedence over all other states.
    let undone = Tags::REFUSED | exactly(Tags::REFUNDED);
    let closed = undone | Tags::HOLDS_ENDED;
    match state {
        State::Declined => vec![Tags::REFUSED.without(Tags::NONE)],
        State::Refunded => vec![(Tags::REFUNDED | exactly(Tags::REFUNDED_IN_FULL)).without(Tags::NONE)],
        State::PartlyRefunded => vec![Tags::REFUNDED.without(exactly(Tags::REFUNDED_IN_FULL))],
        State::FutureDated => vec![Tags::DATED_AHEAD.without(undone)],
        State::Pending => vec![hold.without(closed | exactly(Tags::FOUR_EYES | Tags::HOLD_CAPTURED))],
        State::AwaitingApproval => vec![Tags::FOUR_EYES.without(closed)],
        State::PartlyCaptured => vec![Tags::HOLD_CAPTURED.without(closed | exactly(Tags::FOUR_EYES))],
        State::Captured => {
            vec![capture.without(undone), (Tags::HOLD_CAPTURED | exactly(Tags::HOLDS_ENDED)).without(undone)]
        }
        State::Voided => vec![void.without(undone), Tags::HOLD_VOIDED.without(undone)],
        State::Expired => vec![Tags::HOLD_EXPIRED.without(undone)],
        State::Completed => vec![Tags::NONE.without(undone | exactly(hold | capture | void))],
    }
}
