//! What all connections share: the router, admission, and the timer for what is delayed and what ends by itself.

mod orders;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use raftbank_api::{LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayDiagnosis, RelayStatusReply};
use raftbank_service::watchdog::Watchdog;
use raftbank_wire::admission::Hello;
use raftbank_wire::control::Control;
use raftbank_wire::faults::{Elsewhere, Faults};
use raftbank_wire::queue::Queue;
use raftbank_wire::timer::Timer;
use rand::RngExt;
use rand::rngs::SysError;
use tokio::sync::Notify;

use self::orders::{Command, Orders};
use crate::admission::{Admission, Agreed, Bank, Refusal};
use crate::config::{Config, Relay};
use crate::data_dir;
use crate::faults::FaultError;
use crate::refusals::Refusals;
use crate::router::Router;

/// Name and version, as nodes and `status` see it.
pub const SOFTWARE: &str = concat!("raftbank-relayd/", env!("CARGO_PKG_VERSION"));

/// How long an operator waits until the other relays know of his order. They are told within a few milliseconds, if at all.
const ELSEWHERE_LIMIT: Duration = Duration::from_secs(1);
/// Running nodes have reconnected this long after a relay's start. Until then an order waits for them.
const RECONNECT_LIMIT: Duration = Duration::from_secs(3);
/// A version is raised by a random amount below this, so that simultaneous orders at two relays get different ones.
const VERSION_JITTER: u64 = 1_000;

/// Shared by all tasks. Nothing waits while it holds the lock.
#[derive(Debug)]
pub struct Hub {
    state: Mutex<State>,
    /// The timer has to look again.
    sooner: Notify,
    /// A node has told of faults, or how far the other relays are.
    elsewhere: Notify,
    /// Who may connect, and where the list of members is kept.
    config: Relay,
    started: Instant,
}

#[derive(Debug)]
struct State {
    router: Router,
    admission: Admission,
    refusals: Refusals,
    orders: Orders,
    /// By member: its connection was heard.
    heard: BTreeMap<u16, Arc<Notify>>,
    /// By member: how far the other relays are.
    elsewhere: BTreeMap<u16, Vec<Elsewhere>>,
}

/// A connected member's session.
#[derive(Debug)]
pub struct Session {
    /// Its number.
    pub member: u16,
    /// Tells this connection of the member from its others.
    pub number: u64,
    /// What is to be written to it.
    pub queue: Arc<Queue>,
    /// Who else is connected.
    pub connected: Vec<u16>,
    /// The connection was heard.
    heard: Arc<Notify>,
}

impl Hub {
    /// For the bank that this relay served before, if it knows one.
    ///
    /// # Errors
    /// The operating system has no random numbers.
    pub fn new(config: &Config, bank: Option<Bank>) -> Result<Arc<Self>, SysError> {
        let mut router = Router::new(config.log.messages)?;
        if let Some(bank) = &bank {
            router.set_members(&bank.roster);
        }
        Ok(Arc::new(Self {
            state: Mutex::new(State {
                router,
                admission: Admission::new(bank),
                refusals: Refusals::default(),
                orders: Orders::default(),
                heard: BTreeMap::new(),
                elsewhere: BTreeMap::new(),
            }),
            sooner: Notify::new(),
            elsewhere: Notify::new(),
            config: config.relay.clone(),
            started: Instant::now(),
        }))
    }

    /// Whether the node with this key may connect at all; its present session if it has one.
    ///
    /// # Errors
    /// See [`Admission::check`].
    pub fn check(&self, hello: &Hello, key: &[u8; 32]) -> Result<Option<u64>, Refusal> {
        let state = self.lock();
        let place = state.admission.check(hello, key)?;
        self.config.allows(&hello.cluster_id, &place.name)?;
        Ok(state.router.session(hello.number))
    }

