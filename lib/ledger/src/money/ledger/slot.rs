//! An account as one block sees it.

use std::num::NonZeroU32;

use crate::money::account_state::AccountState;
use crate::money::amount::Balance;
use crate::money::asset::Asset;

/// An account's entry in the overlay. The fields of its state are flattened, which fits it into 64 bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    balance: Balance,
    balance_before: Balance,
    asset: Asset,
    overdraft: u64,
    /// One more than the row number.
    row: Option<NonZeroU32>,
    presence: Presence,
    /// The block wrote to the account.
    pub is_changed: bool,
    /// The block changed the overdraft limit, so earlier debt may exceed it.
    pub has_new_terms: bool,
    /// The block is blinded and has no net effect on the account.
    pub keeps_salt: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    Missing,
    /// It exists only since this block.
    New,
    Old,
}

impl Slot {
    /// An account that does not exist.
    pub const MISSING: Self = Self {
        balance: 0,
        balance_before: 0,
        asset: Asset::NONE,
        overdraft: 0,
        row: None,
        presence: Presence::Missing,
        is_changed: false,
        has_new_terms: false,
        keeps_salt: false,
    };

    /// The account's row number; `None` if it does not exist, or was opened by an uncommitted block.
    #[inline]
    pub fn number(&self) -> Option<u32> {
        self.row.map(|row| row.get() - 1)
    }

    #[inline]
    pub fn set_number(&mut self, number: Option<u32>) {
        self.row = number.and_then(|number| NonZeroU32::new(number + 1));
    }

    /// The balance before the block; `None` if the account did not exist.
    #[inline]
    pub fn before(&self) -> Option<Balance> {
        (self.presence == Presence::Old).then_some(self.balance_before)
    }

    /// The current state.
    #[inline]
    pub fn now(&self) -> Option<AccountState> {
        let Self { balance, asset, overdraft, .. } = *self;
        (self.presence != Presence::Missing).then_some(AccountState { balance, asset, overdraft })
    }

    /// Sets the state that the account has before the block.
    #[inline]
    pub fn load(&mut self, state: AccountState) {
        self.put(state);
        self.balance_before = state.balance;
        self.presence = Presence::Old;
    }

    /// Sets the current state, without marking the account as changed.
    #[inline]
    pub fn put(&mut self, AccountState { balance, asset, overdraft }: AccountState) {
        self.balance = balance;
        self.asset = asset;
        self.overdraft = overdraft;
        if self.presence == Presence::Missing {
            self.presence = Presence::New;
        }
    }

    /// Adds `change` to the balance.
    #[inline]
    pub fn add(&mut self, change: Balance) {
        assert!(self.presence != Presence::Missing, "the account was checked to exist");
        self.balance += change;
        self.is_changed = true;
    }
}
