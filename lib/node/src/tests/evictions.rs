//! Nodes that have evicted their past, and whose lookups may be slow.

use raftbank_api::STOPPING;
use raftbank_ledger::{MemberChange, MemberKey, Original, Pending, PendingStatus};

use super::bank::{money, request, signer, write};
use super::many::pack;
use super::*;
use crate::archive::lookups::LOOKUPS_MAX;
use crate::fuzzing::machine::name;

fn id(id: &str) -> RequestId {
    RequestId::parse(id).unwrap()
}

fn evict_all(bank: &mut Bank) {
    (0..bank.nodes.len()).for_each(|at| bank.evict(at));
}

/// A bank of three that has evicted `pay`, a credit of 100 to `alice` in block 2. Returns the leader and a follower, too.
fn evicted() -> (Bank, usize, usize) {
    let (mut bank, leader) = Bank::led(3);
    assert!(is_committed(&bank.outcome(leader, "pay", credit("alice", 100))));
    evict_all(&mut bank);
    assert!(bank.nodes.iter().all(|node| node.state().request(&id("pay")).is_none()));
    (bank, leader, (leader + 1) % 3)
}

/// Asks, and lets less time pass than it takes for a call to be sent again.
fn answer(bank: &mut Bank, at: usize, request: NodeRequest) -> NodeReply {
    let token = bank.ask(at, request);
    bank.run_ms(100);
    bank.replies[at].remove(&token).expect("an answer")
}

fn committed(height: u64, duplicate: bool) -> Written {
    Written { outcome: WriteOutcome::Committed, height, index: 0, duplicate }
}

fn code(reply: &NodeReply) -> &str {
    match reply {
        NodeReply::Failed(ApiError { code, .. })
        | NodeReply::Written(Written { outcome: WriteOutcome::Refused { code, .. }, .. }) => code,
        NodeReply::Written(_) => "committed",
        other => panic!("{other:?}"),
    }
}

fn height(bank: &Bank, at: usize) -> u64 {
    bank.nodes[at].state().tip().height
}

fn find(id: &str) -> NodeRequest {
    NodeRequest::Find { id: id.to_owned() }
}

