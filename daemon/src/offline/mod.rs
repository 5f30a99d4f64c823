//! Tools that run while the node is stopped, and exit when they are done.
//!
//! [`check_config`], [`verify`], [`dump`] and [`stopped`] only read, and only [`repair`] works in place. Every data
//! directory is made by [`create`]. [`import`], [`restore`], [`migrate`] and [`refound`] are some of its sources: each
//! executes the blocks that no [`adoption`] supplies through a [`chain_writer`].

pub mod adoption;
pub(crate) mod chain_writer;
pub mod check_config;
pub mod create;
pub mod dump;
pub mod import;
mod leader_probe;
pub mod migrate;
mod progress;
pub mod refound;
pub mod repair;
pub mod restore;
pub mod scratch;
pub(crate) mod stopped;
pub mod survivor_report;
pub mod verify;
