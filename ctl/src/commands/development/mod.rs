//! Development: a local cluster, the demo and the load generator.

pub mod bench;
pub mod demo;
pub mod dev;
