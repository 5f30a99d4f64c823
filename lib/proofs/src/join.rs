//! The join file: the configuration that a new member needs to reach its peers.
//!
//! It contains the relay secret, so it is only for the operator of the new member. The secret alone does not make a
//! member: that takes the private key of the added one.

use std::fmt;

use raftbank_ledger::{Block, LEVEL_MAX, LEVEL_MIN, MemberNumber, Members, NodeName};

use crate::error::ProofError;
use crate::text::{self, Lines, base64, unbase64};

const WHAT: &str = "the join file";
/// The maximum size of a join file. The genesis block can have many accounts.
pub const JOIN_BYTES_MAX: usize = 16 << 20;

/// A join file.
#[derive(Clone, PartialEq, Eq)]
pub struct Join {
    /// The new member.
    pub node: NodeName,
    /// Its number.
    pub number: MemberNumber,
    /// The cluster's feature level. Above 1 the file is `v2`, which a binary of level 1 refuses.
    pub level: u32,
    /// Addresses of the relays.
    pub relays: Vec<String>,
    /// The secret shared by relays and nodes.
    pub secret: String,
    /// The members, this one included.
    pub members: Members,
    /// Block 0.
    pub genesis: Block,
}

impl Join {
    /// The most relays that a join file lists. The node learns the others.
    pub const RELAYS_MAX: usize = 3;

    /// Reads a join file.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let invalid = |error: &dyn fmt::Display| ProofError::malformed(WHAT, error);
        let mut lines = Lines::new(WHAT, text, JOIN_BYTES_MAX)?;
        let level = match lines.version("join", 2)? {
            1 => LEVEL_MIN,
            _ => u32::try_from(text::decimal(WHAT, lines.field("level")?)?).map_err(|error| invalid(&error))?,
        };
        if level > LEVEL_MAX {
            return Err(ProofError::Newer(format!("feature level {level}")));
        }
        let node = NodeName::parse(lines.field("node")?).map_err(|error| invalid(&error))?;
        let number = text::decimal(WHAT, lines.field("number")?)?;
        let mut relays = Vec::new();
        while let Some(relay) = lines.optional_field("relay")? {
            if relays.len() == Self::RELAYS_MAX {
                return Err(invalid(&"it lists too many relays"));
            }
            relays.push(relay.to_owned());
        }
        let secret = lines.field("secret")?.to_owned();
        let members = Members::decode(&unbase64(WHAT, lines.field("members")?)?).map_err(|error| invalid(&error))?;
        let genesis = Block::decode(&unbase64(WHAT, lines.field("genesis")?)?);
        let genesis = genesis.map_err(|error| ProofError::undecodable(WHAT, error))?;
        let number = MemberNumber::try_from(number).map_err(|error| invalid(&error))?;
        if members.get(number).is_none_or(|member| member.name != node) {
            return Err(invalid(&"the new member is not in its member list"));
        }
        let join = Self { node, number, level, relays, secret, members, genesis };
        text::check_canonical(WHAT, text, &join.to_string())?;
        Ok(join)
    }
}

impl fmt::Display for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.level {
            ..=LEVEL_MIN => writeln!(f, "raftbank join v1")?,
            level => writeln!(f, "raftbank join v2\nlevel {level}")?,
        }
        writeln!(f, "node {}\nnumber {}", self.node, self.number)?;
        for relay in &self.relays {
            writeln!(f, "relay {relay}")?;
        }
        writeln!(f, "secret {}\nmembers {}", self.secret, base64(&self.members.encode()))?;
        writeln!(f, "genesis {}", base64(&self.genesis.encode()))
    }
}

impl fmt::Debug for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Join({}, number {})", self.node, self.number)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use raftbank_ledger::{Engine, Genesis, MemberKey};

    use super::*;

    #[test]
    fn join_file_round_trips_and_debug_hides_the_secret() {
        let name = |number: u8| NodeName::parse(&format!("n{number}")).unwrap();
        let members: std::collections::BTreeMap<_, _> = (1..4).map(|n| (name(n), MemberKey([n; 32]))).collect();
        let genesis = Genesis {
            time_zone: None,
            assets: std::collections::BTreeMap::new(),
            name: "test".into(),
            salt: "salt".into(),
            members: members.clone(),
            difficulty: 1,
            engine: Engine::Raft,
            level: 1,
            time_ms: 1,
            accounts: Vec::new(),
            transfers: Vec::new(),
        };
        let join = Join {
            node: name(2),
            number: 2,
            level: 1,
            relays: vec!["a:1".into(), "[::1]:2".into()],
            secret: "5ec7e7".into(),
            members: Members::founders(&members),
            genesis: genesis.block().unwrap(),
        };
        let text = join.to_string();
        assert_eq!(Join::parse(&text).unwrap(), join);
        assert!(!format!("{join:?}").contains("5ec7e7"));
        for at in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[at] ^= 1;
            if let Ok(read) = Join::parse(&String::from_utf8_lossy(&bytes)) {
                assert_ne!(read, join, "byte {at}");
            }
        }
        Join::parse(&text.replace("number 2", "number 3")).unwrap_err();

        let join = Join { level: 2, ..join };
        let finalized = join.to_string();
        assert_eq!(finalized, text.replace("join v1\n", "join v2\nlevel 2\n"));
        assert_eq!(Join::parse(&finalized).unwrap(), join);
        assert!(Join::parse(&finalized.replace("level 2", "level 99")).unwrap_err().is_newer());
        assert!(!Join::parse(&finalized.replace("level 2", "level 1")).unwrap_err().is_newer());
    }
}
