//! Caches the asset of each account, whose decimals are needed to parse an amount. An account's asset never changes, so
//! it is fetched only once.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock};

use axum::http::StatusCode;
use raftbank_client::ledger::{Account, Asset, Assets, Money};
use raftbank_client::{ApiError, NodeClient, account, money};

use crate::problem::Problem;

/// The cache is cleared when it reaches this many accounts.
const ACCOUNTS_MAX: usize = 100_000;

/// The cache of assets.
#[derive(Debug)]
pub struct KnownAssets {
    client: NodeClient,
    /// Set if the ledger has no assets, which is permanent.
    whole_units: AtomicBool,
    accounts: RwLock<HashMap<Account, Asset>>,
}

/// The assets of one request's payments: for each payment, that of at least one of its accounts, unless neither exists.
/// `None` if the ledger has no assets.
#[derive(Debug)]
pub struct AssetsOf(Option<HashMap<Account, Asset>>);

impl KnownAssets {
    /// Creates an empty cache.
    pub fn new(client: NodeClient) -> Self {
        Self { client, whole_units: AtomicBool::new(false), accounts: RwLock::default() }
    }

    /// Returns the assets of payments between these pairs of accounts. All cache misses are fetched in one call.
    ///
    /// # Errors
    /// No node responds.
    pub async fn of<'a>(&self, pairs: impl IntoIterator<Item = [&'a str; 2]>) -> Result<AssetsOf, ApiError> {
        if self.whole_units.load(Ordering::Relaxed) {
            return Ok(AssetsOf(None));
        }
        match self.cached(pairs) {
            (found, unknown) if unknown.is_empty() => Ok(AssetsOf(Some(found))),
            // Boxed, so that the rare path does not enlarge the future of every payment.
            (found, unknown) => Box::pin(self.fetch(found, unknown)).await,
        }
    }

    async fn fetch(
        &self,
        mut found: HashMap<Account, Asset>,
        mut unknown: Vec<[Account; 2]>,
    ) -> Result<AssetsOf, ApiError> {
        for is_second_try in [false, true] {
            if unknown.is_empty() {
                break;
            }
            // Only an up-to-date node can tell that an account does not exist.
            if is_second_try {
                self.client.catch_up().await?;
            }
            let accounts = Vec::from_iter(unknown.as_flattened());
            let (assets, each) = self.client.assets(&accounts).await?;
            if assets == Assets::default() {
                self.whole_units.store(true, Ordering::Relaxed);
                return Ok(AssetsOf(None));
            }
            found.extend(accounts.into_iter().zip(each).filter_map(|(name, asset)| Some((name.clone(), asset?))));
            self.insert(&found);
            unknown.retain(|pair| !pair.iter().any(|name| found.contains_key(name)));
        }
        Ok(AssetsOf(Some(found)))
    }

    /// Returns the cached payers, and the pairs whose payer is not cached. Invalid names are skipped.
    fn cached<'a>(
        &self,
        pairs: impl IntoIterator<Item = [&'a str; 2]>,
    ) -> (HashMap<Account, Asset>, Vec<[Account; 2]>) {
        let known = self.accounts.read().unwrap_or_else(PoisonError::into_inner);
        let (mut found, mut unknown) = (HashMap::new(), Vec::new());
        for pair in pairs {
            let [Ok(from), Ok(to)] = pair.map(Account::parse) else { continue };
            // The payer's asset decides, whatever else is cached: a retry must yield the same request.
            match known.get(&from) {
                Some(asset) => _ = found.insert(from, *asset),
                None => unknown.push([from, to]),
            }
        }
        (found, unknown)
    }

    fn insert(&self, found: &HashMap<Account, Asset>) {
        let mut known = self.accounts.write().unwrap_or_else(PoisonError::into_inner);
        if known.len() + found.len() > ACCOUNTS_MAX {
            known.clear();
        }
        known.extend(found.clone());
    }
}

impl AssetsOf {
    /// Parses the accounts and the amount of a payment.
    ///
    /// # Errors
    /// A name or the amount is invalid, or neither account exists.
    pub fn money_between(&self, from: &str, to: &str, amount: &str) -> Result<(Account, Account, Money), Problem> {
        let (from, to) = (account(from)?, account(to)?);
        let Some(assets) = &self.0 else { return Ok((from, to, money::read(amount, Asset::NONE)?)) };
        let Some(asset) = assets.get(&from).or_else(|| assets.get(&to)) else {
            money::check(amount)?;
            let problem =
                Problem::new(StatusCode::NOT_FOUND, "unknown_account", format!("account {from} does not exist"));
            return Err(Problem { account: Some(from.to_string()), ..problem });
        };
        Ok((from, to, money::read(amount, *asset)?))
    }
}
