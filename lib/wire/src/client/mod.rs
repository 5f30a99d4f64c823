//! The client end of a Unix socket: many calls in flight, each with a deadline.
//!
//! Every failure tells whether the request can have had an effect: [`ClientError::not_sent`] is true only if no byte of
//! it was, or ever will be, written to the socket.

mod writer;

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raftbank_api::{ApiError, FailKind, NodeRequest, Question, Reply, SOFTWARE_BYTES_MAX, printable};
use raftbank_codec::{decode, encode};
use thiserror::Error;
use tokio::io::{AsyncRead, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout_at};

use crate::envelope::{self, CONNECTION_ID, KIND_CANCEL, KIND_REQUEST, KIND_STREAM};
use crate::frame::{Frame, REPLY_BYTES_MAX, REQUEST_BYTES_MAX, ReadTimeouts, Ticket, next_frame};
use crate::hello::{ClientHello, HelloError, OTHER_VERSION, ServerHello, greet};
use crate::leader_notice::NOTICE_ID;
use crate::queue::Queue;
use crate::split_socket;

/// The limits of the write queue.
const QUEUE_FRAMES_MAX: usize = 1_024;
const QUEUE_BYTES_MAX: usize = 4 << 20;
/// The items buffered per stream. When they are full, the connection is not read.
const STREAM_ITEMS_MAX: usize = 64;
/// The timeout for completing a partial frame, and for a write without progress.
const STALL: Duration = Duration::from_secs(10);
/// The size of the read buffer.
const READ_BYTES: usize = 64 << 10;
/// The retry interval while the server's listen backlog is full.
const BACKLOG_PAUSE: Duration = Duration::from_millis(10);

/// The reason why a call has no response.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ClientError {
    /// No server accepts connections at this path.
    #[error("{}: {what}", path.display())]
    Unreachable {
        /// The socket.
        path: PathBuf,
        /// The cause, with advice.
        what: String,
    },
    /// The server refused this client.
    #[error("refused by the server: {message}")]
    Refused {
        /// A stable code.
        code: String,
        /// A message for the user.
        message: String,
    },
    /// The request was not sent.
    #[error("the request was not sent: {0}")]
    NotSent(String),
    /// The request was written but got no response, so its outcome is unknown.
    #[error("no response: {0}")]
    Lost(String),
}

impl ClientError {
    /// The server provably never saw the request.
    pub fn not_sent(&self) -> bool {
        !matches!(self, Self::Lost(_))
    }
}

/// A connection to the Unix socket of a node or relay. Clones share it. Dropping the last one closes it and ends its
/// streams, so keep a clone for as long as a receiver of [`Connection::stream`].
#[derive(Clone, Debug)]
pub struct Connection<Q: Question> {
    inner: Arc<Inner<Q>>,
}

/// A connection to a node.
pub type NodeConnection = Connection<NodeRequest>;

#[derive(Debug)]
struct Inner<Q: Question> {
    shared: Arc<Shared<Q::Reply>>,
    /// One permit per call that the server accepts concurrently.
    permits: Semaphore,
    server: String,
    cluster: Option<[u8; 32]>,
    patience: Duration,
}

/// The state shared by the calls and the connection's task.
#[derive(Debug)]
struct Shared<R> {
    queue: Arc<Queue>,
    waiting: Mutex<Waiting<R>>,
    knows_leader: watch::Sender<bool>,
}

#[derive(Debug)]
struct Waiting<R> {
    next_id: u64,
    waiters: HashMap<u64, Waiter<R>>,
    /// Set once the connection has ended.
    closed_reason: Option<String>,
}

#[derive(Debug)]
enum Waiter<R> {
    Call(oneshot::Sender<Result<R, ClientError>>, Ticket),
    Stream(mpsc::Sender<R>),
}

