//! A block's changes in the compact form in which they are applied. A node applies them to its own ledger and hands
//! them to its indexer, which keeps a copy of the ledger without executing anything.

use std::collections::BTreeMap;

use super::{Backfill, Effects, Ledger};
use crate::chain::members::Members;
use crate::chain::violation::Violation;
use crate::collections::prefetch;
use crate::money::account_state::AccountState;
use crate::money::amount::Balance;
use crate::money::asset::Assets;
use crate::money::controls::ControlChanges;
use crate::money::holds::{HoldChanges, Pending};
use crate::money::refunds::Returned;
use crate::names::{Account, RequestId};
use crate::trees::blinding::Seed;

/// A line of [`Entry::for_each_line`](crate::Entry::for_each_line), with its accounts as slots of [`Changes`]. A
/// managed account has one line from itself to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BookedLine {
    /// The entry's index in its block.
    pub entry: u32,
    /// The payer's slot.
    pub from: u32,
    /// The payee's slot.
    pub to: u32,
    /// The amount in minor units; 0 unless balances changed.
    pub moved: u64,
}

/// The lines of a block, and everything that it changes in the ledger apart from request ids and the state tree.
///
/// Each account that the block names has a **slot**, whether or not it exists. The order of the slots is arbitrary.
#[derive(Clone, Debug)]
pub struct Changes {
    height: u64,
    lines: Vec<BookedLine>,
    /// By slot.
    accounts: Vec<AccountChange>,
    /// In order of their slots.
    details: Vec<Detail>,
    /// The positions in `details` of the new accounts, in order of their numbers.
    opened: Vec<u32>,
    pub(super) values: BTreeMap<Vec<u8>, Vec<u8>>,
    members: Option<Members>,
    assets: Option<Assets>,
    level: Option<u32>,
    pub(super) holds: HoldChanges,
    pub(crate) refunds: BTreeMap<RequestId, Returned>,
    controls: ControlChanges,
    pub(super) blinded: Option<(Seed, Backfill)>,
}

#[derive(Clone, Copy, Debug)]
struct AccountChange {
    /// The balance after the block.
    balance: Balance,
    /// The row number after the block; `None` if there is no such account.
    number: Option<u32>,
    is_changed: bool,
    keeps_salt: bool,
}

/// A slot for which number and balance are not enough: the account is new, missing, or has new terms.
#[derive(Clone, Debug)]
struct Detail {
    slot: u32,
    name: Account,
    existed: bool,
    after: Option<AccountState>,
}

/// An account that a block names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedAccount<'a> {
    /// Its name.
    pub name: &'a Account,
    /// Its state before the block. `None` if it did not exist, or was a `world` that had never been used.
    pub before: Option<AccountState>,
    /// Its state after the block, likewise.
    pub after: Option<AccountState>,
}

impl Changes {
    /// The lines of all entries, refused ones included, in order.
    pub fn lines(&self) -> &[BookedLine] {
        &self.lines
    }

    /// The row number of the account in each slot, if it exists after the block. Row numbers never change.
    pub fn numbers(&self) -> impl ExactSizeIterator<Item = Option<u32>> {
        self.accounts.iter().map(|account| account.number)
    }

    /// The holds that the block places, changes or ends.
    pub fn holds(&self) -> impl Iterator<Item = (&RequestId, &Pending)> {
        self.holds.rows.iter()
    }

    /// The holds that the block posts, voids or expires.
    pub fn finished_holds(&self) -> impl Iterator<Item = (&RequestId, &Pending)> {
        self.holds().filter(|(_, hold)| !hold.is_open())
    }

    /// The new totals of the payments that the block refunds, and of its transactions with [`Returned::drawn`].
    pub fn refunds(&self) -> impl Iterator<Item = (&RequestId, &Returned)> {
        self.refunds.iter()
    }

    /// Whether the block changes a setting.
    pub fn has_settings(&self) -> bool {
        self.values.keys().any(|key| crate::is_setting(key))
    }

