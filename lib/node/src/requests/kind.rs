//! The kinds of request that only a leader can serve.

use std::fmt::{self, Display};
use std::slice;

use raftbank_api::settings::{PERIOD_NOT_PAST, SETTING_EXISTS, UNKNOWN_TIME_ZONE};
use raftbank_api::{ApiError, NodeRequest, UNSUPPORTED, UPGRADE_REQUIRED};
use raftbank_ledger::{Account, Author, LEVEL_MIN, MemberChange, NodeName, Operation, Request};

use crate::calendar::depends_on_calendar;
use crate::requests::batch::ClientBatch;

#[derive(Clone, Debug)]
pub(crate) enum RequestKind {
    Write {
        request: Request,
        /// Skips the leader's safety checks for a membership or feature level change.
        force: bool,
    },
    Batch(ClientBatch),
    Read(Read),
}

/// A linearizable read.
#[derive(Clone, Debug)]
pub(crate) enum Read {
    /// An account's balance and the amount on hold.
    Balance(Account),
    /// The same with its freeze. A follower forwards it as `Balance`, only to learn the height that it must reach.
    Account(Account),
    Accounts,
    Get(Vec<u8>),
    /// Keys with a prefix, starting after a key.
    Keys(Vec<u8>, Option<Vec<u8>>),
    /// Confirms that this member is the leader, after a leadership transfer if necessary.
    Leads(NodeName),
    /// The leader's view of the cluster.
    Status,
    /// The leader's report, after a probe of the members' disks.
    Members,
}

/// The verb and the id or subject, for the log.
impl Display for RequestKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write { request, .. } => write!(f, "{} {}", request.verb(), request.id),
            Self::Batch(batch) => write!(f, "batch of {}", batch.len()),
            Self::Read(Read::Balance(account) | Read::Account(account)) => write!(f, "balance {account}"),
            Self::Read(Read::Accounts) => f.write_str("accounts"),
            Self::Read(Read::Get(key)) => write!(f, "get {:?}", String::from_utf8_lossy(key)),
            Self::Read(Read::Keys(prefix, _)) => write!(f, "get --list {:?}", String::from_utf8_lossy(prefix)),
            Self::Read(Read::Leads(node)) => write!(f, "lead {node}"),
            Self::Read(Read::Status) => f.write_str("status"),
            Self::Read(Read::Members) => f.write_str("check members"),
        }
    }
}

impl RequestKind {
    /// Encodes the request for forwarding.
    pub fn to_wire(&self, timeout_ms: u32) -> NodeRequest {
        let local = false;
        let name = |author: Option<&Author>| author.map(ToString::to_string).unwrap_or_default();
        match self {
            Self::Write { request, force } if request.raises_level().is_some() => {
                NodeRequest::Finalize { id: request.id.to_string(), level: self.level(), force: *force, timeout_ms }
            }
            Self::Write { request, force } if self.changes_members() => {
                let by = name(request.by.as_ref());
                NodeRequest::ChangeMembers { request: request.encode(), by, force: *force, timeout_ms }
            }
            Self::Write { request, .. } => {
                NodeRequest::Write { request: request.encode(), by: name(request.by.as_ref()), timeout_ms }
            }
            Self::Batch(batch) => {
                NodeRequest::WriteMany { requests: batch.packed().to_vec(), by: name(batch.author()), timeout_ms }
            }
            Self::Read(Read::Balance(account) | Read::Account(account)) => {
                NodeRequest::Balance { account: account.as_str().to_owned(), local, timeout_ms }
            }
            Self::Read(Read::Accounts) => NodeRequest::Accounts { local, timeout_ms },
            Self::Read(Read::Get(key)) => NodeRequest::Get { key: key.clone(), local, timeout_ms },
            Self::Read(Read::Keys(prefix, after)) => {
                NodeRequest::Keys { prefix: prefix.clone(), after: after.clone(), local, timeout_ms }
            }
            Self::Read(Read::Leads(node)) => NodeRequest::Lead { node: node.to_string(), timeout_ms },
            Self::Read(Read::Status) => NodeRequest::LeaderStatus { timeout_ms },
            Self::Read(Read::Members) => NodeRequest::CheckMembers { timeout_ms },
        }
    }

    pub fn changes_members(&self) -> bool {
        matches!(self, Self::Write { request: Request { operation: Operation::Member(_), .. }, .. })
    }

    pub fn attests(&self) -> bool {
        matches!(self, Self::Write { request, .. } if request.attestation().is_some())
    }

    pub fn is_rekey(&self) -> bool {
        let Self::Write { request, .. } = self else { return false };
        matches!(request.operation, Operation::Member(MemberChange::Rekey { .. }))
    }

    /// Returns the feature level that this request raises the cluster to, if any.
    pub fn raises_level(&self) -> Option<u32> {
        if let Self::Write { request, .. } = self { request.raises_level() } else { None }
    }

    /// Returns the feature level that a leader must support to serve it.
    pub fn level(&self) -> u32 {
        match self {
            Self::Write { request, .. } => request.raises_level().unwrap_or(request.level()),
            Self::Batch(batch) => batch.level(),
            Self::Read(_) => LEVEL_MIN,
        }
    }

    /// Returns whether the error is a leader's judgement of the cluster's current state. The chain does not record such
    /// a refusal, so a follower cannot confirm it.
    pub fn is_unrecorded_refusal(&self, error: &ApiError) -> bool {
        let is_checked_by_leader = match error.code.as_str() {
            SETTING_EXISTS => true,
            PERIOD_NOT_PAST | UNKNOWN_TIME_ZONE => self.requests().iter().any(depends_on_calendar),
            UPGRADE_REQUIRED | UNSUPPORTED => self.level() > LEVEL_MIN,
            _ => false,
        };
        is_checked_by_leader || self.changes_members() || self.raises_level().is_some()
    }

    /// Returns its writes. A malformed batch has none, since no part of it will execute.
    pub fn requests(&self) -> &[Request] {
        match self {
            Self::Write { request, .. } => slice::from_ref(request),
            Self::Batch(batch) => batch.requests().unwrap_or_default(),
            Self::Read(_) => &[],
        }
    }

    /// Returns the number of writes, without decoding a batch.
    pub fn count(&self) -> usize {
        match self {
            Self::Write { .. } => 1,
            Self::Batch(batch) => batch.len(),
            Self::Read(_) => 0,
        }
    }
}

/// The result of checking a request against the cluster's feature level.
#[derive(Debug)]
pub(crate) enum LevelCheck {
    Open,
    /// This node is the leader, but may not have applied the latest level record yet.
    Wait,
    Refused(ApiError),
}

pub(crate) fn level_too_low(needed: u32, level: u32) -> String {
    format!(
        "this request needs feature level {needed}, and the cluster is at level {level}: upgrade every member, then run \
         `bankctl upgrade finalize`"
    )
}
