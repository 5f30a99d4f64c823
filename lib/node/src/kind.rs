//! What can be asked of a leader, as nodes pass it on and as it is served.

use std::fmt::{self, Display};
use std::slice;

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, UNSUPPORTED, UPGRADE_REQUIRED};
use raftbank_ledger::{
    Account, Author, Decision, DecodeError, Fetched, LEVEL_MIN, MemberChange, NodeName, Operation, Request, RequestId,
    State,
};
use raftbank_proofs::is_key;

use super::answers::{decided, failed};
use super::many::Many;

/// What is asked.
#[derive(Clone, Debug)]
pub(super) enum Kind {
    Write {
        request: Request,
        /// A change of members or of the level that is made whatever the leader thinks of it.
        force: bool,
    },
    Many(Many),
    Read(Read),
}

/// A linearizable read.
#[derive(Clone, Debug)]
pub(super) enum Read {
    /// A balance, with what is held of it.
    Balance(Account),
    Accounts,
    Get(Vec<u8>),
    /// Keys with this prefix, behind that one.
    Keys(Vec<u8>, Option<Vec<u8>>),
    /// That this member leads. See [`super::lead`].
    Leads(NodeName),
}

/// A question as it was asked.
#[derive(Debug)]
pub(super) struct Asked {
    pub kind: Kind,
    /// How much memory it takes, about.
    pub bytes: usize,
    /// This node's state is good enough.
    pub local: bool,
    /// Who asks wants to know what the accounts concerned have then.
    pub balances: bool,
    pub timeout_ms: u32,
}

impl Asked {
    /// Reads what a client or another node asks.
    ///
    /// # Errors
    /// It is malformed, or nothing that a leader serves.
    pub fn read(request: NodeRequest) -> Result<Self, ApiError> {
        let usage = |code, error: &dyn Display| ApiError::new(FailKind::Usage, code, error.to_string());
        let balances = matches!(request, NodeRequest::WriteWithBalances { .. });
        let (kind, bytes, local, timeout_ms) = match request {
            NodeRequest::Write { request: bytes, by, timeout_ms }
            | NodeRequest::WriteWithBalances { request: bytes, by, timeout_ms } => {
                let request = Request::decode(&bytes).map_err(undecodable)?.by(author(&by)?);
                if let Some(why) = not_a_plain_write(&request) {
                    return Err(usage("bad_request", &why));
                }
                // A block must have room for what execution adds.
                let bytes = bytes.len() + request.result_bytes_max();
                (Kind::Write { request, force: false }, bytes, false, timeout_ms)
            }
            NodeRequest::ChangeMembers { request: bytes, by, force, timeout_ms } => {
                let request = Request::decode(&bytes).map_err(undecodable)?.by(author(&by)?);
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
                        MemberChange::Add { .. } | MemberChange::Rekey { .. } | MemberChange::Remove { .. },
                    ) => {}
                    _ => {
                        return Err(usage("bad_request", &"this membership change cannot be requested by an operator"));
                    }
                }
                (Kind::Write { request, force }, bytes.len(), false, timeout_ms)
            }
            NodeRequest::Finalize { id, level, force, timeout_ms } => {
                let id = RequestId::parse(&id).map_err(|error| usage("bad_id", &error))?;
                if level <= LEVEL_MIN {
                    return Err(usage("bad_request", &format!("expected a feature level above {LEVEL_MIN}")));
                }
                (Kind::Write { request: Request::raise_level(id, level), force }, 128, false, timeout_ms)
            }
            NodeRequest::WriteMany { requests, by, timeout_ms } => {
                // As it came, and once more when its requests are read.
                let bytes = 2 * requests.len();
                let many = Many::new(requests, author(&by)?)?;
                let bytes = bytes + many.len() * size_of::<Request>();
                (Kind::Many(many), bytes, false, timeout_ms)
            }
            NodeRequest::Balance { account, local, timeout_ms } => {
                let account = Account::parse(&account).map_err(|error| usage("bad_name", &error))?;
                (Kind::Read(Read::Balance(account)), 64, local, timeout_ms)
            }
            NodeRequest::Accounts { local, timeout_ms } => (Kind::Read(Read::Accounts), 64, local, timeout_ms),
            NodeRequest::Get { key, local, timeout_ms } => {
                let bytes = key.len();
                (Kind::Read(Read::Get(key)), bytes, local, timeout_ms)
            }
            NodeRequest::Keys { prefix, after, local, timeout_ms } => {
                let bytes = prefix.len() + after.as_ref().map_or(0, Vec::len);
                (Kind::Read(Read::Keys(prefix, after)), bytes, local, timeout_ms)
            }
            NodeRequest::Lead { node, timeout_ms } => {
                let node = NodeName::parse(&node).map_err(|error| usage("bad_name", &error))?;
                (Kind::Read(Read::Leads(node)), 64, false, timeout_ms)
            }
            _ => return Err(usage("not_here", &"this query is served from the store, not by the node")),
        };
        Ok(Self { kind, bytes, local, balances, timeout_ms })
    }
}

