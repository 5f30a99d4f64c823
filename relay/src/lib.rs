//! The relay that routes messages between the nodes of a raftbank cluster and can inject network faults.
//!
//! - [`args`], [`config`]: the command line and the configuration.
//! - [`faults`], [`groups`], [`router`], [`admission`]: routing, fault injection and admission, without I/O.
//! - [`data_dir`], [`secret`]: the relay's files.
//! - [`hub`], [`conn`], [`admin`]: the nodes' TCP connections and the operator's Unix socket.
//! - [`server`]: startup and shutdown.
//!
//! Payloads are opaque to the relay: the nodes seal them end to end.
#![forbid(unsafe_code)]
// These macros panic on a closed pipe: use `raftbank_service::output`.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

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
pub mod known;
pub mod other_version;
#[cfg(test)]
mod properties;
pub mod refusals;
pub mod router;
pub mod secret;
pub mod server;
