//! The way to a daemon: connect, ask, and ask again on a new connection while there is time.

use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftbank_api::{ApiError, Daemon, FailKind, NEWER_VERSION, Question, Reply, UPGRADE_REQUIRED};
use raftbank_ledger::DecodeError;
use raftbank_wire::client::{ClientError, Connection};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::pin::{ClusterPin, OTHER_CLUSTER, is_other_cluster};
use crate::retry::{Heard, Next, Retry};

/// Between two tries to reach a daemon.
const RETRY_EVERY: Duration = Duration::from_millis(50);

/// Most daemons that a request is tried at, one after the other, each for its part of the time.
const TRIES_MAX: u32 = 3;
/// The longest that a daemon can make its clients wait.
const PATIENCE_MAX: Duration = Duration::from_secs(3_600);

/// The way to a daemon, or to the first of several that answers. Clones share the connection.
///
/// A client stays with the cluster that it reached first: nodes of any other are skipped, and reported as
/// [`OTHER_CLUSTER`] if none of its own answers. So are sockets that lead to different clusters from the start.
#[derive(Clone, Debug)]
pub struct Client<Q: Question> {
    way: Arc<Mutex<Way<Q>>>,
    pin: Option<Arc<ClusterPin>>,
    /// How many daemons there are to ask.
    daemons: usize,
    timeout: Duration,
    /// What the daemon says of how long its answers may take, if that counts.
    pace: Option<Arc<Pace>>,
    patient: bool,
    /// Who writes, if not the user of this process.
    author: Option<Arc<str>>,
}

/// Milliseconds that an answer may take, as the daemon says that was asked last.
type Pace = AtomicU64;

#[derive(Debug)]
struct Way<Q: Question> {
    /// The socket that answered last, and behind it the others that may be asked in its place.
    sockets: Vec<PathBuf>,
    connection: Option<Connection<Q>>,
    /// When nobody answered last, and why.
    failed: Option<(Instant, ClientError)>,
}

impl<Q: Question> Client<Q> {
    /// To the daemon at this socket. No request takes longer than `timeout`. Nothing is connected yet.
    pub fn new(socket: impl Into<PathBuf>, timeout: Duration) -> Self {
        Self::of_any(vec![socket.into()], timeout)
    }

