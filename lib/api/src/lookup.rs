//! Short reads from the index: single entries, the details of a request, and a page of history.

use serde::{Deserialize, Serialize};

use crate::{AssetRow, HeldRow, Posting};

/// One entry, without the rest of its block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryRow {
    /// The canonically encoded header of its block.
    #[serde(with = "serde_bytes")]
    pub header: Vec<u8>,
    /// Zero-based index in the block.
    pub index: u32,
    /// The canonically encoded request and its outcome.
    #[serde(with = "serde_bytes")]
    pub entry: Vec<u8>,
}

/// The entries with some ids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntriesReply {
    /// Height of the last block that was searched.
    pub height: u64,
    /// The number of leading ids that were looked up. The others did not fit.
    pub done: u32,
    /// The entries that were found, each once.
    pub rows: Vec<EntryRow>,
}

/// A request with its holds and refund totals, all from one state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetailsReply {
    /// Height of that state.
    pub height: u64,
    /// The request.
    pub entry: EntryRow,
    /// The holds that it captured, and the one that `hold` describes.
    pub holds: Vec<HeldRow>,
    /// The canonically encoded refund totals of the request and of those holds, by id.
    pub totals: Vec<(String, Vec<u8>)>,
    /// The hold that the id names, or that a single post or void names.
    pub hold: Option<HoldDetails>,
}

/// What the state of a hold does not record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldDetails {
    /// Its memo.
    pub memo: String,
    /// Height and time of the block in which it was voided, or captured for the last time.
    pub ended: Option<(u64, u64)>,
    /// Whether a transaction has adjusted it or captured a part of it.
    pub has_steps: bool,
}

/// A page of an account's history, in whole requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryQuery {
    /// The account's name.
    pub account: String,
    /// Whether the newest posting comes first.
    pub is_reverse: bool,
    /// Cursor: `next` of the previous page.
    pub after: Option<(u64, u32)>,
    /// The page ends with the request that reaches this many rows, or earlier if it is large.
    pub limit: u32,
}

/// The response to a [`HistoryQuery`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryPageReply {
    /// The account's asset.
    pub asset: AssetRow,
    /// The postings, in the requested order.
    pub rows: Vec<Posting>,
    /// Height and index of the last row, if more follow.
    pub next: Option<(u64, u32)>,
}

/// A request with all that has become of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentQuery {
    /// The id of the request, or of a hold that it placed.
    pub id: String,
    /// What to send before the details.
    pub scope: PaymentScope,
    /// Leaves out the related requests that concern none of these accounts, which are given as in
    /// [`AccountQuery::patterns`](crate::AccountQuery::patterns).
    pub patterns: Vec<String>,
}

/// How much of a payment's life a [`PaymentQuery`] reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaymentScope {
    /// Only the request, its holds and its refund totals, in a single response.
    #[default]
    Details,
    /// Also the list of its refunds, and the newest adjustments and partial captures of its hold.
    Lists,
    /// Also the request itself and those around it, with their holds.
    Related,
}

/// The end of the response to a [`PaymentQuery`]. All of the response is from the state at the height of `details`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentReply {
    /// With the related requests, it also has every hold that the request names, and the refund totals of their captures.
    pub details: DetailsReply,
    /// The holds whose newest changes, older captures and end are among the related requests, each with whether older
    /// changes were left out.
    pub followed_holds: Vec<(String, bool)>,
    /// The number of other related requests that were left out.
    pub left_out: u64,
    /// Whether the request's block has a movement tree. Only set with the related requests.
    pub has_movement_tree: bool,
}

impl PaymentReply {
    /// Creates one without related requests.
    pub fn new(details: DetailsReply) -> Self {
        Self { details, followed_holds: Vec::new(), left_out: 0, has_movement_tree: false }
    }
}