/// The accounts and balances in the answer to a duplicate.
fn balances(bank: &mut Bank, at: usize, id: &str, operation: Operation) -> Vec<(String, i128)> {
    let request = request(id, operation).encode();
    match answer(bank, at, NodeRequest::WriteWithBalances { request, by: String::new(), timeout_ms: 3_000 }) {
        NodeReply::WrittenWithBalances { written: Written { duplicate: true, .. }, balances } => {
            balances.into_iter().map(|after| (after.account, balance_of(&after.state))).collect()
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn an_evicted_id_is_a_duplicate_or_reused_at_every_node() {
    let (mut bank, leader, follower) = evicted();
    for at in [leader, follower] {
        let again = answer(&mut bank, at, write("pay", credit("alice", 100), 3_000));
        assert_eq!(again, NodeReply::Written(committed(2, true)));
        assert_eq!(code(&answer(&mut bank, at, write("pay", credit("alice", 1), 3_000))), "id_reused");
        let told = balances(&mut bank, at, "pay", credit("alice", 100));
        assert_eq!(told, [("alice".to_owned(), 100), ("world".to_owned(), -100)]);
        assert_eq!(answer(&mut bank, at, find("pay")), NodeReply::Found { height: 2, index: 0 });
        assert_eq!(code(&answer(&mut bank, at, find("never"))), "unknown_request");
    }
    assert_eq!(height(&bank, leader), 2, "no block was spent on them");
}

#[test]
fn a_batch_mixes_evicted_and_new_ids() {
    let (mut bank, leader, follower) = evicted();
    for (at, new, height) in [(leader, "first", 3), (follower, "second", 4)] {
        let batch = pack(&[("pay", credit("alice", 100)), (new, credit("alice", 1)), ("open", credit("alice", 1))]);
        let NodeReply::WrittenMany { results } = answer(&mut bank, at, batch) else { panic!() };
        assert_eq!(results[..2], [Ok(committed(2, true)), Ok(committed(height, false))]);
        assert_eq!(results[2].as_ref().unwrap_err().code, "id_reused");
    }
    bank.same_heads();
    assert_eq!(bank.balance_at(follower, "alice"), Some(102));
}

#[test]
fn an_isolated_node_recognises_an_evicted_id() {
    let (mut bank, _, alone) = evicted();
    bank.isolate(alone);
    bank.run_ms(2_000);
    assert!(!bank.nodes[alone].has_leader());
    let again = answer(&mut bank, alone, write("pay", credit("alice", 100), 3_000));
    assert_eq!(again, NodeReply::Written(committed(2, true)));
    assert_eq!(code(&answer(&mut bank, alone, write("pay", credit("alice", 1), 3_000))), "id_reused");
    assert_eq!(balances(&mut bank, alone, "pay", credit("alice", 100))[0], ("alice".to_owned(), 100));
    assert_eq!(code(&bank.outcome(alone, "new", credit("alice", 1))), "no_leader");
}

#[test]
fn evicted_holds_and_refunds_still_count() {
    let (mut bank, leader, follower) = evicted();
    let (from, to, memo) = (account("alice"), account("bob"), String::new);
    let hold = Operation::Pending { from, to, amount: money(30), timeout_ms: 600_000, memo: memo(), four_eyes: false };
    let post = || Operation::Post { pending: id("hold"), amount: None, memo: memo() };
    let refund = |amount| {
        let original = Box::new(Original {
            metadata: Default::default(),
            id: id("pay"),
            date: None,
            operation: credit("alice", 100),
        });
        Operation::Reverse { original, amount: Some(money(amount)), memo: memo() }
    };
    for (id, operation) in [("bob", open("bob")), ("hold", hold), ("post", post()), ("refund", refund(60))] {
        assert!(is_committed(&bank.outcome(follower, id, operation)), "{id}");
        evict_all(&mut bank);
    }
    assert!(is_committed(&bank.outcome(leader, "more", credit("alice", 1_000))));
    for at in [leader, follower] {
        let state = bank.nodes[at].state();
        assert!(state.pendings().get(&id("hold")).is_none() && state.returned(&id("pay")).is_none());
        assert_eq!(code(&bank.outcome(at, &format!("post-{at}"), post())), "already_posted");
        assert_ne!(code(&bank.outcome(at, &format!("refund-{at}"), refund(41))), "committed");
        assert_eq!(balances(&mut bank, at, "post", post()), [("alice".to_owned(), 1_010), ("bob".to_owned(), 30)]);
        let ids = || vec!["hold".to_owned(), "pay".to_owned()];
        let NodeReply::Held(held) = answer(&mut bank, at, NodeRequest::HeldById { ids: ids() }) else { panic!() };
        let statuses: Vec<_> = held.rows.iter().map(|row| Pending::decode(&row.pending).unwrap().status).collect();
        assert_eq!(statuses, [PendingStatus::Posted]);
        let refunds = answer(&mut bank, at, NodeRequest::Returned { ids: ids() });
        assert_eq!(refunds, NodeReply::Returned { rows: vec![None, Some((60, "refund".to_owned()))] });
    }
    assert!(is_committed(&bank.outcome(follower, "rest", refund(40))));
    bank.same_heads();
}

#[test]
fn a_retried_member_change_gets_its_first_outcome() {
    let (mut bank, leader, follower) = evicted();
    let key = MemberKey(signer(3, &bank.genesis).verifier().public());
    let add = || MemberChange::Add { name: name(3), key, votes: false };
    assert_eq!(bank.change(leader, "add", add(), false), NodeReply::Written(committed(3, false)));
    bank.join(3, leader);
    bank.run_ms(1_000);
    evict_all(&mut bank);
    for at in [leader, follower] {
        assert_eq!(bank.change(at, "add", add(), false), NodeReply::Written(committed(3, true)));
        assert_eq!(code(&bank.change(at, "other", add(), false)), "member_running");
    }
}

#[test]
fn a_retried_finalize_gets_its_first_outcome() {
    let (mut bank, leader, follower) = evicted();
    let finalize = |id: &str| NodeRequest::Finalize { id: id.to_owned(), level: 2, force: false, timeout_ms: 3_000 };
    assert_eq!(answer(&mut bank, leader, finalize("raise")), NodeReply::Written(committed(3, false)));
    evict_all(&mut bank);
    for at in [leader, follower] {
        assert_eq!(answer(&mut bank, at, finalize("raise")), NodeReply::Written(committed(3, true)));
        assert_eq!(code(&answer(&mut bank, at, finalize("other"))), "already_finalized");
    }
}

#[test]
fn a_leader_sends_heartbeats_and_serves_reads_during_a_slow_lookup() {
    let (mut bank, leader, follower) = evicted();
    let roles = |bank: &Bank| bank.nodes.iter().map(Node::role).collect::<Vec<_>>();
    let before = roles(&bank);
    bank.slow_lookups.insert(leader, Vec::new());
    let token = bank.write_within(10_000, leader, "new", credit("alice", 1));
    bank.run_ms(3_000);
    assert!(matches!(answer(&mut bank, follower, balance("alice")), NodeReply::Balance(_)));
    assert_eq!((roles(&bank), bank.replies[leader].get(&token)), (before, None));
    assert_eq!(bank.answer_lookups(leader), 1);
    assert_eq!(bank.replies[leader][&token], NodeReply::Written(committed(3, false)));
}

#[test]
fn a_leader_that_is_deposed_during_a_lookup_forwards_the_call() {
    let (mut bank, old, _) = evicted();
    bank.slow_lookups.insert(old, Vec::new());
    let token = bank.write_within(60_000, old, "new", credit("alice", 1));
    bank.isolate(old);
    bank.run_ms(3_000);
    let late = bank.slow_lookups.remove(&old).unwrap();
    bank.cut.clear();
    bank.run_ms(3_000);
    assert_eq!(bank.replies[old][&token], NodeReply::Written(committed(3, false)));
    late.into_iter().for_each(|answer| bank.event(old, answer));
    bank.run_ms(100);
    assert_eq!((height(&bank, old), bank.balance_at(old, "alice")), (3, Some(101)));
}

#[test]
fn a_paused_follower_resumes_in_order() {
    let (mut bank, leader, follower) = evicted();
    bank.slow_lookups.insert(follower, Vec::new());
    bank.write(leader, "first", credit("alice", 1));
    let local = || NodeRequest::Balance { account: "alice".into(), local: true, timeout_ms: 2_000 };
    bank.run_ms(60);
    let early = bank.ask(follower, local());
    bank.write(leader, "second", credit("alice", 1));
    bank.run_ms(60);
    let late = bank.ask(follower, local());
    let seen = |bank: &Bank, token| match bank.replies[follower].get(&token) {
        Some(NodeReply::Balance(reply)) => Some(balance_of(&reply.state)),
        _ => None,
    };
    assert!(bank.nodes[follower].is_paused());
    assert_eq!((height(&bank, leader), bank.written[follower].len()), (4, 2), "nothing unchecked is written");
    assert_eq!((seen(&bank, early), seen(&bank, late)), (None, None));
    assert_eq!(bank.answer_lookups(follower), 1);
    assert_eq!((seen(&bank, early), seen(&bank, late)), (Some(101), None));
    assert_eq!(bank.answer_lookups(follower), 1);
    assert_eq!((seen(&bank, late), bank.nodes[follower].is_paused()), (Some(102), false));
    bank.same_heads();
}

#[test]
fn a_follower_that_catches_up_writes_no_state_ahead_of_its_log() {
    let (mut bank, leader, follower) = evicted();
    bank.isolate(follower);
    for number in 0..5 {
        bank.write(leader, &format!("missed-{number}"), credit("alice", 1));
    }
    bank.cut.clear();
    // One message brings all five, committed. The bank checks the order of the writes.
    bank.run_ms(1_000);
    assert_eq!(bank.balance_at(follower, "alice"), Some(105));
}

#[test]
fn an_eviction_between_lookup_and_execution_causes_a_second_lookup() {
    let (mut bank, leader, _) = evicted();
    assert!(is_committed(&bank.outcome(leader, "recent", credit("alice", 5))));
    bank.slow_lookups.insert(leader, Vec::new());
    let batch = bank.ask(leader, pack(&[("new", credit("alice", 1)), ("recent", credit("alice", 5))]));
    let found = bank.ask(leader, find("recent"));
    bank.evict(leader);
    assert_eq!(bank.answer_lookups(leader), 2);
    assert!(!bank.replies[leader].contains_key(&batch) && !bank.replies[leader].contains_key(&found));
    assert_eq!(bank.answer_lookups(leader), 2);
    let results = vec![Ok(committed(4, false)), Ok(committed(3, true))];
    assert_eq!(bank.replies[leader][&batch], NodeReply::WrittenMany { results });
    assert_eq!(bank.replies[leader][&found], NodeReply::Found { height: 3, index: 0 });
    assert_eq!(bank.balance_at(leader, "alice"), Some(106));
}

#[test]
fn a_follower_repeats_a_lookup_that_an_eviction_overtook() {
    let (mut bank, leader, follower) = evicted();
    assert!(is_committed(&bank.outcome(leader, "recent", credit("alice", 5))));
    bank.slow_lookups.insert(follower, Vec::new());
    let token = bank.ask(follower, pack(&[("pay", credit("alice", 100)), ("recent", credit("alice", 5))]));
    bank.evict(follower);
    assert_eq!([bank.answer_lookups(follower), bank.answer_lookups(follower)], [1, 1]);
    let results = vec![Ok(committed(2, true)), Ok(committed(3, true))];
    assert_eq!(bank.replies[follower][&token], NodeReply::WrittenMany { results });
}

#[test]
fn a_call_that_expires_during_a_lookup_does_not_void_it() {
    let (mut bank, leader, _) = evicted();
    bank.slow_lookups.insert(leader, Vec::new());
    bank.write(leader, "first", credit("alice", 1));
    let hasty = bank.write_within(50, leader, "hasty", credit("alice", 1));
    let patient = bank.write(leader, "patient", credit("alice", 1));
    // The next lookup is for the last two.
    assert_eq!(bank.answer_lookups(leader), 1);
    bank.write(leader, "later", credit("alice", 1));
    bank.run_ms(100);
    assert_eq!(bank.answer_lookups(leader), 1);
    assert_eq!(code(&bank.replies[leader][&hasty]), "no_leader");
    assert_eq!(bank.replies[leader].get(&patient), Some(&NodeReply::Written(committed(4, false))));
}

#[test]
fn lookups_for_clients_are_bounded() {
    let (mut bank, _, alone) = evicted();
    bank.isolate(alone);
    bank.run_ms(2_000);
    bank.slow_lookups.insert(alone, Vec::new());
    let tokens: Vec<u64> = (0..LOOKUPS_MAX).map(|_| bank.ask(alone, find("pay"))).collect();
    assert_eq!(code(&answer(&mut bank, alone, find("pay"))), "overloaded");
    assert_eq!(code(&answer(&mut bank, alone, write("new", credit("alice", 1), 50))), "no_leader");
    assert_eq!(bank.answer_lookups(alone), LOOKUPS_MAX);
    assert!(tokens.iter().all(|token| bank.replies[alone][token] == NodeReply::Found { height: 2, index: 0 }));
    bank.ask(alone, find("pay"));
    assert_eq!(bank.answer_lookups(alone), 1, "there is room again");
}

#[test]
fn reads_by_id_delay_no_block_and_are_answered_at_a_stop() {
    let (mut bank, leader, _) = evicted();
    bank.slow_lookups.insert(leader, Vec::new());
    let tokens: Vec<u64> = (0..LOOKUPS_MAX).map(|_| bank.ask(leader, find("pay"))).collect();
    bank.slow_lookups.remove(&leader);
    assert!(is_committed(&answer(&mut bank, leader, write("new", credit("alice", 1), 3_000))));
    bank.event(leader, Event::Shutdown);
    bank.run_ms(2_100);
    assert!(matches!(bank.stops[leader], Some((0, _))));
    assert!(tokens.iter().all(|token| code(&bank.replies[leader][token]) == STOPPING));
}
