//! The TCP connections of nodes: accepting, the handshake, reading, writing, and noticing when one has died.
//!
//! A connection costs its own task and bounded memory. Whatever a stranger or a broken node sends ends that connection
//! and touches no other. Strangers are not answered, have two seconds, and keep nobody out: where there are too many, the
//! oldest of them goes.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raftbank_api::software::{LEVEL_MAX, Software};
use raftbank_wire::admission::{self, AdmissionError, Answer, Asking, Secret};
use raftbank_wire::control::{self, Control, Seal};
use raftbank_wire::frame::{FrameError, PEER_BYTES_MAX, Patience, next_tagged};
use raftbank_wire::server::ACCEPT_ADVICE;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use crate::admission::Refusal;
use crate::hub::{Hub, SOFTWARE, Session, already_connected};

/// Most connections at a time that are in their handshake.
const STRANGERS_MAX: usize = 64;
/// For a whole handshake.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(2);
/// How often a node is asked for a sign of life.
const PING_EVERY: Duration = Duration::from_secs(1);
/// A node that says nothing for so long, though it is asked, is gone.
const IDLE_LIMIT: Duration = Duration::from_secs(5);
/// For a frame that has begun to end.
const FRAME_LIMIT: Duration = Duration::from_secs(10);
/// A node that takes not one byte for so long is gone.
const STALL_LIMIT: Duration = Duration::from_secs(10);
/// The present connection of a member has so long to answer before another one may replace it.
const PROBE_LIMIT: Duration = Duration::from_secs(2);
/// How long, and for how many bytes, a refused peer is listened to so that it can read why.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_BYTES_MAX: u64 = 1 << 20;
/// Pause after an error of `accept`, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Read from the socket at once.
const READ_BYTES: usize = 64 << 10;

/// Connections whose handshake is not over, by their number.
#[derive(Debug, Default)]
struct Strangers(Mutex<BTreeMap<u64, AbortHandle>>);

impl Strangers {
    /// One more has come. If there are too many, the oldest has to go.
    fn came(&self, number: u64, task: AbortHandle) {
        let mut tasks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.insert(number, task);
        while tasks.len() > STRANGERS_MAX {
            tasks.pop_first().into_iter().for_each(|(_, oldest)| oldest.abort());
        }
    }

    /// Its handshake is over.
    fn known(&self, number: u64) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&number);
    }
}

