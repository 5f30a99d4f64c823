//! Checkpoints, receipts, witnesses and the published vectors, in all three verifiers.

mod checkpoints;
mod key_history;
mod receipts;
mod vectors;
mod verbs;
mod witnesses;
