//! The cost of a transfer in machine-independent counts: hashes, allocations, syncs, bytes, frames and instructions.
//! They are recorded in `tests/counts.json`, and growth beyond a tolerance fails.
//!
//! Three nodes of the shipped code, with sled in a temporary directory, run on one thread and the simulator's network,
//! with fixed workloads and seeds. Each node is counted separately.

mod callgrind;
mod execution;
mod loads;
mod record;
mod tally;
mod world;

pub use self::callgrind::{available, collected, instructions};
pub use self::execution::Execution;
pub use self::loads::{Load, measure};
pub use self::record::{Counts, Row, Verdict, compare, table, tolerance};
pub use self::tally::{Meter, Tally};
