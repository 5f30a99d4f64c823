//! Connects to `host:port`, so that neither a slow name server nor a dead address delays a reconnection.
//!
//! The last known addresses are tried at once, while a lookup refreshes them in the background. They race as in Happy
//! Eyeballs (RFC 8305): the last one that worked starts first, and each has its own timeout.

mod lookup;

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use self::lookup::Lookup;
pub use self::lookup::Resolver;

/// How long to wait for a lookup while no address is known. glibc gives each silent name server 5 s.
const LOOKUP_WAIT: Duration = Duration::from_secs(30);
/// An address's head start over the next one.
const ATTEMPT_DELAY: Duration = Duration::from_millis(100);

/// Connects to one server, and remembers its addresses between connections.
#[allow(missing_debug_implementations, reason = "it has a closure")]
pub struct Dialer {
    /// `None` for an IP address.
    lookup: Option<Lookup>,
    /// In the order in which they are tried.
    known: Vec<SocketAddr>,
}

impl Dialer {
    /// For `host:port`, with the system's resolver.
    pub fn new(address: &str) -> Self {
        Self::with_resolver(address, lookup::system())
    }

    /// For `host:port`, with another resolver.
    pub fn with_resolver(address: &str, resolver: Resolver) -> Self {
        match address.parse() {
            Ok(literal) => Self { lookup: None, known: vec![literal] },
            Err(_) => Self { lookup: Some(Lookup::new(address, resolver)), known: Vec::new() },
        }
    }

    /// Keeps a name's addresses in a file in `dir`, and starts with those that an earlier process left there.
    pub async fn cache_in(&mut self, dir: &Path) {
        if let Some(lookup) = &mut self.lookup {
            self.known = lookup.cache_in(dir).await;
        }
    }

    /// Waits for a lookup. If the caller gives up, the answer is kept for the next call.
    ///
    /// # Errors
    /// The lookup failed or timed out. The known addresses remain.
    pub async fn resolve(&mut self) -> io::Result<()> {
        let Some(lookup) = &mut self.lookup else { return Ok(()) };
        let found = within(LOOKUP_WAIT, lookup.answer()).await;
        let found = found.map_err(|error| io::Error::new(error.kind(), format!("the name lookup failed: {error}")))?;
        self.known.retain(|address| found.contains(address));
        for address in found {
            if !self.known.contains(&address) {
                self.known.push(address);
            }
        }
        Ok(())
    }

    /// Returns the first connection that succeeds, with `TCP_NODELAY`. `limit` applies to each address, and does not
    /// include the first lookup.
    ///
    /// # Errors
    /// No address is known and the lookup failed, or no address accepted.
    pub async fn connect(&mut self, limit: Duration) -> io::Result<TcpStream> {
        let stream = self.race(limit, TcpStream::connect).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Tries the last connection's address last from now on: it accepted, but did not serve.
    pub fn demote(&mut self) {
        if !self.known.is_empty() {
            self.known.rotate_left(1);
        }
    }

    async fn race<S, F>(&mut self, limit: Duration, connect: impl Fn(SocketAddr) -> F) -> io::Result<S>
    where
        S: Send + 'static,
        F: Future<Output = io::Result<S>> + Send + 'static,
    {
        let mut is_refreshing = self.lookup.is_some() && !self.known.is_empty();
        if self.known.is_empty() {
            self.resolve().await?;
        } else if self.lookup.as_ref().is_some_and(Lookup::is_answered) {
            // That answer is as old as the last connection, so it does not replace this call's lookup.
            self.refresh().await;
        }
        let begun = Instant::now();
        let mut attempts = JoinSet::new();
        let mut next_attempt = begun;
        let mut tried = Vec::new();
        let mut to_retry = Vec::new();
        // The first failure of each address.
        let mut failures: Vec<(SocketAddr, io::Error)> = Vec::new();
        loop {
            let untried = self.known.iter().copied().find(|address| !tried.contains(address));
            let awaits_lookup = is_refreshing && begun.elapsed() < limit;
            if untried.is_none() && failures.len() == tried.len() && !awaits_lookup {
                return Err(self.error(failures));
            }
            tokio::select! {
                biased;
                () = self.refresh(), if is_refreshing => is_refreshing = false,
                Some(ended) = attempts.join_next() => match ended? {
                    (address, Ok(stream)) => {
                        self.known.sort_by_key(|known| *known != address);
                        return Ok(stream);
                    }
                    (address, Err(error)) => {
                        to_retry.push(address);
                        if failures.iter().all(|(failed, _)| *failed != address) {
                            failures.push((address, error));
                        }
                    }
                },
                () = sleep_until(next_attempt) => {
                    next_attempt = Instant::now() + ATTEMPT_DELAY;
                    tried.extend(untried);
                    // A restarting server refuses for a moment. Its next try must not wait for a silent address.
                    for address in to_retry.drain(..).chain(untried) {
                        let attempt = within(limit, connect(address));
                        attempts.spawn(async move { (address, attempt.await) });
                    }
                }
            }
        }
    }

    async fn refresh(&mut self) {
        if let Err(error) = self.resolve().await {
            tracing::warn!("{error}; using the last known addresses, {:?}", self.known);
        }
    }

    fn error(&self, mut failures: Vec<(SocketAddr, io::Error)>) -> io::Error {
        if self.lookup.is_none() {
            return failures.remove(0).1;
        }
        let causes: Vec<_> = failures.iter().map(|(address, error)| format!("{address}: {error}")).collect();
        io::Error::new(failures[0].1.kind(), causes.join("; "))
    }
}

async fn within<T>(limit: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, format!("no response within {limit:?}"));
    timeout(limit, work).await.map_err(timed_out)?
}

#[cfg(test)]
mod tests;
