//! The state of one run, and the translation between events and the nodes' inputs and outputs.

use std::collections::BTreeSet;
use std::rc::Rc;

use raftbank_api::{NodeRequest, RelayConnection};
use raftbank_consensus::{NodeId, Term};
use raftbank_ledger::{Engine, Genesis, LEVEL_MAX, LEVEL_MIN, Members};
use raftbank_node::testing::Effect;
use raftbank_node::{self as node, LinkChange, Notice};
use raftbank_store::Store;

use super::archive::Archiving;
use super::client::Client;
use super::counts::Counts;
use super::event::Event;
use super::faults::{Faults, any_clock};
use super::liar::Liar;
use super::machine::{ClusterSpec, Machine, TICK_MS};
use super::observe::Observer;
use super::operator::Operator;
use super::queries::Answered;
use super::requests::genesis;
use super::upgrade::{Upgrade, level_written};
use crate::history::History;
use crate::kernel::{Kernel, Rng, Simulation};
use crate::members::name;
use crate::rules::{Violation, violated};

/// Frames up to this size go through every relay.
const SMALL_BYTES: usize = 512;

/// A cluster with its clients, operator and network.
pub struct World {
    pub(super) kernel: Kernel<Event>,
    pub(super) spec: ClusterSpec,
    pub(super) machines: Vec<Machine>,
    /// Which relays are up.
    pub(super) relays: Vec<bool>,
    pub(super) operator: Operator,
    pub(super) upgrade: Upgrade,
    pub(super) faults: Option<Faults>,
    /// `None`: nothing is ever evicted.
    pub(super) archiving: Option<Archiving>,
    pub(super) clients: Vec<Client>,
    /// The reads by id so far.
    pub(super) answered: Vec<Answered>,
    /// The Byzantine member, if any.
    pub(super) liar: Option<Liar>,
    /// Whether it has broken a promise.
    pub(super) betrayed: bool,
    /// Every request that a client has sent.
    pub(super) asked: BTreeSet<Vec<u8>>,
    /// Whether clients have stopped issuing commands.
    pub(super) resting: bool,
    pub(super) history: History,
    pub(super) observer: Observer,
    pub(super) counts: Counts,
    /// The targets of leadership transfers, with their terms.
    successors: BTreeSet<(NodeId, Term)>,
    /// When a balance was last flipped in a running process.
    pub(super) flipped_us: Option<u64>,
    pub(super) next_token: u64,
}

impl World {
    /// A freshly started cluster on a fault-free network.
    pub fn new(engine: Engine, seed: u64, members: usize, readable: bool) -> Result<Self, Violation> {
        let mut rng = Rng::new(seed);
        let difficulty = rng.pick(&[0, 0, 1, 4]);
        let genesis =
            Genesis { engine, level: rng.pick(&[LEVEL_MIN, LEVEL_MIN, LEVEL_MAX]), ..genesis(members, difficulty) };
        let spec = ClusterSpec {
            genesis: genesis.block().map_err(|error| Violation(error.to_string()))?,
            level: genesis.level,
            batch_requests_max: rng.pick(&[1, 2, 100]),
            nonces_inline: rng.pick(&[0, 1, 4_096, 4_096]),
            speculation_requests_min: rng.pick(&[1, 3, usize::MAX]),
            group_commit_requests_min: rng.pick(&[1, 2, usize::MAX]),
            checkpoint_ms: rng.pick(&[0, 50, 100, 100, 1_000]),
        };
        let sync_us = rng.pick(&[(200, 3_000), (200, 3_000), (5_000, 60_000)]);
        let apart = rng.chance(300); // clocks that differ from the start
        let old_per_mille = if genesis.level == LEVEL_MIN { rng.pick(&[0, 300, 1_000]) } else { 0 };
        let mut machines = Vec::new();
        for id in (0..members).map(NodeId::at) {
            let (number, tick_us) = (u64::from(id.0), rng.range(TICK_MS * 950, TICK_MS * 1_050));
            let clock_ms = if apart { any_clock(&mut rng) } else { 0 };
            let machine = Machine::new(id, name(number), number, &spec, tick_us, sync_us);
            let level_max = if rng.chance(old_per_mille) { LEVEL_MIN } else { LEVEL_MAX };
            machines.push(Machine { clock_ms, ..machine.with_binary(level_max) });
        }
        let relays = vec![true; rng.pick(&[1, 2, 2, 3])];
        let mut world = Self {
            kernel: Kernel::new(rng, members, readable),
            observer: Observer::new(spec.genesis.hash(), Members::founders(&genesis.members)),
            spec,
            machines,
            relays,
            operator: Operator::default(),
            upgrade: Upgrade::default(),
            faults: None,
            archiving: Archiving::draw(seed),
            clients: Vec::new(),
            answered: Vec::new(),
            liar: None,
            betrayed: false,
            asked: BTreeSet::new(),
            resting: false,
            history: History::default(),
            counts: Counts::default(),
            successors: BTreeSet::new(),
            flipped_us: None,
            next_token: 1,
        };
        for node in world.ids() {
            world.start(node)?;
        }
        Ok(world)
    }

