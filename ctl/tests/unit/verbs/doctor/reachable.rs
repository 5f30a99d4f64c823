use std::sync::{Arc, Barrier};
use std::time::Duration;

use bankctl::internals::verbs::doctor::reachable::*;
use raftbank_api::Level;
use raftbank_wire::dial::Dialer;

#[tokio::test]
async fn slow_lookup_is_not_blamed_on_the_relay() {
    for (is_connected, level) in [(true, Level::Warning), (false, Level::Problem)] {
        let (address, done) = ("relay.invalid:7400", Arc::new(Barrier::new(2)));
        let waiting = Arc::clone(&done);
        let silent = move |_: &str| {
            waiting.wait();
            Ok(Vec::new())
        };
        let dialer = Dialer::with_resolver(address, Arc::new(silent));
        let findings = probe(dialer, address.to_owned(), is_connected, Duration::from_millis(1)).await;
        done.wait();
        assert!(matches!(&findings[..], [only] if only.check == LOOKUP && only.level == level), "{findings:?}");
    }
}
