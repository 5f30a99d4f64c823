//! The connection to a daemon: connects lazily, retries and fails over until the timeout.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftbank_api::settings::SETTING_EXISTS;
use raftbank_api::{ApiError, Consistency, Daemon, ErrorCause, FailKind, Question, Reply, UPGRADE_REQUIRED, codes};
use raftbank_wire::client::{ClientError, Connection};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::endpoints::{Endpoints, RETRY_INTERVAL};
use super::pin::{ClusterPin, OTHER_CLUSTER, is_other_cluster};
use super::retry::{Heard, Next, Retry};
use super::stream::Stream;
use crate::boxed;
use crate::read::block_trees::BlockTrees;

/// The most daemons that share a request's timeout.
const TRIES_MAX: u32 = 3;
/// After "not executed", a write is not resent in this last fraction of its timeout. The next verdict would arrive too
/// late, and the silence would make a known outcome unknown.
const LAST_ATTEMPT_DIVISOR: u32 = 25;
/// The cap on the timeout that a daemon suggests.
const SUGGESTED_TIMEOUT_MAX: Duration = Duration::from_secs(3_600);

/// A client for one daemon, or for the first of several that responds and knows a leader. Clones share the connection.
///
/// A client stays with the cluster that it reached first: nodes of any other are skipped, and reported as
/// [`OTHER_CLUSTER`] if none of its own responds. So are sockets that lead to different clusters from the start.
#[derive(Clone, Debug)]
pub struct Client<Q: Question> {
    endpoints: Arc<Mutex<Endpoints<Q>>>,
    pin: Option<Arc<ClusterPin>>,
    /// The number of sockets.
    daemons: usize,
    /// Whether it leaves a node that knows no leader for one that does.
    seeks_leader: bool,
    timeout: Duration,
    /// The daemon's suggested timeout in milliseconds, if this client follows it.
    pace: Option<Arc<SuggestedTimeout>>,
    patient: bool,
    /// Its patience ends once no daemon has been reachable for this long.
    outage_max: Option<Duration>,
    /// The author of writes, if it is not the user of this process.
    author: Option<Arc<str>>,
    /// The key of a setting whose existence stops its writes.
    unless: Option<Arc<[u8]>>,
    /// Which writes its reads include.
    pub(crate) consistency: Consistency,
    pub(crate) trees: Arc<BlockTrees>,
}

/// The timeout that the current daemon suggests, in milliseconds.
type SuggestedTimeout = AtomicU64;

