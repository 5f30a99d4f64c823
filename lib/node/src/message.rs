//! What nodes say to each other. Every frame stands for itself, so a lost, late or reordered one does no harm.
//!
//! Whoever drives the node seals these frames ([`crate::driver`]): what arrives here was surely sent by that member, and
//! arrives once.

use std::fmt;

use raftbank_api::{NodeReply, NodeRequest, OldClient, Question, Reply};
use raftbank_codec::{CodecError, decode, encode};
use raftbank_consensus::Message;
use serde::{Deserialize, Serialize};

use super::peers::Refusal;

/// Longest frame a node accepts from a peer, in bytes.
pub const FRAME_BYTES_MAX: u64 = 8 << 20;

/// One frame between two nodes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Envelope {
    /// The random number the sender's data folder was born with.
    pub incarnation: u64,
    /// The sender's wall clock, in Unix milliseconds.
    pub wall_ms: u64,
    /// The content.
    pub body: Body,
}

impl Envelope {
    /// The frame's bytes.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// For a frame with a variant that this build does not know: the call that waits for an answer to it, if any.
    pub(crate) fn unknown_call(frame: &[u8]) -> Option<CallName> {
        /// Incarnation, clock, the body's variant, and the call of a `Forward`.
        const HEAD_BYTES: usize = 8 + 8 + 4 + 16;
        const FORWARD: u32 = 1;
        let (_, _, variant, call): (u64, u64, u32, CallName) =
            decode(frame.get(..HEAD_BYTES)?, FRAME_BYTES_MAX).ok()?;
        (variant == FORWARD).then_some(call)
    }

    /// Reads a frame.
    ///
    /// # Errors
    /// It is none that this program knows.
    pub fn decode(frame: &[u8]) -> Result<Self, CodecError> {
        decode(frame, FRAME_BYTES_MAX)
    }
}

/// The content of a frame. Append-only, like everything in it.
#[derive(Debug, Serialize, Deserialize)]
pub enum Body {
    /// Consensus.
    Consensus(Message),
    /// A client's request on its way to the leader.
    Forward {
        /// The sender's number for it.
        call: CallName,
        /// What is asked, and how long the client still waits.
        request: NodeRequest,
    },
    /// The leader's answer to `Forward`.
    Answer {
        /// The asker's number.
        call: CallName,
        /// `None`: not led here, and not executed through this frame.
        reply: Option<NodeReply>,
    },
    /// Sent to every peer now and then, so that each knows who is there.
    Beacon {
        /// The sender's applied height.
        height: u64,
        /// Name, version and feature level of its program ([`raftbank_api::software`]).
        software: String,
        /// The version of the newest list of members that it knows.
        members: u64,
    },
    /// To whoever knows an older list: those who lead now may be strangers to it, and it would hear nobody.
    Members {
        /// The list as the ledger encodes it.
        list: Vec<u8>,
    },
    /// "Sign this head with this key of yours, if it is one of your chain."
    SignHead {
        /// Size of the log tree.
        size: u64,
        /// Its root.
        root: [u8; 32],
        /// A public key: a member that gets a new one signs with the old one for a while, too.
        key: [u8; 32],
    },
    /// The answer.
    HeadSigned {
        /// Size of the log tree.
        size: u64,
        /// As asked.
        key: [u8; 32],
        /// What stands in the signature line after the key's id.
        signature: Vec<u8>,
    },
    /// A head that a majority has signed.
    Head {
        /// A signed note, see docs/reference/formats.md.
        note: String,
    },
    /// "I do not accept your frames." Sent rarely. It is shown to people and changes nothing else, so it is taken from any
    /// folder, and never answered.
    Refused {
        /// The incarnation that is refused: a late word about one that is gone says nothing.
        incarnation: u64,
        /// Why.
        why: Refusal,
    },
    /// "Is this head one of your chain? I was told so, and cannot believe it." Answered with `HeadSigned`, if it is.
    HaveHead {
        /// Size of the log tree.
        size: u64,
        /// Its root.
        root: [u8; 32],
        /// As in `SignHead`.
        key: [u8; 32],
    },
    /// Consensus about a chain above level 1. A binary that supports less drops it, and one of level 1 cannot even decode
    /// it. So it never sees a block that it would take for corruption, and it gets no votes.
    ConsensusAt {
        /// The level that the receiver must support.
        level: u32,
        /// As in `Consensus`.
        message: Message,
    },
    /// "What do you support, and which old clients do you serve?" Sent only to peers above level 1.
    Survey {
        /// The sender's monotonic clock, which tells a fresh answer from an old one.
        asked_ms: u64,
    },
    /// The answer to `Survey`.
    Surveyed {
        /// As asked.
        asked_ms: u64,
        /// The highest feature level that the sender supports.
        level: u32,
        /// Clients of its socket that support less.
        old_clients: Vec<OldClient>,
    },
}

