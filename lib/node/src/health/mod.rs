//! Diagnostics: the findings about this node and its cluster, and the responses to `status`, `doctor`, `queue` and
//! `watch`.
//!
//! # Invariants
//!
//! - Findings are computed in one place, `checks.rs`, so `status`, `doctor`, the log and systemd always agree.
//! - A finding is reported only after it has outlasted an election timeout, since shorter faults heal themselves.
//! - Nothing here affects consensus or the ledger, except that a leader with a stalled disk hands over.

pub(crate) mod checks;
pub(crate) mod clocks;
pub(crate) mod consensus;
pub(crate) mod disk;
pub(crate) mod findings;
mod member_checks;
pub(crate) mod one_way;
mod queue;
mod status;
mod survivor;
pub(crate) mod watchers;
