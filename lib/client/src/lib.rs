//! Asks the nodes of a bank, and its relay, on their Unix sockets.
//!
//! A [`NodeClient`] is the way to the first of several nodes that answers. It connects when it is needed. If the connection
//! is lost, or the node has no leader, it asks again, the next node if it knows several: writes are sent under the same id,
//! so that each executes once.
//! Clones share the connection, and many requests can be under way on it.
//!
//! Every write ends in one of these ways:
//!
//! | result | meaning |
//! | --- | --- |
//! | `Ok`, [`WriteOutcome::Committed`](api::WriteOutcome::Committed) | it was done, and stands in the chain |
//! | `Ok`, [`WriteOutcome::Refused`](api::WriteOutcome::Refused) | the bank said no, and that stands in the chain |
//! | `Err`, [`FailKind::Unknown`](api::FailKind::Unknown) | it may yet be done: send it again with the same id |
//! | any other `Err` | this attempt did nothing and never will |
//!
//! A payment that survives a node that dies, and a program that is not sure any more what it has sent:
//!
//! ```no_run
#![doc = include_str!("../examples/pay.rs")]
//! ```
//!
//! Out of several answers the client makes a statement ([`NodeClient::report`]), all that is known of a payment
//! ([`NodeClient::show`]) or a receipt ([`NodeClient::receipt`]). [`bodies`] has the JSON objects of them.
#![forbid(unsafe_code)]

mod accounts;
mod balances;
pub mod bodies;
mod client;
mod listing;
pub mod money;
mod node;
mod payments;
mod pin;
mod proving;
mod refusals;
mod relay;
mod reports;
mod requests;
pub mod retry;
mod shown;
mod submit;
pub mod text;
mod upgrade;
pub mod when;

pub use accounts::{AccountAfter, AccountNow, AccountProven, Accounts, Held, Movements, account_state};
pub use balances::TrialBalance;
pub use client::{Client, Stream};
pub use listing::AccountPage;
pub use node::{Blocks, Events};
pub use pin::OTHER_CLUSTER;
pub use proving::{keys_of, signer, voter_keys};
pub use raftbank_api as api;
pub use raftbank_api::ApiError;
pub use raftbank_ledger as ledger;
pub use raftbank_query::{Around, Moved, Part, Payment, Posting, Report, Search};
pub use refusals::{Culprit, Decided};
pub use requests::{Found, account, request, request_id};
pub use shown::{Hold, Returned, Shown};
pub use when::Span;

/// The way to a node.
pub type NodeClient = Client<api::NodeRequest>;
/// The way to the relay.
pub type RelayClient = Client<api::RelayRequest>;
