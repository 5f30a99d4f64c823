//! Messages between nodes. Each is self-contained, so loss, delay and reordering are harmless.
//!
//! The [driver](crate::driver) encrypts and authenticates them: a message that reaches the node is from the member it
//! names, and is not a replay.

use raftbank_api::consensus::Standing;
use raftbank_api::member_health::{LeaderReport, MemberHealth};
use raftbank_api::relay_list::RelayReport;
use raftbank_api::survivor::LogEnd;
use raftbank_api::{NodeReply, NodeRequest, Question, Reply};
use raftbank_codec::{CodecError, decode, encode};
use raftbank_consensus::{Message, Promise, Protocol};
use raftbank_ledger::{Header, LEARNERS_MAX, NodeName, VOTERS_MAX};
use serde::{Deserialize, Serialize};

/// The longest frame that a node accepts from a peer.
pub const FRAME_BYTES_MAX: u64 = 8 << 20;

/// One message between two nodes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Envelope {
    /// The random number that identifies the sender's data directory.
    pub incarnation: u64,
    /// The sender's wall clock, in Unix milliseconds.
    pub wall_ms: u64,
    /// The content.
    pub body: Body,
}

impl Envelope {
    /// Encodes the message.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// Decodes a message.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(frame: &[u8]) -> Result<Self, CodecError> {
        decode(frame, FRAME_BYTES_MAX)
    }
}

/// The content of a message.
#[derive(Debug, Serialize, Deserialize)]
pub enum Body {
    /// A consensus message.
    Consensus {
        /// The feature level that the receiver must support. A binary that supports less drops the message, so it never
        /// sees a block that it would mistake for corruption, and gets no votes.
        level: u32,
        /// The message.
        message: Message,
    },
    /// A client's request on its way to the leader.
    Forward {
        /// Identifies the request in the response.
        call: CallId,
        /// The request, with the remainder of the client's timeout.
        request: NodeRequest,
    },
    /// The leader's response to `Forward`.
    Answer {
        /// The id from `Forward`.
        call: CallId,
        /// `None` if the sender is not the leader and did not execute this attempt.
        reply: Option<NodeReply>,
    },
    /// A periodic liveness message to every peer.
    Beacon(Box<Beacon>),
    /// Sent to a peer with an older member list, which might otherwise know none of the current leaders.
    Members {
        /// The list as the ledger encodes it.
        list: Vec<u8>,
    },
    /// Requests a signature for a chain head, if it matches the receiver's chain.
    SignHead {
        /// The size of the log tree.
        size: u64,
        /// Its root.
        root: [u8; 32],
        /// The public key to sign with. During a rotation, a member signs with both its old and its new key.
        key: [u8; 32],
    },
    /// The response to `SignHead` and `HaveHead`.
    HeadSigned {
        /// The size of the log tree.
        size: u64,
        /// The key that signed.
        key: [u8; 32],
        /// The part of the signature line after the key id.
        signature: Vec<u8>,
    },
    /// A checkpoint.
    Head {
        /// A signed note, see docs/reference/formats.md.
        note: String,
    },
    /// Tells a peer that its messages are dropped. It serves diagnostics only, so it is accepted from any incarnation
    /// and gets no response.
    Refused {
        /// The refused incarnation, so that a late message about an earlier one is ignored.
        incarnation: u64,
        /// The reason.
        why: DropReason,
    },
    /// Like `SignHead`, for a head that the sender does not vouch for: a mismatch is not an error.
    HaveHead {
        /// The size of the log tree.
        size: u64,
        /// Its root.
        root: [u8; 32],
        /// As in `SignHead`.
        key: [u8; 32],
    },
    /// Queries a peer's feature level.
    Survey {
        /// The sender's monotonic time, which distinguishes a fresh response from a stale one.
        asked_ms: u64,
    },
    /// The response to `Survey`.
    Surveyed {
        /// The time from `Survey`.
        asked_ms: u64,
        /// The highest feature level that the sender supports.
        level: u32,
    },
    /// Tells a follower which entries of a proposed block are its forwarded requests.
    Proposed {
        /// The index of the block's record.
        index: u64,
        /// The term of that record.
        term: u64,
        /// In block order.
        inclusions: Vec<Inclusion>,
    },
    /// The sender's relay list and routes.
    Relays(RelayReport),
    /// What the two members can never lose.
    Promises {
        /// The receiver's incarnation, if the sender has met it. A recreated data directory is refused, not fenced.
        incarnation: Option<u64>,
        /// What the sender remembers of the receiver.
        yours: Promise,
        /// The sender's promise. `None` until it has checked itself against the receiver's memory, which it asks for.
        own: Option<Promise>,
    },
    /// A step in the comparison of two chains.
    Chain(ChainReport),
    /// The leader's decision on which members work.
    Report(LeaderReport),
    /// Asks the receiver to write to its disk and sync it.
    Probe {
        /// The leader's term.
        term: u64,
        /// Counts the probes of that term.
        number: u64,
    },
    /// The response to `Probe`, once the write is durable.
    Probed {
        /// As in `Probe`.
        term: u64,
        /// As in `Probe`.
        number: u64,
        /// As in `Beacon`, but measured for this probe.
        is_out_of_space: bool,
    },
}

