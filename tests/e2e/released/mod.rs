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
mod migration;
mod proofs;
mod responses;
mod wire;

/// A program written against the released `raftbank-client` must still compile. `tests/upgrade/run` runs it.
#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.2.0/pay.rs"]
mod pay_0_2_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.3.0/pay.rs"]
mod pay_0_3_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.4.0/pay.rs"]
mod pay_0_4_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.5.0/pay.rs"]
mod pay_0_5_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.6.0/pay.rs"]
mod pay_0_6_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.7.0/pay.rs"]
mod pay_0_7_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.8.0/pay.rs"]
mod pay_0_8_0;

#[expect(dead_code, reason = "compiling it is the test")]
#[path = "../../releases/0.9.0/pay.rs"]
mod pay_0_9_0;

/// So must every use of its functions and of the types in their signatures.
#[rustfmt::skip]
#[path = "../../releases/interface.rs"]
mod interface;
