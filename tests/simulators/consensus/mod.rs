//! The consensus simulator: a cluster of the shipped engines on one thread, with a network, disks and clocks that fail
//! as the seed decides.
//!
//! A run has two phases. In the first, messages are lost, delayed, reordered and duplicated; links are cut, also one
//! way; nodes crash and lose unsynced writes, pause, and lose their disks. Clients write and read meanwhile, and the
//! membership changes. In the second, all faults heal, and within a bound the cluster must elect a leader, serve a
//! write and a read, and converge. In some runs the leader then dies while disks or links stay slow. [`check`] has the
//! invariants. A seed replays a run exactly.

pub mod check;
mod client;
mod counts;
mod disk;
mod driver;
mod faults;
mod operator;
mod run;
mod server;
mod slow_spell;
mod world;

pub use self::check::Promises;
pub use self::counts::Counts;
pub use self::world::{TICK_US, World};
