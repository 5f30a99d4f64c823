//! A node's TCP connection to one relay, which forwards its frames to the other members.
//!
//! The link reconnects indefinitely, with backoff. Frames may be lost silently at any time, so senders retransmit what
//! matters. [`LinkSender::send`] returns false only if no byte of the frame was or will be written.

mod backoff;
mod connection;
mod operator;
mod reconnect;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::fencing::{FenceCause, FencedNode};
use raftbank_api::relay_problem::RelayRefusal;
use raftbank_os::time;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

use self::operator::OperatorState;
use self::reconnect::run;
use crate::admission::{Hello, Roster, Secret};
use crate::control::{self, Control};
use crate::faults::Faults;
use crate::frame::{Frame, PEER_BYTES_MAX};
use crate::inquiry::NO_INCARNATION;
use crate::queue::Queue;

/// The furthest that a relay's clock may be ahead.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The limits and timeouts of a link. [`LinkConfig::new`] has defaults for a local network.
#[derive(Clone)]
#[allow(missing_debug_implementations, reason = "it has a private key")]
pub struct LinkConfig {
    /// `host:port` of the relay.
    pub address: String,
    /// Where to keep a host name's addresses across restarts.
    pub cache_dir: Option<PathBuf>,
    /// The secret shared by relays and nodes.
    pub secret: Secret,
    /// The node's X25519 private keys. During a key rotation it has two, and tries them in turn.
    pub keys: Vec<[u8; 32]>,
    /// The maximum number of queued frames.
    pub queue_frames_max: usize,
    /// The maximum number of queued bytes.
    pub queue_bytes_max: usize,
    /// The timeout for connecting to each of the relay's addresses.
    pub connect: Duration,
    /// The timeout for each step of the handshake.
    pub handshake: Duration,
    /// A relay that is silent for this long is considered dead. It pings once a second.
    pub idle: Duration,
    /// The timeout for completing a partial frame.
    pub frame: Duration,
    /// The timeout for a write without progress.
    pub stall: Duration,
    /// The initial and maximum delay before reconnecting, before jitter. The first attempts keep the initial delay,
    /// because a supervisor restarts a relay within a fraction of a second.
    pub backoff: (Duration, Duration),
    /// The initial and maximum delay after a refusal. It grows from the first attempt.
    pub refused_backoff: (Duration, Duration),
}

impl LinkConfig {
    /// The default bounds and deadlines.
    pub fn new(address: impl Into<String>, secret: Secret, keys: Vec<[u8; 32]>) -> Self {
        Self {
            address: address.into(),
            cache_dir: None,
            secret,
            keys,
            queue_frames_max: 8_192,
            queue_bytes_max: 32 << 20,
            connect: Duration::from_secs(2),
            handshake: Duration::from_secs(3),
            idle: Duration::from_secs(5),
            frame: Duration::from_secs(10),
            stall: Duration::from_secs(10),
            backoff: (Duration::from_millis(50), Duration::from_secs(2)),
            refused_backoff: (Duration::from_millis(500), Duration::from_secs(5)),
        }
    }
}

/// An event on a link.
#[derive(Clone, Debug, PartialEq)]
pub enum LinkEvent {
    /// The relay admitted this node.
    Connected,
    /// The connection is lost, and with it all peers on this relay.
    Disconnected,
    /// The relay refused this node, for this reason. The link retries later.
    Refused(RelayRefusal),
    /// The link has diagnosed a problem. `None`: the last problem or refusal no longer applies.
    Problem(Option<RelayRefusal>),
    /// The member with this number is connected to the relay.
    PeerUp(u16),
    /// The member with this number has left the relay.
    PeerDown(u16),
    /// An operator has injected these faults, at this relay or another.
    Faults(Faults),
    /// A fenced node has contacted the relay.
    Fenced(FencedNode),
    /// The relay has refused a node that uses this protocol version.
    OtherVersion(u16),
    /// A frame from the member with this number.
    Frame {
        /// The sender's number.
        from: u16,
        /// The frame's body.
        payload: Vec<u8>,
    },
}

/// Sends frames through a link.
#[derive(Clone, Debug, Default)]
pub struct LinkSender {
    /// The write queue of the current connection.
    queue: Arc<Mutex<Option<Arc<Queue>>>>,
    /// The last measured round trip on it.
    round_trip: Arc<Mutex<Option<Duration>>>,
    /// The relay's announcement on it.
    software: Arc<Mutex<Option<String>>>,
    operator: Arc<Mutex<OperatorState>>,
    is_local: Arc<AtomicBool>,
    is_quiet: Arc<AtomicBool>,
    task: Option<AbortHandle>,
}

/// The sender of a link's events, which tags them with the link's index.
struct EventSender {
    index: usize,
    sender: mpsc::Sender<(usize, LinkEvent)>,
}

/// The receiver of the events is gone.
struct ReceiverDropped;

impl EventSender {
    async fn send(&self, event: LinkEvent) -> Result<(), ReceiverDropped> {
        self.sender.send((self.index, event)).await.map_err(|_| ReceiverDropped)
    }
}

