//! Translates a filter's type and state into tags, by which the node skips requests that cannot match.

use raftbank_client::api::{TagClause, Tags};
use raftbank_client::payment::main_step;

use super::filter::{Filter, Type};

/// Returns clauses, of which every matching request meets at least one.
pub fn clauses(filter: &Filter, is_restricted: bool, has_zone: bool) -> Vec<TagClause> {
    // The tags describe a request as a whole. They decide exactly unless the request is ambiguous, or its row shows only
    // some of its lines, as for a restricted token or one account. Such requests get a looser clause.
    let mut cases = vec![Tags::NONE, Tags::AMBIGUOUS];
    if is_restricted {
        cases.push(Tags::COMPOUND);
    }
    let mut clauses = Vec::new();
    for case in cases {
        let is_exact = case == Tags::NONE;
        let of_type = of_type(filter.kind, is_exact).and(TagClause::requiring(case));
        match filter.state {
            Some(state) => {
                clauses.extend(state.candidates(is_exact, has_zone).iter().map(|clause| clause.and(of_type)))
            }
            None => clauses.push(of_type),
        }
    }
    clauses
}

fn of_type(kind: Type, is_exact: bool) -> TagClause {
    match kind {
        Type::Payments => TagClause::forbidding(Tags::NO_PAYMENT),
        // The kinds of one type share the tags of the first.
        Type::Of(kinds) => TagClause::requiring(main_step(kinds[0], is_exact)),
        Type::Forced => TagClause::requiring(Tags::FORCED),
        Type::All => TagClause::default(),
    }
}