impl<Q: Question> Connection<Q> {
    /// Connects, within `limit`.
    ///
    /// # Errors
    /// No server listens, or it does not respond in time, or it refuses.
    pub async fn connect(path: impl AsRef<Path>, limit: Duration) -> Result<Self, ClientError> {
        let path = path.as_ref();
        let deadline = Instant::now() + limit;
        let unreachable = |what: String| ClientError::Unreachable { path: path.to_owned(), what };
        let mut stream = open(path, deadline).await.map_err(|error| unreachable(explain(&error)))?;
        let hello = ClientHello { daemon: Q::DAEMON };
        let left = deadline.saturating_duration_since(Instant::now());
        let greeting = timeout_at(deadline, greet(&mut stream, &hello, left)).await;
        let (software, cluster, knows_leader, in_flight_max, patience_ms) = match greeting {
            Ok(Ok(ServerHello::Welcome { software, cluster, knows_leader, in_flight_max, patience_ms })) => {
                (software, cluster, knows_leader, in_flight_max, patience_ms)
            }
            Ok(Ok(ServerHello::Refuse { code, message })) => return Err(ClientError::Refused { code, message }),
            // The server is running, so callers must not take it for a stopped one.
            Ok(Err(HelloError::Version { theirs, ours })) => {
                let message = format!(
                    "the program at {} uses protocol version {theirs}, but this one uses version {ours}. Run the same \
                     release on both; after an upgrade, restart the services",
                    path.display()
                );
                return Err(ClientError::Refused { code: OTHER_VERSION.to_owned(), message });
            }
            Ok(Err(error)) => return Err(unreachable(format!("handshake: {error}"))),
            Err(_) => return Err(unreachable(format!("no response within {limit:?}; is the process stopped?"))),
        };
        let server = printable(&software, SOFTWARE_BYTES_MAX);
        let shared = Arc::new(Shared {
            knows_leader: watch::Sender::new(knows_leader),
            queue: Queue::new(QUEUE_FRAMES_MAX, QUEUE_BYTES_MAX),
            waiting: Mutex::new(Waiting { next_id: CONNECTION_ID + 1, waiters: HashMap::new(), closed_reason: None }),
        });
        tokio::spawn(run_connection(stream, Arc::clone(&shared)));
        let permits = Semaphore::new(in_flight_max.clamp(1, 1 << 16) as usize);
        let patience = Duration::from_millis(patience_ms.into());
        Ok(Self { inner: Arc::new(Inner { shared, permits, server, cluster, patience }) })
    }

    /// The server's name and version.
    pub fn server(&self) -> &str {
        &self.inner.server
    }

    /// The identity of the server's cluster; `None` for a relay.
    pub fn cluster(&self) -> Option<[u8; 32]> {
        self.inner.cluster
    }

    /// The response timeout that the server recommends.
    pub fn patience(&self) -> Duration {
        self.inner.patience
    }

    /// False while the server reports that it knows no leader, or is forked or fenced.
    pub fn knows_leader(&self) -> bool {
        *self.inner.shared.knows_leader.borrow()
    }

    /// Waits until [`Connection::knows_leader`] is false.
    pub async fn leader_lost(&self) {
        let mut state = self.inner.shared.knows_leader.subscribe();
        state.wait_for(|knows_leader| !knows_leader).await.expect("this connection keeps the sender");
    }

    /// Whether `other` is a clone of this connection.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// Whether the connection has ended, so that every call fails.
    pub fn is_closed(&self) -> bool {
        self.inner.shared.waiting().closed_reason.is_some()
    }

