use raftbank_httpd::internals::metrics::{OUTCOMES, outcome};

#[test]
fn every_status_maps_to_a_preregistered_outcome() {
    for status in 100..600 {
        assert!(OUTCOMES.contains(&outcome(status)), "{status}");
    }
}
