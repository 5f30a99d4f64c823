//! Visits all accounts of one state, without holding them in memory.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{ApiError, NodeReply, NodeRequest, When};
use raftbank_ledger::{Account, AccountState, Asset, Balance};

use crate::NodeClient;
use crate::read::accounts::account_rows;
use crate::transport::unexpected;

/// The state that [`NodeClient::scan_accounts`] reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanAt {
    /// One that includes every write acknowledged before the call.
    Latest,
    /// The node's own, which may be stale.
    Local,
    /// A past one.
    Past(When),
}

/// A row of a trial balance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScannedAccount {
    /// The account's name.
    pub account: Account,
    /// Its state.
    pub state: AccountState,
    /// A `world` account that exists only implicitly, because no payment has used it.
    pub is_implicit: bool,
    /// Whether it is frozen, read just before the balances. Always false at a past point.
    pub is_frozen: bool,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Calls `each` with the rows of a trial balance in name order. Returns their height, and the sum of each asset.
    ///
    /// `each` must not wait for a slow reader: the rows hold up the connection, and the node drops one that stalls. For
    /// `progress` see [`NodeClient::accounts_at`].
    pub async fn scan_accounts(
        &self,
        at: ScanAt,
        mut progress: impl FnMut(u64, u64),
        mut each: impl FnMut(ScannedAccount),
    ) -> Result<(u64, BTreeMap<Asset, Balance>), ApiError> {
        let (at, height_min) = match at {
            ScanAt::Latest => (None, self.caught_up_height().await?),
            ScanAt::Local => (None, 0),
            ScanAt::Past(at) => (Some(at), 0),
        };
        let frozen = if at.is_none() { self.all_frozen(height_min).await? } else { BTreeSet::new() };
        let row = |account: Account, state, is_implicit| {
            let is_frozen = frozen.contains(&account);
            ScannedAccount { account, state, is_implicit, is_frozen }
        };
        let mut sums: BTreeMap<_, _> = self.assets(&[]).await?.0.iter().map(|asset| (asset, 0)).collect();
        if sums.is_empty() {
            sums.insert(Asset::NONE, 0);
        }
        let mut worlds: BTreeMap<_, _> = sums.keys().map(|asset| (Account::world(*asset), *asset)).collect();
        let implicit = |(account, asset)| row(account, AccountState::new(asset, 0), true);
        let mut stream = self.stream(NodeRequest::AllAccounts { at, height_min }).await?;
        let mut height = 0;
        let mut received = 0;
        loop {
            match stream.next().await? {
                NodeReply::Progress { done, total } => progress(done, total),
                NodeReply::Accounts(part) => {
                    height = part.height;
                    received += part.accounts.len() as u64;
                    for (account, state) in account_rows(part.accounts)? {
                        while let Some(world) = worlds.first_entry().filter(|world| *world.key() <= account) {
                            let world = world.remove_entry();
                            if world.0 != account {
                                each(implicit(world));
                            }
                        }
                        *sums.entry(state.asset).or_default() += state.balance;
                        each(row(account, state, false));
                    }
                }
                NodeReply::End { count } if count == received => break,
                other => return Err(unexpected(&other)),
            }
        }
        for world in worlds {
            each(implicit(world));
        }
        Ok((height, sums))
    }
}
