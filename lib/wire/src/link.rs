//! A node's TCP connection to one relay, which forwards its frames to the other members.
//!
//! The link reconnects indefinitely, with backoff. Frames may be lost silently at any time, so senders retransmit what
//! matters. [`LinkSender::send`] returns false only if no byte of the frame was or will be written.

mod backoff;
mod operator;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_os::time;
use tokio::io::BufReader;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::sleep;

use self::backoff::Backoff;
use self::operator::OperatorState;
use crate::admission::{AdmissionError, Answer, Hello, Roster, Secret, ask};
use crate::control::{self, Control, Seal};
use crate::dial::Dialer;
use crate::faults::Faults;
use crate::frame::{Frame, FrameError, PEER_BYTES_MAX, ReadTimeouts, next_tagged};
use crate::queue::Queue;
use raftbank_api::relay_problem::RelayProblem;
use raftbank_api::software::Software;

/// The size of the read buffer.
const READ_BYTES: usize = 64 << 10;
/// A connection that lasted this long resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(1);
/// The furthest that a relay's clock may be ahead.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(24 * 3_600);
/// The number of reconnection attempts before the backoff starts to grow.
const QUICK_TRIES: u32 = 20;
/// Consecutive handshakes that must be cut short before the secret is blamed: a relay that is killed cuts one short
/// too.
const WRONG_SECRET_TRIES: u32 = 3;
/// Consecutive pings at which the relay's member list must be behind: during a member change it lags for a moment.
const STALE_PINGS: u32 = 3;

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
    Refused(String),
    /// The link has diagnosed a [`RelayProblem`]. `None`: the last problem or refusal no longer applies.
    Problem(Option<String>),
    /// The member with this number is connected to the relay.
    PeerUp(u16),
    /// The member with this number has left the relay.
    PeerDown(u16),
    /// An operator has injected these faults, at this relay or another.
    Faults(Faults),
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
    software: Arc<Mutex<Option<Software>>>,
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
    /// The members that the node has met. They follow the hello, which cannot take new fields.
    known: Vec<u16>,
}