    /// Sends a request and waits up to `limit` for its response. Cancel safe.
    ///
    /// # Errors
    /// The connection ended or the call timed out; see [`ClientError::not_sent`].
    pub async fn call(&self, request: &Q, limit: Duration) -> Result<Q::Reply, ClientError> {
        let deadline = Instant::now() + limit;
        let permit = match self.inner.permits.try_acquire() {
            Ok(permit) => Ok(Ok(permit)),
            Err(_) => timeout_at(deadline, self.inner.permits.acquire()).await,
        };
        let Ok(permit) = permit else {
            return Err(ClientError::NotSent(format!("too many requests were in flight for {limit:?}")));
        };
        let (sender, receiver) = oneshot::channel();
        let sent = self.send(KIND_REQUEST, request, deadline, |ticket| Waiter::Call(sender, ticket)).await?;
        let answer = match timeout_at(deadline, receiver).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => Err(ClientError::Lost("the connection task has exited".to_owned())),
            Err(_) if sent.ticket.withdraw() => {
                Err(ClientError::NotSent(format!("the server accepted no requests for {limit:?}")))
            }
            Err(_) => Err(ClientError::Lost(format!("timed out after {limit:?}"))),
        };
        drop((permit, sent));
        answer
    }

    /// Opens a stream. If it cannot be opened or the connection breaks, the last item is a `Failed` with the code
    /// `connection_lost`. A slow consumer blocks the whole connection, so it should have its own. Dropping the receiver
    /// cancels the stream.
    pub async fn stream(&self, request: &Q) -> mpsc::Receiver<Q::Reply> {
        let (sender, receiver) = mpsc::channel(STREAM_ITEMS_MAX);
        let failed = sender.clone();
        match self.send(KIND_STREAM, request, Instant::now() + STALL, |_| Waiter::Stream(sender)).await {
            Ok(sent) => sent.detach(),
            Err(error) => {
                let _ = failed.try_send(lost(&error.to_string()));
            }
        }
        receiver
    }

    /// Registers a waiter and queues the request.
    async fn send(
        &self,
        kind: u8,
        request: &Q,
        deadline: Instant,
        waiter: impl FnOnce(Ticket) -> Waiter<Q::Reply>,
    ) -> Result<Sent<'_, Q::Reply>, ClientError> {
        let shared = &*self.inner.shared;
        let body = encode(request);
        if body.len() + envelope::HEAD_BYTES > REQUEST_BYTES_MAX as usize {
            let what = format!("its size is {} bytes, above the limit of {REQUEST_BYTES_MAX}", body.len());
            return Err(ClientError::NotSent(what));
        }
        let ticket = Ticket::default();
        let id = shared.register(waiter(ticket.clone())).map_err(ClientError::NotSent)?;
        let sent = Sent { shared, id, ticket, is_detached: false };
        let frame = Frame::numbered(id, kind, body).with_ticket(sent.ticket.clone());
        let frame = match shared.queue.offer(frame) {
            Ok(()) => return Ok(sent),
            Err(frame) => frame,
        };
        match timeout_at(deadline, shared.queue.push_wait(frame)).await {
            Ok(Ok(())) => Ok(sent),
            Ok(Err(_)) => Err(ClientError::NotSent(shared.closed_reason())),
            Err(_) => Err(ClientError::NotSent("the server no longer accepts requests".to_owned())),
        }
    }
}

impl<Q: Question> Drop for Inner<Q> {
    fn drop(&mut self) {
        // Queued frames are still written before the connection's task ends.
        self.shared.queue.close();
    }
}

/// A queued request. Dropping it withdraws the request and discards its response, unless it is detached.
struct Sent<'a, R> {
    shared: &'a Shared<R>,
    id: u64,
    ticket: Ticket,
    is_detached: bool,
}

impl<R> Sent<'_, R> {
    /// Keeps receiving responses after this guard is gone.
    fn detach(mut self) {
        self.is_detached = true;
    }
}

impl<R> Drop for Sent<'_, R> {
    fn drop(&mut self) {
        if !self.is_detached {
            self.ticket.withdraw();
            self.shared.waiting().waiters.remove(&self.id);
        }
    }
}

impl<R> Shared<R> {
    fn waiting(&self) -> MutexGuard<'_, Waiting<R>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn register(&self, waiter: Waiter<R>) -> Result<u64, String> {
        let mut waiting = self.waiting();
        if let Some(closed_reason) = &waiting.closed_reason {
            return Err(closed_reason.clone());
        }
        let id = waiting.next_id;
        waiting.next_id += 1;
        waiting.waiters.insert(id, waiter);
        Ok(id)
    }

    fn closed_reason(&self) -> String {
        self.waiting().closed_reason.clone().unwrap_or_else(|| "the connection was closed".to_owned())
    }

    /// Ends the connection, and fails each waiter as not sent or lost.
    fn end(&self, reason: &str)
    where
        R: From<ApiError>,
    {
        let waiters = {
            let mut waiting = self.waiting();
            waiting.closed_reason.get_or_insert_with(|| reason.to_owned());
            std::mem::take(&mut waiting.waiters)
        };
        self.queue.discard();
        for waiter in waiters.into_values() {
            match waiter {
                Waiter::Call(sender, ticket) => {
                    let error = if ticket.withdraw() { ClientError::NotSent } else { ClientError::Lost };
                    let _ = sender.send(Err(error(reason.to_owned())));
                }
                Waiter::Stream(sender) => {
                    // A consumer with a full buffer sees the stream end without this item.
                    let _ = sender.try_send(lost(reason));
                }
            }
        }
    }
}

