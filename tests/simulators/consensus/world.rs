//! The state of one run, and the translation between events and the engines' inputs and outputs.

use std::collections::BTreeSet;

use raftbank_consensus::{
    Config, Entry, Event as EngineEvent, Index, Input, Members, Message, NodeId, Output, Protocol, Role, Term, Timers,
    Write,
};
use raftbank_node::protocol;

use super::check::Checker;
use super::client::Client;
use super::counts::Counts;
use super::disk::Item;
use super::faults::Faults;
use super::server::Server;
use crate::rules::{Violation, violated};
use crate::simulators::kernel::{Kernel, Rng, Simulation};

/// The length of a tick on an exact clock, in microseconds.
pub const TICK_US: u64 = 10_000;
/// The default timers of the daemon, in such ticks: heartbeat 50 ms, elections after 150 to 300 ms.
pub const TIMERS: Timers = Timers { heartbeat_ticks: 5, election_ticks_min: 15, election_ticks_max: 30 };

/// A scheduled event.
#[derive(Debug)]
pub enum Event {
    Tick { node: NodeId, epoch: u64 },
    Deliver { to: NodeId, from: NodeId, message: Message },
    SyncDone { node: NodeId, epoch: u64 },
    Load { node: NodeId, epoch: u64, peer: NodeId, from: Index, bytes_max: usize },
    LinkReset { node: NodeId, peer: NodeId },
    Propose { node: NodeId, epoch: u64, term: Term, last_index: Index, entry: Entry },
    Client(usize),
    Read(NodeId),
    Fault,
    Start(NodeId),
    Stop(NodeId),
    Resume { node: NodeId, epoch: u64 },
    Eligible { node: NodeId, epoch: u64 },
    Operator,
}

/// A cluster with its clients and network.
#[derive(Debug)]
pub struct World {
    /// Time and links. Scenarios cut links directly.
    pub kernel: Kernel<Event>,
    pub(super) servers: Vec<Server>,
    pub(super) checker: Checker,
    pub(super) clients: Vec<Client>,
    pub(super) faults: Option<Faults>,
    pub(super) counts: Counts,
    pub(super) is_operator_away: bool,
    /// Candidates of a leadership transfer, with the term in which they campaign.
    transfer_targets: BTreeSet<(NodeId, Term)>,
    protocol: Protocol,
    pub(super) chunk_bytes_max: usize,
    cache_bytes_max: usize,
}

impl World {
    /// A freshly started cluster on a fault-free network.
    pub fn new(engine: raftbank_ledger::Engine, seed: u64, members: usize, readable: bool) -> Result<Self, Violation> {
        let mut rng = Rng::new(seed);
        let sync_us = rng.pick(&[(200, 3_000), (200, 3_000), (5_000, 60_000)]);
        let founders = Members { voters: (0..members).map(NodeId::at).collect(), learners: Vec::new() };
        let server = |id: &NodeId| Server::new(*id, founders.clone(), tick_us(&mut rng), sync_us);
        let servers = founders.voters.iter().map(server).collect();
        let chunk_bytes_max = rng.pick(&[100, 1_000, 1 << 20]);
        let cache_bytes_max = rng.pick(&[0, 300, 3_000, 1 << 20]);
        let mut world = Self {
            kernel: Kernel::new(rng, members, readable),
            servers,
            checker: Checker::default(),
            clients: Vec::new(),
            faults: None,
            counts: Counts::default(),
            is_operator_away: false,
            transfer_targets: BTreeSet::new(),
            protocol: protocol(engine),
            chunk_bytes_max,
            cache_bytes_max,
        };
        for node in world.ids() {
            world.start(node)?;
        }
        Ok(world)
    }

    /// All nodes, including removed ones.
    pub fn ids(&self) -> Vec<NodeId> {
        self.servers.iter().map(|server| server.id).collect()
    }

    /// The running leader of the highest term, if any.
    pub fn leader(&self) -> Option<NodeId> {
        let leading = self.servers.iter().filter(|server| server.is_up() && server.role == Role::Leader);
        leading.max_by_key(|server| server.term).map(|server| server.id)
    }

    /// The leader, if it serves.
    pub fn serving(&self) -> Option<NodeId> {
        self.leader().filter(|id| self.server(*id).status().is_some_and(|status| status.can_propose))
    }

