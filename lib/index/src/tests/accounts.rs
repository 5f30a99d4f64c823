//! Lists of accounts.

use raftbank_api::{AccountQuery, NodeReply, Patterns, When};
use raftbank_ledger::{Account, AccountState, Asset, Day, Operation, State, Totals};
use raftbank_query::{NameOrder, Position, Source, listing};

use super::chain::{IndexedChain, TestSink, genesis};
use super::counts::Counting;
use super::{DAY, NOON, account, credit, id, money, open, request};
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
    let selections: [&[&str]; 5] =
        [&[], &["n1*", "n12*", "n7919", "alice", "w*"], &["n99*"], &["n", ""], &["*", "n5*"]];
    let accounts = order.of(&snapshot);
    for ((after, contains, limit), patterns) in
        queries.into_iter().flat_map(|query| selections.map(|each| (query, each)))
    {
        let patterns: Vec<_> = patterns.iter().map(ToString::to_string).collect();
        let allowed = Patterns::new(&patterns);
        let matching = all.iter().filter(|(name, _)| allowed.allow(name.as_str()) && name.as_str().contains(contains));
        let mut totals = Totals::default();
        for (_, state) in matching.clone() {
            totals.add(*state);
        }
        let mut later = matching.filter(|(name, _)| name.as_str() > after);
        let rows: Vec<_> =
            later.by_ref().take(limit as usize).map(|(name, state)| (name.to_string(), state.encode())).collect();
        let more = later.count() as u64;
        for counts_rest in [false, true] {
            let [after, contains] = [after, contains].map(str::to_owned);
            let patterns = patterns.clone();
            let query =
                AccountQuery { after, contains, patterns, limit, counts_rest, with_totals: true, ..Default::default() };
            let NodeReply::AccountPage(page) = listing::page(&accounts, &query) else { panic!("{query:?}") };
            assert_eq!((&page.accounts, page.totals), (&rows, Some(totals.encode())), "{query:?}");
            assert!(page.more == more || !counts_rest && (1..more).contains(&page.more), "{query:?}");
            assert_eq!(page.sums, [AccountState::new(Asset::NONE, 0).encode()]);
        }
    }
}

#[test]
fn pages_equal_a_scan_while_accounts_are_opened() {
    let mut chain = IndexedChain::with(&genesis(), Limits::default());
    let order = NameOrder::default();
    let mut numbers = (0_u64..).map(|number| number * 7_919 % 100_003);
    for count in [900, 900, 1] {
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
    raftbank_query::accounts_at(&chain.view(), &NameOrder::default().of(&known), "", at, &sink).unwrap();
    let reply = sink.replies.into_inner().pop().unwrap();
    let NodeReply::Accounts(reply) = reply else { panic!("{reply:?}") };
    let balances =
        reply.accounts.iter().map(|(name, state)| (name.as_str(), AccountState::decode(state).unwrap().balance));
    assert_eq!(balances.collect::<Vec<_>>(), [("bob", 5), ("world", -5)]);
}

#[test]
fn page_of_past_balances_reads_no_more_in_a_larger_ledger() {
    let costs = [300, 3_000].map(|count| {
        let mut chain = IndexedChain::with(&genesis(), Limits::default());
        let names = (0..count).map(|number| format!("n{number:04}"));
        chain.push(NOON, names.map(|name| request(&name, open(&name))).collect());
        let snapshot = chain.state().account_snapshot();
        let source = Counting(chain.view(), 0.into());
        let query = AccountQuery { after: "n0100".to_owned(), limit: 5, ..AccountQuery::default() };
        let at = When::Day(Day::of(NOON).number());
        let known = NameOrder::default().of(&snapshot);
        let reply = raftbank_query::page_at(&source, &known, &query, at, &TestSink::new(usize::MAX)).unwrap();
        let NodeReply::AccountPage(page) = reply else { panic!("{reply:?}") };
        assert_eq!((page.accounts[0].0.as_str(), page.accounts.len(), page.more), ("n0101", 5, 1));
        source.1.get()
    });
    assert_eq!(costs[0], costs[1]);
}

/// An account has a row for each day, and a pass seeks past the long runs of them.
#[test]
fn states_of_many_accounts_equal_those_of_each() {
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 700, merge_segments: 16 });
    let names = ["a", "b", "c", "d", "e", "f"];
    chain.push(NOON, names.map(|name| request(name, open(name))).into());
    for day in 1..120 {
        let active = names.iter().zip([1, 50, 1, 1, 7, 200]).filter(|(_, every)| day % every == 0);
        let credits = active.map(|(name, _)| request(&format!("{name}{day}"), credit(name, day)));
        chain.push(NOON + day * DAY, credits.collect());
    }
    let view = chain.view();
    for selected in [&["a", "b", "c", "d", "e", "f"][..], &["b", "bb", "e", "z"], &["a", "f"], &["d"], &[]] {
        let accounts: Vec<_> = selected.iter().map(|name| account(name)).collect();
        let accounts: Vec<_> = accounts.iter().collect();
        for position in (0..=chain.head()).step_by(7).map(Position::end_of) {
            let each: Vec<_> =
                accounts.iter().map(|name| Source::account_state(&view, name, position).unwrap()).collect();
            assert_eq!(Source::account_states(&view, &accounts, position).unwrap(), each, "{selected:?} {position:?}");
        }
    }
}
