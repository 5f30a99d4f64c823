//! What all requests share: the ways to the bank, the tokens, and what is counted.

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::{Duration, SystemTime};

use raftbank_client::ledger::{Account, Asset, Assets};
use raftbank_client::{ApiError, NodeClient, RelayClient};
use tokio::sync::watch;

use crate::config::Config;
use crate::events::Feed;
use crate::limits::Limits;
use crate::metrics::Metrics;
use crate::tokens::Tokens;

/// How long the bank may take for an answer. It may say itself that it takes longer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Accounts whose assets are remembered. Then they are all forgotten, and asked for again.
const ACCOUNTS_KNOWN_MAX: usize = 100_000;

/// The gateway, as its requests see it.
#[derive(Debug)]
pub struct App {
    /// As it was at the start; what SIGHUP changes is not in it.
    pub config: Config,
    /// The way to the first node that answers.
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
    known: RwLock<Known>,
}

/// What accounts count, which never changes.
#[derive(Debug, Default)]
struct Known {
    /// The bank has no assets, and never will.
    whole_units: bool,
    accounts: HashMap<Account, Asset>,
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
            known: RwLock::default(),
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

    /// What the first of these accounts counts that is known.
    ///
    /// # Errors
    /// There is none of them, or nobody answers.
    pub async fn asset_of(&self, accounts: &[&Account]) -> Result<Asset, ApiError> {
        if let Some(asset) = self.known(accounts) {
            return Ok(asset);
        }
        self.learn(accounts).await?;
        match self.known(accounts) {
            Some(asset) => Ok(asset),
            // The node may be behind: a majority knows.
            None => Ok(self.bank.balance(accounts[0].as_str(), false).await?.state.asset),
        }
    }

    fn known(&self, accounts: &[&Account]) -> Option<Asset> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        let found = accounts.iter().find_map(|account| known.accounts.get(*account)).copied();
        found.or(known.whole_units.then_some(Asset::NONE))
    }

    /// Asks what those of these accounts count that are not known yet, all at once.
    ///
    /// # Errors
    /// Nobody answers.
    pub async fn learn(&self, accounts: &[&Account]) -> Result<(), ApiError> {
        let unknown: BTreeSet<&Account> = {
            let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
            let is_unknown = |account: &&&Account| !known.whole_units && !known.accounts.contains_key(**account);
            accounts.iter().filter(is_unknown).copied().collect()
        };
        if unknown.is_empty() {
            return Ok(());
        }
        let unknown: Vec<&Account> = unknown.into_iter().collect();
        let (assets, found) = self.bank.assets(&unknown).await?;
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        known.whole_units = assets == Assets::default();
        if known.accounts.len() + found.len() > ACCOUNTS_KNOWN_MAX {
            known.accounts.clear();
        }
        let there = unknown.into_iter().zip(found).filter_map(|(account, asset)| Some((account.clone(), asset?)));
        known.accounts.extend(there);
        Ok(())
    }
}
