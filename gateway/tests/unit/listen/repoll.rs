use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use raftbank_httpd::internals::listen::repoll::*;

#[derive(Default)]
struct Wakes(AtomicU8);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn one_wake_during_a_poll_is_absorbed_and_all_others_reach_the_task() {
    let (self_wakes, polls, kept) = (Cell::new(0), Cell::new(0), RefCell::new(None));
    let future = pin!(poll_fn(|cx| {
        polls.set(polls.get() + 1);
        if polls.get() <= self_wakes.get() {
            cx.waker().wake_by_ref();
        }
        kept.replace(Some(cx.waker().clone()));
        Poll::<()>::Pending
    }));
    let (mut running, wakes) = (pin!(run(future)), Arc::new(Wakes::default()));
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
