//! Polls the cluster's status once per second for all viewers of the Cluster page.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::future::pending;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use raftbank_client::Events;
use raftbank_client::api::{Finding, Interest, NodeRole, StatusReply, WatchEvent};
use raftbank_client::availability::Verdict;
use raftbank_client::faults::Faults;
use raftbank_client::members::{self, Member};
use raftbank_os::time::now_ms;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{interval, timeout};

use super::consensus_history::History;
use crate::app::App;

/// Polling interval.
const INTERVAL: Duration = Duration::from_secs(1);
/// A node or relay that takes longer is left out of the snapshot.
const POLL_TIMEOUT: Duration = Duration::from_millis(900);
/// Polling stops after this long without a viewer. Whoever visits other pages meanwhile misses no election.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Length of the charts' history.
pub const SAMPLES_MAX: usize = 120;

/// The cluster's state at one poll.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// Whether the cluster works.
    pub verdict: Verdict,
    /// When the poll began.
    began: Option<Instant>,
    /// The nodes of this machine whose processes do not run. One that hangs is not among them.
    pub stopped: Vec<String>,
    /// The members of the newest configuration.
    pub members: Vec<Member>,
    /// The nodes that have responded, each with its index in `app.nodes`.
    pub nodes: Vec<(usize, StatusReply)>,
    /// What has changed between the polls.
    pub history: History,
    /// Each relay's address, with the nodes connected to it.
    pub relays: BTreeMap<String, Vec<String>>,
    /// Injected faults, as reported by a relay.
    pub faults: Option<Faults>,
    /// Current findings, root causes first.
    pub findings: Vec<Finding>,
    /// Recent samples, oldest first.
    pub samples: VecDeque<Sample>,
}

impl Snapshot {
    /// What a member has said itself, and its index in `app.nodes`.
    pub fn node(&self, name: &str) -> Option<&(usize, StatusReply)> {
        self.nodes.iter().find(|(_, node)| node.node == name)
    }

    /// The index in `app.nodes` of the leader of the newest term, and its height.
    fn leader(&self) -> Option<(usize, u64)> {
        let leaders = self.nodes.iter().filter(|(_, node)| node.role == NodeRole::Leader);
        leaders.max_by_key(|(_, node)| node.term).map(|(at, node)| (*at, node.height))
    }
}

/// The measurements of one interval; `None` where one failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sample {
    /// Requests committed per second.
    pub requests: Option<f64>,
    /// Latency of a linearizable read.
    pub read_ms: Option<f64>,
}

/// Shares one polling task between all viewers.
#[derive(Debug, Default)]
pub struct StatusPoller {
    snapshots: watch::Sender<Option<Arc<Snapshot>>>,
    /// Time of the last viewer's request, and the polling task.
    runner: Mutex<Option<(Instant, JoinHandle<()>)>>,
}

impl StatusPoller {
    /// The latest snapshot. Starts polling if necessary, and then waits briefly for the first one.
    pub async fn latest(self: &Arc<Self>, app: &Arc<App>) -> Arc<Snapshot> {
        let mut snapshots = self.snapshots.subscribe();
        {
            let mut runner = self.runner.lock().unwrap_or_else(PoisonError::into_inner);
            match &mut *runner {
                Some((last_viewed, task)) if !task.is_finished() => *last_viewed = Instant::now(),
                _ => *runner = Some((Instant::now(), tokio::spawn(Arc::clone(self).run(Arc::clone(app))))),
            }
        }
        let snapshot = timeout(POLL_TIMEOUT * 3, snapshots.wait_for(Option::is_some)).await;
        snapshot.ok().and_then(Result::ok).and_then(|snapshot| snapshot.clone()).unwrap_or_default()
    }

    /// Polls now, so that the next page shows a change that has just been made.
    pub async fn refresh(&self, app: &App) {
        self.publish(poll(app).await, None);
    }

    /// Adds a poll to the history, unless a later one has overtaken it.
    fn publish(&self, mut snapshot: Snapshot, sample: Option<Sample>) {
        self.snapshots.send_modify(|latest| {
            let earlier = latest.take().map(Arc::unwrap_or_clone).unwrap_or_default();
            if earlier.began > snapshot.began {
                snapshot = earlier;
            } else {
                (snapshot.history, snapshot.samples) = (earlier.history, earlier.samples);
                snapshot.history.observe(snapshot.nodes.iter().map(|(_, node)| node), now_ms());
            }
            snapshot.samples.extend(sample);
            if snapshot.samples.len() > SAMPLES_MAX {
                snapshot.samples.pop_front();
            }
            *latest = Some(Arc::new(snapshot));
        });
    }

