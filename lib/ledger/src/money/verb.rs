//! The table of verbs: every kind of request, with its byte, name, privilege and feature level.
//!
//! Decoders and permission checks match on [`Verb`] without a wildcard, so a new row does not compile until each of
//! them handles it. Released rows never change.

/// Set in the verb byte of a request that has metadata. To a program of level 1, such a request has an unknown verb.
pub(crate) const HAS_METADATA: u8 = 0x80;
/// The feature level that introduces metadata.
pub(crate) const METADATA_LEVEL: u32 = 2;
/// The feature level that introduces draws, adjustments, partial posts, forced steps, open steps and amount limits.
pub const WALLET_LEVEL: u32 = 3;
/// The feature level that introduces holds on several accounts.
pub const SOURCES_LEVEL: u32 = 6;

/// The privilege that a verb requires on a node's Unix socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Privilege {
    /// Anyone who can open the socket.
    User,
    /// As [`Privilege::Admin`], and also gateways, which check the role of their own caller. Never part of a batch.
    Gateway,
    /// Only root and the user that the node runs as. Never part of a batch.
    Admin,
}

macro_rules! verbs {
    ($($(#[$doc:meta])* $verb:ident = $byte:literal, $name:literal, $privilege:ident, level $level:literal;)*) => {
        /// A kind of request.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Verb {
            $($(#[$doc])* $verb = $byte,)*
        }

        impl Verb {
            /// Every verb, in the order of their bytes.
            pub const ALL: &[Self] = &[$(Self::$verb),*];

            /// The verb with this canonical byte.
            pub fn from_byte(byte: u8) -> Option<Self> {
                match byte {
                    $($byte => Some(Self::$verb),)*
                    _ => None,
                }
            }

            /// Its name in JSON and in `bankctl`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$verb => $name,)*
                }
            }

            /// The privilege that it requires.
            pub fn privilege(self) -> Privilege {
                match self {
                    $(Self::$verb => Privilege::$privilege,)*
                }
            }

            /// The lowest feature level at which a chain may contain it.
            pub fn level(self) -> u32 {
                match self {
                    $(Self::$verb => $level,)*
                }
            }
        }
    };
}

verbs! {
    /// Opens an account.
    Open = 1, "open", User, level 1;
    /// Moves money between two accounts.
    Transfer = 2, "transfer", User, level 1;
    /// Deposits money.
    Credit = 3, "credit", User, level 1;
    /// Withdraws money.
    Debit = 4, "debit", User, level 1;
    /// Sets a key of the key-value store.
    Put = 5, "put", User, level 1;
    /// Executes several transfers atomically.
    Linked = 6, "linked", User, level 1;
    /// Places a hold.
    Pending = 7, "pending", User, level 1;
    /// Captures a hold.
    Post = 8, "post", User, level 1;
    /// Releases a hold.
    Void = 9, "void", User, level 1;
    /// Changes the membership.
    Member = 10, "member", Admin, level 1;
    /// Changes an overdraft limit.
    Overdraft = 11, "overdraft", User, level 1;
    /// Closes an account.
    Close = 12, "close", User, level 1;
    /// Adds an asset.
    Asset = 13, "asset", Admin, level 1;
    /// Refunds a payment.
    Reverse = 14, "reverse", User, level 1;
    /// Executes several steps atomically.
    Transaction = 15, "transaction", User, level 2;
    /// Stops money from leaving an account.
    Freeze = 16, "freeze", User, level 2;
    /// Lifts a freeze.
    Unfreeze = 17, "unfreeze", User, level 2;
    /// Closes the accounting period through a past day.
    ClosePeriod = 18, "close_period", User, level 2;
    /// Reopens the accounting period from a past day.
    ReopenPeriod = 19, "reopen_period", Gateway, level 2;
    /// Records the sums of the balances under a prefix.
    Attest = 20, "attest", User, level 3;
    /// Changes an account's metadata.
    Annotate = 21, "annotate", User, level 3;
}

impl Verb {
    /// Its canonical byte.
    pub fn byte(self) -> u8 {
        self as u8
    }

    /// The verb with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|verb| verb.name() == name)
    }

    /// The verb of an encoded request, without decoding the rest.
    pub fn of(request: &[u8]) -> Option<Self> {
        Self::from_byte(*request.first()? & !HAS_METADATA)
    }

    /// The feature level that an encoded request needs, as far as its first byte tells.
    pub fn level_of(request: &[u8]) -> Option<u32> {
        let level = Self::of(request)?.level();
        Some(if request[0] & HAS_METADATA == 0 { level } else { level.max(METADATA_LEVEL) })
    }
}
