//! One node of a raftbank: what surrounds `raftbank_node`, which is the node as a state machine without I/O.
//!
//! [`server`] is the program, and [`runtime`] the shell of sockets, disk and clocks around the state machine.
// These macros panic on a closed pipe: use `raftbank_service::output`.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

#[macro_use]
extern crate raftbank_planted;

pub mod args;
pub mod chain_writer;
pub mod check;
pub mod config;
pub mod dump;
pub mod folder;
pub mod genesis;
pub mod import;
pub mod loading;
pub mod marker;
pub mod migrate;
pub mod progress;
pub mod refound;
pub mod restore;
pub mod runtime;
pub mod server;
pub mod signer;
pub mod staging;
pub mod status;
#[cfg(test)]
mod tests;
pub mod verify;