/// Accepts nodes that know the secret, for ever.
pub async fn accept(hub: Arc<Hub>, listener: TcpListener, secret: Secret) {
    let (strangers, secret) = (Arc::new(Strangers::default()), Arc::new(secret));
    for number in 0_u64.. {
        let (stream, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!("cannot accept a node connection: {error}; {ACCEPT_ADVICE}");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let (hub, secret, known) = (Arc::clone(&hub), Arc::clone(&secret), Arc::clone(&strangers));
        // On one thread: the task does not begin before the next `await` here, so its handle is there first.
        let task = tokio::spawn(async move {
            if let Err(error) = stream.set_nodelay(true) {
                tracing::debug!("{peer}: {error}");
            }
            let mut stream = stream;
            let asking = timeout(HANDSHAKE_LIMIT, admission::listen(&mut stream, &secret, HANDSHAKE_LIMIT)).await;
            known.known(number);
            match asking {
                Ok(Ok(asking)) => serve(&hub, stream, peer, asking).await,
                Ok(Err(AdmissionError::Frame(FrameError::Closed))) => {
                    tracing::debug!("{peer} disconnected during the handshake")
                }
                Ok(Err(error)) => tracing::warn!(%peer, "closing a connection without a response: {error}"),
                Err(_) => tracing::warn!(%peer, "closing a connection without a response: the handshake timed out"),
            }
        });
        strangers.came(number, task.abort_handle());
    }
}

/// One connection from its handshake to its end.
async fn serve(hub: &Hub, stream: TcpStream, peer: SocketAddr, asking: Asking) {
    let session = match admit(hub, &asking).await {
        Ok(session) => session,
        Err(refusal) => {
            tracing::warn!(%peer, "refused node {:?}: {}", asking.hello.node, refusal.message);
            hub.refused(&asking.hello.node, &refusal);
            return refuse(stream, asking, refusal).await;
        }
    };
    let (software, incarnation) = (&asking.hello.software, asking.hello.incarnation);
    let node = asking.hello.node.clone();
    tracing::info!(?software, incarnation = format_args!("{incarnation:016x}"), "{node} connected from {peer}");
    let reason = carry(hub, &session, stream, asking).await;
    hub.disconnect(&session);
    tracing::info!("{node} disconnected: {reason}");
}

/// Lets a node in. One that is connected already is asked for a sign of life first, and replaced if it gives none.
async fn admit(hub: &Hub, Asking { hello, key, .. }: &Asking) -> Result<Session, Refusal> {
    let present = hub.check(hello, key)?;
    if present.is_none() {
        return hub.connect(hello, key, None);
    }
    if timeout(PROBE_LIMIT, hub.probe(hello.number)).await.is_err() {
        tracing::warn!("replacing the unresponsive connection of {} with its new one", hello.node);
        return hub.connect(hello, key, present);
    }
    // It answered, or its end was noticed meanwhile, as after a kill and a quick restart.
    if hub.check(hello, key)?.is_some() { Err(already_connected(&hello.node)) } else { hub.connect(hello, key, None) }
}

async fn refuse(mut stream: TcpStream, asking: Asking, refusal: Refusal) {
    let answer = Answer::Refuse { code: refusal.code.to_owned(), message: refusal.message };
    // The other side may be gone: then nobody misses the answer.
    if admission::answer(&mut stream, &asking.seal, &answer, HANDSHAKE_LIMIT).await.is_ok()
        && stream.shutdown().await.is_ok()
    {
        // Closing with unread bytes would reset the connection, and the answer could be lost with it.
        let mut rest = stream.take(LINGER_BYTES_MAX);
        let _ = timeout(LINGER, tokio::io::copy(&mut rest, &mut tokio::io::sink())).await;
    }
}

/// Carries messages both ways until the connection ends. Says why it did.
async fn carry(hub: &Hub, session: &Session, mut stream: TcpStream, asking: Asking) -> String {
    let answer = Answer::Welcome { connected: session.connected.clone() };
    let seal = session.queue.seal_control(asking.seal);
    if let Err(error) = admission::answer(&mut stream, seal, &answer, HANDSHAKE_LIMIT).await {
        return error.to_string();
    }
    let _ = session.queue.push_over(Control::Software(Software::announce(SOFTWARE, LEVEL_MAX)).frame());
    let (reader, mut writer) = stream.into_split();
    tokio::select! {
        reason = read(hub, session, reader, seal) => reason,
        result = session.queue.write_to(&mut writer, STALL_LIMIT) => match result {
            Ok(()) => "the connection was replaced, or the node stopped reading".to_owned(),
            Err(error) if is_gone(&error) => "the connection was closed".to_owned(),
            Err(error) => error.to_string(),
        },
        () = ping(session) => "its queue was closed".to_owned(),
    }
}

async fn read(hub: &Hub, session: &Session, reader: OwnedReadHalf, seal: &Seal) -> String {
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    let patience = Patience { idle: Some(IDLE_LIMIT), frame: FRAME_LIMIT };
    loop {
        let (tag, payload) = match next_tagged(&mut reader, PEER_BYTES_MAX, patience).await {
            Ok(frame) => frame,
            Err(FrameError::Io(error)) if is_gone(&error) => return "the connection was closed".to_owned(),
            Err(error) => return error.to_string(),
        };
        hub.heard(session);
        if tag == control::TAG {
            let opened = seal.open(&payload);
            if opened.as_deref().is_some_and(Control::is_newer) {
                continue;
            }
            let control = opened.and_then(|payload| Control::parse(&payload));
            if !control.is_some_and(|control| hub.told(session, control)) {
                return "it sent an unexpected control frame".to_owned();
            }
        } else if !hub.route(session, tag, payload) {
            return "the connection was replaced".to_owned();
        }
    }
}

/// Asks for a sign of life at intervals.
async fn ping(session: &Session) {
    let mut ticks = interval_at(Instant::now() + PING_EVERY, PING_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !session.queue.is_closed() {
        ticks.tick().await;
        // A full queue: the node hears enough.
        let _ = session.queue.push(Control::Ping.frame());
    }
}

fn is_gone(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe)
}
