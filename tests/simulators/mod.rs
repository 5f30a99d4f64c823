//! The two deterministic simulators: `cluster` runs whole nodes, and `consensus` runs the engine alone.

pub mod cluster;
pub mod consensus;
pub mod kernel;
