//! Frames, handshakes and typed clients on Unix and TCP sockets.
//!
//! Shapes, not meaning: what a message says is the business of those who exchange it.
//!
//! - [`frame`] and [`queue`]: bounded frames, and bounded queues of them in front of a socket.
//! - [`api`], [`client`], [`server`]: what clients ask on Unix sockets, and both ends of that.
//! - [`admission`], [`control`], [`link`]: the TCP connection of a node to a relay; [`paths`]: several of them; [`faults`]:
//!   what relays are told to do to frames.
//! - [`channel`]: what nodes send each other through relays, sealed from end to end.
#![forbid(unsafe_code)]

#[macro_use]
extern crate raftbank_planted;

pub mod admission;
pub mod api;
#[doc(hidden)]
pub mod bytes;
pub mod channel;
pub mod client;
pub mod control;
mod envelope;
pub mod faults;
pub mod frame;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod hello;
pub mod link;
pub mod old_clients;
pub mod paths;
#[cfg(test)]
mod properties;
pub mod queue;
mod quiet;
pub mod relay_problem;
pub mod server;
pub mod software;
pub mod user_names;
