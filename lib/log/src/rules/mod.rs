//! The durability rules that every store applies, one small function each. Read them in `plain.rs`.
//!
//! A store calls a rule through the function of the same name in `mutants.rs`, where the mutation suite can break it.
//! Without the feature `mutants`, that function does nothing but call the plain rule.

mod mutants;
mod plain;

pub use self::mutants::*;
