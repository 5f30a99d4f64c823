//! Today's programs against the fixtures of every release in `tests/releases/`.
//!
//! A failure here is a broken compatibility promise. Fix the product; the fixtures never change.

mod backups;
mod cluster;
mod compare;
mod corrections;
mod data;
mod fixtures;
mod format_3;
mod interfaces;
mod proofs;
mod responses;
mod wire;

/// A program written against the released `raftbank-client` must still compile. `tests/upgrade/run` runs it.
#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/11ab487/pay.rs"]
mod pay_11ab487;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0b2c9b5/pay.rs"]
mod pay_0b2c9b5;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/612be6b/pay.rs"]
mod pay_612be6b;
