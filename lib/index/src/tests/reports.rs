//! The streams of raw entries, on a ledger with backdated and future-dated payments and with holds that span months.

use raftbank_api::{
    AccountsReply, FailKind, IndexQuery, LineSearch, Listing, MovementRow, NodeReply, Query, REPLY_BYTES_MAX,
    SearchQuery, When,
};
use raftbank_ledger::{AccountState, Asset, Balance, Day, Entry, Leg, Operation, Original, Pending, Request};
use raftbank_query::Error;

use super::chain::{IndexedChain, TestSink, code};
use super::{DAY, NOON, account, cases, credit, money, open, request};

/// Times of the blocks: noon of 28 and 30 November, twice on 2 December, and on 4 December.
const TIMES: [u64; 5] = [NOON - 2 * DAY, NOON, NOON + 2 * DAY, NOON + 2 * DAY + 9, NOON + 4 * DAY];

fn transfer(from: &str, to: &str, amount: u64) -> Operation {
    Operation::Transfer { from: account(from), to: account(to), amount: money(amount), memo: String::new() }
}

fn hold(amount: u64, memo: &str) -> Operation {
    let from = account("alice");
    let to = account("bob");
    let amount = money(amount);
    let memo = memo.to_owned();
    Operation::Pending { from, to, amount, timeout_ms: 30 * DAY, memo, four_eyes: false }
}

fn post(id: &str, amount: u64) -> Operation {
    let pending = request(id, open("x")).id;
    Operation::Post { pending, amount: Some(money(amount)), memo: String::new() }
}

fn dated(id: &str, operation: Operation, day: u32) -> Request {
    request(id, operation).dated(Day::of_number(day)).expect("it moves money")
}

fn sample_chain() -> IndexedChain {
    let leg =
        |from, to, amount| Leg { from: account(from), to: account(to), amount: money(amount), memo: String::new() };
    let rent = request("rent", transfer("alice", "bob", 10));
    let original = Box::new(Original {
        metadata: Default::default(),
        id: rent.id.clone(),
        date: None,
        operation: rent.operation.clone(),
    });
    let back = Operation::Reverse { original, amount: Some(money(4)), memo: String::new() };
    let blocks = [
        vec![request("open-b", open("bob")), request("in", credit("alice", 100))],
        vec![
            rent,
            request("too-much", transfer("alice", "bob", 1_000)),
            request("hotel", hold(20, "two nights")),
            request("car", hold(5, "one day")),
        ],
        vec![
            dated("invoice", transfer("alice", "bob", 7), 20_261_130),
            request("check-out", post("hotel", 15)),
            request("cancel", Operation::Void { pending: request("car", open("x")).id }),
        ],
        vec![
            request("too-late", post("hotel", 1)),
            dated("gift", transfer("bob", "alice", 1), 20_261_205),
            request("linked", Operation::Linked { legs: vec![leg("alice", "bob", 1), leg("bob", "world", 2)] }),
            request("key", Operation::Put { key: vec![1], value: vec![2] }),
        ],
        vec![
            request("open-c", open("carol")),
            request("trust", Operation::Overdraft { account: account("bob"), asset: Asset::NONE, overdraft: 9 }),
            dated("salary", credit("carol", 3), 20_261_130),
            request("back", back),
        ],
    ];
    let mut chain = IndexedChain::begun();
    for (time_ms, requests) in TIMES.into_iter().zip(blocks) {
        chain.push(time_ms, requests);
    }
    chain
}

fn query(account: Option<&str>, from: Option<When>, to: Option<When>) -> Query {
    let search = SearchQuery { account: account.map(str::to_owned), from, to, limit: 1_000, ..SearchQuery::default() };
    IndexQuery::Search(Box::new(LineSearch::from(search).into())).into()
}

