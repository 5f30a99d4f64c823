//! The previous voters' signatures: the check before a change, their collection, and what waits for them.

use raftbank_api::relay_problem::{Reason, RelayProblem, RelayRefusal};
use raftbank_api::{LeaderRequest, Write};

use super::*;
use crate::testing::{TICK_MS, linked};

/// Submits a change without letting time pass, and returns its token.
fn submit(cluster: &mut Cluster, at: usize, change: MemberChange, force: bool) -> u64 {
    let request = cluster::request("change", Operation::Member(change)).encode();
    cluster.send(at, NodeRequest::from(Write { force, ..Write::one(request) }).within(3_000))
}

/// Runs while the network loses the messages that `is_lost` selects by their receiver and content.
fn run_losing(cluster: &mut Cluster, ms: u64, is_lost: impl Fn(usize, &Body) -> bool) {
    for _ in 0..ms / TICK_MS {
        cluster.mono_ms += TICK_MS;
        for id in 0..cluster.hosts.len() {
            cluster.event(id, Event::Tick);
        }
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            if !is_lost(to, &decode(&payload).body) {
                cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
}

fn is_signature(_to: usize, body: &Body) -> bool {
    matches!(body, Body::HeadSigned { .. })
}

/// Returns two nodes and their leader. The other has applied its removal, but its signatures were lost.
fn with_unsigned_removal() -> (Cluster, usize) {
    let (mut cluster, leader) = Cluster::with_leader(2);
    submit(&mut cluster, leader, remove(1 - leader), false);
    run_losing(&mut cluster, 3_000, is_signature);
    assert!((0..2).all(|at| members(&cluster, at).unsigned().is_some()));
    (cluster, leader)
}

#[test]
fn voter_that_has_just_died_is_not_removed_if_it_must_sign() {
    for (size, is_noticed) in [(2, false), (2, true), (4, false), (4, true)] {
        let (mut cluster, leader) = Cluster::with_leader(size);
        for dead in (1..=size / 2).map(|offset| (leader + offset) % size) {
            cluster.isolate(dead);
            if is_noticed {
                cluster.event(leader, Event::Link(LinkChange::Down(NodeId::at(dead))));
            }
        }
        let reply = cluster.change_members(leader, "remove", remove((leader + 1) % size), false);
        assert_eq!(members(&cluster, leader).version(), 1, "{reply:?}");
        if is_noticed {
            assert_eq!(refusal_code(&reply), "no_majority_left");
        }
    }
}

#[test]
fn voter_that_has_just_died_does_not_count_for_the_resulting_quorum() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let alive = (leader + 1) % 3;
    let dead = (leader + 2) % 3;
    cluster.isolate(dead);
    let reply = cluster.change_members(alive, "remove", remove(alive), false);
    assert_eq!(refusal_code(&reply), "no_majority_left");
    assert!(format!("{reply:?}").contains(&format!("{} is down", name(dead as u8))), "{reply:?}");
}

#[test]
fn rekey_is_refused_if_the_old_key_is_needed_and_gone() {
    let (mut cluster, leader) = Cluster::with_leader(2);
    restart_with_keys(&mut cluster, 1 - leader, &[6]);
    assert_eq!(refusal_code(&cluster.change_members(leader, "rekey", rekey(1 - leader, 6), false)), "no_majority_left");
}

#[test]
fn promotion_waits_until_the_voters_can_sign() {
    let (mut cluster, leader) = Cluster::with_leader(2);
    assert!(is_committed(&cluster.change_members(leader, "add", add(2), false)));
    restart_with_keys(&mut cluster, 1 - leader, &[6]);
    cluster.join(2, leader);
    cluster.run_ms(3_000);
    assert_eq!(roles(&mut cluster, leader)[2].2, MemberPart::Joining);
    restart_with_keys(&mut cluster, 1 - leader, &[1 - leader]);
    assert_eq!((members(&cluster, leader).voters().count(), members(&cluster, leader).unsigned()), (3, None));
}

#[test]
fn change_is_signed_without_waiting_for_a_checkpoint() {
    for checkpoint_ms in [0, 12_000] {
        let mut cluster = Cluster::with_checkpoints(2, checkpoint_ms);
        let leader = cluster.leader();
        submit(&mut cluster, leader, remove(1 - leader), false);
        cluster.run_ms(3 * TICK_MS);
        assert_eq!((members(&cluster, leader).voters().count(), members(&cluster, leader).unsigned()), (1, None));
    }
}

#[test]
fn removed_voter_signs_although_it_gets_no_further_blocks() {
    let (mut cluster, leader) = with_unsigned_removal();
    let removed = 1 - leader;
    // After the restart it remembers only a root between the change and the leader's head.
    cluster.write(leader, "seen", credit("alice", 1));
    run_losing(&mut cluster, 200, is_signature);
    cluster.isolate(removed);
    cluster.restart(removed, |_| ());
    assert!(is_committed(&cluster.execute(leader, "missed", credit("alice", 1))));
    run_losing(&mut cluster, 2_000, |to, body| to == removed && matches!(body, Body::Consensus { .. }));
    assert_eq!(members(&cluster, leader).unsigned(), None);
}

#[test]
fn finalize_waits_for_a_removed_voter_to_sign() {
    let (mut cluster, leader) = Cluster::with_leader(2);
    let old = 1 - leader;
    cluster.isolate(old);
    cluster.restart(old, |config| config.level_max = 1);
    assert!(is_committed(&cluster.change_members(leader, "remove", remove(old), true)));
    let finalize = NodeRequest::from(LeaderRequest::Finalize { id: "finalize".to_owned(), level: 2 }).within(3_000);
    let token = cluster.send(leader, finalize.clone());
    cluster.run_ms(2_000);
    assert_eq!(refusal_code(&cluster.replies[leader][&token]), "change_under_way");

    let token = cluster.send(leader, finalize);
    cluster.blocked.clear();
    cluster.run_ms(2_000);
    assert!(is_committed(&cluster.replies[leader][&token]));
    assert_eq!(members(&cluster, leader).unsigned(), None);
}

#[test]
fn removed_node_asks_to_be_stopped_only_on_proof() {
    let (mut cluster, leader) = with_unsigned_removal();
    let removed = 1 - leader;
    cluster.isolate(removed);
    let cases = [(Reason::Problem(RelayProblem::StaleMembers), "keep it"), (Reason::Delisted, "stop it")];
    for (reason, advice) in cases {
        let LinkChange::Relays(mut relays) = linked(false) else { unreachable!() };
        relays[0].refused = Some(RelayRefusal::new(reason, "no"));
        cluster.event(removed, Event::Link(LinkChange::Relays(relays)));
        cluster.run_ms(3_000);
        let finding = cluster.status(removed).findings.into_iter().find(|finding| finding.check == "cluster.removed");
        let remedy = finding.unwrap().remedy.unwrap();
        assert!(remedy.starts_with(advice), "{remedy}");
    }
}
