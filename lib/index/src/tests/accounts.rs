//! Lists of accounts.

use raftbank_api::{AccountQuery, NodeReply, When};
use raftbank_ledger::{Account, AccountState, Asset, Day, Operation, State};
use raftbank_query::listing::{self, NameOrder};

use super::chain::{IndexedChain, TestSink, genesis};
use super::{NOON, account, credit, id, money, open, request};
use crate::Limits;

fn assert_pages(state: &State, order: &NameOrder) {
    let snapshot = state.account_snapshot();
    let unused = snapshot.unused_worlds.iter().map(|(account, state)| (account, *state));
    let mut all: Vec<(&Account, AccountState)> = state.accounts().chain(unused).collect();
    all.sort_by_key(|(account, _)| account.as_str());
    let queries = [
        ("", "", 3),
        ("", "", 0),
        ("n1", "", 50),
        (all[all.len() / 2].0.as_str(), "", 700),
        ("n9", "", 10_000),
        ("x", "", 5),
        ("n2", "77", 9),
    ];
    for (after, contains, limit) in queries {
        let query =
            AccountQuery { after: after.to_owned(), contains: contains.to_owned(), limit, ..AccountQuery::default() };
        let NodeReply::AccountPage(page) = listing::page(&snapshot, order, &query) else { panic!("{query:?}") };
        let mut matching = all.iter().filter(|(name, _)| name.as_str() > after && name.as_str().contains(contains));
        let rows: Vec<_> =
            matching.by_ref().take(limit as usize).map(|(name, state)| (name.to_string(), state.encode())).collect();
        assert_eq!((page.accounts, page.more), (rows, matching.count() as u64), "{query:?}");
        assert_eq!(page.sums, [AccountState::new(Asset::NONE, 0).encode()]);
    }
}

#[test]
fn pages_equal_a_scan_however_many_accounts_are_sorted() {
    let mut chain = IndexedChain::with(&genesis(), Limits::default());
    let order = NameOrder::default();
    let mut numbers = (0_u64..).map(|number| number * 7_919 % 100_003);
    // Below the threshold for sorting, above it, and with unsorted accounts behind the sorted ones.
    for count in [9_000, 9_000, 300] {
        let names = numbers.by_ref().take(count).map(|number| format!("n{number}"));
        chain.push(2, names.map(|name| request(&name, open(&name))).collect());
        assert_pages(chain.state(), &order);
    }
    chain.push(2, vec![request("in", credit("alice", 5))]);
    assert_pages(chain.state(), &order);
    // A snapshot that is older than the order.
    assert_pages(&chain.states[1], &order);
}

#[test]
fn world_first_used_by_a_capture_after_the_snapshot_is_listed() {
    let mut chain =
        IndexedChain::with(&raftbank_ledger::Genesis { accounts: Vec::new(), ..genesis() }, Limits::default());
    let from = account("world");
    let to = account("bob");
    let memo = String::new();
    let hold = Operation::Pending { from, to, amount: money(5), timeout_ms: 9, memo, four_eyes: false };
    chain.push(NOON, vec![request("bob", open("bob")), request("hold", hold)]);
    let known = chain.state().account_snapshot();
    chain.push(NOON, vec![request("post", Operation::Post { pending: id("hold"), amount: None, memo: String::new() })]);
    let at = When::Day(Day::of(NOON).number());
    let sink = TestSink::new(usize::MAX);
    raftbank_query::accounts_at(&chain.view(), &known, at, &sink).unwrap();
    let reply = sink.replies.into_inner().pop().unwrap();
    let NodeReply::Accounts(reply) = reply else { panic!("{reply:?}") };
    let balances =
        reply.accounts.iter().map(|(name, state)| (name.as_str(), AccountState::decode(state).unwrap().balance));
    assert_eq!(balances.collect::<Vec<_>>(), [("bob", 5), ("world", -5)]);
}
