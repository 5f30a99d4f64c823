//! Searches by tags find what a walk over all blocks finds, and read nothing else.

use std::collections::BTreeSet;

use raftbank_api::{IndexQuery, LineSearch, NodeReply, Query, SearchQuery, TagClause, TaggedSearch, Tags};
use raftbank_ledger::{Entry, LineKind, Operation, Original, Outcome, PendingStatus, RefundBalance, State};

use crate::keys;
use crate::tests::chain::{IndexedChain, SMALL, scratch};
use crate::tests::random::Random;
use crate::tests::{account, cases, credit, id, money, open, request};

/// The ids of all pages. Only they may have been read.
fn found(chain: &IndexedChain, clause: TagClause, patterns: &[&str]) -> Vec<String> {
    let mut tagged = TaggedSearch::from(LineSearch::from(SearchQuery { limit: 37, ..SearchQuery::default() }));
    tagged.clauses = vec![clause];
    tagged.patterns = patterns.iter().map(ToString::to_string).collect();
    let mut ids = Vec::new();
    let mut examined = 0;
    loop {
        let (replies, NodeReply::Searched(end)) = chain.ask(&Query::from(IndexQuery::Search(Box::new(tagged.clone()))))
        else {
            panic!()
        };
        for reply in replies {
            let NodeReply::Movements { rows } = reply else { continue };
            ids.extend(rows.iter().map(|row| Entry::decode(&row.entry).unwrap().request.id.to_string()));
        }
        tagged.search.query.before = end.next;
        examined += end.examined;
        if end.next.is_none() {
            assert_eq!(examined, ids.len() as u64);
            return ids;
        }
    }
}

#[test]
fn old_requests_are_found_across_windows_and_plain_transfers_have_no_rows() {
    let mut chain = super::chain(1_024);
    let memo = String::new;
    let from = || account("alice");
    let to = || account("shop:1");
    let pay = |name: &str, units| {
        request(name, Operation::Transfer { from: from(), to: to(), amount: money(units), memo: memo() })
    };
    let hold = |name: &str| {
        request(
            name,
            Operation::Pending {
                from: from(),
                to: to(),
                amount: money(1),
                timeout_ms: 9_000,
                memo: memo(),
                four_eyes: false,
            },
        )
    };
    let tag_bytes = |chain: &IndexedChain| {
        let mut bytes = 0;
        let count = |(_, row): crate::segment::Row| {
            bytes += row.len();
            Ok(())
        };
        chain.view().scan_prefix(&[keys::TAG], chain.head(), count).unwrap();
        bytes
    };
    chain.push(2, vec![request("o", open("shop:1")), request("in", credit("alice", 1_000)), pay("declined", 5_000)]);
    chain.push(2, (0..130).map(|at| hold(&format!("h{at}"))).collect());
    let before = tag_bytes(&chain);
    chain.push(2, (0..130).map(|at| pay(&format!("p{at}"), 2)).collect());
    for at in 0..520 {
        chain.push(2, Vec::from_iter((at % 100 == 0).then(|| pay(&format!("q{at}"), 1))));
    }
    assert_eq!(tag_bytes(&chain), before);

    let void = |at| request(&format!("v{at}"), Operation::Void { pending: id(&format!("h{at}")) });
    chain.push(2, (0..130).filter(|at| *at != 64).map(void).collect());
    let original = Box::new(Original::of(&pay("p63", 2)));
    chain.push(2, vec![request("r", Operation::Reverse { original, amount: Some(money(1)), memo: memo() })]);
    for patterns in [&[][..], &["shop:*"], &["nobody", "alice", "shop:1"]] {
        let found = |required: Tags, forbidden| found(&chain, required.without(forbidden), patterns);
        assert_eq!(found(Tags::REFUSED, Tags::NONE), ["declined"]);
        assert_eq!(found(Tags::main(LineKind::Hold as u8), Tags::HOLDS_ENDED), ["h64"]);
        assert_eq!(found(Tags::REFUNDED, Tags::REFUNDED_IN_FULL), ["p63"]);
        assert_eq!(found(Tags::main(LineKind::Transfer as u8), Tags::REFUNDED | Tags::REFUSED).len(), 135);
    }
    assert!(found(&chain, Tags::REFUSED.without(Tags::NONE), &["shoe*"]).is_empty());
}

