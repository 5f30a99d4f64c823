//! Concurrency and rate limits per token and per address, so that no client starves the others.

mod connections;
mod queue;

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::body::Bytes;
use raftbank_client::ledger::Author;

use self::connections::Connections;
pub use self::connections::{Busy, Connection};
use self::queue::Queue;
pub use self::queue::Turn;

/// The most connections in total, and from one address.
pub const CONNECTIONS_MAX: usize = 16_384;
const CONNECTIONS_PER_ADDRESS_MAX: usize = 2_048;
/// The most requests in flight per token, streams included. A node accepts twice as many from one gateway.
const IN_FLIGHT_PER_TOKEN_MAX: usize = 512;
/// Lookups, pages of history and past balances that run per token, and in total. The total leaves most of the
/// connection to a node to writes.
const READS_PER_TOKEN_MAX: usize = 64;
const READS_MAX: usize = 256;
/// Longer queries that run per token. They share a node's few query threads.
const REPORTS_PER_TOKEN_MAX: usize = 8;
/// Whole statements and exports in flight per token. They last as long as their client reads.
const DOWNLOADS_PER_TOKEN_MAX: usize = 10;
/// Those of them that are too long to be sent whole, of all tokens. Each holds a few pages of rows.
pub const LONG_DOWNLOADS_MAX: usize = 16;
/// The most batches and block reads in flight per token. Each can take megabytes.
const LARGE_PER_TOKEN_MAX: usize = 64;
/// The bytes of batches that run per token, and in total. That keeps a leader's pipeline full. More would only make
/// other payments wait at the node, until they time out and are sent again.
const BATCH_BYTES_PER_TOKEN_MAX: usize = 4 << 20;
const BATCH_BYTES_MAX: usize = 6 << 20;
/// The most invalid secrets that one address can try per second.
const WRONG_PER_SECOND: u32 = 10;
const SECOND: Duration = Duration::from_secs(1);

/// The limits and their current usage.
#[derive(Debug)]
pub struct Limits {
    /// The open connections.
    pub connections: Arc<Connections>,
    in_flight: Arc<Permits<Author>>,
    /// The queue of short reads.
    pub reads: Queue,
    /// The queue of longer queries.
    pub reports: Queue,
    /// The queue of batches, with a place for each byte.
    pub batches: Queue,
    downloads: Arc<Permits<Author>>,
    long_downloads: Arc<Permits<()>>,
    large: Arc<Permits<Author>>,
    wrong: Rate<IpAddr>,
    requests: Rate<Author>,
}

impl Limits {
    /// Creates the limits with this rate limit per token; 0 for none.
    pub fn new(requests_per_second: u32) -> Self {
        let requests_max = if requests_per_second == 0 { u32::MAX } else { requests_per_second };
        Self {
            connections: Connections::new(CONNECTIONS_PER_ADDRESS_MAX, CONNECTIONS_MAX),
            in_flight: Permits::new(IN_FLIGHT_PER_TOKEN_MAX, usize::MAX),
            reads: Queue::new(READS_PER_TOKEN_MAX, READS_MAX),
            // No lower total: a client that does not read its response keeps its turn.
            reports: Queue::new(REPORTS_PER_TOKEN_MAX, CONNECTIONS_MAX),
            batches: Queue::new(BATCH_BYTES_PER_TOKEN_MAX, BATCH_BYTES_MAX),
            downloads: Permits::new(DOWNLOADS_PER_TOKEN_MAX, usize::MAX),
            long_downloads: Permits::new(LONG_DOWNLOADS_MAX, LONG_DOWNLOADS_MAX),
            large: Permits::new(LARGE_PER_TOKEN_MAX, usize::MAX),
            wrong: Rate::new(WRONG_PER_SECOND),
            requests: Rate::new(requests_max),
        }
    }

    /// Acquires a permit for a request of this token.
    pub fn begin(&self, token: &Author) -> Option<Permit<Author>> {
        if self.count(token, 0, 1) { self.in_flight.take(token.clone()) } else { None }
    }

    /// The rate limit per token, which no batch may exceed.
    pub fn requests_per_second(&self) -> u32 {
        self.requests.max
    }

    /// Counts the transfers of a batch that has begun as requests. Returns false if the token has reached its limit.
    pub fn count_batch(&self, token: &Author, transfers: u32) -> bool {
        self.count(token, 1, transfers)
    }

    fn count(&self, token: &Author, counted: u32, total: u32) -> bool {
        self.requests.max == u32::MAX || self.requests.count(token, counted, total, Instant::now())
    }

    /// Acquires a permit for a download of this token.
    pub fn download(&self, token: &Author) -> Option<Permit<Author>> {
        self.downloads.take(token.clone())
    }

    /// Acquires a permit for a streamed download.
    pub fn long_download(&self) -> Option<Permit<()>> {
        self.long_downloads.take(())
    }

    /// Acquires a permit for a batch or block read of this token.
    pub fn large(&self, token: &Author) -> Option<Permit<Author>> {
        self.large.take(token.clone())
    }

    /// Counts an invalid secret. Returns false if that exceeds the address's rate limit.
    pub fn wrong_secret(&self, address: IpAddr) -> bool {
        self.wrong.count(&address, 0, 1, Instant::now())
    }
}

