//! The TCP connections of nodes: accepting, the handshake, reading, writing and failure detection.
//!
//! Each connection has its own task and bounded memory, and invalid input closes only that connection. Unauthenticated
//! peers get no response and two seconds for the handshake. They cannot lock nodes out: at the limit, the oldest
//! handshake is aborted.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raftbank_api::fencing::FencedNode;
use raftbank_api::relay_problem::RelayRefusal;
use raftbank_api::{ApiError, FailKind, RelayRequest};
use raftbank_wire::admission::{self, AdmissionError, Answer, Applicant, Secret};
use raftbank_wire::control::{self, Control, Seal};
use raftbank_wire::frame::{FrameError, PEER_BYTES_MAX, ReadTimeouts, next_tagged};
use raftbank_wire::inquiry::NO_INCARNATION;
use raftbank_wire::roll_call::NO_MEMBER;
use raftbank_wire::server::ACCEPT_ADVICE;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use crate::admin;
use crate::hub::{Hub, SOFTWARE, Session};

/// Maximum number of concurrent handshakes.
const HANDSHAKES_MAX: usize = 64;
/// Timeout for the whole handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between pings.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// A node that sends nothing for this long, despite pings, is disconnected.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the rest of a frame after its first byte.
const FRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// A node that reads nothing for this long is disconnected.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for a member's existing connection to answer a ping before a new connection may replace it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Limits for draining a refused peer's input, so that it can read the refusal.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_BYTES_MAX: u64 = 1 << 20;
/// Pause after an error of `accept`, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of a node's fault changes that wait for their turn.
const CHANGES_MAX: usize = 16;
/// Size of the read buffer.
const READ_BYTES: usize = 64 << 10;

/// The tasks of unfinished handshakes, by connection number.
#[derive(Debug, Default)]
struct Handshakes(Mutex<BTreeMap<u64, AbortHandle>>);

impl Handshakes {
    /// Adds a handshake, aborting the oldest ones above the limit.
    fn insert(&self, number: u64, task: AbortHandle) {
        let mut tasks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.insert(number, task);
        while tasks.len() > HANDSHAKES_MAX {
            if let Some((_, oldest)) = tasks.pop_first() {
                oldest.abort();
            }
        }
    }

    /// Removes a finished handshake.
    fn remove(&self, number: u64) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
    }
}

/// Accepts nodes that know the secret. Never returns.
pub async fn accept(hub: Arc<Hub>, listener: TcpListener, secret: Secret) {
    let handshakes = Arc::new(Handshakes::default());
    let secret = Arc::new(secret);
    for number in 0_u64.. {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!("cannot accept a node connection: {error}; {ACCEPT_ADVICE}");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let hub = Arc::clone(&hub);
        let secret = Arc::clone(&secret);
        let pending = Arc::clone(&handshakes);
        // The runtime is single-threaded: the task cannot start before the next `await` here, so it is inserted first.
        let task = tokio::spawn(async move {
            if let Err(error) = stream.set_nodelay(true) {
                tracing::debug!("{peer}: {error}");
            }
            let mut stream = stream;
            let applicant =
                timeout(HANDSHAKE_TIMEOUT, admission::listen(&mut stream, &secret, HANDSHAKE_TIMEOUT)).await;
            pending.remove(number);
            match applicant {
                Ok(Ok(applicant)) => serve(&hub, stream, peer, applicant).await,
                Ok(Err(AdmissionError::Frame(FrameError::Closed))) => {
                    tracing::debug!("{peer} disconnected during the handshake")
                }
                Ok(Err(error @ AdmissionError::Version { theirs })) => {
                    hub.record_other_version(peer.ip().to_canonical(), theirs);
                    tracing::warn!(%peer, "refused a node: {error}");
                }
                Ok(Err(error)) => tracing::warn!(%peer, "closing a connection without a response: {error}"),
                Err(_) => tracing::warn!(%peer, "closing a connection without a response: the handshake timed out"),
            }
        });
        handshakes.insert(number, task.abort_handle());
    }
}

/// Serves an authenticated connection until it closes.
async fn serve(hub: &Hub, stream: TcpStream, peer: SocketAddr, applicant: Applicant) {
    let address = peer.ip().to_canonical();
    if applicant.hello.number == NO_MEMBER && applicant.hello.incarnation == NO_INCARNATION {
        let answer = Answer::Quorum(hub.connected_quorum(applicant.hello.cluster_id));
        return close_with(stream, applicant, answer).await;
    }
    if let Some(cause) = applicant.hello.fenced {
        let checked = hub.check(&applicant.hello, &applicant.key);
        if checked.is_ok() {
            tracing::warn!(%address, "a copy of {:?} is fenced: {}", applicant.hello.node, cause.code());
            hub.report_fenced(FencedNode { member: applicant.hello.number, address: address.to_string(), cause });
        }
        return close_with(stream, applicant, checked.map_or_else(Answer::Refuse, |_| Answer::KnownBy(None))).await;
    }
    if applicant.hello.incarnation == NO_INCARNATION {
        let answer = hub.inquire(&applicant.hello, &applicant.key).map_or_else(Answer::Refuse, Answer::KnownBy);
        tracing::info!(%peer, "answered an inquiry about node {:?}: {answer:?}", applicant.hello.node);
        return close_with(stream, applicant, answer).await;
    }
    let session = match admit(hub, &applicant, address).await {
        Ok(session) => session,
        Err(refusal) => {
            tracing::warn!(%peer, "refused node {:?}: {}", applicant.hello.node, refusal.message);
            hub.record_refusal(&applicant.hello.node, &refusal);
            return close_with(stream, applicant, Answer::Refuse(refusal)).await;
        }
    };
    let software = &applicant.hello.software;
    let incarnation = applicant.hello.incarnation;
    let node = applicant.hello.node.clone();
    tracing::info!(?software, incarnation = format_args!("{incarnation:016x}"), "{node} connected from {peer}");
    let reason = forward(hub, &session, stream, applicant).await;
    hub.disconnect(&session);
    tracing::info!("{node} disconnected: {reason}");
}

