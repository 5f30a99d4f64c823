//! A queue in which the reads, or the batches, of all tokens wait their turn.
//!
//! A read first waits for one of its token's places, and then for a shared one, both in order of arrival. However many
//! reads a token sends, only a few of them are therefore ahead of another token's. The limit on a token's requests in
//! flight bounds the queue.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use raftbank_client::ledger::Author;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// A read that has waited this long is turned away.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// The places of one kind of read.
#[derive(Debug)]
pub struct Queue {
    each_max: usize,
    each: Mutex<HashMap<Author, Weak<Semaphore>>>,
    all: Arc<Semaphore>,
}

/// The right to run a read, until it is dropped.
#[derive(Debug)]
pub struct Turn {
    _places: [OwnedSemaphorePermit; 2],
}

impl Queue {
    /// Lets this many reads run per token, and in total.
    pub fn new(each_max: usize, all_max: usize) -> Self {
        Self { each_max, each: Mutex::default(), all: Arc::new(Semaphore::new(all_max)) }
    }

    /// Waits for a turn; `None` if that takes too long.
    pub async fn wait(&self, token: &Author) -> Option<Turn> {
        self.wait_for(token, 1).await
    }

    /// Waits for this many places, or for all of the token's if it has fewer.
    pub async fn wait_for(&self, token: &Author, places: usize) -> Option<Turn> {
        let places = u32::try_from(places.min(self.each_max)).ok()?;
        let turn = async {
            let own = self.places_of(token).acquire_many_owned(places).await.ok()?;
            Some(Turn { _places: [Arc::clone(&self.all).acquire_many_owned(places).await.ok()?, own] })
        };
        timeout(WAIT_MAX, turn).await.ok()?
    }

    fn places_of(&self, token: &Author) -> Arc<Semaphore> {
        let mut each = self.each.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(places) = each.get(token).and_then(Weak::upgrade) {
            return places;
        }
        // Idle tokens are forgotten before the map would grow.
        if each.len() == each.capacity() {
            each.retain(|_, places| places.strong_count() > 0);
        }
        let places = Arc::new(Semaphore::new(self.each_max));
        each.insert(token.clone(), Arc::downgrade(&places));
        places
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reads_wait_fairly_and_for_a_bounded_time() {
        let queue = Queue::new(2, 1);
        let served = Mutex::new(String::new());
        let read = async |name: &str| {
            let _turn = queue.wait(&Author::parse(name).unwrap()).await.unwrap();
            served.lock().unwrap().push_str(name);
            sleep(Duration::from_millis(1)).await;
        };
        join_all(["a", "a", "a", "a", "a", "b"].map(read)).await;
        assert_eq!(*served.lock().unwrap(), "aabaaa");

        let token = Author::parse("a").unwrap();
        let stuck = queue.wait(&token).await;
        assert!(queue.wait(&token).await.is_none());
        drop(stuck);
        assert!(queue.wait(&token).await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn oversized_batch_takes_all_places_of_its_token_and_no_others() {
        let queue = Queue::new(4, 6);
        let [a, b] = ["a", "b"].map(|name| Author::parse(name).unwrap());
        let _turn = queue.wait_for(&a, 100).await.unwrap();
        assert!(queue.wait(&a).await.is_none());
        assert!(queue.wait_for(&b, 2).await.is_some());
        assert!(queue.wait_for(&b, 3).await.is_none());
    }
}