/// The [`Hello`] that a node sends at the start of each connection, shared by all its links.
#[derive(Debug)]
pub struct Introduction {
    hello: Hello,
    /// When its faults were received.
    faults_at: Instant,
    /// The members that the node has met. They follow the hello.
    known: Vec<u16>,
    /// See [`Control::Incumbent`].
    pub(crate) incumbent: Option<u64>,
}

impl Introduction {
    /// Starts with this hello.
    pub fn new(hello: Hello) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self { hello, faults_at: Instant::now(), known: Vec::new(), incumbent: None }))
    }

    /// Returns the hello, with its faults aged to the present.
    pub fn hello(&self) -> Hello {
        Hello { faults: self.hello.faults.clone().after(self.faults_at.elapsed()), ..self.hello.clone() }
    }

    /// Updates the member list.
    pub fn set_members(&mut self, roster: Roster) {
        self.hello.roster = roster;
    }

    /// Updates the members that the node has met.
    pub fn set_known(&mut self, members: Vec<u16>) {
        self.known = members;
    }

    /// Turns the hello into an [inquiry](crate::inquiry), which takes no member's place at a relay.
    pub(crate) fn fence(&mut self, cause: FenceCause) {
        self.hello.incarnation = NO_INCARNATION;
        self.hello.fenced = Some(cause);
    }

    /// Adopts `faults` if they are newer, and returns whether they were.
    pub fn adopt_faults(&mut self, faults: &Faults) -> bool {
        // The version is a timestamp. Without a bound, a faulty relay could make its faults permanent.
        let is_plausible = faults.version <= time::millis(time::now() + CLOCK_SKEW_MAX);
        let is_newer = is_plausible && faults.version > self.hello.faults.version;
        if is_newer {
            self.hello.faults = faults.clone();
            self.faults_at = Instant::now();
        }
        is_newer
    }
}

/// Starts a link whose events carry `index`. It ends when their receiver is dropped.
///
/// # Panics
/// Outside a tokio runtime.
pub fn spawn_link(
    config: LinkConfig,
    introduction: Arc<Mutex<Introduction>>,
    index: usize,
    sender: mpsc::Sender<(usize, LinkEvent)>,
) -> LinkSender {
    let link = LinkSender::default();
    let task = tokio::spawn(run(config, introduction, link.clone(), EventSender { index, sender }));
    LinkSender { task: Some(task.abort_handle()), ..link }
}

impl LinkSender {
    /// Creates a connected link that writes to `queue`.
    #[cfg(test)]
    pub(crate) fn connected_to(queue: Arc<Queue>) -> Self {
        Self { queue: Arc::new(Mutex::new(Some(queue))), ..Self::default() }
    }

    /// Closes the connection for good.
    pub(crate) fn stop(&self) {
        if let Some(task) = &self.task {
            task.abort();
        }
        self.queue().take().inspect(|queue| queue.discard());
    }

    /// Closes the current connection. The link makes a new one.
    pub(crate) fn reconnect(&self) {
        for queue in self.queue().iter() {
            queue.discard();
        }
    }

    /// Whether the address last led to this machine.
    pub(crate) fn is_local(&self) -> bool {
        self.is_local.load(Ordering::Relaxed)
    }

    /// Whether nobody expects the address to work, so that failed attempts are not logged.
    pub(crate) fn is_quiet(&self) -> bool {
        self.is_quiet.load(Ordering::Relaxed)
    }

    pub(crate) fn set_quiet(&self, is_quiet: bool) {
        self.is_quiet.store(is_quiet, Ordering::Relaxed);
    }

    /// Sends a control frame, if connected.
    pub fn send_control(&self, control: &Control) {
        if let Some(queue) = self.queue().as_ref() {
            // If the queue is closed, the next hello carries the current state. Changes are rare, so no bound is
            // needed.
            let _ = queue.push_over(control.frame());
        }
    }

    /// Queues a frame for a member. Returns true if it may arrive, and false if it will never be sent.
    pub fn send(&self, to: u16, payload: Vec<u8>) -> bool {
        payload.len() + 2 <= PEER_BYTES_MAX as usize
            && to != control::TAG
            && self.queue().as_ref().is_some_and(|queue| queue.push(Frame::tagged(to, payload)).is_ok())
    }

    /// The round trip to the relay, measured about once a second; `None` if disconnected or not yet measured.
    pub fn round_trip(&self) -> Option<Duration> {
        *self.round_trip.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The relay's software; `None` if disconnected, or for a relay of level 1.
    pub fn software(&self) -> Option<String> {
        self.software.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_software(&self, software: Option<String>) {
        *self.software.lock().unwrap_or_else(PoisonError::into_inner) = software;
    }

    fn set_round_trip(&self, took: Option<Duration>) {
        *self.round_trip.lock().unwrap_or_else(PoisonError::into_inner) = took;
    }

    fn queue(&self) -> MutexGuard<'_, Option<Arc<Queue>>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
