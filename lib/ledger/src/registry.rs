//! The typed part of the ledger state: accounts, assets, members, holds and refunds.

use std::collections::BTreeMap;

use crate::accounts::{AccountState, Accounts};
use crate::asset::Assets;
use crate::controls::Controls;
use crate::hash::Hash;
use crate::members::Members;
use crate::names::{Account, RequestId};
use crate::pending::Pendings;
use crate::returned::Returned;

const ACCOUNT_DOMAIN: &[u8] = b"raftbank/account/1\n";

/// An account's key in the state tree.
pub fn account_key(account: &Account) -> Hash {
    Hash::of(&[ACCOUNT_DOMAIN, account.as_str().as_bytes()])
}

/// Accounts, assets, members, pending transfers, and what was given back.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registry {
    pub accounts: Accounts,
    /// A value of the state as well.
    pub assets: Assets,
    /// As the assets.
    pub members: Members,
    /// The recorded feature level, also a value of the state; `None` at level 1.
    pub level: Option<u32>,
    /// As the assets.
    pub controls: Controls,
    pub pendings: Pendings,
    pub returned: BTreeMap<RequestId, Returned>,
}

impl Registry {
    /// The number of an account that had this one when a block was executed. One that a block below has opened had none, and
    /// has one by now.
    pub fn number(&self, account: &Account, known: Option<u32>) -> Option<u32> {
        known.or_else(|| self.accounts.find(account))
    }

    /// An account; `world` is there from the beginning.
    pub fn account(&self, account: &Account) -> Option<AccountState> {
        self.accounts.get(account).or_else(|| self.unused_world(account, &self.assets))
    }

    /// The `world` of one of these assets, before its first use.
    pub fn unused_world(&self, account: &Account, assets: &Assets) -> Option<AccountState> {
        let asset = assets.get(account.world_code()?)?;
        // `world:` without a code is none, though it has the code of whole units.
        (Account::world(asset) == *account).then(|| AccountState::new(asset, 0))
    }
}
