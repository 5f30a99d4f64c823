//! One raftbank node, as a state machine without I/O: [`Event`]s go in and [`Action`]s come out.
//!
//! The daemon performs the actions on real sockets and disks, and the simulator on simulated ones. Nothing here reads a
//! clock or starts a thread: the time arrives with each event, as [`Now`]. A run is therefore a function of its inputs,
//! and the code that ships is the code that is simulated.
//!
//! # The path of a transfer
//!
//! 1. `requests/routing.rs` parses and tracks the request. A follower forwards it to the leader, which queues it.
//! 2. `blocks/propose.rs` executes what is queued on top of the blocks in flight, and proposes it as the next block.
//! 3. On every node, `step.rs` takes the new log record from consensus, `blocks/chain.rs` validates it, and
//!    `blocks/log_writer.rs` requests the fsync that must precede its acknowledgement.
//! 4. Once a quorum has synced it, `blocks/commit.rs` applies the block and responds to its requests.
//!
//! # Modules
//!
//! | Module | Subject |
//! | --- | --- |
//! | `node`, `step` | the [`Node`] and its components; event dispatch and the consensus loop |
//! | `requests` | every request that awaits a response: parsing, forwarding, timeouts |
//! | `blocks` | building, validating, persisting and applying blocks |
//! | `reads` | linearizable reads, queries by id and dry runs |
//! | `archive` | lookups of the ids, holds and refunds that the ledger has evicted |
//! | `peers` | accepting peer messages; liveness, clocks and divergence |
//! | `fencing` | keeping old copies and duplicates of a member out |
//! | `forks` | comparing chains with peers, and keeping two ledgers apart |
//! | `service` | whether the node is serving, forked or fenced |
//! | [`relay_list`] | which relays the node dials and trusts |
//! | `leadership` | role and term, leadership transfer, graceful shutdown |
//! | `member_health` | which members work: the leader's decision, its report and disk probes |
//! | `inquiries` | requests that wait until the members have answered a question |
//! | `membership` | membership changes, key rotation, rolling upgrades |
//! | `checkpoints` | signing and distributing checkpoints |
//! | `health` | findings, `status`, `doctor` and `watch` |
//! | `rules` | safety rules, one small function each |
//! | [`driver`], [`ticker`] | the event loop's order of work, shared by the daemon and the simulator |
//!
//! A component, such as `Batcher` or `Peers`, changes only its own state and does not know the [`Node`]. It emits
//! actions through the `Context` and returns whatever other components must react to. Files with an `impl Node` connect
//! the components, and nothing imports from them.

mod action;
mod archive;
mod blocks;
mod calendar;
mod checkpoints;
mod config;
mod context;
pub mod driver;
mod event;
mod fencing;
mod forks;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod health;
mod inquiries;
mod leadership;
mod member_health;
mod membership;
pub mod message;
mod node;
mod peers;
mod reads;
pub mod relay_list;
mod requests;
mod rules;
mod service;
mod step;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
pub mod ticker;

pub use self::action::{Action, Lookup, Notice};
pub use self::calendar::FAR_AHEAD_MS;
pub use self::config::{
    BLOCKS_IN_FLIGHT_MAX, BYTES_IN_FLIGHT_MAX, FULL_BLOCK_REQUESTS, GROUP_COMMIT_REQUESTS_MIN, NONCES_INLINE,
    NodeConfig,
};
pub use self::event::{Event, LinkChange, Now};
pub use self::fencing::state::Fence;
pub use self::forks::state::Fork;
pub use self::health::consensus::log_record;
pub use self::membership::joining::has_voted;
pub use self::membership::roster::roster;
pub use self::node::{Node, protocol};
