//! Parses a request from the wire and rejects malformed ones.

use std::fmt::Display;

use raftbank_api::route::{EncodedWrite, LeaderRequest, StateRead};
use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{
    Account, Author, KEY_BYTES_MAX, LEVEL_MIN, MemberChange, NodeName, Operation, Remainder, Request, RequestId,
    is_setting,
};
use raftbank_proofs::is_key;

use crate::requests::batch::ClientBatch;
use crate::requests::decode::{decode_error, needs_dedicated_request};
use crate::requests::details::Details;
use crate::requests::kind::{Read, RequestKind};

/// A well-formed request, with its options.
#[derive(Debug)]
pub(crate) struct ParsedRequest {
    pub kind: RequestKind,
    /// Its approximate size in memory.
    pub bytes: usize,
    /// Whether a read may be served from this node's possibly stale state.
    pub local: bool,
    /// Set if the client wants more than the outcome.
    pub details: Option<Box<Details>>,
    /// Whether it is a refund that the leader may reduce to what is left of its payment.
    pub is_remainder: bool,
    /// The key of a setting that must not exist.
    pub unless: Option<Vec<u8>>,
    pub timeout_ms: u32,
}

impl ParsedRequest {
    /// Parses a request from a client or a peer.
    ///
    /// # Errors
    /// The request is malformed.
    pub fn parse(request: LeaderRequest) -> Result<Self, ApiError> {
        let usage = |code, error: &dyn Display| ApiError::new(FailKind::Usage, code, error.to_string());
        let (is_remainder, details) = match &request {
            LeaderRequest::Write { write, balances, .. } => {
                (write.is_remainder, balances.then(|| Details::new(write.wants_all)))
            }
            _ => (false, None),
        };
        let (kind, bytes, local, timeout_ms) = match request {
            LeaderRequest::Write { write: EncodedWrite { request: bytes, by, .. }, timeout_ms, .. } => {
                let request = Request::decode(&bytes).map_err(decode_error)?.by(author(&by)?);
                if let Some(why) = needs_dedicated_request(&request) {
                    return Err(usage("bad_request", &why));
                }
                // A block must have room for what execution adds.
                let bytes = match is_remainder.then(|| request.reduced_to(Remainder::Legs)).flatten() {
                    Some(transaction) => transaction.encode().len() + transaction.result_bytes_max(),
                    None => bytes.len() + request.result_bytes_max(),
                };
                (RequestKind::Write { request, force: false }, bytes, false, timeout_ms)
            }
            LeaderRequest::ChangeMembers { request: bytes, by, force, timeout_ms } => {
                let request = Request::decode(&bytes).map_err(decode_error)?.by(author(&by)?);
                match &request.operation {
                    Operation::Member(MemberChange::Add { key, .. } | MemberChange::Rekey { key, .. })
                        if !is_key(&key.0) =>
                    {
                        return Err(usage(
                            "bad_key",
                            &"invalid public key: run `raftbankd --key` on that machine to print it",
                        ));
                    }
                    Operation::Member(
                        MemberChange::Add { .. }
                        | MemberChange::Promote { .. }
                        | MemberChange::Rekey { .. }
                        | MemberChange::Remove { .. },
                    ) => {}
                    _ => {
                        return Err(usage("bad_request", &"this membership change cannot be requested by an operator"));
                    }
                }
                (RequestKind::Write { request, force }, bytes.len(), false, timeout_ms)
            }
            LeaderRequest::Finalize { id, level, force, timeout_ms } => {
                let id = RequestId::parse(&id).map_err(|error| usage("bad_id", &error))?;
                if level <= LEVEL_MIN {
                    return Err(usage("bad_request", &format!("expected a feature level above {LEVEL_MIN}")));
                }
                (RequestKind::Write { request: Request::raise_level(id, level), force }, 128, false, timeout_ms)
            }
            LeaderRequest::Batch { requests, by, timeout_ms } => {
                // Counted twice: as received, and decoded.
                let bytes = 2 * requests.len();
                let batch = ClientBatch::new(requests, author(&by)?)?;
                let bytes = bytes + batch.len() * size_of::<Request>();
                (RequestKind::Batch(batch), bytes, false, timeout_ms)
            }
            LeaderRequest::Read { read, local, timeout_ms } => {
                let account = |name: String| Account::parse(&name).map_err(|error| usage("bad_name", &error));
                let (bytes, read) = match read {
                    StateRead::Balance(name) => (64, Read::Balance(account(name)?)),
                    StateRead::Account(name) => (64, Read::Account(account(name)?)),
                    StateRead::Accounts => (64, Read::Accounts),
                    StateRead::Status => (64, Read::Status),
                    StateRead::Members => (64, Read::Members),
                    StateRead::Get(key) => (key.len(), Read::Get(key)),
                    StateRead::Keys { prefix, after } => {
                        (prefix.len() + after.as_ref().map_or(0, Vec::len), Read::Keys(prefix, after))
                    }
                };
                (RequestKind::Read(read), bytes, local, timeout_ms)
            }
            LeaderRequest::Unless { setting, write } => {
                if !is_setting(&setting) || setting.len() > KEY_BYTES_MAX {
                    return Err(usage("bad_request", &"the condition of this write is not the key of a setting"));
                }
                return Ok(Self { unless: Some(setting), ..Self::parse(*write)? });
            }
            LeaderRequest::Lead { node, timeout_ms } => {
                let node = NodeName::parse(&node).map_err(|error| usage("bad_name", &error))?;
                (RequestKind::Read(Read::Leads(node)), 64, false, timeout_ms)
            }
        };
        Ok(Self { kind, bytes, local, details, is_remainder, unless: None, timeout_ms })
    }
}

/// Parses the name of a request's author, which is empty if there is none.
fn author(name: &str) -> Result<Option<Author>, ApiError> {
    let author = (!name.is_empty()).then(|| Author::parse(name)).transpose();
    author.map_err(|error| ApiError::new(FailKind::Usage, "bad_name", error.to_string()))
}
