//! Proofs: the commands that issue and verify checkpoints, receipts and consistency proofs.

pub mod checkpoint;
pub mod consistency;
pub mod keys;
pub mod receipt;
pub mod verify_consistency;
pub mod verify_receipt;
pub mod witness;
