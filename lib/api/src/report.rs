//! Reports: statements, histories, payment lists and journals, as pages of finished rows.
//!
//! A node keeps nothing between two pages. Each reply names the height that it was read at and the part to request next.
//! Committed blocks never change, so all pages that are requested at that height describe one state, on any node.

use serde::{Deserialize, Serialize};

use crate::{MovementRow, Payment, Posting, When};

/// Maximum number of rows in a page of a report.
pub const PAGE_ROWS_MAX: u32 = 4_096;

/// A request for one page of a report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportQuery {
    /// Start of the span; `None` for the start of the chain.
    pub from: Option<When>,
    /// End of the span; `None` for the last block.
    pub to: Option<When>,
    /// The last block that counts; `None` for the node's head. A node that lacks it fails with `lagging`.
    pub height: Option<u64>,
    /// The page.
    pub part: ReportPart,
}

/// A page of a report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportPart {
    /// The figures of an account's statement, continued by `Postings`.
    Statement {
        /// The account's name.
        account: String,
        /// The postings that count as rows.
        filter: PostingFilter,
        /// The first row.
        start: StatementStart,
        /// Also return the points of a balance chart.
        with_chart: bool,
    },
    /// An account's postings: by value date in a span of days, otherwise in chain order.
    Postings(PostingsPage),
    /// Payments by value date.
    Payments(PaymentsPage),
    /// The requests that match the metadata of a payment search but moved no money, in chain order.
    OtherRequests(PaymentsPage),
    /// The accounts that have a payment in the span or a balance before it, in name order.
    Accounts {
        /// Only names that sort after this one.
        after: Option<String>,
    },
}

/// Selects an account's postings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PostingFilter {
    /// Every posting, including holds, controls and refused requests.
    All,
    /// The postings that changed the balance.
    Movements,
}

/// The first row of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StatementStart {
    /// The row at this cursor, or the next one. The default cursor precedes all rows.
    At(RowCursor),
    /// The first of the `rows` rows that end with row number `until`, counted from 1, or with the last row.
    Window {
        /// The number of the last row.
        until: Option<u64>,
        /// The size of the window.
        rows: u64,
    },
    /// Like a `Window` over the last rows. In a span of heights or times it reads only those, and returns no turnover.
    Newest {
        /// The size of the window.
        rows: u64,
    },
    /// The first row after the request with this height and index, or the first of all, in a span of heights or times.
    /// Returns no turnover and counts no rows.
    After(Option<(u64, u32)>),
}

/// A row's place in the order of its report. Any value is valid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowCursor {
    /// The value date as `YYYYMMDD`; 0 in chain order.
    pub day: u32,
    /// The request's position: its block's height, then 16 bits for its index in the block.
    pub position: u64,
    /// The number of that request's rows that precede the cursor.
    pub skip: u32,
}

/// A page of an account's postings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostingsPage {
    /// The account's name.
    pub account: String,
    /// The postings that count as rows.
    pub filter: PostingFilter,
    /// Only rows that have metadata.
    pub with_metadata: bool,
    /// The first row.
    pub cursor: RowCursor,
    /// The running balance before the cursor's request.
    pub balance: i128,
    /// Maximum number of rows, up to [`PAGE_ROWS_MAX`].
    pub limit: u32,
}

/// A page of a payment search. Every criterion that is set must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentsPage {
    /// Part of the memo, the id or the hold's id, in lower case.
    pub text: String,
    /// The payer or the payee.
    pub account: Option<String>,
    /// The author of the payment, or of its four-eyes hold.
    pub author: Option<String>,
    /// The amount, as in `12.5`.
    pub amount: Option<String>,
    /// Pairs that the payment has or inherits.
    pub metadata: Vec<(String, String)>,
    /// Only rows that have metadata.
    pub with_metadata: bool,
    /// Return every leg of the requests that name `account`, also those between other accounts.
    pub with_all_legs: bool,
    /// The first request to examine.
    pub cursor: RowCursor,
    /// The page ends with the request that reaches this number of rows, up to [`PAGE_ROWS_MAX`].
    pub limit: u32,
}

/// One page of a report. A page does a bounded amount of work, so it can be empty without being the last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportReply {
    /// The last block that counts.
    pub height: u64,
    /// The contents.
    pub rows: ReportRows,
    /// The next page; `None` if the report is complete.
    pub next: Option<ReportPart>,
}

/// The contents of a page, for the [`ReportPart`] of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportRows {
    /// The figures of a statement.
    Statement(StatementFigures),
    /// Postings.
    Postings {
        /// The rows.
        rows: Vec<Posting>,
        /// The running balance where the page ends. After the last page it must equal the closing balance.
        balance: i128,
    },
    /// Payments.
    Payments {
        /// The rows.
        rows: Vec<Payment>,
        /// Approximate progress: the span's blocks up to the last one that this page read, and all of them.
        blocks: (u64, u64),
    },
    /// Requests that moved no money.
    OtherRequests(Vec<MovementRow>),
    /// Accounts.
    Accounts(Vec<SpanAccountRow>),
}

/// The figures of a statement. Amounts are in minor units.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementFigures {
    /// The account's asset; `None` if the account does not exist, or is a `world` that was never used.
    pub asset: Option<AssetRow>,
    /// First height; 0 for a span of days.
    pub from: u64,
    /// Last height.
    pub to: u64,
    /// The balance before the span.
    pub opening: i128,
    /// The balance after the span.
    pub closing: i128,
    /// The net change with value dates after a span of days.
    pub later: i128,
    /// The sums over the whole span.
    pub turnover: Turnover,
    /// The number of rows before the first one.
    pub left_out: u64,
    /// The number of rows from the first one on.
    pub rows: u64,
    /// The balance chart, if it was requested.
    pub chart: Vec<ChartRow>,
}

/// Sums over an account's postings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turnover {
    /// The number of postings.
    pub lines: u64,
    /// The number of postings that changed the balance.
    pub movements: u64,
    /// Total money in, in minor units.
    pub money_in: i128,
    /// Total money out, in minor units. Never negative.
    pub money_out: i128,
}

/// Consecutive movements of one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChartRow {
    /// The day as `YYYYMMDD`.
    pub day: u32,
    /// The number of movements.
    pub movements: u64,
    /// The lowest balance after any of their requests.
    pub low: i128,
    /// The highest one.
    pub high: i128,
    /// The balance after the last.
    pub balance: i128,
}

/// An asset's code and its number of decimals. The code is empty in a ledger without assets.
pub type AssetRow = (String, u8);

/// An account that a journal declares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpanAccountRow {
    /// Its name.
    pub account: String,
    /// Its asset.
    pub asset: AssetRow,
    /// Its balance before the span, in minor units.
    pub opening: i128,
    /// The earliest value date of its payments in the span, as `YYYYMMDD`.
    pub first_payment: Option<u32>,
}
