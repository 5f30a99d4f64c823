//! Lists of accounts of any length.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{AccountPageReply, AccountQuery, ApiError, Consistency, Listing, NodeReply, When};
use raftbank_ledger::{Account, AccountState, Asset, Balance, Totals};

use crate::read::accounts::account_rows;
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
        self.local_if(local).list_accounts(Listing::Accounts { prefix: String::new(), at: None }, |_, _| {}).await
    }

    /// All accounts at a past point, or only this one. It may take a while: `progress` receives the work done and its
    /// total.
    pub async fn accounts_at(
        &self,
        account: Option<&Account>,
        at: When,
        progress: impl FnMut(u64, u64),
    ) -> Result<Accounts, ApiError> {
        let listing = match account {
            Some(account) => Listing::Account(account.to_string(), at),
            None => Listing::Accounts { prefix: String::new(), at: Some(at) },
        };
        self.list_accounts(listing, progress).await
    }

    /// One page of the accounts.
    pub async fn account_page(&self, query: AccountQuery) -> Result<AccountPage, ApiError> {
        let page = account_page(self.read(Listing::Page(query)).await?)?;
        let names: Vec<&Account> = page.rows.iter().map(|(account, _)| account).collect();
        let frozen = self.reading(Consistency::AtLeast(page.height)).frozen_among(&names).await?;
        Ok(AccountPage { frozen, ..page })
    }

    /// One page of the balances at a past point. It does not say which accounts are frozen.
    pub async fn account_page_at(&self, query: AccountQuery, at: When) -> Result<AccountPage, ApiError> {
        account_page(self.read_slowly(Listing::PageAt(Box::new(query), at), |_, _| {}).await?)
    }

    /// The sums over the accounts of all pages.
    pub async fn account_totals(&self, query: AccountQuery) -> Result<Totals, ApiError> {
        let reply = self.read(Listing::Page(AccountQuery { limit: 0, with_totals: true, ..query })).await?;
        let totals = answer!(reply, NodeReply::AccountPage(AccountPageReply { totals: Some(totals), .. }) => totals)?;
        Totals::decode(&totals).map_err(damaged)
    }

    async fn list_accounts(&self, listing: Listing, mut progress: impl FnMut(u64, u64)) -> Result<Accounts, ApiError> {
        let mut stream = self.read_stream(listing).await?;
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

fn account_page(reply: NodeReply) -> Result<AccountPage, ApiError> {
    let AccountPageReply { height, accounts, more, sums, .. } = answer!(reply, NodeReply::AccountPage(page) => page)?;
    let sums = sums.iter().map(|sum| account_state(sum).map(|state| (state.asset, state.balance)));
    let sums = sums.collect::<Result<_, _>>()?;
    Ok(AccountPage { height, rows: account_rows(accounts)?, more, sums, frozen: BTreeSet::new() })
}
