//! Keeps a gateway's tokens in step with the chain.
//!
//! It polls the version of the settings at each of its nodes, which needs no quorum, and reads them all after a change.
//! Three rules cover the time in which it is behind:
//!
//! - The leader refuses the writes of a revoked secret: see [`Caller::client`](crate::caller::Caller::client).
//! - While no node is [current](Follower::is_current), a read is [checked again](Follower::guard) before it is sent.
//! - An unknown secret is rejected only after [catching up](Follower::find).

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use raftbank_client::api::FailKind;
use raftbank_client::ledger::{Hash, LEVEL_SETTINGS};
use raftbank_client::{ApiError, NodeClient};
use tokio::time::{Instant, sleep, sleep_until};

use super::chain::ChainTokens;
use super::{Token, TokenStore};
use crate::problem::Problem;
use crate::rights::Denied;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Short, because requests wait for a poll while no node is current.
const POLL_TIMEOUT: Duration = Duration::from_millis(500);
/// For each step of catching up or reading the settings.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node must have been current. Just after a partition, it may not know yet that it lags.
const SETTLE: Duration = Duration::from_secs(1);
/// The pause between two attempts to catch up, which bounds the work that unknown secrets cause at the leader.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(10);

/// The connections to the gateway's nodes, and what they have shown.
#[derive(Debug)]
pub struct Follower {
    store: Arc<TokenStore>,
    client: NodeClient,
    nodes: Vec<NodeClient>,
    progress: Mutex<Progress>,
    /// Held while the settings are read.
    reading: Arc<tokio::sync::Mutex<()>>,
    /// When the last attempt to catch up began, and its result. Held during the next.
    caught_up: tokio::sync::Mutex<Option<(Instant, Result<(), ApiError>)>>,
}

#[derive(Debug, Default)]
struct Progress {
    /// Of the settings in the store. `None` while they come from the copy on disk.
    version: Option<u64>,
    /// The first and the last of the latest run of polls that found a node current.
    current: Option<(Instant, Instant)>,
}

impl Follower {
    /// Creates it without connecting. `client` is the gateway's client of these sockets.
    pub fn new(store: Arc<TokenStore>, client: &NodeClient, sockets: &[PathBuf]) -> Self {
        Self {
            store,
            client: client.within(READ_TIMEOUT),
            nodes: sockets.iter().map(|socket| client.sibling(socket, POLL_TIMEOUT)).collect(),
            progress: Mutex::default(),
            reading: Arc::default(),
            caught_up: tokio::sync::Mutex::default(),
        }
    }

    /// Polls every node. Never returns.
    pub async fn follow(&self) {
        let each = self.nodes.iter().map(async |node| {
            let mut last_version = None;
            loop {
                match self.poll(node).await {
                    Ok(Some(version)) if last_version != Some(version) => {
                        last_version = Some(version);
                        self.reread_if_above(version);
                    }
                    Ok(_) => {}
                    Err(error) => tracing::debug!("cannot read the cluster's tokens: {error}"),
                }
                sleep(POLL_INTERVAL).await;
            }
        });
        join_all(each).await;
    }

    /// A version is a height, so `bankctl import` of a shorter chain lowers it. Later changes would then go unnoticed.
    fn reread_if_above(&self, version: u64) {
        let mut progress = self.progress();
        if progress.version > Some(version) {
            progress.version = version.checked_sub(1);
        }
    }

    /// Whether the tokens are at most a poll behind the cluster.
    pub fn is_current(&self) -> bool {
        let run = self.progress().current;
        run.is_some_and(|(first, last)| first + SETTLE <= last && last.elapsed() < POLL_TIMEOUT)
    }

