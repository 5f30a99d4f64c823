use raftbank_client::AccountAfter;
use raftbank_ledger::{Account, AccountState, Asset, Balance};

fn balances_text(balances: Vec<AccountAfter>) -> Vec<String> {
    bankctl::internals::verbs::submit::balances::table(&balances, &[Some(false); 11], false)
}

fn after(account: &str, balance: Balance, held: Balance) -> AccountAfter {
    let state = AccountState::new(Asset::NONE, 0).with_balance(balance);
    AccountAfter { name: Account::parse(account).expect("a name"), state, held }
}

#[test]
fn balances_are_aligned_and_omit_world() {
    let text = balances_text(vec![after("alice", 1_060, 30), after("bob", 40, 0), after("world", -1_100, 0)]);
    assert_eq!(text, ["alice  1060    held 30, available 1030", "bob      40"]);
    assert!(balances_text(Vec::new()).is_empty());
    let many = |count| balances_text((0..count).map(|at| after(&format!("a{at}"), 0, 0)).collect());
    assert_eq!((many(11).len(), many(256).len()), (11, 11));
    assert_eq!(many(256)[10], "and 246 more: bankctl accounts");
}
