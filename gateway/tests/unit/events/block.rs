use raftbank_httpd::internals::events::block::Events;
use raftbank_httpd::internals::rights::{Rights, Role};

#[test]
fn event_with_a_flipped_bit_is_not_sent() {
    let rights = Rights { roles: vec![Role::Audit], accounts: Vec::new(), payees: Vec::new(), up_to: Vec::new() };
    let mut events = Events::of_bytes(7, 3);
    assert!(events.part(&rights, None, 0, false).is_some_and(|(part, _)| part.contains("xxx")));
    events.all[0].data = "xyx".to_owned();
    assert!(events.part(&rights, None, 0, false).is_none());
}