/// What a node regularly says about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beacon {
    /// Its role, term and last applied block.
    pub standing: Standing,
    /// The end of its log. Only a recovery needs that, so a node with a leader leaves it out.
    pub log_end: Option<LogEnd>,
    /// The name and version of its program.
    pub software: String,
    /// The highest feature level that its program supports.
    pub level_max: u32,
    /// The version of its latest member list.
    pub members: u64,
    /// The numbers of the voters that it does not hear.
    pub unheard: Vec<u16>,
    /// Whether it lacks the disk space to go on or to restart.
    pub is_out_of_space: bool,
    /// Whether its disk will soon be full, or is.
    pub is_short_of_space: bool,
}

/// What a node tells a peer about its chain. A size is a number of blocks.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ChainReport {
    /// A random number, drawn when the sender's process started.
    pub process: u64,
    /// The sender's current term and its last committed record.
    pub committed: Promise,
    /// The size of its chain.
    pub size: u64,
    /// A size, and the root of its log tree there: at the tip, unless it responds to a question.
    pub root: (u64, [u8; 32]),
    /// Asks for the receiver's root at this size, or at its tip if that is lower.
    pub wants: Option<u64>,
    /// Set if the sender has found that the receiver's process with this number has another chain.
    pub verdict: Option<(u64, Verdict)>,
}

/// What a node makes of a peer that has another chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// Either of the two may be the original.
    Differs,
    /// The peer is a copy: the sender has seen its member on the sender's own chain since the two parted.
    Clone,
}

impl Body {
    /// Returns the message's name, like [`Message::kind`].
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Consensus { message, .. } => message.kind(),
            Self::Forward { .. } => "forward",
            Self::Answer { .. } => "answer",
            Self::Beacon(_) | Self::Relays(_) | Self::Promises { .. } | Self::Chain(_) | Self::Report(_) => "heartbeat",
            Self::Probe { .. } => "probe",
            Self::Probed { .. } => "probed",
            Self::Members { .. } => "members",
            Self::SignHead { .. } => "sign-head",
            Self::HeadSigned { .. } => "head-signed",
            Self::Head { .. } => "head",
            Self::Refused { .. } => "refused",
            Self::HaveHead { .. } => "have-head",
            Self::Survey { .. } => "survey",
            Self::Surveyed { .. } => "surveyed",
            Self::Proposed { .. } => "proposed",
        }
    }

    /// Returns a summary for message traces. It shows only sizes and names, never a request's content.
    pub fn describe(&self, protocol: Protocol) -> String {
        match self {
            Self::Consensus { message, .. } => {
                let summary = message.describe(protocol);
                let entries = message.records().iter().filter_map(|record| record.entry.as_ref());
                let mut heights = entries.filter_map(|entry| Some(Header::of_block(entry).ok()?.height));
                match (heights.next(), heights.next_back()) {
                    (Some(first), Some(last)) => format!("{summary}: blocks {first}..{last}"),
                    (Some(height), None) => format!("{summary}: block {height}"),
                    (None, _) if message.records().is_empty() => summary,
                    (None, _) => format!("{summary}: no-op"),
                }
            }
            Self::Forward { request, .. } => {
                let writes = if request.writes() { "write" } else { "read" };
                format!("forwards a client's {writes}")
            }
            Self::Answer { reply: Some(reply), .. } => match reply.error() {
                None => "responds to a forwarded request".to_owned(),
                Some(error) => format!("responds to a forwarded request: {}", error.code),
            },
            Self::Answer { reply: None, .. } => "returns a forwarded request: not the leader".to_owned(),
            Self::Beacon(beacon) => format!("is alive, at block {}", beacon.standing.height),
            Self::Relays(_) => "reports its relays".to_owned(),
            Self::Promises { yours, .. } => format!("remembers that it has stored index {}", yours.index),
            Self::Chain(ChainReport { root: (size, _), .. }) => {
                format!("shows the root of its chain up to block {}", size.saturating_sub(1))
            }
            Self::Report(_) => "reports which members work".to_owned(),
            Self::Probe { .. } => "requests a sync of its disk".to_owned(),
            Self::Probed { .. } => "has synced its disk".to_owned(),
            Self::Members { .. } => "sends the latest member list".to_owned(),
            Self::SignHead { size, .. } => {
                format!("requests a signature for the chain up to block {}", size.saturating_sub(1))
            }
            Self::HeadSigned { size, .. } => format!("signs the chain up to block {}", size.saturating_sub(1)),
            Self::Head { .. } => "sends a checkpoint signed by a quorum".to_owned(),
            Self::Refused { why, .. } => format!("rejects its messages: {}", why.reason()),
            Self::HaveHead { size, .. } => {
                format!("requests a comparison of its chain up to block {}", size.saturating_sub(1))
            }
            Self::Survey { .. } => "queries the supported feature level".to_owned(),
            Self::Surveyed { level, .. } => format!("supports feature level {level}"),
            Self::Proposed { index, .. } => format!("has put forwarded requests into the record at index {index}"),
        }
    }
}

