//! Translates a filter's type and state into tags, by which the node skips requests that cannot match.

use raftbank_client::api::{TagClause, Tags};
use raftbank_frontend::payment::main_step;

use super::filter::{Filter, Type};

/// Clauses of which every match meets one. The rows of a restricted token, or for one account, are made of only some of
/// a request's lines.
pub fn clauses(filter: &Filter, is_restricted: bool, has_zone: bool) -> Vec<TagClause> {
    let cases = [Tags::NONE, Tags::AMBIGUOUS].into_iter().chain(is_restricted.then_some(Tags::COMPOUND));
    let of_case = |case: Tags| {
        let is_exact = case == Tags::NONE;
        let of_type = of_type(filter.kind, is_exact).and(case.without(Tags::NONE));
        let of_state =
            filter.state.map_or_else(|| vec![TagClause::default()], |state| state.candidates(is_exact, has_zone));
        of_state.into_iter().map(move |clause| clause.and(of_type))
    };
    cases.flat_map(of_case).collect()
}

fn of_type(kind: Type, is_exact: bool) -> TagClause {
    match kind {
        Type::Payments => Tags::NONE.without(Tags::NO_PAYMENT),
        // The kinds of one type share the tags of the first.
        Type::Of(kinds) => main_step(kinds[0], is_exact).without(Tags::NONE),
        Type::Forced => Tags::FORCED.without(Tags::NONE),
        Type::All => TagClause::default(),
    }
}
