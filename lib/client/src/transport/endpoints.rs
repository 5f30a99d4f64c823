//! Chooses which of a client's sockets its requests go to: the first whose daemon responds and knows a leader, or else
//! the first whose daemon responds.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftbank_api::Question;
use raftbank_wire::client::{ClientError, Connection};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::pin::{ClusterPin, is_other_cluster};

/// The pause between attempts.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// Bounds how long a frozen node can delay the search for one that knows a leader.
const SEARCH_LIMIT: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) struct Endpoints<Q: Question> {
    /// The socket that responded last, followed by the others in failover order.
    pub sockets: Vec<PathBuf>,
    pub connection: Option<Connection<Q>>,
    /// The time of the first failure to connect since the last success.
    pub unreachable_since: Option<Instant>,
    /// The time and the cause of the last failure to connect.
    failed: Option<(Instant, ClientError)>,
    /// When the last search for a node with a leader ended without one.
    searched_at: Option<Instant>,
}

impl<Q: Question> Endpoints<Q> {
    pub fn shared(sockets: Vec<PathBuf>) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Self {
            sockets,
            connection: None,
            failed: None,
            unreachable_since: None,
            searched_at: None,
        }))
    }

    pub fn open(&self) -> Option<Connection<Q>> {
        self.connection.as_ref().filter(|connection| !connection.is_closed()).cloned()
    }

    /// Returns the open connection, or a new one to the first daemon that responds.
    pub async fn connect(&mut self, pin: Option<&ClusterPin>, deadline: Instant) -> Result<Connection<Q>, ClientError> {
        if let Some(connection) = self.open() {
            return Ok(connection);
        }
        // Requests that wait for the connection share one attempt.
        if let Some((at, error)) = &self.failed
            && at.elapsed() < RETRY_INTERVAL
        {
            return Err(error.clone());
        }
        let connected = self.connect_to_first(pin, deadline).await;
        self.failed = connected.as_ref().err().map(|error| (Instant::now(), error.clone()));
        if connected.is_ok() {
            self.unreachable_since = None;
        } else {
            self.unreachable_since.get_or_insert_with(Instant::now);
        }
        self.connection = connected.as_ref().ok().cloned();
        self.searched_at = None;
        connected
    }

    /// Moves to the next node that knows a leader, if there is one. Requests that arrive together share one search.
    pub async fn seek_leader(&mut self, pin: Option<&ClusterPin>, deadline: Instant) -> Option<Connection<Q>> {
        if self.searched_at.is_some_and(|at| at.elapsed() < RETRY_INTERVAL) {
            return None;
        }
        for at in 1..self.sockets.len() {
            let limit = SEARCH_LIMIT.min(deadline.saturating_duration_since(Instant::now()) / 4);
            if let Ok(connection) = connect_checked(&self.sockets[at], pin, limit).await
                && connection.knows_leader()
            {
                self.sockets.rotate_left(at);
                self.connection = Some(connection.clone());
                return Some(connection);
            }
        }
        self.searched_at = Some(Instant::now());
        None
    }

    /// If no daemon responds, returns the first one's error, or else that one belongs to another cluster.
    async fn connect_to_first(
        &mut self,
        pin: Option<&ClusterPin>,
        deadline: Instant,
    ) -> Result<Connection<Q>, ClientError> {
        let mut first = None;
        for at in 0..self.sockets.len() {
            // A frozen daemon must leave time for the others.
            let left = deadline.saturating_duration_since(Instant::now());
            let share = left / u32::try_from(self.sockets.len() - at).unwrap_or(u32::MAX);
            match connect_checked(&self.sockets[at], pin, share).await {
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
        Err(first.expect("a client has at least one socket"))
    }
}

async fn connect_checked<Q: Question>(
    socket: &Path,
    pin: Option<&ClusterPin>,
    limit: Duration,
) -> Result<Connection<Q>, ClientError> {
    let deadline = Instant::now() + limit;
    let connection = Connection::connect(socket, limit).await?;
    if let Some(pin) = pin {
        pin.check(socket, &connection, deadline.saturating_duration_since(Instant::now())).await?;
    }
    Ok(connection)
}
