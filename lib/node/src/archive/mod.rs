//! Lookups in the archive, which holds the request ids, finished holds and refunds that the ledger state has evicted.
//!
//! The node never blocks on a disk. It requests the ids that it is about to need, and resumes when they arrive.
//!
//! # Invariants
//!
//! - A request is executed only with a lookup that covers everything evicted so far, so an old id is never taken for a
//!   new one.
//! - A leader keeps working during a lookup. A follower that needs one to validate a block defers all other events,
//!   because consensus must get the result first. To its peers, it is briefly slow.

mod fetch;
pub(crate) mod lookups;
