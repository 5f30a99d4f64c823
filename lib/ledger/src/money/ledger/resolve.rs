//! Resolves account names to slots of the overlay. A name is hashed once, and each layer below is searched once per
//! block.
//!
//! The names of many requests are resolved together, one layer after the other, so that each can be
//! [prefetched](prefetch).

use super::{Executed, Overlay, Slot};
use crate::collections::index::ShortHash;
use crate::collections::prefetch;
use crate::money::account_state::AccountState;
use crate::money::request::{Operation, Request};
use crate::names::Account;

/// Requests are resolved and executed this many at a time, so that they are read from memory only once.
pub(super) const REQUESTS_PER_PASS: usize = prefetch::PER_PASS / 2;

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
        let slot = self.unloaded_slot(self.ledger.registry.accounts.hash(account), account);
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
        let mut names = Vec::with_capacity(2 * requests.size_hint().0);
        // Returns the position in `names`. Whether a `world` exists depends on the assets, which an earlier request may
        // change, so it is resolved only when it is used.
        let mut name = |account: &'r Account| {
            (!account.is_world()).then(|| {
                names.push((self.ledger.registry.accounts.hash(account), account));
                names.len() - 1
            })
        };
        resolved.clear();
        resolved.extend(requests.map(|request| {
            match &request.operation {
                Operation::Transfer { from, to, .. } => return Some(Parties { from: name(from)?, to: name(to)? }),
                Operation::Pending { from, to, .. } => _ = (name(from), name(to)),
                Operation::Open { account, .. }
                | Operation::Credit { account, .. }
                | Operation::Debit { account, .. } => _ = name(account),
                Operation::Linked { legs } => {
                    for leg in legs {
                        _ = (name(&leg.from), name(&leg.to));
                    }
                }
                _ => {}
            }
            None
        }));
        prefetch_slots(names.iter().filter_map(|(hash, _)| self.accounts.candidate(*hash)));
        let first_new = self.accounts.rows().len();
        let slots: Vec<usize> = names.iter().map(|(hash, account)| self.unloaded_slot(*hash, account)).collect();
        self.load_slots(first_new);
        for parties in resolved.iter_mut().flatten() {
            *parties = Parties { from: slots[parties.from], to: slots[parties.to] };
        }
    }

    /// Returns the account's slot. The caller must load it if it is new.
    #[inline]
    fn unloaded_slot(&mut self, hash: ShortHash, account: &Account) -> usize {
        let known = self.accounts.position(hash, account);
        known.unwrap_or_else(|| self.accounts.push(hash, account.clone(), Slot::MISSING))
    }

    /// Loads the slots from `first` on.
    fn load_slots(&mut self, first: usize) {
        if !self.parents.is_empty() {
            self.load_uncommitted(first);
        }
        self.load_committed(first);
    }

    /// Copies each account from the newest uncommitted block that changed it.
    fn load_uncommitted(&mut self, first: usize) {
        let newest_first = || self.parents.iter().rev().map(|parent| &parent.effects.accounts);
        let hashes = self.accounts.hashes()[first..].iter();
        let candidates: Vec<_> = hashes.map(|hash| newest_first().find_map(|slots| slots.candidate(*hash))).collect();
        prefetch_slots(candidates.iter().flatten().copied());
        for ((hash, account, slot), candidate) in self.accounts.rows_mut(first).zip(candidates) {
            let state = match candidate {
                Some((name, newest)) if name == account && newest.is_changed => {
                    slot.set_number(newest.number());
                    newest.now()
                }
                Some(_) => uncommitted_state(self.parents, hash, account),
                None => None,
            };
            if let Some(state) = state {
                slot.load(state);
            }
        }
    }

    /// Finds the row numbers that are still unknown, and loads the accounts that no uncommitted block changed.
    fn load_committed(&mut self, first: usize) {
        let committed = &self.ledger.registry.accounts;
        let mut unknown = Vec::with_capacity(self.accounts.rows().len() - first);
        unknown.extend(self.accounts.rows_mut(first).filter(|(.., slot)| slot.number().is_none()));
        committed.prefetch_index(unknown.iter().map(|(hash, ..)| *hash));
        for (hash, _, slot) in &mut unknown {
            slot.set_number(committed.number(*hash));
        }
        committed.prefetch(unknown.iter().filter_map(|(.., slot)| slot.number()));
        for (hash, account, slot) in unknown {
            // So far, the number is that of any account with the same hash.
            if slot.number().is_some_and(|number| committed.name(number) != account) {
                slot.set_number(committed.find_hashed(hash, account));
            }
            if let (Some(number), None) = (slot.number(), slot.now()) {
                slot.load(committed.at(number));
            }
        }
    }
}

/// Each row spans two cache lines.
#[inline]
fn prefetch_slots<'a>(rows: impl Iterator<Item = &'a (Account, Slot)>) {
    prefetch::load(rows.map(|(account, slot)| account.as_str().len() as u8 ^ u8::from(slot.is_changed)));
}

/// The account's state after the last of these blocks that changed it.
#[inline]
pub(super) fn uncommitted_state(parents: &[&Executed], hash: ShortHash, account: &Account) -> Option<AccountState> {
    parents
        .iter()
        .rev()
        .find_map(|parent| parent.effects.accounts.get(hash, account).filter(|slot| slot.is_changed)?.now())
}
