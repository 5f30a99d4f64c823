//! The state that all connections share: the router, admission, and the timer for delayed messages and expiring faults.

mod copies;
mod unconfirmed;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftbank_api::fencing::Incumbent;
use raftbank_api::relay_problem::RelayRefusal;
use raftbank_api::{LinkCommand, LinkReply, PartitionCommand, PartitionReply, RelayDiagnosis, RelayStatusReply};
use raftbank_os::time::now_ms;
use raftbank_service::watchdog::Watchdog;
use raftbank_wire::admission::{ClusterInfo, Hello};
use raftbank_wire::control::{self, Control};
use raftbank_wire::faults::{Elsewhere, Faults};
use raftbank_wire::queue::Queue;
use raftbank_wire::timer::Timer;
use rand::RngExt;
use rand::rngs::SysError;
use tokio::sync::Notify;

use self::copies::already_connected;
use self::unconfirmed::{FaultCommand, Unconfirmed};
use crate::admission::{Admission, Agreed};
use crate::config::{Config, Relay};
use crate::data_dir;
use crate::faults::FaultError;
use crate::known::KnownMembers;
use crate::other_version::OtherVersion;
use crate::refusals::Refusals;
use crate::router::Router;

/// Name and version, as nodes and `status` see it.
pub const SOFTWARE: &str = concat!("raftbank-relayd/", env!("CARGO_PKG_VERSION"));

/// How long a fault command waits for the other relays to confirm it. If they can, they do so within milliseconds.
const CONFIRM_WAIT: Duration = Duration::from_secs(1);
/// Time after startup by which running nodes have reconnected. Until then, a fault command waits for them.
const RECONNECT_WAIT: Duration = Duration::from_secs(3);
/// A version is raised by a random amount below this, so that simultaneous commands at two relays get different
/// versions.
const VERSION_JITTER: u64 = 1_000;

/// The state shared by all tasks. The lock is never held across an `await`.
#[derive(Debug)]
pub struct Hub {
    state: Mutex<HubState>,
    /// Wakes the timer loop to recompute its deadline.
    reschedule: Notify,
    /// Notified when a node reports faults, or the state of the other relays.
    other_relays: Notify,
    /// The admission settings and the data directory.
    config: Relay,
    started: Instant,
}

#[derive(Debug)]
struct HubState {
    router: Router,
    admission: Admission,
    known: KnownMembers,
    /// Per connected member: its process, while that is in service.
    incumbents: BTreeMap<u16, Incumbent>,
    refusals: Refusals,
    other_version: Option<OtherVersion>,
    unconfirmed: Unconfirmed,
    /// Per member: notified whenever its connection receives a frame.
    activity: BTreeMap<u16, Arc<Notify>>,
    /// Per member: the fault versions that it has seen at its other relays.
    other_relays: BTreeMap<u16, Vec<Elsewhere>>,
}

/// A connected member's session.
#[derive(Debug)]
pub struct Session {
    /// The member's number.
    pub member: u16,
    /// The cluster id in its hello.
    cluster_id: [u8; 32],
    /// The public key that it has proven.
    key: [u8; 32],
    /// Where it connects from.
    address: IpAddr,
    /// Distinguishes this connection from the member's other ones.
    pub number: u64,
    /// The outgoing frames.
    pub queue: Arc<Queue>,
    /// The other connected members.
    pub connected: Vec<u16>,
    /// Notified whenever the connection receives a frame.
    activity: Arc<Notify>,
}

impl Hub {
    /// Creates the hub, with the stored cluster if there is one.
    ///
    /// # Errors
    /// The system's random number generator is unavailable.
    pub fn new(config: &Config, cluster: Option<ClusterInfo>) -> Result<Arc<Self>, SysError> {
        let mut router = Router::new(config.log.messages)?;
        if let Some(cluster) = &cluster {
            router.set_members(&cluster.roster);
        }
        Ok(Arc::new(Self {
            state: Mutex::new(HubState {
                router,
                admission: Admission::new(cluster),
                known: KnownMembers::default(),
                incumbents: BTreeMap::new(),
                refusals: Refusals::default(),
                other_version: None,
                unconfirmed: Unconfirmed::default(),
                activity: BTreeMap::new(),
                other_relays: BTreeMap::new(),
            }),
            reschedule: Notify::new(),
            other_relays: Notify::new(),
            config: config.relay.clone(),
            started: Instant::now(),
        }))
    }

