//! What all requests share: the ways to the bank, the tokens, and what is counted.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftbank_client::api::{AccountQuery, FailKind};
use raftbank_client::{AccountPage, ApiError, NodeClient, RelayClient};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use crate::assets::KnownAssets;
use crate::config::Config;
use crate::events::Feed;
use crate::limits::Limits;
use crate::metrics::Metrics;
use crate::rights::Rights;
use crate::tokens::Tokens;
use crate::tokens_file::TokensFile;
use crate::witness::Witnesses;

/// How long the bank may take for an answer. It may say itself that it takes longer.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Pages of accounts that are asked for at a time.
const PAGES_MAX: usize = 8;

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
    /// Where they come from.
    pub tokens_file: TokensFile,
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
    /// Who cosigns checkpoints.
    pub witnesses: Witnesses,
    /// Pages of accounts in flight. Further ones wait here, where they cost a node nothing.
    pages: Semaphore,
}

impl App {
    /// Nobody is asked yet.
    pub fn new(config: Config, tokens: Tokens) -> Arc<Self> {
        let sockets = config.bank.nodes.clone();
        let bank = NodeClient::of_any(sockets.clone(), TIMEOUT).paced().patient();
        let node = |socket: PathBuf| (socket.clone(), NodeClient::of_any_cluster(socket, TIMEOUT));
        Arc::new(Self {
            nodes: sockets.into_iter().map(node).collect(),
            relays: config.bank.relays.iter().map(|socket| RelayClient::new(socket, TIMEOUT)).collect(),
            tokens: watch::Sender::new(Arc::new(tokens)),
            tokens_file: TokensFile::new(config.http.tokens.clone()),
            stopping: watch::Sender::new(false),
            limits: Limits::new(config.http.token_requests_per_second),
            metrics: Metrics::new(),
            events: Feed::new(&bank, &config.bank.nodes),
            assets: KnownAssets::new(bank.clone()),
            witnesses: Witnesses::default(),
            pages: Semaphore::new(PAGES_MAX),
            bank,
            config,
        })
    }

    /// Takes over the tokens if their file has changed.
    pub fn look_at_tokens(&self) {
        self.tokens_file.refresh(&self.tokens);
    }

    /// One page of the accounts that `rights` may see, with every write acknowledged before the call.
    ///
    /// # Errors
    /// Nobody answers, or too many pages are being read.
    pub async fn accounts(&self, query: AccountQuery, rights: &Rights) -> Result<AccountPage, ApiError> {
        let Ok(_turn) = timeout(self.bank.timeout(), self.pages.acquire()).await else {
            return Err(ApiError::new(
                FailKind::NotExecuted,
                "timeout",
                "timed out waiting to list the accounts; retry",
            ));
        };
        let patterns = visible_patterns(&query.patterns, rights);
        let mut page = self.bank.account_page(AccountQuery { patterns, ..query }).await?;
        // The node has filtered already, but access is this gateway's decision.
        page.rows.retain(|(name, _)| rights.sees(name));
        Ok(page)
    }
}

/// The patterns that match what both `wanted` and the token's scopes match. Each is a name, or a prefix and a star.
fn visible_patterns(wanted: &[String], rights: &Rights) -> Vec<String> {
    let scopes: Vec<String> =
        rights.accounts.iter().filter(|_| !rights.sees_all()).cloned().map(String::from).collect();
    if wanted.is_empty() || scopes.is_empty() {
        return [wanted, &scopes].concat();
    }
    let includes =
        |wide: &str, narrow: &str| wide.strip_suffix('*').map_or(wide == narrow, |prefix| narrow.starts_with(prefix));
    let within = |some: &[String], others: &[String]| -> Vec<String> {
        some.iter().filter(|one| others.iter().any(|other| includes(other, one))).cloned().collect()
    };
    // No pattern at all would mean every account. No account has the empty name.
    [within(wanted, &scopes), within(&scopes, wanted), vec![String::new()]].concat()
}
