//! What the checks of a file need to know from the ledger: the assets of its accounts, and the time zone.

use raftbank_api::ApiError;
use raftbank_client::NodeClient;
use raftbank_ledger::{Account, Asset, Assets};

/// The lookups that pricing needs from a node.
pub trait AssetLookup: Sync {
    /// All assets, and those of these accounts; `None` for an account that the node does not know.
    fn assets(
        &self,
        accounts: &[&Account],
    ) -> impl Future<Output = Result<(Assets, Vec<Option<Asset>>), ApiError>> + Send;

    /// The asset of an account that the node did not know, according to a quorum.
    fn asset_of(&self, from: &Account, to: &Account) -> impl Future<Output = Result<Asset, ApiError>> + Send;

    /// The ledger's time zone, if it has one.
    fn time_zone(&self) -> impl Future<Output = Result<Option<String>, ApiError>> + Send;
}

impl AssetLookup for NodeClient {
    async fn assets(&self, accounts: &[&Account]) -> Result<(Assets, Vec<Option<Asset>>), ApiError> {
        Self::assets(self, accounts).await
    }

    async fn asset_of(&self, from: &Account, to: &Account) -> Result<Asset, ApiError> {
        Self::asset_of(self, from, Some(to)).await
    }

    async fn time_zone(&self) -> Result<Option<String>, ApiError> {
        Ok(self.calendar().await?.time_zone().map(str::to_owned))
    }
}

/// The assets of a row's accounts.
#[derive(Clone, Copy)]
pub(super) struct Parties<'a> {
    pub assets: &'a Assets,
    /// The asset of the amount.
    pub asset: Asset,
    /// The payee's asset, if that account is known.
    pub payee: Option<Asset>,
    /// The amount's cell names an existing account, which may be the real payee (`Source::other_payee`).
    pub has_other_payee: bool,
}
