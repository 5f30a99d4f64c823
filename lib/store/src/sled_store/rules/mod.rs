//! The checks of the log against the watermark at startup. Read them in `real.rs`; `raftbank_log::rules` has those
//! that the in-memory store shares.
//!
//! Unit tests and the mutation suite call them through the wrappers in `mutants.rs`, which no other build compiles.

#[cfg(any(test, feature = "mutants"))]
mod mutants;
mod real;

#[cfg(any(test, feature = "mutants"))]
pub(super) use self::mutants::*;
#[cfg(not(any(test, feature = "mutants")))]
pub(super) use self::real::*;