    /// Checks that the node with this key may connect. Returns its existing session, if any.
    ///
    /// # Errors
    /// See [`Admission::check`]. A probe is also refused while a node of [another version](OtherVersion) is running.
    pub fn check(&self, hello: &Hello, key: &[u8; 32]) -> Result<Option<u64>, RelayRefusal> {
        let state = self.lock();
        let entry = state.admission.check(hello, key)?;
        self.config.allows(&hello.cluster_id, &entry.name)?;
        if hello.is_probe()
            && let Some(refusal) = state.other_version.and_then(|node| node.refusal(Instant::now()))
        {
            return Err(refusal);
        }
        Ok(state.router.session(hello.number))
    }

    /// Answers an inquiry with the name of a node that has met this member.
    ///
    /// # Errors
    /// The member would not be admitted, or is connected.
    pub fn inquire(&self, hello: &Hello, key: &[u8; 32]) -> Result<Option<String>, RelayRefusal> {
        let session = self.check(hello, key)?;
        match self.lock().known.known_by(hello.cluster_id, hello.number) {
            None if session.is_some() => Err(already_connected(&hello.node, None)),
            known_by => Ok(known_by),
        }
    }

    /// Answers a roll call: see [`Admission::connected_quorum`].
    pub fn connected_quorum(&self, cluster_id: [u8; 32]) -> Vec<String> {
        self.lock().admission.connected_quorum(cluster_id)
    }

    /// Connects a node, replacing the session `replaced`.
    ///
    /// # Errors
    /// The node is no longer admitted, or has opened another session meanwhile.
    pub fn connect(
        &self,
        hello: &Hello,
        key: &[u8; 32],
        address: IpAddr,
        replaced: Option<u64>,
    ) -> Result<Session, RelayRefusal> {
        let mut state = self.lock();
        let entry = state.admission.check(hello, key)?;
        let member = entry.number;
        let existing = state.router.session(entry.number);
        if existing.is_some() && existing != replaced {
            return Err(already_connected(&entry.name, None));
        }
        // The member list is unknown until a quorum has connected.
        state.router.add_member(&entry);
        state.refusals.forget(&entry.name);
        state.incumbents.remove(&member);
        let (number, queue) = state.router.connect(member, hello.software.clone());
        let agreed = state.admission.report_hello(member, hello);
        // The welcome message tells the new member who else is connected.
        let connected = state.router.reachable().into_iter().filter(|other| *other != member).collect();
        if let Some(cluster) = state.admission.cluster() {
            let _ = queue.push_over(Control::Members(cluster.roster.clone()).frame());
        }
        self.apply(&mut state, agreed);
        let faults = state.router.faults(Instant::now());
        if matches!(&faults, Control::Faults(faults) if faults.version > 0) {
            let _ = queue.push_over(faults.frame());
        }
        let activity = Arc::clone(state.activity.entry(member).or_default());
        self.reschedule.notify_one();
        Ok(Session { member, cluster_id: hello.cluster_id, key: *key, address, number, queue, connected, activity })
    }

    /// Applies the changes that a quorum has agreed on.
    fn apply(&self, state: &mut HubState, agreed: Agreed) {
        if let Some(cluster) = agreed.cluster {
            let members: Vec<_> = cluster.roster.members.iter().map(|entry| entry.name.as_str()).collect();
            tracing::info!(version = cluster.roster.version, "the members are {}", members.join(", "));
            state.router.set_members(&cluster.roster);
            state.router.broadcast_members(&cluster.roster);
            if let Err(error) = data_dir::write(&self.config.data_dir, &cluster) {
                let dir = self.config.data_dir.display();
                tracing::warn!("cannot save the member list in {dir}: {error}; it will be relearned after a restart");
            }
        }
        if let Some(faults) = agreed.faults {
            state.import_faults(faults);
        }
        state.publish_commands();
        self.other_relays.notify_waiters();
        if state.admission.is_open() {
            state.router.open();
        }
        self.reschedule.notify_one();
    }

