//! Batches of clients: many requests in one frame, each with an outcome of its own.
//!
//! A batch is one call: it waits, travels to the leader, is queued and ends as a whole, and all of it goes into one block.
//! So what it costs beside its execution does not grow with its requests. Only the leader reads it; the other nodes pass
//! its bytes on.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Display;

use raftbank_api::{ApiError, FailKind, unpack};
use raftbank_ledger::{Account, Author, Balance, DecodeError, LEVEL_MIN, Privilege, Request, Verb, postings};

use super::kind::{not_a_plain_write, undecodable};

/// A batch.
#[derive(Clone, Debug)]
pub(super) struct Many {
    packed: Vec<u8>,
    by: Option<Author>,
    count: usize,
    /// The highest feature level of its verbs.
    level: u32,
    requests: OnceCell<Vec<Request>>,
    /// What it would do to balances; made when somebody asks.
    moved: OnceCell<BTreeMap<Account, Balance>>,
}

impl Many {
    /// Takes the bytes of a client, who is the author of all of it.
    ///
    /// # Errors
    /// They are no batch, or one of their verbs is unknown to this build.
    pub fn new(packed: Vec<u8>, by: Option<Author>) -> Result<Self, ApiError> {
        let all = unpack(&packed).map_err(|error| ApiError::new(FailKind::Usage, "bad_batch", error.to_string()))?;
        let (count, mut level) = (all.len(), LEVEL_MIN);
        for bytes in all {
            match Verb::level_of(bytes) {
                // Only the original tells whether a refund quotes metadata.
                Some(_) if Verb::of(bytes) == Some(Verb::Reverse) => {
                    level = Request::decode(bytes).map_or(level, |request| level.max(request.level()));
                }
                Some(needed) => level = level.max(needed),
                // The leader reports what is merely malformed, with its place in the batch.
                None => Request::decode(bytes)
                    .err()
                    .filter(DecodeError::is_newer)
                    .map_or(Ok(()), |error| Err(undecodable(error)))?,
            }
        }
        Ok(Self { packed, by, count, level, requests: OnceCell::new(), moved: OnceCell::new() })
    }

    /// How many requests it has.
    pub fn len(&self) -> usize {
        self.count
    }

    /// The highest feature level of its verbs.
    pub fn level(&self) -> u32 {
        self.level
    }

    /// Its bytes.
    pub fn packed(&self) -> &[u8] {
        &self.packed
    }

    /// Who asks for it.
    pub fn author(&self) -> Option<&Author> {
        self.by.as_ref()
    }

    /// Its requests, read once.
    ///
    /// # Errors
    /// A sentence about the first that is malformed: then none may be executed.
    pub fn requests(&self) -> Result<&[Request], String> {
        if let Some(requests) = self.requests.get() {
            return Ok(requests);
        }
        let mut requests = Vec::with_capacity(self.count);
        for (place, bytes) in unpack(&self.packed).map_err(|error| error.to_string())?.into_iter().enumerate() {
            let wrong = |error: &dyn Display| format!("request {place} of the batch (zero-based): {error}");
            let mut request = Request::decode(bytes).map_err(|error| wrong(&error))?;
            request.by.clone_from(&self.by);
            if let Some(why) = not_a_plain_write(&request) {
                return Err(wrong(&why));
            }
            // The daemon checks rights without reading a batch, and a block is sized by a batch's bytes, which a
            // transaction or an attestation outgrows.
            if request.operation.kind().privilege() != Privilege::User || request.result_bytes_max() > 0 {
                return Err(wrong(&format!("`{}` requests cannot be batched", request.verb())));
            }
            requests.push(request);
        }
        Ok(self.requests.get_or_init(|| requests))
    }

    /// What it would do to an account's balance, if nothing of it is refused.
    pub fn moved(&self, account: &Account) -> Balance {
        let moved = self.moved.get_or_init(|| {
            let mut moved = BTreeMap::new();
            for request in self.requests().unwrap_or_default() {
                postings(&request.operation, None, |account, change| {
                    *moved.entry(account.clone()).or_insert(0) += change;
                });
            }
            moved
        });
        moved.get(account).copied().unwrap_or(0)
    }
}
