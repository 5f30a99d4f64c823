//! How a program tells another which feature level it supports.
//!
//! The handshakes of level 1 cannot take another field, but each has a free-text name and version. The level is appended
//! to that text, as in `raftbankd/0.3.0 level=2`. A program of level 1 only displays it, and appends nothing.

use crate::api::{SOFTWARE_BYTES_MAX, printable};

/// The highest feature level whose messages this build knows.
pub const LEVEL_MAX: u32 = 2;
const MARKER: &str = " level=";

/// A program at the other end of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Software {
    /// Name and version, such as `raftbankd/0.3.0`.
    pub name: String,
    /// The highest feature level that it supports.
    pub level: u32,
}

impl Software {
    /// The text that announces a program and its level.
    pub fn announce(name: &str, level: u32) -> String {
        if level > 1 { format!("{name}{MARKER}{level}") } else { name.to_owned() }
    }

    /// Reads an announcement. Words after the level are ignored, so that later versions can add some.
    pub fn parse(text: &str) -> Self {
        let (name, rest) = text.split_once(MARKER).unwrap_or((text, ""));
        let level = rest.split(' ').next().and_then(|level| level.parse().ok()).unwrap_or(1);
        Self { name: printable(name, SOFTWARE_BYTES_MAX), level: level.max(1) }
    }
}

#[cfg(test)]
mod tests {
    use super::Software;

    #[test]
    fn a_program_that_announces_no_level_has_level_1() {
        assert_eq!(Software::announce("raftbankd/0.3.0", 2), "raftbankd/0.3.0 level=2");
        assert_eq!(Software::announce("raftbankd/0.2.0", 1), "raftbankd/0.2.0");
        for (text, name, level) in [
            ("raftbankd/0.2.0", "raftbankd/0.2.0", 1),
            ("raftbankd/0.3.0 level=2", "raftbankd/0.3.0", 2),
            ("raftbankd/9 level=12 zone=b", "raftbankd/9", 12),
            ("x level=0", "x", 1),
            ("x\n level=99999999999", "x?", 1),
        ] {
            assert_eq!(Software::parse(text), Software { name: name.to_owned(), level });
        }
    }
}
