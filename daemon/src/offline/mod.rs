//! Tools that run while the node is stopped, and exit when they are done.
//!
//! [`check_config`], [`verify`], [`dump`] and [`stopped`] only read. [`import`], [`restore`], [`migrate`] and
//! [`refound`] build a new data directory: each executes the blocks that no [`adoption`] supplies through a
//! [`chain_writer`], in a [`staging`] area that is moved into place once it is complete and has its owner. An
//! interrupted run therefore leaves nothing that a node would start from. Only [`repair`] works in place.

pub mod adoption;
pub(crate) mod chain_writer;
pub mod check_config;
pub mod dump;
pub mod import;
mod leader_probe;
pub mod migrate;
mod old_relays;
mod progress;
pub mod refound;
pub mod repair;
pub mod restore;
pub mod scratch;
pub mod staging;
pub(crate) mod stopped;
pub mod survivor_report;
mod takeover;
pub mod verify;
