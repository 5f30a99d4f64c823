//! Leadership transfers that clients request.

use raftbank_api::LeaderRequest;
use raftbank_ledger::MemberChange;

use super::*;
use crate::testing::name;
use crate::tests::cluster::signer;

/// Returns a cluster with an account, and its nodes with the leader first.
fn three_nodes() -> (Cluster, [usize; 3]) {
    let (cluster, leader) = Cluster::with_leader(3);
    (cluster, [leader, (leader + 1) % 3, (leader + 2) % 3])
}

fn request_transfer(cluster: &mut Cluster, at: usize, target: usize) -> u64 {
    cluster.send(at, NodeRequest::from(LeaderRequest::Lead(name(target as u8).to_string())).within(3_000))
}

/// Waits for the response: the new leader's term, or an error code.
fn response(cluster: &mut Cluster, at: usize, token: u64) -> Result<u64, String> {
    for _ in 0..400 {
        match cluster.replies[at].remove(&token) {
            Some(NodeReply::Leads { term, .. }) => return Ok(term),
            Some(NodeReply::Failed(error)) => return Err(error.code),
            Some(other) => panic!("{other:?}"),
            None => cluster.run_ms(10),
        }
    }
    panic!("no response")
}

fn is_leader(cluster: &Cluster, at: usize) -> bool {
    cluster.node(at).role().0 == Role::Leader && cluster.node(at).has_leader()
}

#[test]
fn target_is_the_leader_when_any_node_responds() {
    for at in 0..3 {
        for target in 0..3 {
            let (mut cluster, nodes) = three_nodes();
            let at = nodes[at];
            let target = nodes[target];
            let before = cluster.node(nodes[0]).role().2;
            let token = request_transfer(&mut cluster, at, target);
            let term = response(&mut cluster, at, token).unwrap();
            assert!(is_leader(&cluster, target));
            assert_eq!(term, if target == nodes[0] { before } else { before + 1 }, "one election, or none");
        }
    }
}

#[test]
fn payments_survive_a_transfer() {
    let (mut cluster, [old, new, other]) = three_nodes();
    cluster.stall_syncs(0..3);
    let mut writes = Vec::new();
    let mut target = None;
    for round in 0..40 {
        for at in 0..3 {
            writes.push((at, cluster.write(at, &format!("w{round}-{at}"), credit("alice", 1))));
        }
        if round == 20 {
            target = Some(request_transfer(&mut cluster, other, new));
        }
        cluster.sync();
        cluster.run_ms(10);
    }
    cluster.resume_syncs(0..3);
    response(&mut cluster, other, target.unwrap()).unwrap();
    assert!(is_leader(&cluster, new));
    assert!(!is_leader(&cluster, old));
    cluster.run_ms(1_000);
    for (at, token) in &writes {
        assert!(is_committed(&cluster.replies[*at][token]), "{:?}", cluster.replies[*at].get(token));
    }
    assert_eq!(cluster.balance_at(new, "alice"), Some(writes.len() as i128), "each once");
}

#[test]
fn impossible_transfer_is_refused_without_being_attempted() {
    let (mut cluster, [leader, silent, via]) = three_nodes();
    let token = cluster.send(via, NodeRequest::from(LeaderRequest::Lead("nobody".into())).within(3_000));
    assert_eq!(response(&mut cluster, via, token), Err("unknown_member".into()));
    let token = cluster.send(via, NodeRequest::from(LeaderRequest::Lead("no body".into())).within(3_000));
    assert_eq!(response(&mut cluster, via, token), Err("bad_name".into()));

    cluster.isolate(silent);
    cluster.run_ms(1_000);
    let token = request_transfer(&mut cluster, via, silent);
    assert_eq!(response(&mut cluster, via, token), Err("member_unreachable".into()));

    // It is back but far behind, and the leader does not wait for it to catch up.
    for round in 0..20 {
        let token = cluster.write(leader, &format!("w{round}"), credit("alice", 1));
        assert!(is_committed(&cluster.replies[leader][&token]));
    }
    cluster.stall_syncs([silent]);
    cluster.blocked.clear();
    cluster.run_ms(100);
    let token = request_transfer(&mut cluster, via, silent);
    assert_eq!(response(&mut cluster, via, token), Err("member_behind".into()));
    assert!(is_leader(&cluster, leader));
    assert!(cluster.successors[leader].is_empty());
}

#[test]
fn learner_cannot_become_the_leader() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let key = raftbank_ledger::MemberKey(signer(3, &genesis(3, 1)).verifier().public());
    let add = MemberChange::Add { name: name(3), key, votes: false };
    assert!(is_committed(&cluster.change_members(leader, "add", add, false)));
    let token = request_transfer(&mut cluster, leader, 3);
    assert_eq!(response(&mut cluster, leader, token), Err("no_vote".into()));
}

#[test]
fn leader_resumes_if_the_target_does_not_take_over() {
    let (mut cluster, [leader, target, other]) = three_nodes();
    // The target has caught up, and the leader has not noticed that the link is down.
    cluster.blocked.insert((leader, target));
    let token = request_transfer(&mut cluster, other, target);
    let delayed = cluster.write(other, "w", credit("alice", 1));
    assert!(!cluster.replies[other].contains_key(&delayed));
    assert_eq!(response(&mut cluster, other, token), Err("not_taken_over".into()));
    assert_eq!((is_leader(&cluster, leader), &cluster.successors[leader][..]), (true, &[NodeId::at(target)][..]));
    cluster.run_ms(100);
    assert!(is_committed(&cluster.replies[other][&delayed]), "the delayed write commits");
}

#[test]
fn concurrent_transfer_to_another_member_is_refused() {
    let (mut cluster, [leader, one, other]) = three_nodes();
    cluster.blocked.insert((leader, one));
    let first = request_transfer(&mut cluster, leader, one);
    let second = request_transfer(&mut cluster, leader, other);
    let again = request_transfer(&mut cluster, other, one);
    assert_eq!(response(&mut cluster, leader, second), Err("other_wish".into()));
    cluster.blocked.clear();
    assert!(response(&mut cluster, leader, first).is_ok());
    assert!(response(&mut cluster, other, again).is_ok());
    let second = request_transfer(&mut cluster, leader, other);
    assert!(response(&mut cluster, leader, second).is_ok());
    assert!(is_leader(&cluster, other));
}

#[test]
fn shutdown_during_a_transfer_still_finds_a_successor() {
    let (mut cluster, [leader, target, other]) = three_nodes();
    cluster.blocked.insert((leader, target));
    let token = request_transfer(&mut cluster, leader, target);
    cluster.event(leader, Event::Shutdown);
    cluster.run_ms(2_000);
    assert_eq!(cluster.exits[leader], Some((0, "stopped on request".to_owned())));
    assert!(cluster.replies[leader].contains_key(&token));
    assert_eq!(cluster.successors[leader], [NodeId::at(target), NodeId::at(other)]);
    assert!(is_leader(&cluster, other));
}

#[test]
fn transfer_times_out_without_a_quorum() {
    let (mut cluster, [leader, target, other]) = three_nodes();
    for at in [leader, target] {
        cluster.isolate(at);
    }
    cluster.run_ms(2_000);
    let token = request_transfer(&mut cluster, other, other);
    assert_eq!(response(&mut cluster, other, token), Err("timeout".into()));
}
