//! The data directory: fsync order, power cuts, corruption, scrubs and evicted history.

pub mod aging;
mod damage;
mod growth;
mod powercut;
pub mod scrub;
mod syscalls;
