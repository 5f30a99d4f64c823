//! Looks up one name, at most once at a time, and caches the answer in a file.
//!
//! `getaddrinfo` blocks and cannot be cancelled. It therefore gets a thread of its own: in tokio's pool, abandoned
//! lookups would take the threads that queries need.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io, thread};

use raftbank_os::file::read_text;
use tokio::sync::oneshot;

/// The most addresses that are used of one name.
const ADDRESSES_MAX: usize = 32;
const CACHE_BYTES_MAX: u64 = 4 << 10;

/// Returns the addresses of `host:port`. It may block.
pub type Resolver = Arc<dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync>;

type Answer = io::Result<Vec<SocketAddr>>;

pub fn system() -> Resolver {
    Arc::new(|address| Ok(address.to_socket_addrs()?.collect()))
}

pub struct Lookup {
    address: String,
    resolver: Resolver,
    cache: Option<PathBuf>,
    in_flight: Option<oneshot::Receiver<Answer>>,
}

impl Lookup {
    pub fn new(address: &str, resolver: Resolver) -> Self {
        Self { address: address.to_owned(), resolver, cache: None, in_flight: None }
    }

    /// Saves future answers in `dir`, and returns the one that was saved last.
    pub async fn cache_in(&mut self, dir: &Path) -> Vec<SocketAddr> {
        let path = self.cache.insert(dir.join(format!("resolved-{}", self.address.replace('/', "_")))).clone();
        tokio::task::spawn_blocking(move || read_cache(&path)).await.unwrap_or_default()
    }

    /// Whether [`Lookup::answer`] would return at once.
    pub fn is_answered(&self) -> bool {
        self.in_flight.as_ref().is_some_and(|answer| !answer.is_empty())
    }

    /// At least one address, from the lookup in flight or else a new one. Cancel safe.
    pub async fn answer(&mut self) -> Answer {
        let in_flight = self.in_flight.take().map_or_else(|| self.start(), Ok)?;
        let answer = self.in_flight.insert(in_flight).await;
        self.in_flight = None;
        answer.map_err(io::Error::other)?
    }

    fn start(&self) -> io::Result<oneshot::Receiver<Answer>> {
        let address = self.address.clone();
        let resolver = Arc::clone(&self.resolver);
        let cache = self.cache.clone();
        let resolve = move || {
            let mut found = resolver(&address)?;
            found.truncate(ADDRESSES_MAX);
            if found.is_empty() {
                return Err(io::Error::other("the name has no address"));
            }
            if let Some(path) = cache.filter(|path| read_cache(path) != found) {
                write_cache(&path, &found);
            }
            Ok(found)
        };
        let (sender, answer) = oneshot::channel();
        thread::Builder::new().name("resolver".to_owned()).spawn(move || drop(sender.send(resolve())))?;
        Ok(answer)
    }
}

/// A missing or damaged cache only costs a lookup, which rewrites it.
fn read_cache(path: &Path) -> Vec<SocketAddr> {
    let text = read_text(path, CACHE_BYTES_MAX).ok().flatten().unwrap_or_default();
    text.lines().filter_map(|line| line.parse().ok()).take(ADDRESSES_MAX).collect()
}

fn write_cache(path: &Path, addresses: &[SocketAddr]) {
    let lines: Vec<_> = addresses.iter().map(SocketAddr::to_string).collect();
    if let Err(error) = fs::write(path, lines.join("\n") + "\n") {
        tracing::warn!("cannot write {}: {error}; the next start will wait for the name server", path.display());
    }
}
