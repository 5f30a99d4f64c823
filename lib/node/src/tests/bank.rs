//! The bank under test: nodes, a wire, disks and clocks that a test controls.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raftbank_api::{Diagnosis, NodeReply, NodeRequest, StatusReply, WatchEvent, WriteOutcome, Written};
use raftbank_consensus::{Durable, HardState, NodeId, Record, Role, TermRun, Write};
use raftbank_ledger::{
    Account, AccountState, Amount, Asset, Balance, Block, MemberChange, Money, Operation, Request, RequestId, State,
    pow,
};
use raftbank_proofs::SignerKey;

use crate::fuzzing::machine::{self, config};
use crate::fuzzing::{Archive, linked};
use crate::message::{Body, Envelope};
use crate::{Action, Event, LinkChange, Node, NodeConfig, Notice, Now};

pub const TICK_MS: u64 = 10;
/// What a right wall clock shows when a bank begins, in Unix milliseconds.
pub const BIRTH_MS: u64 = 1_700_000_000_000;

pub struct Bank {
    /// Block 0.
    pub genesis: Block,
    pub nodes: Vec<Node>,
    pub wire: VecDeque<(usize, usize, Vec<u8>)>,
    pub cut: BTreeSet<(usize, usize)>,
    /// Nodes whose syncs wait, with the groups. All others are instant.
    held: BTreeMap<usize, Vec<u64>>,
    /// What each wall clock is ahead of true time.
    pub skew_ms: Vec<i64>,
    pub replies: Vec<BTreeMap<u64, NodeReply>>,
    /// What watchers were told.
    pub events: BTreeMap<u64, Vec<WatchEvent>>,
    pub stops: Vec<Option<(u8, String)>>,
    pub warnings: Vec<Vec<String>>,
    /// Who was told to take over the leadership.
    pub successors: Vec<Vec<NodeId>>,
    /// What a node's disk holds.
    log: Vec<BTreeMap<u64, Record>>,
    /// Every block that a node wanted written.
    pub written: Vec<Vec<Block>>,
    /// Short waits that are not over; `None`: they are over at once.
    pub gathers: Option<Vec<(usize, u64)>>,
    /// Of the nodes that have evicted something.
    archives: BTreeMap<usize, Archive>,
    /// Nodes whose lookups wait, with the answers as they were when asked. All others are instant.
    pub slow_lookups: BTreeMap<usize, Vec<Event>>,
    pub mono_ms: u64,
    pub next_token: u64,
}

pub fn genesis(members: usize, difficulty: u8) -> Block {
    machine::genesis(members as u8, difficulty, 1)
}

/// A member's key; the same each time.
pub fn signer(id: usize, genesis: &Block) -> SignerKey {
    machine::signer(id as u8, &genesis.hash())
}

