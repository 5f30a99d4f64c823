//! One client connection: the handshake, reading requests and closing.

use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use raftbank_api::{ApiError, Daemon, FailKind, Question};
use raftbank_codec::{decode, encode};
use tokio::io::{AsyncRead, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::timeout;

use super::config::ServerConfig;
use super::responder::{Connection, Incoming, Responder};
use crate::envelope::{self, CONNECTION_ID, KIND_CANCEL, KIND_STREAM, LAST};
use crate::frame::{Frame, FrameError, REQUEST_BYTES_MAX, ReadTimeouts, next_frame};
use crate::hello::{self, ClientHello, HelloError, ServerHello};
use crate::queue::Queue;
use crate::user_names::User;
use crate::{leader_notice, split_socket};

/// Limits of a connection's reply queue. Above them streams wait or lag.
const QUEUE_FRAMES_MAX: usize = 4_096;
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// Timeout for sending the final error before a connection is closed.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
/// Timeout for looking up a writer's user name. It is below the default client timeout, so the client sees the error.
const AUTHOR_LOOKUP_TIMEOUT: Duration = Duration::from_secs(4);
/// Size of the read buffer.
const READ_BYTES: usize = 64 << 10;

/// Whether the peer is root or the daemon's own user.
pub(super) fn is_owner(stream: &UnixStream) -> bool {
    stream.peer_cred().is_ok_and(|peer| peer.uid() == 0 || Some(peer.uid()) == own_uid())
}

fn own_uid() -> Option<u32> {
    std::fs::metadata("/proc/self").ok().map(|process| process.uid())
}

/// Answers a client's hello with a refusal.
pub(super) async fn refuse(mut stream: UnixStream, config: Arc<ServerConfig>, code: &'static str, message: String) {
    let hello = ServerHello::Refuse { code: code.to_owned(), message };
    if hello::read::<ClientHello>(&mut stream, config.handshake).await.is_ok() {
        let _ = hello::write(&mut stream, &hello, config.handshake).await;
    }
}

/// Serves one connection, from the handshake until it closes.
pub(super) async fn serve<Q: Question>(
    mut stream: UnixStream,
    config: Arc<ServerConfig>,
    unread: Arc<AtomicUsize>,
    requests: mpsc::Sender<Incoming<Q>>,
    mut stopped: watch::Receiver<bool>,
) {
    let knows_leader = match accept_handshake(&mut stream, &config, Q::DAEMON).await {
        Ok(accepted) => accepted,
        Err(error) => return tracing::debug!("closed a client connection: {error}"),
    };
    let user = config.user_names.clone().zip(stream.peer_cred().ok()).map(|(names, peer)| User::new(names, peer.uid()));
    let by_owner = is_owner(&stream);
    let by_root = stream.peer_cred().is_ok_and(|peer| peer.uid() == 0);
    let queue = Queue::counted(QUEUE_FRAMES_MAX, QUEUE_BYTES_MAX, unread);
    let connection = Connection::new(Arc::clone(&queue), config.stall);
    let permits = Arc::new(Semaphore::new(config.in_flight_max));
    let (reader, mut writer) = match split_socket::split(stream) {
        Ok(halves) => halves,
        Err(error) => return tracing::warn!("closed a client connection: {error}"),
    };
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    let writing = queue.write_to(&mut writer, config.stall);
    tokio::pin!(writing);
    let end = tokio::select! {
        biased;
        _ = stopped.changed() => None,
        end = read(&mut reader, &config, &connection, user, (by_owner, by_root), &permits, &requests) => Some(end),
        _ = &mut writing => Some(None),
        never = leader_notice::send_changes(knows_leader, &queue) => match never {},
    };
    drop(requests);
    match end {
        // Shutdown: finish the requests in flight, within the server's grace period.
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
        // Protocol violation: send the error, then close.
        Some(Some((code, message))) => {
            tracing::debug!("closed a client connection: {message}");
            let reply = encode(&ApiError::new(FailKind::Usage, code, message));
            let _ = queue.push_over(Frame::numbered(CONNECTION_ID, LAST, reply));
            queue.close();
            let _ = timeout(CLOSE_TIMEOUT, &mut writing).await;
        }
        Some(None) => {}
    }
    queue.discard();
}

/// Returns the source of the client's leader notices.
async fn accept_handshake(
    stream: &mut UnixStream,
    config: &ServerConfig,
    daemon: Daemon,
) -> Result<Option<watch::Receiver<bool>>, HelloError> {
    match hello::read::<ClientHello>(stream, config.handshake).await.and_then(|hello| hello.for_daemon(daemon)) {
        Ok(_) => {
            let in_flight_max = u32::try_from(config.in_flight_max).unwrap_or(u32::MAX);
            let patience_ms = u32::try_from(config.patience.as_millis()).unwrap_or(u32::MAX);
            let mut notices = config.knows_leader.clone();
            let hello = ServerHello::Welcome {
                software: config.software.clone(),
                cluster: config.cluster,
                knows_leader: notices.as_mut().is_none_or(|state| *state.borrow_and_update()),
                in_flight_max,
                patience_ms,
            };
            hello::write(stream, &hello, config.handshake).await?;
            Ok(notices)
        }
        Err(error) => {
            let hello = ServerHello::Refuse { code: error.code().to_owned(), message: error.to_string() };
            let _ = hello::write(stream, &hello, CLOSE_TIMEOUT).await;
            Err(error)
        }
    }
}

/// Reads requests until the connection ends. Returns the error code and message if the client violated the protocol.
async fn read<Q: Question>(
    reader: &mut BufReader<impl AsyncRead + Unpin>,
    config: &ServerConfig,
    connection: &Arc<Connection>,
    mut user: Option<User>,
    (by_owner, by_root): (bool, bool),
    permits: &Arc<Semaphore>,
    requests: &mpsc::Sender<Incoming<Q>>,
) -> Option<(&'static str, String)> {
    let timeouts = ReadTimeouts { idle: None, frame: config.frame };
    loop {
        let bytes = match next_frame(reader, REQUEST_BYTES_MAX, timeouts).await {
            Ok(bytes) => bytes,
            Err(FrameError::Closed | FrameError::Truncated | FrameError::Io(_)) => return None,
            Err(error @ FrameError::Slow(_)) => return Some(("too_slow", error.to_string())),
            Err(error) => return Some(("frame_too_long", error.to_string())),
        };
        let Some((id, kind, body)) = envelope::parse_request(&bytes) else {
            return Some(("bad_frame", "the frame is not a request".to_owned()));
        };
        if kind == KIND_CANCEL {
            connection.cancel(id);
            continue;
        }
        let mut request: Q = match decode(body, u64::from(REQUEST_BYTES_MAX)) {
            Ok(request) => request,
            Err(error) => return Some(("bad_request", error.to_string())),
        };
        let name = match &mut user {
            Some(user) if request.as_write().is_some() => author(user).await.map(Some),
            _ => Ok(None),
        };
        let permit = Arc::clone(permits).acquire_owned().await.ok()?;
        let dropped = if request.writes() { FailKind::Unknown } else { FailKind::NotExecuted };
        let responder = Responder::new(id, Arc::clone(connection), kind == KIND_STREAM, dropped, permit);
        match name {
            Ok(user) => requests.send(Incoming { request, by_owner, by_root, user, responder }).await.ok()?,
            Err(error) => _ = responder.finish(&error.into()),
        }
    }
}

/// Looks up a writer's user name. There is no fallback to the uid, which would permanently record a different author.
async fn author(user: &mut User) -> Result<Arc<str>, ApiError> {
    user.name(AUTHOR_LOOKUP_TIMEOUT).await.ok_or_else(|| {
        let uid = user.uid;
        tracing::warn!(uid, "refused a write: the user database is not responding");
        let message = format!("not executed: looking up the name of uid {uid} timed out; check `getent passwd {uid}`");
        ApiError::new(FailKind::NotExecuted, "user_lookup_timeout", message)
    })
}
