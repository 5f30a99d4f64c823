//! What the nodes of a running cluster tell as it happens: who leads, and what they say to each other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raftbank_api::{Interest, WatchEvent};
use raftbank_client::{NodeClient, when};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{ask_control, files, no_dev_up};
use crate::context::Context;
use crate::failure::Failure;
use crate::local::place::CONTROL_SOCKET;
use crate::output::{note, reader_has_gone};
use crate::verbs::watch;

/// Events that may wait to be printed.
const EVENTS_MAX: usize = 1_024;
/// How often new nodes are looked for, and whether the cluster still runs.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Before a node that has gone away is asked again.
const AGAIN_AFTER: Duration = Duration::from_millis(50);
/// How long a node may take to be there.
const LIMIT: Duration = Duration::from_secs(1);
/// Between two lines about who leads.
const CALM: Duration = Duration::from_secs(1);

/// The kind of messages that only say that somebody is there.
const HEARTBEAT: &str = "heartbeat";

/// Two nodes.
pub type Pair = [String; 2];

/// Which messages are shown.
#[derive(Debug)]
pub struct Shown {
    pub between: Option<Pair>,
    /// Heartbeats and repetitions, too.
    pub all: bool,
}

/// What happens at all nodes, through their restarts, until the cluster stops.
fn listen(dir: PathBuf, messages: bool) -> mpsc::Receiver<WatchEvent> {
    let (out, events) = mpsc::channel(EVENTS_MAX);
    tokio::spawn(async move {
        let (mut known, mut tasks) = (BTreeSet::new(), JoinSet::new());
        while !out.is_closed() && ask_control(&dir.join(CONTROL_SOCKET), "hello").await.is_ok() {
            for (name, socket) in files::nodes_of(&dir) {
                if known.insert(name.clone()) {
                    tasks.spawn(listen_to(name, socket, messages, out.clone()));
                }
            }
            sleep(LOOK_EVERY).await;
        }
    });
    events
}

async fn listen_to(name: String, socket: PathBuf, messages: bool, out: mpsc::Sender<WatchEvent>) {
    let node = NodeClient::new(socket, LIMIT);
    loop {
        if let Ok(mut events) = node.watch(if messages { Interest::Messages } else { Interest::Node }).await {
            loop {
                match events.next().await {
                    Ok(Some(event)) => _ = out.send(event).await, // who listens ends this task
                    Ok(None) => break,
                    Err(error) => {
                        if error.code == "lagging" {
                            note(&format!("{name} says more than can be printed; some of it is missing here"));
                        }
                        break;
                    }
                }
            }
        }
        sleep(AGAIN_AFTER).await;
    }
}

/// The newest term whose leader was told.
#[derive(Debug, Default)]
struct Leaders(u64);

impl Leaders {
    /// A sentence, if somebody leads in a newer term.
    fn news(&mut self, event: &WatchEvent) -> Option<String> {
        match event {
            WatchEvent::Role { leader: Some(leader), term, .. } if *term > self.0 => {
                self.0 = *term;
                Some(format!("{leader} leads in term {term}"))
            }
            _ => None,
        }
    }
}

/// Says who leads, each time when that changes. Of several changes in a second the last one is told.
pub async fn tell_leaders(dir: PathBuf) {
    let (mut events, mut leaders) = (listen(dir, false), Leaders::default());
    while let Some(event) = events.recv().await {
        let mut news = leaders.news(&event);
        while let Ok(event) = events.try_recv() {
            news = leaders.news(&event).or(news);
        }
        if let Some(news) = news {
            note(&news);
            sleep(CALM).await;
        }
    }
}

/// `dev messages`: prints what the nodes say to each other, until the cluster stops or somebody ends it.
pub async fn messages(context: &Context, dir: &Path, shown: Shown) -> Result<(), Failure> {
    ask_control(&dir.join(CONTROL_SOCKET), "hello").await.map_err(|_| no_dev_up(dir))?;
    let nodes = files::nodes_of(dir);
    if let Some(unknown) = shown.between.iter().flatten().find(|name| !nodes.contains_key(*name)) {
        let names = nodes.keys().cloned().collect::<Vec<_>>().join(", ");
        return Err(Failure::usage("unknown_member", format!("there is no node {unknown}; there are {names}")));
    }
    let (mut events, mut leaders, mut last) = (listen(dir.to_owned(), true), Leaders::default(), Last::new());
    while !reader_has_gone()
        && let Some(event) = events.recv().await
    {
        if let Some(news) = leaders.news(&event) {
            let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64);
            context.out.result(watch::told(event).0, || format!("{}  {news}", when::clock(now_ms)));
        } else if shown.includes(&event, &mut last) {
            let (object, text) = watch::told(event);
            context.out.result(object, || text);
        }
    }
    if !reader_has_gone() {
        note("the cluster has stopped");
    }
    Ok(())
}

/// What a node has said last to another one, by sender, receiver and kind.
type Last = BTreeMap<[String; 3], String>;

impl Shown {
    fn includes(&self, event: &WatchEvent, last: &mut Last) -> bool {
        let WatchEvent::Message { from, to, kind, says, .. } = event else { return false };
        if self.between.as_ref().is_some_and(|pair| !pair.contains(from) || !pair.contains(to)) {
            return false;
        }
        // Heartbeats are answered each time, too, mostly with the same words.
        let place = [from, to, kind].map(String::clone);
        self.all || kind != HEARTBEAT && last.insert(place, says.clone()).as_ref() != Some(says)
    }
}

#[cfg(test)]
mod tests {
    use super::{Last, Shown, WatchEvent};

    fn message(from: &str, to: &str, kind: &str, says: &str) -> WatchEvent {
        let [from, to, kind, says] = [from, to, kind, says].map(str::to_owned);
        WatchEvent::Message { from, to, time_ms: 0, kind, says }
    }

    #[test]
    fn heartbeats_repetitions_and_other_nodes_are_left_out() {
        let events = [
            message("n1", "n2", "vote", "asks"),
            message("n2", "n1", "vote-granted", "votes"),
            message("n1", "n2", "heartbeat", "leads"),
            message("n2", "n1", "append-reply", "has 3"),
            message("n2", "n1", "append-reply", "has 3"),
            message("n3", "n1", "append-reply", "has 3"),
            message("n2", "n1", "append-reply", "has 4"),
        ];
        let shown = |between: Option<[&str; 2]>, all| {
            let (shown, mut last) = (Shown { between: between.map(|pair| pair.map(str::to_owned)), all }, Last::new());
            (0..events.len()).filter(|at| shown.includes(&events[*at], &mut last)).collect::<Vec<_>>()
        };
        assert_eq!(shown(None, false), [0, 1, 3, 5, 6]);
        assert_eq!(shown(Some(["n2", "n1"]), false), [0, 1, 3, 6]);
        assert_eq!(shown(Some(["n1", "n3"]), true), [5]);
        assert_eq!(shown(None, true).len(), events.len());
    }
}
