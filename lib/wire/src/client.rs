//! A connection to a Unix socket: many calls in flight, each with a deadline.
//!
//! Every failure says whether the request can have had an effect: [`ClientError::not_sent`] is true only if not one
//! byte of it was, or ever will be, handed to the socket.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raftbank_codec::{decode, encode};
use thiserror::Error;
use tokio::io::{AsyncRead, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use crate::envelope::{self, CONNECTION_ID, KIND_CANCEL, KIND_REQUEST, KIND_STREAM};
use crate::frame::{Frame, Patience, REPLY_BYTES_MAX, REQUEST_BYTES_MAX, Ticket, next_frame};
use crate::hello::{ClientHello, ServerHello, greet};
use crate::queue::Queue;
use crate::quiet;
use raftbank_api::software::{LEVEL_MAX, Software, announced_cluster};
use raftbank_api::{ApiError, FailKind, NodeRequest, Question, Reply};

/// Name and version that servers are told.
const SOFTWARE: &str = concat!("raftbank-wire/", env!("CARGO_PKG_VERSION"));
/// Most frames and bytes that wait to be written.
const QUEUE_FRAMES_MAX: usize = 1_024;
const QUEUE_BYTES_MAX: usize = 4 << 20;
/// Items of a stream that wait to be taken; then the connection is not read until some are.
const STREAM_ITEMS_MAX: usize = 64;
/// Limit for a frame that has begun to arrive, and for the server to take a byte.
const STALL: Duration = Duration::from_secs(10);
/// Bytes that are read from the socket at a time.
const READ_BYTES: usize = 64 << 10;
/// Pause between attempts while a server has no room for more connections in its backlog.
const BACKLOG_PAUSE: Duration = Duration::from_millis(10);

/// Why a call has no answer.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ClientError {
    /// No server takes connections at this path.
    #[error("{}: {what}", path.display())]
    Unreachable {
        /// The socket.
        path: PathBuf,
        /// Why not, and what to do.
        what: String,
    },
    /// The server does not take this client, and says why.
    #[error("refused by the server: {message}")]
    Refused {
        /// For programs.
        code: String,
        /// For people.
        message: String,
    },
    /// The request was not sent.
    #[error("the request was not sent: {0}")]
    NotSent(String),
    /// The request was handed to the socket, and no answer came: nobody knows whether it was executed.
    #[error("no response: {0}")]
    Lost(String),
}

impl ClientError {
    /// The server provably never saw the request.
    pub fn not_sent(&self) -> bool {
        !matches!(self, Self::Lost(_))
    }
}

/// A connection to a Unix socket of a node or of the relay. Clones share it; it is closed with the last of them, and with
/// it end its streams: keep one clone as long as a receiver of [`Connection::stream`].
#[derive(Clone, Debug)]
pub struct Connection<Q: Question> {
    inner: Arc<Inner<Q>>,
}

/// A connection to a node.
pub type NodeConnection = Connection<NodeRequest>;

#[derive(Debug)]
struct Inner<Q: Question> {
    shared: Arc<Shared<Q::Reply>>,
    /// As many calls as the server takes at a time.
    permits: Semaphore,
    server: Software,
    cluster: Option<[u8; 32]>,
    patience: Duration,
}

/// What calls and the connection's task share.
#[derive(Debug)]
struct Shared<R> {
    queue: Arc<Queue>,
    waiting: Mutex<Waiting<R>>,
}

