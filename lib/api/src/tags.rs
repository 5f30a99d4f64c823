//! Tags: facts about a request that the index keeps as bitmaps, so that a search can skip all others.

use std::ops::{BitOr, BitOrAssign};

use serde::{Deserialize, Serialize};

use crate::LineSearch;

/// The most clauses in one search.
pub const TAG_CLAUSES_MAX: usize = 64;

/// A set of tags. Later blocks can add tags to a request, but never remove one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tags(u64);

impl Tags {
    /// The empty set.
    pub const NONE: Self = Self(0);
    /// The ledger refused it.
    pub const REFUSED: Self = Self(1 << 32);
    /// It has a forced step.
    pub const FORCED: Self = Self(1 << 33);
    /// It is not about money, or it committed without moving any or placing a hold.
    pub const NO_PAYMENT: Self = Self(1 << 34);
    /// Its value date is after its block's day.
    pub const DATED_AHEAD: Self = Self(1 << 35);
    /// It has several steps or lines, of which a reader may see only some.
    pub const COMPOUND: Self = Self(1 << 36);
    /// Its [main kind](Self::main) or the extent of its refunds depends on more than the index follows. Of these, only
    /// the absence of [`Self::REFUNDED`] is then certain.
    pub const AMBIGUOUS: Self = Self(1 << 37);
    /// It placed a four-eyes hold.
    pub const FOUR_EYES: Self = Self(1 << 38);
    /// A hold that it placed has a capture.
    pub const HOLD_CAPTURED: Self = Self(1 << 39);
    /// A hold that it placed was voided without a capture.
    pub const HOLD_VOIDED: Self = Self(1 << 40);
    /// A hold that it placed expired without a capture.
    pub const HOLD_EXPIRED: Self = Self(1 << 41);
    /// It placed holds, and all of them have ended.
    pub const HOLDS_ENDED: Self = Self(1 << 42);
    /// Some of it was refunded.
    pub const REFUNDED: Self = Self(1 << 43);
    /// Its payers got everything back.
    pub const REFUNDED_IN_FULL: Self = Self(1 << 44);

    /// It has a step of the kind with this number. A partial capture counts as a capture.
    pub const fn step(kind: u8) -> Self {
        Self(1 << (kind % 16))
    }

    /// Its largest line is of the kind with this number, likewise.
    pub const fn main(kind: u8) -> Self {
        Self(Self::step(kind).0 << 16)
    }

    /// One bit for each tag.
    pub const fn bits(self) -> u64 {
        self.0
    }

    /// These tags if the condition holds, and otherwise none.
    #[must_use]
    pub const fn when(self, condition: bool) -> Self {
        if condition { self } else { Self::NONE }
    }

    /// The clause that requires these tags and forbids the others.
    pub const fn without(self, forbidden: Self) -> TagClause {
        TagClause { required: self, forbidden }
    }
}

impl BitOr for Tags {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitOrAssign for Tags {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

/// A condition on the tags of a request. The default admits all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TagClause {
    /// It has all of these.
    pub required: Tags,
    /// It has none of these.
    pub forbidden: Tags,
}

impl TagClause {
    /// The clause that admits whatever has all of these tags.
    pub const fn requiring(tags: Tags) -> Self {
        tags.without(Tags::NONE)
    }

    /// The clause that admits whatever has none of these tags.
    pub const fn forbidding(tags: Tags) -> Self {
        Tags::NONE.without(tags)
    }

    /// Both conditions.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        (self.required | other.required).without(self.forbidden | other.forbidden)
    }

    /// Whether a request with these tags meets it.
    pub fn admits(self, tags: Tags) -> bool {
        tags | self.required == tags && tags.0 & self.forbidden.0 == 0
    }
}

/// A search, and which requests the node may skip. It need not skip them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaggedSearch {
    /// What must match.
    pub search: LineSearch,
    /// Requests that meet none of these may be skipped. At most [`TAG_CLAUSES_MAX`].
    pub clauses: Vec<TagClause>,
    /// So may those that name none of these accounts: each a name, or a prefix followed by `*`. Empty means all.
    pub patterns: Vec<String>,
}

impl From<LineSearch> for TaggedSearch {
    fn from(search: LineSearch) -> Self {
        Self { search, clauses: vec![TagClause::default()], patterns: Vec::new() }
    }
}
