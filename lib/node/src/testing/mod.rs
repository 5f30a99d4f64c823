//! Support for the unit tests, the fuzz target, the simulator and the performance counts. Never in a default build.
//!
//! All of them run a node in the same [`Host`], and add only their own scheduling and faults.

mod archive;
mod fixtures;
mod host;
mod outbox;

pub use self::archive::Archive;
pub use self::fixtures::{TICK_MS, TIMERS, beacon, config, genesis, linked, name, new_disk, offset_in_name, signer};
pub use self::host::Host;
pub use self::outbox::{Effect, Outbox};