    /// The highest term of any running node.
    pub fn term(&self) -> Term {
        self.servers.iter().filter(|server| server.is_up()).map(|server| server.term).max().unwrap_or(0)
    }

    /// The last index that any node has seen committed.
    pub fn committed(&self) -> Index {
        self.checker.committed()
    }

    /// A node's applied index.
    pub fn applied(&self, node: NodeId) -> Index {
        self.server(node).applied
    }

    /// The membership in the most up-to-date log.
    pub fn members(&self) -> &Members {
        let newest = self.servers.iter().max_by_key(|server| (server.terms.last().copied(), server.terms.len()));
        newest.expect("a founder").members()
    }

    pub(super) fn server(&self, node: NodeId) -> &Server {
        &self.servers[node.position()]
    }

    pub(super) fn server_mut(&mut self, node: NodeId) -> &mut Server {
        &mut self.servers[node.position()]
    }

    /// Adds a machine that is not a member yet.
    pub(super) fn add_server(&mut self) -> NodeId {
        let id = self.kernel.links.add();
        let founders = self.servers[0].disk.durable.founders.clone();
        let sync_us = self.servers[0].healthy_sync_us;
        let tick_us = tick_us(&mut self.kernel.rng);
        self.servers.push(Server::new(id, founders, tick_us, sync_us));
        self.later(1_000, Event::Start(id));
        id
    }

    pub(super) fn dispatch(&mut self, event: Event) -> Result<(), Violation> {
        // Events for a paused process are queued, so its clock does not tick.
        let (node, epoch) = match &event {
            Event::Tick { node, epoch }
            | Event::SyncDone { node, epoch }
            | Event::Load { node, epoch, .. }
            | Event::Propose { node, epoch, .. }
            | Event::Eligible { node, epoch } => (*node, Some(*epoch)),
            Event::Deliver { to: node, .. } | Event::LinkReset { node, .. } => (*node, None),
            Event::Resume { node, epoch } => {
                if self.server(*node).epoch == *epoch {
                    self.resume(*node);
                }
                return Ok(());
            }
            Event::Start(node) => return self.start(*node),
            Event::Stop(node) => {
                self.crash(*node, 100_000);
                return Ok(());
            }
            Event::Client(client) => return self.client(*client),
            Event::Read(node) => return self.read(*node),
            Event::Fault => return self.fault(),
            Event::Operator => return self.operate(),
        };
        let server = self.server_mut(node);
        if !server.is_up() || epoch.is_some_and(|epoch| epoch != server.epoch) {
            return Ok(());
        }
        if let Some(waiting) = &mut server.paused {
            waiting.push(event);
            return Ok(());
        }
        match event {
            Event::Tick { node, epoch } => {
                let tick_us = server.tick_us;
                self.later(tick_us, Event::Tick { node, epoch });
                self.step(node, Input::Tick)
            }
            Event::Deliver { to, from, message } => {
                if !self.kernel.links.open(from, to) {
                    return Ok(());
                }
                self.kernel.line(format_args!("{to:?} <- {from:?} {message:?}"));
                self.step(to, Input::Receive { from, message })
            }
            Event::SyncDone { node, .. } => self.sync_done(node),
            Event::Load { node, peer, from, bytes_max, .. } => self.load(node, peer, from, bytes_max),
            Event::LinkReset { node, peer } => self.step(node, Input::LinkReset(peer)),
            Event::Propose { node, term, last_index, entry, .. } => {
                self.step(node, Input::Propose { term, last_index, entry, members: None })
            }
            Event::Eligible { node, .. } => self.step(node, Input::Eligible(true)),
            Event::Client(_)
            | Event::Read(_)
            | Event::Fault
            | Event::Operator
            | Event::Start(_)
            | Event::Stop(_)
            | Event::Resume { .. } => {
                unreachable!("handled above")
            }
        }
    }

    fn start(&mut self, node: NodeId) -> Result<(), Violation> {
        if self.server(node).is_up() || self.server(node).lost {
            return Ok(());
        }
        let config = Config {
            protocol: self.protocol,
            id: node,
            seed: self.kernel.rng.any(),
            timers: TIMERS,
            chunk_bytes_max: self.chunk_bytes_max,
            cache_bytes_max: self.cache_bytes_max,
            // Members need not agree on this, so mix both settings.
            piggybacks_commit: node.0.is_multiple_of(2),
        };
        let phase = self.kernel.rng.below(TICK_US);
        let server = self.server_mut(node);
        let output = server.start(config);
        let epoch = server.epoch;
        let hard = self.server(node).disk.durable.hard;
        self.kernel.line(format_args!("{node:?} starts on {hard:?}"));
        self.later(phase, Event::Tick { node, epoch });
        self.absorb(node, output)
    }

