//! Opening, changing and closing accounts, and adding assets.

use super::{Overlay, rules};
use crate::money::account_state::AccountState;
use crate::money::asset::{ASSETS_KEY, Asset};
use crate::money::outcome::Refusal;
use crate::names::Account;

impl Overlay<'_> {
    /// Opens a new account, or reopens a closed one.
    pub(super) fn open(&mut self, account: &Account, asset: Asset, overdraft: u64) -> Result<(), Refusal> {
        let slot = self.slot(account);
        let state = match self.at(slot) {
            Some(state) if !state.is_closed() => return Err(Refusal::AccountExists),
            Some(state) if state.asset != asset => return Err(Refusal::AssetMismatch),
            Some(closed) => closed.with_overdraft(overdraft),
            None if account.is_world() || !self.assets().has(asset) => return Err(Refusal::UnknownAsset),
            None => AccountState::new(asset, overdraft),
        };
        self.set_terms(slot, state);
        Ok(())
    }

    /// Sets the overdraft limit. Existing debt above a lower limit stays.
    pub(super) fn set_overdraft(&mut self, account: &Account, asset: Asset, overdraft: u64) -> Result<(), Refusal> {
        let (slot, state) = self.user_account(account)?;
        self.set_terms(slot, rules::with_overdraft(state, asset, overdraft)?);
        Ok(())
    }

    /// Closes an empty account. Its name stays taken, and its history stays in the chain.
    pub(super) fn close(&mut self, account: &Account) -> Result<(), Refusal> {
        let (slot, state) = self.user_account(account)?;
        if state.balance != 0 || self.holds.held(account) != 0 {
            return Err(Refusal::NotEmpty);
        }
        self.set_terms(slot, state.closed());
        Ok(())
    }

    pub(super) fn add_asset(&mut self, asset: Asset) -> Result<(), Refusal> {
        let mut assets = self.assets().clone();
        assets.add(asset)?;
        self.values.insert(ASSETS_KEY.to_vec(), assets.encode());
        self.assets = Some(assets);
        // An earlier request of this block may have cached the asset's `world` account as missing.
        let world = self.slot(&Account::world(asset));
        if self.at(world).is_none() {
            self.accounts.at_mut(world).put(AccountState::new(asset, 0));
        }
        Ok(())
    }

    /// Looks up an open account other than `world`.
    pub(super) fn user_account(&mut self, account: &Account) -> Result<(usize, AccountState), Refusal> {
        let slot = self.slot(account);
        match self.at(slot) {
            Some(state) if state.is_closed() => Err(Refusal::AccountClosed),
            Some(state) if !account.is_world() => Ok((slot, state)),
            _ => Err(Refusal::UnknownAccount),
        }
    }

    fn set_terms(&mut self, slot: usize, state: AccountState) {
        self.set(slot, state);
        self.accounts.at_mut(slot).has_new_terms = true;
    }
}
