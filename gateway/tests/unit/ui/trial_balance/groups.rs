use std::collections::BTreeMap;

use raftbank_client::ledger::{Account, AccountState, Asset, Balance};
use raftbank_httpd::internals::ui::trial_balance::groups::*;

fn page<'a>(accounts: &BTreeMap<Account, AccountState>, prefix: &'a str, after: &'a str) -> Sections<'a> {
    let mut sections = Sections::new(prefix, after);
    accounts.iter().for_each(|(account, state)| sections.add(account.clone(), *state));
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
    let mut accounts = BTreeMap::from_iter(wallets.map(|(name, balance)| account(&name, eur, balance)));
    accounts.extend(
        [("fees:card", eur), ("fees:fx", usd), ("fees:wire", eur), ("user", eur), ("users", eur)]
            .map(|(name, asset)| account(name, asset, 7)),
    );
    let rows = |section: &Section| {
        let row = |group: &Group| format!("{} {} {}", group.prefix, group.sum.accounts, group.listed.len());
        Vec::from_iter(section.groups.iter().map(row))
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
    let assets = Vec::from_iter(('A'..='H').map(|last| Asset::new(&format!("XX{last}"), 0).unwrap()));
    let name = |at: usize| if at.is_multiple_of(3) { format!("n{at}") } else { format!("n{}:{at}", at / 20) };
    let accounts = BTreeMap::from_iter((0..2_000).map(|at| account(&name(at), assets[at % 8], at as Balance)));
    let first = page(&accounts, "", "");
    assert_eq!(first.by_asset.values().map(|section| section.groups.len()).sum::<usize>(), PAGE_GROUPS_MAX);

    let mut own = accounts.clone();
    own.retain(|_, state| state.asset == assets[0]);
    let (mut seen, mut after) = (Vec::new(), String::new());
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
