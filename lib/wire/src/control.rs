//! Control frames: the messages between a node and the relay itself, with the tag [`TAG`].
//!
//! They are sealed with the handshake's keys. An attacker on the path can delay or drop them but not forge them, which
//! matters because a false member list would lock the real members out.

use raftbank_api::fencing::FencedNode;
use raftbank_api::{ApiError, FailKind, RelayReply, RelayRequest};
use raftbank_codec::{decode, encode};

use crate::admission::Roster;
use crate::faults::{Elsewhere, Faults};
use crate::frame::{ADMISSION_BYTES_MAX, Frame};
pub use crate::seal::Seal;

/// The tag of control frames; no member has this number.
pub const TAG: u16 = 0;

/// A control frame.
#[derive(Clone, Debug, PartialEq)]
pub enum Control {
    /// A liveness probe. The relay sends one per second, and either side may.
    Ping,
    /// The response to `Ping`.
    Pong,
    /// The member with this number has connected.
    LinkUp(u16),
    /// The member with this number has disconnected. Injected faults are not reported.
    LinkDown(u16),
    /// Both directions: the sender's member list.
    Members(Roster),
    /// Both directions: the injected faults.
    Faults(Faults),
    /// Node to relay: the fault versions of the node's other relays.
    Elsewhere(Vec<Elsewhere>),
    /// The relay to a node, after the welcome: its name and version.
    Software(String),
    /// Node to relay: the members whose data directory the node has accepted. See [`crate::inquiry`].
    Known(Vec<u16>),
    /// Node to relay: an id, and a request from an operator on the node's machine.
    Request(u64, RelayRequest),
    /// The response to the `Request` with this id.
    Reply(u64, Box<RelayReply>),
    /// Node to relay: the random number of its process while it is in service. The relay names it when it refuses
    /// another connection of that member.
    Incumbent(Option<u64>),
    /// The relay to a node: a fenced node has just contacted it.
    Fenced(FencedNode),
    /// The relay to a node: it has just refused a node that uses this protocol version.
    OtherVersion(u16),
}

impl Control {
    /// Encodes the frame, not yet sealed.
    pub fn frame(&self) -> Frame {
        Frame::tagged(TAG, self.payload())
    }

    /// Checks a frame whose size depends on input.
    ///
    /// # Errors
    /// The receiver would not accept it.
    pub fn within_limit(self) -> Result<Self, ApiError> {
        if self.payload().len() <= ADMISSION_BYTES_MAX as usize {
            return Ok(self);
        }
        let message = format!("too long to pass between a node and a relay: the limit is {ADMISSION_BYTES_MAX} bytes");
        Err(ApiError::new(FailKind::Usage, "usage", message))
    }

    pub(crate) fn payload(&self) -> Vec<u8> {
        let about = |kind: u8, member: &u16| [&[kind][..], &member.to_be_bytes()].concat();
        match self {
            Self::Ping => vec![0],
            Self::Pong => vec![1],
            Self::LinkUp(member) => about(2, member),
            Self::LinkDown(member) => about(3, member),
            Self::Members(roster) => [&[4][..], &encode(roster)].concat(),
            Self::Faults(faults) => [&[5][..], &encode(faults)].concat(),
            Self::Elsewhere(relays) => [&[6][..], &encode(relays)].concat(),
            Self::Software(software) => [&[7][..], &encode(software)].concat(),
            Self::Known(members) => [&[8][..], &encode(members)].concat(),
            Self::Request(id, request) => [&[9][..], &encode(&(id, request))].concat(),
            Self::Reply(id, reply) => [&[10][..], &encode(&(id, reply))].concat(),
            Self::Incumbent(process) => [&[11][..], &encode(process)].concat(),
            Self::Fenced(node) => [&[12][..], &encode(node)].concat(),
            Self::OtherVersion(version) => about(13, version),
        }
    }

