//! Three nodes and their network, driven by a program.

use std::collections::BTreeMap;

use raftbank_api::NodeRequest;
use raftbank_consensus::NodeId;
use raftbank_ledger::{Block, Hash, LEVEL_MAX, LEVEL_MIN};
use raftbank_proofs::Head;

use super::forge::Victim;
use super::machine::{Machine, Observed};
use super::program::Program;
use super::requests;
use super::values::MEMBERS;
use crate::event::{Event, LinkChange, Now};
use crate::testing::{TICK_MS, genesis, linked};

/// The most steps of one program.
const STEPS_MAX: usize = 300;
/// The most messages in flight. Beyond that, the oldest are lost.
const WIRE_MAX: usize = 600;
/// The most messages delivered per tick.
const DELIVER_MAX: usize = 300;
/// The initial wall time.
const START_MS: u64 = 1_000_000;

struct World {
    genesis: Block,
    machines: Vec<Machine>,
    /// Sender, receiver, payload.
    wire: Vec<(u8, u8, Vec<u8>)>,
    mono_ms: u64,
    next_token: u64,
    next_incarnation: u64,
    /// The hash of each block, according to the first node that committed it.
    chain: BTreeMap<u64, Hash>,
    /// The root of each checkpoint.
    checkpoints: BTreeMap<u64, Hash>,
    /// Whether anything was corrupted or forged, after which the nodes need not agree.
    is_tampered: bool,
    /// Whether corruption and forgery are disabled.
    honest: bool,
    /// Whether the nodes evict everything applied whenever time advances.
    archives: bool,
}

fn member(position: u8) -> NodeId {
    NodeId::at(position.into())
}

/// Runs a program.
///
/// # Panics
/// If a node violates an invariant.
pub fn run(program: &[u8]) {
    run_with(program, false);
}

/// Runs a program without corruption or forgery, so that all invariants hold to the end.
///
/// # Panics
/// If a node violates an invariant.
pub fn run_honest(program: &[u8]) {
    run_with(program, true);
}

fn run_with(program: &[u8], honest: bool) {
    let mut program = Program(program);
    let mut world = World::new(&mut program);
    world.honest = honest;
    for _ in 0..STEPS_MAX {
        if program.0.is_empty() {
            break;
        }
        world.step(&mut program);
    }
    world.end();
}

impl World {
    fn new(program: &mut Program<'_>) -> Self {
        let setup = program.byte();
        let genesis = genesis(MEMBERS, setup & 1, if setup & 2 == 0 { LEVEL_MIN } else { LEVEL_MAX });
        let mut world = Self {
            machines: Vec::new(),
            wire: Vec::new(),
            mono_ms: 0,
            next_token: 1,
            next_incarnation: 100,
            chain: BTreeMap::new(),
            checkpoints: BTreeMap::new(),
            is_tampered: false,
            honest: false,
            archives: setup & 8 != 0,
            genesis,
        };
        for id in 0..MEMBERS {
            let incarnation = world.incarnation();
            let machine = Machine::new(id, incarnation, &world.genesis, setup & 4 != 0);
            world.machines.push(machine);
        }
        for id in 0..MEMBERS {
            world.start(id);
        }
        world
    }

    fn incarnation(&mut self) -> u64 {
        self.next_incarnation += 1;
        self.next_incarnation
    }

    fn now(&self, id: u8) -> Now {
        let skew_ms = self.machines[usize::from(id)].skew_ms;
        Now { mono_ms: self.mono_ms, wall_ms: (START_MS + self.mono_ms).saturating_add_signed(skew_ms) }
    }

    fn start(&mut self, id: u8) {
        let now = self.now(id);
        self.machines[usize::from(id)].start(now);
        self.event(id, Event::Link(linked(true)));
        for other in (0..MEMBERS).filter(|other| *other != id) {
            self.event(id, Event::Link(LinkChange::Up(member(other))));
            self.event(other, Event::Link(LinkChange::Up(member(id))));
        }
    }

