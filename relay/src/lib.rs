//! The relay all nodes of a raftbank talk through, with faults on request.
//!
//! - [`args`], [`config`]: the command line and the configuration.
//! - [`faults`], [`groups`], [`router`], [`admission`]: what becomes of a message and who may connect, without I/O.
//! - [`data_dir`], [`secret`]: the relay's files.
//! - [`hub`], [`conn`], [`admin`]: the nodes' TCP connections and the operator's Unix socket.
//! - [`server`]: the program's life from start to end.
//!
//! The relay sees sealed bytes: what nodes say to each other is none of its business.
#![forbid(unsafe_code)]
// These macros panic on a closed pipe: use `raftbank_service::output`.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

#[macro_use]
extern crate raftbank_planted;

pub mod admin;
pub mod admission;
pub mod args;
pub mod config;
pub mod conn;
pub mod data_dir;
pub mod faults;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod groups;
pub mod hub;
#[cfg(test)]
mod properties;
pub mod refusals;
pub mod router;
pub mod secret;
pub mod server;