    /// Connects a node in place of the session `replaced`.
    ///
    /// # Errors
    /// It may not connect any more, or has another session by now.
    pub fn connect(&self, hello: &Hello, key: &[u8; 32], replaced: Option<u64>) -> Result<Session, Refusal> {
        let mut state = self.lock();
        let place = state.admission.check(hello, key)?;
        let (member, present) = (place.number, state.router.session(place.number));
        if present.is_some() && present != replaced {
            return Err(already_connected(&place.name));
        }
        // Before some of them have come, nobody knows who is a member.
        state.router.add_member(&place);
        state.refusals.forget(&place.name);
        let (number, queue) = state.router.connect(member, hello.software.clone());
        let agreed = state.admission.told(member, hello);
        // The member itself hears of who is there with its welcome.
        let connected = state.router.reachable().into_iter().filter(|other| *other != member).collect();
        if let Some(bank) = state.admission.bank() {
            let _ = queue.push_over(Control::Members(bank.roster.clone()).frame());
        }
        self.apply(&mut state, agreed);
        let faults = state.router.faults(Instant::now());
        if matches!(&faults, Control::Faults(faults) if faults.version > 0) {
            let _ = queue.push_over(faults.frame());
        }
        let heard = Arc::clone(state.heard.entry(member).or_default());
        self.sooner.notify_one();
        Ok(Session { member, number, queue, connected, heard })
    }

    /// Does what a majority of the members has told.
    fn apply(&self, state: &mut State, agreed: Agreed) {
        if let Some(bank) = agreed.bank {
            let members: Vec<_> = bank.roster.members.iter().map(|place| place.name.as_str()).collect();
            tracing::info!(version = bank.roster.version, "the members are {}", members.join(", "));
            state.router.set_members(&bank.roster);
            state.router.tell_members(&bank.roster);
            if let Err(error) = data_dir::write(&self.config.data_dir, &bank) {
                let dir = self.config.data_dir.display();
                tracing::warn!("cannot save the member list in {dir}: {error}; it will be relearned after a restart");
            }
        }
        if let Some(faults) = agreed.faults {
            state.take_faults(faults);
        }
        state.publish_orders();
        self.elsewhere.notify_waiters();
        if state.admission.is_open() {
            state.router.open();
        }
        self.sooner.notify_one();
    }

    /// A member tells of something else than frames. False: no node says that.
    pub fn told(&self, session: &Session, control: Control) -> bool {
        let mut state = self.lock();
        if state.router.session(session.member) != Some(session.number) {
            return true;
        }
        let agreed = match control {
            Control::Members(roster) => state.admission.told_members(session.member, roster),
            Control::Faults(faults) => state.admission.told_faults(session.member, faults),
            Control::Elsewhere(relays) => {
                state.told_elsewhere(session.member, relays);
                self.elsewhere.notify_waiters();
                return true;
            }
            // Only as often as it is heard, and never beyond the bound: a full queue is sign of life enough.
            Control::Ping => {
                let _ = session.queue.push(Control::Pong.frame());
                return true;
            }
            Control::Pong => return true,
            Control::LinkUp(_) | Control::LinkDown(_) | Control::Software(_) => return false,
        };
        self.apply(&mut state, agreed);
        true
    }

    /// Ends a session. False: it had ended before.
    pub fn disconnect(&self, session: &Session) -> bool {
        let mut state = self.lock();
        let ended = state.router.disconnect(session.member, session.number);
        // A member that was removed has no session any more, and no say.
        if state.router.session(session.member).is_none() {
            state.admission.gone(session.member);
            state.elsewhere.remove(&session.member);
        }
        drop(state);
        self.sooner.notify_one();
        // Who waits for a sign of life looks again.
        session.heard.notify_waiters();
        ended
    }

    /// A session's connection has brought a message. False: the session has ended.
    pub fn route(&self, session: &Session, to: u16, payload: Vec<u8>) -> bool {
        let mut state = self.lock();
        if state.router.session(session.member) != Some(session.number) {
            return false;
        }
        state.router.route(Instant::now(), session.member, to, payload);
        if state.router.next_moment().is_some() {
            self.sooner.notify_one();
        }
        true
    }

    /// A session's connection has brought a sign of life.
    pub fn heard(&self, session: &Session) {
        session.heard.notify_waiters();
    }

