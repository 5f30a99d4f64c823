//! A cluster whose network, disks and clocks a test controls. Nodes are identified by their position, counted from 0.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raftbank_api::{
    Consistency, Diagnosis, LeaderRequest, NodeQuery, NodeReply, NodeRequest, StateQuery, StatusReply, WatchEvent,
    Write, WriteOutcome, Written,
};
use raftbank_consensus::{NodeId, Role};
use raftbank_ledger::{
    Account, AccountState, Amount, Asset, Balance, Block, MemberChange, Money, Operation, Request, RequestId,
};
use raftbank_log::{Expected, MemoryDisk, Store};
use raftbank_proofs::SignerKey;

use crate::message::{Body, Envelope};
use crate::testing::{self, Archive, Effect, Host, TICK_MS, config, linked, new_disk};
use crate::{Event, LinkChange, Node, NodeConfig, Notice, Now};

/// The true wall time at the start of a test, in Unix milliseconds.
const START_MS: u64 = 1_700_000_000_000;
/// The most messages in one instant. Delivery takes no time, so an endless exchange would hang the test.
const DELIVERIES_MAX: usize = 100_000;

pub struct Cluster {
    pub genesis: Block,
    pub hosts: Vec<Host>,
    pub disks: Vec<MemoryDisk>,
    /// The unencrypted messages in flight: sender, receiver and payload.
    pub wire: VecDeque<(usize, usize, Vec<u8>)>,
    /// The one-way links that drop messages.
    pub blocked: BTreeSet<(usize, usize)>,
    /// The nodes whose fsyncs wait. All others are instant.
    stalled: BTreeSet<usize>,
    /// Each wall clock minus true time.
    pub skew_ms: Vec<i64>,
    pub replies: Vec<BTreeMap<u64, NodeReply>>,
    /// The events that each watcher has received, by token.
    pub events: BTreeMap<u64, Vec<WatchEvent>>,
    pub exits: Vec<Option<(u8, String)>>,
    pub warnings: Vec<Vec<String>>,
    /// The members that each node has told to take over.
    pub successors: Vec<Vec<NodeId>>,
    /// Every block that each node has written.
    pub written: Vec<Vec<Block>>,
    /// The index of each node's last written record.
    log_ends: Vec<u64>,
    /// The windows that were opened. With `None`, they expire at once.
    pub windows: Option<Vec<(usize, u64)>>,
    /// The archives of the nodes that have evicted something.
    archives: BTreeMap<usize, Archive>,
    /// The nodes whose lookups wait, with the results as of each lookup's start. All others are instant.
    pub slow_lookups: BTreeMap<usize, Vec<Event>>,
    /// The mining jobs that wait. With `None`, they finish at once.
    pub slow_mining: Option<Vec<Effect>>,
    pub mono_ms: u64,
    pub next_token: u64,
}

pub fn genesis(members: usize, difficulty: u8) -> Block {
    testing::genesis(members as u8, difficulty, 1)
}

pub fn signer(id: usize, genesis: &Block) -> SignerKey {
    testing::signer(id as u8, &genesis.hash())
}

impl Cluster {
    pub fn new(members: usize) -> Self {
        Self::with_difficulty(members, 1)
    }

    pub fn with_difficulty(members: usize, difficulty: u8) -> Self {
        Self::with(members, difficulty, 100)
    }

    pub fn with_checkpoints(members: usize, checkpoint_ms: u64) -> Self {
        Self::with(members, 1, checkpoint_ms)
    }

    fn with(members: usize, difficulty: u8, checkpoint_ms: u64) -> Self {
        let genesis = genesis(members, difficulty);
        let mut cluster = Self {
            genesis,
            hosts: Vec::new(),
            disks: Vec::new(),
            wire: VecDeque::new(),
            blocked: BTreeSet::new(),
            stalled: BTreeSet::new(),
            skew_ms: Vec::new(),
            replies: Vec::new(),
            events: BTreeMap::new(),
            exits: Vec::new(),
            warnings: Vec::new(),
            successors: Vec::new(),
            written: Vec::new(),
            log_ends: Vec::new(),
            windows: None,
            archives: BTreeMap::new(),
            slow_lookups: BTreeMap::new(),
            slow_mining: None,
            mono_ms: 0,
            next_token: 0,
        };
        for id in 0..members {
            cluster
                .add_node(NodeConfig { checkpoint_ms, ..config(id as u8, &cluster.genesis.hash(), id as u64 + 100) });
        }
        for id in 0..members {
            cluster.connect(id);
        }
        cluster
    }

