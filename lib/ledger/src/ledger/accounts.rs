//! Opening, changing and closing accounts, and adding assets.

use super::Run;
use crate::accounts::AccountState;
use crate::asset::{ASSETS_KEY, Asset};
use crate::names::Account;
use crate::outcome::Refusal;

impl Run<'_> {
    /// A new account, or one again that was closed.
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

    /// What is used already stays used.
    pub(super) fn overdraft(&mut self, account: &Account, asset: Asset, overdraft: u64) -> Result<(), Refusal> {
        let (slot, state) = self.own(account)?;
        if state.asset != asset && !planted!(OverdraftOfAnotherAsset) {
            return Err(Refusal::AssetMismatch);
        }
        self.set_terms(slot, state.with_overdraft(overdraft));
        Ok(())
    }

    /// Its name stays taken, and its history stays in the chain.
    pub(super) fn close(&mut self, account: &Account) -> Result<(), Refusal> {
        let (slot, state) = self.own(account)?;
        if state.balance != 0 || self.pendings.held(account) != 0 {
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
        // This block may have looked for its `world` already, and found none.
        let world = self.slot(&Account::world(asset));
        self.accounts.at_mut(world).now.get_or_insert(AccountState::new(asset, 0));
        Ok(())
    }

    /// An open account that somebody has opened.
    pub(super) fn own(&mut self, account: &Account) -> Result<(usize, AccountState), Refusal> {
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