    /// Asks a member's connection for a sign of life and waits for it, or for the end of its session.
    pub async fn probe(&self, member: u16) {
        let heard = Arc::clone(self.lock().heard.entry(member).or_default());
        let heard = heard.notified();
        tokio::pin!(heard);
        heard.as_mut().enable();
        self.lock().router.ping(member);
        heard.await;
    }

    /// Carries an operator's command out.
    ///
    /// # Errors
    /// A sentence; nothing has changed then.
    pub async fn partition(&self, command: &PartitionCommand) -> Result<PartitionReply, FaultError> {
        let order = (*command != PartitionCommand::Show).then(|| Command::Partition(command.clone()));
        let apply = |router: &mut Router, now| router.partition(command, now);
        let (reply, not_at) =
            self.order(order, apply, |router, now| router.partition(&PartitionCommand::Show, now)).await?;
        Ok(PartitionReply { not_at, ..reply })
    }

    /// Carries an operator's command out.
    ///
    /// # Errors
    /// A sentence; nothing has changed then.
    pub async fn link(&self, command: &LinkCommand) -> Result<LinkReply, FaultError> {
        let order = (*command != LinkCommand::Show).then(|| Command::Link(command.clone()));
        let apply = |router: &mut Router, now| router.link_faults(command, now);
        let (reply, not_at) =
            self.order(order, apply, |router, now| router.link_faults(&LinkCommand::Show, now)).await?;
        Ok(LinkReply { not_at, ..reply })
    }

    /// Applies a command. If it is an order, waits a moment until the other relays hold it. Returns the reply, and the
    /// relays that are behind.
    async fn order<R>(
        &self,
        order: Option<Command>,
        apply: impl Fn(&mut Router, Instant) -> Result<R, FaultError>,
        show: impl Fn(&mut Router, Instant) -> Result<R, FaultError>,
    ) -> Result<(R, Vec<String>), FaultError> {
        let now = Instant::now();
        let (reply, is_deferred) = {
            let mut state = self.lock();
            let reply = apply(&mut state.router, now)?;
            // A query does not wait: many may look at once, while the other relays can't answer.
            let Some(order) = order else { return Ok((reply, state.behind())) };
            state.orders.add(order, now);
            state.publish_orders();
            (reply, state.orders.is_unpublished())
        };
        self.sooner.notify_one();
        let deadline = (now + ELSEWHERE_LIMIT).max(self.started + RECONNECT_LIMIT);
        loop {
            let told = self.elsewhere.notified();
            tokio::pin!(told);
            told.as_mut().enable();
            if self.lock().is_settled() || tokio::time::timeout_at(deadline.into(), told).await.is_err() {
                break;
            }
        }
        let mut state = self.lock();
        // The relay may have learned of other faults meanwhile.
        let reply = if is_deferred { show(&mut state.router, Instant::now())? } else { reply };
        Ok((reply, state.behind()))
    }

    /// The relay's state.
    pub fn status(&self) -> RelayStatusReply {
        let state = self.lock();
        RelayStatusReply {
            software: SOFTWARE.to_owned(),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            cluster_id: state.admission.bank().map(|bank| bank.cluster_id),
            members: state.router.shown_members(),
            faults: state.router.has_faults(),
            counters: state.router.counters(),
        }
    }

    /// The relay's health.
    pub fn diagnosis(&self) -> RelayDiagnosis {
        RelayDiagnosis { status: self.status(), refused: self.lock().refusals.shown(Instant::now()) }
    }

    /// Remembers that a node was not let in.
    pub fn refused(&self, node: &str, refusal: &Refusal) {
        self.lock().refusals.add(node, refusal, Instant::now());
    }

    /// Logs every message from now on, or none.
    pub fn log_messages(&self, on: bool) {
        self.lock().router.log_messages = on;
    }

    /// Does what time brings, for ever.
    pub async fn run_timer(&self) {
        self.run(Watchdog::default(), |_| ()).await;
    }

