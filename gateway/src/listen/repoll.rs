//! Keeps a connection that wakes itself out of the scheduler.
//!
//! hyper wakes its own task whenever a handler reads a request body. Tokio takes that for a yield: it queues the task
//! behind all others and wakes an idle worker thread, once per payment and for nothing.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Wake, Waker};

use futures_util::task::AtomicWaker;

/// The future is being polled, and will be polled again if it is woken meanwhile.
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// Runs `future`, and polls it again at once if it was woken during a poll. Only once in a row, so that a future that
/// keeps yielding still lets other tasks run.
pub async fn run<F: Future>(mut future: Pin<&mut F>) -> F::Output {
    let filter = Arc::new(WakeFilter::default());
    let waker = Waker::from(Arc::clone(&filter));
    poll_fn(|cx| {
        filter.task.register(cx.waker());
        let mut cx = Context::from_waker(&waker);
        filter.state.swap(POLLING, Ordering::AcqRel);
        let poll = future.as_mut().poll(&mut cx);
        let is_woken = filter.state.swap(0, Ordering::AcqRel) & WOKEN != 0;
        if is_woken && poll.is_pending() { future.as_mut().poll(&mut cx) } else { poll }
    })
    .await
}

#[derive(Default)]
struct WakeFilter {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wake for WakeFilter {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) & POLLING == 0 {
            self.task.wake();
        }
    }
}
