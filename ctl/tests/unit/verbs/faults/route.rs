use bankctl::internals::verbs::faults::route::*;
use raftbank_api::{ApiError, FailKind};

#[test]
fn user_who_may_not_ask_the_node_gets_unreachable_and_the_remedy() {
    for has_relay in [false, true] {
        let of_socket = ApiError::new(FailKind::NotExecuted, "unreachable", "no relay");
        let failure = undelivered(of_socket, ApiError::new(FailKind::Refused, "not_permitted", "use sudo"), has_relay);
        assert_eq!((failure.kind, &*failure.code), (FailKind::NotExecuted, "unreachable"));
        assert!(failure.message.ends_with("use sudo"));
    }
}
