//! Requests about the cluster and its chain: status, blocks, membership, upgrades and fault injection.

pub mod availability;
pub mod faults;
pub mod members;
pub(crate) mod node;
mod relay;
pub mod replacement;
mod settings;
pub mod supervisor;
mod upgrade;