    /// Delivers a paused process's queued events. Missed ticks are not made up.
    pub(super) fn resume(&mut self, node: NodeId) {
        let Some(waiting) = self.server_mut(node).paused.take() else { return };
        self.kernel.line(format_args!("{node:?} resumes"));
        for (delay_us, event) in waiting.into_iter().enumerate() {
            self.later(delay_us as u64, event);
        }
    }

    pub(super) fn step(&mut self, node: NodeId, input: Input) -> Result<(), Violation> {
        match self.feed(node, input)? {
            Some(output) => self.absorb(node, output),
            None => Ok(()),
        }
    }

    /// Steps the node's engine. `None` if the node is down.
    fn feed(&mut self, node: NodeId, input: Input) -> Result<Option<Output>, Violation> {
        let now_us = self.kernel.now_us;
        if !matches!(input, Input::Tick | Input::Receive { .. }) {
            self.kernel.line(format_args!("{node:?} {input:?}"));
        }
        let Some(engine) = self.server_mut(node).engine.as_mut() else { return Ok(None) };
        // Drivers skip quiet ticks, so those must have no effect.
        let quiet = if input == Input::Tick { engine.quiet_ticks() } else { 0 };
        let output = engine.step(input);
        if quiet > 0 && (output != Output::default() || engine.quiet_ticks() != quiet - 1) {
            violated!("node {node:?} said that {quiet} ticks are quiet, and the next one was not: {output:?}");
        }
        let status = engine.status();
        self.kernel.trace.mix(&[now_us, u64::from(node.0), status.term, status.last_index, status.committed]);
        Ok(Some(output))
    }

    /// Handles an output in the same order as the shipped node: new records are checked one by one before any other input,
    /// and only then does the sync start.
    fn absorb(&mut self, node: NodeId, output: Output) -> Result<(), Violation> {
        let disputed = self.perform(node, output)?;
        while let Some(index) = self.server_mut(node).check_next(disputed) {
            let Some(output) = self.feed(node, Input::Checked(index))? else { break };
            if !output.writes.is_empty() {
                violated!("{node:?} writes {:?} because record {index} passed its check", output.writes);
            }
            self.perform(node, output)?;
        }
        self.sync(node);
        match disputed {
            Some(index) => self.step(node, Input::Dispute(index)),
            None => Ok(()),
        }
    }

    /// Performs an output's sends, writes and events. Returns the new record that will fail its check, if any.
    fn perform(&mut self, node: NodeId, output: Output) -> Result<Option<Index>, Violation> {
        let Output { group, writes, eager, mut gated, loads, events } = output;
        if group.is_some() == (writes.is_empty() && gated.is_empty()) {
            violated!("{node:?} numbers a group that is empty, or does not number one that is not");
        }
        self.kernel.trace.mix(&[eager.len() as u64, gated.len() as u64, writes.len() as u64, events.len() as u64]);
        for (to, message) in eager {
            self.send(node, to, message)?;
        }
        for write in &writes {
            self.kernel.line(format_args!("{node:?}    writes {write:?}"));
            if let Write::Splice { from, records } = write {
                let server = self.server_mut(node);
                let lists = server.lists.len();
                let cut = server.follow(write)? > 0;
                let undone = cut && server.lists.len() < lists;
                self.counts.conflicts_cut += u64::from(cut);
                self.counts.changes_undone += u64::from(undone);
                let server = &self.servers[node.position()];
                for (record, at) in records.iter().zip(*from as usize..) {
                    let term = server.terms[at - 1];
                    let chain = server.chain[at - 1];
                    self.checker.written(node, record, term, chain)?;
                }
            }
        }
        let disputed = self.disputed(node, &writes);
        if disputed.is_some() {
            gated.clear(); // a disputed record is not acknowledged
        }
        if group.is_some() {
            self.server_mut(node).disk.write(Item { group, writes, gated, ..Item::default() });
        }
        for event in events {
            self.handle_event(node, event)?;
        }
        for load in loads {
            let epoch = self.server(node).epoch;
            let delay_us = self.kernel.rng.range(100, 5_000);
            let peer = load.peer;
            let from = load.from;
            let bytes_max = load.bytes_max;
            self.later(delay_us, Event::Load { node, epoch, peer, from, bytes_max });
        }
        Ok(disputed)
    }

