//! The fuzz harness: interprets bytes as a program of events for three nodes, and checks invariants after each step.
//!
//! The events are ticks, client requests, slow disks, evictions, restarts, lost, late, duplicated or corrupted
//! messages, and well-formed messages forged by a hostile member.
//!
//! No node may ever panic, write something that its store refuses, send an undecodable message, or give a response that
//! does not fit its request. As long as nothing was corrupted or forged, no node exits by itself, and all agree on the
//! chain.

mod forge;
mod machine;
mod program;
mod requests;
mod responses;
mod transactions;
mod values;
mod world;

pub use self::forge::{Victim, lie};
pub use self::world::{run, run_honest};
