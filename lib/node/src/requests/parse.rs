//! Parses a request from the wire and rejects malformed ones.

use std::fmt::Display;

use raftbank_api::{ApiError, FailKind, LeaderRequest, Requests, StateQuery, Write};
use raftbank_ledger::{
    Account, Author, KEY_BYTES_MAX, LEVEL_MIN, MemberChange, NodeName, Operation, Remainder, Request, RequestId,
    is_setting,
};
use raftbank_proofs::is_key;

use crate::requests::batch::ClientBatch;
use crate::requests::decode::{RAISES_LEVEL, decode_error};
use crate::requests::details::Details;
use crate::requests::kind::{DryRun, LocalRead, Read, RequestKind};

/// A well-formed request, with its options.
#[derive(Debug)]
pub(crate) struct ParsedRequest {
    pub kind: RequestKind,
    /// Its approximate size in memory.
    pub bytes: usize,
    /// Set if the client wants more than the outcome.
    pub details: Option<Box<Details>>,
    /// Whether it is a refund that the leader may reduce to what is left of its payment.
    pub is_remainder: bool,
    /// The key of a setting that must not exist.
    pub unless: Option<Vec<u8>>,
    pub timeout_ms: u32,
}

impl ParsedRequest {
    fn new(kind: RequestKind, bytes: usize, timeout_ms: u32) -> Self {
        Self { kind, bytes, details: None, is_remainder: false, unless: None, timeout_ms }
    }

    /// Parses a write from a client or a peer.
    ///
    /// # Errors
    /// It is malformed.
    pub fn write(write: Write, timeout_ms: u32) -> Result<Self, ApiError> {
        let Write { requests, by, with_details, is_remainder, force, unless, .. } = write;
        if unless.as_ref().is_some_and(|setting| !is_setting(setting) || setting.len() > KEY_BYTES_MAX) {
            return Err(usage("bad_request", "the condition of this write is not the key of a setting"));
        }
        let encoded = match requests {
            Requests::One(encoded) => encoded,
            Requests::Many(packed) => {
                // Counted twice: as received, and decoded.
                let bytes = 2 * packed.len();
                let batch = ClientBatch::new(packed, author(&by)?)?;
                let bytes = bytes + batch.len() * size_of::<Request>();
                return Ok(Self { unless, ..Self::new(RequestKind::Batch(batch), bytes, timeout_ms) });
            }
        };
        let request = Request::decode(&encoded).map_err(decode_error)?.by(author(&by)?);
        if let Operation::Member(change) = &request.operation {
            check_member_change(change)?;
        } else if request.raises_level().is_some() {
            return Err(usage("bad_request", RAISES_LEVEL));
        }
        // A block must have room for what execution adds.
        let bytes = match is_remainder.then(|| request.reduced_to(Remainder::Legs)).flatten() {
            Some(transaction) => transaction.encode().len() + transaction.result_bytes_max(),
            None => encoded.len() + request.result_bytes_max(),
        };
        let details = with_details.then(Box::<Details>::default);
        Ok(Self { kind: RequestKind::Write { request, force }, bytes, details, is_remainder, unless, timeout_ms })
    }

    /// Parses any other request for the leader.
    ///
    /// # Errors
    /// It is malformed.
    pub fn for_leader(request: LeaderRequest, timeout_ms: u32) -> Result<Self, ApiError> {
        let read = match request {
            LeaderRequest::ReadIndex { account } => Read::Index(account.as_deref().map(parse_account).transpose()?),
            LeaderRequest::Status { probes_disks: false } => Read::Status,
            LeaderRequest::Status { probes_disks: true } => Read::Members,
            LeaderRequest::Lead(node) => Read::Leads(NodeName::parse(&node).map_err(|error| usage("bad_name", error))?),
            LeaderRequest::Finalize { id, level } => {
                let id = RequestId::parse(&id).map_err(|error| usage("bad_id", error))?;
                if level <= LEVEL_MIN {
                    return Err(usage("bad_request", format!("expected a feature level above {LEVEL_MIN}")));
                }
                let kind = RequestKind::Write { request: Request::raise_level(id, level), force: false };
                return Ok(Self::new(kind, 128, timeout_ms));
            }
        };
        Ok(Self::read(read, timeout_ms))
    }

    pub fn read(read: Read, timeout_ms: u32) -> Self {
        let payload_bytes = match &read {
            Read::Local(LocalRead::Query(query)) => raftbank_codec::encode(query).len(),
            Read::Local(LocalRead::DryRun(run)) => run.kind.requests().iter().map(|one| one.encode().len()).sum(),
            Read::Index(_) | Read::Leads(_) | Read::Status | Read::Members => 0,
        };
        Self::new(RequestKind::Read(read), 64 + payload_bytes, timeout_ms)
    }
}

impl LocalRead {
    /// Checks a query before it waits for a quorum.
    ///
    /// # Errors
    /// The name of its account is invalid.
    pub fn query(query: StateQuery) -> Result<Self, ApiError> {
        if let StateQuery::Account { account, .. } = &query {
            parse_account(account)?;
        }
        Ok(Self::Query(query))
    }

    /// Parses a dry run.
    ///
    /// # Errors
    /// The write is malformed, or only the leader could judge it.
    pub fn dry_run(write: Write) -> Result<Self, ApiError> {
        let ParsedRequest { kind, is_remainder, .. } = ParsedRequest::write(write, 0)?;
        if matches!(kind, RequestKind::Batch(_)) || kind.changes_members() {
            return Err(usage("bad_request", "batches and membership changes have no dry run"));
        }
        Ok(Self::DryRun(Box::new(DryRun { kind, is_remainder })))
    }
}

fn check_member_change(change: &MemberChange) -> Result<(), ApiError> {
    match change {
        MemberChange::Add { key, .. } | MemberChange::Rekey { key, .. } if !is_key(&key.0) => {
            Err(usage("bad_key", "invalid public key: run `raftbankd --key` on that machine to print it"))
        }
        MemberChange::Add { .. }
        | MemberChange::Promote { .. }
        | MemberChange::Rekey { .. }
        | MemberChange::Remove { .. } => Ok(()),
        _ => Err(usage("bad_request", "this membership change cannot be requested by an operator")),
    }
}

pub(crate) fn parse_account(name: &str) -> Result<Account, ApiError> {
    Account::parse(name).map_err(|error| usage("bad_name", error))
}

fn usage(code: &str, message: impl Display) -> ApiError {
    ApiError::new(FailKind::Usage, code, message.to_string())
}

/// Parses the name of a request's author, which is empty if there is none.
fn author(name: &str) -> Result<Option<Author>, ApiError> {
    let author = (!name.is_empty()).then(|| Author::parse(name)).transpose();
    author.map_err(|error| usage("bad_name", error))
}