    /// The router's loop: forwards what is due, ends faults, tells of changes and feeds the watchdog once a turn. It
    /// shares its thread and its lock with all connections, so whoever hangs with either in hand stops it, too. For ever.
    ///
    /// `tell` gets the line of the present state at once and after each change.
    pub async fn run(&self, mut watchdog: Watchdog, mut tell: impl FnMut(&str)) {
        let (mut shown, timer) = (String::new(), Timer::new().ok());
        loop {
            let (awaited, line) = {
                let mut state = self.lock();
                state.router.advance(Instant::now());
                (state.router.next_moment(), state.router.summary())
            };
            if line != shown {
                tell(&line);
                shown = line;
            }
            watchdog.feed();
            tokio::select! {
                () = self.sooner.notified() => {}
                () = sleep_until(timer.as_ref(), awaited.into_iter().chain(watchdog.due()).min()) => {}
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic under the lock is a bug; the network goes on for the others.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Adopts the faults of another relay, and keeps the orders that it has not heard of.
    fn take_faults(&mut self, faults: Faults) {
        let now = Instant::now();
        self.router.take_faults(faults, now);
        for (command, given) in self.orders.replay(now) {
            // It was valid when it was given. If a member that it names has left since, it has no effect.
            let _ = match command {
                Command::Partition(command) => self.router.partition(&command, given).map(drop),
                Command::Link(command) => self.router.link_faults(&command, given).map(drop),
            };
        }
    }

    /// Tells the nodes of new orders, unless this relay may have missed earlier ones, which its set would undo.
    fn publish_orders(&mut self) {
        if !self.orders.is_unpublished() || !self.admission.has_current_faults() {
            return;
        }
        // The clock only tells the later one of two orders at two relays.
        let unix_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        let earliest = u64::try_from(unix_ms).unwrap_or(0).max(self.router.faults_version().saturating_add(1));
        let jitter = if self.elsewhere.is_empty() { 0 } else { self.router.chance.random_range(0..VERSION_JITTER) };
        let now = Instant::now();
        let version = self.router.ordered(now, earliest.saturating_add(jitter));
        self.admission.ordered(version);
        self.orders.published(now);
    }

    /// A node has told how far its other relays are.
    fn told_elsewhere(&mut self, member: u16, relays: Vec<Elsewhere>) {
        self.elsewhere.insert(member, relays);
        let version = Some(self.router.faults_version());
        let connected = || self.elsewhere.values().flatten().filter(|relay| relay.version.is_some());
        // A newer version confirms nothing: it may have been made without this one.
        let holds = |address: &str| connected().any(|relay| relay.address == address && relay.version == version);
        if connected().all(|relay| holds(&relay.address)) {
            self.orders.confirmed();
        }
    }

    /// The relays at which some node has not seen the faults of this one. None that no node can reach: nothing goes over
    /// it.
    fn behind(&self) -> Vec<String> {
        let (version, is_unpublished) = (self.router.faults_version(), self.orders.is_unpublished());
        let is_behind = |relay: &&Elsewhere| relay.version.is_some_and(|known| is_unpublished || known < version);
        let mut addresses: Vec<String> =
            self.elsewhere.values().flatten().filter(is_behind).map(|relay| relay.address.clone()).collect();
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }

    /// An operator has nothing to wait for.
    fn is_settled(&self) -> bool {
        // Nodes that have only this relay report no others.
        let is_confirmed = self.orders.is_empty() || self.elsewhere.is_empty();
        let serves_nobody = self.admission.bank().is_none() && self.router.connected().is_empty();
        serves_nobody || !self.orders.is_unpublished() && is_confirmed && self.behind().is_empty()
    }
}

/// The refusal of a second connection of the same member.
pub fn already_connected(node: &str) -> Refusal {
    let message = format!("{node} already has a live connection: two processes must not run as the same node");
    Refusal { code: "already_connected", message }
}

/// Tokio's timer is only the fallback, because it would turn a delay of 1 ms into 2 ms.
async fn sleep_until(timer: Option<&Timer>, moment: Option<Instant>) {
    let Some(moment) = moment else { return std::future::pending().await };
    if let Some(timer) = timer
        && timer.until(moment).await.is_ok()
    {
        return;
    }
    tokio::time::sleep_until(moment.into()).await;
}
