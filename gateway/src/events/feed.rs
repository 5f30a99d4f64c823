//! The source of events. All nodes are watched, so one that is partitioned or hangs delays nothing. A block is read
//! when a subscriber needs it, and cached for the others. A linearizable read every second confirms that the nodes are
//! current; when it fails, the streams end.
//!
//! The feed has its own connections, so no payment waits behind a block read.

use std::collections::{HashMap, VecDeque};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::api::settings::UNKNOWN_TIME_ZONE;
use raftbank_client::api::{FailKind, Interest, WatchEvent};
use raftbank_client::{ApiError, Calendar, NodeClient};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

use super::block::{Events, READ_AHEAD};
use super::failures::ReadFailures;

/// The size of the cache.
const CACHE_BYTES_MAX: usize = 32 << 20;
/// A block counts as new until this many have followed it.
const NEW_BLOCKS: u64 = 64;
/// The timeout of a read, after which the next node is tried.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay between attempts to watch a node.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The interval between reads of the quorum's height.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// Follows the chain as long as there are subscribers.
#[derive(Debug)]
pub struct Feed {
    nodes: Vec<NodeClient>,
    /// The node that blocks are read from: the first that had the newest one.
    preferred: AtomicUsize,
    /// The height of each node; 0 while it is not watched.
    heights: Vec<AtomicU64>,
    /// The greatest of them.
    head: watch::Sender<u64>,
    /// The greatest height that a node has had. No quorum of the same chain is below it.
    seen: AtomicU64,
    /// Any node that has a quorum.
    quorum: NodeClient,
    /// Why the streams that are open at that moment must end.
    outage: watch::Sender<&'static str>,
    wanted: Notify,
    cache: Mutex<Cache>,
    failures: Mutex<ReadFailures>,
    /// One new and one old block are read at a time, so that replaying history does not delay live streams.
    reading_new: tokio::sync::Mutex<()>,
    reading_old: tokio::sync::Mutex<()>,
}

impl Feed {
    /// Creates an idle feed for the nodes at these sockets.
    pub fn new(client: &NodeClient, sockets: &[PathBuf]) -> Arc<Self> {
        Arc::new(Self {
            nodes: sockets.iter().map(|socket| client.sibling(socket, TIMEOUT).local()).collect(),
            preferred: AtomicUsize::new(0),
            heights: sockets.iter().map(|_| AtomicU64::new(0)).collect(),
            head: watch::Sender::new(0),
            seen: AtomicU64::new(0),
            quorum: NodeClient::of_any(sockets.to_vec(), TIMEOUT).paced().patient(),
            outage: watch::Sender::new(""),
            wanted: Notify::new(),
            cache: Mutex::default(),
            failures: Mutex::default(),
            reading_new: tokio::sync::Mutex::default(),
            reading_old: tokio::sync::Mutex::default(),
        })
    }

    /// The number of subscribers.
    pub fn listeners(&self) -> usize {
        self.head.receiver_count()
    }

    /// Watches the nodes whenever there are subscribers. Never returns.
    pub async fn follow(&self) {
        let follow_node = async |at| {
            loop {
                if let Err(error) = self.watch(at).await {
                    tracing::debug!("cannot watch a node for new blocks: {error}");
                }
                self.lost(at);
                sleep(RETRY_DELAY).await;
            }
        };
        loop {
            self.wanted.notified().await;
            tokio::select! {
                _ = join_all((0..self.nodes.len()).map(&follow_node)) => {}
                () = self.probe() => {}
                () = self.head.closed() => {}
            }
            for at in 0..self.nodes.len() {
                self.lost(at);
            }
            self.seen.store(0, Ordering::Relaxed);
        }
    }

    /// Subscribes to the greatest height of any node.
    pub(crate) fn listen(&self) -> watch::Receiver<u64> {
        let head = self.head.subscribe();
        self.wanted.notify_one();
        head
    }