    fn is_wanted(&self) -> bool {
        let mut runner = self.runner.lock().unwrap_or_else(PoisonError::into_inner);
        let wanted = runner.as_ref().is_some_and(|(last_viewed, _)| last_viewed.elapsed() < IDLE_TIMEOUT);
        if !wanted {
            // The next viewer must not see a stale snapshot.
            self.snapshots.send_replace(None);
            *runner = None;
        }
        wanted
    }

    async fn run(self: Arc<Self>, app: Arc<App>) {
        let mut ticks = interval(INTERVAL);
        let mut counter = RequestCounter::default();
        while self.is_wanted() {
            let (snapshot, read_ms) = counter.during(async { tokio::join!(poll(&app), read_latency_ms(&app)) }).await;
            let leader = snapshot.leader();
            self.publish(snapshot, Some(Sample { requests: counter.rate(), read_ms }));
            counter.follow(&app, leader).await;
            counter.during(ticks.tick()).await;
        }
    }
}

/// Queries all nodes and a relay concurrently, and merges their views into one.
async fn poll(app: &App) -> Snapshot {
    let began = Some(Instant::now());
    let is_ours = |node: &StatusReply| app.client.cluster().is_none_or(|cluster| cluster == node.cluster_id);
    let read = app.nodes.iter().map(|(_, node)| timeout(POLL_TIMEOUT, node.status_with_log()));
    let (responses, faults) = tokio::join!(join_all(read), Faults::read(&app.relays, POLL_TIMEOUT));
    let responses = responses.into_iter().enumerate().filter_map(|(at, node)| Some((at, node.ok()?.ok()?)));
    let responses: Vec<_> = responses.filter(|(_, node)| is_ours(node)).collect();
    let (verdict, stopped) = app.verdict(&responses).await;
    let mut nodes: Vec<_> = responses.iter().map(|(_, node)| node.clone()).collect();
    let mut relays = BTreeMap::<String, Vec<String>>::new();
    for status in &mut nodes {
        verdict.clarify(&status.node, &mut status.findings);
        for relay in &status.relays {
            let connected = relays.entry(relay.address.clone()).or_default();
            if relay.connected {
                connected.push(status.node.clone());
            }
        }
    }
    Snapshot {
        members: members::merge(&nodes),
        findings: members::newest(&nodes).map(|node| node.findings.clone()).unwrap_or_default(),
        nodes: responses,
        verdict,
        began,
        stopped,
        relays,
        faults,
        ..Snapshot::default()
    }
}

/// Times one linearizable read.
async fn read_latency_ms(app: &App) -> Option<f64> {
    let begun = Instant::now();
    let read = timeout(POLL_TIMEOUT, app.client.within(POLL_TIMEOUT).get("raftbank/members", false)).await;
    read.ok()?.ok()?;
    Some(begun.elapsed().as_secs_f64() * 1_000.0)
}

/// Counts the requests in the blocks that the leader announces.
#[derive(Default)]
struct RequestCounter {
    events: Option<(usize, Events)>,
    /// Blocks up to this height are already counted, or predate the counter.
    height: u64,
    requests: u32,
    since: Option<Instant>,
}

impl RequestCounter {
    /// Requests per second since the previous call.
    fn rate(&mut self) -> Option<f64> {
        let requests = std::mem::take(&mut self.requests);
        let since = self.since.replace(Instant::now())?;
        self.events.as_ref().map(|_| f64::from(requests) / since.elapsed().as_secs_f64().max(0.1))
    }

    /// Subscribes to the leader's blocks, unless already subscribed.
    async fn follow(&mut self, app: &App, leader: Option<(usize, u64)>) {
        let Some((at, height)) = leader else {
            self.events = None;
            return;
        };
        if self.events.as_ref().is_none_or(|(node, _)| *node != at) {
            self.height = self.height.max(height);
            let events = timeout(POLL_TIMEOUT, app.nodes[at].1.watch(Interest::Blocks)).await;
            self.events = events.ok().and_then(Result::ok).map(|events| (at, events));
        }
    }

    /// Keeps counting while `work` runs, because a node drops a subscriber that stops reading.
    async fn during<T>(&mut self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            done = work => done,
            never = self.blocks() => match never {},
        }
    }

    async fn blocks(&mut self) -> Infallible {
        loop {
            let Some((_, events)) = &mut self.events else { return pending().await };
            match events.next().await {
                Ok(Some(WatchEvent::Block { height, requests, .. })) if height > self.height => {
                    self.height = height;
                    self.requests = self.requests.saturating_add(requests);
                }
                Ok(Some(_)) => {}
                Ok(None) | Err(_) => self.events = None,
            }
        }
    }
}