    /// Draws whether this follower computes another result for a record that it has just received.
    fn disputed(&mut self, node: NodeId, writes: &[Write]) -> Option<Index> {
        let from = writes.iter().find_map(|write| match write {
            Write::Splice { from, records } if !records.is_empty() => Some(*from),
            _ => None,
        })?;
        // The fault is injected only at the record right after the applied state.
        let server = self.server(node);
        let checks = server.applied + 1 == from && server.status().is_some_and(|status| status.role != Role::Leader);
        if !checks || !self.disputes() {
            return None;
        }
        self.server_mut(node).disputed = true;
        self.counts.disputes += 1;
        Some(from)
    }

    fn handle_event(&mut self, node: NodeId, event: EngineEvent) -> Result<(), Violation> {
        self.kernel.line(format_args!("{node:?}    says {event:?}"));
        match event {
            EngineEvent::Committed(records) => {
                let by = self.server(node).term;
                let before = self.checker.committed();
                for record in &records {
                    self.checker.commit(node, by, self.servers[node.position()].members(), record)?;
                    self.server_mut(node).apply(record)?;
                    if let Some(entry) = &record.entry {
                        self.written(node, entry);
                    }
                }
                if self.checker.committed() > before {
                    self.read_from_stale_leaders(node);
                }
                Ok(())
            }
            EngineEvent::ReadReady { id, index } => match self.server_mut(node).reads.remove(&id) {
                Some(floor) => {
                    self.counts.reads += 1;
                    self.checker.read(node, floor, index)
                }
                None => violated!("{node:?} answers read {id}, which nobody waits for"),
            },
            EngineEvent::ReadRefused(id) => {
                self.counts.reads_refused += 1;
                match self.server_mut(node).reads.remove(&id) {
                    Some(_) => Ok(()),
                    None => violated!("{node:?} refuses read {id}, which nobody waits for"),
                }
            }
            EngineEvent::Refused(entry) => {
                self.refused(&entry);
                Ok(())
            }
            EngineEvent::Role { role, term, .. } => {
                let server = self.server_mut(node);
                let was = (server.role, server.term);
                server.role = role;
                server.term = term;
                self.counts.step_downs += u64::from(was.0 == Role::Leader && role != Role::Leader);
                if role == Role::Leader && was != (role, term) {
                    self.counts.elections += 1;
                    self.counts.transfers += u64::from(self.transfer_targets.contains(&(node, term)));
                    let server = &self.servers[node.position()];
                    self.checker.elected(node, term, &server.terms, &server.chain)?;
                }
                Ok(())
            }
            EngineEvent::Impossible { from, what } => violated!("{from:?} claimed {what}, as {node:?} sees it"),
            EngineEvent::Contradicted(_) => {
                // A quorum considers its state corrupt, so it stops.
                self.counts.contradicted += 1;
                self.later(0, Event::Stop(node));
                Ok(())
            }
            EngineEvent::TransferStarted(_) | EngineEvent::TransferFailed => Ok(()),
        }
    }

    pub(super) fn send(&mut self, from: NodeId, to: NodeId, message: Message) -> Result<(), Violation> {
        let server = self.server(from);
        let hard = server.disk.durable.hard;
        let last_index = server.disk.durable.records.len() as Index;
        self.checker.promises.check_message(from, to, &message, hard, last_index)?;
        if message.kind() == "transfer-vote" {
            self.transfer_targets.insert((from, message.term()));
        }
        let copies = self.kernel.copies(from, to);
        if copies.is_empty() {
            self.counts.messages_lost += 1;
            self.kernel.line(format_args!("{from:?}    lost on the way to {to:?}: {message:?}"));
        }
        for delay_us in copies {
            self.later(delay_us, Event::Deliver { to, from, message: message.clone() });
        }
        Ok(())
    }
}

/// Draws the tick length of a drifting clock.
fn tick_us(rng: &mut Rng) -> u64 {
    rng.range(TICK_US * 95 / 100, TICK_US * 105 / 100)
}
