//! The rules of the basic types, one small function each. Read them in `real.rs`. The rules of execution are in
//! `ledger/rules/`, and those of the chain in `state/rules/`.
//!
//! Unit tests and the mutation suite call them through the wrappers in `mutants.rs`, which no other build compiles.

#[cfg(any(test, feature = "mutants"))]
mod mutants;
mod real;

#[cfg(any(test, feature = "mutants"))]
pub(crate) use self::mutants::*;
#[cfg(not(any(test, feature = "mutants")))]
pub(crate) use self::real::*;
