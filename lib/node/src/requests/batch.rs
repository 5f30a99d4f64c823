//! Client batches: many requests in one frame, each with its own outcome.
//!
//! A batch is tracked, forwarded, queued and answered as a unit, and goes into one block, so its overhead does not grow
//! with its size. Only the leader decodes it; followers forward its bytes.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Display;

use raftbank_api::{ApiError, FailKind, unpack};
use raftbank_ledger::{Account, Author, Balance, DecodeError, LEVEL_MIN, Privilege, Request, Verb, postings};

use crate::requests::decode::{RAISES_LEVEL, decode_error};

#[derive(Clone, Debug)]
pub(crate) struct ClientBatch {
    packed: Vec<u8>,
    by: Option<Author>,
    count: usize,
    /// The highest feature level of its requests.
    level: u32,
    requests: OnceCell<Vec<Request>>,
    /// Its net effect on each balance, computed on first use.
    pending: OnceCell<BTreeMap<Account, Balance>>,
}

impl ClientBatch {
    /// Wraps a client's bytes. `by` is the author of every request.
    ///
    /// # Errors
    /// The bytes are not a batch, or use a verb that this build does not know.
    pub fn new(packed: Vec<u8>, by: Option<Author>) -> Result<Self, ApiError> {
        let all = unpack(&packed).map_err(|error| ApiError::new(FailKind::Usage, "bad_batch", error.to_string()))?;
        let count = all.len();
        let mut level = LEVEL_MIN;
        for bytes in all {
            match Verb::level_of(bytes) {
                // Their level also depends on quoted metadata, on a limit, or on the steps.
                Some(_) if matches!(Verb::of(bytes), Some(Verb::Reverse | Verb::Post | Verb::Transaction)) => {
                    level = Request::decode(bytes).map_or(level, |request| level.max(request.level()));
                }
                Some(needed) => level = level.max(needed),
                // The leader reports a request that is merely malformed, with its position in the batch.
                None => Request::decode(bytes)
                    .err()
                    .filter(DecodeError::is_newer)
                    .map_or(Ok(()), |error| Err(decode_error(error)))?,
            }
        }
        Ok(Self { packed, by, count, level, requests: OnceCell::new(), pending: OnceCell::new() })
    }

    pub fn len(&self) -> usize {
        self.count
    }

    pub fn level(&self) -> u32 {
        self.level
    }

    pub fn packed(&self) -> &[u8] {
        &self.packed
    }

    pub fn author(&self) -> Option<&Author> {
        self.by.as_ref()
    }

    /// Returns the requests, decoding them on first use.
    ///
    /// # Errors
    /// Describes the first malformed request. None of the batch may then execute.
    pub fn requests(&self) -> Result<&[Request], String> {
        if let Some(requests) = self.requests.get() {
            return Ok(requests);
        }
        let mut requests = Vec::with_capacity(self.count);
        for (position, bytes) in unpack(&self.packed).map_err(|error| error.to_string())?.into_iter().enumerate() {
            let invalid = |error: &dyn Display| format!("request {position} of the batch (zero-based): {error}");
            let mut request = Request::decode(bytes).map_err(|error| invalid(&error))?;
            request.by.clone_from(&self.by);
            if request.raises_level().is_some() {
                return Err(invalid(&RAISES_LEVEL));
            }
            // The daemon checks privileges without decoding a batch. And a block is sized by the batch's bytes, which
            // the entry of a transaction or an attestation would exceed.
            if request.operation.privilege() != Privilege::User || request.result_bytes_max() > 0 {
                return Err(invalid(&format!("`{}` requests cannot be batched", request.verb())));
            }
            requests.push(request);
        }
        Ok(self.requests.get_or_init(|| requests))
    }

    /// Returns the net effect on an account's balance, assuming that nothing is refused.
    pub fn pending(&self, account: &Account) -> Balance {
        let pending = self.pending.get_or_init(|| {
            let mut pending = BTreeMap::new();
            for request in self.requests().unwrap_or_default() {
                postings(&request.operation, None, |account, change| {
                    *pending.entry(account.clone()).or_insert(0) += change;
                });
            }
            pending
        });
        pending.get(account).copied().unwrap_or(0)
    }
}
