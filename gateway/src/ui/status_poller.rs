//! Polls the cluster's status once per second for all viewers of the overview page, and only while there are any.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::future::pending;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use raftbank_client::Events;
use raftbank_client::api::{
    Finding, Interest, LinkCommand, LinkReply, NodeRole, PartitionCommand, PartitionReply, StatusReply, WatchEvent,
};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{interval, timeout};

use crate::app::App;

/// Polling interval.
const INTERVAL: Duration = Duration::from_secs(1);
/// A node or relay that takes longer is left out of the snapshot.
const POLL_TIMEOUT: Duration = Duration::from_millis(900);
/// Polling stops after this long without a viewer.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Length of the charts' history.
pub const SAMPLES_MAX: usize = 120;

/// The cluster's state at one poll.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// The members of the newest configuration.
    pub members: Vec<Member>,
    /// Each relay's address, with the nodes connected to it.
    pub relays: BTreeMap<String, Vec<String>>,
    /// Injected faults, as reported by a relay.
    pub faults: Option<Faults>,
    /// Current findings, root causes first.
    pub findings: Vec<Finding>,
    /// Recent samples, oldest first.
    pub samples: VecDeque<Sample>,
}

/// One member of the cluster.
#[derive(Clone, Debug)]
pub struct Member {
    /// Node name.
    pub id: String,
    /// Its consensus role, `deposed` or `offline`.
    pub role: &'static str,
    /// Its term, if it responded itself.
    pub term: Option<u64>,
    /// Height of its last block.
    pub height: u64,
}

/// The partition and link faults that are injected.
#[derive(Clone, Debug)]
pub struct Faults {
    partition: PartitionReply,
    links: LinkReply,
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
        let (mut ticks, mut samples, mut counter) = (interval(INTERVAL), VecDeque::new(), RequestCounter::default());
        while self.is_wanted() {
            let ((mut snapshot, leader), read_ms) =
                counter.during(async { tokio::join!(poll(&app), read_latency_ms(&app)) }).await;
            samples.push_back(Sample { requests: counter.rate(), read_ms });
            if samples.len() > SAMPLES_MAX {
                samples.pop_front();
            }
            snapshot.samples.clone_from(&samples);
            self.snapshots.send_replace(Some(Arc::new(snapshot)));
            counter.follow(&app, leader).await;
            counter.during(ticks.tick()).await;
        }
    }
}

/// Queries all nodes concurrently. Also returns the leader's index in `app.nodes`, and its height.
async fn poll(app: &App) -> (Snapshot, Option<(usize, u64)>) {
    let is_ours = |status: &StatusReply| app.client.cluster().is_none_or(|cluster| cluster == status.cluster_id);
    let nodes =
        app.nodes.iter().map(async |(_, node)| timeout(POLL_TIMEOUT, node.status()).await.ok()?.ok().filter(is_ours));
    let (nodes, faults) = tokio::join!(join_all(nodes), faults(app));
    let leader = nodes.iter().enumerate().filter_map(|(at, node)| Some((at, node.as_ref()?)));
    let leader = leader.filter(|(_, node)| node.role == NodeRole::Leader).max_by_key(|(_, node)| node.term);
    let leader = leader.map(|(at, node)| (at, node.height));
    let nodes: Vec<StatusReply> = nodes.into_iter().flatten().collect();
    (Snapshot { faults, ..merge(&nodes) }, leader)
}

/// Merges the nodes' views into one.
fn merge(nodes: &[StatusReply]) -> Snapshot {
    let Some(newest) = nodes.iter().max_by_key(|node| (node.members_version, node.term, node.height)) else {
        return Snapshot::default();
    };
    let term = nodes.iter().filter(|node| node.role == NodeRole::Leader).map(|node| node.term).max();
    let members = newest.members.iter().map(|member| {
        let id = member.id.clone();
        match nodes.iter().find(|node| node.node == id) {
            // It has not yet learned of the newer term.
            Some(node) if node.role == NodeRole::Leader && Some(node.term) < term => {
                Member { id, role: "deposed", term: Some(node.term), height: node.height }
            }
            Some(node) => Member { id, role: node.role.as_str(), term: Some(node.term), height: node.height },
            None => {
                let role = match member {
                    _ if !member.reachable => "offline",
                    _ if newest.leader.as_ref() == Some(&id) => "leader",
                    _ => "follower",
                };
                Member { id, role, term: None, height: member.height }
            }
        }
    });
    let mut relays = BTreeMap::<String, Vec<String>>::new();
    for node in nodes {
        for relay in &node.relays {
            let connected = relays.entry(relay.address.clone()).or_default();
            connected.extend(relay.connected.then(|| node.node.clone()));
        }
    }
    Snapshot { members: members.collect(), relays, findings: newest.findings.clone(), ..Snapshot::default() }
}

/// The faults according to the first relay that responds.
async fn faults(app: &App) -> Option<Faults> {
    for relay in &app.relays {
        let query = async {
            let partition = relay.partition(PartitionCommand::Show).await.ok()?;
            Some(Faults { partition, links: relay.link(LinkCommand::Show).await.ok()? })
        };
        if let Ok(Some(faults)) = timeout(POLL_TIMEOUT, query).await {
            return Some(faults);
        }
    }
    None
}

impl Faults {
    /// Whether traffic in this direction is blocked.
    pub fn is_cut(&self, from: &str, to: &str) -> bool {
        let group =
            |node: &str| self.partition.groups.iter().position(|group| group.iter().any(|member| member == node));
        group(from) != group(to) || self.links.cuts.iter().any(|cut| cut.from == from && cut.to == to)
    }

    /// Whether any fault is injected.
    pub fn any(&self) -> bool {
        let LinkReply { cuts, delay_ms, loss_percent, .. } = &self.links;
        self.partition.groups.len() > 1 || !cuts.is_empty() || *delay_ms != (0, 0) || *loss_percent > 0.0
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
