//! The Rust client for raftbank. It connects to nodes and relays over their Unix sockets.
//!
//! A [`NodeClient`] takes one or more node sockets and connects lazily to the first that responds. If the connection is
//! lost or the node has no leader, it retries, failing over to the next node if there is one. Retries reuse the request
//! id as an idempotency key, so each write executes at most once. Clones share one connection, which can carry many
//! requests concurrently.
//!
//! Every write has one of four results:
//!
//! | result | meaning |
//! | --- | --- |
//! | `Ok`, [`WriteOutcome::Committed`](api::WriteOutcome::Committed) | executed and recorded in the chain |
//! | `Ok`, [`WriteOutcome::Refused`](api::WriteOutcome::Refused) | refused, and the refusal is recorded in the chain |
//! | `Err`, [`FailKind::Unknown`](api::FailKind::Unknown) | it may still commit: retry with the same id |
//! | any other `Err` | this attempt had no effect and never will |
//!
//! This payment is safe to retry, whether a node fails or the caller loses track of what it has sent:
//!
//! ```no_run
#![doc = include_str!("../examples/pay.rs")]
//! ```
//!
//! Higher-level methods combine several queries into a statement ([`NodeClient::report`]), the details of a payment
//! ([`NodeClient::show`]) or a receipt ([`NodeClient::receipt`]). [`bodies`] defines their JSON representations.
#![forbid(unsafe_code)]

mod account_details;
mod account_scan;
mod accounts;
mod balances;
pub mod bodies;
mod client;
mod controls;
pub mod journal;
mod json_writer;
mod legacy;
mod listing;
pub mod money;
mod node;
mod pin;
mod proving;
mod related;
mod relay;
mod reports;
mod requests;
pub mod retry;
mod search;
mod shown;
pub mod text;
mod totals;
mod upgrade;
pub mod when;
mod write;

pub use account_details::AccountDetails;
pub use account_scan::{ScanAt, ScannedAccount};
pub use accounts::{AccountAfter, AccountNow, AccountProven, Accounts, Held, Movements, account_state};
pub use balances::TrialBalance;
pub use client::{Client, Stream};
pub use journal::JournalFormat;
pub use json_writer::{JsonStyle, JsonWriter};
pub use listing::AccountPage;
pub use node::{Blocks, Events};
pub use pin::OTHER_CLUSTER;
pub use proving::{keys_of, signer, voter_keys};
pub use raftbank_api as api;
pub use raftbank_api::{ApiError, PAGE_ROWS_MAX, PostingFilter, Turnover};
pub use raftbank_ledger as ledger;
pub use raftbank_query::{
    Around, Matcher, Moved, Part, Payment, Posting, Report, Search, check_height, matches_search, mistaken_height,
};
pub use reports::{
    AccountStream, AccountSummary, ChartPoint, PaymentFilter, PaymentStream, PostingStream, RequestStream, SpanAccount,
    StatementHeader, StatementPage, payments_of,
};
pub use requests::{Found, account, request, request_id, with_metadata};
pub use search::SearchPage;
pub use shown::{Hold, RefundablePart, Returned, Shown};
pub use totals::{TotalsAt, attest, prefix};
pub use when::Span;
pub use write::{Culprit, Decided, DryRun, Prepared, PreparedRefund, StepError, WriteOptions, WriteReport};

/// A client for one or more nodes.
pub type NodeClient = Client<api::NodeRequest>;
/// A client for a relay.
pub type RelayClient = Client<api::RelayRequest>;
