//! The I/O around a running [`Node`](raftbank_node::Node): sockets, relays, the disk, proof of work and clocks.
//!
//! One task owns the node and runs the [`event_loop`]. Ticks, frames from [`relays`], requests from [`clients`] and
//! completed syncs reach the node as events, and [`ports`] performs the actions that it returns, in order.
//!
//! The loop never blocks. Writes and fsyncs ([`disk`]), index reads ([`lookups`]), queries and proof of work
//! ([`miner`]) run on other threads, and every queue into the loop is bounded. All threads have the same priority, and
//! background work is slowed by [`pace`] instead.

pub mod clients;
pub mod clock;
pub mod diagnosis;
pub mod disk;
pub mod event_loop;
mod faults;
pub mod fencing;
mod index_lag;
mod last_backup;
pub mod lookups;
pub mod miner;
pub mod notices;
mod old_cluster;
pub mod pace;
pub mod ports;
pub mod relay_list;
pub mod relays;
mod repair;
pub mod scrub;
pub mod space;
pub mod story;
pub mod supervisor;
pub mod sync_times;
pub mod verification;
mod worker_event;

pub use self::worker_event::{WORKER_EVENTS_MAX, WorkerEvent};
