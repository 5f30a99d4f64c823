//! The state that all requests share: clients, tokens, limits and metrics.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raftbank_client::api::{AccountQuery, FailKind, StatusReply};
use raftbank_client::availability::{Verdict, stopped_nodes};
use raftbank_client::{AccountPage, ApiError, Calendar, Consistency, NodeClient, RelayClient};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use crate::assets::KnownAssets;
use crate::config::Config;
use crate::events::Feed;
use crate::freshness::ReadBarrier;
use crate::keys::KeyHistory;
use crate::limits::Limits;
use crate::metrics::Metrics;
use crate::rights::Rights;
use crate::tokens::{Follower, TokenStore};
use crate::witness::Witnesses;

/// The default timeout of a call to a node. A node can extend it by reporting progress.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Requests wait this long for a node to restart. After that, their clients are better served by another gateway.
const OUTAGE_MAX: Duration = Duration::from_secs(2);
const CALENDAR_TIMEOUT: Duration = Duration::from_millis(500);
/// The most pages of accounts that are requested concurrently.
const PAGES_MAX: usize = 8;

/// The gateway's shared state.
///
/// Its parts are behind a trait object for the sake of build time. The compiler proves that a route's state is `Send`
/// and `Sync` again for each extractor and handler, and would visit every type inside it each time.
pub struct App(Box<dyn Borrow<Parts> + Send + Sync>);

impl Deref for App {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        (*self.0).borrow()
    }
}

impl fmt::Debug for App {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Parts::fmt(self, f)
    }
}

/// The fields of [`App`].
#[derive(Debug)]
pub struct Parts {
    /// The configuration at startup, without later reloads.
    pub config: Config,
    /// The client of the leader, or else of any node that responds.
    pub client: NodeClient,
    /// A client for each node, with its socket.
    pub nodes: Vec<(PathBuf, NodeClient)>,
    /// A client for each relay.
    pub relays: Vec<RelayClient>,
    /// The valid tokens.
    pub tokens: Arc<TokenStore>,
    /// Keeps them in step with the chain.
    pub token_follower: Follower,
    /// Becomes true at shutdown, which ends all streams.
    pub stopping: watch::Sender<bool>,
    /// The limits per token and per address.
    pub limits: Limits,
    /// The gateway's own metrics.
    pub metrics: Metrics,
    /// The source of event streams.
    pub events: Arc<Feed>,
    /// The cached asset of each account.
    pub assets: KnownAssets,
    /// The voters' keys with every change.
    pub keys: KeyHistory,
    /// The witnesses that cosign checkpoints.
    pub witnesses: Witnesses,
    /// The ledger's calendar as it was last read.
    calendar: Mutex<Option<Calendar>>,
    /// Pages of accounts in flight. Further ones wait here, where they cost a node nothing.
    pages: Semaphore,
    /// The quorum checks that reads share.
    pub read_barrier: ReadBarrier,
}

impl App {
    /// Creates the state without connecting to any node.
    pub fn new(config: Config, tokens: TokenStore) -> Arc<Self> {
        let tokens = Arc::new(tokens);
        let sockets = config.bank.nodes.clone();
        let client = NodeClient::of_any(sockets.clone(), TIMEOUT).paced().patient_for(OUTAGE_MAX);
        let node = |socket: PathBuf| (socket.clone(), NodeClient::of_any_cluster(socket, TIMEOUT));
        let parts = Parts {
            nodes: sockets.into_iter().map(node).collect(),
            relays: config.bank.relays.iter().map(|socket| RelayClient::new(socket, TIMEOUT)).collect(),
            token_follower: Follower::new(Arc::clone(&tokens), &client, &config.bank.nodes),
            tokens,
            stopping: watch::Sender::new(false),
            limits: Limits::new(config.http.token_requests_per_second),
            metrics: Metrics::new(),
            events: Feed::new(&client, &config.bank.nodes),
            assets: KnownAssets::new(client.clone()),
            keys: KeyHistory::default(),
            witnesses: Witnesses::default(),
            calendar: Mutex::default(),
            pages: Semaphore::new(PAGES_MAX),
            read_barrier: ReadBarrier::default(),
            client,
            config,
        };
        Arc::new(Self(Box::new(parts)))
    }

    /// Lets the node catch up with the quorum, if it can. Returns the consistency for the reads that follow.
    pub async fn try_catch_up(&self) -> Consistency {
        self.read_barrier.pass(self.read_barrier.join(), &self.client).await
    }

    /// The verdict of the nodes that have responded, each with its index in `nodes`, and the names of the stopped ones.
    pub async fn verdict(&self, responses: &[(usize, StatusReply)]) -> (Verdict, Vec<String>) {
        let silent = (0..self.nodes.len()).filter(|at| responses.iter().all(|(other, _)| other != at));
        let stopped = stopped_nodes(silent.map(|at| self.nodes[at].0.clone()).collect()).await;
        let mut nodes: Vec<_> = responses.iter().map(|(_, node)| node.clone()).collect();
        nodes.retain(|node| self.client.cluster().is_none_or(|cluster| cluster == node.cluster_id));
        (Verdict::of(&nodes, &stopped), stopped)
    }

    /// The ledger's calendar for a page of the web UI. The status page must open in an outage, so without a prompt
    /// response it is the last one that was read.
    pub async fn calendar(&self) -> Calendar {
        let read = timeout(CALENDAR_TIMEOUT, self.client.local().calendar()).await;
        let mut last = self.calendar.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(Ok(calendar)) = read {
            *last = Some(calendar);
        }
        last.clone().unwrap_or_default()
    }

    /// One page of the accounts that `rights` may see, with every write acknowledged before the call.
    ///
    /// # Errors
    /// No node responds, or too many pages are being read.
    pub async fn accounts(&self, query: AccountQuery, rights: &Rights) -> Result<AccountPage, ApiError> {
        let Ok(_permit) = timeout(self.client.timeout(), self.pages.acquire()).await else {
            return Err(ApiError::new(
                FailKind::NotExecuted,
                "timeout",
                "timed out waiting to list the accounts; retry",
            ));
        };
        let patterns = rights.patterns_within(&query.patterns);
        let mut page = self.client.account_page(AccountQuery { patterns, ..query }).await?;
        // The node has filtered already, but access is this gateway's decision.
        page.rows.retain(|(name, _)| rights.sees(name));
        page.frozen.retain(|name| rights.sees(name));
        Ok(page)
    }
}