    /// Handles a control frame. Returns false for a frame that nodes never send.
    pub fn handle_control(&self, session: &Session, control: Control) -> bool {
        let mut state = self.lock();
        if state.router.session(session.member) != Some(session.number) {
            return true;
        }
        let agreed = match control {
            Control::Members(roster) => state.admission.report_members(session.member, roster),
            Control::Faults(faults) => state.admission.report_faults(session.member, faults),
            Control::Elsewhere(relays) => {
                state.report_other_relays(session.member, relays);
                self.other_relays.notify_waiters();
                return true;
            }
            Control::Known(members) => {
                let HubState { known, router, .. } = &mut *state;
                known.report(session.cluster_id, router.name(session.member), &members);
                return true;
            }
            Control::Incumbent(process) => {
                state.set_incumbent(session, process);
                return true;
            }
            // One pong per ping, within the queue's limit: a full queue already shows that the relay is alive.
            Control::Ping => {
                let _ = session.queue.push(Control::Pong.frame());
                return true;
            }
            Control::Pong => return true,
            Control::LinkUp(_)
            | Control::LinkDown(_)
            | Control::Software(_)
            | Control::Fenced(_)
            | Control::OtherVersion(_)
            | Control::Request(..)
            | Control::Reply(..) => return false,
        };
        self.apply(&mut state, agreed);
        true
    }

    /// The name of a session's member, if a quorum has vouched for its key. A new relay admits anyone with the secret.
    pub fn confirmed_name(&self, session: &Session) -> Option<String> {
        let state = self.lock();
        let cluster = state.admission.cluster().filter(|cluster| cluster.cluster_id == session.cluster_id)?;
        cluster.roster.members.iter().find(|entry| entry.key == session.key).map(|entry| entry.name.clone())
    }

    /// Ends a session. Returns false if it had already ended.
    pub fn disconnect(&self, session: &Session) -> bool {
        let mut state = self.lock();
        let ended = state.router.disconnect(session.member, session.number);
        // A removed member has no session either, and its report no longer counts.
        if state.router.session(session.member).is_none() {
            state.admission.forget(session.member);
            state.incumbents.remove(&session.member);
            state.other_relays.remove(&session.member);
        }
        drop(state);
        self.reschedule.notify_one();
        // Wake any probe of this connection.
        session.activity.notify_waiters();
        ended
    }

    /// Routes a message from a session. Returns false if the session has ended.
    pub fn route(&self, session: &Session, to: u16, payload: Vec<u8>) -> bool {
        let mut state = self.lock();
        if state.router.session(session.member) != Some(session.number) {
            return false;
        }
        let deadline = state.router.next_deadline();
        state.router.route(Instant::now(), session.member, to, payload);
        // Most delayed messages are due after the one that the timer is set for.
        if state.router.next_deadline() != deadline {
            self.reschedule.notify_one();
        }
        true
    }

    /// Records that a session's connection has received a frame.
    pub fn record_activity(&self, session: &Session) {
        session.activity.notify_waiters();
    }

    /// Pings a member's connection and waits until it receives a frame or its session ends.
    pub async fn probe(&self, member: u16) {
        let activity = Arc::clone(self.lock().activity.entry(member).or_default());
        let activity = activity.notified();
        tokio::pin!(activity);
        activity.as_mut().enable();
        self.lock().router.ping(member);
        activity.await;
    }

    /// Executes a partition command.
    ///
    /// # Errors
    /// The command is invalid. Nothing is changed.
    pub async fn partition(&self, command: &PartitionCommand) -> Result<PartitionReply, FaultError> {
        let change = (*command != PartitionCommand::Show).then(|| FaultCommand::Partition(command.clone()));
        let apply = |router: &mut Router, now| router.partition(command, now);
        let (reply, not_at) =
            self.execute(change, apply, |router, now| router.partition(&PartitionCommand::Show, now)).await?;
        Ok(PartitionReply { not_at, ..reply })
    }