fn lost<R: From<ApiError>>(reason: &str) -> R {
    ApiError::new(FailKind::NotExecuted, "connection_lost", reason).into()
}

/// Connects; waits while the server's backlog is full.
async fn open(path: &Path, deadline: Instant) -> io::Result<UnixStream> {
    loop {
        match UnixStream::connect(path).await {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock && Instant::now() < deadline => {
                sleep(BACKLOG_PAUSE).await;
            }
            result => return result,
        }
    }
}

fn explain(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => {
            "no such socket; check that the daemon is running and that the path is correct".to_owned()
        }
        io::ErrorKind::ConnectionRefused => "connection refused; is the daemon running?".to_owned(),
        io::ErrorKind::PermissionDenied => "permission denied: are you in the socket's group?".to_owned(),
        io::ErrorKind::WouldBlock => "the socket's connection backlog is full".to_owned(),
        _ => error.to_string(),
    }
}

/// The connection's task.
async fn run_connection<R: Reply>(stream: UnixStream, shared: Arc<Shared<R>>) {
    let (reader, mut socket) = match split_socket::split(stream) {
        Ok(halves) => halves,
        Err(error) => return shared.end(&error.to_string()),
    };
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    let is_shared = || shared.waiting().waiters.len() > 1;
    let reason = tokio::select! {
        reason = read(&mut reader, &shared) => reason,
        written = writer::write(&shared.queue, &mut socket, is_shared) => match written {
            Ok(()) => "the connection was closed".to_owned(),
            // The server may have sent a reason before closing the connection.
            Err(error) => match tokio::time::timeout(Duration::from_millis(100), read(&mut reader, &shared)).await {
                Ok(reason) => reason,
                Err(_) => error.to_string(),
            },
        },
    };
    shared.end(&reason);
}

/// Delivers responses until the connection ends, and returns the reason.
async fn read<R: Reply>(reader: &mut BufReader<impl AsyncRead + Unpin>, shared: &Shared<R>) -> String {
    loop {
        let bytes = match next_frame(reader, REPLY_BYTES_MAX, ReadTimeouts { idle: None, frame: STALL }).await {
            Ok(bytes) => bytes,
            Err(error) => return error.to_string(),
        };
        let Some((id, last, body)) = envelope::parse_reply(&bytes) else {
            return "the server sent a frame that is not a response".to_owned();
        };
        let limit = u64::from(REPLY_BYTES_MAX);
        if id == CONNECTION_ID {
            return decode(body, limit).map_or_else(|error| error.to_string(), |error: ApiError| error.message);
        }
        if id == NOTICE_ID {
            shared.knows_leader.send_replace(body.first() != Some(&0));
            continue;
        }
        match decode(body, limit) {
            Ok(reply) => deliver(shared, id, last, reply).await,
            Err(error) => return format!("cannot decode the server's response: {error}"),
        }
    }
}

async fn deliver<R: Reply>(shared: &Shared<R>, id: u64, last: bool, reply: R) {
    let stream = {
        let mut waiting = shared.waiting();
        if last {
            match waiting.waiters.remove(&id) {
                Some(Waiter::Call(sender, _)) => {
                    // The caller may have given up.
                    let _ = sender.send(Ok(reply));
                    return;
                }
                Some(Waiter::Stream(sender)) => sender,
                None => return,
            }
        } else {
            match waiting.waiters.get(&id) {
                Some(Waiter::Stream(sender)) => sender.clone(),
                Some(Waiter::Call(..)) | None => return,
            }
        }
    };
    if stream.send(reply).await.is_err() && !last {
        shared.waiting().waiters.remove(&id);
        let _ = shared.queue.push_over(Frame::numbered(id, KIND_CANCEL, Vec::new()));
    }
}