/// The requests that a search finds, oldest first.
fn ask(chain: &IndexedChain, query: &Query) -> Vec<MovementRow> {
    let (replies, last) = chain.ask(query);
    assert!(matches!(last, NodeReply::Searched(_)), "{query:?}: {last:?}");
    let rows = |reply| if let NodeReply::Movements { rows } = reply { rows } else { Vec::new() };
    replies.into_iter().flat_map(rows).rev().collect()
}

fn ids(rows: &[MovementRow]) -> Vec<String> {
    rows.iter().map(|row| Entry::decode(&row.entry).expect("canonical").request.id.to_string()).collect()
}

fn accounts_at(chain: &IndexedChain, account: Option<&str>, at: When) -> Vec<(String, AccountState)> {
    let (mut replies, _) = chain.ask(&Query::from(match account {
        Some(account) => Listing::Account(account.to_owned(), at),
        None => Listing::Accounts { prefix: String::new(), at: Some(at) },
    }));
    let reply = replies.pop().unwrap();
    let NodeReply::Accounts(AccountsReply { accounts, .. }) = reply else { panic!("{reply:?}") };
    let row = |(name, state): (String, Vec<u8>)| (name, AccountState::decode(&state).expect("canonical"));
    accounts.into_iter().map(row).collect()
}

fn balance_at(chain: &IndexedChain, account: &str, at: When) -> Balance {
    accounts_at(chain, Some(account), at).first().map_or(0, |(_, state)| state.balance)
}

fn day(number: u32) -> Option<When> {
    Some(When::Day(number))
}

#[test]
fn backdated_payment_belongs_to_its_value_date() {
    let chain = sample_chain();
    let alice = |from, to| ids(&ask(&chain, &query(Some("alice"), from, to))).join(" ");
    assert_eq!(alice(day(20_261_101), day(20_261_130)), "in rent too-much hotel car invoice");
    assert_eq!(alice(day(20_261_201), day(20_261_204)), "check-out cancel too-late linked back");
    // A gift with a future value date.
    assert_eq!(alice(day(20_261_205), None), "gift");
    assert_eq!([20_261_130, 20_261_204].map(|day| balance_at(&chain, "alice", When::Day(day))), [83, 71]);

    // By blocks it belongs to December, whatever its value date.
    let midnight = NOON + DAY / 2;
    assert_eq!(alice(Some(When::Time(NOON - 29 * DAY)), Some(When::Time(midnight))), "in rent too-much hotel car");
    assert!(alice(Some(When::Time(midnight)), None).starts_with("invoice "));
}

#[test]
fn capture_or_void_carries_its_hold_from_an_earlier_span() {
    let chain = sample_chain();
    for name in ["alice", "bob"] {
        let query = query(Some(name), Some(When::Height(3)), None);
        let rows = ask(&chain, &query);
        let related = |reply| if let NodeReply::RelatedHolds { rows } = reply { rows } else { Vec::new() };
        let related: Vec<_> = chain.ask(&query).0.into_iter().flat_map(related).collect();
        let pending = |row: &MovementRow| {
            let hold = related.iter().find(|hold| (hold.height, hold.index) == (row.height, row.index))?;
            Some((Pending::decode(&hold.pending).expect("canonical"), hold.memo.as_str()))
        };
        let holds: Vec<_> =
            ids(&rows).into_iter().zip(&rows).filter_map(|(id, row)| Some((id, pending(row)?))).collect();
        let found: Vec<_> = holds.iter().map(|(id, (pending, memo))| (id.as_str(), pending.amount, *memo)).collect();
        // The last one was refused: there was nothing left to capture.
        let wanted = [("check-out", 20, "two nights"), ("cancel", 5, "one day"), ("too-late", 20, "two nights")];
        assert_eq!(found, wanted.map(|(id, amount, memo)| (id, money(amount), memo)));
        for (_, (pending, _)) in holds {
            assert_eq!((pending.from.first().clone(), pending.to), (account("alice"), account("bob")));
            assert_eq!(pending.expires_ms, TIMES[1] + 30 * DAY);
        }
    }
}

