//! The turnover report.

use serde::{Deserialize, Serialize};

use crate::AssetRow;

/// The most rows of a page: under 3 MB with the longest names and sums.
pub const TURNOVER_ROWS_MAX: u32 = 16_384;

/// What the rows of a turnover stand for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnoverGroup {
    /// Each account, with its opening and closing balance.
    #[default]
    Account,
    /// Each value date.
    Day,
    /// Each month of value dates.
    Month,
    /// Each account that paid or was paid.
    Counterpart,
}

impl TurnoverGroup {
    /// All of them.
    pub const ALL: &[Self] = &[Self::Account, Self::Day, Self::Month, Self::Counterpart];

    /// Its name in flags, parameters and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Account => "account",
            Self::Day => "day",
            Self::Month => "month",
            Self::Counterpart => "counterpart",
        }
    }
}

impl std::str::FromStr for TurnoverGroup {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.iter().find(|group| group.name() == name);
        found.copied().ok_or("group must be account, day, month or counterpart")
    }
}

/// One page of the money that went into and out of some accounts, by value date.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnoverQuery {
    /// The start of the accounts' names.
    pub prefix: String,
    /// Only the accounts that also match one of these, as in [`AccountQuery::patterns`](crate::AccountQuery::patterns).
    pub patterns: Vec<String>,
    /// The accounts whose movements are left out, on both sides.
    pub excluded: Vec<String>,
    /// The first day, as `YYYYMMDD`; `None` for the start of the ledger.
    pub from: Option<u32>,
    /// The last day.
    pub to: u32,
    /// What the rows stand for.
    pub group: TurnoverGroup,
    /// The last block that counts; `None` for the node's head. Later pages have the height of the first.
    pub height: Option<u64>,
    /// Cursor: the key and the asset code of the previous page's last row.
    pub after: Option<(String, String)>,
    /// The most rows, from 1 to [`TURNOVER_ROWS_MAX`].
    pub limit: u32,
}

/// The sums of one group in one asset, in minor units.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnoverSums {
    /// An account's name, a day such as `2026-11-30`, or a month such as `2026-11`.
    pub key: String,
    /// The asset.
    pub asset: AssetRow,
    /// The balance before the first day. Only the row of an account has one.
    pub opening: Option<i128>,
    /// Money in.
    pub money_in: i128,
    /// Money out, as a positive number.
    pub money_out: i128,
}

/// The response to a [`TurnoverQuery`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnoverReply {
    /// The last block that counts.
    pub height: u64,
    /// Sorted by key and asset code. A row whose figures are all zero is left out.
    pub rows: Vec<TurnoverSums>,
    /// Whether more follow.
    pub has_more: bool,
}
