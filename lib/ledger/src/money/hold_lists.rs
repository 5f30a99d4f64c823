//! Finds the open holds of one account, or those that await approval, without a pass over all holds.
//!
//! It keeps only their deadlines, because an id takes twice as much memory as the rest of an entry.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use super::holds::Pending;
use crate::names::Account;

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
pub(super) struct HoldLists(BTreeMap<(HoldList, u64), u32>);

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

    /// The deadlines of a list from a time on, in order.
    pub fn deadlines(&self, list: &HoldList, from_ms: u64) -> impl Iterator<Item = u64> + use<'_> {
        self.0.range((list.clone(), from_ms)..=(list.clone(), u64::MAX)).map(|((_, deadline), _)| *deadline)
    }
}

fn keys(hold: &Pending) -> impl Iterator<Item = (HoldList, u64)> {
    let approval = hold.not_by.is_some().then_some(HoldList::AwaitingApproval);
    hold.accounts().cloned().map(HoldList::Of).chain(approval).map(|list| (list, hold.expires_ms))
}