    /// Returns a cluster with the account `alice`, and its leader.
    pub fn with_leader(members: usize) -> (Self, usize) {
        let mut cluster = Self::new(members);
        let leader = cluster.leader();
        assert!(is_committed(&cluster.execute(leader, "open", open("alice"))));
        (cluster, leader)
    }

    /// Like [`Self::with_leader`], at feature level 3, where the leader pipelines blocks.
    pub fn pipelined(members: usize) -> (Self, usize) {
        let (mut cluster, leader) = Self::with_leader(members);
        cluster.finalize(leader, 3);
        (cluster, leader)
    }

    /// Raises the feature level, and runs until the backfill is done.
    pub fn finalize(&mut self, leader: usize, level: u32) {
        let id = format!("level-{level}");
        let token = self.send(leader, NodeRequest::from(LeaderRequest::Finalize { id, level }).within(3_000));
        self.run_ms(200);
        assert!(is_committed(&self.replies[leader][&token]));
    }

    /// Makes the fsyncs of all other nodes wait, so that the leader's blocks stay in flight.
    pub fn stall_followers(&mut self, leader: usize) {
        self.stall_syncs((0..self.hosts.len()).filter(|id| *id != leader));
    }

    /// Completes all fsyncs, and runs until the followers know of the commits.
    pub fn resume_all(&mut self) {
        self.resume_syncs(self.stalled.clone());
        self.run_ms(100);
    }

    pub fn connect(&mut self, id: usize) {
        self.event(id, Event::Link(linked(true)));
    }

