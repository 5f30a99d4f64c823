//! The kinds of request that need a leader.

use std::fmt::{self, Display};
use std::slice;

use raftbank_api::settings::{PERIOD_NOT_PAST, SETTING_EXISTS, UNKNOWN_TIME_ZONE};
use raftbank_api::{ApiError, Command, LeaderRequest, StateQuery, UNSUPPORTED, UPGRADE_REQUIRED, Write};
use raftbank_ledger::{Account, Author, LEVEL_MIN, MemberChange, NodeName, Operation, Request};

use crate::calendar::depends_on_calendar;
use crate::requests::batch::ClientBatch;

#[derive(Clone, Debug)]
pub(crate) enum RequestKind {
    Write {
        request: Request,
        /// Skips the leader's safety checks for a membership change.
        force: bool,
    },
    Batch(ClientBatch),
    Read(Read),
}

/// A request that waits until a quorum has confirmed the leader.
#[derive(Clone, Debug)]
pub(crate) enum Read {
    /// The leader's height, and what it has in flight for this account.
    Index(Option<Account>),
    /// A client's linearizable read. A follower forwards it as `Index`, only to learn the height that it must reach.
    Local(LocalRead),
    /// Confirms that this member is the leader, after a leadership transfer if necessary.
    Leads(NodeName),
    /// The leader's view of the cluster.
    Status,
    /// The same, after a probe of the members' disks.
    Members,
}

/// What a node answers from its own state.
#[derive(Clone, Debug)]
pub(crate) enum LocalRead {
    Query(StateQuery),
    DryRun(Box<DryRun>),
}

/// A write to execute without recording it.
#[derive(Clone, Debug)]
pub(crate) struct DryRun {
    pub kind: RequestKind,
    pub is_remainder: bool,
}

/// The verb and the id or subject, for the log.
impl Display for RequestKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write { request, .. } => write!(f, "{} {}", request.verb(), request.id),
            Self::Batch(batch) => write!(f, "batch of {}", batch.len()),
            Self::Read(Read::Local(LocalRead::Query(query))) => match query {
                StateQuery::Account { account, .. } => write!(f, "balance {account}"),
                StateQuery::Get(key) => write!(f, "get {:?}", String::from_utf8_lossy(key)),
                StateQuery::Keys { prefix, .. } => write!(f, "get --list {:?}", String::from_utf8_lossy(prefix)),
                _ => f.write_str("read"),
            },
            Self::Read(Read::Local(LocalRead::DryRun(run))) => write!(f, "dry run of {}", run.kind),
            Self::Read(Read::Index(_)) => f.write_str("read index"),
            Self::Read(Read::Leads(node)) => write!(f, "lead {node}"),
            Self::Read(Read::Status) => f.write_str("status"),
            Self::Read(Read::Members) => f.write_str("check members"),
        }
    }
}

impl RequestKind {
    /// What a follower asks its leader.
    pub fn to_wire(&self) -> Command {
        let name = |author: Option<&Author>| author.map(ToString::to_string).unwrap_or_default();
        let request = match self {
            Self::Write { request, .. } if request.raises_level().is_some() => {
                LeaderRequest::Finalize { id: request.id.to_string(), level: self.level() }
            }
            Self::Write { request, force } => {
                let by = name(request.by.as_ref());
                return Command::Write(Write { by, force: *force, ..Write::one(request.encode()) });
            }
            Self::Batch(batch) => {
                return Command::Write(Write { by: name(batch.author()), ..Write::many(batch.packed().to_vec()) });
            }
            Self::Read(Read::Index(account)) => {
                LeaderRequest::ReadIndex { account: account.as_ref().map(ToString::to_string) }
            }
            Self::Read(Read::Local(LocalRead::Query(StateQuery::Account { account, .. }))) => {
                LeaderRequest::ReadIndex { account: Some(account.clone()) }
            }
            Self::Read(Read::Local(_)) => LeaderRequest::ReadIndex { account: None },
            Self::Read(Read::Leads(node)) => LeaderRequest::Lead(node.to_string()),
            Self::Read(Read::Status) => LeaderRequest::Status { probes_disks: false },
            Self::Read(Read::Members) => LeaderRequest::Status { probes_disks: true },
        };
        Command::Leader(request)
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
