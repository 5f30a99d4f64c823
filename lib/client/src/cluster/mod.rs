//! Requests about the cluster and its chain: status, blocks, membership, upgrades and fault injection.

pub(crate) mod node;
mod relay;
mod settings;
mod upgrade;
