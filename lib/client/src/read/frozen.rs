//! The frozen accounts of a list. Freezes are values under reserved keys.

use std::collections::BTreeSet;

use raftbank_api::ApiError;
use raftbank_ledger::{Account, FROZEN_PREFIX, frozen_key};

use crate::{NodeClient, boxed};

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// All frozen accounts.
    pub(crate) async fn all_frozen(&self) -> Result<BTreeSet<Account>, ApiError> {
        let mut frozen = BTreeSet::new();
        let mut next = self.read_frozen(None, &mut frozen).await?;
        while next.is_some() {
            next = self.read_frozen(next, &mut frozen).await?;
        }
        Ok(frozen)
    }

    /// Those of these accounts that are frozen. They must be in name order. Each read starts
    /// at the next of them, so the freezes of other accounts cost little.
    pub(crate) async fn frozen_among(&self, accounts: &[&Account]) -> Result<BTreeSet<Account>, ApiError> {
        let mut rest = accounts;
        let mut frozen = BTreeSet::new();
        while let Some(first) = rest.first() {
            let mut page = BTreeSet::new();
            let next = self.read_frozen(Some(just_before(frozen_key(first))), &mut page).await?;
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
        frozen: &mut BTreeSet<Account>,
    ) -> Result<Option<Vec<u8>>, ApiError> {
        let page = self.keys(FROZEN_PREFIX, after, false).await?;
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