    /// Decodes the payload of a frame with the tag [`TAG`]; `None` if it is unknown or malformed.
    pub fn parse(payload: &[u8]) -> Option<Self> {
        Some(match *payload {
            [0] => Self::Ping,
            [1] => Self::Pong,
            [2, high, low] => Self::LinkUp(u16::from_be_bytes([high, low])),
            [3, high, low] => Self::LinkDown(u16::from_be_bytes([high, low])),
            [4, ref roster @ ..] => Self::Members(decode(roster, ADMISSION_BYTES_MAX.into()).ok()?),
            [5, ref faults @ ..] => Self::Faults(decode(faults, ADMISSION_BYTES_MAX.into()).ok()?),
            [6, ref relays @ ..] => Self::Elsewhere(decode(relays, ADMISSION_BYTES_MAX.into()).ok()?),
            [7, ref software @ ..] => Self::Software(decode(software, ADMISSION_BYTES_MAX.into()).ok()?),
            [8, ref members @ ..] => Self::Known(decode(members, ADMISSION_BYTES_MAX.into()).ok()?),
            [9, ref request @ ..] => {
                let (id, request) = decode(request, ADMISSION_BYTES_MAX.into()).ok()?;
                Self::Request(id, request)
            }
            [10, ref reply @ ..] => {
                let (id, reply) = decode(reply, ADMISSION_BYTES_MAX.into()).ok()?;
                Self::Reply(id, reply)
            }
            [11, ref process @ ..] => Self::Incumbent(decode(process, ADMISSION_BYTES_MAX.into()).ok()?),
            [12, ref node @ ..] => Self::Fenced(decode(node, ADMISSION_BYTES_MAX.into()).ok()?),
            [13, high, low] => Self::OtherVersion(u16::from_be_bytes([high, low])),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use raftbank_api::PartitionReply;
    use raftbank_api::fencing::{FenceCause, FencedNode};

    use super::{Control, Elsewhere, Faults, RelayReply, RelayRequest, Roster};

    #[test]
    fn golden_bytes_both_ways() {
        let members = Control::Members(Roster { version: 1, members: Vec::new() });
        let faults = Control::Faults(Faults { version: 2, set: Vec::new() });
        let relays = Control::Elsewhere(vec![Elsewhere { address: "a".into(), version: None }]);
        let healed = PartitionReply { groups: Vec::new(), heals_in_ms: None, not_at: Vec::new() };
        let reply = [&[0, 0, 0, 32, 0, 0, 10, 7, 0, 0, 0, 0, 0, 0, 0, 3][..], &[0; 20]].concat();
        let fenced = Control::Fenced(FencedNode { member: 3, address: "a".into(), cause: FenceCause::Duplicate });
        let golden: [(Control, &[u8]); 14] = [
            (Control::OtherVersion(1), &[0, 0, 0, 5, 0, 0, 13, 0, 1]),
            (Control::Ping, &[0, 0, 0, 3, 0, 0, 0]),
            (Control::Pong, &[0, 0, 0, 3, 0, 0, 1]),
            (Control::LinkUp(4), &[0, 0, 0, 5, 0, 0, 2, 0, 4]),
            (Control::LinkDown(260), &[0, 0, 0, 5, 0, 0, 3, 1, 4]),
            (members, &[0, 0, 0, 19, 0, 0, 4, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
            (faults, &[0, 0, 0, 19, 0, 0, 5, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
            (relays, &[0, 0, 0, 21, 0, 0, 6, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, b'a', 0]),
            (Control::Software("s".into()), &[0, 0, 0, 12, 0, 0, 7, 1, 0, 0, 0, 0, 0, 0, 0, b's']),
            (Control::Known(vec![260]), &[0, 0, 0, 13, 0, 0, 8, 1, 0, 0, 0, 0, 0, 0, 0, 4, 1]),
            (Control::Request(7, RelayRequest::Diagnose), &[0, 0, 0, 15, 0, 0, 9, 7, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0]),
            (Control::Reply(7, Box::new(RelayReply::Partition(healed))), &reply),
            (Control::Incumbent(Some(7)), &[0, 0, 0, 12, 0, 0, 11, 1, 7, 0, 0, 0, 0, 0, 0, 0]),
            (fenced, &[0, 0, 0, 18, 0, 0, 12, 3, 0, 1, 0, 0, 0, 0, 0, 0, 0, b'a', 1, 0, 0, 0]),
        ];
        for (control, bytes) in golden {
            assert_eq!(control.frame().into_bytes(), bytes);
            assert_eq!(Control::parse(&bytes[6..]), Some(control));
        }
        for unknown in [&[][..], &[9], &[11], &[0, 0], &[2], &[2, 1], &[2, 1, 1, 1], &[4]] {
            assert_eq!(Control::parse(unknown), None);
        }
    }
}
