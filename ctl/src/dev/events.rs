//! Live events from a running cluster: leader changes and the messages between nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_api::{Interest, WatchEvent};
use raftbank_client::{NodeClient, when};
use raftbank_os::time::now_ms;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{control, layout};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::paths::CONTROL_SOCKET;
use crate::output::{note, reader_has_gone};
use crate::verbs::watch;

/// Capacity of the queue of events waiting to be printed.
const EVENTS_MAX: usize = 1_024;
/// How often to check for new nodes and that the cluster is still running.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RECONNECT_DELAY: Duration = Duration::from_millis(50);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Minimum interval between two reports of a leader change.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The `kind` of a heartbeat message.
const HEARTBEAT: &str = "heartbeat";

/// Two node names.
pub type Pair = [String; 2];

/// Selects the messages to print.
#[derive(Debug)]
pub struct MessageFilter {
    pub between: Option<Pair>,
    /// Include heartbeats and repeated messages.
    pub all: bool,
}

/// Merges the events of all nodes, across their restarts, until the cluster stops.
fn subscribe(dir: PathBuf, messages: bool) -> mpsc::Receiver<WatchEvent> {
    let (out, events) = mpsc::channel(EVENTS_MAX);
    tokio::spawn(async move {
        let (mut known, mut tasks) = (BTreeSet::new(), JoinSet::new());
        while !out.is_closed() && control::send(&dir.join(CONTROL_SOCKET), "hello").await.is_ok() {
            for (name, socket) in layout::nodes_of(&dir) {
                if known.insert(name.clone()) {
                    tasks.spawn(subscribe_to(name, socket, messages, out.clone()));
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    });
    events
}

async fn subscribe_to(name: String, socket: PathBuf, messages: bool, out: mpsc::Sender<WatchEvent>) {
    let node = NodeClient::new(socket, CONNECT_TIMEOUT);
    loop {
        if let Ok(mut events) = node.watch(if messages { Interest::Messages } else { Interest::Node }).await {
            loop {
                match events.next().await {
                    Ok(Some(event)) => _ = out.send(event).await, // aborted once the receiver is gone
                    Ok(None) => break,
                    Err(error) => {
                        if error.code == "lagging" {
                            note(&format!("{name} produces events faster than they can be printed; some were dropped"));
                        }
                        break;
                    }
                }
            }
        }
        sleep(RECONNECT_DELAY).await;
    }
}

/// The latest term whose leader has been reported.
#[derive(Debug, Default)]
struct Leaders(u64);

impl Leaders {
    /// Describes the event if it reveals the leader of a newer term.
    fn new_leader(&mut self, event: &WatchEvent) -> Option<String> {
        match event {
            WatchEvent::Role { leader: Some(leader), term, .. } if *term > self.0 => {
                self.0 = *term;
                Some(format!("{leader} leads in term {term}"))
            }
            _ => None,
        }
    }
}

/// Reports leader changes, at most one per second: the latest.
pub async fn report_leaders(dir: PathBuf) {
    let (mut events, mut leaders) = (subscribe(dir, false), Leaders::default());
    while let Some(event) = events.recv().await {
        let mut new_leader = leaders.new_leader(&event);
        while let Ok(event) = events.try_recv() {
            new_leader = leaders.new_leader(&event).or(new_leader);
        }
        if let Some(new_leader) = new_leader {
            note(&new_leader);
            sleep(REPORT_INTERVAL).await;
        }
    }
}

/// `dev messages`: prints the messages between nodes until the cluster stops or the output is closed.
pub async fn messages(context: &Context, dir: &Path, filter: MessageFilter) -> Result<(), Failure> {
    control::send(&dir.join(CONTROL_SOCKET), "hello").await.map_err(|_| control::not_running(dir))?;
    let nodes = layout::nodes_of(dir);
    if let Some(unknown) = filter.between.iter().flatten().find(|name| !nodes.contains_key(*name)) {
        let names = nodes.keys().cloned().collect::<Vec<_>>().join(", ");
        return Err(Failure::usage("unknown_member", format!("unknown node {unknown}; the nodes are {names}")));
    }
    let (mut events, mut leaders, mut last) =
        (subscribe(dir.to_owned(), true), Leaders::default(), LastMessages::new());
    while !reader_has_gone()
        && let Some(event) = events.recv().await
    {
        if let Some(new_leader) = leaders.new_leader(&event) {
            context.out.result(watch::render(event).0, || format!("{}  {new_leader}", when::clock(now_ms())));
        } else if filter.includes(&event, &mut last) {
            let (object, text) = watch::render(event);
            context.out.result(object, || text);
        }
    }
    if !reader_has_gone() {
        note("the cluster has stopped");
    }
    Ok(())
}

/// The most recent message per sender, receiver and kind.
type LastMessages = BTreeMap<[String; 3], String>;

impl MessageFilter {
    fn includes(&self, event: &WatchEvent, last: &mut LastMessages) -> bool {
        let WatchEvent::Message { from, to, kind, says, .. } = event else { return false };
        if self.between.as_ref().is_some_and(|pair| !pair.contains(from) || !pair.contains(to)) {
            return false;
        }
        // Every heartbeat gets a reply, usually an identical one, so repeats are hidden too.
        let key = [from, to, kind].map(String::clone);
        self.all || kind != HEARTBEAT && last.insert(key, says.clone()).as_ref() != Some(says)
    }
}

#[cfg(test)]
mod tests {
    use super::{LastMessages, MessageFilter, WatchEvent};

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
            (0..events.len()).filter(|at| filter.includes(&events[*at], &mut last)).collect::<Vec<_>>()
        };
        assert_eq!(filter(None, false), [0, 1, 3, 5, 6]);
        assert_eq!(filter(Some(["n2", "n1"]), false), [0, 1, 3, 6]);
        assert_eq!(filter(Some(["n1", "n3"]), true), [5]);
        assert_eq!(filter(None, true).len(), events.len());
    }
}
