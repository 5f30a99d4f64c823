//! The relay as a process of its own, with nodes on real TCP connections and operators at its Unix socket.
#![allow(clippy::unwrap_used)]

mod admission;
mod carrying;
mod common;
mod hostile;
mod orders;
mod program;
mod shared;
mod supervision;
