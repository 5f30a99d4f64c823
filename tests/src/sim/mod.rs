//! The simulator: whole banks in one thread. Each machine runs the shipping node (ledger, consensus, batcher, request
//! routing), the shipping driver and the shipping client's rule for asking again; clocks, links, disks and processes are
//! simulated, and fail as one seed decides.
//!
//! A run has two phases. In the first, faults: messages are lost, delayed, reordered and repeated; links are cut, also
//! one way; sessions with relays break; machines lose power with what was not synced, or the beginning of it
//! survives; processes are killed, stopped for a while and told to end; syncs are slow or fail; clocks step; disks are
//! lost or rolled back; a balance flips in memory; members come, go, and get new keys. How likely each kind is differs from seed to seed, and half of all
//! faults are aimed at the leader. Clients write and read meanwhile. In the second phase everything heals, and the bank
//! must serve every client, bring every machine up to date and resolve every unknown outcome, within a bound.
//!
//! In four banks of five the nodes evict their past, start from snapshots and depend on lookups that are slow or fail
//! (`archive`), and clients also read by id (`queries`).
//!
//! In every third bank one bit in a hundred frames flips, and in some of them one member lies (`liar`).
//!
//! `observe.rs` says what must hold at every step, [`crate::history`] what must hold in the end. The same seed gives the
//! same run, byte for byte. A finer simulator of consensus alone is [`crate::consensus_sim`].

mod archive;
mod client;
mod counts;
mod event;
mod faults;
mod heads;
mod level2;
mod liar;
pub(crate) mod machine;
mod many;
mod observe;
mod operator;
mod process;
mod queries;
mod requests;
mod run;
#[cfg(test)]
mod tests;
mod upgrade;
mod world;

pub use self::counts::Counts;
pub use self::world::World;
