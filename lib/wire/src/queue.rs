//! A bounded queue of frames to be written to a socket.
//!
//! Bounded by count and by bytes. The writer passes all waiting frames to the socket in one call, so a single frame
//! leaves at once and a burst is batched.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::control::{Seal, TAG};
use crate::frame::Frame;

/// The maximum number of frames per write. Each is up to two slices, and Linux accepts 1,024.
const BATCH_FRAMES_MAX: usize = 64;
/// The maximum number of bytes per write, unless a single frame is larger.
const BATCH_BYTES_MAX: usize = 256 << 10;
/// Batches up to this size are copied into one buffer, which is cheaper than a vectored write.
const COPIED_BYTES_MAX: usize = 16 << 10;

/// The reason why a frame was rejected. No byte of it will be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejected {
    /// The queue is full.
    Full,
    /// The queue is closed.
    Closed,
}

/// The queue, shared by any number of senders and one writer task.
#[derive(Debug)]
pub struct Queue {
    frames_max: usize,
    bytes_max: usize,
    inner: Mutex<Inner>,
    /// Signalled when a frame is queued or the queue is closed.
    ready: Notify,
    /// Signalled when frames leave or the queue is closed.
    room: Notify,
    /// `room` for blocking threads.
    room_for_threads: Condvar,
    /// Seals the control frames of a relay connection as they are written.
    seal: OnceLock<Seal>,
    /// The bytes in this queue and all others that share the counter.
    all: Arc<AtomicUsize>,
}

#[derive(Debug, Default)]
struct Inner {
    frames: VecDeque<Frame>,
    bytes: usize,
    closed: bool,
    /// The threads waiting in [`Queue::push_blocking`]. Notifying costs a system call even if there are none.
    threads: usize,
}

impl Queue {
    /// Creates a queue with these limits. A single frame above `bytes_max` fits into an empty queue.
    pub fn new(frames_max: usize, bytes_max: usize) -> Arc<Self> {
        Self::counted(frames_max, bytes_max, Arc::default())
    }

    /// [`Queue::new`] with a shared counter of queued bytes.
    pub(crate) fn counted(frames_max: usize, bytes_max: usize, all: Arc<AtomicUsize>) -> Arc<Self> {
        Arc::new(Self {
            frames_max,
            bytes_max,
            inner: Mutex::default(),
            ready: Notify::new(),
            room: Notify::new(),
            room_for_threads: Condvar::new(),
            seal: OnceLock::new(),
            all,
        })
    }

    /// Seals all control frames that are written from now on. Only for a queue of tagged frames.
    pub fn seal_control(&self, seal: Seal) -> &Seal {
        self.seal.get_or_init(|| seal)
    }

    /// Appends a frame, if there is room.
    ///
    /// # Errors
    /// The queue is full or closed.
    pub fn push(&self, frame: Frame) -> Result<(), Rejected> {
        self.put(frame, false).map_err(|(_, rejected)| rejected)
    }

    /// [`Queue::push`] that returns a rejected frame.
    ///
    /// # Errors
    /// The queue is full or closed.
    pub(crate) fn offer(&self, frame: Frame) -> Result<(), Frame> {
        self.put(frame, false).map_err(|(frame, _)| frame)
    }

    /// Appends a frame even to a full queue; for senders that are bounded in another way.
    ///
    /// # Errors
    /// The queue is closed.
    pub fn push_over(&self, frame: Frame) -> Result<(), Rejected> {
        self.put(frame, true).map_err(|(_, rejected)| rejected)
    }

    /// Appends a frame as soon as there is room.
    ///
    /// # Errors
    /// The queue is closed. The caller must bound the wait, which is cancel safe.
    pub async fn push_wait(&self, mut frame: Frame) -> Result<(), Rejected> {
        loop {
            let room = self.room.notified();
            tokio::pin!(room);
            // Register first, so that room made between the check and the wait is not missed.
            room.as_mut().enable();
            match self.put(frame, false) {
                Err((returned, Rejected::Full)) => frame = returned,
                Err((_, Rejected::Closed)) => return Err(Rejected::Closed),
                Ok(()) => return Ok(()),
            }
            room.await;
        }
    }