    /// All machines that are not gone.
    pub fn ids(&self) -> Vec<NodeId> {
        self.machines.iter().filter(|machine| !machine.gone).map(|machine| machine.id).collect()
    }

    /// The machines of all members.
    pub fn member_machines(&self) -> impl Iterator<Item = &Machine> {
        let is_member = |machine: &&Machine| self.observer.members.get(machine.id.0).is_some();
        self.machines.iter().filter(|machine| !machine.gone).filter(is_member)
    }

    /// The running leader of the highest term, if any.
    pub fn leader(&self) -> Option<NodeId> {
        let leading = self.machines.iter().filter_map(|machine| {
            let (role, _, term) = machine.process.as_ref()?.node.role();
            (role == raftbank_consensus::Role::Leader).then_some((term, machine.id))
        });
        leading.max().map(|(_, id)| id)
    }

    /// Whether every node has a checkpoint of at least `size` blocks, or checkpoints are disabled.
    pub fn all_have_checkpoint(&self, size: u64) -> bool {
        let has = |machine: &Machine| {
            let head = machine.process.as_ref().and_then(|process| process.node.checkpoint());
            head.is_some_and(|head| head.head.size >= size)
        };
        self.spec.checkpoint_ms == 0 || self.member_machines().all(has)
    }

    pub(super) fn machine(&self, node: NodeId) -> &Machine {
        &self.machines[node.position()]
    }

    pub(super) fn machine_mut(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[node.position()]
    }

