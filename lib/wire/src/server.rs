//! The server of a Unix socket, for nodes and the relay alike.
//!
//! Each connection is a task with bounds of its own: on the time for its handshake and for each frame, on the length of
//! frames, on the requests in flight and on the replies that it has not read. Whoever breaks one is told so, if
//! possible, and closed; others are not concerned.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::marker::PhantomData;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raftbank_codec::{decode, encode};
use thiserror::Error;
use tokio::io::{AsyncRead, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

use crate::envelope::{self, CONNECTION_ID, KIND_CANCEL, KIND_STREAM, LAST, MORE};
use crate::frame::{Frame, FrameError, Patience, REPLY_BYTES_MAX, REQUEST_BYTES_MAX, next_frame};
use crate::hello::{self, ClientHello, HelloError, ServerHello};
use crate::old_clients::{Listed, OldProcesses};
use crate::queue::{Queue, Rejected};
use crate::quiet;
use crate::user_names::{User, UserNames};
use raftbank_api::software::{LEVEL_MAX, Software, announce_cluster};
use raftbank_api::{ApiError, Daemon, FailKind, Question, Reply};

/// Longest path of a Unix socket, in bytes (`sockaddr_un` less its final zero).
pub const SOCKET_PATH_BYTES_MAX: usize = 107;
/// Replies of a connection that wait to be read: beyond it streams wait (or lag), and beyond
/// [`UNREAD_BYTES_MAX`] the connection is closed.
const QUEUE_FRAMES_MAX: usize = 4_096;
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// A client that leaves so many bytes of answers unread is closed.
const UNREAD_BYTES_MAX: usize = 64 << 20;
/// If all clients together leave more than that unread, who has more than a little of it is closed.
const UNREAD_BYTES_ALL_MAX: usize = 256 << 20;
const LITTLE_BYTES: usize = 256 << 10;
/// Connections beyond the limit that are told so at a time; any more are closed without a word.
const REFUSALS_MAX: usize = 8;
/// Pause after an `accept` that failed, while nobody can be told so.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// What to do about an `accept` that failed. Descriptors are what it lacks, as good as always.
pub const ACCEPT_ADVICE: &str =
    "if too many files are open, close connections or raise the limit with LimitNOFILE= in the unit or `ulimit -n`";
/// Time for a last word to a connection that is closed for cause.
const LAST_WORD: Duration = Duration::from_millis(500);
/// How long a write waits for its user's name: less than a client's default timeout, so that the client hears why it failed.
const NAME_PATIENCE: Duration = Duration::from_secs(4);
/// The same for a name that is only displayed.
const LABEL_PATIENCE: Duration = Duration::from_millis(200);
/// Bytes that are read from a socket at a time.
const READ_BYTES: usize = 64 << 10;

/// Bounds of a server. [`ServerConfig::new`] gives sensible ones.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// Name and version that clients are told.
    pub software: String,
    /// A node's cluster identity, which clients compare when they fail over.
    pub cluster: Option<[u8; 32]>,
    /// Most connections at a time.
    pub connections_max: usize,
    /// So many more get only the superuser and the user that this daemon runs as.
    pub reserved: usize,
    /// Most requests in flight of one connection; then it is not read until one is answered.
    pub in_flight_max: usize,
    /// How long an answer may take, for clients that wait as long as it needs; zero: no longer than they like.
    pub patience: Duration,
    /// Limit for the handshake.
    pub handshake: Duration,
    /// Limit for a frame that has begun to arrive.
    pub frame: Duration,
    /// Limit for a client to take a byte.
    pub stall: Duration,
    /// Names the users who write; `None`: nobody needs their names.
    pub user_names: Option<Arc<UserNames>>,
}

impl ServerConfig {
    /// The default bounds.
    pub fn new(software: impl Into<String>) -> Self {
        Self {
            software: software.into(),
            cluster: None,
            connections_max: 512,
            reserved: 32,
            in_flight_max: 1_024,
            patience: Duration::ZERO,
            handshake: Duration::from_secs(2),
            frame: Duration::from_secs(5),
            stall: Duration::from_secs(10),
            user_names: None,
        }
    }
}

