use std::time::Instant;

use bankctl::internals::dev::messages::{Fate, LastMessages, MessageFilter, REORDER_DELAY, ReorderBuffer};
use raftbank_api::WatchEvent;

#[test]
fn reply_that_arrives_first_is_printed_after_its_request() {
    let start = Instant::now();
    let later = start + REORDER_DELAY / 2;
    let mut lines = ReorderBuffer(Vec::new());
    lines.push(2, start, "reply");
    assert_eq!(lines.take_due(later).count(), 0);
    lines.push(1, later, "request");
    lines.push(2, later, "next");
    assert!(lines.take_due(start + REORDER_DELAY).eq(["request", "reply"]));
    assert!(lines.take_due(later + REORDER_DELAY).eq(["next"]));
}

fn message(from: &str, to: &str, kind: &str, says: &str) -> WatchEvent {
    let [from, to, kind, says] = [from, to, kind, says].map(str::to_owned);
    WatchEvent::Message { from, to, time_ms: 0, kind, says }
}

#[test]
fn filter_hides_heartbeats_repeats_and_other_nodes() {
    let events = [
        message("n1", "n2", "vote", "asks"),
        message("n2", "n1", "vote-granted", "votes"),
        message("n1", "n2", "heartbeat", "leads"),
        message("n2", "n1", "append-reply", "has 3"),
        message("n2", "n1", "append-reply", "has 3"),
        message("n3", "n1", "append-reply", "has 3"),
        message("n2", "n1", "append-reply", "has 4"),
    ];
    let filter = |between: Option<[&str; 2]>, all| {
        let (filter, mut last) =
            (MessageFilter { between: between.map(|pair| pair.map(str::to_owned)), all }, LastMessages::new());
        (0..events.len()).filter(|at| filter.includes(&events[*at], Fate::Forwarded, &mut last)).collect::<Vec<_>>()
    };
    assert_eq!(filter(None, false), [0, 1, 3, 5, 6]);
    assert_eq!(filter(Some(["n2", "n1"]), false), [0, 1, 3, 6]);
    assert_eq!(filter(Some(["n1", "n3"]), true), [5]);
    assert_eq!(filter(None, true).len(), events.len());
}
