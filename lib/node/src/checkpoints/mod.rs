//! Checkpoints: the leader asks the voters to sign the root of the log tree, and broadcasts a quorum's signatures.
//!
//! # Invariants
//!
//! - A node signs only roots of its own applied chain, which has one root per size, so it never signs two conflicting
//!   heads.
//! - The signers of a head are the voters before its last block. A head that ends with a change of the voters is thus
//!   signed by the previous ones. That signature is also recorded in the chain, so anyone who knows the old voters can
//!   verify the new ones without help from former members.
//! - A node serves a checkpoint only once its own chain has reached it.
//! - Signatures promise nothing to consensus. Checkpoints live in memory only, and are requested again if lost.

mod broadcast;
mod change;
mod clients;
mod signing;
pub(crate) mod state;
pub(crate) mod verify;
