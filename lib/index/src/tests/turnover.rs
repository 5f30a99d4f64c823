//! Turnover equals the sums over all lines of the chain, at any height and in pages of any size.

use std::collections::BTreeMap;

use raftbank_api::{NodeReply, Patterns, TurnoverGroup, TurnoverQuery, When};
use raftbank_ledger::{AccountState, Balance, Day, Operation};

use super::chain::{IndexedChain, TestSink, genesis};
use super::counts::Counting;
use super::model::Model;
use super::random::Random;
use super::{DAY, NOON, account, cases, credit, money, open, request};
use crate::Limits;

/// Opening balance, money in and money out, by key and asset code.
type Sums = Vec<((String, String), [Balance; 3])>;

fn expected(model: &Model<'_>, query: &TurnoverQuery) -> Sums {
    let patterns = Patterns::new(&query.patterns);
    let prefix = raftbank_query::ReportPrefix::parse(&query.prefix).unwrap();
    let mut sums = BTreeMap::<_, [Balance; 3]>::new();
    for moved in model.requests.iter().map(|booked| &booked.moved).filter(|moved| Some(moved.height) <= query.height) {
        let day = moved.entry.request.date.unwrap_or(Day::of(moved.time_ms));
        let is_before = Some(day.number()) < query.from;
        for line in moved.lines().into_iter().filter(|line| line.moved && day.number() <= query.to) {
            let units = Balance::from(line.amount);
            for (own, other, change) in [(&line.to, &line.from, units), (&line.from, &line.to, -units)] {
                let key = match query.group {
                    TurnoverGroup::Account => own.to_string(),
                    _ if is_before => continue,
                    TurnoverGroup::Day => day.to_string(),
                    TurnoverGroup::Month => day.to_string()[..7].to_owned(),
                    _ => other.to_string(),
                };
                if prefix.matches(own) && patterns.allow(own.as_str()) {
                    let row = sums.entry((key, line.amount.asset.code().to_owned())).or_default();
                    match (is_before, change > 0) {
                        (true, _) => row[0] += change,
                        (false, true) => row[1] += units,
                        (false, false) => row[2] += units,
                    }
                }
            }
        }
    }
    sums.into_iter().filter(|(_, figures)| *figures != [0; 3]).collect()
}

fn all_pages(chain: &IndexedChain, mut query: TurnoverQuery) -> Sums {
    let snapshot = chain.state().account_snapshot();
    let known = raftbank_query::NameOrder::default().of(&snapshot);
    let mut rows = Sums::new();
    loop {
        let reply = raftbank_query::turnover(&chain.view(), &known, &query, &TestSink::new(usize::MAX)).unwrap();
        let NodeReply::Turnover(page) = reply else { panic!("{reply:?}") };
        assert!(page.rows.len() <= query.limit as usize);
        for row in page.rows {
            assert_eq!(row.opening.is_some(), query.group == TurnoverGroup::Account);
            rows.push(((row.key, row.asset.0), [row.opening.unwrap_or(0), row.money_in, row.money_out]));
        }
        if !page.has_more {
            return rows;
        }
        query.after = rows.last().map(|(key, _)| key.clone());
    }
}

/// Compares random reports for the days around the chain's. Returns the number of rows.
fn compare(chain: &IndexedChain, random: &mut Random, prefixes: &[&str], count: u64) -> usize {
    let model = Model::new(&chain.blocks, &chain.states);
    let days = (chain.state().tip().time_ms - NOON) / DAY + 8;
    let mut rows = 0;
    for _ in 0..count {
        let mut ends = [0; 2].map(|_| Day::of(NOON - 4 * DAY + random.below(days) * DAY).number());
        ends.sort_unstable();
        let query = TurnoverQuery {
            prefix: random.pick(prefixes).to_owned(),
            patterns: if random.one_in(4) { vec!["a".into(), "abc*".into(), "usd".into()] } else { Vec::new() },
            from: Some(ends[0]).filter(|_| !random.one_in(4)),
            to: ends[1],
            group: random.pick(TurnoverGroup::ALL),
            height: Some(if random.one_in(2) { chain.head() } else { random.below(chain.head() + 1) }),
            limit: random.pick(&[1, 3, 1_000]),
            ..TurnoverQuery::default()
        };
        let expected = expected(&model, &query);
        assert_eq!(all_pages(chain, query.clone()), expected, "{query:?}");
        rows += expected.len();
    }
    rows
}

