//! Searches: what matches, paging, and the bound on their work. `replayed` compares random ones with a replay.

mod inherited;
mod tags;

use raftbank_api::{ACCOUNT_METADATA_KEY, IndexQuery, NodeReply, SearchEnd, SearchQuery};
use raftbank_ledger::{Entry, Genesis, Metadata, Operation, Request};

use super::chain::{IndexedChain, genesis};
use super::{account, credit, id, money, open, request};
use crate::Limits;

fn chain(flush_requests: u64) -> IndexedChain {
    IndexedChain::with(&Genesis { level: 2, ..genesis() }, Limits { flush_requests, merge_segments: 2 })
}

fn tagged(name: &str, operation: Operation, pairs: &[(&str, &str)]) -> Request {
    request(name, operation).with_metadata(Metadata::new(pairs.iter().copied()).unwrap()).unwrap()
}

fn page(chain: &IndexedChain, query: SearchQuery) -> (Vec<String>, SearchEnd) {
    let (replies, NodeReply::Searched(end)) =
        chain.ask(&IndexQuery::Search(Box::new(raftbank_api::LineSearch::from(query).into())).into())
    else {
        panic!()
    };
    let rows =
        replies.into_iter().flat_map(|reply| if let NodeReply::Movements { rows } = reply { rows } else { Vec::new() });
    (rows.map(|row| Entry::decode(&row.entry).unwrap().request.id.to_string()).collect(), end)
}

fn all() -> SearchQuery {
    SearchQuery { limit: 100, ..SearchQuery::default() }
}

fn pair(key: &str, value: &str) -> SearchQuery {
    SearchQuery { metadata: vec![(key.to_owned(), value.to_owned())], ..all() }
}

#[test]
fn text_matches_ids_accounts_memos_metadata_and_amounts_in_any_case() {
    let mut chain = chain(8);
    let from = account("Shop");
    let to = account("world");
    let memo = "Café GRÖSSE".to_owned();
    let hold = Operation::Pending { from, to, amount: money(70), timeout_ms: 9_000, memo, four_eyes: false };
    chain.push(
        2,
        vec![tagged("o1", open("Shop"), &[("tier", "Gold")]), tagged("top", credit("Shop", 500), &[("order", "X-17")])],
    );
    chain.push(2, vec![request("Hold", hold), tagged("o2", open("Shop"), &[("tier", "refused")])]);
    chain.push(2, vec![request("p", Operation::Post { pending: id("Hold"), amount: None, memo: String::new() })]);
    let found = |query| page(&chain, query).0.join(" ");
    let text = |text: &str| found(SearchQuery { text: text.to_owned(), ..all() });
    assert_eq!([text("hOLD"), text("CAFÉ grö"), text("70"), text("x-1")], ["p Hold", "p Hold", "p Hold", "top"]);
    assert_eq!([text("sHoP"), text("tier")], ["p o2 Hold top o1", ""]);
    assert_eq!(found(SearchQuery { amount: Some("500".to_owned()), account: Some("Shop".to_owned()), ..all() }), "top");
    assert_eq!(
        [pair("order", "X-17"), pair("", "x-17"), pair("order", "x-17"), pair("tier", "X-17")].map(found),
        ["top", "top", "", ""]
    );
    assert_eq!(found(pair(ACCOUNT_METADATA_KEY, "Shop")), "o1", "a refused open describes nothing");
}

#[test]
#[ignore = "slow"]
fn scan_is_bounded_and_resumes_while_metadata_takes_one_read() {
    let mut chain = chain(1 << 16);
    chain.push(2, vec![tagged("needle", open("needle"), &[("order", "17")])]);
    for block in 0..14 {
        chain.push(3 + block, (0..16_000).map(|index| request(&format!("{block}-{index}"), open("needle"))).collect());
    }
    let query = SearchQuery { text: "17".to_owned(), amount: None, author: Some("nobody".to_owned()), ..all() };
    let (first, end) = page(&chain, query.clone());
    assert!(first.is_empty(), "{end:?}");
    assert!(end.examined < 201_000, "{end:?}");
    assert_eq!(end.time_ms, 4, "{end:?}");
    let (_, rest) = page(&chain, SearchQuery { before: end.next, ..query });
    let requests: usize = chain.blocks.iter().map(|block| block.entries.len()).sum();
    assert_eq!((rest.next, end.examined + rest.examined), (None, requests as u64));

    let (found, end) = page(&chain, pair("order", "17"));
    assert_eq!((found, end.examined, end.next), (vec!["needle".to_owned()], 1, None));
}

#[test]
fn of_several_pairs_the_rarest_supplies_the_candidates() {
    let mut chain = chain(64);
    let order = |number: u32| {
        tagged(&format!("o{number}"), open("shop"), &[("channel", "web"), ("order", &number.to_string())])
    };
    chain.push(2, (0..300).map(order).collect());
    let [common, rare] = [pair("channel", "web"), pair("order", "7")].map(|query| query.metadata);
    for metadata in [[&common[..], &rare].concat(), [rare, common].concat()] {
        let (found, end) = page(&chain, SearchQuery { metadata, ..all() });
        assert_eq!((found, end.examined), (vec!["o7".to_owned()], 1));
    }
}

#[test]
fn pairs_are_found_in_order_whether_or_not_their_rows_are_flushed() {
    for flush_requests in [8, 1 << 16] {
        let mut chain = chain(flush_requests);
        for block in 0..5 {
            let order = |index: u64| {
                let number = format!("{}", 4 * block + index);
                tagged(&format!("o{number}"), open("shop"), &[("channel", "web"), ("order", &number)])
            };
            chain.push(2 + block, (0..4).map(order).collect());
        }
        let (first, end) = page(&chain, SearchQuery { limit: 6, ..pair("channel", "web") });
        let (rest, _) = page(&chain, SearchQuery { before: end.next, ..pair("channel", "web") });
        assert_eq!([first, rest].concat(), (0..20).rev().map(|number| format!("o{number}")).collect::<Vec<_>>());
        assert_eq!(page(&chain, pair("", "17")).0, ["o17"]);
    }
}
