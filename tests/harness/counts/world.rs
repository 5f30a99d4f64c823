//! Three nodes in one thread, on a lossless network and disks of constant latency, so that every run is the same. The
//! harness's own work is not counted.

use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use raftbank_api::{NodeReply, NodeRequest, RelayConnection, WriteOutcome, WriteResult, Written};
use raftbank_consensus::{NodeId, Role};
use raftbank_ledger::{Genesis, LEVEL_MAX, Seed};
use raftbank_node::driver::Load;
use raftbank_node::testing::{Effect, Host};
use raftbank_node::{Event as NodeEvent, FULL_BLOCK_REQUESTS, LinkChange, NONCES_INLINE, NodeConfig, Notice, Now};
use raftbank_store::{Expected, Meta, SledReader, SledStore, Store};

use super::tally::{Meter, Part, Tally};
use crate::members;
use crate::simulators::cluster::machine::{ClusterSpec, START_MS, TICK_MS};
use crate::simulators::cluster::pipeline::Bounds;
use crate::simulators::kernel::{Kernel, LinkQuality, Rng};

/// The latency of a frame. It is constant, so frames stay in order.
const DELAY_US: u64 = 200;
/// The latency of an fsync.
const SYNC_US: u64 = 1_000;
/// The longest wait for anything, in simulated time.
const TIMEOUT_US: u64 = 60_000_000;

/// A scheduled event at one node.
#[derive(Debug)]
enum Event {
    Tick,
    Frame(NodeId, Vec<u8>),
    SyncDone,
    WatermarkDue,
    Loaded(Load),
}

/// Room for the effects of one turn, so that recording them is not counted as the node's allocations.
const EFFECTS_CAPACITY: usize = 16_384;

struct Member {
    id: NodeId,
    host: Host<SledStore, SledReader>,
    spent: Tally,
}

/// The nodes and their scheduled events.
pub struct World {
    meter: Meter,
    /// The events, each with the position of its node.
    kernel: Kernel<(usize, Event)>,
    members: Vec<Member>,
    next_token: u64,
    /// The number of requests that have committed.
    pub answered: usize,
}

impl World {
    /// Starts a cluster with new data directories in `dir`, and elects a leader.
    pub fn new(dir: &Path, genesis: &Genesis, meter: Meter) -> Result<Self> {
        let spec = ClusterSpec {
            level: LEVEL_MAX,
            genesis: genesis.block()?,
            batch_requests_max: 8_192,
            nonces_inline: NONCES_INLINE,
            full_block_requests: FULL_BLOCK_REQUESTS,
            // The workload determines the size of a block.
            group_commit_requests_min: usize::MAX,
            checkpoint_ms: 100,
            bounds: Bounds::DEFAULT,
        };
        let mut kernel = Kernel::new(Rng::new(1), genesis.members.len(), false);
        kernel.link_quality = LinkQuality { delay_us: (DELAY_US, DELAY_US), ..LinkQuality::reliable() };
        let mut world = Self { meter, kernel, members: Vec::new(), next_token: 1, answered: 0 };
        for at in 0..genesis.members.len() {
            let member = member(dir, &spec, at, world.now())?;
            world.members.push(member);
            world.later(TICK_MS * 1_000, at, Event::Tick);
            world.later(1_000_000, at, Event::WatermarkDue);
        }
        world.connect()?;
        world.run_until("a leader", |world| world.members.iter().all(|member| member.host.node.has_leader()))?;
        Ok(world)
    }

    /// Connects all nodes to each other.
    fn connect(&mut self) -> Result<()> {
        for at in 0..self.members.len() {
            let relay = RelayConnection { connected: true, ..RelayConnection::default() };
            let now = self.now();
            self.members[at].host.driver.link(LinkChange::Relays(vec![relay]), now);
            let others = self.members.iter().map(|member| member.id).filter(|id| id.position() != at);
            for other in others.collect::<Vec<_>>() {
                self.members[at].host.driver.link(LinkChange::Up(other), now);
            }
            self.turn(at)?;
        }
        Ok(())
    }

    /// Returns the leader's position and its term.
    pub fn leader(&self) -> Result<(usize, u64)> {
        let leads = |member: &Member| member.host.node.role().0 == Role::Leader;
        let at = self.members.iter().position(leads).context("no leader")?;
        Ok((at, self.members[at].host.node.role().2))
    }

    /// Returns each node's counts so far.
    pub fn spent(&self) -> Vec<Tally> {
        self.members.iter().map(|member| member.spent).collect()
    }

    /// Returns the leader's height.
    pub fn height(&self) -> Result<u64> {
        Ok(self.members[self.leader()?.0].host.node.state().tip().height)
    }

    /// Submits requests to the leader, all in one turn.
    pub fn ask(&mut self, requests: Vec<NodeRequest>) -> Result<()> {
        let (leader, _) = self.leader()?;
        for request in requests {
            let token = self.next_token;
            self.next_token += 1;
            self.members[leader].host.driver.push(NodeEvent::Request { token, request });
        }
        self.turn(leader)
    }

    /// Runs until `count` requests have committed in total.
    pub fn until_answered(&mut self, count: usize) -> Result<()> {
        self.run_until("responses", |world| world.answered >= count)
    }

    /// Runs for a period of simulated time.
    pub fn rest(&mut self, time_us: u64) -> Result<()> {
        let until = self.kernel.now_us + time_us;
        self.run_until("the end of the period", |world| world.kernel.now_us >= until)
    }

