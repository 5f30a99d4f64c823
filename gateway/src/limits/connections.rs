//! The open connections. At a limit, the one that has been idle longest makes room for a new one.
//!
//! Otherwise a program that leaks connections would lock out every other one at its address, health checks included.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// In place of [`Slot::idle_since`], while a request is being served.
const BUSY: u64 = u64::MAX;
/// Likewise, while the end of a response is still in this process's buffers.
const FLUSHING: u64 = u64::MAX - 1;

/// The open connections of all addresses.
#[derive(Debug)]
pub struct Connections {
    per_address_max: usize,
    total_max: usize,
    /// Gives the ids of connections, and orders the moments at which they became idle.
    clock: AtomicU64,
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    by_address: HashMap<IpAddr, BTreeMap<u64, Arc<Slot>>>,
    total: usize,
}

#[derive(Debug)]
struct Slot {
    id: u64,
    address: IpAddr,
    idle_since: AtomicU64,
    evicted: Notify,
}

/// A connection's place, which is released when it is dropped.
#[derive(Debug)]
pub struct Connection {
    slot: Arc<Slot>,
    of: Arc<Connections>,
}

/// Keeps a connection from being evicted.
#[derive(Debug)]
pub struct Busy(Arc<Connection>);

impl Connections {
    pub fn new(per_address_max: usize, total_max: usize) -> Arc<Self> {
        Arc::new(Self { per_address_max, total_max, clock: AtomicU64::new(0), open: Mutex::default() })
    }

    /// Admits a connection, unless a limit is reached and all that count towards it are busy.
    pub fn admit(self: &Arc<Self>, address: IpAddr) -> Option<Arc<Connection>> {
        let mut open = self.lock();
        if open.by_address.get(&address).is_some_and(|slots| slots.len() >= self.per_address_max) {
            open.evict(Some(address))?;
        } else if open.total >= self.total_max {
            open.evict(None)?;
        }
        let id = self.tick();
        let slot = Arc::new(Slot { id, address, idle_since: AtomicU64::new(id), evicted: Notify::new() });
        open.by_address.entry(address).or_default().insert(id, Arc::clone(&slot));
        open.total += 1;
        Some(Arc::new(Connection { slot, of: Arc::clone(self) }))
    }

    /// Evicts an idle connection to free its file descriptor. Returns false if there is none.
    pub fn make_room(&self) -> bool {
        self.lock().evict(None).is_some()
    }

    pub fn count(&self) -> usize {
        self.lock().total
    }

    fn tick(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::Relaxed)
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Open {
    fn evict(&mut self, address: Option<IpAddr>) -> Option<()> {
        let candidates = self.by_address.iter().filter(|(each, _)| address.is_none_or(|address| address == **each));
        let slots = candidates.flat_map(|(_, slots)| slots.values());
        let times = slots.map(|slot| (slot.idle_since.load(Ordering::Relaxed), slot));
        let (_, oldest) = times.filter(|(since, _)| *since < FLUSHING).min_by_key(|(since, _)| *since)?;
        let oldest = Arc::clone(oldest);
        self.remove(&oldest);
        oldest.evicted.notify_one();
        Some(())
    }

    fn remove(&mut self, slot: &Slot) {
        let Some(slots) = self.by_address.get_mut(&slot.address) else { return };
        if slots.remove(&slot.id).is_some() {
            self.total -= 1;
        }
        if slots.is_empty() {
            self.by_address.remove(&slot.address);
        }
    }
}

impl Connection {
    /// Marks the start of a request. Keep the result until its response is sent.
    pub fn begin(self: &Arc<Self>) -> Busy {
        self.slot.idle_since.store(BUSY, Ordering::Relaxed);
        Busy(Arc::clone(self))
    }

    /// Notes that the kernel has all that was written, and will deliver it even after a close.
    pub fn flushed(&self) {
        if self.slot.idle_since.load(Ordering::Relaxed) == FLUSHING {
            self.slot.idle_since.store(self.of.tick(), Ordering::Relaxed);
        }
    }

    /// Whether a request has begun whose response the kernel does not have yet.
    pub fn is_busy(&self) -> bool {
        self.slot.idle_since.load(Ordering::Relaxed) >= FLUSHING
    }

    /// Returns once the connection must be closed.
    pub async fn evicted(&self) {
        self.slot.evicted.notified().await;
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.slot.idle_since.store(FLUSHING, Ordering::Relaxed);
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.of.lock().remove(&self.slot);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn longest_idle_connection_makes_room_and_busy_ones_stay() {
        let connections = Connections::new(3, 4);
        let admit = |host: u8| connections.admit(IpAddr::from([127, 0, 0, host]));
        let is_evicted = |connection: &Arc<Connection>| connection.evicted().now_or_never().is_some();
        let [stranger, streaming, used, unused] = [2, 1, 1, 1].map(|host| admit(host).unwrap());
        let _stream = streaming.begin();
        drop(used.begin());
        assert!(used.is_busy(), "its response may still be buffered");
        used.flushed();

        let fourth = admit(1).unwrap();
        assert_eq!([&stranger, &streaming, &used, &unused].map(is_evicted), [false, false, false, true]);
        let _requests = [used.begin(), fourth.begin()];
        assert!(admit(1).is_none());
        let newcomer = admit(3).unwrap();
        assert!(is_evicted(&stranger));
        drop([stranger, unused]);
        assert_eq!(connections.count(), 4);
        assert!(connections.make_room());
        assert!(is_evicted(&newcomer));
        assert!(!connections.make_room());
    }
}
