//! What anyone can check without a server: checkpoints, receipts, balance and consistency proofs, as text files.
//!
//! `docs/reference/formats.md` specifies every byte; `verifier/verify.py` checks the same files without any of this
//! code. Whatever is parsed here is printed again and compared, so that each file has one spelling and no altered bit
//! goes unseen. Files from people go through [`normalize()`] first.
#![forbid(unsafe_code)]

mod balance;
mod checkpoint;
mod consistency;
mod error;
mod export;
pub mod format3;
mod join;
mod json;
mod key;
mod keys;
mod log_proof;
mod normalize;
mod receipt;
#[cfg(test)]
mod tests;
mod text;
mod voters;

pub use balance::{BalanceProof, ProvenBalance};
pub use checkpoint::{CHECKPOINT_BYTES_MAX, Checkpoint, Head, SignatureLine};
pub use consistency::ConsistencyProof;
pub use error::ProofError;
pub use export::{Export, ExportError};
pub use join::{JOIN_BYTES_MAX, Join};
pub use json::{block_json, entry_json, parse_block, parse_entry, request_json};
pub use key::{KeyKind, SignerKey, VerifierKey, encryption_key, is_key, node_key_name, origin};
pub use keys::{KEYS_BYTES_MAX, Keys};
pub use log_proof::LogProof;
pub use normalize::{normalize, read_limit};
pub use receipt::{PROOF_BYTES_MAX, ProvenReceipt, RECEIPT_BYTES_MAX, Receipt, ReceiptRequest};
pub use voters::VotersProof;