#[derive(Debug)]
struct Waiting<R> {
    next_id: u64,
    answers: HashMap<u64, Waiter<R>>,
    /// Why the connection is over.
    over: Option<String>,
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
    /// Nobody listens, the server does not answer in time, or it refuses.
    pub async fn connect(path: impl AsRef<Path>, limit: Duration) -> Result<Self, ClientError> {
        let path = path.as_ref();
        let deadline = Instant::now() + limit;
        let unreachable = |what: String| ClientError::Unreachable { path: path.to_owned(), what };
        let mut stream = open(path, deadline).await.map_err(|error| unreachable(explain(&error)))?;
        let hello = ClientHello { software: Software::announce(SOFTWARE, LEVEL_MAX), daemon: Q::DAEMON };
        let left = deadline.saturating_duration_since(Instant::now());
        let greeting = timeout_at(deadline, greet(&mut stream, &hello, left)).await;
        let (server, cluster, in_flight_max, patience_ms) = match greeting {
            Ok(Ok(ServerHello::Welcome { software, in_flight_max, patience_ms })) => {
                (Software::parse(&software), announced_cluster(&software), in_flight_max, patience_ms)
            }
            Ok(Ok(ServerHello::Refuse { code, message })) => return Err(ClientError::Refused { code, message }),
            Ok(Err(error)) => return Err(unreachable(format!("handshake: {error}"))),
            Err(_) => return Err(unreachable(format!("no response within {limit:?}; is the process stopped?"))),
        };
        let shared = Arc::new(Shared {
            queue: Queue::new(QUEUE_FRAMES_MAX, QUEUE_BYTES_MAX),
            waiting: Mutex::new(Waiting { next_id: CONNECTION_ID + 1, answers: HashMap::new(), over: None }),
        });
        tokio::spawn(converse(stream, Arc::clone(&shared)));
        let permits = Semaphore::new(in_flight_max.clamp(1, 1 << 16) as usize);
        let patience = Duration::from_millis(patience_ms.into());
        Ok(Self { inner: Arc::new(Inner { shared, permits, server, cluster, patience }) })
    }

    /// The server's name and version.
    pub fn server(&self) -> &str {
        &self.inner.server.name
    }

    /// The identity of the server's cluster; `None` for a relay. A node of level 1 does not announce it and is asked.
    ///
    /// # Errors
    /// That node does not answer within `limit`.
    pub async fn cluster(&self, limit: Duration) -> Result<Option<[u8; 32]>, ClientError> {
        let Some(question) = Q::about_cluster().filter(|_| self.inner.server.level == 1) else {
            return Ok(self.inner.cluster);
        };
        let unknown = |why: String| ClientError::NotSent(format!("the node did not report its cluster id: {why}"));
        let reply = self.call(&question, limit).await.map_err(|error| unknown(error.to_string()))?;
        Ok(reply.into_result().map_err(|error| unknown(error.message))?.cluster())
    }

    /// The answer to a request that the server cannot know, which is therefore not sent.
    fn unsupported(&self, request: &Q) -> Option<Q::Reply> {
        (request.level() > self.inner.server.level).then(|| ApiError::unsupported(self.server()).into())
    }

    /// How long an answer may take, as the server says.
    pub fn patience(&self) -> Duration {
        self.inner.patience
    }

    /// The other one is a clone of this connection.
    pub fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// The connection is over; every further call fails.
    pub fn is_closed(&self) -> bool {
        self.inner.shared.waiting().over.is_some()
    }

    /// Asks, and waits for the one answer for at most `limit`. Giving up earlier (dropping the future) is safe.
    ///
    /// # Errors
    /// The connection is over, or `limit` has passed; see [`ClientError::not_sent`].
    pub async fn call(&self, request: &Q, limit: Duration) -> Result<Q::Reply, ClientError> {
        if let Some(reply) = self.unsupported(request) {
            return Ok(reply);
        }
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

    /// Asks for a stream. It ends after its last item; if it cannot be had, or the connection breaks, the last item is
    /// a `Failed` with the code `connection_lost`. While items are not taken, the whole connection waits: a slow taker
    /// has a connection of its own. Dropping the receiver ends the stream.
    pub async fn stream(&self, request: &Q) -> mpsc::Receiver<Q::Reply> {
        let (sender, receiver) = mpsc::channel(STREAM_ITEMS_MAX);
        if let Some(reply) = self.unsupported(request) {
            let _ = sender.try_send(reply);
            return receiver;
        }
        let failed = sender.clone();
        match self.send(KIND_STREAM, request, Instant::now() + STALL, |_| Waiter::Stream(sender)).await {
            Ok(sent) => sent.leave(),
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
        let sent = Sent { shared, id, ticket, left: false };
        let frame = Frame::numbered(id, kind, body).with_ticket(sent.ticket.clone());
        let frame = match shared.queue.offer(frame) {
            Ok(()) => return Ok(sent),
            Err(frame) => frame,
        };
        match timeout_at(deadline, shared.queue.push_wait(frame)).await {
            Ok(Ok(())) => Ok(sent),
            Ok(Err(_)) => Err(ClientError::NotSent(shared.over())),
            Err(_) => Err(ClientError::NotSent("the server no longer accepts requests".to_owned())),
        }
    }
}

impl<Q: Question> Drop for Inner<Q> {
    fn drop(&mut self) {
        // What was queued is still written; then the connection's task ends.
        self.shared.queue.close();
    }
}

/// A request that was queued. When dropped, its answer is no longer wanted, unless it was left to itself.
struct Sent<'a, R> {
    shared: &'a Shared<R>,
    id: u64,
    ticket: Ticket,
    left: bool,
}

impl<R> Sent<'_, R> {
    /// The answers are wanted without this guard.
    fn leave(mut self) {
        self.left = true;
    }
}