impl Introduction {
    /// Starts with this hello.
    pub fn new(hello: Hello) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self { hello, faults_at: Instant::now(), known: Vec::new() }))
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

    /// Adopts `faults` if they are newer, and returns whether they were.
    pub fn adopt_faults(&mut self, faults: &Faults) -> bool {
        // The version is a timestamp. Without a bound, a faulty relay could make its faults permanent.
        let is_plausible = faults.version <= time::millis(time::now() + CLOCK_SKEW_MAX);
        let is_newer = is_plausible && faults.version > self.hello.faults.version;
        if is_newer {
            (self.hello.faults, self.faults_at) = (faults.clone(), Instant::now());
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
        self.task.iter().for_each(AbortHandle::abort);
        self.queue().take().inspect(|queue| queue.discard());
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
    pub fn software(&self) -> Option<Software> {
        self.software.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_software(&self, software: Option<Software>) {
        *self.software.lock().unwrap_or_else(PoisonError::into_inner) = software;
    }

    fn set_round_trip(&self, took: Option<Duration>) {
        *self.round_trip.lock().unwrap_or_else(PoisonError::into_inner) = took;
    }

    fn queue(&self) -> MutexGuard<'_, Option<Arc<Queue>>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How an attempt ended.
enum AttemptEnd {
    /// The receiver of the events is gone.
    ReceiverDropped,
    /// The connection could not be made, or broke.
    Failed(String),
    /// The relay refused this node.
    Refused(String),
    /// The handshake ended as it does with a wrong secret.
    Stranger,
}

async fn run(config: LinkConfig, introduction: Arc<Mutex<Introduction>>, sender: LinkSender, events: EventSender) {
    let mut dialer = Dialer::new(&config.address);
    if let Some(dir) = &config.cache_dir {
        dialer.cache_in(dir).await;
    }
    let mut keys = config.keys.iter().cycle();
    let mut key = keys.next().copied().unwrap_or_default();
    let mut backoff = Backoff::new(config.backoff, QUICK_TRIES);
    let mut refused_backoff = Backoff::new(config.refused_backoff, 0);
    let (mut failed_handshakes, mut has_problem) = (0_u32, false);
    // Consecutive refusals, one for each key that was tried.
    let mut refusals = Vec::new();
    loop {
        let started = Instant::now();
        let end = tokio::select! {
            biased;
            () = events.sender.closed() => AttemptEnd::ReceiverDropped,
            end = attempt(&config, &mut dialer, &key, &introduction, &sender, &events) => end,
        };
        let was_connected = sender.queue().take().inspect(|queue| queue.discard()).is_some();
        sender.set_round_trip(None);
        sender.set_software(None);
        *sender.operator() = OperatorState::default();
        if was_connected {
            if started.elapsed() >= STABLE_AFTER {
                backoff = Backoff::new(config.backoff, QUICK_TRIES);
            }
            refused_backoff = Backoff::new(config.refused_backoff, 0);
            if events.send(LinkEvent::Disconnected).await.is_err() {
                return;
            }
        }
        failed_handshakes = if matches!(end, AttemptEnd::Stranger) { failed_handshakes.saturating_add(1) } else { 0 };
        if !matches!(end, AttemptEnd::Refused(_)) {
            refusals.clear();
        }
        let (wait, event) = match end {
            AttemptEnd::ReceiverDropped => return,
            AttemptEnd::Failed(what) => {
                if !sender.is_quiet() {
                    tracing::warn!(address = config.address, "relay connection failed: {what}; retrying");
                }
                (backoff.next(), (has_problem && !was_connected).then_some(LinkEvent::Problem(None)))
            }
            AttemptEnd::Stranger => {
                let message = RelayProblem::WrongSecret.message("the handshake failed");
                tracing::warn!(address = config.address, "{message}; retrying");
                (backoff.next(), (failed_handshakes == WRONG_SECRET_TRIES).then_some(LinkEvent::Problem(Some(message))))
            }
            AttemptEnd::Refused(message) => {
                key = keys.next().copied().unwrap_or_default();
                refusals.push(message);
                // After a rekey the relay expects another key. A pause before trying it would cost a leader its term.
                if refusals.len() < config.keys.len() {
                    (Duration::ZERO, None)
                } else {
                    (refused_backoff.next(), std::mem::take(&mut refusals).into_iter().next().map(LinkEvent::Refused))
                }
            }
        };
        has_problem &= !was_connected;
        if let Some(event) = event {
            has_problem = event != LinkEvent::Problem(None);
            if events.send(event).await.is_err() {
                return;
            }
        }
        tokio::select! {
            () = events.sender.closed() => return,
            () = sleep(wait) => {}
        }
    }
}

/// Runs one connection until it ends.
async fn attempt(
    config: &LinkConfig,
    dialer: &mut Dialer,
    key: &[u8; 32],
    introduction: &Mutex<Introduction>,
    sender: &LinkSender,
    events: &EventSender,
) -> AttemptEnd {
    let mut stream = match dialer.connect(config.connect).await {
        Ok(stream) => stream,
        Err(error) => return AttemptEnd::Failed(format!("cannot connect: {error}")),
    };
    if let (Ok(near), Ok(far)) = (stream.local_addr(), stream.peer_addr()) {
        sender.is_local.store(near.ip() == far.ip() || far.ip().is_loopback(), Ordering::Relaxed);
    }
    let hello = introduction.lock().unwrap_or_else(PoisonError::into_inner).hello();
    let answer = ask(&mut stream, (&config.secret, key), &hello, config.handshake).await;
    let (connected, seal) = match answer.inspect_err(|_| dialer.demote()) {
        Ok((Answer::Welcome { connected }, seal)) => (connected, seal),
        Ok((Answer::Refuse { message, .. }, _)) => return AttemptEnd::Refused(message),
        Ok((Answer::KnownBy(_), _)) => return AttemptEnd::Failed("protocol error: unexpected answer".to_owned()),
        Err(AdmissionError::Stranger) => return AttemptEnd::Stranger,
        Err(error) => return AttemptEnd::Failed(format!("handshake: {error}")),
    };
    let queue = Queue::new(config.queue_frames_max, config.queue_bytes_max);
    let seal = queue.seal_control(seal);
    *sender.queue() = Some(Arc::clone(&queue));
    {
        // Changes during the handshake had no connection to go to. Holding the lock orders newer ones after these.
        let now = introduction.lock().unwrap_or_else(PoisonError::into_inner);
        if now.hello.roster != hello.roster {
            sender.send_control(&Control::Members(now.hello.roster.clone()));
        }
        if now.hello.faults.version != hello.faults.version {
            sender.send_control(&Control::Faults(now.hello().faults));
        }
    }
    let initial_events = [LinkEvent::Connected].into_iter().chain(connected.into_iter().map(LinkEvent::PeerUp));
    let (reader, mut writer) = stream.split();
    let reading = async {
        for event in initial_events {
            if events.send(event).await.is_err() {
                return AttemptEnd::ReceiverDropped;
            }
        }
        read(&mut BufReader::with_capacity(READ_BYTES, reader), config, (&queue, seal), introduction, sender, events)
            .await
    };
    tokio::select! {
        end = reading => end,
        written = queue.write_to(&mut writer, config.stall) => match written {
            Ok(()) => AttemptEnd::Failed("the connection was closed".to_owned()),
            Err(error) => AttemptEnd::Failed(error.to_string()),
        },
    }
}

/// Whether a relay keeps up with member changes. A stale one still admits the members that it knows, but never the new
/// ones.
#[derive(Default)]
struct RelayMembers {
    /// The version of its list. Relays of level 1 do not send it.
    version: Option<u64>,
    pings_behind: u32,
}

impl RelayMembers {
    /// Called at each ping with the node's own version. Returns an event when the verdict changes.
    fn compare(&mut self, own: u64) -> Option<LinkEvent> {
        let theirs = self.version?;
        if theirs >= own {
            return (std::mem::take(&mut self.pings_behind) >= STALE_PINGS).then_some(LinkEvent::Problem(None));
        }
        self.pings_behind = self.pings_behind.saturating_add(1);
        (self.pings_behind == STALE_PINGS).then(|| {
            let detail = format!("its member list is at version {theirs}, but this node's is at version {own}");
            LinkEvent::Problem(Some(RelayProblem::StaleMembers.message(&detail)))
        })
    }
}

async fn read<R>(
    reader: &mut BufReader<R>,
    config: &LinkConfig,
    (queue, seal): (&Queue, &Seal),
    introduction: &Mutex<Introduction>,
    sender: &LinkSender,
    events: &EventSender,
) -> AttemptEnd
where
    R: tokio::io::AsyncRead + Unpin,
{
    let timeouts = ReadTimeouts { idle: Some(config.idle), frame: config.frame };
    let mut ping_sent: Option<Instant> = None;
    let mut members = RelayMembers::default();
    loop {
        let (tag, payload) = match next_tagged(reader, PEER_BYTES_MAX, timeouts).await {
            Ok(frame) => frame,
            Err(error @ FrameError::TooLong { .. }) => return AttemptEnd::Failed(format!("protocol error: {error}")),
            Err(error) => return AttemptEnd::Failed(error.to_string()),
        };
        let event = if tag != control::TAG {
            LinkEvent::Frame { from: tag, payload }
        } else {
            let Some(payload) = seal.open(&payload) else {
                return AttemptEnd::Failed("a frame failed authentication: it was modified in transit".to_owned());
            };
            match Control::parse(&payload) {
                Some(Control::Ping) => {
                    // One pong and at most one ping per ping received, so these are bounded too.
                    let mut replies = vec![Control::Pong];
                    // The relay drops a pong if its queue is full, so ping again after a while.
                    if ping_sent.is_none_or(|ping_sent| ping_sent.elapsed() >= config.idle) {
                        ping_sent = Some(Instant::now());
                        replies.push(Control::Ping);
                    }
                    if replies.iter().any(|control| queue.push_over(control.frame()).is_err()) {
                        return AttemptEnd::Failed("the connection was closed".to_owned());
                    }
                    let own = introduction.lock().unwrap_or_else(PoisonError::into_inner).hello.roster.version;
                    let Some(event) = members.compare(own) else { continue };
                    event
                }
                Some(Control::Pong) => {
                    sender
                        .set_round_trip(ping_sent.take().map(|ping_sent| ping_sent.elapsed()).or(sender.round_trip()));
                    continue;
                }
                Some(Control::Software(announced)) => {
                    sender.set_software(Some(Software::parse(&announced)));
                    sender.operator().takes_requests = announced.split(' ').any(|word| word == control::TAKES_REQUESTS);
                    let known = introduction.lock().unwrap_or_else(PoisonError::into_inner).known.clone();
                    // Within the queue's limit, because a faulty relay could repeat its announcement.
                    let _ = queue.push(Control::Known(known).frame());
                    continue;
                }
                Some(Control::LinkUp(member)) => LinkEvent::PeerUp(member),
                Some(Control::LinkDown(member)) => LinkEvent::PeerDown(member),
                Some(Control::Faults(faults)) => {
                    sender.operator().faults = Some((faults.clone(), Instant::now()));
                    LinkEvent::Faults(faults)
                }
                Some(Control::Reply(id, reply)) => {
                    sender.operator().answer(id, *reply);
                    continue;
                }
                Some(Control::Members(roster)) => {
                    members.version = Some(roster.version);
                    continue;
                }
                Some(Control::Elsewhere(_) | Control::Known(_) | Control::Request(..)) | None => continue,
            }
        };
        if events.send(event).await.is_err() {
            return AttemptEnd::ReceiverDropped;
        }
    }
}

#[cfg(test)]
mod tests;
