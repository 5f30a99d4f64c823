//! Visits all accounts of one state, without holding them in memory.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::{AccountQuery, ApiError, Listing, NodeReply, When};
use raftbank_ledger::{Account, AccountState, Asset, Assets, Balance};

use crate::read::accounts::account_rows;
use crate::transport::unexpected;
use crate::{NodeClient, ReportPrefix};

/// A row of a trial balance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScannedAccount {
    /// The account's name.
    pub account: Account,
    /// Its state.
    pub state: AccountState,
    /// Whether it is a `world` account, the counterparty of deposits and withdrawals, that no payment has used yet.
    pub is_implicit: bool,
    /// Whether it is frozen, read just before the balances. Always false at a past point.
    pub is_frozen: bool,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Calls `each` with the accounts under a prefix in name order: now, or at a past point. Returns their height, and
    /// the sum of each asset over all accounts.
    ///
    /// `each` must not wait for a slow reader: the rows hold up the connection, and the node drops one that stalls.
    /// `progress` receives `(done, total)`, as for [`NodeClient::accounts_at`].
    pub async fn scan_accounts(
        &self,
        prefix: &ReportPrefix,
        at: Option<When>,
        mut progress: impl FnMut(u64, u64),
        mut each: impl FnMut(ScannedAccount),
    ) -> Result<(u64, BTreeMap<Asset, Balance>), ApiError> {
        let node = self.sharing_confirmation().await?;
        let frozen = if at.is_none() { node.all_frozen().await? } else { BTreeSet::new() };
        let mut rows = RowBuilder::new(&node.all_assets().await?, frozen);
        let mut stream = node.read_stream(Listing::Accounts { prefix: prefix.to_string(), at }).await?;
        let mut each = |row: ScannedAccount| {
            if prefix.matches(&row.account) {
                each(row);
            }
        };
        let mut height = 0;
        let mut received = 0;
        loop {
            match stream.next().await? {
                NodeReply::Progress { done, total } => progress(done, total),
                NodeReply::Accounts(part) => {
                    height = part.height;
                    received += part.accounts.len() as u64;
                    for (account, state) in account_rows(part.accounts)? {
                        rows.add(account, state, &mut each);
                    }
                }
                NodeReply::End { count } if count == received => break,
                other => return Err(unexpected(&other)),
            }
        }
        let mut sums = rows.finish(&mut each);
        if !prefix.start().as_str().is_empty() {
            // Every payment adds up to zero, so the current sums are those of any point.
            sums = node.account_page(AccountQuery::default()).await?.sums;
        }
        Ok((height, sums))
    }
}

/// Turns the node's accounts into rows, and sums them up. The node omits a `world` account that no payment has used, so
/// this inserts its row at the right place.
struct RowBuilder {
    frozen: BTreeSet<Account>,
    sums: BTreeMap<Asset, Balance>,
    /// The `world` accounts that have no row yet.
    worlds: BTreeMap<Account, Asset>,
}

impl RowBuilder {
    fn new(assets: &Assets, frozen: BTreeSet<Account>) -> Self {
        let mut sums: BTreeMap<_, _> = assets.iter().map(|asset| (asset, 0)).collect();
        if sums.is_empty() {
            sums.insert(Asset::NONE, 0);
        }
        let worlds = sums.keys().map(|asset| (Account::world(*asset), *asset)).collect();
        Self { frozen, sums, worlds }
    }

    /// Emits the row of an account, after those of the unused `world` accounts that sort before it.
    fn add(&mut self, account: Account, state: AccountState, emit: &mut impl FnMut(ScannedAccount)) {
        while let Some(first) = self.worlds.first_entry()
            && *first.key() <= account
        {
            let (world, asset) = first.remove_entry();
            if world != account {
                emit(self.implicit_row(world, asset));
            }
        }
        *self.sums.entry(state.asset).or_default() += state.balance;
        let is_frozen = self.frozen.contains(&account);
        emit(ScannedAccount { account, state, is_implicit: false, is_frozen });
    }

    /// Emits the rows of the remaining `world` accounts, and returns the sum of each asset.
    fn finish(mut self, emit: &mut impl FnMut(ScannedAccount)) -> BTreeMap<Asset, Balance> {
        while let Some((world, asset)) = self.worlds.pop_first() {
            emit(self.implicit_row(world, asset));
        }
        self.sums
    }

    fn implicit_row(&self, world: Account, asset: Asset) -> ScannedAccount {
        let is_frozen = self.frozen.contains(&world);
        ScannedAccount { account: world, state: AccountState::new(asset, 0), is_implicit: true, is_frozen }
    }
}
