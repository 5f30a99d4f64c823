//! Operators' changes to the cluster: members, keys and the feature level.
//!
//! Each is an ordinary request in a block. Conditions that depend on the moment, such as whether a member is up, cannot
//! be ledger rules, so the leader checks them before it queues the request.
//!
//! # Invariants
//!
//! - The leader's refusals are not recorded. The request id stays free, and older binaries never see the request.
//! - The voters do not change again until a quorum of the previous voters has signed the last change.
//! - The feature level rises only if every member has just confirmed that it supports the new one.

mod changes;
pub(crate) mod key_check;
mod rekey;
pub(crate) mod roster;
pub(crate) mod survey;
mod upgrade;
