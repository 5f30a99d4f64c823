//! The frozen accounts of a list. Freezes are values under reserved keys, so nodes of every release can list them.

use std::collections::BTreeSet;

use raftbank_api::ApiError;
use raftbank_ledger::{Account, FROZEN_PREFIX, frozen_key};

use crate::NodeClient;
use crate::boxed;

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// All frozen accounts. With `local`, from this node's possibly stale state.
    pub async fn frozen_accounts(&self, local: bool) -> Result<BTreeSet<Account>, ApiError> {
        self.all_frozen(if local { 0 } else { self.caught_up_height().await? }).await
    }

    /// All frozen accounts, at this height or later.
    pub(crate) async fn all_frozen(&self, height_min: u64) -> Result<BTreeSet<Account>, ApiError> {
        let mut frozen = BTreeSet::new();
        let mut next = self.read_frozen(None, height_min, &mut frozen).await?;
        while next.is_some() {
            next = self.read_frozen(next, height_min, &mut frozen).await?;
        }
        Ok(frozen)
    }

    /// Those of these accounts that are frozen, at this height or later. They must be in name order. Each read starts
    /// at the next of them, so the freezes of other accounts cost little.
    pub(crate) async fn frozen_among(
        &self,
        accounts: &[&Account],
        height_min: u64,
    ) -> Result<BTreeSet<Account>, ApiError> {
        let mut rest = accounts;
        let mut frozen = BTreeSet::new();
        while let Some(first) = rest.first() {
            let mut page = BTreeSet::new();
            let next = self.read_frozen(Some(just_before(frozen_key(first))), height_min, &mut page).await?;
            let count = next.map_or(rest.len(), |last| rest.partition_point(|account| frozen_key(account) <= last));
            let covered;
            (covered, rest) = rest.split_at(count.max(1));
            frozen.extend(covered.iter().filter_map(|account| page.take(*account)));
        }
        Ok(frozen)
    }

    /// Adds the frozen accounts of one page of keys, and returns the cursor of the next.
    #[boxed(Sync)]
    async fn read_frozen(
        &self,
        after: Option<Vec<u8>>,
        height_min: u64,
        frozen: &mut BTreeSet<Account>,
    ) -> Result<Option<Vec<u8>>, ApiError> {
        let page = self.keys(FROZEN_PREFIX, after, true).await?;
        ApiError::unless_reached(page.height, height_min)?;
        let account = |key: &[u8]| Account::parse(std::str::from_utf8(key.strip_prefix(FROZEN_PREFIX)?).ok()?).ok();
        // Unfreezing leaves an empty value.
        frozen.extend(page.keys.iter().filter(|(_, size)| *size > 0).filter_map(|(key, _)| account(key)));
        Ok(page.next)
    }
}

/// The cursor after which this key comes first. Names are ASCII.
fn just_before(mut key: Vec<u8>) -> Vec<u8> {
    let last = key.pop().expect("a key is not empty");
    key.extend([last - 1, u8::MAX]);
    key
}
