//! What one token and one address can have of the gateway, so that there is something left for the others.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::body::Bytes;
use raftbank_client::ledger::Author;

/// Connections in all, and of one address.
pub const CONNECTIONS_MAX: usize = 16_384;
const CONNECTIONS_PER_ADDRESS_MAX: usize = 2_048;
/// Requests under way of one token, its streams included. A node takes twice as many of one gateway.
const UNDER_WAY_PER_TOKEN_MAX: usize = 512;
/// Bounded queries in flight per token. They share a node's few query threads.
const REPORTS_PER_TOKEN_MAX: usize = 8;
/// Whole statements and exports in flight per token. They last as long as their client reads.
const DOWNLOADS_PER_TOKEN_MAX: usize = 10;
/// Those of them that are too long to be sent whole, of all tokens. Each holds a few pages of rows.
pub const LONG_DOWNLOADS_MAX: usize = 16;
/// Batches and reads of blocks under way of one token: each can take megabytes.
const LARGE_PER_TOKEN_MAX: usize = 64;
/// Wrong secrets that one address can try a second.
const WRONG_PER_SECOND: u32 = 10;
const SECOND: Duration = Duration::from_secs(1);

/// The bounds, and what is used of them.
#[derive(Debug)]
pub struct Limits {
    connections: Arc<Places<IpAddr>>,
    under_way: Arc<Places<Author>>,
    reports: Arc<Places<Author>>,
    downloads: Arc<Places<Author>>,
    long_downloads: Arc<Places<()>>,
    large: Arc<Places<Author>>,
    wrong: Rate<IpAddr>,
    requests: Rate<Author>,
}

impl Limits {
    /// With so many requests a second of one token; 0: any number.
    pub fn new(requests_per_second: u32) -> Self {
        let requests_max = if requests_per_second == 0 { u32::MAX } else { requests_per_second };
        Self {
            connections: Places::new(CONNECTIONS_PER_ADDRESS_MAX, CONNECTIONS_MAX),
            under_way: Places::new(UNDER_WAY_PER_TOKEN_MAX, usize::MAX),
            reports: Places::new(REPORTS_PER_TOKEN_MAX, usize::MAX),
            downloads: Places::new(DOWNLOADS_PER_TOKEN_MAX, usize::MAX),
            long_downloads: Places::new(LONG_DOWNLOADS_MAX, LONG_DOWNLOADS_MAX),
            large: Places::new(LARGE_PER_TOKEN_MAX, usize::MAX),
            wrong: Rate::new(WRONG_PER_SECOND),
            requests: Rate::new(requests_max),
        }
    }

    /// A connection of this address, while the place is kept.
    pub fn connect(&self, address: IpAddr) -> Option<Place<IpAddr>> {
        self.connections.take(address)
    }

    /// How many connections are open.
    pub fn connections(&self) -> usize {
        self.connections.taken.lock().unwrap_or_else(PoisonError::into_inner).1
    }

    /// A request of this token, while the place is kept.
    pub fn begin(&self, token: &Author) -> Option<Place<Author>> {
        self.count(token, 1).then(|| self.under_way.take(token.clone())).flatten()
    }

    /// Counts payments of a batch as requests of this token. False: those were too many.
    pub fn count(&self, token: &Author, more: u32) -> bool {
        self.requests.max == u32::MAX || self.requests.count(token, more)
    }

    /// A report for this token, while the place is kept.
    pub fn report(&self, token: &Author) -> Option<Place<Author>> {
        self.reports.take(token.clone())
    }

    /// A download of this token, while the place is kept.
    pub fn download(&self, token: &Author) -> Option<Place<Author>> {
        self.downloads.take(token.clone())
    }

    /// A streamed download, while the place is kept.
    pub fn long_download(&self) -> Option<Place<()>> {
        self.long_downloads.take(())
    }

    /// A batch or a read of blocks of this token, while the place is kept.
    pub fn large(&self, token: &Author) -> Option<Place<Author>> {
        self.large.take(token.clone())
    }

