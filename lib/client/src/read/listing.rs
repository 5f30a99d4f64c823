//! Lists of accounts of any length. The connected node serves them once it has caught up with the quorum.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{AccountPageReply, AccountQuery, ApiError, NodeReply, NodeRequest, When};
use raftbank_ledger::{Account, AccountState, Asset, Balance, Totals};

use crate::read::accounts::{account_rows, accounts};
use crate::transport::{answer, damaged, unexpected};
use crate::{Accounts, NodeClient, account_state};

/// One page of the accounts.
#[derive(Clone, Debug)]
pub struct AccountPage {
    /// Height of the last block in the balances.
    pub height: u64,
    /// In name order. Includes `world` accounts that were never used.
    pub rows: Vec<(Account, AccountState)>,
    /// The number of further accounts that match the query.
    pub more: u64,
    /// The sum of each asset over all accounts, matching or not.
    pub sums: BTreeMap<Asset, Balance>,
    /// The accounts of `rows` that are frozen, read just after the balances.
    pub frozen: BTreeSet<Account>,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// All accounts at one height. Unless `local`, that height includes every write acknowledged before the call.
    pub async fn accounts(&self, local: bool) -> Result<Accounts, ApiError> {
        let height_min = if local { 0 } else { self.caught_up_height().await? };
        self.all_accounts(None, height_min, |_, _| {}).await
    }

    /// All accounts at a past point, or only this one. It may take a while: `progress` receives the work done and its
    /// total.
    pub async fn accounts_at(
        &self,
        account: Option<&Account>,
        at: When,
        progress: impl FnMut(u64, u64),
    ) -> Result<Accounts, ApiError> {
        let Some(account) = account else { return self.all_accounts(Some(at), 0, progress).await };
        let request = NodeRequest::AccountsAt { account: Some(account.to_string()), at };
        accounts(self.last(request, progress).await?)
    }

    /// One page of the accounts. It includes every write acknowledged before the call.
    pub async fn account_page(&self, query: AccountQuery) -> Result<AccountPage, ApiError> {
        let height_min = self.caught_up_height().await?;
        let reply = self.ask(NodeRequest::AccountPage { query, height_min }).await?;
        let AccountPageReply { height, accounts, more, sums } = answer!(reply, NodeReply::AccountPage(page) => page)?;
        let sums = sums.iter().map(|sum| account_state(sum).map(|state| (state.asset, state.balance)));
        let rows = account_rows(accounts)?;
        let sums = sums.collect::<Result<_, _>>()?;
        let names: Vec<&Account> = rows.iter().map(|(account, _)| account).collect();
        let frozen = self.frozen_among(&names, height).await?;
        Ok(AccountPage { height, rows, more, sums, frozen })
    }

    /// The sums over the accounts of all pages, at this node once it has applied block `height_min`.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn account_totals(&self, query: AccountQuery, height_min: u64) -> Result<Totals, ApiError> {
        let request = NodeRequest::AccountTotals { query, height_min };
        let reply = self.last(request, |_, _| {}).await?;
        Totals::decode(&answer!(reply, NodeReply::Totals { totals, .. } => totals)?).map_err(damaged)
    }

    async fn all_accounts(
        &self,
        at: Option<When>,
        height_min: u64,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Accounts, ApiError> {
        let mut stream = self.stream(NodeRequest::AllAccounts { at, height_min }).await?;
        let mut all = Accounts { height: 0, rows: Vec::new() };
        loop {
            match stream.next().await? {
                NodeReply::Progress { done, total } => progress(done, total),
                NodeReply::Accounts(part) => {
                    all.height = part.height;
                    all.rows.extend(account_rows(part.accounts)?);
                }
                NodeReply::End { count } if count == all.rows.len() as u64 => return Ok(all),
                other => return Err(unexpected(&other)),
            }
        }
    }
}
