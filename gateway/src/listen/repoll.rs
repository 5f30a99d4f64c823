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
pub(super) async fn run<F: Future>(mut future: Pin<&mut F>) -> F::Output {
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

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::pin::pin;
    use std::task::Poll;

    use super::*;

    #[derive(Default)]
    struct Wakes(AtomicU8);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn one_wake_during_a_poll_is_absorbed_and_all_others_reach_the_task() {
        let self_wakes = Cell::new(0);
        let polls = Cell::new(0);
        let kept = RefCell::new(None);
        let future = pin!(poll_fn(|cx| {
            polls.set(polls.get() + 1);
            if polls.get() <= self_wakes.get() {
                cx.waker().wake_by_ref();
            }
            kept.replace(Some(cx.waker().clone()));
            Poll::<()>::Pending
        }));
        let mut running = pin!(run(future));
        let wakes = Arc::new(Wakes::default());
        let task = Waker::from(Arc::clone(&wakes));
        // The polls that wake, the polls of the future, and the wakes of the task.
        for (wanted, polled, woken) in [(0, 1, 0), (1, 2, 0), (9, 2, 1), (0, 1, 0)] {
            self_wakes.set(wanted);
            assert!(running.as_mut().poll(&mut Context::from_waker(&task)).is_pending());
            assert_eq!((polls.take(), wakes.0.load(Ordering::Relaxed)), (polled, woken), "{wanted}");
            kept.take().unwrap().wake();
            assert_eq!(wakes.0.swap(0, Ordering::Relaxed), 1, "the task is scheduled, once");
        }
    }
}
