//! The node's rules that mutation testing covers, one small function each. Read them in `plain.rs`.
//!
//! Builds with the feature `mutants`, and this crate's unit tests, call each rule through its namesake in
//! `mutants.rs`, which can break it. Other builds do not compile that file.

#[cfg(any(test, feature = "mutants"))]
mod mutants;
mod plain;

#[cfg(any(test, feature = "mutants"))]
pub(crate) use self::mutants::*;
#[cfg(not(any(test, feature = "mutants")))]
pub(crate) use self::plain::*;