/// How one attempt at one daemon has ended.
enum Attempt<R> {
    Replied(R),
    /// The connection has failed, or the daemon has used up its share of the timeout.
    Unanswered(Heard<'static>),
    /// The client has stopped waiting, because the node is cut off from a quorum that works without it.
    CutOff(Heard<'static>),
}

impl<Q: Question> Client<Q> {
    /// Creates a client for the daemon at this socket, without connecting. No request takes longer than `timeout`.
    pub fn new(socket: impl Into<PathBuf>, timeout: Duration) -> Self {
        Self::of_any(vec![socket.into()], timeout)
    }

    /// Creates a client for the first daemon that responds, preferring nodes that know a leader. If that daemon
    /// disconnects, cannot serve a request or stays silent, the request goes to the next, a write under the same id.
    ///
    /// # Panics
    /// `sockets` is empty.
    pub fn of_any(sockets: Vec<PathBuf>, timeout: Duration) -> Self {
        assert!(!sockets.is_empty(), "a client has at least one socket");
        let daemons = sockets.len();
        let pin = Some(Arc::new(ClusterPin::new(sockets.clone())));
        Self {
            endpoints: Endpoints::shared(sockets),
            pin,
            daemons,
            seeks_leader: daemons > 1,
            timeout,
            pace: None,
            patient: false,
            outage_max: None,
            author: None,
            unless: None,
            consistency: Consistency::Linearizable,
            trees: Arc::default(),
        }
    }

    /// Like [`Client::new`], with a connection of its own, but bound to the same cluster as this client.
    #[must_use]
    pub fn sibling(&self, socket: impl Into<PathBuf>, timeout: Duration) -> Self {
        Self { pin: self.pin.clone(), ..Self::new(socket, timeout) }
    }

    /// Like [`Client::new`], but for monitoring: it accepts a daemon of any cluster.
    pub fn of_any_cluster(socket: impl Into<PathBuf>, timeout: Duration) -> Self {
        Self { pin: None, ..Self::new(socket, timeout) }
    }

    /// The identity of the cluster that this client is bound to, once it has reached a node.
    pub fn cluster(&self) -> Option<[u8; 32]> {
        self.pin.as_ref()?.cluster()
    }

    /// Returns a clone with another timeout.
    #[must_use]
    pub fn within(&self, timeout: Duration) -> Self {
        Self { timeout, pace: None, ..self.clone() }
    }

    /// Returns a clone that uses the daemon's suggested timeout where that is longer than its own.
    #[must_use]
    pub fn paced(&self) -> Self {
        Self { pace: Some(Arc::default()), ..self.clone() }
    }

    /// Returns a clone that waits until the timeout for an unreachable daemon. By default that fails at once, unless
    /// the daemon goes away during the request.
    #[must_use]
    pub fn patient(&self) -> Self {
        Self { patient: true, ..self.clone() }
    }

    /// Like [`Client::patient`], but its requests fail at once when no daemon has been reachable for `outage_max`.
    #[doc(hidden)]
    #[must_use]
    pub fn patient_for(&self, outage_max: Duration) -> Self {
        Self { outage_max: Some(outage_max), ..self.patient() }
    }

    /// Returns a clone that stays with a node that knows no leader, for requests about the node itself.
    #[doc(hidden)]
    #[must_use]
    pub fn regardless_of_leader(&self) -> Self {
        Self { seeks_leader: false, ..self.clone() }
    }

    /// Returns a clone that writes as another author. Only root, the node's user and gateways may do that.
    #[must_use]
    pub fn on_behalf_of(&self, author: &str) -> Self {
        Self { author: Some(author.into()), ..self.clone() }
    }

    /// Returns a clone whose writes fail with `setting_exists` once the setting with this key exists. The leader decides,
    /// so this also holds at a node that lags.
    #[must_use]
    pub fn unless(self, setting: &[u8]) -> Self {
        Self { unless: Some(setting.into()), ..self }
    }

    /// Returns a clone whose reads have this consistency. By default they are linearizable.
    #[must_use]
    pub fn reading(&self, consistency: Consistency) -> Self {
        Self { consistency, ..self.clone() }
    }

    /// Returns a clone whose reads need no quorum, and may therefore be stale.
    #[must_use]
    pub fn local(&self) -> Self {
        self.reading(self.consistency.without_quorum())
    }

    /// The timeout of a request.
    pub fn timeout(&self) -> Duration {
        let pace = self.pace.as_ref().map_or(0, |pace| pace.load(Ordering::Relaxed));
        self.timeout.max(Duration::from_millis(pace))
    }

    /// The socket of the daemon that responded last, or else the first.
    pub async fn socket(&self) -> PathBuf {
        self.endpoints.lock().await.sockets[0].clone()
    }

    /// Returns the socket that requests go to. With several, this connects to find a daemon that responds, and prefers
    /// a node that knows a leader.
    pub async fn choose(&self) -> PathBuf {
        if self.daemons > 1 {
            let _ = self.connect().await; // the next request reports the error
        }
        self.socket().await
    }

    /// Sends future requests to this socket first. Requests in flight at another daemon continue.
    pub async fn prefer(&self, socket: &Path) {
        let mut endpoints = self.endpoints.lock().await;
        if let Some(at) = endpoints.sockets.iter().position(|known| known == socket)
            && at > 0
        {
            endpoints.sockets.rotate_left(at);
            endpoints.connection = None;
        }
    }

    /// Connects, unless already connected.
    ///
    /// # Errors
    /// No daemon is reachable.
    pub async fn connect(&self) -> Result<(), ApiError> {
        self.current_connection().await.map(drop)
    }

    /// Returns the connection that the next request would use.
    pub(crate) async fn current_connection(&self) -> Result<Connection<Q>, ApiError> {
        self.connection(self.timeout).await.map_err(|error| unreachable::<Q>(&error))
    }

    async fn connection(&self, limit: Duration) -> Result<Connection<Q>, ClientError> {
        let open = self.endpoints.try_lock().ok().and_then(|endpoints| endpoints.open());
        let connection = match open.filter(|connection| self.is_suitable(connection)) {
            Some(connection) => connection,
            None => self.connected(limit).await?,
        };
        if let Some(pace) = &self.pace {
            let patience = connection.patience().min(SUGGESTED_TIMEOUT_MAX);
            pace.store(u64::try_from(patience.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
        }
        Ok(connection)
    }

    #[boxed(Sync)]
    #[inline(never)]
    async fn connected(&self, limit: Duration) -> Result<Connection<Q>, ClientError> {
        let deadline = Instant::now() + limit;
        let Ok(mut endpoints) = timeout_at(deadline, self.endpoints.lock()).await else {
            return Err(ClientError::NotSent(format!("no response within {limit:?}")));
        };
        let connection = endpoints.connect(self.pin.as_deref(), deadline).await?;
        if !self.is_suitable(&connection)
            && let Some(other) = endpoints.seek_leader(self.pin.as_deref(), deadline).await
        {
            return Ok(other);
        }
        Ok(connection)
    }

    fn is_suitable(&self, connection: &Connection<Q>) -> bool {
        !self.seeks_leader || connection.knows_leader()
    }

    /// Waits until this connection's node knows no leader although another node has reached a quorum.
    ///
    /// Another node's word that it knows a leader is not enough, because that leader may have just died. Abandoning a
    /// write in an ordinary election or an outage would needlessly put its outcome in doubt.
    async fn cut_off(&self, connection: &Connection<Q>) {
        loop {
            connection.leader_lost().await;
            if self.has_quorum().await && !connection.knows_leader() {
                return;
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Whether a quorum confirms its leader within the timeout. Unlike a read, this does not wait for an election.
    #[doc(hidden)]
    #[boxed(Sync)]
    #[inline(never)]
    pub async fn has_quorum(&self) -> bool {
        let Some(mut probe) = Q::quorum_probe() else { return false };
        let Ok(connection) = self.current_connection().await else { return false };
        probe.set_timeout_ms(u32::try_from(self.timeout().as_millis()).unwrap_or(u32::MAX));
        tokio::select! {
            biased;
            () = connection.leader_lost() => false,
            reply = connection.call(&probe, self.timeout()) => reply.is_ok_and(|reply| reply.error().is_none()),
        }
    }

    /// Sends a request and returns its response. Retries on a new connection until the timeout, a write under the same
    /// id.
    ///
    /// # Errors
    /// The daemon reports an error, is unreachable, or does not respond in time.
    pub async fn ask(&self, request: impl Into<Q>) -> Result<Q::Reply, ApiError> {
        self.ask_until_settled(request.into(), &mut self.retry()).await
    }

    /// Whether a request that fails at one daemon has anywhere else to go, or waits for that daemon's return.
    pub(crate) fn can_retry(&self) -> bool {
        self.daemons > 1 || self.patient
    }

    pub(crate) fn retry(&self) -> Retry {
        Retry::among(self.daemons)
    }

    /// Repeats a request until `retry` accepts a response as final, or until the timeout.
    #[boxed(Sync)]
    #[inline(never)]
    pub(crate) async fn ask_until_settled(&self, mut request: Q, retry: &mut Retry) -> Result<Q::Reply, ApiError> {
        if let Some(write) = request.as_write() {
            write.by = self.author.as_deref().unwrap_or_default().to_owned();
            write.unless = self.unless.as_deref().map(<[u8]>::to_vec);
        }
        let begun = Instant::now();
        let mut has_connected = false;
        let mut last_error = None;
        loop {
            let left = self.time_left(begun);
            let is_not_executed = request.writes() && last_error.is_some() && !retry.is_unknown();
            if left.is_zero() || (is_not_executed && left < self.timeout() / LAST_ATTEMPT_DIVISOR) {
                break;
            }
            let connection = match self.connection(left).await {
                Ok(connection) => connection,
                Err(error) if !self.patient && !has_connected => return Err(unreachable::<Q>(&error)),
                Err(error) => {
                    if self.patient || is_other_cluster(&error) {
                        last_error = Some(unreachable::<Q>(&error));
                        if self.has_lost_patience() {
                            break;
                        }
                    }
                    self.back_off(begun).await;
                    continue;
                }
            };
            has_connected = true;
            match self.attempt(&connection, &mut request, begun).await {
                Attempt::Replied(reply) => {
                    if retry.heard(Heard::of(&reply)) == Next::Done {
                        return final_result(reply, retry);
                    }
                    if let Some(error) = reply.error()
                        && !error.is_stopping()
                    {
                        last_error = Some(error.clone());
                    }
                }
                Attempt::Unanswered(heard) => {
                    retry.heard(heard);
                }
                Attempt::CutOff(heard) => {
                    // The shared connection has already moved to a node with a quorum.
                    retry.heard(heard);
                    continue;
                }
            }
            self.fail_over(&connection);
            if !connection.is_closed() {
                self.back_off(begun).await;
            }
        }
        Err(self.timeout_error(retry, last_error).await)
    }

    /// Sends a request once, and waits for this daemon's share of the timeout. A write that is merely slow stays with
    /// its node for the whole timeout, because the next node would report it as a duplicate.
    async fn attempt(&self, connection: &Connection<Q>, request: &mut Q, begun: Instant) -> Attempt<Q::Reply> {
        let left = self.time_left(begun);
        let timeout = self.timeout();
        let tries = u32::try_from(self.daemons).unwrap_or(u32::MAX).min(TRIES_MAX);
        let share = left.min(timeout / tries);
        let may_stay = share < left && request.writes() && self.seeks_leader && connection.knows_leader();
        let allowed = if may_stay { left } else { share };
        request.set_timeout_ms(Retry::timeout_ms(u64::try_from(allowed.as_millis()).unwrap_or(u64::MAX)));
        // The grace period lets a late "not executed" arrive; silence would leave the outcome unknown.
        let limit = left.min(allowed + timeout / 10);
        // A read has no effect, so one without a response is as harmless as one that was never sent.
        let silence = if request.writes() { Heard::Nothing } else { Heard::NotSent };
        tokio::select! {
            biased;
            response = connection.call(request, limit) => match response {
                Ok(reply) => Attempt::Replied(reply),
                Err(error) if error.not_sent() => Attempt::Unanswered(Heard::NotSent),
                Err(_) => Attempt::Unanswered(silence),
            },
            () = self.cut_off(connection), if self.seeks_leader => Attempt::CutOff(silence),
            () = stalls(connection, share), if may_stay => Attempt::Unanswered(silence),
        }
    }

    /// The rest of a request's timeout. It can grow, because the suggested timeout arrives with the connection.
    fn time_left(&self, begun: Instant) -> Duration {
        self.timeout().saturating_sub(begun.elapsed())
    }

    /// Pauses between two attempts.
    async fn back_off(&self, begun: Instant) {
        sleep(RETRY_INTERVAL.min(self.time_left(begun))).await;
    }

    fn has_lost_patience(&self) -> bool {
        // Whoever holds the lock is reconnecting, and the next attempt sees the result.
        let since = self.endpoints.try_lock().ok().and_then(|endpoints| endpoints.unreachable_since);
        self.outage_max.zip(since).is_some_and(|(outage_max, since)| since.elapsed() >= outage_max)
    }

    /// Builds the error for a timeout. `last_error` is the last one that a daemon reported.
    async fn timeout_error(&self, retry: &Retry, last_error: Option<ApiError>) -> ApiError {
        let kind = if retry.is_unknown() { FailKind::Unknown } else { FailKind::NotExecuted };
        if let Some(error) = last_error
            && error.kind == kind
        {
            return error;
        }
        if kind == FailKind::Unknown {
            let message = "outcome unknown: the request was in flight and no response arrived";
            return ApiError::new(kind, "outcome_unknown", message);
        }
        let message = format!("no response within {:?} from {}", self.timeout(), self.socket().await.display());
        ApiError::new(kind, "timeout", message)
    }

    /// Fails over to the next daemon, if there is one. Other requests in flight on this connection continue.
    fn fail_over(&self, connection: &Connection<Q>) {
        // Whoever holds the lock is reconnecting already.
        let Ok(mut endpoints) = self.endpoints.try_lock() else { return };
        if endpoints.sockets.len() > 1 && endpoints.connection.as_ref().is_some_and(|shared| shared.is_same(connection))
        {
            endpoints.connection = None;
            endpoints.sockets.rotate_left(1);
        }
    }

    /// Starts a streaming request. It is not retried if the connection is lost.
    ///
    /// Unread responses block the shared connection, so finish or drop a stream before you await anything else.
    ///
    /// # Errors
    /// No daemon is reachable.
    pub async fn stream(&self, request: impl Into<Q>) -> Result<Stream<Q>, ApiError> {
        self.open_stream(request.into()).await
    }

    #[boxed(Sync)]
    #[inline(never)]
    async fn open_stream(&self, mut request: Q) -> Result<Stream<Q>, ApiError> {
        let connection = self.current_connection().await?;
        request.set_timeout_ms(Retry::timeout_ms(u64::try_from(self.timeout().as_millis()).unwrap_or(u64::MAX)));
        let responses = connection.stream(&request).await;
        Ok(Stream { responses, limit: self.timeout(), _connection: connection })
    }
}

/// Waits until a node has not confirmed its quorum for a whole `share` of the timeout.
async fn stalls<Q: Question>(connection: &Connection<Q>, share: Duration) {
    loop {
        let deadline = Instant::now() + share;
        sleep(share / 2).await;
        let Some(mut probe) = Q::quorum_probe() else { return sleep_until(deadline).await };
        probe.set_timeout_ms(u32::try_from(share.as_millis()).unwrap_or(u32::MAX));
        if !connection.call(&probe, share / 2).await.is_ok_and(|reply| reply.error().is_none()) {
            return sleep_until(deadline).await;
        }
    }
}

/// Converts the response that ends a request.
fn final_result<R: Reply>(reply: R, retry: &Retry) -> Result<R, ApiError> {
    reply.into_result().map_err(|error| match error.code.as_str() {
        // An earlier copy may have found another level, or no such setting.
        UPGRADE_REQUIRED | SETTING_EXISTS => retry.objection(error),
        _ => error,
    })
}

/// Converts a failure to connect.
fn unreachable<Q: Question>(error: &ClientError) -> ApiError {
    match error {
        ClientError::Refused { code, message } if code == codes::WRONG_SOCKET => {
            ApiError::new(FailKind::Usage, code, message.clone())
        }
        ClientError::Refused { code, message } if code == OTHER_CLUSTER => {
            ApiError::new(FailKind::NotExecuted, code, message.clone())
        }
        // The daemon is running, and its message names the cause.
        ClientError::Refused { message, .. } => ApiError::new(FailKind::NotExecuted, "turned_away", message.clone()),
        error => {
            let (who, cause) = match Q::DAEMON {
                Daemon::Node => ("node", None),
                Daemon::Relay => ("relay", Some(ErrorCause::NoRelay)),
            };
            ApiError {
                cause,
                ..ApiError::new(FailKind::NotExecuted, "unreachable", format!("no {who} is reachable: {error}"))
            }
        }
    }
}
