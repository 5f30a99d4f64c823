//! Total order of opaque records: Raft and Multi-Paxos as one state machine without I/O or clock.
//!
//! The driver feeds a [`Replica`] with [`Input`]s (ticks, messages, finished syncs, proposals) and performs the
//! [`Output`] of each: sends messages, writes and syncs records, applies what is committed. The engine itself never
//! waits, never reads a clock and never draws random numbers that its seed does not determine, so a whole cluster can
//! be simulated and replayed from one seed. `docs/internals/consensus.md` describes the protocol and its limits.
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
pub use replica::{Replica, TERMS_SLEPT_MAX};