    pub fn node(&self, id: usize) -> &Node {
        &self.hosts[id].node
    }

    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.hosts.iter().map(|host| &host.node)
    }

    /// Makes the fsyncs of these nodes wait from now on.
    pub fn stall_syncs(&mut self, nodes: impl IntoIterator<Item = usize>) {
        self.stalled.extend(nodes);
    }

    /// Completes the fsyncs that are waiting. Those that follow from them wait again.
    pub fn sync(&mut self) {
        for id in self.stalled.clone() {
            self.hosts[id].sync(u64::MAX).unwrap();
            self.run(id);
        }
        self.deliver();
    }

    pub fn resume_syncs(&mut self, nodes: impl IntoIterator<Item = usize>) {
        for id in nodes {
            assert!(self.stalled.remove(&id));
            self.run(id);
        }
        self.deliver();
    }

    /// Delivers a message that `from` has not actually sent.
    pub fn inject(&mut self, from: usize, to: usize, body: Body) {
        self.inject_as(from as u64 + 100, (from, to), body);
    }

    /// Like [`Self::inject`], from a given incarnation.
    pub fn inject_as(&mut self, incarnation: u64, (from, to): (usize, usize), body: Body) {
        let envelope = Envelope { incarnation, wall_ms: self.now(from).wall_ms, body };
        self.event(to, Event::Frame { from: NodeId::at(from), payload: envelope.encode() });
    }

    pub fn now(&self, id: usize) -> Now {
        Now { mono_ms: self.mono_ms, wall_ms: self.true_ms().saturating_add_signed(self.skew_ms[id]) }
    }

    /// Returns the true wall time.
    pub fn true_ms(&self) -> u64 {
        START_MS + self.mono_ms
    }

    pub fn event(&mut self, id: usize, event: Event) {
        self.hosts[id].driver.push(event);
        self.run(id);
    }

    /// Runs a node until it is idle or has exited. Its messages stay on the wire.
    fn run(&mut self, id: usize) {
        while self.exits[id].is_none() {
            let now = self.now(id);
            self.exits[id] = self.hosts[id].turn(now).map(|exit| (exit.exit_code, exit.reason));
            self.write_queued(id);
            for effect in std::mem::take(&mut self.hosts[id].outbox.effects) {
                self.perform(id, effect);
            }
            let host = &mut self.hosts[id];
            if host.unsynced_groups() > 0 && !self.stalled.contains(&id) {
                host.sync(u64::MAX).unwrap();
            }
            if host.driver.is_idle() {
                return;
            }
        }
    }

    fn write_queued(&mut self, id: usize) {
        for batch in self.hosts[id].queued_writes() {
            for write in &batch.writes {
                let raftbank_consensus::Write::Splice { from, records } = write else { continue };
                self.log_ends[id] = records.last().map_or(from - 1, |last| last.index);
                let entries = records.iter().filter_map(|record| record.entry.as_ref());
                self.written[id].extend(entries.map(|entry| Block::decode(entry).unwrap()));
            }
            for write in &batch.state {
                assert!(write.index <= self.log_ends[id], "a record is in the log before its state is");
            }
        }
        self.hosts[id].write_all().unwrap();
    }

    fn perform(&mut self, id: usize, effect: Effect) {
        match (effect, &mut self.windows, self.slow_lookups.get_mut(&id)) {
            (Effect::Message(to, payload), ..) => self.wire.push_back((id, to.position(), payload)),
            (Effect::OpenWindow(window), Some(windows), _) => windows.push((id, window)),
            (Effect::Lookup(lookup), _, Some(slow)) => {
                slow.push(Event::Fetched { job: lookup.job, fetched: self.archives[&id].fetch(lookup.ids) });
            }
            (Effect::Reply { token, reply: NodeReply::Event(event), last: false, .. }, ..) => {
                self.events.entry(token).or_default().push(event);
            }
            (Effect::Reply { token, reply, .. }, ..) => {
                assert!(self.replies[id].insert(token, reply).is_none(), "one response per token");
            }
            (Effect::Notice(Notice::Warning(text)), ..) => self.warnings[id].push(text),
            (Effect::Notice(Notice::Finding { text, remedy }), ..) => {
                self.warnings[id].push(format!("{text} -> {remedy}"))
            }
            (Effect::Notice(Notice::TransferringLeadership { to }), ..) => self.successors[id].push(to),
            (job @ Effect::Mine(..), ..) if self.slow_mining.is_some() => self.slow_mining.as_mut().unwrap().push(job),
            (effect, ..) => self.hosts[id].complete(effect, self.archives.get(&id)),
        }
    }

    /// Archives and evicts everything that a node has applied.
    pub fn evict(&mut self, id: usize) {
        let archive = self.archives.entry(id).or_insert_with(|| Archive::new(&self.genesis).unwrap());
        let height = self.hosts[id].node.state().tip().height;
        archive.advance(&self.hosts[id].reader, height).unwrap();
        self.event(id, Event::Archived { height });
    }

    /// Completes a node's waiting lookups, and returns their number. Those that follow wait again.
    pub fn complete_lookups(&mut self, id: usize) -> usize {
        let results = self.slow_lookups.insert(id, Vec::new()).unwrap();
        let count = results.len();
        for result in results {
            self.event(id, result);
        }
        self.deliver();
        count
    }

    pub fn deliver(&mut self) {
        for _ in 0..DELIVERIES_MAX {
            let Some((from, to, payload)) = self.wire.pop_front() else { return };
            if !self.blocked.contains(&(from, to)) && to < self.hosts.len() {
                self.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
        panic!("the nodes exchange messages without end");
    }

    pub fn run_ms(&mut self, ms: u64) {
        for _ in 0..ms / TICK_MS {
            self.mono_ms += TICK_MS;
            for id in 0..self.hosts.len() {
                self.event(id, Event::Tick);
            }
            self.deliver();
        }
    }

    pub fn leader(&mut self) -> usize {
        for _ in 0..200 {
            self.run_ms(100);
            let leader = (0..self.hosts.len()).find(|id| {
                self.exits[*id].is_none()
                    && self.node(*id).role().0 == Role::Leader
                    && self.node(*id).has_leader()
                    && (0..self.hosts.len()).any(|other| self.node(other).role().1 == Some(NodeId::at(*id)))
            });
            if let Some(leader) = leader {
                return leader;
            }
        }
        panic!("no leader");
    }

    pub fn send(&mut self, id: usize, request: NodeRequest) -> u64 {
        self.next_token += 1;
        let token = self.next_token;
        self.event(id, Event::Request { token, request });
        self.deliver();
        token
    }

    pub fn write(&mut self, at: usize, id: &str, operation: Operation) -> u64 {
        self.write_within(3_000, at, id, operation)
    }

    pub fn write_within(&mut self, timeout_ms: u32, at: usize, id: &str, operation: Operation) -> u64 {
        self.send(at, write(id, operation, timeout_ms))
    }

    pub fn status(&mut self, at: usize) -> StatusReply {
        let token = self.send(at, NodeRequest::STATUS);
        match self.replies[at].remove(&token) {
            Some(NodeReply::Status(status)) => *status,
            other => panic!("{other:?}"),
        }
    }

    pub fn diagnosis(&mut self, at: usize) -> Diagnosis {
        let token = self.send(at, NodeRequest::from(NodeQuery::Diagnose));
        match self.replies[at].remove(&token) {
            Some(NodeReply::Diagnosis(diagnosis)) => *diagnosis,
            other => panic!("{other:?}"),
        }
    }

    pub fn balance_at(&self, node: usize, name: &str) -> Option<i128> {
        self.node(node).state().balance(&account(name))
    }

    /// Runs until a request has its response or is past its deadline, and on until the followers know of a commit.
    /// The long form always runs past the deadline, so that a late second response or a late effect would show.
    fn await_reply(&mut self, at: usize, token: u64) {
        let end_ms = self.mono_ms + 3_800;
        let is_long = raftbank_codec::hostile::is_long();
        while (is_long || !self.replies[at].contains_key(&token)) && self.mono_ms < end_ms {
            self.run_ms(TICK_MS);
        }
        self.run_ms(200);
    }

    /// Sends a write, and returns the response.
    pub fn execute(&mut self, at: usize, id: &str, operation: Operation) -> NodeReply {
        let token = self.write(at, id, operation);
        self.await_reply(at, token);
        self.replies[at].get(&token).cloned().expect("every request gets a response by its deadline")
    }

    pub fn isolate(&mut self, id: usize) {
        for other in (0..self.hosts.len()).filter(|other| *other != id) {
            self.blocked.insert((id, other));
            self.blocked.insert((other, id));
        }
    }

    /// Restarts a node on an empty disk, without connecting it.
    pub fn replace_disk(&mut self, id: usize, incarnation: u64) {
        let config = config(id as u8, &self.genesis.hash(), incarnation);
        self.disks[id] = new_disk(&self.genesis, config.id, &config.name, incarnation);
        self.log_ends[id] = 0;
        self.hosts[id] = self.start(id, config);
        self.run(id);
    }

    /// Starts a new node with the next member number, the name and key of position `name`, and the leader's member
    /// list. Returns its position.
    pub fn join(&mut self, name: usize, leader: usize) -> usize {
        let id = self.hosts.len();
        self.add_node(NodeConfig {
            id: NodeId::at(id),
            joined: Some(self.node(leader).state().members().clone()),
            ..config(name as u8, &self.genesis.hash(), 1_000 + id as u64)
        });
        self.connect(id);
        id
    }

    fn add_node(&mut self, config: NodeConfig) {
        let id = self.hosts.len();
        self.disks.push(new_disk(&self.genesis, config.id, &config.name, config.incarnation));
        self.skew_ms.push(0);
        self.replies.push(BTreeMap::new());
        self.exits.push(None);
        self.warnings.push(Vec::new());
        self.successors.push(Vec::new());
        self.written.push(Vec::new());
        self.log_ends.push(0);
        self.hosts.push(self.start(id, config));
        self.run(id);
    }

    fn start(&self, id: usize, config: NodeConfig) -> Host {
        let expected = Expected { cluster_id: self.genesis.hash(), node: config.name.clone() };
        Host::start(config, self.disks[id].open(&expected).unwrap(), [0; 32], self.now(id))
    }

    /// Sends a membership change, and returns the response.
    pub fn change_members(&mut self, at: usize, id: &str, change: MemberChange, force: bool) -> NodeReply {
        let request = request(id, Operation::Member(change)).encode();
        let request = NodeRequest::from(Write { force, ..Write::one(request) }).within(3_000);
        let token = self.send(at, request);
        self.await_reply(at, token);
        self.replies[at].get(&token).cloned().expect("every request gets a response by its deadline")
    }

    /// Restarts a node with changed settings. Its disk loses nothing.
    pub fn restart(&mut self, id: usize, change: impl FnOnce(&mut NodeConfig)) {
        let mut config = config(id as u8, &self.genesis.hash(), id as u64 + 100);
        change(&mut config);
        self.hosts.remove(id).store.close().unwrap();
        self.hosts.insert(id, self.start(id, config));
        self.connect(id);
        for other in (0..self.hosts.len()).filter(|other| *other != id) {
            self.event(id, Event::Link(LinkChange::Up(NodeId::at(other))));
            self.event(other, Event::Link(LinkChange::Up(NodeId::at(id))));
        }
    }

    pub fn assert_same_tips(&self) {
        let tips: BTreeSet<_> = self.nodes().map(|node| node.state().tip().hash).collect();
        assert_eq!(tips.len(), 1, "all nodes have the same tip");
    }
}

pub fn decode(payload: &[u8]) -> Envelope {
    Envelope::decode(payload).unwrap()
}

pub fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

pub fn money(units: u64) -> Money {
    Amount::new(units).unwrap().into()
}

/// Returns the balance in an encoded account state.
pub fn balance_of(state: &[u8]) -> Balance {
    AccountState::decode(state).unwrap().balance
}

pub fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).unwrap(), operation).unwrap()
}

