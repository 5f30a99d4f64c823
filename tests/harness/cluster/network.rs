//! Injects network faults at the first relay.

use anyhow::Result;
use raftbank_api::{LinkCommand, PartitionCommand};

use super::{Cluster, name};

/// Divides the nodes into groups; messages pass within groups only.
pub async fn partition(cluster: &Cluster, groups: &[&[usize]]) -> Result<()> {
    let groups: Vec<String> =
        groups.iter().map(|group| group.iter().map(|&node| name(node)).collect::<Vec<_>>().join(",")).collect();
    let command = PartitionCommand::Set { groups: groups.join("/"), for_ms: None };
    cluster.relay().partition(command).await?;
    Ok(())
}

/// Ends the partition.
pub async fn heal(cluster: &Cluster) -> Result<()> {
    cluster.relay().partition(PartitionCommand::Heal).await?;
    Ok(())
}

/// Cuts the link from `a` to `b`, and the other direction unless `one_way`.
pub async fn cut(cluster: &Cluster, a: usize, b: usize, one_way: bool) -> Result<()> {
    let command = LinkCommand::Cut { a: name(a), b: name(b), one_way, for_ms: None };
    cluster.relay().link(command).await?;
    Ok(())
}

/// Delays every message by this long.
pub async fn delay(cluster: &Cluster, delay_ms: u32) -> Result<()> {
    cluster.relay().link(LinkCommand::Delay { min_ms: delay_ms, max_ms: delay_ms, for_ms: None }).await?;
    Ok(())
}

/// Ends all cuts, delay and loss.
pub async fn clear(cluster: &Cluster) -> Result<()> {
    cluster.relay().link(LinkCommand::Clear).await?;
    Ok(())
}
