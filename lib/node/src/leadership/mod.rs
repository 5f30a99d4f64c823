//! This node's role and term as consensus reports them, leadership transfer, and graceful shutdown.
//!
//! # Invariants
//!
//! - A leader serves only after the no-op of its term is applied, so its state includes everything committed earlier.
//! - It proposes nothing during a transfer or a shutdown.
//! - When leadership ends, every request that is in no proposed block is routed to the next leader.

mod shutdown;
pub(crate) mod stalled_disk;
pub(crate) mod state;
mod transfer;