/// Why a socket cannot be served.
#[derive(Debug, Error)]
pub enum BindError {
    /// Another process answers there.
    #[error("socket {} is in use by another process; stop that process or choose another path", path.display())]
    InUse {
        /// The socket.
        path: PathBuf,
    },
    /// Something else than a socket is in the way; it is left alone.
    #[error("{} exists and is not a socket; choose another path", path.display())]
    NotASocket {
        /// The path.
        path: PathBuf,
    },
    /// The path does not fit into a socket's address.
    #[error("socket path {} is {bytes} bytes long; the limit is {SOCKET_PATH_BYTES_MAX}", path.display())]
    TooLong {
        /// The path.
        path: PathBuf,
        /// Its length.
        bytes: usize,
    },
    /// The operating system's word.
    #[error("cannot create socket {}: {source}", path.display())]
    Io {
        /// The socket.
        path: PathBuf,
        /// Why not.
        source: io::Error,
    },
}

/// A socket that is bound and not yet served.
#[derive(Debug)]
pub struct Bound {
    listener: UnixListener,
    path: PathBuf,
}

/// A request and the way back to whoever asked.
#[derive(Debug)]
pub struct Incoming<Q: Question> {
    /// What is asked.
    pub request: Q,
    /// It comes from the superuser, or from the user that this daemon runs as.
    pub by_owner: bool,
    /// For a write: the name of the user who sent it, if the operating system tells and [`ServerConfig::user_names`] is set.
    pub user: Option<Arc<str>>,
    /// Where the answer goes.
    pub responder: Responder<Q::Reply>,
}

/// The way back to a client, for one request. Dropped without a last reply, it says so to the client.
#[derive(Debug)]
pub struct Responder<R: Reply> {
    id: u64,
    connection: Arc<Connection>,
    /// Of a stream: the client does not want more.
    cancelled: Option<Arc<AtomicBool>>,
    /// What a client is told if no answer is ever given.
    dropped: FailKind,
    done: bool,
    _permit: OwnedSemaphorePermit,
    _replies: PhantomData<fn(&R)>,
}

/// A running server.
#[derive(Debug)]
pub struct Server {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
    old_clients: watch::Receiver<OldProcesses>,
    path: PathBuf,
}

/// Binds the socket with mode 0660. A socket that nobody serves any more is replaced.
///
/// # Errors
/// Somebody serves it, something else is in the way, or the operating system refuses.
pub async fn bind(path: &Path) -> Result<Bound, BindError> {
    let bytes = path.as_os_str().len();
    if bytes > SOCKET_PATH_BYTES_MAX {
        return Err(BindError::TooLong { path: path.to_owned(), bytes });
    }
    let error = |source| BindError::Io { path: path.to_owned(), source };
    match std::fs::symlink_metadata(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
        Err(cause) => return Err(error(cause)),
        Ok(metadata) if !metadata.file_type().is_socket() => {
            return Err(BindError::NotASocket { path: path.to_owned() });
        }
        Ok(_) => match UnixStream::connect(path).await {
            // Nobody listens: a process that was killed left it.
            Err(cause) if cause.kind() == io::ErrorKind::ConnectionRefused => {
                std::fs::remove_file(path).map_err(error)?;
            }
            Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
            Err(cause) if cause.kind() == io::ErrorKind::PermissionDenied => return Err(error(cause)),
            // Accepted, or the backlog is full: somebody listens.
            Ok(_) | Err(_) => return Err(BindError::InUse { path: path.to_owned() }),
        },
    }
    let listener = UnixListener::bind(path).map_err(error)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o660)).map_err(error)?;
    Ok(Bound { listener, path: path.to_owned() })
}

/// Serves the socket: every request of every client goes to `requests`.
///
/// # Panics
/// Outside a tokio runtime.
pub fn spawn<Q: Question>(bound: Bound, config: ServerConfig, requests: mpsc::Sender<Incoming<Q>>) -> Server {
    let (stop, stopped) = watch::channel(false);
    let path = bound.path;
    let (listed, old_clients) = watch::channel(OldProcesses::new());
    let task = tokio::spawn(accept(bound.listener, config, requests, listed, stopped));
    Server { stop, task, old_clients, path }
}

impl Server {
    /// The connected clients that support a lower feature level than this build.
    pub fn old_clients(&self) -> watch::Receiver<OldProcesses> {
        self.old_clients.clone()
    }