    pub(super) fn dispatch(&mut self, event: Event) -> Result<(), Violation> {
        let (node, epoch) = match &event {
            Event::Tick { node, epoch }
            | Event::Turn { node, epoch }
            | Event::SyncDone { node, epoch }
            | Event::MarkDue { node, epoch }
            | Event::Loaded { node, epoch, .. }
            | Event::Flush { node, epoch }
            | Event::Archived { node, epoch, .. }
            | Event::Fetched { node, epoch, .. }
            | Event::LookupFailed { node, epoch }
            | Event::Query { node, epoch, .. }
            | Event::Mined { node, epoch, .. }
            | Event::WindowExpired { node, epoch, .. }
            | Event::Link { node, epoch, .. }
            | Event::Connect { node, epoch, .. }
            | Event::Request { node, epoch, .. }
            | Event::ClientGone { node, epoch, .. }
            | Event::Terminate { node, epoch } => (*node, Some(*epoch)),
            Event::Frame { to, .. } => (*to, None),
            Event::Resume { node, epoch } => {
                if self.machine(*node).epoch == *epoch {
                    self.resume(*node);
                }
                return Ok(());
            }
            Event::Start(node) => return self.start(*node),
            Event::Operator => {
                self.operate();
                return Ok(());
            }
            Event::Retire(node) => {
                if self.observer.members.unsigned().is_some() {
                    // Its signature may still be needed.
                    self.later(100_000, Event::Retire(*node));
                    return Ok(());
                }
                self.process_gone(*node);
                self.machine_mut(*node).gone = true;
                return Ok(());
            }
            Event::RelayUp(relay) => {
                self.relays[*relay] = true;
                return Ok(());
            }
            Event::Client(client) => return self.client_acts(*client),
            Event::Reconnect { client, command } => return self.client_reconnects(*client, *command),
            Event::Answer { .. } => {
                let Event::Answer { client, copy, node, reply } = event else { return Ok(()) };
                let checked = self.client_answered(client, copy, node, reply);
                return self.unless_byzantine(checked);
            }
            Event::Broken { client, copy } => {
                let checked = self.client_broken(*client, *copy);
                return self.unless_byzantine(checked);
            }
            Event::Deadline { client, command } => {
                let ended = self.client_gives_up(*client, *command);
                return self.unless_byzantine(ended);
            }
            Event::Fault => return self.fault(),
            Event::Lie => {
                self.tell_lie();
                return Ok(());
            }
        };
        let machine = self.machine_mut(node);
        let current = epoch.is_none_or(|epoch| epoch == machine.epoch);
        let process = machine.process.as_mut().filter(|_| current);
        let Some(process) = process else {
            // A request to a dead process breaks its client's connection.
            if let Event::Request { client, copy, .. } = event {
                self.later(10, Event::Broken { client, copy });
            }
            return Ok(());
        };
        // Events for a paused process are queued, so its clock does not tick.
        if let Some(waiting) = &mut process.paused {
            waiting.push(event);
            return Ok(());
        }
        self.dispatch_to_node(node, event)
    }