pub fn write(id: &str, operation: Operation, timeout_ms: u32) -> NodeRequest {
    NodeRequest::from(Write::one(request(id, operation).encode())).within(timeout_ms)
}

pub fn open(name: &str) -> Operation {
    Operation::Open { account: account(name), asset: Asset::NONE, overdraft: 0 }
}

pub fn credit(name: &str, amount: u64) -> Operation {
    Operation::Credit { account: account(name), amount: money(amount), memo: String::new() }
}

pub fn transfer(from: &str, to: &str, amount: u64) -> Operation {
    Operation::Transfer { from: account(from), to: account(to), amount: money(amount), memo: String::new() }
}

pub fn is_committed(reply: &NodeReply) -> bool {
    matches!(reply, NodeReply::Written(Written { outcome: WriteOutcome::Committed, .. }))
}

pub fn balance(name: &str) -> NodeRequest {
    NodeRequest::read(StateQuery::Account { account: name.into(), with_metadata: false }, Consistency::Linearizable)
        .within(2_000)
}

/// The details in the response to a write or a dry run.
pub(super) fn executed(reply: &NodeReply) -> &raftbank_api::ExecutedReply {
    let NodeReply::Executed(executed) = reply else { panic!("{reply:?}") };
    executed
}

/// The height and index under the only id of a lookup.
pub(super) fn position(reply: &NodeReply) -> Option<(u64, u32)> {
    let NodeReply::Ids(ids) = reply else { panic!("{reply:?}") };
    ids.rows[0].position
}

/// The refunded amount and the latest refund under each id of a lookup.
pub(super) fn refunded(reply: &NodeReply) -> Vec<Option<(u64, String)>> {
    let NodeReply::Ids(ids) = reply else { panic!("{reply:?}") };
    let totals = ids.rows.iter().map(|row| raftbank_ledger::Returned::decode(row.refunded.as_ref()?).ok());
    totals
        .map(|total| total.filter(|total| total.is_refunded()).map(|total| (total.amount, total.by.to_string())))
        .collect()
}