impl Bank {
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
        let mut bank = Self {
            genesis: genesis.clone(),
            nodes: Vec::new(),
            wire: VecDeque::new(),
            cut: BTreeSet::new(),
            held: BTreeMap::new(),
            skew_ms: vec![0; members],
            replies: vec![BTreeMap::new(); members],
            events: BTreeMap::new(),
            stops: vec![None; members],
            warnings: vec![Vec::new(); members],
            successors: vec![Vec::new(); members],
            log: vec![BTreeMap::new(); members],
            written: vec![Vec::new(); members],
            gathers: None,
            archives: BTreeMap::new(),
            slow_lookups: BTreeMap::new(),
            mono_ms: 0,
            next_token: 0,
        };
        for id in 0..members {
            let config = config(id as u8, &genesis.hash(), id as u64 + 100);
            let (node, actions) = bank.opened(id, NodeConfig { checkpoint_ms, ..config }, &genesis);
            bank.nodes.push(node);
            bank.perform(id, actions);
        }
        (0..members).for_each(|id| bank.connect(id));
        bank
    }

    /// A bank with a leader, which comes first, and the account `alice`.
    pub fn led(members: usize) -> (Self, usize) {
        let mut bank = Self::new(members);
        let leader = bank.leader();
        assert!(is_committed(&bank.outcome(leader, "open", open("alice"))));
        (bank, leader)
    }

    pub fn connect(&mut self, id: usize) {
        self.event(id, Event::Link(linked(true)));
    }

    /// From now on the syncs of these nodes wait.
    pub fn hold(&mut self, nodes: impl IntoIterator<Item = usize>) {
        self.held.extend(nodes.into_iter().map(|id| (id, Vec::new())));
    }

    /// What waits is synced. What comes of that waits again.
    pub fn sync(&mut self) {
        for (id, groups) in self.held.clone() {
            self.held.insert(id, Vec::new());
            groups.into_iter().for_each(|group| self.event(id, Event::Synced { group }));
        }
        self.deliver();
    }

    /// The syncs of these nodes do not wait any more.
    pub fn free(&mut self, nodes: impl IntoIterator<Item = usize>) {
        for id in nodes {
            let groups = self.held.remove(&id).unwrap();
            groups.into_iter().for_each(|group| self.event(id, Event::Synced { group }));
        }
        self.deliver();
    }

    /// A node hears this from another one, whoever has said it.
    pub fn say(&mut self, from: usize, to: usize, body: Body) {
        self.say_as(from as u64 + 100, (from, to), body);
    }

    /// The same from a member with some data folder.
    pub fn say_as(&mut self, incarnation: u64, (from, to): (usize, usize), body: Body) {
        let envelope = Envelope { incarnation, wall_ms: self.now(from).wall_ms, body };
        self.event(to, Event::Frame { from: NodeId::at(from), payload: envelope.encode() });
    }

    pub fn now(&self, id: usize) -> Now {
        Now { mono_ms: self.mono_ms, wall_ms: self.true_ms().saturating_add_signed(self.skew_ms[id]) }
    }

    /// What a right wall clock shows.
    pub fn true_ms(&self) -> u64 {
        BIRTH_MS + self.mono_ms
    }

    pub fn event(&mut self, id: usize, event: Event) {
        if self.stops[id].is_none() {
            let now = self.now(id);
            let actions = self.nodes[id].step(now, event);
            self.perform(id, actions);
        }
    }

    pub fn perform(&mut self, id: usize, actions: Vec<Action>) {
        let mut fetched = Vec::new();
        for action in actions {
            if let Action::Persist { batch, .. } = &action {
                for write in &batch.writes {
                    if let Write::Splice { from, records } = write {
                        self.log[id].split_off(from);
                        self.log[id].extend(records.iter().map(|record| (record.index, record.clone())));
                    }
                }
                for write in &batch.state {
                    assert!(self.log[id].contains_key(&write.index), "a record is in the log before its state is");
                }
                let splices = batch.writes.iter().filter_map(|write| match write {
                    Write::Splice { records, .. } => Some(records),
                    Write::Hard(_) => None,
                });
                let entries = splices.flatten().filter_map(|record| record.entry.as_ref());
                self.written[id].extend(entries.map(|entry| Block::decode(entry).unwrap()));
            }
            match action {
                Action::Send { to, payload, .. } => self.wire.push_back((id, to.place(), payload)),
                Action::Persist { group: Some(group), .. } => match self.held.get_mut(&id) {
                    Some(held) => held.push(group),
                    None => self.event(id, Event::Synced { group }),
                },
                Action::Persist { group: None, .. } | Action::CancelMine { .. } => {}
                Action::Gather { turn } => match &mut self.gathers {
                    Some(gathers) => gathers.push((id, turn)),
                    None => self.event(id, Event::Gathered { turn }),
                },
                Action::Lookup(lookup) => {
                    let answer = Event::Fetched { job: lookup.job, fetched: self.archives[&id].fetch(lookup.ids) };
                    self.slow_lookups.get_mut(&id).unwrap_or(&mut fetched).push(answer);
                }
                Action::Load { peer, from, .. } => {
                    let records = self.log[id].range(from..).take(50).map(|(_, record)| record.clone()).collect();
                    self.event(id, Event::Loaded { peer, from, records });
                }
                Action::Reply { token, reply: NodeReply::Event(event), last: false } => {
                    self.events.entry(token).or_default().push(event);
                }
                Action::Reply { token, reply, .. } => {
                    assert!(self.replies[id].insert(token, reply).is_none(), "one answer for each token");
                }
                Action::Mine { job, header } => {
                    let nonce = pow::mine(&header, header.nonce, 1 << 24);
                    self.event(id, Event::Mined { job, nonce });
                }
                Action::Notice(Notice::Warning(text)) => self.warnings[id].push(text),
                Action::Notice(Notice::HandingOver { to }) => self.successors[id].push(to),
                Action::Notice(_) => {}
                Action::Stop { exit_code, reason } => self.stops[id] = Some((exit_code, reason)),
            }
        }
        fetched.into_iter().for_each(|answer| self.event(id, answer));
    }

    /// A node archives all that it has applied, and evicts it.
    pub fn evict(&mut self, id: usize) {
        let archive = self.archives.entry(id).or_insert_with(|| Archive::new(&self.genesis).unwrap());
        let entries = self.log[id].range(..=self.nodes[id].applied()).filter_map(|(_, record)| record.entry.as_ref());
        for entry in entries.skip(archive.height() as usize) {
            archive.push(&Block::decode(entry).unwrap()).unwrap();
        }
        let height = archive.height();
        self.event(id, Event::Archived { height });
    }

    /// Answers the lookups that wait at a node, and returns their number. Those that follow wait again.
    pub fn answer_lookups(&mut self, id: usize) -> usize {
        let answers = self.slow_lookups.insert(id, Vec::new()).unwrap();
        let count = answers.len();
        answers.into_iter().for_each(|answer| self.event(id, answer));
        self.deliver();
        count
    }

    pub fn deliver(&mut self) {
        while let Some((from, to, payload)) = self.wire.pop_front() {
            if !self.cut.contains(&(from, to)) && to < self.nodes.len() {
                self.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }

    pub fn run_ms(&mut self, ms: u64) {
        for _ in 0..ms / TICK_MS {
            self.mono_ms += TICK_MS;
            for id in 0..self.nodes.len() {
                self.event(id, Event::Tick);
            }
            self.deliver();
        }
    }

    pub fn leader(&mut self) -> usize {
        for _ in 0..200 {
            self.run_ms(100);
            let leader = (0..self.nodes.len()).find(|id| {
                self.stops[*id].is_none()
                    && self.nodes[*id].role().0 == Role::Leader
                    && self.nodes[*id].has_leader()
                    && (0..self.nodes.len()).any(|other| self.nodes[other].role().1 == Some(NodeId::at(*id)))
            });
            if let Some(leader) = leader {
                return leader;
            }
        }
        panic!("no leader");
    }

    pub fn ask(&mut self, id: usize, request: NodeRequest) -> u64 {
        self.next_token += 1;
        let token = self.next_token;
        self.event(id, Event::Api { token, request });
        self.deliver();
        token
    }

    pub fn write(&mut self, at: usize, id: &str, operation: Operation) -> u64 {
        self.write_within(3_000, at, id, operation)
    }

    pub fn write_within(&mut self, timeout_ms: u32, at: usize, id: &str, operation: Operation) -> u64 {
        self.ask(at, write(id, operation, timeout_ms))
    }

    /// What a node says of itself.
    pub fn status(&mut self, at: usize) -> StatusReply {
        let token = self.ask(at, NodeRequest::Status);
        match self.replies[at].remove(&token) {
            Some(NodeReply::Status(status)) => status,
            other => panic!("{other:?}"),
        }
    }

    /// What a node says of the others.
    pub fn diagnosis(&mut self, at: usize) -> Diagnosis {
        let token = self.ask(at, NodeRequest::Diagnose);
        match self.replies[at].remove(&token) {
            Some(NodeReply::Diagnosis(diagnosis)) => *diagnosis,
            other => panic!("{other:?}"),
        }
    }

    pub fn balance_at(&self, node: usize, name: &str) -> Option<i128> {
        self.nodes[node].state().balance(&account(name))
    }

    /// Asks, lets time pass, and returns the answer.
    pub fn outcome(&mut self, at: usize, id: &str, operation: Operation) -> NodeReply {
        let token = self.write(at, id, operation);
        self.run_ms(4_000);
        self.replies[at].get(&token).cloned().expect("every call is answered by its deadline")
    }

    pub fn isolate(&mut self, id: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != id) {
            self.cut.insert((id, other));
            self.cut.insert((other, id));
        }
    }

    /// A node gets an empty disk. It is not connected yet.
    pub fn replace_disk(&mut self, id: usize, incarnation: u64) {
        self.log[id].clear();
        let config = config(id as u8, &self.genesis.hash(), incarnation);
        let (node, actions) = self.opened(id, config, &self.genesis);
        self.nodes[id] = node;
        self.perform(id, actions);
    }

    /// A new node begins, with the name and key of the member at a place, the next number and what the leader knows of the
    /// members. Returns where it is.
    pub fn join(&mut self, name: usize, leader: usize) -> usize {
        let place = self.nodes.len();
        self.skew_ms.push(0);
        self.replies.push(BTreeMap::new());
        self.stops.push(None);
        self.warnings.push(Vec::new());
        self.successors.push(Vec::new());
        self.log.push(BTreeMap::new());
        self.written.push(Vec::new());
        let config = NodeConfig {
            id: NodeId::at(place),
            joined: Some(self.nodes[leader].state().members().clone()),
            ..config(name as u8, &self.genesis.hash(), 1_000 + place as u64)
        };
        let (node, actions) = self.opened(place, config, &self.genesis);
        self.nodes.push(node);
        self.perform(place, actions);
        self.connect(place);
        place
    }

    /// Asks for a change of the members, lets time pass, and returns the answer.
    pub fn change(&mut self, at: usize, id: &str, change: MemberChange, force: bool) -> NodeReply {
        let request = request(id, Operation::Member(change)).encode();
        let question = NodeRequest::ChangeMembers { request, by: String::new(), force, timeout_ms: 3_000 };
        let token = self.ask(at, question);
        self.run_ms(4_000);
        self.replies[at].get(&token).cloned().expect("every call is answered by its deadline")
    }

    /// A node on an empty disk.
    fn opened(&self, id: usize, config: NodeConfig, genesis: &Block) -> (Node, Vec<Action>) {
        let (state, _) = State::new(genesis).unwrap();
        Node::open(config, Durable::default(), 0, state, BTreeMap::new(), self.now(id))
    }

    /// A node's process ends, and it begins anew with another configuration. Its disk is not simulated: it keeps what it had.
    pub fn restart(&mut self, id: usize, change: impl FnOnce(&mut NodeConfig)) {
        let members = self.nodes.len();
        let known = (0..members).filter(|other| *other != id).map(|other| (NodeId::at(other), other as u64 + 100));
        let old = &self.nodes[id];
        let (_, _, term) = old.role();
        assert_eq!(old.state().tip().term, term, "one leader so far");
        let durable = Durable {
            hard: HardState { term, vote: None },
            terms: vec![TermRun { first: 1, term }],
            last_index: old.applied(),
            committed: old.applied(),
            ..Durable::default()
        };
        let mut config = config(id as u8, &self.genesis.hash(), id as u64 + 100);
        change(&mut config);
        let (state, applied, now) = (old.state().clone(), old.applied(), self.now(id));
        let (node, actions) = Node::open(config, durable, applied, state, known.collect(), now);
        self.nodes[id] = node;
        self.perform(id, actions);
        self.connect(id);
        for other in (0..members).filter(|other| *other != id) {
            self.event(id, Event::Link(LinkChange::Up(NodeId::at(other))));
            self.event(other, Event::Link(LinkChange::Up(NodeId::at(id))));
        }
    }

    pub fn same_heads(&self) {
        let tips: BTreeSet<_> = self.nodes.iter().map(|node| node.state().tip().hash).collect();
        assert_eq!(tips.len(), 1, "all nodes have the same head");
    }
}

/// A frame on the wire, whomever it is for.
pub fn read(payload: &[u8]) -> Envelope {
    Envelope::decode(payload).unwrap()
}

pub fn account(name: &str) -> Account {
    Account::parse(name).unwrap()
}

pub fn money(units: u64) -> Money {
    Amount::new(units).unwrap().into()
}

/// The balance of an account whose state was told.
pub fn balance_of(state: &[u8]) -> Balance {
    AccountState::decode(state).unwrap().balance
}

pub fn request(id: &str, operation: Operation) -> Request {
    Request::new(RequestId::parse(id).unwrap(), operation).unwrap()
}

/// The question that asks for it.
pub fn write(id: &str, operation: Operation, timeout_ms: u32) -> NodeRequest {
    NodeRequest::Write { request: request(id, operation).encode(), by: String::new(), timeout_ms }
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
    NodeRequest::Balance { account: name.into(), local: false, timeout_ms: 2_000 }
}