    fn run_until(&mut self, what: &str, done: impl Fn(&Self) -> bool) -> Result<()> {
        let deadline = self.kernel.now_us + TIMEOUT_US;
        while !done(self) {
            let (at, event) = self.kernel.next(deadline).with_context(|| format!("timed out waiting for {what}"))?;
            self.handle(at, event)?;
        }
        Ok(())
    }

    fn now(&self) -> Now {
        let mono_ms = self.kernel.now_us / 1_000;
        Now { mono_ms, wall_ms: START_MS + mono_ms }
    }

    fn later(&mut self, delay_us: u64, at: usize, event: Event) {
        self.kernel.later(delay_us, (at, event));
    }

    fn handle(&mut self, at: usize, event: Event) -> Result<()> {
        match event {
            Event::Tick => {
                self.later(TICK_MS * 1_000, at, Event::Tick);
                let now = self.now();
                self.members[at].host.driver.tick(now);
            }
            Event::Frame(from, payload) => {
                let now = self.now();
                self.metered(at, Part::Node, |member| member.host.driver.frame(from, &payload, now));
            }
            Event::SyncDone => self.metered(at, Part::Store, |member| member.host.sync(u64::MAX))?,
            Event::WatermarkDue => {
                self.later(1_000_000, at, Event::WatermarkDue);
                return Ok(self.metered(at, Part::Store, |member| member.host.store.sync_watermark())?);
            }
            Event::Loaded(load) => self.metered(at, Part::Store, |member| member.host.load(load))?,
        }
        self.turn(at)
    }

    /// Adds the cost of `work` to a node's counts.
    fn metered<T>(&mut self, at: usize, part: Part, work: impl FnOnce(&mut Member) -> T) -> T {
        let meter = self.meter;
        let member = &mut self.members[at];
        let before = meter.now(part);
        let done = work(member);
        let added = meter.now(part) - before;
        member.spent = member.spent + added;
        done
    }

    /// Runs a node until it is idle, then starts its next fsync.
    fn turn(&mut self, at: usize) -> Result<()> {
        let now = self.now();
        loop {
            let ended = self.metered(at, Part::Node, |member| member.host.turn(now));
            if let Some(ended) = ended {
                bail!("node {at} exited with {}: {}", ended.exit_code, ended.reason);
            }
            self.perform_effects(at)?;
            if self.members[at].host.driver.is_idle() {
                break;
            }
        }
        if self.metered(at, Part::Store, |member| member.host.begin_sync())? {
            self.later(SYNC_US, at, Event::SyncDone);
        }
        Ok(())
    }

    fn perform_effects(&mut self, at: usize) -> Result<()> {
        let mut effects = std::mem::take(&mut self.members[at].host.outbox.effects);
        for effect in effects.drain(..) {
            match effect {
                Effect::Frame(to, payload) => {
                    self.members[at].spent = self.members[at].spent + Tally::frame(payload.len());
                    let from = self.members[at].id;
                    for delay_us in self.kernel.copies(from, to) {
                        self.later(delay_us, to.position(), Event::Frame(from, payload.clone()));
                    }
                }
                Effect::Reply { reply, .. } => self.answered += committed(reply)?,
                Effect::Load(load) => self.later(SYNC_US, at, Event::Loaded(load)),
                Effect::OpenWindow(window) => self.members[at].host.driver.push(NodeEvent::WindowExpired { window }),
                Effect::Notice(Notice::Warning(text) | Notice::Finding { text, .. }) => bail!("node {at}: {text}"),
                Effect::Notice(_) | Effect::CancelMine(_) => {}
                // Nothing is evicted, and nonces are found inline.
                effect => bail!("node {at}: unexpected {effect:?}"),
            }
        }
        self.members[at].host.outbox.effects = effects;
        Ok(())
    }
}

/// Returns the number of writes in a response, all of which must be committed and new.
fn committed(reply: NodeReply) -> Result<usize> {
    let results = match reply {
        NodeReply::Written(written) => vec![Ok(written)],
        NodeReply::WrittenMany { results, .. } => results,
        other => bail!("unexpected response: {other:?}"),
    };
    let is_new =
        |result: &WriteResult| matches!(result, Ok(Written { outcome: WriteOutcome::Committed, duplicate: false, .. }));
    let other = results.iter().find(|result| !is_new(result));
    ensure!(other.is_none(), "unexpected response: {other:?}");
    Ok(results.len())
}

/// Starts a member with a new data directory.
fn member(dir: &Path, spec: &ClusterSpec, at: usize, now: Now) -> Result<Member> {
    let id = NodeId::at(at);
    let incarnation = 100 + at as u64;
    let name = members::name(id.0.into());
    let cluster_id = spec.genesis.hash();
    let data = dir.join(name.as_str());
    SledStore::create(&data, &Meta { cluster_id, node: name.clone(), number: id.0, incarnation }, &spec.genesis)?;
    let opened = SledStore::open(&data, &Expected { cluster_id, node: name.clone() })?;
    let config = NodeConfig {
        secret: Seed([1; 16]),
        software: "counts".to_owned(),
        ..spec.config(id, &name, at as u64, incarnation)
    };
    let mut host = Host::start(config, opened, [u8::try_from(at)?; 32], now);
    host.outbox.records_plaintext = false;
    host.outbox.effects.reserve(EFFECTS_CAPACITY);
    Ok(Member { id, host, spent: Tally::default() })
}
