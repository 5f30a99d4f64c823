//! The node's safety rules, one small function each. Read them in `real.rs`.
//!
//! Unit tests and the mutation suite call them through the wrappers in `mutants.rs`, which no other build compiles.

#[cfg(any(test, feature = "mutants"))]
mod mutants;
mod real;

#[cfg(any(test, feature = "mutants"))]
pub(crate) use self::mutants::*;
#[cfg(not(any(test, feature = "mutants")))]
pub(crate) use self::real::*;