    fn dispatch_to_node(&mut self, node: NodeId, event: Event) -> Result<(), Violation> {
        let now_us = self.kernel.now_us;
        let machine = &mut self.machines[node.position()];
        let (epoch, now) = (machine.epoch, machine.now(now_us));
        let Some(process) = machine.process.as_mut() else { return Ok(()) };
        // As in the daemon, an idle node first gets the ticks that it slept through.
        if !matches!(event, Event::Tick { .. } | Event::MarkDue { .. } | Event::Flush { .. }) {
            (0..std::mem::take(&mut process.held_ticks)).for_each(|_| process.driver.tick(now));
        }
        match event {
            Event::Turn { .. } => return self.turn(node),
            Event::Tick { .. } => {
                if process.node.is_paused() {
                    // It handles nothing meanwhile, like a paused process.
                    self.observer.record_start(node, now_us);
                }
                let ticked = self.observer.ticks(&process.node, node, now_us);
                process.held_ticks += 1;
                let sleeps = process.held_ticks <= process.driver.quiet_ticks(&process.node);
                if !sleeps {
                    (0..std::mem::take(&mut process.held_ticks)).for_each(|_| process.driver.tick(now));
                }
                let tick_us = machine.tick_us;
                self.later(tick_us, Event::Tick { node, epoch });
                self.unless_byzantine(ticked)?;
                if sleeps {
                    self.counts.ticks_slept_through += 1;
                    return Ok(());
                }
            }
            Event::Frame { from, payload, .. } => {
                if !process.linked.contains(&true) || !self.kernel.links.open(from, node) {
                    self.counts.messages_lost += 1;
                    return Ok(());
                }
                self.observer.record_received(node, from, now_us);
                process.driver.frame(from, &payload, now);
            }
            Event::SyncDone { .. } => return self.sync_done(node),
            Event::MarkDue { .. } => {
                let synced = process.store.sync_watermark();
                self.later(1_000_000, Event::MarkDue { node, epoch });
                return synced.or_else(|error| self.disk_failed(node, &error));
            }
            Event::Loaded { load, .. } => {
                self.counts.loads += 1;
                if let Err(error) = process.load(load) {
                    violated!("{node:?} cannot read its records: {error}");
                }
            }
            Event::Flush { .. } => return self.flush(node),
            Event::Archived { height, .. } => process.driver.push(node::Event::Archived { height }),
            Event::Fetched { job, fetched, .. } => {
                self.counts.stale_lookups += u64::from(Some(fetched.as_of) < process.node.state().archived());
                process.driver.push(node::Event::Fetched { job, fetched });
            }
            Event::LookupFailed { .. } => {
                self.lookup_failed(node);
                return Ok(());
            }
            Event::Query { request, .. } => {
                let token = self.next_token;
                self.next_token += 1;
                process.queries.insert(token, (request.clone(), process.node.state().tip().height));
                process.driver.push(node::Event::Request { token, request: request.into() });
            }
            Event::Mined { job, nonce, .. } => {
                self.counts.mined += 1;
                // The result may race with its cancellation, which the node must tolerate.
                process.mining = process.mining.filter(|mining| *mining != job);
                process.driver.push(node::Event::Mined { job, nonce });
            }
            Event::WindowExpired { window, .. } => process.driver.push(node::Event::WindowExpired { window }),
            Event::Link { change, .. } => process.driver.link(change, now),
            Event::Connect { relay, .. } => {
                if !self.relays[relay] {
                    self.later(50_000, Event::Connect { node, epoch, relay });
                    return Ok(());
                }
                process.linked[relay] = true;
                self.relays_change(node);
                self.peers_found(node, relay);
            }
            Event::Request { client, copy, request, .. } => {
                let token = self.next_token;
                self.next_token += 1;
                if matches!(request, NodeRequest::Watch(_)) {
                    process.watcher = Some(token);
                } else {
                    process.tokens.insert(token, client);
                    if let Some(client) = self.clients.get_mut(client) {
                        client.token = Some((copy, node, epoch, token));
                    }
                }
                process.driver.push(node::Event::Request { token, request: request.into() });
            }
            Event::ClientGone { token, .. } => process.driver.push(node::Event::ClientGone { token }),
            Event::Terminate { .. } => {
                process.stopping = true;
                process.driver.push(node::Event::Shutdown);
            }
            _ => return Ok(()),
        }
        self.turn_soon(node);
        Ok(())
    }

    /// Schedules a turn: mostly at once, but sometimes late, so that more input accumulates.
    pub(super) fn turn_soon(&mut self, node: NodeId) {
        let epoch = self.machine(node).epoch;
        let delay_us = self.kernel.rng.pick(&[0, 0, 0, 50, 300, 2_000]);
        self.later(delay_us, Event::Turn { node, epoch });
    }

    pub(super) fn turn(&mut self, node: NodeId) -> Result<(), Violation> {
        loop {
            let now_us = self.kernel.now_us;
            let machine = self.machine_mut(node);
            let now = machine.now(now_us);
            let Some(process) = machine.process.as_mut() else { return Ok(()) };
            let earlier_writes = process.queued_writes().len();
            let ended = process.turn(now);
            let (_, _, term) = process.node.role();
            let applied = process.node.applied();
            self.kernel.trace.mix(&[now_us, u64::from(node.0), term, applied]);
            self.perform_effects(node, earlier_writes)?;
            if let Some(ended) = ended {
                self.kernel.line(format_args!("{node:?} exits with {}: {}", ended.exit_code, ended.reason));
                return self.ended(node, ended.exit_code, &ended.reason);
            }
            if self.machine(node).process.as_ref().is_none_or(|process| process.driver.is_idle()) {
                break;
            }
        }
        self.write(node)
    }