/// Checks a report from a peer. Clients print the names in a report, and search the subsets of its voters.
pub(crate) fn is_well_formed(report: &LeaderReport) -> bool {
    let is_valid = |member: &MemberHealth| NodeName::parse(&member.name).is_ok() && member.unheard.len() <= VOTERS_MAX;
    NodeName::parse(&report.leader).is_ok()
        && report.members.len() <= VOTERS_MAX + LEARNERS_MAX
        && report.voters().count() <= VOTERS_MAX
        && report.members.iter().all(is_valid)
}

/// Identifies a forwarded request. Each process numbers its requests from 1, so the id includes the process: a late
/// response to an earlier process must not match a new request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallId {
    /// A random number, drawn when the forwarding process started.
    #[serde(rename = "life")]
    pub process: u64,
    /// The request's number within that process.
    #[serde(rename = "number")]
    pub ticket: u64,
}

/// The entries that a forwarded request has added to a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inclusion {
    /// The id from `Forward`.
    pub call: CallId,
    /// The index of its first entry.
    pub first: u32,
    /// The index of its last entry. Only a batch has several.
    pub last: u32,
}

/// The reason why a peer's message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DropReason {
    /// It was corrupted in transit, or forged.
    Damaged,
    /// It carries a record that no leader can have.
    WrongRecord,
    /// It makes an impossible claim.
    Impossible,
    /// It could not be decoded.
    Unreadable,
    /// The sender has a different data directory than before.
    OtherIncarnation,
    /// It carries a block whose timestamp is far ahead of every other clock.
    TimeAhead,
}

impl DropReason {
    /// Returns the stable code that `doctor` reports.
    pub(crate) fn code(self) -> &'static str {
        self.texts().0
    }

    /// Describes what the sender did.
    pub fn reason(self) -> &'static str {
        self.texts().1
    }

    /// Describes what to do on the sender's machine.
    pub fn remedy(self) -> &'static str {
        self.texts().2
    }

    /// Returns whether the cause is the sender's data directory or binary, and so applies to all its messages.
    pub fn is_persistent(self) -> bool {
        matches!(self, Self::Unreadable | Self::OtherIncarnation)
    }

    fn texts(self) -> (&'static str, &'static str, &'static str) {
        let on_both = "run bankctl doctor on both machines";
        match self {
            Self::Damaged => ("damaged", "its frame was corrupted in transit", on_both),
            Self::WrongRecord => {
                ("wrong_record", "it sent a record that no leader of this cluster could have produced", on_both)
            }
            Self::Impossible => ("impossible", "it made an impossible claim", on_both),
            Self::TimeAhead => ("time_ahead", "its block's timestamp is far ahead of every other clock", on_both),
            Self::Unreadable => (
                "unreadable",
                "its last frame could not be decoded",
                "compare versions with `bankctl upgrade`, and upgrade the oldest",
            ),
            Self::OtherIncarnation => (
                "other_incarnation",
                "it restarted with a different data directory",
                "check that the disk with its data directory is mounted. If the directory is lost, stop the node, \
                 and add it again with `bankctl cluster add` on another member \
                 (runbook.md, Lost or corrupt disk)",
            ),
        }
    }
}
