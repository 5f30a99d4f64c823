//! The injected network faults, as a relay reports them.

use std::time::Duration;

use raftbank_api::{LinkCommand, LinkReply, PartitionCommand, PartitionReply};
use tokio::time::timeout;

use crate::RelayClient;

/// The partition and the link faults.
#[derive(Clone, Debug)]
pub struct Faults {
    partition: PartitionReply,
    links: LinkReply,
}

impl Faults {
    /// Asks the first relay that responds within `limit`.
    pub async fn read(relays: &[RelayClient], limit: Duration) -> Option<Self> {
        for relay in relays {
            let query = async {
                let partition = relay.partition(PartitionCommand::Show).await.ok()?;
                Some(Self { partition, links: relay.link(LinkCommand::Show).await.ok()? })
            };
            if let Ok(Some(faults)) = timeout(limit, query).await {
                return Some(faults);
            }
        }
        None
    }

    /// Whether a partition separates two nodes.
    pub fn is_partitioned(&self, one: &str, other: &str) -> bool {
        let group = |node: &str| self.partition.groups.iter().position(|group| group.iter().any(|name| name == node));
        self.partition.groups.len() > 1 && group(one) != group(other)
    }

    /// Whether a partition or a cut blocks all traffic in this direction.
    pub fn is_cut(&self, from: &str, to: &str) -> bool {
        self.is_partitioned(from, to) || self.links.cuts.iter().any(|cut| cut.from == from && cut.to == to)
    }

    /// The share of all messages that is dropped at random.
    pub fn loss_percent(&self) -> f64 {
        self.links.loss_percent
    }
}
