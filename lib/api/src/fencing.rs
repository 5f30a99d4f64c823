//! What nodes and relays tell each other about copies of a member.
//!
//! The released handshake cannot take new fields, so two of these travel in its free text.

use serde::{Deserialize, Serialize};

use crate::printable;

/// The longest IP address in text.
pub const ADDRESS_BYTES_MAX: usize = 45;
const CAUSE_MARKER: &str = " fenced=";
const PROCESS_MARKER: &str = "; it is served by process ";

/// Why a node is fenced, which means that it takes no part in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceCause {
    /// It lacks what its member has acknowledged.
    OldCopy,
    /// Another process serves as its member.
    Duplicate,
}

impl FenceCause {
    /// The stable name, on disk and on the wire.
    pub fn code(self) -> &'static str {
        match self {
            Self::OldCopy => "old_copy",
            Self::Duplicate => "duplicate",
        }
    }

    /// Reads a [`FenceCause::code`].
    pub fn from_code(code: &str) -> Option<Self> {
        [Self::OldCopy, Self::Duplicate].into_iter().find(|cause| cause.code() == code)
    }

    /// The suffix of a fenced node's [announcement](crate::software).
    pub fn announce(self) -> String {
        format!("{CAUSE_MARKER}{}", self.code())
    }

    /// The cause that an announcement names.
    pub fn announced(software: &str) -> Option<Self> {
        Self::from_code(software.split_once(CAUSE_MARKER)?.1.split(' ').next()?)
    }
}

/// A fenced node that has contacted a relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencedNode {
    /// The number of the member that it is a copy of.
    pub member: u16,
    /// Its IP address, as the relay sees it.
    pub address: String,
    /// Its own diagnosis.
    pub cause: FenceCause,
}

/// The process that serves as a member at a relay, which therefore refuses another connection of that member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incumbent {
    /// A random number, drawn when it started.
    pub process: u64,
    /// Its IP address, as the relay sees it.
    pub address: String,
}

impl Incumbent {
    /// The suffix of the relay's refusal.
    pub fn announce(&self) -> String {
        format!("{PROCESS_MARKER}{:016x} at {}", self.process, self.address)
    }

    /// The incumbent that a refusal names.
    pub fn announced(refusal: &str) -> Option<Self> {
        let (process, address) = refusal.split_once(PROCESS_MARKER)?.1.split_once(" at ")?;
        let process = u64::from_str_radix(process, 16).ok()?;
        Some(Self { process, address: printable(address, ADDRESS_BYTES_MAX) })
    }
}

#[cfg(test)]
mod tests {
    use super::{FenceCause, Incumbent};

    #[test]
    fn announcements_keep_their_released_form() {
        assert_eq!(FenceCause::OldCopy.announce(), " fenced=old_copy");
        assert_eq!(FenceCause::announced("raftbankd/9 fenced=duplicate more"), Some(FenceCause::Duplicate));
        assert_eq!(FenceCause::announced("raftbankd/0.5.0"), None);
        let incumbent = Incumbent { process: 0xab, address: "::1".to_owned() };
        assert_eq!(incumbent.announce(), "; it is served by process 00000000000000ab at ::1");
        assert_eq!(Incumbent::announced(&format!("no{}", incumbent.announce())), Some(incumbent));
        assert_eq!(Incumbent::announced("n1 already has a live connection"), None);
    }
}
