//! `dev messages`: prints the messages between nodes, and marks those that an injected fault drops.
//!
//! Nodes report what they send. Messages are encrypted, so a relay cannot say which of them it has dropped; their fate
//! follows from its faults just before and just after.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use raftbank_api::WatchEvent;
use raftbank_client::faults::Faults;
use raftbank_client::{RelayClient, when};
use raftbank_os::time::now_ms;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::events::{Leaders, is_running, subscribe};
use super::{control, layout};
use crate::commands::cluster::watch;
use crate::context::Context;
use crate::failure::Failure;
use crate::local::paths::CONTROL_SOCKET;
use crate::local::sockets;
use crate::output::{note, reader_has_gone};

/// The `kind` of a heartbeat message.
const HEARTBEAT: &str = "heartbeat";
/// The most events that are judged by one reading of the faults.
const BATCH_MAX: usize = 1_024;
/// The faults are read at least this often, so that the last reading is recent when a message arrives.
const FAULTS_INTERVAL: Duration = Duration::from_millis(50);
const RELAY_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a line waits for earlier lines from other nodes.
const REORDER_DELAY: Duration = Duration::from_millis(100);

/// Two node names.
pub type Pair = [String; 2];

/// Selects the messages to print.
#[derive(Debug)]
pub struct MessageFilter {
    pub between: Option<Pair>,
    /// Include heartbeats and repeated messages.
    pub all: bool,
}

/// Prints messages until the cluster stops or the output is closed.
pub async fn run(context: &Context, dir: &Path, filter: MessageFilter) -> Result<(), Failure> {
    if !is_running(dir).await {
        return Err(control::not_running(dir));
    }
    let nodes = layout::nodes_of(dir);
    if let Some(unknown) = filter.between.iter().flatten().find(|name| !nodes.contains_key(*name)) {
        let names = nodes.keys().cloned().collect::<Vec<_>>().join(", ");
        return Err(Failure::usage("unknown_member", format!("unknown node {unknown}; the nodes are {names}")));
    }
    let relays = [RelayClient::of_any(sockets::relays(&dir.join(CONTROL_SOCKET), dir), RELAY_TIMEOUT)];
    let mut before = Faults::read(&relays, RELAY_TIMEOUT).await;
    let mut events = subscribe(dir.to_owned(), true);
    let mut leaders = Leaders::default();
    let mut last = LastMessages::new();
    let mut lines = ReorderBuffer(Vec::new());
    let mut newest_ms = None;
    let print = |(object, text): Line| context.out.result(object, || text);
    while !reader_has_gone() {
        let mut batch = Vec::new();
        if timeout(FAULTS_INTERVAL, events.recv_many(&mut batch, BATCH_MAX)).await == Ok(0) {
            for line in lines.take_due(Instant::now() + REORDER_DELAY) {
                print(line);
            }
            note("the cluster has stopped");
            break;
        }
        let received = Instant::now();
        let after = Faults::read(&relays, RELAY_TIMEOUT).await;
        for event in batch {
            if let Some(new_leader) = leaders.new_leader(&event) {
                // This event has no time of its own, so it follows the messages that have arrived before it.
                let text = format!("{}  {new_leader}", when::clock(newest_ms.unwrap_or_else(now_ms)));
                lines.push(newest_ms.unwrap_or(0), received, (watch::render(event).0, text));
            } else if let WatchEvent::Message { from, to, time_ms, .. } = &event {
                newest_ms = newest_ms.max(Some(*time_ms));
                let fate = Fate::of(from, to, before.as_ref()).or_if_changed(Fate::of(from, to, after.as_ref()));
                if filter.includes(&event, fate, &mut last) {
                    lines.push(*time_ms, received, render(context, event, fate));
                }
            }
        }
        for line in lines.take_due(received) {
            print(line);
        }
        before = after;
    }
    Ok(())
}

/// An event as JSON and as text.
type Line = (Value, String);

/// Sorts lines by their time. Each node reports on its own connection, so a reply can arrive before its request.
struct ReorderBuffer<T>(Vec<Waiting<T>>);

struct Waiting<T> {
    time_ms: u64,
    due: Instant,
    line: T,
}

impl<T> ReorderBuffer<T> {
    fn push(&mut self, time_ms: u64, received: Instant, line: T) {
        let at = self.0.partition_point(|waiting| waiting.time_ms <= time_ms);
        self.0.insert(at, Waiting { time_ms, due: received + REORDER_DELAY, line });
    }

    /// Removes the lines that have waited long enough, together with all earlier lines.
    fn take_due(&mut self, now: Instant) -> impl Iterator<Item = T> {
        let count = self.0.iter().rposition(|waiting| waiting.due <= now).map_or(0, |last| last + 1);
        self.0.drain(..count).map(|waiting| waiting.line)
    }
}

fn render(context: &Context, event: WatchEvent, fate: Fate) -> Line {
    let (mut object, text) = watch::render(event);
    let (is_dropped, mark) = match fate {
        Fate::Forwarded => (Some(false), String::new()),
        Fate::Dropped(fault) => (Some(true), context.out.red(&format!("  [dropped: {fault}]"))),
        Fate::Uncertain(why) => (None, format!("  [perhaps dropped: {why}]")),
    };
    object["dropped"] = json!(is_dropped);
    (object, text + &mark)
}

/// What the injected faults do to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Forwarded,
    Dropped(&'static str),
    Uncertain(&'static str),
}

impl Fate {
    fn of(from: &str, to: &str, faults: Option<&Faults>) -> Self {
        match faults {
            None => Self::Uncertain("no relay responds"),
            Some(faults) if faults.is_partitioned(from, to) => Self::Dropped("partition"),
            Some(faults) if faults.is_cut(from, to) => Self::Dropped("link cut"),
            Some(faults) if faults.loss_percent() >= 100.0 => Self::Dropped("loss"),
            Some(faults) if faults.loss_percent() > 0.0 => Self::Uncertain("random loss"),
            Some(_) => Self::Forwarded,
        }
    }

    fn or_if_changed(self, later: Self) -> Self {
        if self == later { self } else { Self::Uncertain("a fault began or ended") }
    }
}

/// The most recent message and its fate, per sender, receiver and kind.
type LastMessages = BTreeMap<[String; 3], (String, Fate)>;

impl MessageFilter {
    fn includes(&self, event: &WatchEvent, fate: Fate, last: &mut LastMessages) -> bool {
        let WatchEvent::Message { from, to, kind, says, .. } = event else { return false };
        if self.between.as_ref().is_some_and(|pair| !pair.contains(from) || !pair.contains(to)) {
            return false;
        }
        if self.all {
            return true;
        }
        if kind == HEARTBEAT {
            return false;
        }
        // Every heartbeat gets a reply, usually an identical one, so repeats are hidden too.
        let message = (says.clone(), fate);
        let previous = last.insert([from, to, kind].map(String::clone), message.clone());
        previous != Some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::{Fate, Instant, LastMessages, MessageFilter, REORDER_DELAY, ReorderBuffer, WatchEvent};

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
            let filter = MessageFilter { between: between.map(|pair| pair.map(str::to_owned)), all };
            let mut last = LastMessages::new();
            (0..events.len()).filter(|at| filter.includes(&events[*at], Fate::Forwarded, &mut last)).collect::<Vec<_>>()
        };
        assert_eq!(filter(None, false), [0, 1, 3, 5, 6]);
        assert_eq!(filter(Some(["n2", "n1"]), false), [0, 1, 3, 6]);
        assert_eq!(filter(Some(["n1", "n3"]), true), [5]);
        assert_eq!(filter(None, true).len(), events.len());
    }
}
