//! Text files that can be verified offline: checkpoints, receipts, balance proofs and consistency proofs.
//!
//! `docs/reference/formats.md` specifies every byte, and `verifier/verify.py` checks the same files independently.
//! Every parser prints its result again and compares it with the input, so each file has one spelling and every altered
//! bit is detected. Files from users go through [`normalize()`] first.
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
mod layout;
mod log_proof;
mod movement_receipt;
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
pub use json::{block_json, entry_json, movement_json, parse_block, parse_entry, request_json};
pub use key::{KeyKind, SignerKey, VerifierKey, encryption_key, is_key, node_key_name, origin};
pub use keys::{KEYS_BYTES_MAX, Keys};
pub use layout::has_proof_layout;
pub use log_proof::LogProof;
pub use movement_receipt::{AnyReceipt, MOVEMENT_RECEIPT_BYTES_MAX, MovementReceipt};
pub use normalize::{normalize, read_limit};
pub use receipt::{PROOF_BYTES_MAX, ProvenReceipt, RECEIPT_BYTES_MAX, Receipt, ReceiptRequest};
pub use voters::VotersProof;