    /// Executes a link command.
    ///
    /// # Errors
    /// The command is invalid. Nothing is changed.
    pub async fn link(&self, command: &LinkCommand) -> Result<LinkReply, FaultError> {
        let change = (*command != LinkCommand::Show).then(|| FaultCommand::Link(command.clone()));
        let apply = |router: &mut Router, now| router.link_faults(command, now);
        let (reply, not_at) =
            self.execute(change, apply, |router, now| router.link_faults(&LinkCommand::Show, now)).await?;
        Ok(LinkReply { not_at, ..reply })
    }

    /// Applies a command. If it is a `change`, waits briefly until the other relays confirm it. Returns the reply and
    /// the relays that are behind.
    async fn execute<R>(
        &self,
        change: Option<FaultCommand>,
        apply: impl Fn(&mut Router, Instant) -> Result<R, FaultError>,
        show: impl Fn(&mut Router, Instant) -> Result<R, FaultError>,
    ) -> Result<(R, Vec<String>), FaultError> {
        let now = Instant::now();
        let (reply, is_deferred) = {
            let mut state = self.lock();
            let reply = apply(&mut state.router, now)?;
            // A query does not wait: many may run at once while the other relays are unreachable.
            let Some(change) = change else { return Ok((reply, state.behind())) };
            state.unconfirmed.add(change, now);
            state.publish_commands();
            let is_deferred = state.unconfirmed.is_unpublished();
            if is_deferred {
                // The command already applies here, which the nodes' status has to show.
                state.router.broadcast_faults(now);
            }
            (reply, is_deferred)
        };
        self.reschedule.notify_one();
        let deadline = (now + CONFIRM_WAIT).max(self.started + RECONNECT_WAIT);
        loop {
            let reported = self.other_relays.notified();
            tokio::pin!(reported);
            reported.as_mut().enable();
            if self.lock().is_settled() || tokio::time::timeout_at(deadline.into(), reported).await.is_err() {
                break;
            }
        }
        let mut state = self.lock();
        // The relay may have learned of other faults meanwhile.
        let reply = if is_deferred { show(&mut state.router, Instant::now())? } else { reply };
        Ok((reply, state.behind()))
    }

    /// Returns the relay's status.
    pub fn status(&self) -> RelayStatusReply {
        let state = self.lock();
        RelayStatusReply {
            software: SOFTWARE.to_owned(),
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            cluster_id: state.admission.cluster().map(|cluster| cluster.cluster_id),
            members: state.router.shown_members(),
            faults: state.router.has_faults(),
            counters: state.router.counters(),
        }
    }

    /// Returns the status with the recent refusals.
    pub fn diagnosis(&self) -> RelayDiagnosis {
        RelayDiagnosis { status: self.status(), refused: self.lock().refusals.shown(Instant::now()) }
    }

    /// Records that a node was refused.
    pub fn record_refusal(&self, node: &str, refusal: &RelayRefusal) {
        self.lock().refusals.add(node, refusal, Instant::now());
    }

    /// Records that a node with another protocol version has tried to connect, and tells the connected nodes.
    pub fn record_other_version(&self, address: IpAddr, version: u16) {
        let mut state = self.lock();
        let seen = Instant::now();
        if state.other_version.is_none_or(|earlier| earlier.is_due(seen)) {
            state.other_version = Some(OtherVersion { address, version, seen });
            state.router.broadcast(control::TAG, &Control::OtherVersion(version));
        }
    }

    /// Turns the logging of every message on or off.
    pub fn log_messages(&self, on: bool) {
        self.lock().router.log_messages = on;
    }

