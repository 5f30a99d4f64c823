//! Operators' changes to the cluster: members, keys and the feature level.
//!
//! Each is an ordinary request in a block. Conditions that depend on the moment, such as whether a member is up, cannot
//! be ledger rules, so the leader checks them before it queues the request.
//!
//! A node that has missed several changes may know none of the current members, so nodes send their member list to
//! peers with an older one. That list only determines whom to contact. The chain remains authoritative.
//!
//! # Invariants
//!
//! - The leader's refusals are not recorded. The request id stays free.
//! - Unless forced, the voters change only if a quorum of them has just shown that it can sign the change.
//! - Unless forced, a quorum of the resulting voters has just shown that it works, and so has a member that is promoted.
//! - Neither quorum includes a member that is out of disk space, unless the change is needed to get rid of that member.
//! - Neither the voters nor the feature level change again until that quorum has signed.
//! - The feature level rises only if every member has just confirmed that it supports the new one.

mod changes;
pub(crate) mod joining;
pub(crate) mod key_check;
mod rekey;
pub(crate) mod roster;
pub(crate) mod signer_check;
mod signers;
pub(crate) mod survey;
mod upgrade;
