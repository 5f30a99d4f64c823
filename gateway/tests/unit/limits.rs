mod connections;
mod queue;

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Instant;

use raftbank_client::ledger::Author;
use raftbank_httpd::internals::limits::*;

#[test]
fn dropped_permit_is_released() {
    let permits = Permits::new(2, 3);
    let mine = [permits.take("a").unwrap(), permits.take("a").unwrap()];
    assert!(permits.take("a").is_none());
    let other = permits.take("b").unwrap();
    assert!(permits.take("b").is_none(), "three in total");
    drop(mine);
    assert!(permits.take("b").is_some() && permits.take("a").is_some());
    drop(other);
    assert_eq!(*permits.taken.lock().unwrap(), (HashMap::new(), 0));
}

#[test]
fn response_holds_its_permit_until_fully_sent() {
    let (permits, token) = (Permits::new(1, 1), Author::parse("a").unwrap());
    let rest = until_sent(permits.take(token.clone()).unwrap(), vec![1, 2]).split_off(1);
    assert!(permits.take(token.clone()).is_none());
    drop(rest);
    assert!(permits.take(token).is_some());
}

#[test]
fn batch_fits_beside_other_requests_and_its_excess_is_carried_over() {
    let rate = Rate::new(10);
    let start = Instant::now();
    let singles = |second: u32| (0..20).filter(|_| rate.count(&(), 0, 1, start + SECOND * second)).count();
    assert!((0..5).all(|_| rate.count(&(), 0, 1, start)));
    assert!(rate.count(&(), 1, 10, start));
    assert!(!rate.count(&(), 1, 10, start));
    assert_eq!([0, 1, 2].map(singles), [0, 6, 10]);
}

#[test]
fn rates_are_limited_per_token_and_per_address() {
    let limits = Limits::new(3);
    let [a, b] = ["a", "b"].map(|name| Author::parse(name).unwrap());
    assert_eq!((0..5).filter(|_| limits.begin(&a).is_some()).count(), 3);
    assert!(limits.begin(&b).is_some());
    let address = IpAddr::from([127, 0, 0, 1]);
    assert_eq!((0..50).filter(|_| limits.wrong_secret(address)).count(), 10);
    assert!(Limits::new(0).begin(&a).is_some());
}