    /// Handles an event and everything that follows from it, except for delivering messages.
    fn event(&mut self, id: u8, event: Event) {
        let now = self.now(id);
        let observed = self.machines[usize::from(id)].event(now, event);
        self.check(id, observed);
    }

    /// Queues a node's messages, and checks it against the other nodes.
    fn check(&mut self, id: u8, observed: Observed) {
        self.wire.extend(observed.frames.into_iter().map(|(to, payload)| (id, to, payload)));
        let excess = self.wire.len().saturating_sub(WIRE_MAX);
        self.wire.drain(..excess);
        for (height, hash) in observed.committed {
            let known = *self.chain.entry(height).or_insert(hash);
            assert!(self.is_tampered || known == hash, "n{} has another block {height}", id + 1);
        }
        let host = self.machines[usize::from(id)].host();
        if let Some(Head { size, root, .. }) = host.and_then(|host| host.node.checkpoint()).map(|head| &head.head) {
            let known = *self.checkpoints.entry(*size).or_insert(*root);
            assert!(self.is_tampered || known == *root, "n{} has another checkpoint of {size} blocks", id + 1);
        }
        assert!(self.is_tampered || observed.impossible.is_none(), "n{}: {:?}", id + 1, observed.impossible);
        if let Some((exit_code, reason)) = observed.exit {
            assert!(matches!(exit_code, 0 | 1 | 6), "exit code {exit_code}");
            assert!(self.is_tampered || exit_code == 0, "n{} stopped: {reason}", id + 1);
            assert!(!reason.is_empty(), "{reason:?}");
            assert!(!reason.chars().any(char::is_control), "{reason:?}");
        }
    }

    fn deliver(&mut self, position: usize, keep: bool) {
        if position >= self.wire.len() {
            return;
        }
        let (from, to, payload) = if keep { self.wire[position].clone() } else { self.wire.remove(position) };
        self.event(to, Event::Frame { from: member(from), payload });
    }

    /// Ticks all nodes. With `delivers`, messages arrive at once.
    fn advance(&mut self, ticks: u8, delivers: bool) {
        for id in 0..if self.archives { MEMBERS } else { 0 } {
            if let Some(height) = self.machines[usize::from(id)].archive(&self.genesis) {
                self.event(id, Event::Archived { height });
            }
        }
        for _ in 0..ticks {
            self.mono_ms += TICK_MS;
            for id in 0..MEMBERS {
                self.event(id, Event::Tick);
            }
            for _ in 0..if delivers { DELIVER_MAX } else { 0 } {
                if self.wire.is_empty() {
                    break;
                }
                self.deliver(0, false);
            }
        }
    }

    fn step(&mut self, program: &mut Program<'_>) {
        let id = program.byte() % MEMBERS;
        let at = usize::from(id);
        let pick =
            |program: &mut Program<'_>, wire: &[_]| usize::from(program.byte()).min(wire.len().saturating_sub(1));
        match program.byte() % 24 {
            0 => self.advance(program.byte() % 64, true),
            1 => self.advance(program.byte() % 64, false),
            2 => {
                for _ in 0..program.byte() % 16 {
                    self.event(id, Event::Tick);
                }
            }
            3 => self.deliver(pick(program, &self.wire), program.byte() & 1 == 0),
            4 if !self.wire.is_empty() => drop(self.wire.remove(pick(program, &self.wire))),
            5..=11 if self.honest => self.advance(1, true),
            5 => self.corrupt(program),
            6..=10 => self.forge(id, program),
            11 => {
                self.is_tampered = true;
                let from = program.byte();
                let payload = program.chunk().to_vec();
                self.event(id, Event::Frame { from: member(from), payload });
            }
            12..=14 => {
                let request = requests::request(program);
                self.send_request(id, request);
            }
            15 => {
                if let Ok(request) = raftbank_codec::decode::<NodeRequest>(program.chunk(), 1 << 20) {
                    self.send_request(id, request);
                }
            }
            16 => {
                let token = program.byte().into();
                self.machines[at].outstanding.remove(&token);
                self.event(id, Event::ClientGone { token });
            }
            17 => {
                self.machines[at].slow_disk ^= true;
                if !self.machines[at].slow_disk {
                    self.sync(id, usize::MAX);
                }
            }
            18 => self.sync(id, 1 + usize::from(program.byte() % 4)),
            19 => {
                let peer = member(program.byte() % (MEMBERS + 1));
                let change = match program.byte() % 4 {
                    connected @ 0..2 => linked(connected == 0),
                    2 => LinkChange::Up(peer),
                    _ => LinkChange::Down(peer),
                };
                self.event(id, Event::Link(change));
            }
            20 => {
                let byte = program.byte();
                if byte < 128 {
                    self.mono_ms += u64::from(byte) * 100;
                } else {
                    self.machines[at].skew_ms = (i64::from(byte) - 192) * 1_000;
                }
            }
            21 => self.restart(id, program),
            22 if program.byte() == 7 => self.event(id, Event::Shutdown),
            _ => self.event(id, Event::Mined { job: program.byte().into(), nonce: None }),
        }
    }