#[test]
fn unknown_account_is_empty_and_invalid_name_is_refused() {
    let chain = sample_chain();
    assert_eq!(ask(&chain, &query(Some("mallory"), None, None)), []);
    assert_eq!(accounts_at(&chain, Some("mallory"), When::Height(5)), []);
    let at = Query::from(Listing::Account("a b".to_owned(), When::Height(5)));
    for query in [query(Some("a b"), None, None), at] {
        assert_eq!(code(&chain.last(&query)), (FailKind::Usage, "bad_name"));
    }
}

#[test]
fn invalid_span_is_refused() {
    let chain = sample_chain();
    let height = |height| Some(When::Height(height));
    let time = |time| Some(When::Time(time));
    let spans = [
        (height(3), height(2)),
        (height(6), None),
        (height(6), height(7)),
        (height(3), time(TIMES[1])),
        (time(TIMES[2]), height(2)),
        (time(TIMES[2]), time(TIMES[1])),
        // No block lies between them either way.
        (time(NOON + 2), time(NOON + 1)),
        (day(20_261_130), day(20_261_129)),
        (day(20_261_130), height(5)),
        (height(1), day(20_261_130)),
        (day(20_261_130), time(u64::MAX)),
        (day(20_260_230), None),
        (None, day(0)),
    ];
    for (from, to) in spans {
        for account in [None, Some("alice")] {
            let reply = chain.last(&query(account, from, to));
            assert_eq!(code(&reply), (FailKind::Usage, "bad_range"), "{from:?} to {to:?}");
        }
        let blocks = Query::from(IndexQuery::Blocks { from: from.unwrap_or(When::Height(0)), to });
        assert_eq!(code(&chain.last(&blocks)), (FailKind::Usage, "bad_range"), "{blocks:?}");
    }
    // Blocks have no value dates.
    let blocks = Query::from(IndexQuery::Blocks { from: When::Day(20_261_130), to: day(20_261_130) });
    assert_eq!(code(&chain.last(&blocks)), (FailKind::Usage, "bad_range"));
}

#[test]
fn span_without_a_block_is_empty() {
    let chain = sample_chain();
    let quiet = (When::Time(TIMES[1] + 1), When::Time(TIMES[2] - 1));
    let future = (When::Time(TIMES[4] + 1), When::Time(u64::MAX));
    for (from, to) in [quiet, future] {
        assert_eq!(ask(&chain, &query(Some("alice"), Some(from), Some(to))), []);
        assert_eq!(chain.last(&Query::from(IndexQuery::Blocks { from, to: Some(to) })), NodeReply::End { count: 0 });
    }
    assert_eq!(ask(&chain, &query(Some("alice"), day(20_261_201), day(20_261_201))), []);
}

#[test]
fn blocks_are_found_by_their_times() {
    let chain = sample_chain();
    let heights = |from, to| {
        let (replies, _) = chain.ask(&Query::from(IndexQuery::Blocks { from, to }));
        let height = |reply| match reply {
            NodeReply::Block { bytes } => raftbank_ledger::Block::decode(&bytes).expect("canonical").header.height,
            other => panic!("{other:?}"),
        };
        replies.into_iter().map(height).collect::<Vec<u64>>()
    };
    let time = When::Time;
    assert_eq!(heights(time(0), None), [0, 1, 2, 3, 4, 5]);
    assert_eq!(heights(time(TIMES[1]), Some(time(TIMES[2]))), [2, 3]);
    assert_eq!(heights(time(TIMES[1] + 1), Some(time(TIMES[4] - 1))), [3, 4]);
    assert_eq!(heights(When::Height(2), Some(time(TIMES[3]))), [2, 3, 4]);
    assert_eq!(heights(time(TIMES[3]), Some(When::Height(9))), [4, 5], "a future end means the head");
}

