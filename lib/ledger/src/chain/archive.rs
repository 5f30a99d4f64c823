//! The data that a state evicts from memory, and how execution gets it back.
//!
//! Request ids, finished holds and refund totals grow with the chain, so a node archives them on disk and evicts them.
//! The ledger does no I/O: before a batch is executed, the caller fetches the ids that [`State::lookup`] names and
//! passes them in as [`Fetched`]. Execution asserts that they cover the batch, so "not fetched" never reads as "new".
//!
//! [`State::lookup`]: crate::State::lookup

use std::collections::BTreeMap;

use crate::money::holds::Pending;
use crate::money::ids::IdRecord;
use crate::money::refunds::Returned;
use crate::names::RequestId;

/// The archived data under one request id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archived {
    /// The request's position, digest and outcome.
    pub record: IdRecord,
    /// The hold that it placed, once that has finished.
    pub hold: Option<Pending>,
    /// Its refund total.
    pub refund: Option<Returned>,
}

/// The result of an archive lookup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fetched {
    /// The result reflects the blocks up to this height.
    pub as_of: u64,
    /// The ids that were looked up, in the order of the lookup.
    pub asked: Vec<RequestId>,
    /// Those of them that exist.
    pub found: BTreeMap<RequestId, Archived>,
}

impl Fetched {
    /// No lookup. Suffices for a state that has evicted nothing.
    pub fn none() -> &'static Self {
        static NONE: Fetched = Fetched { as_of: 0, asked: Vec::new(), found: BTreeMap::new() };
        &NONE
    }
}
