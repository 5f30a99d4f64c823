//! Live events from a running cluster: leader changes and the messages between nodes.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbank_api::{Interest, WatchEvent, codes};
use raftbank_client::NodeClient;
use raftbank_client::availability::stopped_nodes;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{control, layout};
use crate::output::note;

/// Capacity of the queue of events waiting to be printed.
const EVENTS_MAX: usize = 1_024;
/// How often to check for new nodes and that the cluster is still running.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RECONNECT_DELAY: Duration = Duration::from_millis(50);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Minimum interval between two reports of a leader change.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Merges the events of all nodes, across their restarts, until the cluster stops.
pub fn subscribe(dir: PathBuf, messages: bool) -> mpsc::Receiver<WatchEvent> {
    let (out, events) = mpsc::channel(EVENTS_MAX);
    tokio::spawn(async move {
        let mut known = BTreeSet::new();
        let mut tasks = JoinSet::new();
        while !out.is_closed() && is_running(&dir).await {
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

/// Whether `dev up` runs in this directory, or some node that was started by hand.
pub async fn is_running(dir: &Path) -> bool {
    if control::is_listening(dir).await {
        return true;
    }
    let sockets: Vec<_> = layout::nodes_of(dir).into_values().collect();
    stopped_nodes(sockets.clone()).await.len() < sockets.len()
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
                        if error.code == codes::LAGGING {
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
pub struct Leaders(u64);

impl Leaders {
    /// Describes the event if it reveals the leader of a newer term.
    pub fn new_leader(&mut self, event: &WatchEvent) -> Option<String> {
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
    let mut events = subscribe(dir, false);
    let mut leaders = Leaders::default();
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
