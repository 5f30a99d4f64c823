//! A node's one TCP connection: to the relay, which carries frames to the other members.
//!
//! The connection is made anew for ever, with growing pauses. Frames may be lost at any time, in silence: whoever sends
//! repeats what matters. What is known for certain is told apart: [`LinkSender::send`] returns false only if not one
//! byte of the frame was or will be written.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::admission::{AdmissionError, Answer, Hello, Roster, Secret, ask};
use crate::control::{self, Control, Seal};
use crate::faults::Faults;
use crate::frame::{Frame, FrameError, PEER_BYTES_MAX, Patience, next_tagged};
use crate::queue::Queue;
use raftbank_api::relay_problem::RelayProblem;
use raftbank_api::software::Software;

/// Bytes that are read from the socket at a time.
const READ_BYTES: usize = 64 << 10;
/// A connection that lasted this long was a good one: the next attempt comes soon.
const GOOD_AFTER: Duration = Duration::from_secs(1);
/// So much the clock of a relay may be ahead.
const AHEAD_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Tries after a loss before the pauses between them grow.
const QUICK_TRIES: u32 = 20;
/// Consecutive handshakes that must be cut short before the secret is blamed: a relay that is killed cuts one short too.
const WRONG_SECRET_TRIES: u32 = 3;
/// Consecutive pings at which the relay's member list must be behind: during a member change it lags for a moment.
const STALE_PINGS: u32 = 3;

/// How a link behaves. [`LinkConfig::new`] gives values for a local network.
#[derive(Clone)]
#[allow(missing_debug_implementations, reason = "it has a private key")]
pub struct LinkConfig {
    /// `host:port` of the relay; resolved at each attempt.
    pub address: String,
    /// What relays and nodes share.
    pub secret: Secret,
    /// The node's X25519 private keys. While it gets a new one, it has both, and tries one after the other.
    pub keys: Vec<[u8; 32]>,
    /// Most frames that wait to be written.
    pub queue_frames_max: usize,
    /// Most bytes that wait to be written.
    pub queue_bytes_max: usize,
    /// Most events that wait to be taken; then nothing more is read.
    pub events_max: usize,
    /// Limit for an attempt to connect.
    pub connect: Duration,
    /// Limit for the handshake.
    pub handshake: Duration,
    /// A relay that says nothing for so long is dead; it pings once a second.
    pub idle: Duration,
    /// Limit for a frame that has begun to arrive.
    pub frame: Duration,
    /// Limit for the relay to take a byte.
    pub stall: Duration,
    /// Pause after each of the first failures (a relay that a supervisor starts again is back in a fraction of a second),
    /// and the longest; each is drawn from its upper half.
    pub backoff: (Duration, Duration),
    /// The same after a refusal, growing from the first.
    pub refused_backoff: (Duration, Duration),
}

impl LinkConfig {
    /// The default bounds and deadlines.
    pub fn new(address: impl Into<String>, secret: Secret, keys: Vec<[u8; 32]>) -> Self {
        Self {
            address: address.into(),
            secret,
            keys,
            queue_frames_max: 8_192,
            queue_bytes_max: 32 << 20,
            events_max: 256,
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

/// What happens on a link.
#[derive(Clone, Debug, PartialEq)]
pub enum LinkEvent {
    /// The relay let this node in.
    Connected,
    /// The connection is gone; all peers are out of reach.
    Disconnected,
    /// The relay does not let this node in, and why, in a sentence. It is asked again later.
    Refused(String),
    /// The link has diagnosed a [`RelayProblem`]. `None`: the last problem or refusal no longer applies.
    Problem(Option<String>),
    /// The member with this number is connected to the relay.
    PeerUp(u16),
    /// The member with this number has left the relay.
    PeerDown(u16),
    /// An operator has ordered these faults at the relay, or at another one.
    Faults(Faults),
    /// A frame from the member with this number.
    Frame {
        /// Its number.
        from: u16,
        /// What it sent.
        payload: Vec<u8>,
    },
}

/// Sends frames through a link.
#[derive(Clone, Debug, Default)]
pub struct LinkSender {
    /// The queue of the present connection.
    queue: Arc<Mutex<Option<Arc<Queue>>>>,
    /// How long the relay's last answer took on it.
    round_trip: Arc<Mutex<Option<Duration>>>,
    /// What the relay has announced on it.
    software: Arc<Mutex<Option<Software>>>,
}

/// What a link has to say, and to whom.
struct Events {
    place: usize,
    sender: mpsc::Sender<(usize, LinkEvent)>,
}

/// Nobody wants the events any more.
struct Unwanted;

impl Events {
    async fn send(&self, event: LinkEvent) -> Result<(), Unwanted> {
        self.sender.send((self.place, event)).await.map_err(|_| Unwanted)
    }
}

/// What each relay is told at the beginning of a connection.
#[derive(Debug)]
pub struct Introduction {
    hello: Hello,
    /// When the faults in it were heard of.
    faults_at: Instant,
}

impl Introduction {
    /// Says this until something changes.
    pub fn new(hello: Hello) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self { hello, faults_at: Instant::now() }))
    }

