//! Captures, voids and refunds are found by the metadata of their hold or payment, wherever its rows are.

use raftbank_api::{IndexQuery, NodeReply, Query, SearchQuery};
use raftbank_ledger::{Entry, Genesis, Metadata, Operation, Original, RelatedHold, Request};
use raftbank_query::{Matcher, Position, related_holds};

use crate::tests::chain::{IndexedChain, SMALL, genesis};
use crate::tests::random::Random;
use crate::tests::{account, cases, credit, id, money, request};

fn by_pair(key: &str, value: &str) -> SearchQuery {
    SearchQuery { metadata: vec![(key.to_owned(), value.to_owned())], limit: 1_000, ..SearchQuery::default() }
}

fn found(chain: &IndexedChain, request: &Query) -> Vec<String> {
    let (replies, NodeReply::Searched(end)) = chain.ask(request) else { panic!() };
    assert_eq!(end.next, None);
    let rows =
        replies.into_iter().flat_map(|reply| if let NodeReply::Movements { rows } = reply { rows } else { Vec::new() });
    rows.map(|row| Entry::decode(&row.entry).unwrap().request.id.to_string()).collect()
}

#[test]
fn refund_of_a_hold_is_found_by_the_metadata_of_hold_and_capture() {
    let tagged = |name: &str, operation, key: &str| -> Request {
        request(name, operation).with_metadata(Metadata::new([(key, "7")]).unwrap()).unwrap()
    };
    let from = account("alice");
    let to = account("world");
    let memo = String::new;
    let hold = Operation::Pending { from, to, amount: money(40), timeout_ms: 9_000, memo: memo(), four_eyes: false };
    let hold = tagged("hold", hold, "order");
    let post = Operation::Post { pending: id("hold"), amount: None, memo: memo() };
    let refund = Operation::Reverse { original: Box::new(Original::of(&hold)), amount: Some(money(5)), memo: memo() };
    let requests = [
        request("in", credit("alice", 100)),
        request("early", post.clone()),
        hold,
        tagged("capture", post, "invoice"),
        request("refund", refund),
    ];
    for (per_block, flushes) in [(requests.len(), false), (1, false), (1, true)] {
        let mut chain = IndexedChain::with(&Genesis { level: 2, ..genesis() }, crate::Limits::default());
        for batch in requests.chunks(per_block) {
            chain.push(2, batch.to_vec());
            if flushes {
                chain.indexer().flush().unwrap();
                chain.reopen();
            }
        }
        let search = |key| {
            found(
                &chain,
                &IndexQuery::Search(Box::new(raftbank_api::LineSearch::from(by_pair(key, "7")).into())).into(),
            )
            .join(" ")
        };
        assert_eq!(
            ["order", "invoice", ""].map(search),
            ["refund capture hold", "refund capture", "refund capture hold"]
        );
    }
}

#[test]
fn indexed_search_equals_a_scan_of_all_lines() {
    let mut inheriting = 0;
    for seed in 3..3 + cases(3, 20) {
        let (chain, _) = Random::chain(seed, 30, SMALL);
        let view = chain.view();
        let mut all = Vec::new();
        for block in &chain.blocks {
            for (index, entry) in (0..).zip(&block.entries) {
                all.push((entry, related_holds(&view, entry, Position::new(block.header.height, index)).unwrap()));
            }
        }
        for query in [by_pair("order", "a"), by_pair("shop", "b"), by_pair("", "A")] {
            let matcher = Matcher::new(&query);
            let matching =
                all.iter().rev().filter(|(entry, holds)| matcher.matches(entry, |id| RelatedHold::find(holds, id)));
            inheriting += matching.clone().filter(|(entry, _)| entry.request.metadata.is_empty()).count();
            let expected: Vec<_> = matching.map(|(entry, _)| entry.request.id.to_string()).collect();
            assert_eq!(
                found(
                    &chain,
                    &IndexQuery::Search(Box::new(raftbank_api::LineSearch::from(query.clone()).into())).into()
                ),
                expected,
                "seed {seed}"
            );
        }
    }
    assert!(inheriting > 0, "nothing was found by inherited metadata");
}
