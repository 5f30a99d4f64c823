//! Nodes that have evicted old requests, and whose lookups may be slow.

use raftbank_api::{AccountReply, Consistency, LeaderRequest, STOPPING, StateQuery, Write};
use raftbank_ledger::{MemberChange, MemberKey, Original, Pending, PendingStatus, Step, Transaction};

use super::batches::pack;
use super::cluster::{money, request, signer, write};
use super::*;
use crate::archive::lookups::LOOKUPS_MAX;
use crate::testing::name;

fn id(id: &str) -> RequestId {
    RequestId::parse(id).unwrap()
}

fn evict_all(cluster: &mut Cluster) {
    for at in 0..cluster.hosts.len() {
        cluster.evict(at);
    }
}

/// Returns a cluster of three that has evicted `pay`, a credit of 100 to `alice` in block 2, with its leader and a
/// follower.
fn evicted() -> (Cluster, usize, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    assert!(is_committed(&cluster.execute(leader, "pay", credit("alice", 100))));
    evict_all(&mut cluster);
    assert!(cluster.nodes().all(|node| node.state().request(&id("pay")).is_none()));
    (cluster, leader, (leader + 1) % 3)
}

/// Sends a request and returns its response, which must arrive before any retry.
fn response(cluster: &mut Cluster, at: usize, request: NodeRequest) -> NodeReply {
    let token = cluster.send(at, request);
    cluster.run_ms(100);
    cluster.replies[at].remove(&token).expect("a response")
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

fn height(cluster: &Cluster, at: usize) -> u64 {
    cluster.node(at).state().tip().height
}

fn find(id: &str) -> NodeRequest {
    NodeRequest::read(StateQuery::Ids(vec![id.to_owned()]), Consistency::Local)
}

/// Returns the accounts and balances in the response to a duplicate.
fn balances(cluster: &mut Cluster, at: usize, id: &str, operation: Operation) -> Vec<(String, i128)> {
    let request = request(id, operation).encode();
    match response(cluster, at, NodeRequest::from(Write { with_details: true, ..Write::one(request) }).within(3_000)) {
        NodeReply::Executed(reply) if reply.written.duplicate => {
            reply.balances.into_iter().map(|after| (after.account, balance_of(&after.state))).collect()
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn evicted_id_is_a_duplicate_or_reused_at_every_node() {
    let (mut cluster, leader, follower) = evicted();
    for at in [leader, follower] {
        let again = response(&mut cluster, at, write("pay", credit("alice", 100), 3_000));
        assert_eq!(again, NodeReply::Written(committed(2, true)));
        assert_eq!(code(&response(&mut cluster, at, write("pay", credit("alice", 1), 3_000))), "id_reused");
        let reported = balances(&mut cluster, at, "pay", credit("alice", 100));
        assert_eq!(reported, [("alice".to_owned(), 100), ("world".to_owned(), -100)]);
        assert_eq!(cluster::position(&response(&mut cluster, at, find("pay"))), Some((2, 0)));
        assert_eq!(cluster::position(&response(&mut cluster, at, find("never"))), None);
    }
    assert_eq!(height(&cluster, leader), 2, "they need no block");
}

#[test]
fn batch_mixes_evicted_and_new_ids() {
    let (mut cluster, leader, follower) = evicted();
    for (at, new, height) in [(leader, "first", 3), (follower, "second", 4)] {
        let batch = pack(&[("pay", credit("alice", 100)), (new, credit("alice", 1)), ("open", credit("alice", 1))]);
        let NodeReply::WrittenMany { results, .. } = response(&mut cluster, at, batch) else { panic!() };
        assert_eq!(results[..2], [Ok(committed(2, true)), Ok(committed(height, false))]);
        assert_eq!(results[2].as_ref().unwrap_err().code, "id_reused");
    }
    cluster.assert_same_tips();
    assert_eq!(cluster.balance_at(follower, "alice"), Some(102));
}

#[test]
fn isolated_node_recognizes_an_evicted_id() {
    let (mut cluster, _, alone) = evicted();
    cluster.isolate(alone);
    cluster.run_ms(2_000);
    assert!(!cluster.node(alone).has_leader());
    let again = response(&mut cluster, alone, write("pay", credit("alice", 100), 3_000));
    assert_eq!(again, NodeReply::Written(committed(2, true)));
    assert_eq!(code(&response(&mut cluster, alone, write("pay", credit("alice", 1), 3_000))), "id_reused");
    assert_eq!(balances(&mut cluster, alone, "pay", credit("alice", 100))[0], ("alice".to_owned(), 100));
    assert_eq!(code(&cluster.execute(alone, "new", credit("alice", 1))), "no_leader");
}

#[test]
fn evicted_holds_and_refunds_still_count() {
    let (mut cluster, leader, follower) = evicted();
    let from = account("alice");
    let to = account("bob");
    let memo = String::new;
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
        assert!(is_committed(&cluster.execute(follower, id, operation)), "{id}");
        evict_all(&mut cluster);
    }
    assert!(is_committed(&cluster.execute(leader, "more", credit("alice", 1_000))));
    for at in [leader, follower] {
        let state = cluster.node(at).state();
        assert!(state.pendings().get(&id("hold")).is_none());
        assert!(state.returned(&id("pay")).is_none());
        assert_eq!(code(&cluster.execute(at, &format!("post-{at}"), post())), "already_posted");
        assert_ne!(code(&cluster.execute(at, &format!("refund-{at}"), refund(41))), "committed");
        assert_eq!(balances(&mut cluster, at, "post", post()), [("alice".to_owned(), 1_010), ("bob".to_owned(), 30)]);
        let ids = || vec!["hold".to_owned(), "pay".to_owned()];
        let NodeReply::Ids(held) =
            response(&mut cluster, at, NodeRequest::read(StateQuery::Ids(ids()), Consistency::Local))
        else {
            panic!()
        };
        let statuses: Vec<_> = held
            .rows
            .iter()
            .filter_map(|row| row.hold.as_ref())
            .map(|hold| Pending::decode(hold).unwrap().status)
            .collect();
        assert_eq!(statuses, [PendingStatus::Posted]);
        let refunds = response(&mut cluster, at, NodeRequest::read(StateQuery::Ids(ids()), Consistency::Local));
        assert_eq!(cluster::refunded(&refunds), [None, Some((60, "refund".to_owned()))]);
    }
    assert!(is_committed(&cluster.execute(follower, "rest", refund(40))));
    cluster.assert_same_tips();
}

#[test]
fn duplicate_has_the_balances_of_a_hold_that_is_evicted_during_its_lookup() {
    for is_leader in [true, false] {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let at = if is_leader { leader } else { (leader + 1) % 3 };
        let [from, to] = ["alice", "bob"].map(account);
        let memo = String::new;
        let hold =
            Operation::Pending { from, to, amount: money(30), timeout_ms: 600_000, memo: memo(), four_eyes: false };
        let step = Step::PartialPost { hold: id("hold"), amount: money(10), memo: memo() };
        let part = Operation::Transaction(Box::new(Transaction::new(vec![step], Vec::new())));
        for (id, operation) in
            [("pay", credit("alice", 100)), ("bob", open("bob")), ("hold", hold), ("part", part.clone())]
        {
            assert!(is_committed(&cluster.execute(leader, id, operation)), "{id}");
        }
        cluster.run_ms(100);
        evict_all(&mut cluster);

        cluster.slow_lookups.insert(at, Vec::new());
        let request = request("part", part).encode();
        let token =
            cluster.send(at, NodeRequest::from(Write { with_details: true, ..Write::one(request) }).within(3_000));
        cluster.run_ms(20);
        let late = cluster.slow_lookups.remove(&at).unwrap();
        assert_eq!(late.len(), 1);
        cluster.write(leader, "void", Operation::Void { pending: id("hold") });
        cluster.run_ms(100);
        evict_all(&mut cluster);
        for result in late {
            cluster.event(at, result);
        }
        cluster.run_ms(100);

        let balances = &cluster::executed(&cluster.replies[at][&token]).balances;
        assert!(balances.iter().map(|row| &row.account).eq(["alice", "bob"]), "{is_leader}: {balances:?}");
    }
}

#[test]
fn retried_membership_change_gets_its_original_outcome() {
    let (mut cluster, leader, follower) = evicted();
    let key = MemberKey(signer(3, &cluster.genesis).verifier().public());
    let add = || MemberChange::Add { name: name(3), key, votes: false };
    assert_eq!(cluster.change_members(leader, "add", add(), false), NodeReply::Written(committed(3, false)));
    cluster.join(3, leader);
    cluster.run_ms(1_000);
    evict_all(&mut cluster);
    for at in [leader, follower] {
        assert_eq!(cluster.change_members(at, "add", add(), false), NodeReply::Written(committed(3, true)));
        assert_eq!(code(&cluster.change_members(at, "other", add(), false)), "member_running");
    }
}

#[test]
fn retried_finalize_gets_its_original_outcome() {
    let (mut cluster, leader, follower) = evicted();
    let finalize = |id: &str| NodeRequest::from(LeaderRequest::Finalize { id: id.to_owned(), level: 2 }).within(3_000);
    assert_eq!(response(&mut cluster, leader, finalize("raise")), NodeReply::Written(committed(3, false)));
    evict_all(&mut cluster);
    for at in [leader, follower] {
        assert_eq!(response(&mut cluster, at, finalize("raise")), NodeReply::Written(committed(3, true)));
        assert_eq!(code(&response(&mut cluster, at, finalize("other"))), "already_finalized");
    }
}

#[test]
fn leader_sends_heartbeats_and_serves_reads_during_a_slow_lookup() {
    let (mut cluster, leader, follower) = evicted();
    let roles = |cluster: &Cluster| cluster.nodes().map(Node::role).collect::<Vec<_>>();
    let before = roles(&cluster);
    cluster.slow_lookups.insert(leader, Vec::new());
    let token = cluster.write_within(10_000, leader, "new", credit("alice", 1));
    cluster.run_ms(3_000);
    assert!(matches!(response(&mut cluster, follower, balance("alice")), NodeReply::Account(_)));
    assert_eq!((roles(&cluster), cluster.replies[leader].get(&token)), (before, None));
    assert_eq!(cluster.complete_lookups(leader), 1);
    assert_eq!(cluster.replies[leader][&token], NodeReply::Written(committed(3, false)));
}

#[test]
fn leader_deposed_during_a_lookup_forwards_the_request() {
    let (mut cluster, old, _) = evicted();
    cluster.slow_lookups.insert(old, Vec::new());
    let token = cluster.write_within(60_000, old, "new", credit("alice", 1));
    cluster.isolate(old);
    cluster.run_ms(3_000);
    let late = cluster.slow_lookups.remove(&old).unwrap();
    cluster.blocked.clear();
    cluster.run_ms(3_000);
    assert_eq!(cluster.replies[old][&token], NodeReply::Written(committed(3, false)));
    for result in late {
        cluster.event(old, result);
    }
    cluster.run_ms(100);
    assert_eq!((height(&cluster, old), cluster.balance_at(old, "alice")), (3, Some(101)));
}

#[test]
fn paused_follower_resumes_in_order() {
    let (mut cluster, leader, follower) = evicted();
    cluster.slow_lookups.insert(follower, Vec::new());
    cluster.write(leader, "first", credit("alice", 1));
    let local = || {
        NodeRequest::read(StateQuery::Account { account: "alice".into(), with_metadata: false }, Consistency::Local)
            .within(2_000)
    };
    cluster.run_ms(60);
    let early = cluster.send(follower, local());
    cluster.write(leader, "second", credit("alice", 1));
    cluster.run_ms(60);
    let late = cluster.send(follower, local());
    let seen = |cluster: &Cluster, token| match cluster.replies[follower].get(&token) {
        Some(NodeReply::Account(AccountReply { balance: reply, .. })) => Some(balance_of(&reply.state)),
        _ => None,
    };
    assert!(cluster.node(follower).is_paused());
    assert_eq!(
        (height(&cluster, leader), cluster.written[follower].len()),
        (4, 2),
        "only validated blocks are written"
    );
    assert_eq!((seen(&cluster, early), seen(&cluster, late)), (None, None));
    assert_eq!(cluster.complete_lookups(follower), 1);
    assert_eq!((seen(&cluster, early), seen(&cluster, late)), (Some(101), None));
    assert_eq!(cluster.complete_lookups(follower), 1);
    assert_eq!((seen(&cluster, late), cluster.node(follower).is_paused()), (Some(102), false));
    cluster.assert_same_tips();
}

#[test]
fn catching_up_follower_writes_no_state_ahead_of_its_log() {
    let (mut cluster, leader, follower) = evicted();
    cluster.isolate(follower);
    for number in 0..5 {
        cluster.write(leader, &format!("missed-{number}"), credit("alice", 1));
    }
    cluster.blocked.clear();
    // One message brings all five, committed. The harness checks the order of the writes.
    cluster.run_ms(1_000);
    assert_eq!(cluster.balance_at(follower, "alice"), Some(105));
}

#[test]
fn eviction_between_lookup_and_execution_causes_a_second_lookup() {
    let (mut cluster, leader, _) = evicted();
    assert!(is_committed(&cluster.execute(leader, "recent", credit("alice", 5))));
    cluster.slow_lookups.insert(leader, Vec::new());
    let batch = cluster.send(leader, pack(&[("new", credit("alice", 1)), ("recent", credit("alice", 5))]));
    let found = cluster.send(leader, find("recent"));
    cluster.evict(leader);
    assert_eq!(cluster.complete_lookups(leader), 2);
    assert!(!cluster.replies[leader].contains_key(&batch));
    assert!(!cluster.replies[leader].contains_key(&found));
    assert_eq!(cluster.complete_lookups(leader), 2);
    let results = vec![Ok(committed(4, false)), Ok(committed(3, true))];
    assert_eq!(cluster.replies[leader][&batch], NodeReply::WrittenMany { results, causes: Vec::new() });
    assert_eq!(cluster::position(&cluster.replies[leader][&found]), Some((3, 0)));
    assert_eq!(cluster.balance_at(leader, "alice"), Some(106));
}

#[test]
fn follower_repeats_a_lookup_that_an_eviction_overtook() {
    let (mut cluster, leader, follower) = evicted();
    assert!(is_committed(&cluster.execute(leader, "recent", credit("alice", 5))));
    cluster.slow_lookups.insert(follower, Vec::new());
    let token = cluster.send(follower, pack(&[("pay", credit("alice", 100)), ("recent", credit("alice", 5))]));
    cluster.evict(follower);
    assert_eq!([cluster.complete_lookups(follower), cluster.complete_lookups(follower)], [1, 1]);
    let results = vec![Ok(committed(2, true)), Ok(committed(3, true))];
    assert_eq!(cluster.replies[follower][&token], NodeReply::WrittenMany { results, causes: Vec::new() });
}

#[test]
fn timeout_during_a_lookup_does_not_invalidate_it() {
    let (mut cluster, leader, _) = evicted();
    cluster.slow_lookups.insert(leader, Vec::new());
    cluster.write(leader, "first", credit("alice", 1));
    let hasty = cluster.write_within(50, leader, "hasty", credit("alice", 1));
    let patient = cluster.write(leader, "patient", credit("alice", 1));
    // The next lookup is for the last two.
    assert_eq!(cluster.complete_lookups(leader), 1);
    cluster.write(leader, "later", credit("alice", 1));
    cluster.run_ms(100);
    assert_eq!(cluster.complete_lookups(leader), 1);
    assert_eq!(code(&cluster.replies[leader][&hasty]), "no_leader");
    assert_eq!(cluster.replies[leader].get(&patient), Some(&NodeReply::Written(committed(4, false))));
}

#[test]
fn lookups_for_clients_are_bounded() {
    let (mut cluster, _, alone) = evicted();
    cluster.isolate(alone);
    cluster.run_ms(2_000);
    cluster.slow_lookups.insert(alone, Vec::new());
    let tokens: Vec<u64> = (0..LOOKUPS_MAX).map(|_| cluster.send(alone, find("pay"))).collect();
    assert_eq!(code(&response(&mut cluster, alone, find("pay"))), "overloaded");
    assert_eq!(code(&response(&mut cluster, alone, write("new", credit("alice", 1), 50))), "no_leader");
    assert_eq!(cluster.complete_lookups(alone), LOOKUPS_MAX);
    assert!(tokens.iter().all(|token| cluster::position(&cluster.replies[alone][token]) == Some((2, 0))));
    cluster.send(alone, find("pay"));
    assert_eq!(cluster.complete_lookups(alone), 1, "there is room again");
}

#[test]
fn queries_by_id_delay_no_block_and_fail_on_shutdown() {
    let (mut cluster, leader, _) = evicted();
    cluster.slow_lookups.insert(leader, Vec::new());
    let tokens: Vec<u64> = (0..LOOKUPS_MAX).map(|_| cluster.send(leader, find("pay"))).collect();
    cluster.slow_lookups.remove(&leader);
    assert!(is_committed(&response(&mut cluster, leader, write("new", credit("alice", 1), 3_000))));
    cluster.event(leader, Event::Shutdown);
    cluster.run_ms(2_100);
    assert!(matches!(cluster.exits[leader], Some((0, _))));
    assert!(tokens.iter().all(|token| code(&cluster.replies[leader][token]) == STOPPING));
}
