//! How the bank is: looked at once a second for all who look, and not at all if nobody does.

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

/// Between two looks.
const EVERY: Duration = Duration::from_secs(1);
/// For an answer. Who takes longer is not seen.
const PATIENCE: Duration = Duration::from_millis(900);
/// Nobody has looked for so long: then nobody looks any more.
const IDLE: Duration = Duration::from_secs(10);
/// Seconds that are kept.
pub const SECONDS_MAX: usize = 120;

/// The bank at a moment.
#[derive(Clone, Debug, Default)]
pub struct Look {
    /// All that the newest list of members names.
    pub members: Vec<Member>,
    /// The relays' addresses, each with the nodes that are connected to it.
    pub relays: BTreeMap<String, Vec<String>>,
    /// Who does not reach whom, as a relay says.
    pub faults: Option<Faults>,
    /// What is wrong, causes first.
    pub findings: Vec<Finding>,
    /// The last ones, the newest at the end.
    pub seconds: VecDeque<Second>,
}

/// A node of the bank.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its id.
    pub id: String,
    /// What it does, in a word.
    pub role: &'static str,
    /// Its term, if it has answered itself.
    pub term: Option<u64>,
    /// Height of its last block.
    pub height: u64,
}

/// What keeps nodes from each other.
#[derive(Clone, Debug)]
pub struct Faults {
    partition: PartitionReply,
    links: LinkReply,
}

/// What a second was like. What could not be measured is missing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Second {
    /// Requests that came into blocks.
    pub requests: Option<f64>,
    /// How long a read took that a majority confirms, in milliseconds.
    pub read_ms: Option<f64>,
}

/// The way to the newest look.
#[derive(Debug, Default)]
pub struct Pulse {
    looks: watch::Sender<Option<Arc<Look>>>,
    /// When somebody asked last, and what looks.
    runner: Mutex<Option<(Instant, JoinHandle<()>)>>,
}

impl Pulse {
    /// The newest look. The first takes a moment.
    pub async fn now(self: &Arc<Self>, app: &Arc<App>) -> Arc<Look> {
        let mut looks = self.looks.subscribe();
        {
            let mut runner = self.runner.lock().unwrap_or_else(PoisonError::into_inner);
            match &mut *runner {
                Some((asked, task)) if !task.is_finished() => *asked = Instant::now(),
                _ => *runner = Some((Instant::now(), tokio::spawn(Arc::clone(self).follow(Arc::clone(app))))),
            }
        }
        let look = timeout(PATIENCE * 3, looks.wait_for(Option::is_some)).await;
        look.ok().and_then(Result::ok).and_then(|look| look.clone()).unwrap_or_default()
    }

    fn is_wanted(&self) -> bool {
        let mut runner = self.runner.lock().unwrap_or_else(PoisonError::into_inner);
        let wanted = runner.as_ref().is_some_and(|(asked, _)| asked.elapsed() < IDLE);
        if !wanted {
            // Whoever comes next begins anew, with nothing old.
            self.looks.send_replace(None);
            *runner = None;
        }
        wanted
    }

    async fn follow(self: Arc<Self>, app: Arc<App>) {
        let (mut turn, mut seconds, mut count) = (interval(EVERY), VecDeque::new(), Count::default());
        while self.is_wanted() {
            let ((mut look, leader), read_ms) = count.during(async { tokio::join!(look(&app), read(&app)) }).await;
            seconds.push_back(Second { requests: count.rate(), read_ms });
            if seconds.len() > SECONDS_MAX {
                seconds.pop_front();
            }
            look.seconds.clone_from(&seconds);
            self.looks.send_replace(Some(Arc::new(look)));
            count.follow(&app, leader).await;
            count.during(turn.tick()).await;
        }
    }
}