/// Admits a node. If it is already connected, the old connection is pinged, and replaced only if it does not answer.
async fn admit(hub: &Hub, Applicant { hello, key, .. }: &Applicant, address: IpAddr) -> Result<Session, RelayRefusal> {
    let existing = hub.check(hello, key)?;
    if existing.is_none() {
        return hub.connect(hello, key, address, None);
    }
    if timeout(PROBE_TIMEOUT, hub.probe(hello.number)).await.is_err() {
        tracing::warn!("replacing the unresponsive connection of {} with its new one", hello.node);
        return hub.connect(hello, key, address, existing);
    }
    // The old connection answered, or was found closed meanwhile, as after a crash and a quick restart.
    if hub.check(hello, key)?.is_some() {
        Err(hub.refuse_second_connection(hello))
    } else {
        hub.connect(hello, key, address, None)
    }
}

async fn close_with(mut stream: TcpStream, applicant: Applicant, answer: Answer) {
    // Errors do not matter: the peer may have disconnected.
    if admission::answer(&mut stream, &applicant.seal, &answer, HANDSHAKE_TIMEOUT).await.is_ok()
        && stream.shutdown().await.is_ok()
    {
        // Closing with unread bytes would reset the connection, and the answer could be lost with it.
        let mut rest = stream.take(LINGER_BYTES_MAX);
        let _ = timeout(LINGER, tokio::io::copy(&mut rest, &mut tokio::io::sink())).await;
    }
}

/// Forwards messages in both directions until the connection ends. Returns the reason.
async fn forward(hub: &Hub, session: &Session, mut stream: TcpStream, applicant: Applicant) -> String {
    let answer = Answer::Welcome { connected: session.connected.clone() };
    let seal = session.queue.seal_control(applicant.seal);
    if let Err(error) = admission::answer(&mut stream, seal, &answer, HANDSHAKE_TIMEOUT).await {
        return error.to_string();
    }
    let _ = session.queue.push_over(Control::Software(SOFTWARE.to_owned()).frame());
    let (changes, queued) = mpsc::channel(CHANGES_MAX);
    let (reader, mut writer) = stream.into_split();
    tokio::select! {
        reason = read(hub, session, reader, seal, &changes) => reason,
        () = admin::serve_changes(hub, session, queued) => unreachable!("the sender outlives it"),
        result = session.queue.write_to(&mut writer, STALL_TIMEOUT) => match result {
            Ok(()) => "the connection was replaced, or the node stopped reading".to_owned(),
            Err(error) if is_disconnect(&error) => "the connection was closed".to_owned(),
            Err(error) => error.to_string(),
        },
        () = ping(session) => "its queue was closed".to_owned(),
    }
}

async fn read(
    hub: &Hub,
    session: &Session,
    reader: OwnedReadHalf,
    seal: &Seal,
    changes: &mpsc::Sender<(u64, RelayRequest)>,
) -> String {
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    let timeouts = ReadTimeouts { idle: Some(IDLE_TIMEOUT), frame: FRAME_TIMEOUT };
    loop {
        let (tag, payload) = match next_tagged(&mut reader, PEER_BYTES_MAX, timeouts).await {
            Ok(frame) => frame,
            Err(FrameError::Io(error)) if is_disconnect(&error) => return "the connection was closed".to_owned(),
            Err(error) => return error.to_string(),
        };
        hub.record_activity(session);
        if tag == control::TAG {
            match seal.open(&payload).and_then(|payload| Control::parse(&payload)) {
                // A change waits for the nodes' confirmations, which this loop has to read.
                Some(Control::Request(id, request)) if request.changes_faults() => {
                    if changes.try_send((id, request)).is_err() {
                        let message = "too many changes are waiting at the relay; retry";
                        admin::respond(session, id, ApiError::new(FailKind::NotExecuted, "overloaded", message).into());
                    }
                }
                Some(Control::Request(id, request)) => admin::serve_node(hub, session, id, &request).await,
                control => {
                    if !control.is_some_and(|control| hub.handle_control(session, control)) {
                        return "it sent an unexpected control frame".to_owned();
                    }
                }
            }
        } else if !hub.route(session, tag, payload) {
            return "the connection was replaced".to_owned();
        }
    }
}

/// Pings the node periodically until its queue closes.
async fn ping(session: &Session) {
    let mut ticks = interval_at(Instant::now() + PING_INTERVAL, PING_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !session.queue.is_closed() {
        ticks.tick().await;
        // With a full queue, the node receives enough traffic anyway.
        let _ = session.queue.push(Control::Ping.frame());
    }
}

fn is_disconnect(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe)
}
