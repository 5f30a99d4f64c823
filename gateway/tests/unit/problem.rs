use raftbank_client::ApiError;
use raftbank_client::api::FailKind;
use raftbank_httpd::internals::problem::Problem;

#[test]
fn failure_kinds_map_to_statuses() {
    for (kind, code, status, lookup) in [
        (FailKind::Usage, "bad_range", 400, 400),
        (FailKind::Refused, "insufficient_funds", 422, 422),
        (FailKind::Refused, "id_reused", 409, 409),
        (FailKind::Refused, "unknown_account", 422, 404),
        (FailKind::NotExecuted, "no_leader", 503, 503),
        (FailKind::Unknown, "outcome_unknown", 504, 504),
        (FailKind::Corruption, "bad_block", 500, 500),
    ] {
        let problem = Problem::from(ApiError::new(kind, code, "why"));
        assert_eq!((problem.status, problem.clone().of_lookup().status), (status, lookup), "{code}");
    }
}
