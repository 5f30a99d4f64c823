//! Everything that reads the past: blocks, proofs, history, statements, search and past balances.
//!
//! A node serves a request with [`answer`], which reads from a [`Source`] and streams rows to a [`Sink`]. A client turns
//! those rows into [`Posting`]s and [`Payment`]s. Nothing here touches a socket or a disk.
#![forbid(unsafe_code)]

mod balances;
mod blocks;
mod error;
pub mod listing;
mod movements;
mod payment;
mod posting;
mod proofs;
mod row;
mod source;
mod span;

use raftbank_api::{FailKind, NodeReply, NodeRequest};
use raftbank_ledger::Account;

pub use self::error::Error;
pub use self::payment::{Part, Payment, Search};
pub use self::posting::{Posting, Report, add_up, post};
pub use self::proofs::balance_now;
pub use self::row::{Around, Moved};
pub use self::source::{Sink, Source};

use self::span::Span;

/// Serves a read of the chain up to block `head`, and returns the final reply.
///
/// # Errors
/// See [`Error`].
pub fn answer(request: &NodeRequest, source: &impl Source, head: u64, sink: &impl Sink) -> Result<NodeReply, Error> {
    let optional = |name: &Option<String>| name.as_deref().map(Account::parse).transpose();
    match request {
        NodeRequest::Block { height } => blocks::block(source, *height, head),
        NodeRequest::Blocks { from, to } => blocks::stream(source, *from, *to, head, sink),
        NodeRequest::Inclusion { height, size } => proofs::inclusion(source, *height, *size, head),
        NodeRequest::Consistency { old, new } => proofs::consistency(source, *old, *new, head),
        NodeRequest::BalanceAt { account, height } => {
            proofs::balance_at(source, &Account::parse(account)?, height.unwrap_or(head), head, sink)
        }
        NodeRequest::Voters => proofs::voters(source, head, sink),
        NodeRequest::Movements { account, from, to, after } => {
            movements::stream(source, optional(account)?, Span { from: *from, to: *to }, *after, head, sink)
        }
        NodeRequest::AccountsAt { account, at } => {
            balances::accounts_at(source, optional(account)?, *at, head, sink).map(NodeReply::Accounts)
        }
        NodeRequest::AllAccounts { at: Some(at), .. } => {
            let all = balances::accounts_at(source, None, *at, head, sink)?;
            listing::stream(all.height, all.accounts.into_iter(), sink)
        }
        _ => Err(Error::failed(FailKind::Internal, "internal", "this request is not a query")),
    }
}
