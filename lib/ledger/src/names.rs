//! Names of accounts, requests, authors and nodes. Each is validated on construction, and cloning does not allocate.

use std::fmt;

use arrayvec::ArrayString;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::money::asset::Asset;

/// The reason why a name is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The name is empty.
    #[error("{what} must not be empty")]
    Empty {
        /// The kind of name.
        what: &'static str,
    },
    /// Too many characters.
    #[error("{what} has {length} characters; at most {max} are allowed")]
    TooLong {
        /// The kind of name.
        what: &'static str,
        /// Its length.
        length: usize,
        /// The maximum length.
        max: usize,
    },
    /// A character outside the alphabet.
    #[error("{what} must not contain {found:?}; use letters, digits and {others}")]
    Character {
        /// The kind of name.
        what: &'static str,
        /// The first character that is not allowed.
        found: char,
        /// The allowed characters besides letters and digits.
        others: &'static str,
    },
}

macro_rules! name {
    ($(#[$doc:meta])* $type:ident($text:ty, $make:expr), $what:literal, $max:literal, $others:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $type($text);

        impl $type {
            /// The maximum length in bytes.
            pub const BYTES_MAX: usize = $max;

            /// Checks a name.
            ///
            /// # Errors
            /// Empty, too long, or a character outside the alphabet.
            #[inline(always)]
            pub fn parse(text: &str) -> Result<Self, NameError> {
                const ALLOWED: [bool; 256] = alphabet($others);
                // Every node parses three or four names of each transfer twice, so the good case takes no branch per
                // byte.
                let is_allowed = text.bytes().fold(true, |all, byte| all & ALLOWED[usize::from(byte)]);
                if is_allowed && (1..=$max).contains(&text.len()) {
                    return Ok(Self($make(text)));
                }
                Err(name_error($what, text, $max, $others))
            }

            /// The name as text.
            #[inline]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl AsRef<[u8]> for $type {
            #[inline]
            fn as_ref(&self) -> &[u8] {
                self.as_str().as_bytes()
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl TryFrom<String> for $type {
            type Error = NameError;

            fn try_from(text: String) -> Result<Self, NameError> {
                Self::parse(&text)
            }
        }

        impl From<$type> for String {
            fn from(name: $type) -> Self {
                name.as_str().to_owned()
            }
        }
    };
}

name!(
    /// An account's name: 1–64 of `a-z A-Z 0-9 . _ : -`.
    Account(SmolStr, short_string), "an account name", 64, "._:-"
);
name!(
    /// A request's idempotency key: 1–64 of `a-z A-Z 0-9 . _ : -`. It is unique across all verbs and never expires.
    RequestId(ArrayString<64>, inline_string), "a request id", 64, "._:-"
);
name!(
    /// The sender of a request: 1–64 of `a-z A-Z 0-9 . _ : -`. A local user, a member, or a gateway's caller.
    Author(SmolStr, short_string), "an author name", 64, "._:-"
);
name!(
    /// A member's name: 1–32 of `a-z A-Z 0-9 . _ -`.
    NodeName(SmolStr, short_string), "a node id", 32, "._-"
);

impl RequestId {
    /// A lower bound for ranges of ids. It is not a valid id.
    pub const BEFORE_ALL: Self = Self(ArrayString::new_const());
}

impl Author {
    /// The prefix for a user who is known only by uid.
    pub const NUMBER: &'static str = "uid:";

    /// False for a bare uid, because one person can have many of those.
    pub fn is_known(&self) -> bool {
        !self.as_str().starts_with(Self::NUMBER)
    }
}

impl Account {
    /// The built-in counterparty of deposits and withdrawals. It has no overdraft limit. Each asset has its own:
    /// `world:EUR`.
    pub const WORLD: &'static str = "world";

    /// Returns an asset's `world` account.
    pub fn world(asset: Asset) -> Self {
        if asset.is_none() {
            return Self(SmolStr::new_static(Self::WORLD));
        }
        Self(smol_str::format_smolstr!("{}:{asset}", Self::WORLD))
    }

    /// True for `world` and all names that start with `world:`. None of these can be opened.
    #[inline]
    pub fn is_world(&self) -> bool {
        self.world_code().is_some()
    }

    /// The asset code of a `world` account; empty for whole units.
    #[inline]
    pub(crate) fn world_code(&self) -> Option<&str> {
        match self.as_str().strip_prefix(Self::WORLD)? {
            "" => Some(""),
            rest => rest.strip_prefix(':'),
        }
    }
}

/// Stores text whose length was already checked.
#[inline(always)]
fn inline_string(text: &str) -> ArrayString<64> {
    ArrayString::from(text).expect("at most 64 bytes")
}

/// [`SmolStr::new`], without the call and the copies for a name that fits inline.
#[inline(always)]
fn short_string(text: &str) -> SmolStr {
    if text.len() < size_of::<SmolStr>() { SmolStr::new_inline(text) } else { SmolStr::new(text) }
}

/// The bytes that a name may contain: letters, digits and `others`.
const fn alphabet(others: &str) -> [bool; 256] {
    let mut allowed = [false; 256];
    let mut at = 0;
    while at < 128 {
        allowed[at] = (at as u8).is_ascii_alphanumeric();
        at += 1;
    }
    at = 0;
    while at < others.len() {
        allowed[others.as_bytes()[at] as usize] = true;
        at += 1;
    }
    allowed
}

/// Diagnoses an invalid name.
#[cold]
fn name_error(what: &'static str, text: &str, max: usize, others: &'static str) -> NameError {
    match text.chars().find(|c| !c.is_ascii_alphanumeric() && !others.contains(*c)) {
        Some(found) => NameError::Character { what, found, others },
        None if text.is_empty() => NameError::Empty { what },
        // The text is ASCII here, so bytes are characters.
        None => NameError::TooLong { what, length: text.len(), max },
    }
}
