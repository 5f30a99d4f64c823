//! Caches the state at the past height of the last balance proof.
//!
//! Rebuilding a state takes time in proportion to all accounts, and after an attestation every customer asks for the
//! same height. Only one state is cached, because it is as large as the node's own, and only while it is in use.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

/// A state is dropped after a whole period of this length without a proof.
const IDLE_PERIOD: Duration = Duration::from_secs(300);

struct Cached<T> {
    height: u64,
    state: T,
    /// Since the last period ended.
    was_used: bool,
}

/// The lock is held only to read a state, never to build or free one, so the node's own thread may take it.
pub struct PastState<T> {
    cached: Mutex<Option<Cached<T>>>,
    filled: Notify,
}

impl<T: Send + 'static> PastState<T> {
    /// An empty cache, with the task that empties it again.
    pub fn start() -> Arc<Self> {
        let cache = Arc::new(Self::empty());
        tokio::spawn(Arc::clone(&cache).drop_when_idle());
        cache
    }

    fn empty() -> Self {
        Self { cached: Mutex::new(None), filled: Notify::new() }
    }

    /// Reads the state at this height, if it is the one that is cached.
    pub fn read<R>(&self, height: u64, read: impl FnOnce(&T) -> R) -> Option<R> {
        let mut cached = self.lock();
        let cached = cached.as_mut().filter(|cached| cached.height == height)?;
        cached.was_used = true;
        Some(read(&cached.state))
    }

    /// Reads the state at this height, which replaces the cached one if it has to be built. Blocks.
    pub fn read_or_build<R, E>(
        &self,
        height: u64,
        build: impl FnOnce() -> Result<T, E>,
        read: impl Fn(&T) -> Result<R, E>,
    ) -> Result<R, E> {
        if let Some(result) = self.read(height, &read) {
            return result;
        }
        // Freed first, so that two past states never share the memory.
        drop(self.replace(None));
        let state = build()?;
        let result = read(&state);
        drop(self.replace(Some(Cached { height, state, was_used: true })));
        self.filled.notify_one();
        result
    }

    /// Drops a state that the period has not used. Returns whether one is still cached. Blocks.
    fn end_period(&self) -> bool {
        let mut cached = self.lock();
        let idle = cached.take_if(|cached| !std::mem::take(&mut cached.was_used));
        let is_cached = cached.is_some();
        drop(cached);
        drop(idle);
        is_cached
    }

    async fn drop_when_idle(self: Arc<Self>) {
        loop {
            self.filled.notified().await;
            let mut is_cached = true;
            while is_cached {
                tokio::time::sleep(IDLE_PERIOD).await;
                let cache = Arc::clone(&self);
                is_cached = tokio::task::spawn_blocking(move || cache.end_period()).await.unwrap_or(false);
            }
        }
    }

    fn replace(&self, new: Option<Cached<T>>) -> Option<Cached<T>> {
        std::mem::replace(&mut *self.lock(), new)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Cached<T>>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::Arc;

    use super::PastState;

    #[test]
    fn builds_a_height_once_and_keeps_only_one_state() {
        let cache = PastState::empty();
        let alive = Arc::new(());
        let builds = Cell::new(0);
        let prove = |height: u64| {
            let build = || {
                assert_eq!(Arc::strong_count(&alive), 1, "the older state is freed first");
                builds.set(builds.get() + 1);
                Ok::<_, ()>((height, Arc::clone(&alive)))
            };
            assert_eq!(cache.read_or_build(height, build, |state| Ok(state.0)), Ok(height));
            builds.get()
        };
        assert_eq!([7, 7, 7, 8, 8, 7].map(prove), [1, 1, 1, 2, 2, 3]);
        assert_eq!((cache.read(7, |state| state.0), cache.read(8, |state| state.0)), (Some(7), None));
    }

    #[test]
    fn drops_the_state_after_an_idle_period() {
        let cache = PastState::empty();
        assert_eq!(cache.read_or_build(7, || Err("gone"), |()| Ok(())), Err("gone"));
        assert!(!cache.end_period());
        assert_eq!(cache.read_or_build(7, || Ok::<_, ()>(()), |()| Ok(())), Ok(()));
        for _ in 0..3 {
            assert!(cache.end_period());
            assert!(cache.read(7, |()| ()).is_some());
        }
        assert_eq!([cache.end_period(), cache.end_period()], [true, false]);
        assert!(cache.read(7, |()| ()).is_none());
    }
}
