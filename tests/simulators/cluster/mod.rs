//! The cluster simulator: whole clusters on one thread. Each machine runs the shipped node (ledger, consensus, block
//! production, request routing) and its driver, and clients use the shipped retry policy. Clocks, links, disks and
//! processes are simulated, and fail as the seed decides.
//!
//! A run has two phases. In the first, clients write and read under faults. Messages are lost, delayed, reordered and
//! duplicated; links are cut, also one way; relay sessions break; machines lose power and their unsynced writes, except
//! for a prefix; processes are killed, paused and terminated; syncs are slow or fail; clocks jump; disks are lost or
//! rolled back; a balance flips in memory; members join, leave and rotate their keys. In the second phase all faults
//! heal, and within a bound the cluster must serve every client, bring every machine up to date and resolve every
//! unknown outcome. In some runs the leader then dies while disks or links stay slow (`slow_spell`).
//!
//! In four runs of five the nodes evict their history, restart from snapshots and depend on lookups that are slow or
//! fail (`archive`), and clients also read by id (`queries`). In every third run 1% of the frames are corrupted, and in
//! some runs one member is Byzantine (`liar`).
//!
//! Every third seed is directed at leaders with several blocks in flight (`pipeline`). In every fourth, an operator
//! changes the relays (`relay_list`). In some runs a `careless` operator then acts during faults that last.
//!
//! `observe`, `answers`, `effects`, `block_time` and `pipeline` have the invariants of every step, and
//! [`crate::history`] those of the end. A seed replays a run exactly.
//! [`super::consensus`] simulates consensus alone, with finer faults.

mod answers;
mod archive;
mod block_time;
mod blocks;
mod careless;
mod checkpoints;
mod client;
mod copies;
mod counts;
mod dispatch;
mod effects;
mod event;
mod faults;
mod forks;
mod hung_disks;
mod level2;
mod level3;
mod level6;
mod liar;
pub(crate) mod machine;
mod many;
mod movements;
mod observe;
mod operator;
pub(crate) mod pipeline;
mod process;
mod queries;
mod random_chain;
mod relay_list;
mod relays;
mod requests;
mod revocations;
mod run;
pub mod scenes;
mod slow_spell;
mod time_zones;
mod turn;
mod upgrade;
mod world;

pub use self::archive::SEEDS_WITHOUT_ARCHIVE;
pub use self::counts::Counts;
pub use self::random_chain::random_chain;
pub use self::world::World;
