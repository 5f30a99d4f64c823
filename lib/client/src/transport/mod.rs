//! Carries requests to a daemon: connections, failover, retries and streams. It knows nothing of their content.
//!
//! # Invariants
//!
//! - A retry repeats the request unchanged, so a write executes at most once.
//! - A write is reported as not executed only if none of its attempts can still commit.
//! - A client stays with the cluster that it reached first.

mod client;
mod endpoints;
#[cfg(test)]
mod leader_tests;
mod pin;
mod responses;
pub mod retry;
mod stream;
#[cfg(test)]
mod tests;

pub use self::client::Client;
pub use self::pin::OTHER_CLUSTER;
pub(crate) use self::responses::{answer, damaged, newer, unexpected};
pub use self::stream::Stream;
