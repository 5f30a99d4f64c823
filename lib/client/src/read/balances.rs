//! Past balances and the trial balance.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, FailKind, When};
use raftbank_ledger::{Account, AccountState, Asset, Balance};

use crate::when::BY_COMMIT;
use crate::{NodeClient, Span};

/// All accounts, and the sum of their balances for each asset, which is always 0.
#[derive(Clone, Debug)]
pub struct TrialBalance {
    /// The height at which it was read.
    pub height: u64,
    /// Sorted by name, followed by the `world` accounts that were never used.
    pub rows: Vec<(Account, AccountState)>,
    /// By asset.
    pub sums: BTreeMap<Asset, Balance>,
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// An account's past state, and the height that it was read at. For `progress` see [`NodeClient::accounts_at`].
    ///
    /// # Errors
    /// `unknown_account` if it did not exist then. As [`Client::ask`](crate::Client::ask).
    pub async fn balance_then(
        &self,
        account: &Account,
        at: When,
        progress: impl FnMut(u64, u64),
    ) -> Result<(AccountState, u64), ApiError> {
        let at = self.calendar_of(Span { from: None, to: Some(at) }).await?.until_now(at);
        let mut found = self.accounts_at(Some(account), at, progress).await?;
        let state = match found.rows.pop() {
            Some((_, state)) => state,
            // `world` always exists, but has no row before its first use.
            None if account.is_world() => AccountState::new(self.asset_of(account, None).await?, 0),
            None => {
                let rule = if matches!(at, When::Day(_)) { String::new() } else { format!("; {BY_COMMIT}") };
                let message = format!("account {account} did not exist at that point{rule}");
                return Err(ApiError::new(FailKind::Refused, "unknown_account", message));
            }
        };
        Ok((state, found.height))
    }
}
