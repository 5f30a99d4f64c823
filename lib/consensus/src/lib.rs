//! Raft and Multi-Paxos over opaque records, as one state machine without I/O or a clock.
//!
//! The driver feeds a [`Replica`] with [`Input`]s (ticks, messages, completed syncs, proposals) and carries out each
//! [`Output`]: it sends messages, writes and syncs records, and applies committed ones. The engine never blocks or
//! reads a clock, and its randomness is seeded, so a whole cluster can be simulated and replayed from one seed.
//! `docs/internals/consensus.md` describes the protocol and its limits.
#![forbid(unsafe_code)]

mod api;
mod entry;
mod log;
mod message;
mod replica;

pub use api::{
    BarrierId, Config, Durable, Event, Group, HardState, Index, Input, Load, Members, NodeId, Output, PeerStatus,
    Protocol, Record, Role, Status, Term, TermRun, Timers, Write,
};
pub use entry::Entry;
pub use message::Message;
pub use replica::{Promise, Replica, TERMS_MISSED_MAX};
