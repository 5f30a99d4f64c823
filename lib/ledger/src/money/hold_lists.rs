//! Finds the open holds of an account, or those that await approval, without a pass over all holds.
//!
//! It keeps only their deadlines, under a hash of the account's name, because small entries are quicker to find.
//! Readers filter the holds that have these deadlines, so two names with the same hash cost only time.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use super::holds::Pending;
use crate::collections::index::KeyHasher;
use crate::names::Account;

const AWAITING_APPROVAL: u64 = 0;

/// A list of open holds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HoldList {
    /// Those that name this account, even if they use none of its money.
    Of(Account),
    /// Those that a second person must capture.
    AwaitingApproval,
}

/// How many holds of each list have each deadline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct HoldLists(BTreeMap<(u64, u64), u32>);

impl HoldLists {
    pub fn add(&mut self, hold: &Pending) {
        for key in keys(hold) {
            *self.0.entry(key).or_default() += 1;
        }
    }

    pub fn remove(&mut self, hold: &Pending) {
        for key in keys(hold) {
            match self.0.entry(key) {
                Entry::Occupied(mut count) if *count.get() > 1 => *count.get_mut() -= 1,
                Entry::Occupied(last) => _ = last.remove(),
                Entry::Vacant(_) => unreachable!("only a hold that was added is removed"),
            }
        }
    }

    /// The deadlines of these lists from a time on, in order and each once.
    pub fn deadlines(&self, lists: &[HoldList], from_ms: u64) -> impl Iterator<Item = u64> + use<'_> {
        let first = |list: u64, from_ms: u64| {
            self.0.range((list, from_ms)..=(list, u64::MAX)).next().map(|((_, deadline), _)| (*deadline, list))
        };
        let lists = lists.iter().map(|list| match list {
            HoldList::Of(account) => list_of(account),
            HoldList::AwaitingApproval => AWAITING_APPROVAL,
        });
        let mut heads: BTreeSet<_> = lists.filter_map(|list| first(list, from_ms)).collect();
        let merged = iter::from_fn(move || {
            let (deadline, list) = heads.pop_first()?;
            heads.extend(deadline.checked_add(1).and_then(|next| first(list, next)));
            Some(deadline)
        });
        let mut previous = None;
        merged.filter(move |deadline| previous.replace(*deadline) != Some(*deadline))
    }
}

fn list_of(account: &Account) -> u64 {
    KeyHasher(0).hash(account.as_str().as_bytes()).spread()
}

fn keys(hold: &Pending) -> impl Iterator<Item = (u64, u64)> {
    let approval = hold.not_by.is_some().then_some(AWAITING_APPROVAL);
    hold.accounts().map(list_of).chain(approval).map(|list| (list, hold.expires_ms))
}