    /// As [`Queue::push_wait`], for a thread, and for at most `limit`.
    ///
    /// # Errors
    /// The queue is closed, or still full after `limit`.
    pub fn push_blocking(&self, frame: Frame, limit: Duration) -> Result<(), Rejected> {
        let deadline = Instant::now() + limit;
        let mut inner = self.lock();
        loop {
            if inner.closed {
                return Err(Rejected::Closed);
            }
            if self.has_room(&inner, &frame) {
                self.add(&mut inner, frame);
                drop(inner);
                self.ready.notify_one();
                return Ok(());
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(Rejected::Full);
            }
            inner.threads += 1;
            inner = self.room_for_threads.wait_timeout(inner, left).unwrap_or_else(PoisonError::into_inner).0;
            inner.threads -= 1;
        }
    }

    /// Removes the queued frames for which `keep` is false, and returns their number.
    pub fn retain(&self, mut keep: impl FnMut(&Frame) -> bool) -> usize {
        let mut inner = self.lock();
        let before = inner.frames.len();
        inner.frames.retain(|frame| keep(frame));
        let bytes = inner.frames.iter().map(Frame::wire_bytes).sum();
        self.subtract(&mut inner, bytes);
        let removed = before - inner.frames.len();
        if removed > 0 {
            self.made_room(inner);
        }
        removed
    }

    /// The number of queued frames.
    pub fn len(&self) -> usize {
        self.lock().frames.len()
    }

    /// True if no frame is queued.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of queued bytes.
    pub fn bytes(&self) -> usize {
        self.lock().bytes
    }

    /// The bytes in all queues that share this one's counter.
    pub(crate) fn bytes_of_all(&self) -> usize {
        self.all.load(Ordering::Relaxed)
    }

    /// Rejects further frames. Queued ones are still written.
    pub fn close(&self) {
        let mut inner = self.lock();
        inner.closed = true;
        self.made_room(inner);
        self.ready.notify_one();
    }

    /// Rejects further frames and drops the queued ones.
    pub fn discard(&self) {
        let mut inner = self.lock();
        inner.closed = true;
        self.subtract(&mut inner, 0);
        inner.frames.clear();
        self.made_room(inner);
        self.ready.notify_one();
    }

    /// True if further frames are rejected.
    pub fn is_closed(&self) -> bool {
        self.lock().closed
    }

