//! Typed reads: accounts, holds, requests, reports and proofs. The node computes each answer; these files page through
//! it and decode it.

pub(crate) mod account_details;
pub(crate) mod account_scan;
pub(crate) mod accounts;
pub(crate) mod balances;
pub(crate) mod block_trees;
pub(crate) mod controls;
pub(crate) mod freshness;
pub(crate) mod frozen;
pub(crate) mod history;
pub(crate) mod hold;
mod key_history;
pub(crate) mod listing;
pub(crate) mod lookup;
pub(crate) mod payment;
pub(crate) mod proving;
mod query;
mod receipts;
pub(crate) mod related;
pub(crate) mod reports;
pub(crate) mod search;
pub(crate) mod shown;
pub(crate) mod totals;
pub(crate) mod turnover;