    /// As it is now.
    pub fn hello(&self) -> Hello {
        Hello { faults: self.hello.faults.clone().after(self.faults_at.elapsed()), ..self.hello.clone() }
    }

    /// The members have changed.
    pub fn set_members(&mut self, roster: Roster) {
        self.hello.roster = roster;
    }

    /// Takes faults over, if they are newer. Returns whether they are.
    pub fn heard(&mut self, faults: &Faults) -> bool {
        // The version is the time of the order. A relay that lies about it could make its faults the last ones for ever.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let is_possible = faults.version <= u64::try_from((now + AHEAD_MAX).as_millis()).unwrap_or(u64::MAX);
        let is_newer = is_possible && faults.version > self.hello.faults.version;
        if is_newer {
            (self.hello.faults, self.faults_at) = (faults.clone(), Instant::now());
        }
        is_newer
    }
}

/// Starts a link, whose events bear this `place`. It ends when their receiver is dropped.
///
/// # Panics
/// Outside a tokio runtime.
pub fn spawn_link(
    config: LinkConfig,
    introduction: Arc<Mutex<Introduction>>,
    place: usize,
    sender: mpsc::Sender<(usize, LinkEvent)>,
) -> LinkSender {
    let link = LinkSender::default();
    tokio::spawn(run(config, introduction, link.clone(), Events { place, sender }));
    link
}

impl LinkSender {
    /// A link that is connected, with what waits to be written.
    #[cfg(test)]
    pub(crate) fn over(queue: Arc<Queue>) -> Self {
        Self { queue: Arc::new(Mutex::new(Some(queue))), ..Self::default() }
    }

    /// Tells the relay something, if it is connected.
    pub fn tell(&self, control: &Control) {
        if let Some(queue) = self.queue().as_ref() {
            // Closed: the next connection begins with all that counts. And there are few changes: no bound is needed.
            let _ = queue.push_over(control.frame());
        }
    }

    /// Queues a frame for the member with this number. False: it was not taken and will never be sent. True: it may arrive.
    pub fn send(&self, to: u16, payload: Vec<u8>) -> bool {
        payload.len() + 2 <= PEER_BYTES_MAX as usize
            && to != control::TAG
            && self.queue().as_ref().is_some_and(|queue| queue.push(Frame::tagged(to, payload)).is_ok())
    }

