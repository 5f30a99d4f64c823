//! What all requests share: the ways to the bank, the tokens, and what is counted.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use raftbank_client::api::FailKind;
use raftbank_client::{ApiError, NodeClient, RelayClient, TrialBalance};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::assets::KnownAssets;
use crate::config::Config;
use crate::events::Feed;
use crate::limits::Limits;
use crate::metrics::Metrics;
use crate::tokens::Tokens;

/// How long the bank may take for an answer. It may say itself that it takes longer.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The gateway, as its requests see it.
#[derive(Debug)]
pub struct App {
    /// As it was at the start; what SIGHUP changes is not in it.
    pub config: Config,
    /// The way to the leader, or else to any node that answers.
    pub bank: NodeClient,
    /// Each node on its own, with its socket.
    pub nodes: Vec<(PathBuf, NodeClient)>,
    /// Each relay on its own.
    pub relays: Vec<RelayClient>,
    /// Who may ask.
    pub tokens: watch::Sender<Arc<Tokens>>,
    /// When their file was changed last, as far as is known.
    tokens_changed: Mutex<SystemTime>,
    /// True once the gateway ends: then streams end, too.
    pub stopping: watch::Sender<bool>,
    /// What is bounded for each token and each address.
    pub limits: Limits,
    /// What Prometheus reads.
    pub metrics: Metrics,
    /// What happens in the bank.
    pub events: Arc<Feed>,
    /// What accounts count.
    pub assets: KnownAssets,
    /// All accounts, as they were listed last.
    listed: tokio::sync::Mutex<Option<Arc<TrialBalance>>>,
}

impl App {
    /// Nobody is asked yet.
    pub fn new(config: Config, tokens: Tokens) -> Arc<Self> {
        let sockets = config.bank.nodes.clone();
        let bank = NodeClient::of_any(sockets.clone(), TIMEOUT).paced().patient();
        let node = |socket: PathBuf| (socket.clone(), NodeClient::new(socket, TIMEOUT));
        Arc::new(Self {
            nodes: sockets.into_iter().map(node).collect(),
            relays: config.bank.relays.iter().map(|socket| RelayClient::new(socket, TIMEOUT)).collect(),
            tokens: watch::Sender::new(Arc::new(tokens)),
            tokens_changed: Mutex::new(SystemTime::UNIX_EPOCH),
            stopping: watch::Sender::new(false),
            limits: Limits::new(config.http.token_requests_per_second),
            metrics: Metrics::new(),
            events: Feed::new(&config.bank.nodes),
            assets: KnownAssets::new(bank.clone()),
            listed: tokio::sync::Mutex::default(),
            bank,
            config,
        })
    }

    /// Takes over the tokens if their file has changed.
    pub fn look_at_tokens(&self) {
        let path = &self.config.http.tokens;
        let changed = std::fs::metadata(path).and_then(|file| file.modified()).unwrap_or(SystemTime::UNIX_EPOCH);
        let mut known = self.tokens_changed.lock().unwrap_or_else(PoisonError::into_inner);
        if *known == changed {
            return;
        }
        *known = changed;
        match Tokens::load(path) {
            Ok(tokens) => _ = self.tokens.send_replace(Arc::new(tokens)),
            Err(error) => tracing::error!("the tokens stay as they were: {error}"),
        }
    }

    /// All accounts in order of their names, with all that was confirmed by now. A node does nothing else while it lists them:
    /// so it is asked for one list at a time, and all who wait share that.
    ///
    /// # Errors
    /// Nobody answers.
    pub async fn accounts(&self) -> Result<Arc<TrialBalance>, ApiError> {
        let height = self.bank.newest_height().await?;
        let Ok(mut listed) = timeout(self.bank.timeout(), self.listed.lock()).await else {
            return Err(ApiError::new(FailKind::NotExecuted, "timeout", "the accounts were not listed in time"));
        };
        if let Some(all) = listed.as_ref().filter(|all| all.height >= height) {
            return Ok(Arc::clone(all));
        }
        let mut all = self.bank.trial_balance(self.bank.accounts(false).await?).await?;
        all.rows.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(Arc::clone(listed.insert(Arc::new(all))))
    }
}
