//! Frames, handshakes and typed clients on Unix and TCP sockets.
//!
//! This crate moves messages. [`raftbank_api`] defines them.
//!
//! - [`frame`] and [`queue`]: length-prefixed frames, and bounded queues of them for a socket.
//! - [`client`] and [`server`]: both ends of a Unix socket.
//! - [`admission`], [`control`] and [`link`]: a node's TCP connection to a relay. [`paths`] combines several.
//! - [`dial`]: TCP connections by host name.
//! - [`inquiry`]: asks relays or nodes whether a member has run before.
//! - [`faults`]: the faults that relays inject.
#![forbid(unsafe_code)]

pub mod admission;
pub mod client;
pub mod control;
mod copies;
pub mod dial;
mod envelope;
pub mod faults;
pub mod frame;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
pub mod hello;
pub mod inquiry;
mod leader_notice;
pub mod link;
pub mod paths;
#[cfg(test)]
mod properties;
pub mod queue;
pub mod roll_call;
mod seal;
pub mod server;
mod split_socket;
pub mod timer;
pub mod user_names;

/// The version in the handshakes on Unix sockets and with relays. Programs of different versions refuse each other.
///
/// Messages are encoded by position, so another version could misread them. The first change to any message after a
/// release therefore raises this number, and the one in the prologue of `raftbank-channel`.
pub const PROTOCOL_VERSION: u16 = 2;