    /// Takes no more connections and requests, waits at most `grace` for the answers in flight, and removes the socket.
    pub async fn shutdown(mut self, grace: Duration) {
        let _ = self.stop.send(true);
        if timeout(grace, &mut self.task).await.is_err() {
            // Dropping the task's set aborts its connections.
            self.task.abort();
            let _ = (&mut self.task).await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
        let _ = std::fs::remove_file(&self.path);
    }
}

impl<R: Reply> Responder<R> {
    /// Sends one of several replies, if the client keeps up. False: it does not, or it is gone, or does not want more.
    pub fn send(&self, reply: &R) -> bool {
        !self.is_closed() && self.frame(reply, MORE).is_some_and(|frame| self.connection.queue.push(frame).is_ok())
    }

    /// As [`Responder::send`], but waits until the client has room.
    pub async fn send_wait(&self, reply: &R) -> bool {
        match self.frame(reply, MORE) {
            Some(frame) if !self.is_closed() => self.connection.queue.push_wait(frame).await.is_ok(),
            _ => false,
        }
    }

    /// As [`Responder::send_wait`], for a thread outside the runtime.
    pub fn send_blocking(&self, reply: &R) -> bool {
        match self.frame(reply, MORE) {
            Some(frame) if !self.is_closed() => {
                self.connection.queue.push_blocking(frame, self.connection.stall).is_ok()
            }
            _ => false,
        }
    }

    /// Sends the only or last reply. False: the client is gone.
    pub fn finish(mut self, reply: &R) -> bool {
        self.done = true;
        self.last(reply)
    }

    /// The client is gone, or does not want more.
    pub fn is_closed(&self) -> bool {
        let is_cancelled = self.cancelled.as_ref().is_some_and(|cancelled| cancelled.load(Ordering::Relaxed));
        is_cancelled || self.connection.queue.is_closed()
    }