impl Body {
    /// The lowest feature level that can make sense of it.
    pub fn level(&self) -> u32 {
        match self {
            Self::Consensus(_)
            | Self::Answer { .. }
            | Self::Beacon { .. }
            | Self::Members { .. }
            | Self::SignHead { .. }
            | Self::HeadSigned { .. }
            | Self::Head { .. }
            | Self::Refused { .. }
            | Self::HaveHead { .. } => 1,
            Self::Forward { request, .. } => request.level(),
            Self::Survey { .. } | Self::Surveyed { .. } => 2,
            Self::ConsensusAt { level, .. } => *level,
        }
    }

    /// Its kind in words, as [`Message::kind`] has it for consensus.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Consensus(message) | Self::ConsensusAt { message, .. } => message.kind(),
            Self::Forward { .. } => "forward",
            Self::Answer { .. } => "answer",
            Self::Beacon { .. } => "heartbeat",
            Self::Members { .. } => "members",
            Self::SignHead { .. } => "sign-head",
            Self::HeadSigned { .. } => "head-signed",
            Self::Head { .. } => "head",
            Self::Refused { .. } => "refused",
            Self::HaveHead { .. } => "have-head",
            Self::Survey { .. } => "survey",
            Self::Surveyed { .. } => "surveyed",
        }
    }
}

/// What it says, for people who follow a drill. Nobody but nodes speaks of it, so sizes and names are all that is told.
impl fmt::Display for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Consensus(message) | Self::ConsensusAt { message, .. } => message.fmt(f),
            Self::Forward { request, .. } => {
                let writes = if request.writes() { "write" } else { "read" };
                write!(f, "forwards a client's {writes}")
            }
            Self::Answer { reply: Some(reply), .. } => match reply.error() {
                None => write!(f, "responds to a forwarded request"),
                Some(error) => write!(f, "responds to a forwarded request: {}", error.code),
            },
            Self::Answer { reply: None, .. } => write!(f, "returns a forwarded request: not the leader"),
            Self::Beacon { height, .. } => write!(f, "is alive, at height {height}"),
            Self::Members { .. } => write!(f, "sends the latest member list"),
            Self::SignHead { size, .. } => write!(f, "requests a signature for the chain of {size} blocks"),
            Self::HeadSigned { size, .. } => write!(f, "signs the chain of {size} blocks"),
            Self::Head { .. } => write!(f, "sends a checkpoint signed by a quorum"),
            Self::Refused { why, .. } => write!(f, "rejects its messages: {}", why.reason()),
            Self::HaveHead { size, .. } => write!(f, "requests a comparison of its chain of {size} blocks"),
            Self::Survey { .. } => write!(f, "queries the supported feature level"),
            Self::Surveyed { level, .. } => write!(f, "supports feature level {level}"),
        }
    }
}

/// A call between two nodes. A process numbers its calls from 1, so it takes a random number of the process as well: a
/// late answer to an earlier process must not be taken for one of ours.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CallName {
    /// Random, drawn when the asking process began.
    pub life: u64,
    /// The asker's number, unique in that life.
    pub number: u64,
}
