//! Lets concurrent requests share a write.
//!
//! Tokio's multi-threaded scheduler runs a task that was just woken before all others. Without the pause here, each
//! request would be written alone, at the cost of a system call and of waking the server.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::Poll;

use tokio::io::AsyncWrite;

use super::STALL;
use crate::queue::Queue;

/// [`Queue::write_to`], except that while `is_shared`, the tasks that are ready to run get their turn before a write.
/// It never waits for a timer or for I/O.
pub(super) async fn write(
    queue: &Queue,
    socket: &mut (impl AsyncWrite + Unpin),
    is_shared: impl Fn() -> bool,
) -> io::Result<()> {
    let mut writing = pin!(queue.write_to(socket, STALL));
    let mut has_yielded = false;
    poll_fn(move |cx| {
        has_yielded = !has_yielded && !queue.is_empty() && is_shared();
        if has_yielded {
            // Unlike after `yield_now`, another worker can steal the task, so one long task does not hold it up.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        writing.as_mut().poll(cx)
    })
    .await
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::pin::Pin;
    use std::task::{Context, Waker};

    use super::*;
    use crate::frame::Frame;

    /// Records the size of each write.
    struct Sizes(Vec<usize>);

    impl AsyncWrite for Sizes {
        fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
            self.0.push(bytes.len());
            Poll::Ready(Ok(bytes.len()))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    /// Queues four frames of five bytes, and runs the writer after each.
    fn writes(is_shared: bool) -> Vec<usize> {
        let queue = Queue::new(8, 100);
        let mut sizes = Sizes(Vec::new());
        let mut writing = Box::pin(write(&queue, &mut sizes, || is_shared));
        for _ in 0..4 {
            queue.push(Frame::plain(vec![0])).unwrap();
            assert!(writing.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        drop(writing);
        sizes.0
    }

    #[tokio::test]
    async fn shared_connection_yields_once_before_each_write() {
        assert_eq!(writes(true), [10, 10]);
        assert_eq!(writes(false), [5, 5, 5, 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn writer_resumes_without_a_further_request() {
        let queue = Queue::new(8, 100);
        let mut sizes = Sizes(Vec::new());
        queue.push(Frame::plain(vec![0])).unwrap();
        queue.close();
        let begun = tokio::time::Instant::now();
        tokio::time::timeout(STALL, write(&queue, &mut sizes, || true)).await.unwrap().unwrap();
        assert_eq!((sizes.0, tokio::time::Instant::now()), (vec![5], begun));
    }
}
