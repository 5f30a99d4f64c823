//! Accounts and assets.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, AccountState, Asset, Assets};

use super::code;
use crate::{AccountDetails, AccountNow, NodeClient, TrialBalance};

bodies! {
    /// An account.
    struct AccountBody {
        /// Account name.
        account: String,
        /// Balance.
        balance: String,
        ;
        /// Asset code; absent if the ledger has no assets.
        asset: String,
        /// How far the balance may go below 0, or `unlimited`; absent if there is no overdraft.
        overdraft: String,
        /// True if the account is closed; absent otherwise.
        closed: bool,
        /// True if no money may leave the account; absent otherwise, and in past balances.
        frozen: bool,
    }

    /// An account's current balance.
    struct BalanceBody {
        /// The account.
        #[serde(flatten)]
        account: AccountBody,
        /// The part of the balance reserved by holds.
        held: String,
        /// The balance less holds, plus the overdraft. It can be spent unless the account is `frozen`.
        available: String,
        /// Net effect of the writes in flight at the responding node.
        pending: String,
        /// Height of the last block included.
        height: u64,
        /// True if a single node responded without consulting a quorum, so the balance may be stale.
        local: bool,
        ;
        /// True if no money may leave the account; absent otherwise.
        frozen: bool,
        /// The account's metadata.
        metadata: BTreeMap<String, String>,
    }

    /// The closed accounting period.
    struct PeriodBody {
        /// The last closed day, or `null`. No payment can have a value date on or before it.
        closed_through: Option<String>,
    }

    /// An account's past balance.
    struct BalanceThenBody {
        /// The account.
        #[serde(flatten)]
        account: AccountBody,
        /// Height of the last block included.
        height: u64,
    }

    /// A list of accounts.
    struct AccountsBody {
        /// Height of the last block included.
        height: u64,
        /// The accounts, sorted by name.
        accounts: Vec<AccountBody>,
        ;
        /// Sum of all balances, which is always 0.
        sum: String,
        /// The sum per asset, if there are several assets.
        sums: BTreeMap<String, String>,
    }

    /// An asset, such as a currency.
    struct AssetBody {
        /// Asset code.
        asset: String,
        /// Number of decimal places.
        decimals: u8,
    }

    /// The ledger's assets.
    struct AssetsBody {
        /// Sorted by code; empty if the ledger counts plain whole units.
        assets: Vec<AssetBody>,
    }
}

impl AccountBody {
    /// Builds the body of an account.
    pub fn new(name: &Account, state: &AccountState) -> Self {
        Self {
            account: name.to_string(),
            balance: state.asset.show(state.balance),
            asset: code(state.asset),
            overdraft: (state.overdraft() > 0).then(|| state.asset.show_overdraft(state.overdraft())),
            closed: state.is_closed().then_some(true),
            frozen: None,
        }
    }
}

impl From<&AccountNow> for BalanceBody {
    fn from(now: &AccountNow) -> Self {
        let show = |units| now.state.asset.show(units);
        Self {
            account: AccountBody::new(&now.name, &now.state),
            held: show(now.held),
            available: show(now.available()),
            pending: show(now.pending),
            height: now.height,
            local: now.local,
            frozen: None,
            metadata: None,
        }
    }
}

impl From<&AccountDetails> for BalanceBody {
    fn from(AccountDetails { balance, is_frozen, metadata }: &AccountDetails) -> Self {
        Self { frozen: is_frozen.then_some(true), metadata: super::pairs(metadata), ..balance.into() }
    }
}

impl NodeClient {}

impl From<&TrialBalance> for AccountsBody {
    fn from(TrialBalance { height, rows, sums }: &TrialBalance) -> Self {
        let accounts = rows.iter().map(|(name, state)| AccountBody::new(name, state)).collect();
        let mut sums: BTreeMap<String, String> =
            sums.iter().map(|(asset, sum)| (asset.to_string(), asset.show(*sum))).collect();
        let sum = if sums.len() == 1 { sums.pop_first().map(|(_, sum)| sum) } else { None };
        Self { height: *height, accounts, sums: sum.is_none().then_some(sums), sum }
    }
}

impl From<&Assets> for AssetsBody {
    fn from(assets: &Assets) -> Self {
        let row = |asset: Asset| AssetBody { asset: asset.to_string(), decimals: asset.decimals() };
        Self { assets: assets.iter().map(row).collect() }
    }
}