    /// Checks and schedules the results of a turn. The first `earlier_writes` queued writes are already checked.
    fn perform_effects(&mut self, node: NodeId, earlier_writes: usize) -> Result<(), Violation> {
        let at = node.position();
        let epoch = self.machines[at].epoch;
        let Some(process) = self.machines[at].process.as_mut() else { return Ok(()) };
        let effects = std::mem::take(&mut process.outbox.effects);
        let fresh: Vec<_> =
            process.queued_writes().skip(earlier_writes).flat_map(|batch| batch.state.clone()).collect();
        let queued = process.queued_writes().skip(earlier_writes).rev().flat_map(|batch| &batch.writes);
        if let Some(level) = level_written(queued) {
            let stored = self.stores_level(node, level);
            self.unless_byzantine(stored)?;
        }
        if let Some(process) = &self.machines[at].process {
            let written = process.queued_writes().skip(earlier_writes).rev().flat_map(|batch| &batch.writes);
            let writes = self.observer.writes(&process.node, written, &self.machines, self.kernel.now_us);
            let members = process.node.state().members();
            self.unless_byzantine(writes)?;
            for write in &fresh {
                self.kernel.trace.mix(&[write.index, write.term]);
                let applied = self.observer.applied(node, members, write, &self.machines);
                self.unless_byzantine(applied)?;
            }
        }
        for effect in effects {
            match effect {
                Effect::Message(to, content) => {
                    let checked = self.observer.check_sent(&self.machines[at], to, &content);
                    self.unless_byzantine(checked)?;
                }
                Effect::Frame(to, payload) => self.send(node, to, payload),
                Effect::Load(load) => {
                    let delay_us = self.kernel.rng.range(100, 5_000);
                    self.later(delay_us, Event::Loaded { node, epoch, load });
                }
                Effect::Lookup(lookup) => self.look_up(node, lookup)?,
                Effect::Reply { token, reply, last, writes } => {
                    let replied = self.replied(node, token, reply, last, writes);
                    self.unless_byzantine(replied)?;
                }
                Effect::Mine(job, header) => {
                    if let Some(process) = self.machines[at].process.as_mut() {
                        process.mining = Some(job);
                    }
                    let nonce = raftbank_ledger::pow::mine(&header, header.nonce, 1 << 20);
                    let delay_us = self.kernel.rng.pick(&[10, 500, 5_000, 50_000]);
                    self.later(delay_us, Event::Mined { node, epoch, job, nonce });
                }
                Effect::CancelMine(job) => {
                    if let Some(process) = self.machines[at].process.as_mut() {
                        process.mining = process.mining.filter(|mining| *mining != job);
                    }
                }
                Effect::OpenWindow(window) => {
                    let delay_us = self.kernel.rng.pick(&[100, 700, 5_000]);
                    self.later(delay_us, Event::WindowExpired { node, epoch, window });
                }
                Effect::Notice(notice) => self.noticed(node, &notice)?,
            }
        }
        self.head(node)
    }

    /// Checks the node's newest checkpoint.
    fn head(&mut self, node: NodeId) -> Result<(), Violation> {
        let Some(process) = self.machines[node.position()].process.as_mut() else { return Ok(()) };
        let head = process.host.node.checkpoint();
        if head == process.head.as_ref() {
            return Ok(());
        }
        process.head = head.cloned();
        if let Some(head) = head {
            self.kernel.trace.mix(&[head.head.size]);
            let adopted = self.observer.checkpoints.adopted(node, process.host.node.state().members(), head);
            self.counts.checkpoints += u64::from(*adopted.as_ref().unwrap_or(&false));
            self.unless_byzantine(adopted.map(|_| ()))?;
        }
        Ok(())
    }

    /// Ignores a violation once a traitor has acted, because most invariants assume that there is none.
    pub(super) fn unless_byzantine(&self, result: Result<(), Violation>) -> Result<(), Violation> {
        if self.betrayed { Ok(()) } else { result }
    }

