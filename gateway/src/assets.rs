//! What accounts count. An amount can only be read with its asset's decimals. An account's asset never changes, so the bank is
//! asked for it once.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock};

use axum::http::StatusCode;
use raftbank_client::ledger::{Account, Asset, Assets, Money};
use raftbank_client::{ApiError, NodeClient, account, money};

use crate::problem::Problem;

/// Accounts that are remembered. Then they are all forgotten, and asked for again.
const ACCOUNTS_MAX: usize = 100_000;

/// What the bank has said so far.
#[derive(Debug)]
pub struct KnownAssets {
    bank: NodeClient,
    /// The bank has no assets, and never will.
    whole_units: AtomicBool,
    accounts: RwLock<HashMap<Account, Asset>>,
}

/// The assets of one request's payments: of each payment that of one account at least, unless it has none that exists.
/// `None`: the bank counts whole units.
#[derive(Debug)]
pub struct AssetsOf(Option<HashMap<Account, Asset>>);

impl KnownAssets {
    /// Nothing is known yet.
    pub fn new(bank: NodeClient) -> Self {
        Self { bank, whole_units: AtomicBool::new(false), accounts: RwLock::default() }
    }

    /// What payments between these pairs of accounts count. The bank is asked for all of them at once.
    ///
    /// # Errors
    /// Nobody answers.
    pub async fn of<'a>(&self, pairs: impl IntoIterator<Item = [&'a str; 2]>) -> Result<AssetsOf, ApiError> {
        if self.whole_units.load(Ordering::Relaxed) {
            return Ok(AssetsOf(None));
        }
        let (mut found, mut unknown) = self.remembered(pairs);
        for is_second_try in [false, true] {
            if unknown.is_empty() {
                break;
            }
            // Only a node that is not behind can say that there is no such account.
            if is_second_try {
                self.bank.catch_up().await?;
            }
            let accounts = Vec::from_iter(unknown.as_flattened());
            let (assets, each) = self.bank.assets(&accounts).await?;
            if assets == Assets::default() {
                self.whole_units.store(true, Ordering::Relaxed);
                return Ok(AssetsOf(None));
            }
            found.extend(accounts.into_iter().zip(each).filter_map(|(name, asset)| Some((name.clone(), asset?))));
            self.remember(&found);
            unknown.retain(|pair| !pair.iter().any(|name| found.contains_key(name)));
        }
        Ok(AssetsOf(Some(found)))
    }

    /// The payers that are known, and the pairs whose payer is not. Names that are none are left out.
    fn remembered<'a>(
        &self,
        pairs: impl IntoIterator<Item = [&'a str; 2]>,
    ) -> (HashMap<Account, Asset>, Vec<[Account; 2]>) {
        let known = self.accounts.read().unwrap_or_else(PoisonError::into_inner);
        let (mut found, mut unknown) = (HashMap::new(), Vec::new());
        for pair in pairs {
            let [Ok(from), Ok(to)] = pair.map(Account::parse) else { continue };
            // An amount is in the asset of who pays, whatever else is remembered: a repeat must be the same request.
            match known.get(&from) {
                Some(asset) => _ = found.insert(from, *asset),
                None => unknown.push([from, to]),
            }
        }
        (found, unknown)
    }

    fn remember(&self, found: &HashMap<Account, Asset>) {
        let mut known = self.accounts.write().unwrap_or_else(PoisonError::into_inner);
        if known.len() + found.len() > ACCOUNTS_MAX {
            known.clear();
        }
        known.extend(found.clone());
    }
}

impl AssetsOf {
    /// Reads an amount that goes from one account to the other.
    ///
    /// # Errors
    /// Name or amount are none, or the bank has neither account.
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
