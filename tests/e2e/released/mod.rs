//! Today's programs against the fixtures of every release in `tests/releases/`.
//!
//! A failure here is a broken compatibility promise. Fix the product, or list an intended break of an interface in
//! `breaks.txt`. The fixtures never change.

mod backups;
mod breaks;
mod cluster;
mod compare;
mod corrections;
mod data;
mod fixtures;
mod format_3;
mod interfaces;
mod migration;
mod proofs;
mod responses;

/// The program that the newest release documents for `raftbank-client` must still compile.
#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.10.0/pay.rs"]
mod pay;
