//! The names of the users at the other end of a socket.
//!
//! A name may come from a directory service that is slow or down, so it is looked up on a thread of its own, and only
//! that user's connections wait. It is looked up once for each connection and not cached beyond it, because a uid can
//! pass to another user.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// The maximum number of concurrent lookups, one per uid. A hung lookup cannot be cancelled and keeps its thread.
const LOOKUPS_MAX: usize = 256;

type Lookup = watch::Receiver<Option<Arc<str>>>;

/// Looks up names for all connections of a server.
#[derive(Debug)]
pub struct UserNames {
    name_of: fn(u32) -> String,
    in_progress: Mutex<HashMap<u32, Lookup>>,
}

impl UserNames {
    /// `name_of` may block.
    pub fn new(name_of: fn(u32) -> String) -> Arc<Self> {
        Arc::new(Self { name_of, in_progress: Mutex::default() })
    }

    /// Starts a lookup, or joins the one in progress. Returns `None` if no thread is available.
    fn start(self: &Arc<Self>, uid: u32) -> Option<Lookup> {
        let mut in_progress = self.in_progress();
        if let Some(lookup) = in_progress.get(&uid) {
            return Some(lookup.clone());
        }
        if in_progress.len() >= LOOKUPS_MAX {
            return None;
        }
        let names = Arc::clone(self);
        let (result, lookup) = watch::channel(None);
        let look_up = move || {
            let name = (names.name_of)(uid);
            names.in_progress().remove(&uid);
            result.send_replace(Some(name.into()));
        };
        std::thread::Builder::new().name("user-name".to_owned()).spawn(look_up).ok()?;
        in_progress.insert(uid, lookup.clone());
        Some(lookup)
    }

    fn in_progress(&self) -> MutexGuard<'_, HashMap<u32, Lookup>> {
        self.in_progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The user of one connection.
#[derive(Debug)]
pub(crate) struct User {
    names: Arc<UserNames>,
    pub uid: u32,
    /// The lookup, and when it started.
    lookup: Option<(Lookup, Instant)>,
    name: Option<Arc<str>>,
}

impl User {
    /// Looks nothing up yet.
    pub fn new(names: Arc<UserNames>, uid: u32) -> Self {
        Self { names, uid, lookup: None, name: None }
    }

    /// Returns the name, waiting until `timeout` after the first call at most. A later call may still get it.
    pub async fn name(&mut self, timeout: Duration) -> Option<Arc<str>> {
        if self.name.is_none() {
            if self.lookup.is_none() {
                self.lookup = Some((self.names.start(self.uid)?, Instant::now()));
            }
            let (lookup, started) = self.lookup.as_mut()?;
            let name = timeout_at(*started + timeout, lookup.wait_for(Option::is_some)).await.ok()?.ok()?;
            self.name.clone_from(&name);
        }
        self.name.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    const LONG: Duration = Duration::from_secs(30);

    #[tokio::test]
    async fn name_is_cached_per_connection() {
        static LOOKUPS: AtomicU32 = AtomicU32::new(0);
        let names = UserNames::new(|_| format!("user{}", LOOKUPS.fetch_add(1, Ordering::Relaxed)));
        let mut first = User::new(Arc::clone(&names), 7);
        let mut second = User::new(names, 7);
        assert_eq!(first.name(LONG).await.as_deref(), Some("user0"));
        assert_eq!(second.name(LONG).await.as_deref(), Some("user1"));
        assert_eq!(first.name(LONG).await.as_deref(), Some("user0"));
    }

    #[tokio::test]
    async fn hung_lookup_uses_one_thread_and_delays_no_other_user() {
        static DIRECTORY: Barrier = Barrier::new(2);
        let names = UserNames::new(|uid| {
            if uid == 7 {
                DIRECTORY.wait();
            }
            format!("user{uid}")
        });
        let mut waiting = [7, 7].map(|uid| User::new(Arc::clone(&names), uid));
        for user in &mut waiting {
            assert_eq!(user.name(Duration::from_millis(1)).await, None);
        }
        assert_eq!(User::new(Arc::clone(&names), 8).name(LONG).await.as_deref(), Some("user8"));
        DIRECTORY.wait();
        for user in &mut waiting {
            assert_eq!(user.name(LONG).await.as_deref(), Some("user7"));
        }
    }
}