#[test]
fn past_accounts_match_their_states() {
    let chain = sample_chain();
    for (height, state) in (0..).zip(&chain.states) {
        let then: Vec<_> = state.accounts().map(|(name, state)| (name.to_string(), state)).collect();
        assert_eq!(accounts_at(&chain, None, When::Height(height)), then);
        if height > 0 {
            let time_ms = TIMES[usize::try_from(height).expect("small") - 1];
            assert_eq!(accounts_at(&chain, None, When::Time(time_ms)), then);
        }
    }
    let at_the_end_of = |number| {
        let accounts = accounts_at(&chain, None, When::Day(number));
        assert_eq!(accounts.iter().map(|(_, state)| state.balance).sum::<Balance>(), 0, "{number}");
        assert!(accounts.iter().all(|(_, state)| state.overdraft() == 0), "it has no value date");
        let known = accounts.into_iter().filter(|(name, _)| name != "world");
        known.map(|(name, state)| (name, state.balance)).collect::<Vec<_>>()
    };
    let named = |accounts: &[(&str, Balance)]| -> Vec<(String, Balance)> {
        accounts.iter().map(|(name, balance)| ((*name).to_owned(), *balance)).collect()
    };
    assert_eq!(at_the_end_of(20_261_127), named(&[("alice", 0)]));
    assert_eq!(at_the_end_of(20_261_128), named(&[("alice", 100), ("bob", 0)]));
    // Carol was paid for November before she had an account.
    assert_eq!(at_the_end_of(20_261_130), named(&[("alice", 83), ("bob", 17), ("carol", 3)]));
    assert_eq!(at_the_end_of(20_261_202), named(&[("alice", 67), ("bob", 31), ("carol", 3)]));
    assert_eq!(at_the_end_of(20_261_231), named(&[("alice", 72), ("bob", 26), ("carol", 3)]));

    let future = Query::from(Listing::Accounts { prefix: String::new(), at: Some(When::Height(6)) });
    assert_eq!(code(&chain.last(&future)), (FailKind::Refused, "unknown_block"));
}

#[test]
fn stream_stops_when_the_client_disconnects() {
    let chain = sample_chain();
    let sink = TestSink::new(0);
    let answer = chain.serve(&chain.view(), &query(Some("alice"), None, None), &sink);
    assert!(matches!(answer, Err(Error::Disconnected)), "{answer:?}");
    assert_eq!(sink.replies.borrow().len(), 0);
}

/// Each row carries its hold, so the rows are larger than the block.
#[test]
fn block_full_of_captures_is_split_into_several_replies() {
    let alice = "a".repeat(64);
    let bob = "b".repeat(64);
    let memo = "m".repeat(256);
    let mut chain = IndexedChain::begun();
    chain.push(2, vec![request("a", open(&alice)), request("b", open(&bob)), request("c", credit(&alice, 1 << 20))]);
    let id = |kind, number| format!("{kind}{number:0>50}");
    let holds = |number| {
        let from = account(&alice);
        let to = account(&bob);
        let amount = money(1);
        let memo = memo.clone();
        let hold = Operation::Pending { from, to, amount, timeout_ms: 9, memo, four_eyes: false };
        request(&id("hold", number), hold)
    };
    let part = cases(512, 4_096);
    for number in 0..4 {
        chain.push(2, (number * part..(number + 1) * part).map(holds).collect());
    }
    chain.push(2, (0..4 * part).map(|number| request(&id("post", number), post(&id("hold", number), 1))).collect());
    let query = query(Some(&alice), Some(When::Height(6)), None);
    let (replies, _) = chain.ask(&query);
    let longest = replies.iter().map(|reply| raftbank_codec::encode(reply).len()).max();
    let sink = TestSink::new(3);
    assert!(matches!(chain.serve(&chain.view(), &query, &sink), Err(Error::Disconnected)));
    assert_eq!(sink.replies.borrow().len(), 3, "a client that disconnects midway is sent no more");
    assert!(longest.is_some_and(|longest| longest < REPLY_BYTES_MAX as usize - 64), "{longest:?}");
    assert_eq!(ask(&chain, &query).len() as u64, (4 * part).min(1_000));
}
