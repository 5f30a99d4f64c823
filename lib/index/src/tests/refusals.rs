//! The index explains an old refusal as its execution did, and resolves refunds that the ledger accepts.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Decision, Outcome, Refusal};
use raftbank_query::explain;

use super::cases;
use super::chain::{SMALL, TestSink};
use super::random::Random;

#[test]
fn old_refusals_have_the_cause_that_execution_found() {
    let mut seen = BTreeSet::new();
    for seed in 0..cases(6, 24) {
        let (chain, _) = Random::chain(seed, 25, SMALL);
        for (block, before) in chain.blocks[1..].iter().zip(&chain.states) {
            let executed = before.execute(block.entries.iter().map(|entry| &entry.request), block.header.time_ms);
            let blames = BTreeMap::from_iter(executed.blames);
            let positions: Vec<_> = (0..block.entries.len() as u32).map(|index| (block.header.height, index)).collect();
            let causes = explain(&chain.view(), &positions, || Some(()), &TestSink::new(usize::MAX)).unwrap();
            for ((index, entry), cause) in (0..).zip(&block.entries).zip(causes) {
                let expected = match entry.request.transaction() {
                    Some(transaction) => (None, transaction.failure.clone().and_then(|failure| failure.account)),
                    None => blames.get(&index).map_or((None, None), |blame| (blame.leg, Some(blame.account.clone()))),
                };
                let found = (cause.leg, cause.account.as_deref().map(super::account));
                assert_eq!(found, expected, "seed {seed}: {entry:?}");
                seen.extend(found.1.map(|_| (entry.outcome.code(), found.0.is_some())));
            }
        }
    }
    for wanted in [("insufficient_funds", false), ("unknown_account", false), ("unknown_account", true)] {
        assert!(seen.contains(&wanted), "{wanted:?} is not among {seen:?}");
    }
}

#[test]
fn resolved_refund_leaves_nothing_and_its_retry_is_a_duplicate() {
    let mut committed = 0;
    for seed in 2..cases(6, 24) {
        let (mut chain, random) = Random::chain(seed, 15, SMALL);
        let entries = chain.blocks[1..].iter().flat_map(|block| &block.entries);
        let payments: Vec<_> = entries.flat_map(|entry| entry.ids()).map(ToString::to_string).collect();
        for payment in payments.into_iter().take(60) {
            let resolve = |chain: &super::chain::IndexedChain, name: &str| match chain.remainder(&payment, name) {
                Ok((refund, _)) => Some(refund),
                Err(code) if ["not_reversible", "unknown_request"].contains(&&*code) => None,
                Err(code) => panic!("{payment}: {code}"),
            };
            let name = format!("rest-{payment}");
            let Some(refund) = resolve(&chain, &name) else { continue };
            chain.push(random.time_ms, vec![refund]);
            let retry = chain.state().decide(&resolve(&chain, &name).unwrap());
            let Some(Decision::Duplicate { outcome, .. }) = retry else { panic!("{payment}: {retry:?}") };
            if outcome == Outcome::Committed {
                committed += 1;
                let again = chain.state().execute([resolve(&chain, "again").unwrap()], random.time_ms).decisions;
                let nothing_left = Outcome::Refused(Refusal::ExceedsOriginal);
                assert_eq!(again, [Decision::Included { index: 0, outcome: nothing_left }], "{payment}");
            }
        }
    }
    assert!(committed >= 5, "only {committed} refunds committed");
}
