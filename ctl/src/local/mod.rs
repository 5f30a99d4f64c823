//! What can be seen of an installation on this machine without asking any daemon: files, units, users.
//!
//! Nothing here changes anything, waits without a deadline, or reads without a bound.

pub mod absent;
pub mod command;
pub mod files;
pub mod people;
pub mod place;
pub mod ranges;
pub mod sockets;
pub mod unit;

use std::time::Duration;

/// Looks at files on another thread, for a disk may hang.
pub async fn in_time<T: Send + 'static>(
    limit: Duration,
    look: impl FnOnce() -> T + Send + 'static,
) -> Result<T, String> {
    match tokio::time::timeout(limit, tokio::task::spawn_blocking(look)).await {
        Ok(Ok(seen)) => Ok(seen),
        Ok(Err(error)) => Err(format!("the file check was aborted: {error}")),
        Err(_) => Err(format!("the file system did not respond within {limit:?}")),
    }
}

#[cfg(test)]
mod tests;