impl<R> Drop for Sent<'_, R> {
    fn drop(&mut self) {
        if !self.left {
            self.ticket.withdraw();
            self.shared.waiting().answers.remove(&self.id);
        }
    }
}

impl<R> Shared<R> {
    fn waiting(&self) -> MutexGuard<'_, Waiting<R>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn register(&self, waiter: Waiter<R>) -> Result<u64, String> {
        let mut waiting = self.waiting();
        if let Some(over) = &waiting.over {
            return Err(over.clone());
        }
        let id = waiting.next_id;
        waiting.next_id += 1;
        waiting.answers.insert(id, waiter);
        Ok(id)
    }

    fn over(&self) -> String {
        self.waiting().over.clone().unwrap_or_else(|| "the connection was closed".to_owned())
    }

    /// The connection is over: everyone who waits is told what is known.
    fn end(&self, why: &str)
    where
        R: From<ApiError>,
    {
        let answers = {
            let mut waiting = self.waiting();
            waiting.over.get_or_insert_with(|| why.to_owned());
            std::mem::take(&mut waiting.answers)
        };
        self.queue.discard();
        for waiter in answers.into_values() {
            match waiter {
                Waiter::Call(sender, ticket) => {
                    let error = if ticket.withdraw() { ClientError::NotSent } else { ClientError::Lost };
                    let _ = sender.send(Err(error(why.to_owned())));
                }
                Waiter::Stream(sender) => {
                    // A taker that is behind sees the stream end without its last item.
                    let _ = sender.try_send(lost(why));
                }
            }
        }
    }
}

fn lost<R: From<ApiError>>(why: &str) -> R {
    ApiError::new(FailKind::NotExecuted, "connection_lost", why).into()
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
async fn converse<R: Reply>(stream: UnixStream, shared: Arc<Shared<R>>) {
    let (reader, mut writer) = match quiet::split(stream) {
        Ok(halves) => halves,
        Err(error) => return shared.end(&error.to_string()),
    };
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    let why = tokio::select! {
        why = read(&mut reader, &shared) => why,
        written = shared.queue.write_to(&mut writer, STALL) => match written {
            Ok(()) => "the connection was closed".to_owned(),
            // The server may have said why before it closed the connection.
            Err(error) => match tokio::time::timeout(Duration::from_millis(100), read(&mut reader, &shared)).await {
                Ok(why) => why,
                Err(_) => error.to_string(),
            },
        },
    };
    shared.end(&why);
}

/// Reads answers until the connection ends, and tells why it did.
async fn read<R: Reply>(reader: &mut BufReader<impl AsyncRead + Unpin>, shared: &Shared<R>) -> String {
    loop {
        let bytes = match next_frame(reader, REPLY_BYTES_MAX, Patience { idle: None, frame: STALL }).await {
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
            match waiting.answers.remove(&id) {
                Some(Waiter::Call(sender, _)) => {
                    // Whoever asked may have given up.
                    let _ = sender.send(Ok(reply));
                    return;
                }
                Some(Waiter::Stream(sender)) => sender,
                None => return,
            }
        } else {
            match waiting.answers.get(&id) {
                Some(Waiter::Stream(sender)) => sender.clone(),
                Some(Waiter::Call(..)) | None => return,
            }
        }
    };
    if stream.send(reply).await.is_err() && !last {
        shared.waiting().answers.remove(&id);
        let _ = shared.queue.push_over(Frame::numbered(id, KIND_CANCEL, Vec::new()));
    }
}
