//! The simulated network: directed links that can be cut, and the loss, delay and duplication on them.

use std::collections::BTreeSet;

use raftbank_consensus::NodeId;

use super::rng::Rng;

/// The loss, duplication and delay of all links.
#[derive(Clone, Debug)]
pub struct LinkQuality {
    /// Lost messages, per mille.
    pub drop_per_mille: u64,
    /// Duplicated messages, per mille.
    pub repeat_per_mille: u64,
    /// The range of the usual delay. Each message draws its own, so they are reordered.
    pub delay_us: (u64, u64),
    /// Messages delayed by up to `straggle_us`, per mille.
    pub straggler_per_mille: u64,
    /// Longest delay of a straggler.
    pub straggle_us: u64,
}

impl LinkQuality {
    /// Fast and reliable.
    pub fn reliable() -> Self {
        Self { drop_per_mille: 0, repeat_per_mille: 0, delay_us: (100, 2_000), straggler_per_mille: 0, straggle_us: 1 }
    }

    /// Draws a seed's conditions. A third of the seeds lose no messages.
    pub fn draw(rng: &mut Rng) -> Self {
        let slow = rng.pick(&[1_000, 3_000, 10_000, 60_000]);
        Self {
            drop_per_mille: rng.pick(&[0, 0, 5, 30, 100, 300]),
            repeat_per_mille: rng.pick(&[0, 0, 10, 100, 300]),
            delay_us: (100, slow),
            straggler_per_mille: rng.pick(&[0, 5, 20, 100]),
            straggle_us: rng.pick(&[50_000, 300_000, 1_500_000]),
        }
    }

    /// The delay of each copy that arrives; empty if the message is lost.
    pub fn copies(&self, rng: &mut Rng) -> Vec<u64> {
        if rng.chance(self.drop_per_mille) {
            return Vec::new();
        }
        let copies = if rng.chance(self.repeat_per_mille) { 2 } else { 1 };
        (0..copies)
            .map(|_| {
                let (min, max) = self.delay_us;
                if rng.chance(self.straggler_per_mille) {
                    rng.range(min, self.straggle_us.max(min))
                } else {
                    rng.range(min, max)
                }
            })
            .collect()
    }
}

/// How links are cut around a node.
#[derive(Clone, Copy, Debug)]
pub enum Cut {
    /// All of its links, in both directions.
    Isolate,
    /// Any two groups.
    Split,
    /// One direction of its links, to one peer or to all.
    OneWay,
    /// All links except its own.
    Hub,
}

/// Which links are cut.
#[derive(Debug)]
pub struct Links {
    members: usize,
    cut: BTreeSet<(NodeId, NodeId)>,
}

impl Links {
    /// All links open.
    pub fn new(members: usize) -> Self {
        Self { members, cut: BTreeSet::new() }
    }

    /// Adds a member with open links.
    pub fn add(&mut self) -> NodeId {
        self.members += 1;
        NodeId::at(self.members - 1)
    }

    /// All members.
    pub fn members(&self) -> Vec<NodeId> {
        (0..self.members).map(NodeId::at).collect()
    }

    /// True if messages pass in that direction.
    pub fn open(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.contains(&(from, to))
    }

    /// Opens or cuts one direction.
    pub fn set(&mut self, from: NodeId, to: NodeId, open: bool) {
        if open {
            self.cut.remove(&(from, to));
        } else {
            self.cut.insert((from, to));
        }
    }

    /// Opens all links.
    pub fn heal(&mut self) {
        self.cut.clear();
    }

    /// Opens exactly the links within each group.
    pub fn split(&mut self, group_of: impl Fn(NodeId) -> u64) {
        self.only(|a, b| group_of(a) == group_of(b));
    }

    /// Opens exactly the links that `open` selects.
    pub fn only(&mut self, open: impl Fn(NodeId, NodeId) -> bool) {
        for a in self.members() {
            for b in self.members() {
                self.set(a, b, open(a, b));
            }
        }
    }
}
