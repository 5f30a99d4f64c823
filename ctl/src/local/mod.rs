//! Inspects the installation on this machine without asking a daemon: files, units and users.
//!
//! Everything here is read-only, has a timeout, and reads a bounded amount.

mod absence;
pub mod command;
pub mod dev_cluster;
pub mod diagnosis;
pub mod files;
pub mod host;
pub mod other_version;
pub mod paths;
pub mod raftbankd;
pub mod ranges;
pub mod sockets;
pub mod space;
pub mod tokens;
pub mod unit;
pub mod users;

use std::time::Duration;

/// Runs a file check on another thread with a timeout, because a disk may hang.
pub async fn in_time<T: Send + 'static>(
    limit: Duration,
    check: impl FnOnce() -> T + Send + 'static,
) -> Result<T, String> {
    match tokio::time::timeout(limit, tokio::task::spawn_blocking(check)).await {
        Ok(Ok(result)) => Ok(result),
        Ok(Err(error)) => Err(format!("the file check was aborted: {error}")),
        Err(_) => Err(format!("the file system did not respond within {limit:?}")),
    }
}

#[cfg(test)]
mod tests;