    fn last(&self, reply: &R) -> bool {
        let frame = self.frame(reply, LAST).or_else(|| {
            let message = format!("the response exceeds the limit of {REPLY_BYTES_MAX} bytes");
            self.frame(&ApiError::new(FailKind::Internal, "reply_too_long", message).into(), LAST)
        });
        let Some(frame) = frame else { return false };
        let queue = &self.connection.queue;
        // Requests in flight are bounded, so the number of answers is; large ones that nobody reads end it.
        let bytes = queue.bytes();
        if bytes > UNREAD_BYTES_MAX || (bytes > LITTLE_BYTES && queue.bytes_of_all() > UNREAD_BYTES_ALL_MAX) {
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

/// What a connection's task shares with its responders.
#[derive(Debug)]
struct Connection {
    queue: Arc<Queue>,
    stall: Duration,
    by_owner: bool,
    /// Streams, which alone can be cancelled.
    streams: Mutex<HashMap<u64, Arc<AtomicBool>>>,
}

impl Connection {
    fn streams(&self) -> MutexGuard<'_, HashMap<u64, Arc<AtomicBool>>> {
        self.streams.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The accepting task; owns all connections.
async fn accept<Q: Question>(
    listener: UnixListener,
    config: ServerConfig,
    requests: mpsc::Sender<Incoming<Q>>,
    old_clients: watch::Sender<OldProcesses>,
    mut stopped: watch::Receiver<bool>,
) {
    let config = Arc::new(config);
    let (mut connections, unread) = (JoinSet::new(), Arc::<AtomicUsize>::default());
    // When there are no more descriptors, its place is free for a client who is told so.
    let mut spare = None;
    loop {
        spare = spare.or_else(|| File::open("/dev/null").ok());
        let stream = tokio::select! {
            _ = stopped.changed() => break,
            Some(_) = connections.join_next(), if !connections.is_empty() => continue,
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    tracing::warn!("cannot accept a client connection: {error}; {ACCEPT_ADVICE}");
                    let had_spare = spare.take().is_some();
                    match timeout(Duration::ZERO, listener.accept()).await {
                        Ok(Ok((stream, _))) if had_spare => {
                            let message = format!("the daemon cannot accept this connection: {error}; {ACCEPT_ADVICE}");
                            connections.spawn(refuse(stream, Arc::clone(&config), "cannot_accept", message));
                        }
                        _ => sleep(ACCEPT_PAUSE).await,
                    }
                    continue;
                }
            },
        };
        // Whoever runs this daemon gets in, however many others are there.
        let more = if is_owner(&stream) { config.reserved } else { 0 };
        let open = connections.len();
        if open < config.connections_max + more {
            connections.spawn(serve(
                stream,
                Arc::clone(&config),
                Arc::clone(&unread),
                requests.clone(),
                old_clients.clone(),
                stopped.clone(),
            ));
        } else if open < config.connections_max + REFUSALS_MAX {
            let max = config.connections_max;
            let message = format!("the limit of {max} connections is reached; close some or retry later");
            connections.spawn(refuse(stream, Arc::clone(&config), "too_many_connections", message));
        }
    }
    drop(listener);
    drop(requests);
    while connections.join_next().await.is_some() {}
}

/// The other end is the superuser, or the user that this daemon runs as.
fn is_owner(stream: &UnixStream) -> bool {
    stream.peer_cred().is_ok_and(|peer| peer.uid() == 0 || Some(peer.uid()) == own_uid())
}

/// The user that this process runs as.
fn own_uid() -> Option<u32> {
    std::fs::metadata("/proc/self").ok().map(|process| process.uid())
}

/// Tells a client why it is not served.
async fn refuse(mut stream: UnixStream, config: Arc<ServerConfig>, code: &'static str, message: String) {
    let hello = ServerHello::Refuse { code: code.to_owned(), message };
    if hello::read::<ClientHello>(&mut stream, config.handshake).await.is_ok() {
        let _ = hello::write(&mut stream, &hello, config.handshake).await;
    }
}

/// A connection, from its handshake to its end.
async fn serve<Q: Question>(
    mut stream: UnixStream,
    config: Arc<ServerConfig>,
    unread: Arc<AtomicUsize>,
    requests: mpsc::Sender<Incoming<Q>>,
    old_clients: watch::Sender<OldProcesses>,
    mut stopped: watch::Receiver<bool>,
) {
    let client = match shake_hands(&mut stream, &config, Q::DAEMON).await {
        Ok(client) => client,
        Err(error) => return tracing::debug!("closed a client connection: {error}"),
    };
    let mut user =
        config.user_names.clone().zip(stream.peer_cred().ok()).map(|(names, peer)| User::new(names, peer.uid()));
    let _listed = if client.level < LEVEL_MAX {
        let name = if let Some(user) = &mut user { user.name(LABEL_PATIENCE).await } else { None };
        Some(Listed::new(old_clients, &stream, client, name.as_deref()))
    } else {
        None
    };
    let connection = Arc::new(Connection {
        by_owner: is_owner(&stream),
        queue: Queue::counted(QUEUE_FRAMES_MAX, QUEUE_BYTES_MAX, unread),
        stall: config.stall,
        streams: Mutex::default(),
    });
    let queue = Arc::clone(&connection.queue);
    let permits = Arc::new(Semaphore::new(config.in_flight_max));
    let (reader, mut writer) = match quiet::split(stream) {
        Ok(halves) => halves,
        Err(error) => return tracing::warn!("closed a client connection: {error}"),
    };
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    let writing = queue.write_to(&mut writer, config.stall);
    tokio::pin!(writing);
    let end = tokio::select! {
        biased;
        _ = stopped.changed() => None,
        end = read(&mut reader, &config, &connection, user, &permits, &requests) => Some(end),
        _ = &mut writing => Some(None),
    };
    drop(requests);
    match end {
        // Stopping: what is in flight is answered first; the server's grace limits that.
        None => {
            let all = u32::try_from(config.in_flight_max).unwrap_or(u32::MAX);
            let answered = async {
                let _ = permits.acquire_many(all).await;
                queue.close();
                std::future::pending::<()>().await;
            };
            tokio::select! {
                () = answered => {}
                _ = &mut writing => {}
            }
        }
        // The client broke a rule: a last word.
        Some(Some((code, message))) => {
            tracing::debug!("closed a client connection: {message}");
            let reply = encode(&ApiError::new(FailKind::Usage, code, message));
            let _ = queue.push_over(Frame::numbered(CONNECTION_ID, LAST, reply));
            queue.close();
            let _ = timeout(LAST_WORD, &mut writing).await;
        }
        Some(None) => {}
    }
    queue.discard();
}

async fn shake_hands(stream: &mut UnixStream, config: &ServerConfig, daemon: Daemon) -> Result<Software, HelloError> {
    match hello::read::<ClientHello>(stream, config.handshake).await.and_then(|hello| hello.for_daemon(daemon)) {
        Ok(client) => {
            let in_flight_max = u32::try_from(config.in_flight_max).unwrap_or(u32::MAX);
            let patience_ms = u32::try_from(config.patience.as_millis()).unwrap_or(u32::MAX);
            let cluster = config.cluster.as_ref().map(announce_cluster).unwrap_or_default();
            let software = Software::announce(&config.software, LEVEL_MAX) + &cluster;
            let hello = ServerHello::Welcome { software, in_flight_max, patience_ms };
            hello::write(stream, &hello, config.handshake).await?;
            Ok(Software::parse(&client.software))
        }
        Err(error) => {
            let hello = ServerHello::Refuse { code: error.code().to_owned(), message: error.to_string() };
            let _ = hello::write(stream, &hello, LAST_WORD).await;
            Err(error)
        }
    }
}

/// Reads requests until the connection ends. `Some`: code and sentence of the rule that the client broke.
async fn read<Q: Question>(
    reader: &mut BufReader<impl AsyncRead + Unpin>,
    config: &ServerConfig,
    connection: &Arc<Connection>,
    mut user: Option<User>,
    permits: &Arc<Semaphore>,
    requests: &mpsc::Sender<Incoming<Q>>,
) -> Option<(&'static str, String)> {
    let patience = Patience { idle: None, frame: config.frame };
    loop {
        let bytes = match next_frame(reader, REQUEST_BYTES_MAX, patience).await {
            Ok(bytes) => bytes,
            Err(FrameError::Closed | FrameError::Truncated | FrameError::Io(_)) => return None,
            Err(error @ FrameError::Slow(_)) => return Some(("too_slow", error.to_string())),
            Err(error) => return Some(("frame_too_long", error.to_string())),
        };
        let Some((id, kind, body)) = envelope::parse_request(&bytes) else {
            return Some(("bad_frame", "the frame is not a request".to_owned()));
        };
        if kind == KIND_CANCEL {
            if let Some(cancelled) = connection.streams().get(&id) {
                cancelled.store(true, Ordering::Relaxed);
            }
            continue;
        }
        let request: Option<Q> = match decode(body, u64::from(REQUEST_BYTES_MAX)) {
            Ok(request) => Some(request),
            Err(error) if error.is_unknown_variant() => None,
            Err(error) => return Some(("bad_request", error.to_string())),
        };
        let name = match &mut user {
            Some(user) if request.as_ref().is_some_and(Q::has_author) => author(user).await.map(Some),
            _ => Ok(None),
        };
        let permit = Arc::clone(permits).acquire_owned().await.ok()?;
        let cancelled = (kind == KIND_STREAM).then(Arc::<AtomicBool>::default);
        if let Some(cancelled) = &cancelled {
            connection.streams().insert(id, Arc::clone(cancelled));
        }
        let dropped = if request.as_ref().is_some_and(Q::writes) { FailKind::Unknown } else { FailKind::NotExecuted };
        let (connection, by_owner) = (Arc::clone(connection), connection.by_owner);
        let responder =
            Responder { id, connection, cancelled, dropped, done: false, _permit: permit, _replies: PhantomData };
        match (request, name) {
            (Some(request), Ok(user)) => requests.send(Incoming { request, by_owner, user, responder }).await.ok()?,
            (Some(_), Err(error)) => _ = responder.finish(&error.into()),
            (None, _) => _ = responder.finish(&ApiError::unsupported(&config.software).into()),
        }
    }
}

/// The name of a user who writes. Falling back to the uid would record another author than usual, for ever.
async fn author(user: &mut User) -> Result<Arc<str>, ApiError> {
    user.name(NAME_PATIENCE).await.ok_or_else(|| {
        let uid = user.uid;
        tracing::warn!(uid, "refused a write: the user database is not responding");
        let message = format!("not executed: looking up the name of uid {uid} timed out; check `getent passwd {uid}`");
        ApiError::new(FailKind::NotExecuted, "user_lookup_timeout", message)
    })
}

#[cfg(test)]
mod tests;
