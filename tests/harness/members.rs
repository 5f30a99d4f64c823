//! Deterministic member names and keys for tests: n1, n2, …

use std::collections::BTreeMap;

use raftbank_ledger::{Hash, MemberKey, NodeName};
use raftbank_proofs::{KeyKind, SignerKey};

/// A member's name by its number.
pub fn name(number: u64) -> NodeName {
    NodeName::parse(&format!("n{number}")).expect("a valid name")
}

/// The key with this number, which is the initial key of the member with that number.
pub fn signer(number: u64) -> SignerKey {
    let Hash(seed) = Hash::of(&[b"key", &number.to_be_bytes()]);
    SignerKey::new("raftbank", KeyKind::Node, &seed).expect("a name")
}

/// Its public half.
pub fn public(number: u64) -> MemberKey {
    MemberKey(signer(number).verifier().public())
}

/// The initial members of a cluster of `count` nodes.
pub fn founders(count: usize) -> BTreeMap<NodeName, MemberKey> {
    (1..=count as u64).map(|number| (name(number), public(number))).collect()
}

/// The same as the `[members]` table of a genesis file.
pub fn table(count: usize) -> String {
    let lines = founders(count).iter().map(|(name, key)| format!("{name} = \"{key}\"\n")).collect::<String>();
    format!("[members]\n{lines}")
}
