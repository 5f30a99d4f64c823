//! The network faults that an operator has injected, as relays and nodes exchange them.
//!
//! A fault applies to every path between two nodes, so the nodes pass it on to their other relays. A relay accepts the
//! faults that a quorum of members reports.

use std::time::Duration;

use raftbank_api::{LinkCut, LinkReply, PartitionReply};
use serde::{Deserialize, Serialize};

/// The maximum number of cuts, so that all faults fit in a hello.
pub const CUTS_MAX: usize = 256;

/// The current set of faults.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Faults {
    /// The time of the last change in Unix milliseconds, or 0 if there was none. The higher version wins.
    pub version: u64,
    /// The active faults.
    pub set: Vec<Fault>,
}

/// A fault with its optional expiry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Fault {
    /// The effect.
    pub kind: FaultKind,
    /// The remaining duration; `None` if it lasts until it is healed.
    pub ends_in_ms: Option<u64>,
}

/// The effect of a fault. Members are identified by name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum FaultKind {
    /// Nothing passes between these groups.
    Partition(Vec<Vec<String>>),
    /// Nothing passes in one direction.
    Cut {
        /// The sender.
        from: String,
        /// The receiver.
        to: String,
    },
    /// Each message is delayed by a random time in this range, in milliseconds.
    Delay(u32, u32),
    /// Each message is dropped with this probability, in percent.
    Loss(f64),
}

/// The state of another relay, as a node sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Elsewhere {
    /// Its address in the node's configuration.
    pub address: String,
    /// The version of its faults; `None` if the node is not connected to it.
    pub version: Option<u64>,
}

impl Faults {
    /// Returns the faults that remain after `elapsed`.
    #[must_use]
    pub fn after(mut self, elapsed: Duration) -> Self {
        let elapsed_ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
        for fault in &mut self.set {
            fault.ends_in_ms = fault.ends_in_ms.map(|ms| ms.saturating_sub(elapsed_ms));
        }
        self.set.retain(|fault| fault.ends_in_ms != Some(0));
        self
    }

    /// The partition among these members: a single group if there is none.
    pub fn partition(&self, members: &[String]) -> PartitionReply {
        let found = self.set.iter().find_map(|fault| match &fault.kind {
            FaultKind::Partition(groups) => Some((groups.clone(), fault.ends_in_ms)),
            _ => None,
        });
        let Some((mut groups, heals_in_ms)) = found else {
            return PartitionReply { groups: vec![members.to_vec()], heals_in_ms: None, not_at: Vec::new() };
        };
        for group in &mut groups {
            group.retain(|name| members.contains(name));
        }
        // Members that joined after the partition was set form a group of their own.
        let named = groups.concat();
        groups.push(members.iter().filter(|name| !named.contains(name)).cloned().collect());
        groups.retain(|group| !group.is_empty());
        PartitionReply { groups, heals_in_ms, not_at: Vec::new() }
    }

    /// The cuts, the delay and the loss rate.
    pub fn links(&self) -> LinkReply {
        let mut reply = LinkReply {
            cuts: Vec::new(),
            delay_ms: (0, 0),
            delay_ends_in_ms: None,
            loss_percent: 0.0,
            loss_ends_in_ms: None,
            not_at: Vec::new(),
        };
        for Fault { kind, ends_in_ms } in self.set.iter().cloned() {
            match kind {
                FaultKind::Partition(_) => {}
                FaultKind::Cut { from, to } => reply.cuts.push(LinkCut { from, to, heals_in_ms: ends_in_ms }),
                FaultKind::Delay(min, max) => {
                    reply.delay_ms = (min, max);
                    reply.delay_ends_in_ms = ends_in_ms;
                }
                FaultKind::Loss(percent) => {
                    reply.loss_percent = percent;
                    reply.loss_ends_in_ms = ends_in_ms;
                }
            }
        }
        reply.cuts.sort_by(|a, b| (&a.from, &a.to).cmp(&(&b.from, &b.to)));
        reply
    }

    /// Whether both stem from the same command. Ignores faults that expire, which either may have dropped.
    pub fn is_same(&self, other: &Self) -> bool {
        let lasting = |faults: &Self| {
            let lasts = |fault: &&Fault| fault.ends_in_ms.is_none();
            faults.set.iter().filter(lasts).map(|fault| fault.kind.clone()).collect::<Vec<_>>()
        };
        self.version == other.version && lasting(self) == lasting(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_faults_are_dropped_without_changing_the_identity() {
        let loss = |ends_in_ms| Fault { kind: FaultKind::Loss(5.0), ends_in_ms };
        let faults = Faults { version: 3, set: vec![loss(None), loss(Some(100))] };
        let later = faults.clone().after(Duration::from_millis(40));
        assert_eq!(later.set, [loss(None), loss(Some(60))]);
        let over = faults.clone().after(Duration::from_millis(100));
        assert_eq!(over.set, [loss(None)]);
        assert!(over.is_same(&faults));
        assert!(!Faults::default().is_same(&faults));
    }
}