    /// Looks up a secret that the store does not know, once every acknowledged change has arrived.
    ///
    /// # Errors
    /// There is no quorum, or no node responds.
    pub async fn find(&self, secret: &str) -> Result<Option<Arc<Token>>, ApiError> {
        let asked = Instant::now();
        let mut last = self.caught_up.lock().await;
        let result = match &*last {
            Some((begun, result)) if *begun >= asked => result.clone(),
            _ => {
                sleep_until(last.as_ref().map_or(asked, |(begun, _)| *begun + CATCH_UP_PAUSE)).await;
                let begun = Instant::now();
                let result = self.catch_up().await;
                *last = Some((begun, result.clone()));
                result
            }
        };
        drop(last);
        match self.store.find(secret) {
            None if self.store.may_be_new(secret) => result.map(|()| None),
            found => Ok(found),
        }
    }

    /// Runs the handler of a request that presents `secret` while no node is current. A read may wait for its node to
    /// catch up, and so be served from the very state that revokes its token.
    ///
    /// # Errors
    /// The token was revoked before the response was ready, or cannot be trusted for a write.
    pub async fn guard<T>(&self, secret: &str, is_read: bool, handler: impl Future<Output = T>) -> Result<T, Problem> {
        let polled = self.poll_all().await;
        let Some(token) = self.store.find(secret) else { return Ok(handler.await) };
        if !is_read {
            // The copy on disk may be another cluster's, whose tokens this one has never revoked.
            if self.progress().version.is_none() && self.store.is_from_chain(&token) {
                polled?;
            }
            return Ok(handler.await);
        }
        let response = handler.await;
        // A node that does not respond has served no newer state either.
        _ = self.poll_all().await;
        if self.store.find(secret).is_some() { Ok(response) } else { Err(Denied::Revoked.into()) }
    }

    async fn catch_up(&self) -> Result<(), ApiError> {
        self.poll(&self.client.catch_up().await?).await.map(drop)
    }

    /// Fails only if every node does.
    async fn poll_all(&self) -> Result<(), ApiError> {
        let results = join_all(self.nodes.iter().map(|node| self.poll(node))).await;
        results.into_iter().reduce(Result::or).unwrap_or(Ok(None)).map(drop)
    }

    /// Returns the version of the node's settings, if it is current.
    async fn poll(&self, node: &NodeClient) -> Result<Option<u64>, ApiError> {
        let node = &node.local();
        let reply = node.settings_version().await?;
        let version = reply.version;
        let is_current = reply.is_current || reply.level < LEVEL_SETTINGS;
        if !is_current {
            // A forked node may have the highest version, and yet lack the ledger's revocations.
            node.check_serving().await?;
        }
        self.read_if_behind(node, version).await?;
        if is_current {
            let now = Instant::now();
            let mut progress = self.progress();
            let run = progress.current.filter(|(_, last)| now < *last + POLL_TIMEOUT);
            progress.current = Some((run.map_or(now, |(first, _)| first), now));
        }
        Ok(is_current.then_some(version))
    }

    async fn read_if_behind(&self, node: &NodeClient, version: u64) -> Result<(), ApiError> {
        let is_behind = || self.progress().version < Some(version);
        if !is_behind() {
            return Ok(());
        }
        let reading = Arc::clone(&self.reading).lock_owned().await;
        if !is_behind() {
            return Ok(());
        }
        let settings = node.within(READ_TIMEOUT).local().settings().await?;
        // After a failover, they may come from a node that lags.
        if self.progress().version >= Some(settings.version) {
            return Ok(());
        }
        let store = Arc::clone(&self.store);
        let cluster = node.cluster().map(Hash);
        let version = settings.version;
        // The lock goes with the work, which continues if this request is cancelled.
        let work = move || {
            store.set_chain(cluster, ChainTokens::of(&settings.rows));
            reading
        };
        let failed = |error: tokio::task::JoinError| ApiError::new(FailKind::Internal, "internal", error.to_string());
        let _reading = tokio::task::spawn_blocking(work).await.map_err(failed)?;
        self.progress().version = Some(version);
        Ok(())
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