    fn send_request(&mut self, id: u8, request: NodeRequest) {
        let token = self.next_token;
        self.next_token += 1;
        let machine = &mut self.machines[usize::from(id)];
        if machine.is_up() {
            machine.outstanding.insert(token, request.clone());
            self.event(id, Event::Request { token, request });
        }
    }

    fn sync(&mut self, id: u8, groups_max: usize) {
        for _ in 0..groups_max {
            let now = self.now(id);
            let Some(observed) = self.machines[usize::from(id)].sync(now) else { return };
            self.check(id, observed);
        }
    }

    /// Corrupts one byte of a message in flight, as if before its encryption.
    fn corrupt(&mut self, program: &mut Program<'_>) {
        let position = program.byte();
        let at = program.byte();
        let value = program.byte();
        let Some((.., payload)) = self.wire.get_mut(usize::from(position)) else { return };
        let position = usize::from(at) % payload.len().max(1);
        if let Some(byte) = payload.get_mut(position) {
            *byte ^= value;
            self.is_tampered |= value != 0;
        }
    }

    /// Delivers a message that a hostile member has forged for this node.
    fn forge(&mut self, id: u8, program: &mut Program<'_>) {
        let from = program.byte() % MEMBERS;
        let wall_ms = program.near(self.now(from).wall_ms);
        let incarnation = self.machines[usize::from(from)].incarnation;
        let machine = &self.machines[usize::from(id)];
        let Some(host) = machine.host() else { return };
        let victim = Victim {
            node: &host.node,
            reader: &host.reader,
            incarnation: machine.incarnation,
            process: machine.seed(),
        };
        let payload = victim.message(from, incarnation, (wall_ms, self.mono_ms + START_MS), program);
        self.is_tampered = true;
        self.event(id, Event::Frame { from: member(from), payload });
    }

    /// Restarts a node after a kill or a power cut, or on an empty disk.
    fn restart(&mut self, id: u8, program: &mut Program<'_>) {
        let at = usize::from(id);
        match program.byte() % 8 {
            0 if !self.honest => {
                // The cluster survives only one lost disk at a time, which is not tracked here.
                self.is_tampered = true;
                let incarnation = self.incarnation();
                let inline = self.machines[at].nonces_inline > 0;
                self.machines[at] = Machine::new(id, incarnation, &self.genesis, inline);
            }
            kept @ 1..5 => self.machines[at].crash(usize::from(kept) - 1),
            _ => self.machines[at].crash(usize::MAX),
        }
        self.start(id);
    }

    /// Checks that every client gets a response by its deadline.
    fn end(&mut self) {
        for id in 0..MEMBERS {
            self.machines[usize::from(id)].slow_disk = false;
            self.sync(id, usize::MAX);
        }
        self.mono_ms += 3_600_001;
        for id in 0..MEMBERS {
            self.event(id, Event::Tick);
            self.machines[usize::from(id)].assert_all_answered();
        }
    }
}