    fn noticed(&mut self, node: NodeId, notice: &Notice) -> Result<(), Violation> {
        self.kernel.line(format_args!("{node:?}    {notice:?}"));
        if let Notice::Role { role, term, .. } = notice {
            let elected = *role == raftbank_consensus::Role::Leader;
            self.counts.elections += u64::from(elected);
            self.counts.transfers += u64::from(elected && self.successors.remove(&(node, *term)));
            let role = self.observer.role(node, *role, *term);
            self.unless_byzantine(role)?;
        }
        if let Notice::PossibleDuplicate { token } = notice {
            let is_asking = |client: &&mut Client| client.token.is_some_and(|(.., open)| open == *token);
            self.clients.iter_mut().filter(is_asking).for_each(|client| client.is_in_doubt = true);
        }
        if let Notice::TransferringLeadership { to } = notice
            && let Some(process) = &self.machine(node).process
        {
            let (_, _, term) = process.node.role();
            self.successors.insert((*to, term + 1));
        }
        if let Notice::Warning(text) = notice {
            if text.starts_with("impossible: ") && self.counts.lies == 0 {
                return Err(Violation(format!("{node:?}: {text}")));
            }
            self.counts.times_refused += u64::from(text.starts_with("a block of "));
        }
        Ok(())
    }

    /// As in the daemon, small frames go through every relay, and large ones through one.
    fn send(&mut self, from: NodeId, to: NodeId, payload: Vec<u8>) {
        let common = |relay: &usize| self.relays[*relay] && self.is_linked(from, *relay) && self.is_linked(to, *relay);
        let mut ways: Vec<usize> = (0..self.relays.len()).filter(common).collect();
        if payload.len() > SMALL_BYTES && !ways.is_empty() {
            ways = vec![self.kernel.rng.pick(&ways)];
        }
        let copies: Vec<u64> = ways.iter().flat_map(|_| self.kernel.copies(from, to)).collect();
        self.counts.messages_lost += u64::from(copies.is_empty());
        self.counts.messages_repeated += u64::from(copies.len() > 1);
        let payload = Rc::new(payload);
        for delay_us in copies {
            let frame = self.delivery(from, to, &payload);
            self.later(delay_us, frame);
        }
    }

    fn is_linked(&self, node: NodeId, relay: usize) -> bool {
        let machine = self.machines.get(node.position()).and_then(|machine| machine.process.as_ref());
        machine.is_some_and(|process| process.linked[relay])
    }

    /// Tells a process the state of its relay connections.
    pub(super) fn relays_change(&mut self, node: NodeId) {
        let machine = self.machine(node);
        let (epoch, Some(process)) = (machine.epoch, &machine.process) else { return };
        let relay = |connected: &bool| RelayConnection { connected: *connected, ..RelayConnection::default() };
        let change = LinkChange::Relays(process.linked.iter().map(relay).collect());
        self.later(10, Event::Link { node, epoch, change });
    }

    /// A member has connected to a relay: it and the others there learn of each other.
    fn peers_found(&mut self, node: NodeId, relay: usize) {
        let there: Vec<NodeId> =
            self.ids().into_iter().filter(|id| *id != node && self.is_linked(*id, relay)).collect();
        for other in there {
            let delay_us = self.kernel.rng.range(50, 2_000);
            for (one, found) in [(node, other), (other, node)] {
                let epoch = self.machine(one).epoch;
                self.later(delay_us, Event::Link { node: one, epoch, change: LinkChange::Up(found) });
            }
        }
    }

    /// A member has left a relay: the peers that share no other relay with it are notified.
    pub(super) fn peers_lost(&mut self, node: NodeId) {
        let meets = |other: NodeId| {
            (0..self.relays.len()).any(|relay| self.is_linked(node, relay) && self.is_linked(other, relay))
        };
        let others: Vec<NodeId> = self.ids().into_iter().filter(|id| *id != node && !meets(*id)).collect();
        for other in others {
            let (epoch, delay_us) = (self.machine(other).epoch, self.kernel.rng.range(50, 2_000));
            self.later(delay_us, Event::Link { node: other, epoch, change: LinkChange::Down(node) });
        }
    }
}