/// Asks everybody at once. Also returns which of the gateway's nodes leads, with its height.
async fn look(app: &App) -> (Look, Option<(usize, u64)>) {
    let is_ours = |status: &StatusReply| app.bank.cluster().is_none_or(|cluster| cluster == status.cluster_id);
    let nodes =
        app.nodes.iter().map(async |(_, node)| timeout(PATIENCE, node.status()).await.ok()?.ok().filter(is_ours));
    let (nodes, faults) = tokio::join!(join_all(nodes), faults(app));
    let leader = nodes.iter().enumerate().filter_map(|(at, node)| Some((at, node.as_ref()?)));
    let leader = leader.filter(|(_, node)| node.role == NodeRole::Leader).max_by_key(|(_, node)| node.term);
    let leader = leader.map(|(at, node)| (at, node.height));
    let nodes: Vec<StatusReply> = nodes.into_iter().flatten().collect();
    (Look { faults, ..see(&nodes) }, leader)
}

/// Puts together what the nodes say.
fn see(nodes: &[StatusReply]) -> Look {
    let Some(newest) = nodes.iter().max_by_key(|node| (node.members_version, node.term, node.height)) else {
        return Look::default();
    };
    let term = nodes.iter().filter(|node| node.role == NodeRole::Leader).map(|node| node.term).max();
    let members = newest.members.iter().map(|member| {
        let id = member.id.clone();
        match nodes.iter().find(|node| node.node == id) {
            // It does not know yet that others have chosen another one.
            Some(node) if node.role == NodeRole::Leader && Some(node.term) < term => {
                Member { id, role: "deposed", term: Some(node.term), height: node.height }
            }
            Some(node) => Member { id, role: node.role.as_str(), term: Some(node.term), height: node.height },
            None => {
                let role = match member {
                    _ if !member.reachable => "away",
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
    Look { members: members.collect(), relays, findings: newest.findings.clone(), ..Look::default() }
}

/// What the first relay says that answers.
async fn faults(app: &App) -> Option<Faults> {
    for relay in &app.relays {
        let asked = async {
            let partition = relay.partition(PartitionCommand::Show).await.ok()?;
            Some(Faults { partition, links: relay.link(LinkCommand::Show).await.ok()? })
        };
        if let Ok(Some(faults)) = timeout(PATIENCE, asked).await {
            return Some(faults);
        }
    }
    None
}

impl Faults {
    /// Nothing comes from one of them to the other.
    pub fn part(&self, from: &str, to: &str) -> bool {
        let group =
            |node: &str| self.partition.groups.iter().position(|group| group.iter().any(|member| member == node));
        group(from) != group(to) || self.links.cuts.iter().any(|cut| cut.from == from && cut.to == to)
    }

    /// There are some.
    pub fn any(&self) -> bool {
        let LinkReply { cuts, delay_ms, loss_percent, .. } = &self.links;
        self.partition.groups.len() > 1 || !cuts.is_empty() || *delay_ms != (0, 0) || *loss_percent > 0.0
    }
}

/// How long the bank takes to answer what a majority has to confirm.
async fn read(app: &App) -> Option<f64> {
    let begun = Instant::now();
    let read = timeout(PATIENCE, app.bank.within(PATIENCE).get("raftbank/members", false)).await;
    read.ok()?.ok()?;
    Some(begun.elapsed().as_secs_f64() * 1_000.0)
}

/// Counts the requests of new blocks, as the leader tells of them.
#[derive(Default)]
struct Count {
    events: Option<(usize, Events)>,
    /// Blocks up to here are counted, or older than the count.
    height: u64,
    requests: u32,
    since: Option<Instant>,
}

impl Count {
    /// Requests a second since this was asked last.
    fn rate(&mut self) -> Option<f64> {
        let requests = std::mem::take(&mut self.requests);
        let since = self.since.replace(Instant::now())?;
        self.events.as_ref().map(|_| f64::from(requests) / since.elapsed().as_secs_f64().max(0.1))
    }

    /// Listens to this node from now on.
    async fn follow(&mut self, app: &App, leader: Option<(usize, u64)>) {
        let Some((at, height)) = leader else {
            self.events = None;
            return;
        };
        if self.events.as_ref().is_none_or(|(node, _)| *node != at) {
            self.height = self.height.max(height);
            let events = timeout(PATIENCE, app.nodes[at].1.watch(Interest::Blocks)).await;
            self.events = events.ok().and_then(Result::ok).map(|events| (at, events));
        }
    }

    /// Counts while something else is done: whoever does not listen all the time is told no more.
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
