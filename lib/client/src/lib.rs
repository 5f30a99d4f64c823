//! The Rust client for raftbank. It connects to nodes and relays over their Unix sockets.
//!
//! A [`NodeClient`] takes one or more node sockets and connects lazily, preferring a node that knows a leader. If the
//! connection is lost or the node is cut off, it retries, at the next node if there is one. Retries reuse the request
//! id as an idempotency key, so each write executes at most once. Clones share one connection, which can carry many
//! requests concurrently.
//!
//! Every read is linearizable: it includes each write that was acknowledged before it. [`Client::local`] reads without a
//! quorum instead, and [`NodeClient::catch_up`] lets several reads share one confirmation.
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
//! [`NodeClient::build`] makes an operation from steps, and refuses probable mistakes.
//! [`NodeClient::execute`] also returns what moved and the cause of a refusal, and can do a dry run.
//! Other methods return a statement ([`NodeClient::report`]), the details of a payment ([`NodeClient::show`]) or a
//! receipt ([`NodeClient::receipt_for`]). [`bodies`] defines their JSON representations.
#![forbid(unsafe_code)]

mod cluster;
mod input;
mod output;
mod read;
mod transport;
mod write;

// An `async fn` is type-checked and compiled again in each crate and codegen unit that awaits it, with all that it awaits
// in turn. `#[boxed]` returns a `Box<dyn Future>` instead, which is compiled once. A generic function also needs
// `#[inline(never)]`. Use `#[boxed(Sync)]`, and only on private functions, so that public futures keep their traits.
use async_recursion::async_recursion as boxed;

pub use cluster::node::{Blocks, Events};
// What `bankctl` and the gateway share. It may change in any release.
#[doc(hidden)]
pub use cluster::{availability, faults, members, replacement, supervisor};
pub use input::names::{account, request_id};
pub use input::request::{request, with_metadata};
pub use input::when::{Calendar, Span};
pub use input::{money, when};
pub use output::journal::JournalFormat;
pub use output::json_writer::{JsonStyle, JsonWriter};
pub use output::{bodies, journal, text};
#[doc(hidden)]
pub use output::{payment, words};
pub use raftbank_api as api;
pub use raftbank_api::{ApiError, Consistency, PAGE_ROWS_MAX, Part, Payment, Posting, PostingFilter, Turnover};
pub use raftbank_ledger as ledger;
pub use raftbank_ledger::Form;
pub use raftbank_query::{
    Decimal, Facts, Freshness, Matcher, Moved, RecordedEntry, RefundablePart, Report, ReportPrefix, STALE_FACTS,
    Search, annotated, balance_range, check_height, headline_amounts, main_line, matches_search, mistaken_height,
    principal_lines,
};
pub use read::account_details::AccountDetails;
pub use read::account_scan::ScannedAccount;
pub use read::accounts::{AccountAfter, AccountNow, AccountProven, Accounts, Held, account_state};
pub use read::balances::TrialBalance;
pub use read::history::HistoryPage;
pub use read::hold::{Hold, HoldChange};
pub use read::listing::AccountPage;
pub use read::lookup::Found;
pub use read::payment::PaymentDetails;
pub use read::proving::{keys_of, signer, voter_keys};
pub use read::reports::{
    AccountStream, AccountSummary, ChartPoint, PaymentFilter, PaymentStream, PostingStream, RequestStream, SpanAccount,
    StatementHeader, StatementPage, payments_of,
};
pub use read::search::SearchPage;
pub use read::shown::{RequestDetails, Returned, Shown};
pub use read::totals::{TotalsAt, attest, prefix};
pub use read::turnover::{TurnoverPage, TurnoverReport, TurnoverRow, count_accounts};
pub use transport::{Client, OTHER_CLUSTER, Stream, retry};
pub use write::{Built, Culprit, Draft, StepError, WriteOptions, WriteReport, far_date};

/// A client for one or more nodes.
pub type NodeClient = Client<api::NodeRequest>;
/// A client for a relay.
pub type RelayClient = Client<api::RelayRequest>;

/// Compiles the README's example as a doc test.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