    /// Writes frames until the queue is closed and empty. One task at a time.
    ///
    /// # Errors
    /// A write failed, or made no progress for `stall` (`TimedOut`).
    pub async fn write_to<W: AsyncWrite + Unpin>(&self, writer: &mut W, stall: Duration) -> io::Result<()> {
        let mut batch = Vec::new();
        loop {
            if self.take(&mut batch) {
                return Ok(());
            }
            if batch.is_empty() {
                self.ready.notified().await;
                continue;
            }
            if let Some(seal) = self.seal.get() {
                for frame in batch.iter_mut().filter(|frame| frame.tag() == TAG) {
                    *frame = Frame::tagged(TAG, seal.seal(frame.body()));
                }
            }
            write_batch(writer, &batch, stall).await?;
            batch.clear();
            // Yield, so that a sender that keeps the queue full cannot starve other tasks.
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Moves the next frames into `batch`. Returns true if the queue is closed and empty.
    fn take(&self, batch: &mut Vec<Frame>) -> bool {
        let mut inner = self.lock();
        let before = inner.frames.len();
        let mut bytes = 0;
        while let Some(frame) = inner.frames.front() {
            if batch.len() == BATCH_FRAMES_MAX || (bytes > 0 && bytes + frame.wire_bytes() > BATCH_BYTES_MAX) {
                break;
            }
            let Some(frame) = inner.frames.pop_front() else { break };
            let left = inner.bytes - frame.wire_bytes();
            self.subtract(&mut inner, left);
            if frame.mark_written() {
                bytes += frame.wire_bytes();
                batch.push(frame);
            }
        }
        let is_done = inner.closed && inner.frames.is_empty() && batch.is_empty();
        if before > inner.frames.len() {
            self.made_room(inner);
        }
        is_done
    }

    fn put(&self, frame: Frame, ignore_limits: bool) -> Result<(), (Frame, Rejected)> {
        let mut inner = self.lock();
        if inner.closed {
            return Err((frame, Rejected::Closed));
        }
        if !ignore_limits && !self.has_room(&inner, &frame) {
            return Err((frame, Rejected::Full));
        }
        self.add(&mut inner, frame);
        drop(inner);
        self.ready.notify_one();
        Ok(())
    }

    fn add(&self, inner: &mut Inner, frame: Frame) {
        self.all.fetch_add(frame.wire_bytes(), Ordering::Relaxed);
        inner.bytes += frame.wire_bytes();
        inner.frames.push_back(frame);
    }

    /// Lowers the queued bytes to `left`.
    fn subtract(&self, inner: &mut Inner, left: usize) {
        self.all.fetch_sub(inner.bytes - left, Ordering::Relaxed);
        inner.bytes = left;
    }

    fn has_room(&self, inner: &Inner, frame: &Frame) -> bool {
        inner.frames.is_empty()
            || (inner.frames.len() < self.frames_max && inner.bytes + frame.wire_bytes() <= self.bytes_max)
    }

    /// Releases the lock, then wakes the senders that wait for room.
    fn made_room(&self, inner: MutexGuard<'_, Inner>) {
        let threads = inner.threads;
        drop(inner);
        self.room.notify_waiters();
        if threads > 0 {
            self.room_for_threads.notify_all();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        // Nothing panics under the lock, and the queue is consistent between any two statements.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.discard();
    }
}

/// Writes all frames; `stall` limits the time without progress.
async fn write_batch<W: AsyncWrite + Unpin>(writer: &mut W, batch: &[Frame], stall: Duration) -> io::Result<()> {
    let bytes: usize = batch.iter().map(Frame::wire_bytes).sum();
    if bytes <= COPIED_BYTES_MAX {
        let mut whole = Vec::with_capacity(bytes);
        for slice in batch.iter().flat_map(Frame::slices) {
            whole.extend_from_slice(&slice);
        }
        let mut left = &whole[..];
        while !left.is_empty() {
            let written = timeout(stall, writer.write(left)).await.map_err(|_| stalled(stall))??;
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            left = &left[written..];
        }
        return timeout(stall, writer.flush()).await.map_err(|_| stalled(stall))?;
    }
    let mut slices: Vec<IoSlice<'_>> = batch.iter().flat_map(Frame::slices).collect();
    let mut left = &mut slices[..];
    // Removes empty slices at the front.
    IoSlice::advance_slices(&mut left, 0);
    while !left.is_empty() {
        let written = timeout(stall, writer.write_vectored(left)).await.map_err(|_| stalled(stall))??;
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        IoSlice::advance_slices(&mut left, written);
    }
    timeout(stall, writer.flush()).await.map_err(|_| stalled(stall))?
}

fn stalled(stall: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("the peer read nothing for {stall:?}"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::io;
    use std::sync::Arc;
    use std::time::Duration;

    use super::{Queue, Rejected};
    use crate::frame::{Frame, ReadTimeouts, Ticket, read_frame, read_tagged};

    const TIMEOUTS: ReadTimeouts = ReadTimeouts { idle: Some(Duration::from_secs(60)), frame: Duration::from_secs(60) };
    const STALL: Duration = Duration::from_secs(5);

    fn frame(bytes: usize) -> Frame {
        Frame::plain(vec![7; bytes - 4])
    }

    #[test]
    fn count_and_bytes_are_bounded() {
        let queue = Queue::new(3, 100);
        for _ in 0..3 {
            queue.push(frame(10)).unwrap();
        }
        assert_eq!(queue.push(frame(10)), Err(Rejected::Full));
        queue.push_over(frame(10)).unwrap();
        assert_eq!((queue.len(), queue.bytes()), (4, 40));

        let queue = Queue::new(100, 100);
        queue.push(frame(60)).unwrap();
        assert_eq!(queue.push(frame(41)), Err(Rejected::Full));
        queue.push(frame(40)).unwrap();

        let queue = Queue::new(100, 100);
        queue.push(frame(1_000)).unwrap(); // an oversized frame fits an empty queue, or it could never be sent
        assert_eq!(queue.push(frame(5)), Err(Rejected::Full));
        queue.close();
        assert_eq!(queue.push(frame(5)), Err(Rejected::Closed));
        assert_eq!(queue.push_over(frame(5)), Err(Rejected::Closed));
        assert_eq!(queue.push_blocking(frame(5), STALL), Err(Rejected::Closed));
    }

    #[test]
    fn queued_frames_can_be_removed() {
        let queue = Queue::new(10, 1_000);
        for tag in [1, 2, 1, 3] {
            queue.push(Frame::tagged(tag, vec![0; 5])).unwrap();
        }
        assert_eq!(queue.retain(|frame| frame.tag() != 1), 2);
        assert_eq!((queue.len(), queue.bytes()), (2, 22));
    }

    #[tokio::test]
    async fn everything_arrives_in_order_and_the_writer_ends() {
        let queue = Queue::new(1_000, 10 << 20);
        let (mut near, mut far) = tokio::io::duplex(300);
        let writer = {
            let queue = Arc::clone(&queue);
            tokio::spawn(async move { queue.write_to(&mut far, STALL).await })
        };
        let sizes: Vec<usize> = (0..300).map(|n| n * 37 % 2_000).collect();
        for (number, size) in sizes.iter().enumerate() {
            queue.push(Frame::tagged(number as u16, vec![number as u8; *size])).unwrap();
        }
        queue.close();
        for (number, size) in sizes.iter().enumerate() {
            let expected = (number as u16, vec![number as u8; *size]);
            assert_eq!(read_tagged(&mut near, 5_000, TIMEOUTS).await.unwrap(), expected);
        }
        writer.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn withdrawn_frame_is_not_written() {
        let queue = Queue::new(10, 1_000);
        let tickets = [Ticket::default(), Ticket::default()];
        for (ticket, text) in tickets.iter().zip([b"one", b"two"]) {
            queue.push(Frame::plain(text.to_vec()).with_ticket(ticket.clone())).unwrap();
        }
        assert!(tickets[0].withdraw());
        queue.close();
        let (mut near, mut far) = tokio::io::duplex(300);
        queue.write_to(&mut far, STALL).await.unwrap();
        assert_eq!(read_frame(&mut near, 100, TIMEOUTS).await.unwrap(), b"two");
        assert!(!tickets[1].withdraw());
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_reader_times_out_the_writer() {
        let queue = Queue::new(10, 1_000);
        let (_near, mut far) = tokio::io::duplex(10);
        queue.push(frame(100)).unwrap();
        let error = queue.write_to(&mut far, STALL).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[tokio::test]
    async fn senders_wait_for_room() {
        let queue = Queue::new(2, 1_000);
        let sender = {
            let queue = Arc::clone(&queue);
            tokio::spawn(async move {
                for _ in 0..100 {
                    queue.push_wait(frame(10)).await.unwrap();
                }
            })
        };
        let thread = {
            let queue = Arc::clone(&queue);
            std::thread::spawn(move || (0..100).try_for_each(|_| queue.push_blocking(frame(10), STALL)))
        };
        let (mut near, mut far) = tokio::io::duplex(64);
        let writer = {
            let queue = Arc::clone(&queue);
            tokio::spawn(async move { queue.write_to(&mut far, STALL).await })
        };
        for _ in 0..200 {
            read_frame(&mut near, 100, TIMEOUTS).await.unwrap();
            assert!(queue.len() <= 2);
        }
        sender.await.unwrap();
        thread.join().unwrap().unwrap();
        queue.close();
        writer.await.unwrap().unwrap();
        assert_eq!(queue.push_wait(frame(10)).await, Err(Rejected::Closed));
    }

    #[test]
    fn blocking_push_times_out() {
        let queue = Queue::new(1, 1_000);
        queue.push(frame(10)).unwrap();
        assert_eq!(queue.push_blocking(frame(10), Duration::from_millis(1)), Err(Rejected::Full));
    }
}
