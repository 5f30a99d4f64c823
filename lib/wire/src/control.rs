//! What the relay itself says to a node and the other way round, beside what it carries: frames with the tag [`TAG`].
//!
//! They are sealed with the keys of the handshake. Whoever stands between the two can delay and lose them, and can't make them
//! up: a false list of members would lock the real ones out.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use raftbank_codec::{decode, encode};
use snow::StatelessTransportState;

use crate::admission::Roster;
use crate::faults::{Elsewhere, Faults};
use crate::frame::{ADMISSION_BYTES_MAX, Frame};

/// The tag of control frames; no member has this number.
pub const TAG: u16 = 0;

/// Bytes of a frame's number.
const NUMBER_BYTES: usize = 8;
/// So many more bytes has what is sealed.
const TAG_BYTES: usize = 16;

/// Seals and opens what node and relay say to each other.
pub struct Seal {
    keys: StatelessTransportState,
    /// Number of the next that is sealed here.
    next: AtomicU64,
    /// Least number that is opened here: none is taken twice.
    least: AtomicU64,
}

impl Seal {
    /// With the keys of a handshake.
    pub(crate) fn new(keys: StatelessTransportState) -> Self {
        Self { keys, next: AtomicU64::new(0), least: AtomicU64::new(0) }
    }

    /// The content's number, and the content sealed.
    pub fn seal(&self, content: &[u8]) -> Vec<u8> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let mut message = vec![0; NUMBER_BYTES + content.len() + TAG_BYTES];
        message[..NUMBER_BYTES].copy_from_slice(&number.to_be_bytes());
        let sealed = self.keys.write_message(number, content, &mut message[NUMBER_BYTES..]);
        sealed.expect("control frames are short, and there is room");
        message
    }

    /// The content, if the other side has sealed it, and nothing later was opened before.
    pub fn open(&self, message: &[u8]) -> Option<Vec<u8>> {
        let (number, sealed) = message.split_first_chunk::<NUMBER_BYTES>()?;
        let number = u64::from_be_bytes(*number);
        let mut content = vec![0; sealed.len().checked_sub(TAG_BYTES)?];
        self.keys.read_message(number, sealed, &mut content).ok()?;
        (number >= self.least.fetch_max(number.checked_add(1)?, Ordering::Relaxed)).then_some(content)
    }
}

impl fmt::Debug for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Seal(…)")
    }
}

/// A control frame.
#[derive(Clone, Debug, PartialEq)]
pub enum Control {
    /// "Are you there?" Sent by the relay once a second; either side may ask.
    Ping,
    /// The answer to `Ping`.
    Pong,
    /// The member with this number has connected.
    LinkUp(u16),
    /// The member with this number has gone. A fault that was set on purpose is not told.
    LinkDown(u16),
    /// Either way: these are the members now, as far as the sender knows.
    Members(Roster),
    /// Either way: these faults are ordered.
    Faults(Faults),
    /// A node to the relay: how far its other relays are.
    Elsewhere(Vec<Elsewhere>),
    /// The relay to a node, after the welcome: its announcement ([`raftbank_api::software`]). Nodes of every level skip control
    /// frames that they do not know. A relay of level 1 closes the connection instead, so a node may send a new kind only
    /// after this.
    Software(String),
}

impl Control {
    /// The frame that says so.
    pub fn frame(&self) -> Frame {
        let about = |kind: u8, member: &u16| [&[kind][..], &member.to_be_bytes()].concat();
        Frame::tagged(
            TAG,
            match self {
                Self::Ping => vec![0],
                Self::Pong => vec![1],
                Self::LinkUp(member) => about(2, member),
                Self::LinkDown(member) => about(3, member),
                Self::Members(roster) => [&[4][..], &encode(roster)].concat(),
                Self::Faults(faults) => [&[5][..], &encode(faults)].concat(),
                Self::Elsewhere(relays) => [&[6][..], &encode(relays)].concat(),
                Self::Software(software) => [&[7][..], &encode(software)].concat(),
            },
        )
    }

    /// Reads the payload of a frame with the tag [`TAG`]; `None` if it says nothing that is known here.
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
            _ => return None,
        })
    }

    /// The payload is of a kind that a later version has added.
    pub fn is_newer(payload: &[u8]) -> bool {
        payload.first().is_some_and(|kind| *kind > 7)
    }
}

#[cfg(test)]
mod tests {
    use super::{Control, Elsewhere, Faults, Roster};

    #[test]
    fn golden_bytes_both_ways() {
        let members = Control::Members(Roster { version: 1, members: Vec::new() });
        let faults = Control::Faults(Faults { version: 2, set: Vec::new() });
        let relays = Control::Elsewhere(vec![Elsewhere { address: "a".into(), version: None }]);
        let golden: [(Control, &[u8]); 8] = [
            (Control::Ping, &[0, 0, 0, 3, 0, 0, 0]),
            (Control::Pong, &[0, 0, 0, 3, 0, 0, 1]),
            (Control::LinkUp(4), &[0, 0, 0, 5, 0, 0, 2, 0, 4]),
            (Control::LinkDown(260), &[0, 0, 0, 5, 0, 0, 3, 1, 4]),
            (members, &[0, 0, 0, 19, 0, 0, 4, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
            (faults, &[0, 0, 0, 19, 0, 0, 5, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
            (relays, &[0, 0, 0, 21, 0, 0, 6, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, b'a', 0]),
            (Control::Software("s".into()), &[0, 0, 0, 12, 0, 0, 7, 1, 0, 0, 0, 0, 0, 0, 0, b's']),
        ];
        for (control, bytes) in golden {
            assert_eq!(control.frame().into_bytes(), bytes);
            assert_eq!(Control::parse(&bytes[6..]), Some(control));
            assert!(!Control::is_newer(&bytes[6..]));
        }
        for unknown in [&[][..], &[9], &[0, 0], &[2], &[2, 1], &[2, 1, 1, 1], &[4]] {
            assert_eq!(Control::parse(unknown), None);
        }
    }
}
