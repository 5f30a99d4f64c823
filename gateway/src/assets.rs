//! Caches the asset of each account, whose decimals are needed to parse an amount. An account's asset never changes, so
//! most payments need no read.

use std::sync::{PoisonError, RwLock};

use raftbank_client::api::FactsQuery;
use raftbank_client::ledger::Account;
use raftbank_client::{ApiError, Facts, Freshness, NodeClient, STALE_FACTS};

use crate::problem::Problem;

/// The cache is cleared when it reaches this many accounts. They just fit a table of 2^19 slots, about 20 MiB.
const ACCOUNTS_MAX: usize = 450_000;

/// The cache of assets.
#[derive(Debug)]
pub struct KnownAssets {
    client: NodeClient,
    /// Only what stays true: assets, and the lowest possible feature level.
    cached: RwLock<Facts>,
}

impl KnownAssets {
    /// Creates an empty cache.
    pub fn new(client: NodeClient) -> Self {
        Self { client, cached: RwLock::default() }
    }

    /// Runs `decide` on the cheapest facts that it does not find stale: the cache, one read, or one more once the node
    /// has caught up.
    ///
    /// # Errors
    /// That of `decide`, or no node responds.
    pub async fn with_facts<T>(
        &self,
        query: impl Fn(Freshness) -> FactsQuery,
        mut decide: impl FnMut(&Facts) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let mut result = decide(&self.cached.read().unwrap_or_else(PoisonError::into_inner));
        for freshness in [Freshness::Local, Freshness::Current] {
            if result.as_ref().is_err_and(|problem| problem.code == STALE_FACTS) {
                // Boxed, so that it does not enlarge the future of every payment.
                result = decide(&Box::pin(self.read(query(freshness), freshness)).await?);
            }
        }
        result
    }

    async fn read(&self, mut query: FactsQuery, freshness: Freshness) -> Result<Facts, ApiError> {
        let mut known = Vec::new();
        let level = {
            let cached = self.cached.read().unwrap_or_else(PoisonError::into_inner);
            query.accounts.retain(|name| {
                let Ok(account) = Account::parse(name) else { return false };
                cached.accounts.get(&account).map(|asset| known.push((account, *asset))).is_none()
            });
            cached.level
        };
        let mut facts = self.client.facts(query, freshness).await?;
        if !facts.accounts.is_empty() || facts.level > level {
            let mut cached = self.cached.write().unwrap_or_else(PoisonError::into_inner);
            if cached.accounts.len() + facts.accounts.len() > ACCOUNTS_MAX {
                cached.accounts.clear();
            }
            cached.accounts.extend(facts.accounts.iter().map(|(name, asset)| (name.clone(), *asset)));
            cached.level = cached.level.max(facts.level);
            cached.assets = facts.assets.clone();
        }
        facts.accounts.extend(known);
        Ok(facts)
    }
}
