//! The data directory: fsync order, power cuts, corruption, scrubs and evicted history.

mod adoption;
pub mod aging;
mod damage;
mod growth;
mod powercut;
mod repair;
pub mod scrub;
mod syscalls;
