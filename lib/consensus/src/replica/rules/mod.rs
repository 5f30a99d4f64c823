//! The rules of the protocol, one small function each. Read them in `plain.rs`.
//!
//! The replica calls a rule through the function of the same name in `mutants.rs`, where the mutation suite can break
//! it. Without the feature `mutants`, that function does nothing but call the plain rule.

mod mutants;
mod plain;

pub(super) use self::mutants::*;
pub(super) use self::plain::{Merge, VoteRequest};
