//! The encodings of format 3 (release 9810521). They are frozen: this module reads what that release wrote.
//!
//! Headers, the log tree, checkpoints and keys files have not changed since. Requests and account leaves have. A
//! request is represented by today's [`Entry`](raftbank_ledger::Entry), without author, value date or asset.

mod bytes;
mod json;
mod proofs;
#[cfg(test)]
mod tests;

pub use bytes::{decode_block, encode_entry, hold_leaf, transaction_root};
pub use json::{entry_json, is_entry, parse_block, parse_entry};
pub use proofs::{check_balance, check_request, is_balance, is_receipt, parse_receipt};

/// The highest outcome byte of format 3.
const OUTCOME_MAX: u8 = 10;
