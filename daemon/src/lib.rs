//! `raftbankd`: the process around `raftbank_node`, which is a state machine without I/O.
//!
//! [`commands`] dispatches the command line to one of two halves, which do not import each other:
//!
//! - the running node: `server` starts and stops it, and [`runtime`] does its I/O;
//! - the `offline` tools, which read or build the data directory of a stopped node.
//!
//! Both use [`config`], [`data_dir`] and [`verify`].
// These macros panic on a closed pipe: use `raftbank_service::output`.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

pub mod args;
pub mod commands;
pub mod config;
pub mod data_dir;
mod executor;
mod failure;
#[cfg(test)]
mod fixtures;
mod format;
mod offline;
mod random;
pub mod runtime;
mod server;
pub mod verify;

pub use offline::chain_writer::ChainWriter;
pub use offline::scratch::finish_if_interrupted;

/// Name and version, as reported to peers, relays and `status`.
const SOFTWARE: &str = concat!("raftbankd/", env!("CARGO_PKG_VERSION"));