#[test]
fn capture_reads_its_flushed_holds_entry_only_after_a_restart() {
    let hold = Operation::Pending {
        from: account("alice"),
        to: account("shop:1"),
        amount: money(1),
        timeout_ms: 9_000,
        memo: String::new(),
        four_eyes: false,
    };
    let capture = Operation::Post { pending: id("hold"), amount: None, memo: String::new() };
    for restarts in [false, true] {
        let mut chain = super::chain(1_024);
        chain.push(2, vec![request("o", open("shop:1")), request("in", credit("alice", 1))]);
        chain.push(2, vec![request("hold", hold.clone())]);
        chain.indexer().flush().unwrap();
        if restarts {
            chain.reopen();
        }
        chain.push(2, vec![request("capture", capture.clone())]);
        let view = chain.view();
        let was_read = view.tables.recent_finds.get(view.hash(&id("hold")), &id("hold")).is_some();
        assert_eq!(was_read, restarts);
        assert_eq!(found(&chain, (Tags::HOLD_CAPTURED | Tags::HOLDS_ENDED).without(Tags::NONE), &[]), ["hold"]);
    }
}

/// Indexes a chain anew, with a restart after each block, so that no cache knows the holds in its segments.
fn reindex_with_restarts(chain: &mut IndexedChain) {
    chain.dir = scratch();
    for block in std::mem::take(&mut chain.blocks) {
        chain.blocks.push(block);
        chain.reopen();
    }
}

fn expected(entry: &Entry, state: &State) -> Tags {
    if entry.outcome != Outcome::Committed {
        return Tags::REFUSED;
    }
    let holds: Vec<_> = entry.ids().filter_map(|id| state.pendings().get(id)).collect();
    let released = |status| holds.iter().any(|hold| hold.status == status && hold.posted == 0);
    let original = Original::of(&entry.request);
    let is_refunded = original.refundable(None).iter().any(|part| {
        let balance = RefundBalance::of(Some(&original), part, |id| state.pendings().get(id), |id| state.returned(id));
        balance.is_some_and(|balance| balance.left < balance.whole())
    });
    Tags::REFUNDED.when(is_refunded)
        | Tags::HOLDS_ENDED.when(!holds.is_empty() && holds.iter().all(|hold| !hold.is_open()))
        | Tags::HOLD_CAPTURED.when(holds.iter().any(|hold| hold.posted > 0))
        | Tags::HOLD_VOIDED.when(released(PendingStatus::Voided))
        | Tags::HOLD_EXPIRED.when(released(PendingStatus::Expired))
}

#[test]
fn tags_follow_the_ledger_in_random_histories() {
    for seed in 3..3 + cases(2, 60) {
        let (mut chain, _) = Random::chain(seed, 30, SMALL);
        if seed % 2 == 1 {
            reindex_with_restarts(&mut chain);
        }
        let entries = chain.blocks.iter().flat_map(|block| &block.entries);
        let all: Vec<_> = entries.map(|entry| (entry.request.id.to_string(), expected(entry, chain.state()))).collect();
        let unsure = BTreeSet::from_iter(found(&chain, (Tags::AMBIGUOUS | Tags::REFUNDED).without(Tags::NONE), &[]));
        for tag in [
            Tags::REFUSED,
            Tags::REFUNDED,
            Tags::HOLDS_ENDED,
            Tags::HOLD_CAPTURED,
            Tags::HOLD_VOIDED,
            Tags::HOLD_EXPIRED,
        ] {
            for clause in [tag.without(Tags::NONE), Tags::NONE.without(tag)] {
                let wanted = all
                    .iter()
                    .rev()
                    .filter(|(id, tags)| clause.admits(*tags | Tags::REFUNDED.when(unsure.contains(id))));
                assert_eq!(
                    found(&chain, clause, &[]),
                    wanted.map(|(id, _)| id.clone()).collect::<Vec<_>>(),
                    "seed {seed}: {clause:?}"
                );
            }
        }
    }
}
