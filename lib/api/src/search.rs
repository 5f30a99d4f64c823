//! Searching the chain.

use serde::{Deserialize, Serialize};

use crate::When;

/// The most requests in one page of a search.
pub const SEARCH_ROWS_MAX: u32 = 1_000;

/// As the key of a pair in a search, with an account's name as the value: the requests that opened that account with
/// metadata. No real key contains a colon.
pub const ACCOUNT_METADATA_KEY: &str = ":account";

/// Search criteria. Every one that is set must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchQuery {
    /// Words, each of which is part of an id, account name, memo or metadata value, in any letter case; or an amount,
    /// an asset, or `key:value`.
    pub text: String,
    /// An account that the request names. Served by an index.
    pub account: Option<String>,
    /// An amount that it moves or holds, as in `12.50`.
    pub amount: Option<String>,
    /// Its author.
    pub author: Option<String>,
    /// Pairs that its metadata has. With an empty key, a value under any key and in any letter case. The first pair is
    /// served by an index.
    pub metadata: Vec<(String, String)>,
    /// The start of the span.
    pub from: Option<When>,
    /// Its end.
    pub to: Option<When>,
    /// Cursor: [`SearchEnd::next`] of the previous page.
    pub before: Option<(u64, u32)>,
    /// The most requests to return, up to [`SEARCH_ROWS_MAX`].
    pub limit: u32,
}

/// The criteria of a search and of a list of payments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineSearch {
    /// Those of a general search.
    pub query: SearchQuery,
    /// Those of a list of payments.
    pub filter: LineFilter,
}

impl From<SearchQuery> for LineSearch {
    fn from(query: SearchQuery) -> Self {
        Self { query, filter: LineFilter::default() }
    }
}

/// Narrows a search by what a request does. Every criterion that is set must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineFilter {
    /// The numbers of kinds of step, one of which it has.
    pub kinds: Vec<u8>,
    /// The code of an asset that it moves or holds.
    pub asset: Option<String>,
    /// The least that its lines in one asset come to, as in `12.50`. A request that placed a hold passes both bounds,
    /// because the hold's amount may have changed since.
    pub amount_min: Option<String>,
    /// The most.
    pub amount_max: Option<String>,
    /// Whether it was refused.
    pub is_refused: Option<bool>,
    /// Only requests with a forced step.
    pub only_forced: bool,
}

/// How far a search has looked. It stops after a bounded amount of work, so a page can be empty and not be the last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchEnd {
    /// Height and index of the oldest request examined, unless the search is complete.
    pub next: Option<(u64, u32)>,
    /// The time of that request's block in Unix milliseconds; 0 if the search is complete.
    pub time_ms: u64,
    /// How many requests were examined.
    pub examined: u64,
}

/// A hold that the lines of a search result depend on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelatedHoldRow {
    /// Height of the result's block.
    pub height: u64,
    /// The result's index in that block.
    pub index: u32,
    /// The hold's id.
    pub id: String,
    /// The hold as it was placed, canonically encoded. For a committed single verb, its amount is what was held when it
    /// ended.
    #[serde(with = "serde_bytes")]
    pub pending: Vec<u8>,
    /// Its memo.
    pub memo: String,
    /// The metadata of the request that placed it.
    pub metadata: Vec<(String, String)>,
    /// If the result refunds the hold, and that had a single capture: the metadata of the capture.
    pub capture_metadata: Vec<(String, String)>,
}