    /// Estimates the memory that it takes, for the bounds of queues.
    pub fn bytes(&self) -> usize {
        let values = self.values.iter().map(|(key, value)| size_of::<[Vec<u8>; 2]>() + key.len() + value.len());
        let refunds = self.refunds.values().map(|total| {
            let covered = total.covered.as_deref().map_or(0, size_of_val);
            let lists = size_of_val(&total.parts[..]) + size_of_val(&total.drawn[..]) + size_of_val(&total.repaid[..]);
            size_of::<(RequestId, Returned)>() + lists + covered
        });
        let holds =
            self.holds.rows.values().map(|hold| size_of::<(RequestId, Pending)>() + size_of_val(hold.from.several()));
        let trees = values.chain(refunds).chain(holds).sum::<usize>()
            + (self.holds.held.len() + self.controls.frozen.len()) * size_of::<(Account, Balance)>();
        // The nodes of a B-tree may be half empty.
        size_of::<Self>()
            + self.lines.capacity() * size_of::<BookedLine>()
            + self.accounts.capacity() * size_of::<AccountChange>()
            + self.details.capacity() * (size_of::<Detail>() + size_of::<u32>())
            + 2 * trees
    }

    fn detail(&self, slot: u32) -> Option<usize> {
        self.details.binary_search_by_key(&slot, |detail| detail.slot).ok()
    }

    /// Numbers the new accounts from `first` on, in the order in which the lines name them. The order of the slots
    /// would not do: it differs between execution and replay, and both must number alike.
    fn number_new_accounts(&mut self, first: u32) {
        let named = self.lines.iter().flat_map(|line| [line.from, line.to]);
        for slot in named.chain(self.details.iter().map(|detail| detail.slot)) {
            let AccountChange { number, is_changed, .. } = self.accounts[slot as usize];
            if is_changed && number.is_none() {
                self.accounts[slot as usize].number = Some(first + self.opened.len() as u32);
                self.opened.push(self.detail(slot).expect("a new account has a detail") as u32);
            }
        }
    }
}

impl Ledger {
    /// Resolves the effects of the next block against this ledger.
    pub(super) fn changes_of(&self, height: u64, effects: Effects) -> Changes {
        let Effects { accounts, lines, values, members, assets, level, holds, refunds, controls, blinded, hold_ids: _ } =
            effects;
        let mut details = Vec::new();
        let mut opens_accounts = false;
        let accounts: Vec<_> = accounts
            .rows()
            .iter()
            .enumerate()
            .map(|(position, (name, slot))| {
                let number = slot.now().and_then(|_| self.registry.number(name, slot.number()));
                if number.is_none() || slot.has_new_terms {
                    let existed = number.is_some();
                    let after = slot.now().filter(|_| slot.is_changed);
                    details.push(Detail { slot: position as u32, name: name.clone(), existed, after });
                    opens_accounts |= !existed && slot.is_changed;
                }
                let balance = slot.now().map_or(0, |now| now.balance);
                AccountChange { balance, number, is_changed: slot.is_changed, keeps_salt: slot.keeps_salt }
            })
            .collect();
        let opened = Vec::new();
        let mut changes = Changes {
            height,
            lines,
            accounts,
            details,
            opened,
            values,
            members,
            assets,
            level,
            holds,
            refunds,
            controls,
            blinded,
        };
        if opens_accounts {
            changes.number_new_accounts(self.registry.accounts.len() as u32);
        }
        changes
    }