    /// The timer loop: forwards delayed messages, expires faults, reports status changes and feeds the watchdog. Never
    /// returns. It shares its thread and lock with all connections, so a hang in any of them starves the watchdog too.
    ///
    /// `report` receives the status line at the start and after each change.
    pub async fn run(&self, mut watchdog: Watchdog, mut report: impl FnMut(&str)) {
        let mut reported = String::new();
        let timer = Timer::new().ok();
        loop {
            let (deadline, line) = {
                let mut state = self.lock();
                state.router.advance(Instant::now());
                (state.router.next_deadline(), state.router.summary())
            };
            if line != reported {
                report(&line);
                reported = line;
            }
            watchdog.feed();
            tokio::select! {
                () = self.reschedule.notified() => {}
                () = sleep_until(timer.as_ref(), deadline.into_iter().chain(watchdog.due()).min()) => {}
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, HubState> {
        // A panic under the lock is a bug, but the relay keeps serving the other connections.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl HubState {
    /// Adopts another relay's faults, then reapplies the local commands that they may lack.
    fn import_faults(&mut self, faults: Faults) {
        let now = Instant::now();
        self.router.import_faults(faults, now);
        for (command, issued) in self.unconfirmed.replay(now) {
            // The command was valid when it was issued. If it names a member that has left since, it has no effect.
            let _ = match command {
                FaultCommand::Partition(command) => self.router.partition(&command, issued).map(drop),
                FaultCommand::Link(command) => self.router.link_faults(&command, issued).map(drop),
            };
        }
    }

    /// Sends the faults to the nodes after a new command, unless this relay may have missed earlier commands, which its
    /// set would undo.
    fn publish_commands(&mut self) {
        if !self.unconfirmed.is_unpublished() || !self.admission.has_current_faults() {
            return;
        }
        // The clock only orders commands issued at different relays.
        let earliest = now_ms().max(self.router.faults_version().saturating_add(1));
        let jitter = if self.other_relays.is_empty() { 0 } else { self.router.rng.random_range(0..VERSION_JITTER) };
        let now = Instant::now();
        let version = self.router.publish_faults(now, earliest.saturating_add(jitter));
        self.admission.set_faults_version(version);
        self.unconfirmed.published(now);
    }

    /// Records the fault versions that a node has seen at its other relays.
    fn report_other_relays(&mut self, member: u16, relays: Vec<Elsewhere>) {
        self.other_relays.insert(member, relays);
        let version = Some(self.router.faults_version());
        let connected = || self.other_relays.values().flatten().filter(|relay| relay.version.is_some());
        // A newer version confirms nothing: it may not include this one.
        let holds = |address: &str| connected().any(|relay| relay.address == address && relay.version == version);
        if connected().all(|relay| holds(&relay.address)) {
            self.unconfirmed.confirmed();
        }
    }

    /// Returns the relays at which some node has not yet seen this relay's faults. Relays that no node can reach are
    /// omitted, because they carry no traffic.
    fn behind(&self) -> Vec<String> {
        let version = self.router.faults_version();
        let is_unpublished = self.unconfirmed.is_unpublished();
        let is_behind = |relay: &&Elsewhere| relay.version.is_some_and(|known| is_unpublished || known < version);
        let mut addresses: Vec<String> =
            self.other_relays.values().flatten().filter(is_behind).map(|relay| relay.address.clone()).collect();
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }

    /// Whether a fault command has nothing left to wait for.
    fn is_settled(&self) -> bool {
        // Nodes that have only this relay report no others.
        let is_confirmed = self.unconfirmed.is_empty() || self.other_relays.is_empty();
        let serves_nobody = self.admission.cluster().is_none() && self.router.connected().is_empty();
        serves_nobody || !self.unconfirmed.is_unpublished() && is_confirmed && self.behind().is_empty()
    }
}

/// Tokio's timer is only the fallback, because it would turn a delay of 1 ms into 2 ms.
async fn sleep_until(timer: Option<&Timer>, deadline: Option<Instant>) {
    let Some(deadline) = deadline else { return std::future::pending().await };
    if let Some(timer) = timer
        && timer.until(deadline).await.is_ok()
    {
        return;
    }
    tokio::time::sleep_until(deadline.into()).await;
}
