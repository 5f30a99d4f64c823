//! `dev messages`: prints the messages between nodes, and marks those that an injected fault drops.
//!
//! Nodes report what they send. Messages are encrypted, so a relay cannot say which of them it has dropped; their fate
//! follows from its faults just before and just after.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use raftbank_api::WatchEvent;
use raftbank_client::{RelayClient, when};
use raftbank_frontend::faults::Faults;
use raftbank_os::time::now_ms;
use serde_json::json;
use tokio::time::timeout;

use super::events::{Leaders, is_running, subscribe};
use super::{control, layout};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::paths::CONTROL_SOCKET;
use crate::local::sockets;
use crate::output::{note, reader_has_gone};
use crate::verbs::watch;

/// The `kind` of a heartbeat message.
const HEARTBEAT: &str = "heartbeat";
/// The most events that are judged by one reading of the faults.
const BATCH_MAX: usize = 1_024;
/// The faults are read at least this often, so that the last reading is recent when a message arrives.
const FAULTS_INTERVAL: Duration = Duration::from_millis(50);
const RELAY_TIMEOUT: Duration = Duration::from_millis(500);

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
    while !reader_has_gone() {
        let mut batch = Vec::new();
        if timeout(FAULTS_INTERVAL, events.recv_many(&mut batch, BATCH_MAX)).await == Ok(0) {
            note("the cluster has stopped");
            break;
        }
        let after = Faults::read(&relays, RELAY_TIMEOUT).await;
        for event in batch {
            if let Some(new_leader) = leaders.new_leader(&event) {
                context.out.result(watch::render(event).0, || format!("{}  {new_leader}", when::clock(now_ms())));
            } else if let WatchEvent::Message { from, to, .. } = &event {
                let fate = Fate::of(from, to, before.as_ref()).or_if_changed(Fate::of(from, to, after.as_ref()));
                if filter.includes(&event, fate, &mut last) {
                    print(context, event, fate);
                }
            }
        }
        before = after;
    }
    Ok(())
}

fn print(context: &Context, event: WatchEvent, fate: Fate) {
    let (mut object, text) = watch::render(event);
    let (is_dropped, mark) = match fate {
        Fate::Forwarded => (Some(false), String::new()),
        Fate::Dropped(fault) => (Some(true), context.out.red(&format!("  [dropped: {fault}]"))),
        Fate::Uncertain(why) => (None, format!("  [perhaps dropped: {why}]")),
    };
    object["dropped"] = json!(is_dropped);
    context.out.result(object, || text + &mark);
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
    use super::{Fate, LastMessages, MessageFilter, WatchEvent};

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
}
