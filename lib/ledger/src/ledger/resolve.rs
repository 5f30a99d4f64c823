//! Resolves account names to slots of the overlay. A name is hashed once, and each layer below is searched once per
//! block.
//!
//! The names of many requests are resolved together, one layer after the other. The loads within a layer are
//! independent, so the CPU overlaps their cache misses, whereas execution would stall on each.

use super::{Executed, Overlay, Slot};
use crate::account_state::AccountState;
use crate::index::ShortHash;
use crate::names::Account;
use crate::request::{Operation, Request};

/// Requests are resolved and executed this many at a time, so that they are read from memory only once.
pub(super) const REQUESTS_PER_PASS: usize = 64;

/// The slots of a payment's accounts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parties {
    pub from: usize,
    pub to: usize,
}

impl Overlay<'_> {
    /// Returns the account's slot, loading it from the layers below on first use.
    pub(super) fn slot(&mut self, account: &Account) -> usize {
        let first_new = self.accounts.rows().len();
        let slot = self.unloaded_slot(account);
        if slot == first_new {
            self.load_slots(first_new);
            if self.at(slot).is_none()
                && let Some(world) = self.ledger.registry.unused_world(account, self.assets())
            {
                self.accounts.at_mut(slot).load(world);
            }
        }
        slot
    }

    pub(super) fn parties(&mut self, from: &Account, to: &Account) -> Parties {
        Parties { from: self.slot(from), to: self.slot(to) }
    }

    /// Loads the accounts that these requests name. Fills `resolved` with the parties of each request that is a
    /// transfer between two users' accounts.
    pub(super) fn resolve<'r>(
        &mut self,
        requests: impl Iterator<Item = &'r Request>,
        resolved: &mut Vec<Option<Parties>>,
    ) {
        let first_new = self.accounts.rows().len();
        // Whether a `world` exists depends on the assets, which an earlier request may change.
        let mut slot = |account: &Account| (!account.is_world()).then(|| self.unloaded_slot(account));
        resolved.clear();
        resolved.extend(requests.map(|request| {
            match &request.operation {
                Operation::Transfer { from, to, .. } => return Some(Parties { from: slot(from)?, to: slot(to)? }),
                Operation::Pending { from, to, .. } => _ = (slot(from), slot(to)),
                Operation::Open { account, .. }
                | Operation::Credit { account, .. }
                | Operation::Debit { account, .. } => _ = slot(account),
                Operation::Linked { legs } => legs.iter().for_each(|leg| _ = (slot(&leg.from), slot(&leg.to))),
                _ => {}
            }
            None
        }));
        self.load_slots(first_new);
    }

    /// Returns the account's slot. The caller must load it if it is new.
    #[inline]
    fn unloaded_slot(&mut self, account: &Account) -> usize {
        let hash = self.ledger.registry.accounts.hash(account);
        let known = self.accounts.position(hash, account);
        known.unwrap_or_else(|| self.accounts.push(hash, account.clone(), Slot::MISSING))
    }

    /// Loads the slots from `first` on from the ledger and the uncommitted blocks.
    fn load_slots(&mut self, first: usize) {
        let committed = &self.ledger.registry.accounts;
        for (hash, _, slot) in self.accounts.rows_mut(first) {
            slot.set_number(committed.number(hash));
        }
        for (hash, account, slot) in self.accounts.rows_mut(first) {
            // So far, the number is that of any account with the same hash.
            if slot.number().is_some_and(|number| committed.name(number) != account) {
                slot.set_number(committed.find_hashed(hash, account));
            }
            if let Some(number) = slot.number() {
                slot.load(committed.at(number));
            }
        }
        for (hash, account, slot) in self.accounts.rows_mut(first) {
            if let Some(state) = uncommitted_state(self.parents, hash, account) {
                slot.load(state);
            }
        }
    }
}

/// The account's state after the last of these blocks that changed it.
#[inline]
pub(super) fn uncommitted_state(parents: &[&Executed], hash: ShortHash, account: &Account) -> Option<AccountState> {
    parents
        .iter()
        .rev()
        .find_map(|parent| parent.effects.accounts.get(hash, account).filter(|slot| slot.is_changed)?.now())
}