    /// To the first daemon that answers at one of these sockets. If it goes away, says that it cannot do what it is asked,
    /// or says nothing, the next one is asked, a write under the same id.
    ///
    /// # Panics
    /// There are none.
    pub fn of_any(sockets: Vec<PathBuf>, timeout: Duration) -> Self {
        assert!(!sockets.is_empty(), "a client has somebody to ask");
        let (daemons, pin) = (sockets.len(), Some(Arc::new(ClusterPin::new(sockets.clone()))));
        let way = Way { sockets, connection: None, failed: None };
        Self { way: Arc::new(Mutex::new(way)), pin, daemons, timeout, pace: None, patient: false, author: None }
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

    /// On the same connection, with another timeout.
    #[must_use]
    pub fn within(&self, timeout: Duration) -> Self {
        Self { timeout, pace: None, ..self.clone() }
    }

    /// On the same connection, but an answer is waited for as long as the daemon says that it may take, if that is more than
    /// the timeout.
    #[must_use]
    pub fn paced(&self) -> Self {
        Self { pace: Some(Arc::default()), ..self.clone() }
    }

    /// On the same connection, but a daemon that is not there is waited for until the timeout. Otherwise that is told at
    /// once, unless it goes away while it is asked.
    #[must_use]
    pub fn patient(&self) -> Self {
        Self { patient: true, ..self.clone() }
    }

    /// On the same connection, but in the name of somebody else. That is for who may also stop the node, and for gateways.
    #[must_use]
    pub fn on_behalf_of(&self, author: &str) -> Self {
        Self { author: Some(author.into()), ..self.clone() }
    }

    /// How long a request may take.
    pub fn timeout(&self) -> Duration {
        let pace = self.pace.as_ref().map_or(0, |pace| pace.load(Ordering::Relaxed));
        self.timeout.max(Duration::from_millis(pace))
    }

    /// Where the daemon listens that answered last; if none has, the first.
    pub async fn socket(&self) -> PathBuf {
        self.way.lock().await.sockets[0].clone()
    }

    /// The socket of the daemon that is asked. Of several, the first that answers is looked for.
    pub async fn choose(&self) -> PathBuf {
        if self.daemons > 1 {
            let _ = self.connect().await; // whoever asks next hears why
        }
        self.socket().await
    }

    /// Of several daemons, this one is asked first from now on. What another one was asked stays under way.
    pub async fn prefer(&self, socket: &Path) {
        let mut way = self.way.lock().await;
        if let Some(at @ 1..) = way.sockets.iter().position(|known| known == socket) {
            way.sockets.rotate_left(at);
            way.connection = None;
        }
    }

    /// Connects, if that was not done yet.
    ///
    /// # Errors
    /// Nobody answers.
    pub async fn connect(&self) -> Result<(), ApiError> {
        self.connection(self.timeout).await.map(|_| ()).map_err(|error| unreachable::<Q>(&error))
    }

    /// A connection that is open, or a new one to the first daemon that answers.
    async fn connection(&self, limit: Duration) -> Result<Connection<Q>, ClientError> {
        let connection = self.connected(limit).await?;
        if let Some(pace) = &self.pace {
            let patience = connection.patience().min(PATIENCE_MAX);
            pace.store(u64::try_from(patience.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
        }
        Ok(connection)
    }

    async fn connected(&self, limit: Duration) -> Result<Connection<Q>, ClientError> {
        let deadline = Instant::now() + limit;
        let Ok(mut way) = timeout_at(deadline, self.way.lock()).await else {
            return Err(ClientError::NotSent(format!("no response within {limit:?}")));
        };
        if let Some(connection) = way.connection.as_ref().filter(|connection| !connection.is_closed()) {
            return Ok(connection.clone());
        }
        // Of many requests that wait for this connection only one tries each time.
        if let Some((at, error)) = &way.failed
            && at.elapsed() < RETRY_EVERY
        {
            return Err(error.clone());
        }
        let connected = way.connect(self.pin.as_deref(), deadline).await;
        way.failed = connected.as_ref().err().map(|error| (Instant::now(), error.clone()));
        way.connection = connected.as_ref().ok().cloned();
        connected
    }

    /// Asks for one answer, until the timeout: again on a new connection if one is lost, a write under the same id.
    ///
    /// # Errors
    /// The daemon says that it failed, is not there, or did not answer in time.
    pub async fn ask(&self, request: Q) -> Result<Q::Reply, ApiError> {
        self.ask_until_settled(request, &mut self.retry()).await
    }

    pub(crate) fn retry(&self) -> Retry {
        Retry::among(self.daemons)
    }

    pub(crate) async fn ask_until_settled(&self, mut request: Q, retry: &mut Retry) -> Result<Q::Reply, ApiError> {
        if let Some(author) = &self.author {
            request.set_author(author);
        }
        let begun = Instant::now();
        // The daemon's word on how long it takes comes with the connection.
        let left = || self.timeout().saturating_sub(begun.elapsed());
        let tries = u32::try_from(self.daemons).unwrap_or(u32::MAX).min(TRIES_MAX);
        let (mut patient, mut failed) = (self.patient, None);
        while !left().is_zero() {
            match self.connection(left()).await {
                Ok(connection) => {
                    patient = true;
                    let share = left().min(self.timeout() / tries);
                    request.set_timeout_ms(Retry::timeout_ms(u64::try_from(share.as_millis()).unwrap_or(u64::MAX)));
                    // A daemon that says late that it did nothing is still heard: its silence would leave that open.
                    let limit = left().min(share + self.timeout() / 10);
                    match connection.call(&request, limit).await {
                        Ok(reply) => {
                            if retry.heard(Heard::of(&reply)) == Next::Done {
                                // The level may have been raised for an earlier copy by now.
                                return reply.into_result().map_err(|error| match error.code.as_str() {
                                    UPGRADE_REQUIRED => retry.objection(error),
                                    _ => error,
                                });
                            }
                            failed = reply.error().filter(|error| !error.is_stopping()).cloned().or(failed);
                        }
                        Err(error) => {
                            let harmless = error.not_sent() || !request.writes();
                            retry.heard(if harmless { Heard::NotSent } else { Heard::Nothing });
                        }
                    }
                    self.leave(&connection);
                    if connection.is_closed() {
                        continue;
                    }
                }
                Err(error) if !patient => return Err(unreachable::<Q>(&error)),
                Err(error) if self.patient || is_other_cluster(&error) => failed = Some(unreachable::<Q>(&error)),
                Err(_) => {}
            }
            sleep(RETRY_EVERY.min(left())).await;
        }
        Err(self.over(retry, failed).await)
    }

    /// The time is up. `failed` is the last reason that was given.
    async fn over(&self, retry: &Retry, failed: Option<ApiError>) -> ApiError {
        let kind = if retry.is_unknown() { FailKind::Unknown } else { FailKind::NotExecuted };
        if let Some(error) = failed.filter(|error| error.kind == kind) {
            return error;
        }
        if kind == FailKind::Unknown {
            let message = "outcome unknown: the request was in flight and no response arrived";
            return ApiError::new(kind, "outcome_unknown", message);
        }
        let message = format!("no response within {:?} from {}", self.timeout(), self.socket().await.display());
        ApiError::new(kind, "timeout", message)
    }

    /// This daemon did not answer, or cannot do what it is asked: if there are others, the next one is asked from now on.
    /// What others have asked it stays under way.
    fn leave(&self, connection: &Connection<Q>) {
        // Who holds it connects anew.
        let Ok(mut way) = self.way.try_lock() else { return };
        if way.sockets.len() > 1 && way.connection.as_ref().is_some_and(|of_all| of_all.is_same(connection)) {
            way.connection = None;
            way.sockets.rotate_left(1);
        }
    }

    /// Asks for several answers. They are not asked for again if the connection is lost.
    ///
    /// Answers that nobody takes hold up all who share the connection. So read a stream to its end, or drop it, before you
    /// wait for anything else.
    ///
    /// # Errors
    /// Nobody answers.
    pub async fn stream(&self, request: Q) -> Result<Stream<Q>, ApiError> {
        let connection = self.connection(self.timeout).await.map_err(|error| unreachable::<Q>(&error))?;
        let answers = connection.stream(&request).await;
        Ok(Stream { answers, limit: self.timeout(), _connection: connection })
    }
}

impl<Q: Question> Way<Q> {
    /// Connects to the first daemon that answers; what is told of several is why the first does not, or that one
    /// belongs to another cluster.
    async fn connect(&mut self, pin: Option<&ClusterPin>, deadline: Instant) -> Result<Connection<Q>, ClientError> {
        let mut first = None;
        for at in 0..self.sockets.len() {
            // One that is stopped leaves time for those behind it.
            let left = deadline.saturating_duration_since(Instant::now());
            let share = left / u32::try_from(self.sockets.len() - at).unwrap_or(u32::MAX);
            let (socket, until) = (&self.sockets[at], Instant::now() + share);
            let checked = async {
                let connection = Connection::connect(socket, share).await?;
                if let Some(pin) = pin {
                    pin.check(socket, &connection, until.saturating_duration_since(Instant::now())).await?;
                }
                Ok::<_, ClientError>(connection)
            };
            match checked.await {
                Ok(connection) => {
                    self.sockets[..=at].rotate_right(1);
                    return Ok(connection);
                }
                // Without a pin the nodes disagree, whichever is asked.
                Err(error) if is_other_cluster(&error) && pin.is_some_and(|pin| pin.cluster().is_none()) => {
                    return Err(error);
                }
                Err(error) if is_other_cluster(&error) => first = Some(error),
                Err(error) => {
                    first.get_or_insert(error);
                }
            }
        }
        Err(first.expect("a client has somebody to ask"))
    }
}

/// Nobody could be asked.
fn unreachable<Q: Question>(error: &ClientError) -> ApiError {
    match error {
        ClientError::Refused { code, message } if code == "wrong_socket" => {
            ApiError::new(FailKind::Usage, code, message.clone())
        }
        ClientError::Refused { code, message } if code == OTHER_CLUSTER => {
            ApiError::new(FailKind::NotExecuted, code, message.clone())
        }
        // It runs, and says itself what is the matter.
        ClientError::Refused { message, .. } => ApiError::new(FailKind::NotExecuted, "turned_away", message.clone()),
        error => {
            let who = match Q::DAEMON {
                Daemon::Node => "no node is reachable",
                Daemon::Relay => "no relay is reachable",
            };
            ApiError::new(FailKind::NotExecuted, "unreachable", format!("{who}: {error}"))
        }
    }
}

/// Several answers to one question.
#[derive(Debug)]
pub struct Stream<Q: Question> {
    answers: mpsc::Receiver<Q::Reply>,
    limit: Duration,
    /// With the last clone of a connection end its streams.
    _connection: Connection<Q>,
}

impl<Q: Question> Stream<Q> {
    /// The next answer, of which there must be one within the client's timeout.
    ///
    /// # Errors
    /// Nothing came, the connection was lost, or the daemon says that it failed.
    pub async fn next(&mut self) -> Result<Q::Reply, ApiError> {
        let failed = |code, message| ApiError::new(FailKind::NotExecuted, code, message);
        match timeout(self.limit, self.wait()).await {
            Ok(Ok(Some(reply))) => Ok(reply),
            Ok(Ok(None)) => Err(failed("connection_lost", "the connection to the daemon was lost".to_owned())),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(failed("timeout", format!("the response stream stalled for {:?}", self.limit))),
        }
    }

    /// The next answer, however long it takes; none after the last one.
    ///
    /// # Errors
    /// The connection was lost, or the daemon says that it failed.
    pub async fn wait(&mut self) -> Result<Option<Q::Reply>, ApiError> {
        self.answers.recv().await.map(Reply::into_result).transpose()
    }
}

/// The node sent bytes that this build does not know yet, which is no corruption.
pub(crate) fn newer(error: &DecodeError) -> Option<ApiError> {
    error.is_newer().then(|| {
        ApiError::new(FailKind::Usage, NEWER_VERSION, format!("the ledger has an entry {error}. Upgrade this client"))
    })
}

/// An answer to another question.
pub(crate) fn unexpected(reply: &impl Debug) -> ApiError {
    let shown: String = format!("{reply:?}").chars().take(80).collect();
    let message = format!("the daemon's response does not match the request: {shown}");
    ApiError::new(FailKind::Internal, "internal", message)
}

/// What is wanted of a reply, or the error that it is another one.
macro_rules! answer {
    ($reply:expr, $wanted:pat $(if $guard:expr)? => $value:expr) => {
        match $reply {
            $wanted $(if $guard)? => Ok($value),
            other => Err($crate::client::unexpected(&other)),
        }
    };
}
pub(crate) use answer;

#[cfg(test)]
mod tests;