    /// Applies the next block's changes. The caller maintains the ids and the state tree.
    pub fn apply(&mut self, changes: &Changes) {
        let finished = changes.finished_holds().map(|(id, _)| id);
        for id in finished.chain(changes.refunds.keys()) {
            self.evictable.push(changes.height, id);
        }
        self.adopt_seeds(changes);
        let registry = &mut self.registry;
        let seed = changes.blinded.map(|(seed, _)| seed);
        for Detail { name, after, .. } in changes.opened.iter().map(|at| &changes.details[*at as usize]) {
            registry.accounts.open(name, after.expect("a new account has a state"));
        }
        for Detail { slot, after, .. } in changes.details.iter().filter(|detail| detail.existed) {
            if let Some((number, after)) = changes.accounts[*slot as usize].number.zip(*after) {
                registry.accounts.put(number, after);
            }
        }
        for accounts in changes.accounts.chunks(prefetch::PER_PASS) {
            registry.accounts.prefetch(accounts.iter().filter_map(|account| account.number));
            for account in accounts.iter().filter(|account| account.is_changed) {
                let number = account.number.expect("an account that changed has a row");
                registry.accounts.set_balance(number, account.balance, seed.filter(|_| !account.keeps_salt));
            }
        }
        if let Some(members) = &changes.members {
            registry.members = members.clone();
        }
        if let Some(assets) = &changes.assets {
            registry.assets = assets.clone();
        }
        registry.level = changes.level.or(registry.level);
        registry.controls.adopt(&changes.controls);
        for (id, total) in &changes.refunds {
            registry.refunds.insert(id.clone(), total.clone());
        }
        registry.holds.adopt(&changes.holds);
        self.values.extend(changes.values.iter().map(|(key, value)| (key.clone(), value.clone())));
    }

    /// The account in a slot of the next block's changes.
    pub fn named<'a>(&'a self, changes: &'a Changes, slot: u32) -> NamedAccount<'a> {
        let AccountChange { number, balance, .. } = changes.accounts[slot as usize];
        let accounts = &self.registry.accounts;
        match changes.detail(slot).map(|at| &changes.details[at]) {
            Some(Detail { name, existed, after, .. }) => {
                let before = number.filter(|_| *existed).map(|number| accounts.at(number));
                NamedAccount { name, before, after: *after }
            }
            None => {
                let number = number.expect("a missing account has a detail");
                let before = accounts.at(number);
                NamedAccount {
                    name: accounts.name(number),
                    before: Some(before),
                    after: Some(before.with_balance(balance)),
                }
            }
        }
    }

    /// Checks changes that were computed on another copy of this ledger, so that a corrupt copy cannot infect this one:
    /// each new balance must be the one here plus the lines, and each hold that changes must be open here.
    pub fn check_changes(&self, changes: &Changes) -> Result<(), Violation> {
        let accounts = &self.registry.accounts;
        let holds = &self.registry.holds;
        let count = accounts.len() as u32;
        let number_of = |detail: &Detail| changes.accounts[detail.slot as usize].number;
        let is_known = |detail: &Detail| accounts.find(&detail.name) == number_of(detail).filter(|_| detail.existed);
        let opened = changes.opened.iter().map(|at| number_of(&changes.details[*at as usize]));
        let end = count + changes.opened.len() as u32;
        if !changes.details.iter().all(is_known)
            || !opened.eq((count..end).map(Some))
            || changes.numbers().flatten().any(|number| number >= end)
        {
            return Err(Violation::Changes("the accounts are numbered differently"));
        }
        let mut unexplained: Vec<_> = changes
            .accounts
            .iter()
            .map(|account| {
                let before =
                    account.number.filter(|number| *number < count).map_or(0, |number| accounts.at(number).balance);
                account.balance.wrapping_sub(before)
            })
            .collect();
        for &BookedLine { from, to, moved, .. } in &changes.lines {
            unexplained[from as usize] = unexplained[from as usize].wrapping_add(moved.into());
            unexplained[to as usize] = unexplained[to as usize].wrapping_sub(moved.into());
        }
        if unexplained.iter().any(|rest| *rest != 0) {
            return Err(Violation::Changes("a balance does not follow from the lines"));
        }
        for (id, hold) in &changes.holds.rows {
            let follows = |before: &Pending| {
                before.accounts().eq(hold.accounts())
                    && (before.amount.asset, &before.not_by) == (hold.amount.asset, &hold.not_by)
                    && before.is_open()
                    && before.posted <= hold.posted
            };
            if !holds.get(id).is_none_or(follows) {
                return Err(Violation::Changes("a hold differs from the one that was placed"));
            }
        }
        holds.check_changes(&changes.holds)
    }
}
