//! The state of one run.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_consensus::{NodeId, Term};
use raftbank_ledger::{Engine, Genesis, LEVEL_MAX, LEVEL_MIN, Members};
use raftbank_node::message::CallId;

use super::answers::Writes;
use super::archive::Archiving;
use super::blocks::Blocks;
use super::careless::Careless;
use super::client::Client;
use super::counts::Counts;
use super::event::Event;
use super::faults::{Faults, any_clock};
use super::liar::Liar;
use super::machine::{ClusterSpec, Machine, TICK_MS};
use super::observe::Observer;
use super::operator::Operator;
use super::pipeline::{self, Contests, Directed, Strikes};
use super::queries::Answered;
use super::relay_list::{ADDRESSES, RelayLists};
use super::requests::genesis;
use super::revocations::Revocations;
use super::time_zones::TimeZones;
use super::upgrade::{OLD_BINARY, Upgrade};
use crate::history::History;
use crate::members::name;
use crate::rules::Violation;
use crate::simulators::kernel::{Kernel, Rng};

/// A cluster with its clients, operator and network.
pub struct World {
    pub(super) kernel: Kernel<Event>,
    pub(super) spec: ClusterSpec,
    pub(super) machines: Vec<Machine>,
    /// Which relays are up.
    pub(super) relays: Vec<bool>,
    /// `None`: every node dials every relay.
    pub(super) relay_lists: Option<RelayLists>,
    pub(super) operator: Operator,
    pub(super) careless: Careless,
    pub(super) upgrade: Upgrade,
    /// `None`: no secret is revoked.
    pub(super) revocations: Option<Revocations>,
    /// `None`: no administrator sets a time zone.
    pub(super) time_zones: Option<TimeZones>,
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
    /// The member that has, which stays known after its lies have ended.
    pub(super) traitor: Option<NodeId>,
    /// Every request that a client has sent.
    pub(super) asked: BTreeSet<Vec<u8>>,
    /// Whether clients have stopped issuing commands.
    pub(super) resting: bool,
    /// Whether only the operator has.
    pub(super) is_operator_away: bool,
    pub(super) history: History,
    pub(super) observer: Observer,
    pub(super) blocks: Blocks,
    /// The writes of each request that a node has forwarded.
    pub(super) forwarded: BTreeMap<(NodeId, CallId), Writes>,
    /// `None`: the seed is not directed at the pipeline.
    pub(super) directed: Option<Directed>,
    pub(super) contests: Contests,
    pub(super) strikes: Strikes,
    pub(super) counts: Counts,
    /// The targets of leadership transfers, with their terms.
    pub(super) successors: BTreeSet<(NodeId, Term)>,
    /// When a balance was last flipped in a running process.
    pub(super) flipped_us: Option<u64>,
    pub(super) next_token: u64,
}

impl World {
    /// A freshly started cluster on a fault-free network.
    pub fn new(engine: Engine, seed: u64, members: usize, readable: bool) -> Result<Self, Violation> {
        let mut rng = Rng::new(seed);
        let difficulty = rng.pick(&[0, 0, 1, 4]);
        let (bounds, directed) = pipeline::draw(engine, seed);
        let level = directed.map_or(rng.pick(&[LEVEL_MIN, LEVEL_MIN, LEVEL_MAX]), |directed| directed.level);
        // A single node has no link to wait for.
        let members = if directed.is_some() && members == 1 { 3 } else { members };
        let genesis = Genesis { engine, level, ..genesis(members, difficulty) };
        let spec = ClusterSpec {
            genesis: genesis.block().map_err(|error| Violation(error.to_string()))?,
            level: genesis.level,
            batch_requests_max: rng.pick(&[1, 2, 100]),
            nonces_inline: rng.pick(&[0, 1, 4_096, 4_096]),
            full_block_requests: rng.pick(&[1, 3, usize::MAX]),
            group_commit_requests_min: rng.pick(&[1, 2, usize::MAX]),
            checkpoint_ms: rng.pick(&[0, 50, 100, 100, 1_000]),
            bounds,
        };
        let sync_us = rng.pick(&[(200, 3_000), (200, 3_000), (5_000, 60_000)]);
        let sync_us = if directed.is_some() { (200, 2_000) } else { sync_us };
        let apart = rng.chance(300); // clocks that differ from the start
        let old_per_mille = if level == LEVEL_MIN && directed.is_none() { rng.pick(&[0, 300, 1_000]) } else { 0 };
        let mut machines = Vec::new();
        for id in (0..members).map(NodeId::at) {
            let number = u64::from(id.0);
            let tick_us = rng.range(TICK_MS * 950, TICK_MS * 1_050);
            let clock_ms = if apart { any_clock(&mut rng) } else { 0 };
            let machine = Machine::new(id, name(number), number, &spec, tick_us, sync_us);
            let level_max = if rng.chance(old_per_mille) { OLD_BINARY } else { LEVEL_MAX };
            machines.push(Machine { clock_ms, ..machine.with_binary(level_max) });
        }
        let relay_lists = RelayLists::draw(seed, members);
        let relays = vec![true; if relay_lists.is_some() { ADDRESSES.len() } else { rng.pick(&[1, 2, 2, 3]) }];
        let mut world = Self {
            kernel: Kernel::new(rng, members, readable),
            observer: Observer::new(spec.genesis.hash(), Members::founders(&genesis.members)),
            blocks: Blocks::new(&spec.genesis, level),
            forwarded: BTreeMap::new(),
            directed,
            contests: Contests::default(),
            strikes: Strikes::default(),
            spec,
            machines,
            relays,
            relay_lists,
            operator: Operator::default(),
            careless: Careless::default(),
            upgrade: Upgrade::default(),
            revocations: Revocations::draw(seed),
            time_zones: TimeZones::draw(seed),
            faults: None,
            archiving: Archiving::draw(seed),
            clients: Vec::new(),
            answered: Vec::new(),
            liar: None,
            betrayed: false,
            traitor: None,
            asked: BTreeSet::new(),
            resting: false,
            is_operator_away: false,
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

    /// Ignores a violation once a traitor has acted, because most invariants assume that there is none.
    pub(super) fn unless_byzantine(&self, result: Result<(), Violation>) -> Result<(), Violation> {
        if self.betrayed { Ok(()) } else { result }
    }
}
