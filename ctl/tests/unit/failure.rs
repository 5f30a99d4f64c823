use bankctl::internals::failure::*;
use raftbank_api::{ApiError, FailKind};

#[test]
fn unknown_request_hint_warns_that_a_write_may_still_commit() {
    let error = ApiError::new(FailKind::Refused, "unknown_request", "no request with this id");
    let next = Failure::from(error).next.concat();
    assert!(next.contains("may yet commit") && next.contains("same --id"), "{next}");
}