/// A request that a later version may know is `unsupported`, not malformed.
pub(super) fn undecodable(error: DecodeError) -> ApiError {
    match error {
        DecodeError::Newer(what) => {
            ApiError::new(FailKind::Usage, UNSUPPORTED, format!("this node does not support {what}: upgrade it"))
        }
        error => ApiError::new(FailKind::Usage, "bad_request", error.to_string()),
    }
}

/// Why a request may not arrive as an ordinary write: it would bypass the leader's checks.
pub(super) fn not_a_plain_write(request: &Request) -> Option<&'static str> {
    match request.operation {
        Operation::Member(_) => Some("membership changes require a dedicated request"),
        _ => request.raises_level().map(|_| "use `bankctl upgrade finalize` to raise the feature level"),
    }
}

/// Who asks; empty: nobody has said so.
fn author(name: &str) -> Result<Option<Author>, ApiError> {
    let author = (!name.is_empty()).then(|| Author::parse(name)).transpose();
    author.map_err(|error| ApiError::new(FailKind::Usage, "bad_name", error.to_string()))
}

/// For the log: the verb, and an id or a name.
impl Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write { request, .. } => write!(f, "{} {}", request.verb(), request.id),
            Self::Many(many) => write!(f, "batch of {}", many.len()),
            Self::Read(Read::Balance(account)) => write!(f, "balance {account}"),
            Self::Read(Read::Accounts) => f.write_str("accounts"),
            Self::Read(Read::Get(key)) => write!(f, "get {:?}", String::from_utf8_lossy(key)),
            Self::Read(Read::Keys(prefix, _)) => write!(f, "get --list {:?}", String::from_utf8_lossy(prefix)),
            Self::Read(Read::Leads(node)) => write!(f, "lead {node}"),
        }
    }
}

impl Kind {
    /// The same for the leader.
    pub fn request(&self, timeout_ms: u32) -> NodeRequest {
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
            Self::Many(many) => {
                NodeRequest::WriteMany { requests: many.packed().to_vec(), by: name(many.author()), timeout_ms }
            }
            Self::Read(Read::Balance(account)) => {
                NodeRequest::Balance { account: account.as_str().to_owned(), local, timeout_ms }
            }
            Self::Read(Read::Accounts) => NodeRequest::Accounts { local, timeout_ms },
            Self::Read(Read::Get(key)) => NodeRequest::Get { key: key.clone(), local, timeout_ms },
            Self::Read(Read::Keys(prefix, after)) => {
                NodeRequest::Keys { prefix: prefix.clone(), after: after.clone(), local, timeout_ms }
            }
            Self::Read(Read::Leads(node)) => NodeRequest::Lead { node: node.to_string(), timeout_ms },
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

    /// The feature level that it would raise the chain to.
    pub fn raises_level(&self) -> Option<u32> {
        if let Self::Write { request, .. } = self { request.raises_level() } else { None }
    }

    /// The feature level that a leader must support to serve it.
    pub fn level(&self) -> u32 {
        match self {
            Self::Write { request, .. } => request.raises_level().unwrap_or(request.level()),
            Self::Many(many) => many.level(),
            Self::Read(_) => LEVEL_MIN,
        }
    }

    /// The error is a leader's judgement of the present state of the cluster. No chain records it, so none can confirm it.
    pub fn is_objection(&self, error: &ApiError) -> bool {
        self.changes_members()
            || self.raises_level().is_some()
            || self.level() > LEVEL_MIN && matches!(error.code.as_str(), UPGRADE_REQUIRED | UNSUPPORTED)
    }

    /// The writes in it. None of a batch that is malformed, for none of it will be executed.
    pub fn requests(&self) -> &[Request] {
        match self {
            Self::Write { request, .. } => slice::from_ref(request),
            Self::Many(many) => many.requests().unwrap_or_default(),
            Self::Read(_) => &[],
        }
    }

    /// How many writes it has.
    pub fn count(&self) -> usize {
        match self {
            Self::Write { .. } => 1,
            Self::Many(many) => many.len(),
            Self::Read(_) => 0,
        }
    }

    /// The answer to writes that the state has, or that can be in no chain.
    pub fn known(&self, state: &State, fetched: &Fetched) -> Option<NodeReply> {
        if let Self::Many(many) = self
            && let Err(message) = many.requests()
        {
            return Some(failed(FailKind::Usage, "bad_request", &message));
        }
        let decisions: Option<Vec<Decision>> =
            self.requests().iter().map(|request| state.decide_with(fetched, request)).collect();
        decisions.filter(|all| !all.is_empty()).map(|all| decided(self, state.tip().height, &all))
    }
}
