//! All that it takes to build and authorize a write, gathered in one read.
//!
//! Assets and entries never change, so any node that has them can vouch for them. Only a node that has caught up can
//! say that something does not exist, or what a hold's state is. Whoever needs that asks with [`Facts::require`].

mod gather;

use std::collections::{BTreeMap, HashMap};

use raftbank_api::{ApiError, FactsReply, FailKind};
use raftbank_ledger::{Account, Asset, Assets, DecodeError, Entry, Original, Pending, RequestId, Returned};

pub(crate) use self::gather::Finder;
use crate::wire::invalid;

pub use self::gather::Gathering;

/// The code of the error that asks for a fresher read. It never reaches a user.
pub const STALE_FACTS: &str = "stale_facts";

/// Where facts come from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Freshness {
    /// From earlier reads, if from anywhere.
    #[default]
    Cached,
    /// From a node that may be behind.
    Local,
    /// From a node that has every write which was acknowledged before.
    Current,
}

/// The part of the ledger that a write's steps refer to.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Facts {
    /// Where they come from.
    pub freshness: Freshness,
    /// The node's height, or 0.
    pub height: u64,
    /// The chain has at least this feature level.
    pub level: u32,
    /// The ledger's assets, if known.
    pub assets: Option<Assets>,
    /// The assets of accounts.
    pub accounts: HashMap<Account, Asset>,
    /// Holds in any status.
    pub holds: BTreeMap<RequestId, Pending>,
    /// Entries, by their own id or that of a hold that they placed.
    pub entries: BTreeMap<RequestId, RecordedEntry>,
    /// Refund totals, by the id of the payment or hold.
    pub refunded: BTreeMap<RequestId, Returned>,
}

/// An entry of the chain.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RecordedEntry {
    /// Its block's time in Unix milliseconds.
    pub time_ms: u64,
    /// The entry.
    pub entry: Entry,
    /// As a refund quotes it.
    pub original: Original,
}

impl Facts {
    /// Adds what a node has sent.
    ///
    /// # Errors
    /// The reply is malformed.
    pub fn add(&mut self, reply: FactsReply) -> Result<(), DecodeError> {
        let parse_id = |id: &str| RequestId::parse(id).map_err(invalid("id"));
        let assets = Assets::decode(&reply.assets)?;
        for (name, code) in reply.accounts {
            self.accounts.extend(Some(Account::parse(&name).map_err(invalid("account"))?).zip(assets.get(&code)));
        }
        for (id, time_ms, entry) in reply.entries {
            self.add_entry(parse_id(&id)?, time_ms, Entry::decode(&entry)?);
        }
        for (id, total) in reply.refunded {
            self.refunded.insert(parse_id(&id)?, Returned::decode(&total)?);
        }
        for row in reply.holds {
            self.holds.insert(parse_id(&row.id)?, Pending::decode(&row.pending)?);
        }
        self.height = reply.height;
        self.level = reply.level;
        self.assets = Some(assets);
        Ok(())
    }

    /// Checks that they are fresh enough for a conclusion.
    ///
    /// # Errors
    /// [`STALE_FACTS`].
    pub fn require(&self, freshness: Freshness) -> Result<(), ApiError> {
        if self.freshness >= freshness { Ok(()) } else { Err(ApiError::new(FailKind::NotExecuted, STALE_FACTS, "")) }
    }

    /// A refusal that holds only if the facts are current; otherwise [`STALE_FACTS`].
    pub fn refusal(&self, code: &str, message: String) -> ApiError {
        self.require(Freshness::Current).err().unwrap_or_else(|| ApiError::new(FailKind::Refused, code, message))
    }

    /// The entry with this request id or hold id.
    ///
    /// # Errors
    /// `unknown_request`, or [`STALE_FACTS`].
    pub fn entry(&self, id: &RequestId) -> Result<&RecordedEntry, ApiError> {
        self.entries.get(id).ok_or_else(|| {
            let message = format!("request id {id} was not found in the chain up to block {}", self.height);
            self.refusal("unknown_request", message)
        })
    }

    /// Adds the entry that was found under an id.
    pub fn add_entry(&mut self, id: RequestId, time_ms: u64, entry: Entry) {
        self.entries.insert(id, RecordedEntry { time_ms, original: Original::of(&entry.request), entry });
    }
}
