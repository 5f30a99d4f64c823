//! The typed part of the ledger state: accounts, assets, members, holds and refunds.

use super::account_state::AccountState;
use super::accounts::Accounts;
use super::asset::Assets;
use super::controls::Controls;
use super::holds::Pendings;
use super::refunds::Returned;
use crate::chain::members::Members;
use crate::collections::map::Map;
use crate::hash::Hash;
use crate::names::{Account, RequestId};

const ACCOUNT_DOMAIN: &[u8] = b"raftbank/account/1\n";

/// An account's key in the state tree.
pub fn account_key(account: &Account) -> Hash {
    Hash::of(&account_key_parts(account))
}

/// The bytes that [`account_key`] hashes.
#[inline]
pub(crate) fn account_key_parts(account: &Account) -> [&[u8]; 2] {
    [ACCOUNT_DOMAIN, account.as_str().as_bytes()]
}

/// Assets, members, level and controls are decoded copies of state values.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registry {
    pub accounts: Accounts,
    pub assets: Assets,
    pub members: Members,
    /// `None` at level 1.
    pub level: Option<u32>,
    pub controls: Controls,
    pub holds: Pendings,
    pub refunds: Map<RequestId, Returned>,
}

impl Registry {
    /// Returns an account's row number. `known` is the number at execution time, which is `None` if the account was
    /// opened by a block that was uncommitted then.
    #[inline]
    pub fn number(&self, account: &Account, known: Option<u32>) -> Option<u32> {
        known.or_else(|| self.accounts.find(account))
    }

    /// Returns an account. `world` always exists.
    pub fn account(&self, account: &Account) -> Option<AccountState> {
        self.accounts.get(account).or_else(|| self.unused_world(account, &self.assets))
    }

    /// The `world` of one of these assets, before its first use.
    pub fn unused_world(&self, account: &Account, assets: &Assets) -> Option<AccountState> {
        let asset = assets.get(account.world_code()?)?;
        // Rejects `world:`, whose empty code would match whole units.
        (Account::world(asset) == *account).then(|| AccountState::new(asset, 0))
    }
}