    /// Changes when the feed can no longer vouch that it is current.
    pub(crate) fn outages(&self) -> watch::Receiver<&'static str> {
        self.outage.subscribe()
    }

    /// Returns the events of the block at this height. After an error, the next call tries the next node.
    pub(crate) async fn block(&self, height: u64) -> Result<Arc<Events>, ApiError> {
        if let Some(events) = self.cache().get(height) {
            return Ok(events);
        }
        let result = self.read(height).await;
        match &result {
            Ok(_) => self.failures().clear(height),
            Err(error) => {
                let is_warning_due = self.failures().record(height, Instant::now());
                if is_warning_due {
                    tracing::warn!(
                        "event streams are stuck at block {height}, because reading it keeps failing: {error}"
                    );
                }
            }
        }
        result
    }

    /// Reads a block that was not in the cache, and caches it.
    async fn read(&self, height: u64) -> Result<Arc<Events>, ApiError> {
        let is_new = self.head.borrow().saturating_sub(height) < NEW_BLOCKS;
        let _guard = if is_new { &self.reading_new } else { &self.reading_old }.lock().await;
        // The previous holder of the lock may have read it.
        if let Some(events) = self.cache().get(height) {
            return Ok(events);
        }
        let before_ms = height.checked_sub(1).and_then(|before| self.cache().get(before)).map(|before| before.time_ms);
        let at = self.node_with(height)?;
        let move_on = |_: &ApiError| self.preferred.store((at + 1) % self.nodes.len(), Ordering::Relaxed);
        let calendar = self.calendar(at).await.inspect_err(move_on)?;
        let events = Events::read(&self.nodes[at], height, before_ms, &calendar).await.inspect_err(move_on)?;
        let last_old = self.head.borrow().saturating_sub(NEW_BLOCKS);
        if height < last_old && events.count() < READ_AHEAD / 4 && self.cache().get(height + 1).is_none() {
            // After an error, the subscriber reads these blocks one by one and gets the error then.
            for later in events.read_ahead(&self.nodes[at], last_old, &calendar).await.unwrap_or_default() {
                self.cache().insert(later);
            }
        }
        Ok(self.cache().insert(events))
    }

    /// Reads the ledger's time zone, and drops the events that were dated in another one.
    async fn calendar(&self, at: usize) -> Result<Calendar, ApiError> {
        let calendar = match self.nodes[at].calendar().await {
            // Payments carry their own dates, so this must not hold back their events.
            Err(error) if error.code == UNKNOWN_TIME_ZONE => Calendar::default(),
            read => read?,
        };
        let mut cache = self.cache();
        if cache.time_zone.as_deref() != calendar.time_zone() {
            *cache = Cache { time_zone: calendar.time_zone().map(str::to_owned), ..Cache::default() };
        }
        Ok(calendar)
    }

    /// Chooses a watched node that has this block. Any other node might serve a block of another chain.
    fn node_with(&self, height: u64) -> Result<usize, ApiError> {
        let preferred = self.preferred.load(Ordering::Relaxed);
        let mut order = (preferred..self.nodes.len()).chain(0..preferred);
        order.find(|at| self.heights[*at].load(Ordering::Relaxed) >= height).ok_or_else(|| {
            ApiError::new(FailKind::NotExecuted, "lagging", format!("none of this gateway's nodes has block {height}"))
        })
    }

    /// Has every block read from a node again.
    pub(crate) fn clear_cache(&self) {
        *self.cache() = Cache::default();
    }

    async fn watch(&self, at: usize) -> Result<(), ApiError> {
        // A dedicated connection, so that unread events cannot block the response below.
        let mut events = self.nodes[at].sibling(self.nodes[at].socket().await, TIMEOUT).watch(Interest::Blocks).await?;
        // Until a node follows a leader, it may be on a fork and not know it yet. It ends the watch once it does know.
        loop {
            match events.next().await? {
                Some(WatchEvent::Role { leader: Some(_), .. }) => break,
                Some(_) => {}
                None => return Ok(()),
            }
        }
        let height = self.nodes[at].status().await?.height;
        // The node may have been restored from a backup while it was not watched.
        self.clear_cache();
        self.reached(at, height);
        while let Some(event) = events.next().await? {
            if let WatchEvent::Block { height, .. } = event {
                self.reached(at, height);
            }
        }
        Ok(())
    }

    /// Records a node's height.
    fn reached(&self, at: usize, height: u64) {
        self.heights[at].store(height, Ordering::Relaxed);
        self.seen.fetch_max(height, Ordering::Relaxed);
        if height > *self.head.borrow() {
            self.preferred.store(at, Ordering::Relaxed);
            self.head.send_replace(height);
        }
    }

    /// Records that a node is no longer watched. It may return with a shorter or a different chain.
    fn lost(&self, at: usize) {
        if self.heights[at].swap(0, Ordering::Relaxed) > 0 {
            self.clear_cache();
            let head = self.heights.iter().map(|height| height.load(Ordering::Relaxed)).max();
            self.head.send_replace(head.unwrap_or(0));
        }
    }

    /// Reports an outage whenever the nodes have not caught up with a quorum for a whole timeout, or the chain has shrunk.
    async fn probe(&self) {
        let mut current_at = Instant::now();
        let mut last_head = 0;
        let mut last_quorum = 0;
        loop {
            sleep(PROBE_INTERVAL).await;
            let head = *self.head.borrow();
            let seen = self.seen.load(Ordering::Relaxed);
            if let Ok(quorum) = self.quorum.newest_height().await {
                if quorum < seen {
                    self.seen.store(quorum, Ordering::Relaxed);
                    self.outage.send_replace("the ledger's height has decreased");
                }
                // A node that is catching up still delivers.
                if head >= last_quorum || head > last_head {
                    current_at = Instant::now();
                }
                last_head = head;
                last_quorum = quorum;
            }
            if current_at.elapsed() >= self.quorum.timeout() {
                tracing::warn!("closing event streams: none of this gateway's nodes is in sync with a quorum");
                self.outage.send_replace("none of this gateway's nodes is in sync with a quorum");
                current_at = Instant::now();
            }
        }
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn failures(&self) -> MutexGuard<'_, ReadFailures> {
        self.failures.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The most recently read blocks.
#[derive(Debug, Default)]
struct Cache {
    blocks: HashMap<u64, Arc<Events>>,
    /// Height and bytes of each, in the order in which they were read.
    order: VecDeque<(u64, usize)>,
    bytes: usize,
    time_zone: Option<String>,
}

impl Cache {
    fn get(&self, height: u64) -> Option<Arc<Events>> {
        self.blocks.get(&height).cloned()
    }

    fn insert(&mut self, events: Events) -> Arc<Events> {
        let height = events.height;
        let bytes = events.bytes();
        self.bytes += bytes;
        while self.bytes > CACHE_BYTES_MAX
            && let Some((height, bytes)) = self.order.pop_front()
        {
            self.blocks.remove(&height);
            self.bytes -= bytes;
        }
        self.order.push_back((height, bytes));
        Arc::clone(self.blocks.entry(height).or_insert(Arc::new(events)))
    }
}

#[cfg(test)]
mod tests {
    use super::{CACHE_BYTES_MAX, Cache, Events};

    #[test]
    fn cache_is_bounded_in_bytes_and_keeps_the_last_block() {
        let mut cache = Cache::default();
        let heights = |cache: &Cache| (0..10).filter(|height| cache.get(*height).is_some()).collect::<Vec<_>>();
        for height in [5, 6, 7, 8, 0] {
            cache.insert(Events::of_bytes(height, CACHE_BYTES_MAX / 4));
        }
        assert_eq!(heights(&cache), [0, 7, 8]);
        cache.insert(Events::of_bytes(9, CACHE_BYTES_MAX));
        assert_eq!(heights(&cache), [9]);
    }
}