    /// To the relay and back, as of the last second or so; `None`: not connected, or not known yet.
    pub fn round_trip(&self) -> Option<Duration> {
        *self.round_trip.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the relay runs; `None`: not connected, or a relay of level 1.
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
enum End {
    /// Nobody wants the events any more.
    Unwanted,
    /// No connection, or not any more.
    Failed(String),
    /// The relay said no.
    Refused(String),
    /// The handshake ended as it does with a wrong secret.
    Stranger,
}

async fn run(config: LinkConfig, introduction: Arc<Mutex<Introduction>>, sender: LinkSender, events: Events) {
    let mut keys = config.keys.iter().cycle();
    let mut key = keys.next().copied().unwrap_or_default();
    let mut pause = Pause::new(config.backoff, QUICK_TRIES);
    let mut refused_pause = Pause::new(config.refused_backoff, 0);
    let (mut strangers, mut has_problem) = (0_u32, false);
    // Consecutive refusals, one for each key that was tried.
    let mut refusals = Vec::new();
    loop {
        let started = Instant::now();
        let end = tokio::select! {
            biased;
            () = events.sender.closed() => End::Unwanted,
            end = attempt(&config, &key, &introduction, &sender, &events) => end,
        };
        let was_connected = sender.queue().take().inspect(|queue| queue.discard()).is_some();
        sender.set_round_trip(None);
        sender.set_software(None);
        if was_connected {
            if started.elapsed() >= GOOD_AFTER {
                pause = Pause::new(config.backoff, QUICK_TRIES);
            }
            refused_pause = Pause::new(config.refused_backoff, 0);
            if events.send(LinkEvent::Disconnected).await.is_err() {
                return;
            }
        }
        strangers = if matches!(end, End::Stranger) { strangers.saturating_add(1) } else { 0 };
        if !matches!(end, End::Refused(_)) {
            refusals.clear();
        }
        let (wait, event) = match end {
            End::Unwanted => return,
            End::Failed(what) => {
                tracing::warn!(address = config.address, "relay connection failed: {what}; retrying");
                (pause.next(), (has_problem && !was_connected).then_some(LinkEvent::Problem(None)))
            }
            End::Stranger => {
                let message = RelayProblem::WrongSecret.message("the handshake failed");
                tracing::warn!(address = config.address, "{message}; retrying");
                (pause.next(), (strangers == WRONG_SECRET_TRIES).then_some(LinkEvent::Problem(Some(message))))
            }
            End::Refused(message) => {
                key = keys.next().copied().unwrap_or_default();
                refusals.push(message);
                // After a rekey the relay expects another key. A pause before trying it would cost a leader its term.
                if refusals.len() < config.keys.len() {
                    (Duration::ZERO, None)
                } else {
                    (refused_pause.next(), std::mem::take(&mut refusals).into_iter().next().map(LinkEvent::Refused))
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

/// Growing pauses with jitter.
struct Pause {
    next: Duration,
    max: Duration,
    quick_tries: u32,
}

impl Pause {
    /// The first `quick_tries` pauses do not grow.
    fn new((min, max): (Duration, Duration), quick_tries: u32) -> Self {
        Self { next: min, max, quick_tries }
    }

    /// Between half of the pause and all of it, so that members that lost the relay together do not return together.
    fn next(&mut self) -> Duration {
        let pause = self.next;
        match self.quick_tries.checked_sub(1) {
            Some(left) => self.quick_tries = left,
            None => self.next = (pause * 2).min(self.max),
        }
        pause.mul_f64(rand::random_range(0.5..=1.0))
    }
}

/// One connection, from its beginning to its end.
async fn attempt(
    config: &LinkConfig,
    key: &[u8; 32],
    introduction: &Mutex<Introduction>,
    sender: &LinkSender,
    events: &Events,
) -> End {
    let mut stream = match timeout(config.connect, TcpStream::connect(&config.address)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => return End::Failed(format!("cannot connect: {error}")),
        Err(_) => return End::Failed(format!("cannot connect within {:?}", config.connect)),
    };
    if let Err(error) = stream.set_nodelay(true) {
        return End::Failed(format!("TCP_NODELAY: {error}"));
    }
    let hello = introduction.lock().unwrap_or_else(PoisonError::into_inner).hello();
    let (connected, seal) = match ask(&mut stream, (&config.secret, key), &hello, config.handshake).await {
        Ok((Answer::Welcome { connected }, seal)) => (connected, seal),
        Ok((Answer::Refuse { message, .. }, _)) => return End::Refused(message),
        Err(AdmissionError::Stranger) => return End::Stranger,
        Err(error) => return End::Failed(format!("handshake: {error}")),
    };
    let queue = Queue::new(config.queue_frames_max, config.queue_bytes_max);
    let seal = queue.seal_control(seal);
    *sender.queue() = Some(Arc::clone(&queue));
    {
        // During the handshake there was no connection to tell of a change. The lock keeps a newer one behind this.
        let now = introduction.lock().unwrap_or_else(PoisonError::into_inner);
        if now.hello.roster != hello.roster {
            sender.tell(&Control::Members(now.hello.roster.clone()));
        }
        if now.hello.faults.version != hello.faults.version {
            sender.tell(&Control::Faults(now.hello().faults));
        }
    }
    let arrivals = [LinkEvent::Connected].into_iter().chain(connected.into_iter().map(LinkEvent::PeerUp));
    let (reader, mut writer) = stream.split();
    let reading = async {
        for event in arrivals {
            if events.send(event).await.is_err() {
                return End::Unwanted;
            }
        }
        read(&mut BufReader::with_capacity(READ_BYTES, reader), config, (&queue, seal), introduction, sender, events)
            .await
    };
    tokio::select! {
        end = reading => end,
        written = queue.write_to(&mut writer, config.stall) => match written {
            Ok(()) => End::Failed("the connection was closed".to_owned()),
            Err(error) => End::Failed(error.to_string()),
        },
    }
}

/// Whether a relay keeps up with member changes. A stale one still admits the members that it knows, but never the new ones.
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
    events: &Events,
) -> End
where
    R: tokio::io::AsyncRead + Unpin,
{
    let patience = Patience { idle: Some(config.idle), frame: config.frame };
    let mut asked: Option<Instant> = None;
    let mut members = RelayMembers::default();
    loop {
        let (tag, payload) = match next_tagged(reader, PEER_BYTES_MAX, patience).await {
            Ok(frame) => frame,
            Err(error @ FrameError::TooLong { .. }) => return End::Failed(format!("protocol error: {error}")),
            Err(error) => return End::Failed(error.to_string()),
        };
        let event = if tag != control::TAG {
            LinkEvent::Frame { from: tag, payload }
        } else {
            let Some(payload) = seal.open(&payload) else {
                return End::Failed("a frame failed authentication: it was modified in transit".to_owned());
            };
            match Control::parse(&payload) {
                Some(Control::Ping) => {
                    // One answer per ping, and one question back: as bounded as the pings are.
                    let mut says = vec![Control::Pong];
                    // An answer is missing if the relay had too much to say.
                    if asked.is_none_or(|asked| asked.elapsed() >= config.idle) {
                        asked = Some(Instant::now());
                        says.push(Control::Ping);
                    }
                    if says.iter().any(|control| queue.push_over(control.frame()).is_err()) {
                        return End::Failed("the connection was closed".to_owned());
                    }
                    let own = introduction.lock().unwrap_or_else(PoisonError::into_inner).hello.roster.version;
                    let Some(event) = members.compare(own) else { continue };
                    event
                }
                Some(Control::Pong) => {
                    sender.set_round_trip(asked.take().map(|asked| asked.elapsed()).or(sender.round_trip()));
                    continue;
                }
                Some(Control::Software(announced)) => {
                    sender.set_software(Some(Software::parse(&announced)));
                    continue;
                }
                Some(Control::LinkUp(member)) => LinkEvent::PeerUp(member),
                Some(Control::LinkDown(member)) => LinkEvent::PeerDown(member),
                Some(Control::Faults(faults)) => LinkEvent::Faults(faults),
                Some(Control::Members(roster)) => {
                    members.version = Some(roster.version);
                    continue;
                }
                Some(Control::Elsewhere(_)) | None => continue,
            }
        };
        if events.send(event).await.is_err() {
            return End::Unwanted;
        }
    }
}

#[cfg(test)]
mod tests;
