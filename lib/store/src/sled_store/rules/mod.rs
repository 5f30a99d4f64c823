//! The checks of the log against the watermark at startup. Read them in `plain.rs`; `raftbank_log::rules` has those
//! that the in-memory store shares.
//!
//! A rule is called through the function of the same name in `mutants.rs`, where the mutation suite can break it.

mod mutants;
mod plain;

pub(super) use self::mutants::*;
