//! Folds the accounts under a prefix into one page of subtotals, in bounded memory.
//!
//! Accounts arrive in name order, so those of a group are adjacent. Whatever does not fit the page is still summed.

use std::collections::BTreeMap;

use raftbank_client::ledger::{Account, AccountState, Asset, Balance};

/// The most groups of one asset on a page.
const GROUPS_MAX: usize = 50;
/// The most groups of all assets together.
const PAGE_GROUPS_MAX: usize = 250;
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
            let sum = Subtotal::of(state.balance);
            let listed = vec![(account.clone(), state)];
            section.groups.push(Group { prefix: prefix.to_owned(), sum, listed });
            self.group_count += 1;
        } else {
            return section.later.add(state.balance);
        }
        section.last = Some(account);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn page<'a>(accounts: &BTreeMap<Account, AccountState>, prefix: &'a str, after: &'a str) -> Sections<'a> {
        let mut sections = Sections::new(prefix, after);
        for (account, state) in accounts {
            sections.add(account.clone(), *state);
        }
        sections
    }

    fn account(name: &str, asset: Asset, balance: Balance) -> (Account, AccountState) {
        let mut state = AccountState::new(asset, 0);
        state.balance = balance;
        (Account::parse(name).unwrap(), state)
    }

    #[test]
    fn large_groups_are_subtotals_and_small_ones_are_listed() {
        let [eur, usd] = ["EUR", "USD"].map(|code| Asset::new(code, 2).unwrap());
        let wallets = (0..50_000).flat_map(|at| [(format!("user:{at}:cash"), 3), (format!("user:{at}:promo"), -1)]);
        let mut accounts: BTreeMap<_, _> = wallets.map(|(name, balance)| account(&name, eur, balance)).collect();
        accounts.extend(
            [("fees:card", eur), ("fees:fx", usd), ("fees:wire", eur), ("user", eur), ("users", eur)]
                .map(|(name, asset)| account(name, asset, 7)),
        );
        let rows = |section: &Section| {
            let row = |group: &Group| format!("{} {} {}", group.prefix, group.sum.accounts, group.listed.len());
            section.groups.iter().map(row).collect::<Vec<_>>()
        };

        let top = page(&accounts, "", "").by_asset;
        assert_eq!(rows(&top[&eur]), ["fees: 2 2", "user 1 1", "user: 100000 0", "users 1 1"]);
        assert_eq!(rows(&top[&usd]), ["fees: 1 1"]);
        assert_eq!(top[&eur].groups[2].sum, Subtotal { accounts: 100_000, positive: 150_000, negative: -50_000 });

        let users = &page(&accounts, "user:", "").by_asset[&eur];
        assert_eq!((users.total, users.groups.len()), (top[&eur].groups[2].sum, GROUPS_MAX));
        assert_eq!((rows(users)[0].as_str(), users.later.accounts), ("user:0: 2 2", 99_900));
    }

    #[test]
    fn pages_have_each_account_once_and_add_up() {
        let assets: Vec<_> = ('A'..='H').map(|last| Asset::new(&format!("XX{last}"), 0).unwrap()).collect();
        let name = |at: usize| if at.is_multiple_of(3) { format!("n{at}") } else { format!("n{}:{at}", at / 20) };
        let accounts: BTreeMap<_, _> = (0..2_000).map(|at| account(&name(at), assets[at % 8], at as Balance)).collect();
        let first = page(&accounts, "", "");
        assert_eq!(first.by_asset.values().map(|section| section.groups.len()).sum::<usize>(), PAGE_GROUPS_MAX);

        let mut own = accounts.clone();
        own.retain(|_, state| state.asset == assets[0]);
        let mut seen = Vec::new();
        let mut after = String::new();
        while seen.len() < own.len() {
            let section = page(&own, "", &after).by_asset.remove(&assets[0]).unwrap();
            let sums = section.groups.iter().map(|group| group.sum).chain([section.earlier, section.later]);
            assert_eq!(sums.map(|sum| sum.positive).sum::<Balance>(), section.total.positive);
            assert!(!section.groups.is_empty());
            seen.extend(section.groups.into_iter().flat_map(|group| group.listed));
            after = section.last.unwrap().to_string();
        }
        assert_eq!(seen, Vec::from_iter(own));
    }
}
