//! Folds the accounts under a prefix into one page of subtotals, in bounded memory.
//!
//! Accounts arrive in name order, so those of a group are adjacent. Whatever does not fit the page is still summed.

use std::collections::BTreeMap;

use raftbank_client::ledger::{Account, AccountState, Asset, Balance};

/// The most groups of one asset on a page.
pub const GROUPS_MAX: usize = 50;
/// The most groups of all assets together.
pub const PAGE_GROUPS_MAX: usize = 250;
/// A larger group is shown as its subtotal alone.
const LISTED_MAX: usize = 8;

/// The sums of some accounts of one asset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Subtotal {
    pub accounts: u64,
    pub positive: Balance,
    pub negative: Balance,
}

/// The accounts whose names agree up to the next colon, or one account that has no further colon.
#[derive(Debug)]
pub struct Group {
    /// The shared part of the names, with its colon.
    pub prefix: String,
    pub sum: Subtotal,
    /// All of its accounts, or none if they are too many.
    pub listed: Vec<(Account, AccountState)>,
}

/// The accounts of one asset.
#[derive(Debug, Default)]
pub struct Section {
    /// Those of earlier pages.
    pub earlier: Subtotal,
    pub groups: Vec<Group>,
    /// Those of later pages.
    pub later: Subtotal,
    pub total: Subtotal,
    /// The cursor of the next page: the last account in `groups` or `earlier`.
    pub last: Option<Account>,
}

/// One page of a trial balance.
#[derive(Debug)]
pub struct Sections<'a> {
    prefix: &'a str,
    after: &'a str,
    group_count: usize,
    pub by_asset: BTreeMap<Asset, Section>,
}

impl Subtotal {
    pub fn of(balance: Balance) -> Self {
        Self { accounts: 1, positive: balance.max(0), negative: balance.min(0) }
    }

    fn add(&mut self, balance: Balance) {
        self.accounts += 1;
        self.positive += balance.max(0);
        self.negative += balance.min(0);
    }
}

impl<'a> Sections<'a> {
    /// The page of the accounts under `prefix` that starts after the account `after`.
    pub fn new(prefix: &'a str, after: &'a str) -> Self {
        Self { prefix, after, group_count: 0, by_asset: BTreeMap::new() }
    }

    /// Adds the next account in name order.
    pub fn add(&mut self, account: Account, state: AccountState) {
        let name = account.as_str();
        let Some(rest) = name.strip_prefix(self.prefix) else { return };
        let prefix = rest.find(':').map_or(name, |colon| &name[..=self.prefix.len() + colon]);
        let section = self.by_asset.entry(state.asset).or_default();
        section.total.add(state.balance);
        if name <= self.after {
            section.earlier.add(state.balance);
        } else if let Some(group) = section.groups.last_mut().filter(|group| group.prefix == prefix) {
            group.sum.add(state.balance);
            if (1..LISTED_MAX).contains(&group.listed.len()) {
                group.listed.push((account.clone(), state));
            } else {
                group.listed.clear();
            }
        } else if section.groups.len() < GROUPS_MAX && self.group_count < PAGE_GROUPS_MAX {
            let (sum, listed) = (Subtotal::of(state.balance), vec![(account.clone(), state)]);
            section.groups.push(Group { prefix: prefix.to_owned(), sum, listed });
            self.group_count += 1;
        } else {
            return section.later.add(state.balance);
        }
        section.last = Some(account);
    }
}
