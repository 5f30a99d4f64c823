//! What the survivors of a lost quorum know about each other.

use raftbank_api::NodeQuery;
use raftbank_api::survivor::SurvivorReport;

use super::*;

pub fn report(cluster: &mut Cluster, at: usize) -> SurvivorReport {
    let token = cluster.send(at, NodeRequest::from(NodeQuery::Survivor));
    let NodeReply::Survivor(report) = &cluster.replies[at][&token] else { panic!("no report") };
    *report.clone()
}

#[test]
fn survivor_learns_of_an_acknowledged_block_that_no_survivor_knows_to_be_committed() {
    let (mut cluster, leader) = Cluster::pipelined(5);
    let [longer, shorter, lost, also_lost] = [1, 2, 3, 4].map(|offset| (leader + offset) % 5);
    cluster.run_ms(1_000);
    cluster.blocked.extend([(leader, shorter), (leader, also_lost)]);
    cluster.stall_syncs([lost]);
    let token = cluster.write(leader, "last", credit("alice", 1));
    cluster.run_ms(20);
    // The leader hears its quorum, but no survivor hears the leader again.
    cluster.blocked.insert((leader, longer));
    cluster.resume_syncs([lost]);
    cluster.run_ms(20);
    assert!(cluster.replies[leader].contains_key(&token), "the payment was acknowledged");
    for id in [leader, lost, also_lost] {
        cluster.isolate(id);
    }
    cluster.run_ms(5_000);

    let of_shorter = report(&mut cluster, shorter);
    let of_longer = report(&mut cluster, longer);
    assert_eq!((&of_shorter.leader, &of_longer.leader), (&None, &None));
    assert!(!of_shorter.has_quorum);
    assert_eq!(of_longer.end.committed, of_shorter.end.committed);
    assert!(of_longer.end.is_ahead_of(&of_shorter.end));
    let reachable: Vec<_> = of_shorter.peers.iter().filter(|peer| peer.is_reachable).map(|peer| peer.end).collect();
    assert_eq!((reachable, of_shorter.peers.len()), (vec![Some(of_longer.end)], 4));
}

#[test]
fn member_that_is_cut_off_from_the_leader_hears_of_it_from_a_follower() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let cut_off = (leader + 1) % 3;
    assert!(report(&mut cluster, cut_off).leader.is_some_and(|evidence| evidence.contains("leads it")));
    cluster.blocked.extend([(leader, cut_off), (cut_off, leader)]);
    cluster.run_ms(5_000);
    let evidence = report(&mut cluster, cut_off).leader;
    assert!(evidence.as_ref().is_some_and(|evidence| evidence.contains("follows that leader")), "{evidence:?}");
}
