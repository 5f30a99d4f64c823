//! Sending replies to a client.

use std::collections::HashMap;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raftbank_api::{ApiError, FailKind, Question, Reply};
use raftbank_codec::encode;
use tokio::sync::OwnedSemaphorePermit;

use crate::envelope::{self, LAST, MORE};
use crate::frame::{Frame, REPLY_BYTES_MAX};
use crate::queue::{Queue, Rejected};

/// A client with more unread reply bytes than this is disconnected.
const UNREAD_BYTES_MAX: usize = 64 << 20;
/// While all clients together have more unread bytes than this, any client above [`UNREAD_BYTES_EXEMPT`] is
/// disconnected.
const UNREAD_BYTES_ALL_MAX: usize = 256 << 20;
const UNREAD_BYTES_EXEMPT: usize = 256 << 10;

/// A request with its responder.
#[derive(Debug)]
pub struct Incoming<Q: Question> {
    /// The request.
    pub request: Q,
    /// Whether the client runs as root or as the daemon's own user.
    pub by_owner: bool,
    /// Whether it runs as root.
    pub by_root: bool,
    /// For a write, the sender's user name. `None` if the peer's credentials are unavailable or
    /// `ServerConfig::user_names` is unset.
    pub user: Option<Arc<str>>,
    /// Sends the response.
    pub responder: Responder<Q::Reply>,
}

/// Sends the replies to one request. Dropping it before the last reply sends an error.
#[derive(Debug)]
pub struct Responder<R: Reply> {
    id: u64,
    connection: Arc<Connection>,
    /// For a stream, set when the client cancels it.
    cancelled: Option<Arc<AtomicBool>>,
    /// The kind of error that is sent if the responder is dropped.
    dropped: FailKind,
    done: bool,
    _permit: OwnedSemaphorePermit,
    _replies: PhantomData<fn(&R)>,
}

impl<R: Reply> Responder<R> {
    /// Creates the responder for request `id`, which holds `permit` until it is dropped.
    pub(super) fn new(
        id: u64,
        connection: Arc<Connection>,
        is_stream: bool,
        dropped: FailKind,
        permit: OwnedSemaphorePermit,
    ) -> Self {
        let cancelled = is_stream.then(Arc::<AtomicBool>::default);
        if let Some(cancelled) = &cancelled {
            connection.streams().insert(id, Arc::clone(cancelled));
        }
        Self { id, connection, cancelled, dropped, done: false, _permit: permit, _replies: PhantomData }
    }

    /// Sends one reply of a stream. Returns false if the client's queue is full, or it has disconnected or cancelled.
    pub fn send(&self, reply: &R) -> bool {
        !self.is_closed() && self.frame(reply, MORE).is_some_and(|frame| self.connection.queue.push(frame).is_ok())
    }

    /// Like [`Responder::send`], but waits for room in the queue. For a thread outside the runtime.
    pub fn send_blocking(&self, reply: &R) -> bool {
        match self.frame(reply, MORE) {
            Some(frame) if !self.is_closed() => {
                self.connection.queue.push_blocking(frame, self.connection.stall).is_ok()
            }
            _ => false,
        }
    }

    /// Sends the only or last reply. Returns false if the client has disconnected.
    pub fn finish(mut self, reply: &R) -> bool {
        self.done = true;
        self.last(reply)
    }

    /// Whether the client has disconnected or cancelled the stream.
    pub fn is_closed(&self) -> bool {
        let is_cancelled = self.cancelled.as_ref().is_some_and(|cancelled| cancelled.load(Ordering::Relaxed));
        is_cancelled || self.connection.queue.is_closed()
    }

    /// Tells its connection from that of any other responder that exists at the same time.
    pub fn connection_id(&self) -> usize {
        Arc::as_ptr(&self.connection).addr()
    }

    fn last(&self, reply: &R) -> bool {
        let frame = self.frame(reply, LAST).or_else(|| {
            let message = format!("the response exceeds the limit of {REPLY_BYTES_MAX} bytes");
            self.frame(&ApiError::new(FailKind::Internal, "reply_too_long", message).into(), LAST)
        });
        let Some(frame) = frame else { return false };
        let queue = &self.connection.queue;
        // The in-flight limit bounds the number of replies, but not their size.
        let bytes = queue.bytes();
        if bytes > UNREAD_BYTES_MAX || (bytes > UNREAD_BYTES_EXEMPT && queue.bytes_of_all() > UNREAD_BYTES_ALL_MAX) {
            queue.discard();
            return false;
        }
        queue.push_over(frame) != Err(Rejected::Closed)
    }

    fn frame(&self, reply: &R, more: u8) -> Option<Frame> {
        let body = encode(reply);
        (body.len() + envelope::HEAD_BYTES <= REPLY_BYTES_MAX as usize).then(|| Frame::numbered(self.id, more, body))
    }
}

impl<R: Reply> Drop for Responder<R> {
    fn drop(&mut self) {
        if !self.done {
            self.last(&ApiError::new(self.dropped, "no_answer", "the server stopped before responding").into());
        }
        if self.cancelled.is_some() {
            self.connection.streams().remove(&self.id);
        }
    }
}

/// The state that a connection's task shares with its responders.
#[derive(Debug)]
pub(super) struct Connection {
    queue: Arc<Queue>,
    stall: Duration,
    /// The cancellation flags of open streams. Other requests cannot be cancelled.
    streams: Mutex<HashMap<u64, Arc<AtomicBool>>>,
}

impl Connection {
    pub(super) fn new(queue: Arc<Queue>, stall: Duration) -> Arc<Self> {
        Arc::new(Self { queue, stall, streams: Mutex::default() })
    }

    /// Cancels the stream `id`, if it is still open.
    pub(super) fn cancel(&self, id: u64) {
        if let Some(cancelled) = self.streams().get(&id) {
            cancelled.store(true, Ordering::Relaxed);
        }
    }

    fn streams(&self) -> MutexGuard<'_, HashMap<u64, Arc<AtomicBool>>> {
        self.streams.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
