//! Generating and hashing secrets.
//!
//! An older gateway ignores the keys that it does not know, and drops them when it rewrites the file. So it must not
//! recognise a secret whose entry has such a key. Each generation of keys has its own hash, with a leading byte that no
//! UTF-8 text contains.

use std::io;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use raftbank_client::ledger::Hash;
use raftbank_service::Failure;
use rand::TryRng;
use rand::rngs::SysRng;

use super::Token;
use super::entry::is_extended;

/// Begins each secret, so that people and secret scanners know what it is.
pub const PREFIX: &str = "raftbank_";
const RANDOM_BYTES: usize = 32;

/// How a secret is hashed.
#[derive(Clone, Copy, Debug)]
pub enum Scheme {
    /// Known to every version.
    Plain,
    /// For a token that expires. Known since 0.3.0.
    Expiring,
    /// For a token with a `[token.rights]` table. Known since 0.4.0.
    Extended,
    /// For a token with payees. Known since 0.5.0.
    Payees,
}

impl Scheme {
    pub const ALL: [Self; 4] = [Self::Plain, Self::Expiring, Self::Extended, Self::Payees];

    pub fn hash(self, secret: &str) -> Hash {
        let salt: &[u8] = match self {
            Self::Plain => b"",
            Self::Expiring => b"\xff",
            Self::Extended => b"\xfe",
            Self::Payees => b"\xfd",
        };
        Hash::of(&[salt, secret.as_bytes()])
    }

    /// Whether the token still has the keys that call for this scheme. Losing them must end it, not widen it.
    pub fn suits(self, token: &Token) -> bool {
        match self {
            Self::Plain => true,
            Self::Expiring => token.expires.is_some(),
            Self::Extended => is_extended(&token.rights),
            Self::Payees => !token.rights.payees.is_empty(),
        }
    }
}

/// A random secret.
pub fn generate() -> Result<String, Failure> {
    let mut random = [0; RANDOM_BYTES];
    SysRng
        .try_fill_bytes(&mut random)
        .map_err(|error| Failure::io("cannot generate a secret")(io::Error::other(error)))?;
    Ok(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(random)))
}

/// Gives the token this secret.
pub fn assign(token: &mut Token, secret: &str) {
    let newest = Scheme::ALL.into_iter().rfind(|scheme| scheme.suits(token)).unwrap_or(Scheme::Plain);
    token.sha256 = newest.hash(secret);
}