#[test]
fn turnover_equals_the_sums_of_the_lines() {
    for seed in 3..cases(4, 60) {
        let (chain, mut random) = Random::chain(seed, 120, Limits { flush_requests: 96, merge_segments: 3 });
        assert!(compare(&chain, &mut random, &["", "", "a", "a*", "world", "nobody"], 80) > 50, "seed {seed}");
    }
}

#[test]
fn digests_of_a_busy_account_are_split_at_the_span_and_the_height() {
    let mut random = Random::new(0);
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 4_000, merge_segments: 2 });
    for block in 0..60 {
        let pay = |number| {
            let debit = Operation::Debit { account: account("alice"), amount: money(1), memo: String::new() };
            let operation = if number % 3 == 2 { debit } else { credit("alice", 2) };
            // One value date, booked on the days before and after it.
            let date = (block % 2 == 0).then(|| Day::of(NOON + 2 * DAY));
            request(&format!("p{block}-{number}"), operation).dated(date).unwrap()
        };
        chain.push(NOON + block / 12 * DAY, (0..150).map(pay).collect());
    }
    let queries = cases(21, 60);
    assert!(compare(&chain, &mut random, &["alice"], queries) > queries as usize / 3);
}

#[test]
fn turnover_reads_only_the_backdated_payments_of_its_span() {
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 500, merge_segments: 2 });
    let start = NOON + 300 * DAY;
    let days_ago = |days: u64| Day::of(start - days * DAY);
    let names = ["alice", "bob", "carol"];
    chain.push(start, names[1..].iter().map(|name| request(name, open(name))).collect());
    for name in names {
        let pay = |days| request(&format!("{name}-{days}"), credit(name, 1)).dated(Some(days_ago(days))).unwrap();
        chain.push(start, (1..=300).map(pay).collect());
    }
    let query = TurnoverQuery {
        patterns: names.map(String::from).into(),
        from: Some(days_ago(110).number()),
        to: days_ago(101).number(),
        limit: 10,
        ..TurnoverQuery::default()
    };
    let snapshot = chain.state().account_snapshot();
    let known = raftbank_query::NameOrder::default().of(&snapshot);
    let source = Counting(chain.view(), 0.into());
    let reply = raftbank_query::turnover(&source, &known, &query, &TestSink::new(usize::MAX)).unwrap();
    let NodeReply::Turnover(page) = reply else { panic!("{reply:?}") };
    assert_eq!(page.rows.iter().map(|row| (row.opening, row.money_in)).collect::<Vec<_>>(), [(Some(190), 10); 3]);
    assert!(source.1.get() < 60, "{} reads for 30 payments", source.1.get());
}

#[test]
fn emptied_account_that_was_imported_has_a_past_balance_of_zero() {
    let mut chain = IndexedChain::with(&genesis(), Limits::default());
    let days_ago = |days: u64| Day::of(NOON - days * DAY);
    let debit = Operation::Debit { account: account("card"), amount: money(25), memo: String::new() };
    let history = [("in", credit("card", 25), 20), ("out", debit, 10)];
    let dated = history.map(|(id, operation, days)| request(id, operation).dated(Some(days_ago(days))).unwrap());
    chain.push(NOON, [request("open", open("card"))].into_iter().chain(dated).collect());
    let balance = |days| {
        let sink = TestSink::new(usize::MAX);
        raftbank_query::account_at(&chain.view(), "card", When::Day(days_ago(days).number()), &sink).unwrap();
        let reply = sink.replies.into_inner().pop().unwrap();
        let NodeReply::Accounts(reply) = reply else { panic!("{reply:?}") };
        reply.accounts.first().map(|(_, state)| AccountState::decode(state).unwrap().balance)
    };
    assert_eq!([25, 15, 5].map(balance), [None, Some(25), Some(0)]);
}
