//! How a program tells another which feature level it supports.
//!
//! The handshakes of level 1 cannot take another field, but each has a free-text name and version. The level is
//! appended to that text, as in `raftbankd/0.3.0 level=2`. A program of level 1 only displays it, and appends nothing.

use crate::{SOFTWARE_BYTES_MAX, printable};

/// The highest feature level whose messages this build knows.
pub const LEVEL_MAX: u32 = 5;
const MARKER: &str = " level=";
const CLUSTER_MARKER: &str = " cluster=";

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

/// The suffix of a node's announcement that names its cluster.
pub fn announce_cluster(cluster: &[u8; 32]) -> String {
    format!("{CLUSTER_MARKER}{}", hex::encode(cluster))
}

/// The cluster that an announcement names.
pub fn announced_cluster(text: &str) -> Option<[u8; 32]> {
    let digits = text.split_once(CLUSTER_MARKER)?.1;
    hex::decode(digits.get(..64)?).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::{Software, announce_cluster, announced_cluster};

    #[test]
    fn a_node_announces_its_cluster_after_its_level() {
        let text = Software::announce("raftbankd/0.3.0", 2) + &announce_cluster(&[0x0b; 32]);
        assert_eq!(text, format!("raftbankd/0.3.0 level=2 cluster={}", "0b".repeat(32)));
        assert_eq!((Software::parse(&text).level, announced_cluster(&text)), (2, Some([0x0b; 32])));
        assert_eq!(announced_cluster(&text[..text.len() - 1]), None);
    }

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
