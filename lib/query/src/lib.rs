//! Everything that reads the past: blocks, proofs, history, statements, search and past balances.
//!
//! A node serves a request with [`answer`], which reads from a [`Source`] and replies through a [`Sink`]. Reports come
//! as pages of finished [`Posting`](raftbank_api::Posting)s and [`Payment`](raftbank_api::Payment)s.
//! Nothing here touches a socket or a disk.
#![forbid(unsafe_code)]

mod account_metadata;
mod backdated;
mod balances;
mod blocks;
mod candidates;
pub mod completion;
mod dated;
mod day;
mod decimal;
mod directory;
mod error;
mod facts;
mod headline;
mod height_check;
mod holds;
mod lifecycle;
mod line_filter;
pub mod listing;
mod lookup;
mod matching;
mod payment;
mod position;
mod posting;
mod prefix;
mod proofs;
mod refund;
mod refusals;
mod related;
mod report;
mod row;
mod rows;
mod search;
mod sink;
mod source;
mod span;
pub mod summary;
mod turnover;
pub mod warnings;
pub mod wire;
mod words;

use raftbank_api::{FailKind, IndexQuery, NodeReply};
pub use raftbank_api::{TagClause, Tags};
use raftbank_ledger::{Account, RequestId};

pub use self::account_metadata::{ACCOUNT_PAIRS_MAX, annotated, opened_accounts};
pub use self::balances::{account_at, accounts_at, page_at, totals_at};
pub use self::day::listed_day;
pub use self::decimal::{Decimal, balance_range};
pub use self::directory::{Directory, NameOrder};
pub use self::error::Error;
pub use self::facts::{Facts, Freshness, Gathering, RecordedEntry, STALE_FACTS};
pub use self::headline::{PaidPart, are_funders_repaid, headline_amounts, main_line, principal_lines};
pub use self::height_check::{check_height, mistaken_height};
pub use self::holds::expired;
pub use self::lifecycle::{HOLD_CHANGES_MAX, RefundablePart, refund_balances, refundable_parts, refunded_amount};
pub use self::lookup::{DetailIds, unknown_request};
pub use self::matching::{Matcher, indexed_pairs, line_has_metadata, matches_search};
pub use self::payment::{Search, payments_of};
pub use self::position::Position;
pub use self::posting::{Report, add_up, lineless_steps, post};
pub use self::prefix::ReportPrefix;
pub use self::proofs::{balance_proof, state_at};
pub use self::refusals::{explain, recorded_cause};
pub use self::related::{HOLD_METADATA_KEY, related_holds};
pub use self::report::history_page;
pub use self::row::Moved;
pub use self::sink::Sink;
pub use self::source::{EachAccount, Mention, Mentions, Seek, Source};
pub use self::turnover::turnover;

/// Serves a query, and returns its final reply. Lists of all accounts come from [`accounts_at`].
///
/// # Errors
/// See [`Error`].
pub fn answer(query: &IndexQuery, source: &impl Source, sink: &impl Sink) -> Result<NodeReply, Error> {
    let head = source.head();
    match query {
        IndexQuery::Entries(ids) => lookup::entries(source, ids),
        IndexQuery::Payment(query) => lifecycle::answer(source, query, sink),
        IndexQuery::Report(query) => report::page(source, query, sink),
        IndexQuery::Search(search) => search::search(source, search, sink),
        IndexQuery::Block { height, with_entries: true } => blocks::block(source, *height, head),
        IndexQuery::Block { height, with_entries: false } => blocks::prefix(source, *height, head),
        IndexQuery::Blocks { from, to } => blocks::stream(source, *from, *to, head, sink),
        IndexQuery::Inclusion { height, size } => proofs::inclusion(source, *height, *size, head),
        IndexQuery::Consistency { old, new } => proofs::consistency(source, *old, *new, head),
        IndexQuery::Voters => proofs::voters(source, sink),
        IndexQuery::BalanceProof { account, height } => {
            Account::parse(account)?;
            balance_proof(account, &state_at(source, height.unwrap_or(head), head, sink)?)
        }
    }
}

fn parse_id(text: &str) -> Result<RequestId, Error> {
    RequestId::parse(text).map_err(|error| Error::failed(FailKind::Usage, "bad_id", error.to_string()))
}
