//! A liveness check under disks and links that stay slow, for both simulators.
//!
//! Every member still works, so the cluster must replace a dead leader and keep the successor. Once the spell has ended,
//! failover must be fast again.

use raftbank_consensus::{Index, NodeId, Term};

use super::{LinkQuality, Rng, Simulation};
use crate::rules::{Violation, violated};

/// The bound on committing again while the cluster is slow, unless its syncs take seconds.
const SLOW_FAILOVER_US_MAX: u64 = 20_000_000;
/// The same on fast disks and links. An election takes at most 0.3 s; the rest covers split votes.
const FAST_FAILOVER_US_MAX: u64 = 2_000_000;
/// The time for timeouts to adapt, and for earlier messages and syncs to end.
const ADAPT_US: u64 = 3_000_000;
const POLL_US: u64 = 10_000;

/// How slow a cluster is.
#[derive(Clone, Copy, Debug)]
pub struct Slowness {
    /// The longest sync of a slow disk, or 0 if no disk is slow.
    pub sync_us: u64,
    /// Whether all disks are slow, or only that of one follower.
    pub is_on_all: bool,
    /// The longest delay of a message, or 0 if the links are fast.
    pub link_us: u64,
}

impl Slowness {
    /// Draws slow disks, slow links or both. A simulated sync stands for the several system calls of a real one.
    pub fn draw(rng: &mut Rng) -> Self {
        let sync_us = rng.pick(&[150_000, 400_000, 800_000, 1_200_000]);
        let link_us = rng.pick(&[100_000, 200_000, 500_000]);
        let (sync_us, link_us) = rng.pick(&[(sync_us, 0), (sync_us, 0), (0, link_us), (sync_us, link_us)]);
        Self { sync_us, is_on_all: rng.chance(500), link_us }
    }

    /// Two votes and two records each wait for a sync, and each of those may queue behind another.
    fn failover_us_max(self) -> u64 {
        SLOW_FAILOVER_US_MAX.max(12 * self.sync_us)
    }
}

/// A simulated cluster that can go through a slow spell. Its clients keep writing, and its members do not change.
pub trait SlowSpell: Simulation {
    /// The current voters.
    fn voter_ids(&self) -> Vec<NodeId>;
    /// The running leader of the highest term, with that term.
    fn leadership(&self) -> Option<(NodeId, Term)>;
    /// The last index that any node has committed, with its record's term.
    fn last_commit(&self) -> (Index, Term);
    /// Sets the shortest and longest sync of a node, or restores them with `None`.
    fn set_sync_us(&mut self, node: NodeId, sync_us: Option<(u64, u64)>);
    /// Cuts a node's power until [`SlowSpell::switch_on`].
    fn switch_off(&mut self, node: NodeId);
    /// Starts a node again.
    fn switch_on(&mut self, node: NodeId);

    /// Runs the check in a cluster that has recovered from all other faults. Returns how long the slow failover took,
    /// unless the cluster is too small to lose its leader.
    fn slow_spell(&mut self, slowness: Slowness) -> Result<Option<u64>, Violation> {
        self.kernel().line(format_args!("a slow spell begins: {slowness:?}"));
        let voters = self.voter_ids();
        slow_down(self, slowness, &voters);
        self.run_for(ADAPT_US)?;
        let limit_us = slowness.failover_us_max();
        let leader = await_commits(self, 0, limit_us)?;

        let can_fail_over = voters.len() >= 3;
        let failover_us = if can_fail_over { Some(fail_over(self, leader, limit_us)?) } else { None };
        let kept = self.leadership();
        self.run_for(ADAPT_US)?;
        if self.leadership() != kept {
            violated!("{kept:?} was elected with {slowness:?}, and has given way to {:?}", self.leadership());
        }

        self.kernel().line(format_args!("the slow spell ends"));
        self.kernel().link_quality = LinkQuality::reliable();
        for node in voters {
            self.set_sync_us(node, None);
        }
        self.switch_on(leader.0);
        self.run_for(ADAPT_US)?;
        if can_fail_over {
            let leader = await_commits(self, 0, SLOW_FAILOVER_US_MAX)?;
            fail_over(self, leader, FAST_FAILOVER_US_MAX)?;
            self.switch_on(leader.0);
        }
        Ok(failover_us)
    }
}

fn slow_down<S: SlowSpell>(world: &mut S, slowness: Slowness, voters: &[NodeId]) {
    let Slowness { sync_us, is_on_all, link_us } = slowness;
    if link_us > 0 {
        let shortest_us = world.kernel().rng.pick(&[link_us / 2, link_us]);
        world.kernel().link_quality = LinkQuality { delay_us: (shortest_us, link_us), ..LinkQuality::reliable() };
    }
    if sync_us > 0 {
        let leader = world.leadership().map(|(leader, _)| leader);
        let followers = voters.iter().filter(|node| Some(**node) != leader);
        let slow: Vec<_> = if is_on_all { voters.iter().collect() } else { followers.take(1).collect() };
        for node in slow {
            world.set_sync_us(*node, Some((sync_us * 3 / 4, sync_us)));
        }
    }
}

/// Cuts the leader's power, and returns how long a successor takes to commit a client's write.
fn fail_over<S: SlowSpell>(world: &mut S, (leader, term): (NodeId, Term), limit_us: u64) -> Result<u64, Violation> {
    let began_us = world.kernel().now_us;
    world.switch_off(leader);
    await_commits(world, term + 1, limit_us)?;
    Ok(world.kernel().now_us - began_us)
}

/// Waits until the leader of at least this term has committed two new records, of which the first may be its no-op.
fn await_commits<S: SlowSpell>(world: &mut S, term_min: Term, limit_us: u64) -> Result<(NodeId, Term), Violation> {
    let deadline_us = world.kernel().now_us + limit_us;
    let mut first = None;
    while world.kernel().now_us < deadline_us {
        world.run_for(POLL_US)?;
        let (index, term) = world.last_commit();
        let Some(leader) = world.leadership().filter(|(_, led)| *led == term && term >= term_min) else { continue };
        if index > *first.get_or_insert(index) {
            return Ok(leader);
        }
    }
    violated!("nothing commits for {limit_us} µs, although all members work: the leader is {:?}", world.leadership())
}