/// A semaphore with a limit per key and a total limit.
#[derive(Debug)]
struct Permits<K> {
    each_max: usize,
    all_max: usize,
    taken: Mutex<(HashMap<K, usize>, usize)>,
}

/// A permit, which is released when it is dropped.
#[derive(Debug)]
pub struct Permit<K: Eq + Hash> {
    key: K,
    of: Arc<Permits<K>>,
}

impl<K: Eq + Hash + Clone> Permits<K> {
    fn new(each_max: usize, all_max: usize) -> Arc<Self> {
        Arc::new(Self { each_max, all_max, taken: Mutex::default() })
    }

    fn take(self: &Arc<Self>, key: K) -> Option<Permit<K>> {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let (each, all) = &mut *taken;
        let mine = each.get(&key).copied().unwrap_or(0);
        if mine >= self.each_max || *all >= self.all_max {
            return None;
        }
        each.insert(key.clone(), mine + 1);
        *all += 1;
        Some(Permit { key, of: Arc::clone(self) })
    }
}

/// Wraps a response so that it holds a permit or turn until its last byte is sent: an unread response takes memory.
pub fn until_sent(permit: impl Send + 'static, response: Vec<u8>) -> Bytes {
    struct Unsent<P> {
        response: Vec<u8>,
        _permit: P,
    }
    impl<P> AsRef<[u8]> for Unsent<P> {
        fn as_ref(&self) -> &[u8] {
            &self.response
        }
    }
    Bytes::from_owner(Unsent { response, _permit: permit })
}

impl<K: Eq + Hash> Drop for Permit<K> {
    fn drop(&mut self) {
        let mut taken = self.of.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let (each, all) = &mut *taken;
        *all -= 1;
        if let Some(mine) = each.get_mut(&self.key) {
            *mine -= 1;
            if *mine == 0 {
                each.remove(&self.key);
            }
        }
    }
}

/// Counts events per key within the current second.
#[derive(Debug)]
struct Rate<K> {
    max: u32,
    counts: Mutex<(Instant, HashMap<K, u32>)>,
}

impl<K: Eq + Hash + Clone> Rate<K> {
    fn new(max: u32) -> Self {
        Self { max, counts: Mutex::new((Instant::now(), HashMap::new())) }
    }

    /// Adds `total` events, `counted` of which were added before. Returns false if the limit had been reached.
    ///
    /// An excess is carried into the next second. Were it refused, single requests could starve a batch for good.
    fn count(&self, key: &K, counted: u32, total: u32, now: Instant) -> bool {
        let mut guard = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let (since, counts) = &mut *guard;
        let elapsed = now.saturating_duration_since(*since);
        if elapsed >= SECOND {
            let allowed = self.max.saturating_mul(u32::try_from(elapsed.as_secs()).unwrap_or(u32::MAX));
            let excess = counts.drain().filter(|(_, count)| *count > allowed);
            *counts = excess.map(|(key, count)| (key, count - allowed)).collect();
            *since = now;
        }
        let count = counts.entry(key.clone()).or_default();
        let others = count.saturating_sub(counted);
        if others < self.max {
            *count = others.saturating_add(total);
        }
        others < self.max
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn dropped_permit_is_released() {
        let permits = Permits::new(2, 3);
        let mine = [permits.take("a").unwrap(), permits.take("a").unwrap()];
        assert!(permits.take("a").is_none());
        let other = permits.take("b").unwrap();
        assert!(permits.take("b").is_none(), "three in total");
        drop(mine);
        assert!(permits.take("b").is_some());
        assert!(permits.take("a").is_some());
        drop(other);
        assert_eq!(*permits.taken.lock().unwrap(), (HashMap::new(), 0));
    }

    #[test]
    fn response_holds_its_permit_until_fully_sent() {
        let permits = Permits::new(1, 1);
        let token = Author::parse("a").unwrap();
        let rest = until_sent(permits.take(token.clone()).unwrap(), vec![1, 2]).split_off(1);
        assert!(permits.take(token.clone()).is_none());
        drop(rest);
        assert!(permits.take(token).is_some());
    }

    #[test]
    fn batch_fits_beside_other_requests_and_its_excess_is_carried_over() {
        let rate = Rate::new(10);
        let start = Instant::now();
        let singles = |second: u32| (0..20).filter(|_| rate.count(&(), 0, 1, start + SECOND * second)).count();
        assert!((0..5).all(|_| rate.count(&(), 0, 1, start)));
        assert!(rate.count(&(), 1, 10, start));
        assert!(!rate.count(&(), 1, 10, start));
        assert_eq!([0, 1, 2].map(singles), [0, 6, 10]);
    }

    #[test]
    fn rates_are_limited_per_token_and_per_address() {
        let limits = Limits::new(3);
        let [a, b] = ["a", "b"].map(|name| Author::parse(name).unwrap());
        assert_eq!((0..5).filter(|_| limits.begin(&a).is_some()).count(), 3);
        assert!(limits.begin(&b).is_some());
        let address = IpAddr::from([127, 0, 0, 1]);
        assert_eq!((0..50).filter(|_| limits.wrong_secret(address)).count(), 10);
        assert!(Limits::new(0).begin(&a).is_some());
    }
}
