//! A member's public key.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::hash::Hash;

/// A member's Ed25519 public key, written as 64 hexadecimal digits.
///
/// The ledger treats it as opaque; the code that admits a member validates it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct MemberKey(pub [u8; 32]);

/// The error for text that is not a public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a member key must be 64 lowercase hexadecimal digits; print it with `raftbankd --key`")]
pub struct MemberKeyError;

impl FromStr for MemberKey {
    type Err = MemberKeyError;

    fn from_str(text: &str) -> Result<Self, MemberKeyError> {
        let Hash(bytes) = text.parse().map_err(|_| MemberKeyError)?;
        // Accept only the canonical spelling.
        let key = Self(bytes);
        if key.to_string() == text { Ok(key) } else { Err(MemberKeyError) }
    }
}

impl fmt::Display for MemberKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Hash(self.0).fmt(f)
    }
}

impl fmt::Debug for MemberKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MemberKey({self})")
    }
}

impl TryFrom<String> for MemberKey {
    type Error = MemberKeyError;

    fn try_from(text: String) -> Result<Self, MemberKeyError> {
        text.parse()
    }
}

impl From<MemberKey> for String {
    fn from(key: MemberKey) -> Self {
        key.to_string()
    }
}