    /// Counts a wrong secret. False: that was one too many.
    pub fn wrong_secret(&self, address: IpAddr) -> bool {
        self.wrong.count(&address, 1)
    }
}

/// Places that are given back when they are dropped.
#[derive(Debug)]
struct Places<K> {
    each_max: usize,
    all_max: usize,
    taken: Mutex<(HashMap<K, usize>, usize)>,
}

/// One of them.
#[derive(Debug)]
pub struct Place<K: Eq + Hash> {
    key: K,
    of: Arc<Places<K>>,
}

impl<K: Eq + Hash + Clone> Places<K> {
    fn new(each_max: usize, all_max: usize) -> Arc<Self> {
        Arc::new(Self { each_max, all_max, taken: Mutex::default() })
    }

    fn take(self: &Arc<Self>, key: K) -> Option<Place<K>> {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let (each, all) = &mut *taken;
        let mine = each.get(&key).copied().unwrap_or(0);
        if mine >= self.each_max || *all >= self.all_max {
            return None;
        }
        each.insert(key.clone(), mine + 1);
        *all += 1;
        Some(Place { key, of: Arc::clone(self) })
    }
}

impl Place<Author> {
    /// An answer that keeps this place until its last byte is sent: one that nobody reads still takes memory.
    pub fn until_sent(self, answer: Vec<u8>) -> Bytes {
        struct Unsent {
            answer: Vec<u8>,
            _place: Place<Author>,
        }
        impl AsRef<[u8]> for Unsent {
            fn as_ref(&self) -> &[u8] {
                &self.answer
            }
        }
        Bytes::from_owner(Unsent { answer, _place: self })
    }
}

impl<K: Eq + Hash> Drop for Place<K> {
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

/// How often something happened within this second.
#[derive(Debug)]
struct Rate<K> {
    max: u32,
    counts: Mutex<(Instant, HashMap<K, u32>)>,
}

impl<K: Eq + Hash + Clone> Rate<K> {
    fn new(max: u32) -> Self {
        Self { max, counts: Mutex::new((Instant::now(), HashMap::new())) }
    }

    /// So often more. False: more often than allowed.
    fn count(&self, key: &K, more: u32) -> bool {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if counts.0.elapsed() >= SECOND {
            *counts = (Instant::now(), HashMap::new());
        }
        let count = counts.1.entry(key.clone()).or_default();
        *count = count.saturating_add(more);
        *count <= self.max
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_free_again_when_it_is_dropped() {
        let places = Places::new(2, 3);
        let mine = [places.take("a").unwrap(), places.take("a").unwrap()];
        assert!(places.take("a").is_none());
        let other = places.take("b").unwrap();
        assert!(places.take("b").is_none(), "three in all");
        drop(mine);
        assert!(places.take("b").is_some() && places.take("a").is_some());
        drop(other);
        assert_eq!(*places.taken.lock().unwrap(), (HashMap::new(), 0));
    }

    #[test]
    fn an_answer_keeps_its_place_while_a_part_of_it_is_left() {
        let (places, token) = (Places::new(1, 1), Author::parse("a").unwrap());
        let rest = places.take(token.clone()).unwrap().until_sent(vec![1, 2]).split_off(1);
        assert!(places.take(token.clone()).is_none());
        drop(rest);
        assert!(places.take(token).is_some());
    }

    #[test]
    fn each_address_and_each_token_has_a_rate_of_its_own() {
        let limits = Limits::new(3);
        let [a, b] = ["a", "b"].map(|name| Author::parse(name).unwrap());
        assert_eq!((0..5).filter(|_| limits.begin(&a).is_some()).count(), 3);
        assert!(limits.begin(&b).is_some());
        let address = IpAddr::from([127, 0, 0, 1]);
        assert_eq!((0..50).filter(|_| limits.wrong_secret(address)).count(), 10);
        assert!(Limits::new(0).begin(&a).is_some());
    }
}
