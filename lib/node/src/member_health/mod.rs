//! The one definition of a working member. The leader applies it, because only the leader sees who stores its records.
//!
//! A member *works* if it is on the leader's chain, answers the leader, has stored every record that is older than a few
//! seconds, and has the disk space to go on and to restart. Lag is measured in time, since a single record can be an
//! hour's traffic. Membership changes and leadership transfers use this decision directly. Everything else reads it
//! from the leader's report, which the followers pass on to their clients.
//!
//! # Invariants
//!
//! - Judging the members writes no block. A ledger without traffic says nothing about a disk, so a change of the voters
//!   first probes the disks.
//! - A follower passes on only a recent report of its current leader.

pub(crate) mod monitor;
mod probe;
mod report;
mod space;
