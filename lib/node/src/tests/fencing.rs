//! Old copies and duplicates of a member stay out, and genuine members do not.

use raftbank_api::Finding;
use raftbank_api::fencing::{FenceCause, FencedNode, Incumbent};
use raftbank_consensus::Promise;
use raftbank_log::MemoryDisk;

use super::*;
use crate::LinkChange;
use crate::testing::linked;

fn boot(cluster: &mut Cluster, id: usize, disk: MemoryDisk) {
    cluster.disks[id] = disk;
    cluster.restart(id, |_| ());
}

fn cause(cluster: &Cluster, id: usize) -> Option<FenceCause> {
    cluster.node(id).fence().map(|fence| fence.cause)
}

fn finding(cluster: &Cluster, id: usize, check: &str) -> Option<Finding> {
    cluster.node(id).findings().into_iter().find(|finding| finding.check == check)
}

fn refuse(cluster: &mut Cluster, id: usize, process: u64) {
    cluster.event(id, Event::Incumbent(Incumbent { process, address: "10.0.0.13".to_owned() }));
}

/// Runs for a second on a network that loses all promises.
fn run_without_promises(cluster: &mut Cluster) {
    for _ in 0..100 {
        cluster.mono_ms += 10;
        for id in 0..3 {
            cluster.event(id, Event::Tick);
        }
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            if !matches!(decode(&payload).body, Body::Promises { .. }) {
                cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
}

#[test]
fn old_copy_of_a_leader_or_follower_stays_out_and_the_original_returns() {
    for offset in [0, 1] {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let id = (leader + offset) % 3;
        let snapshot = cluster.disks[id].snapshot();
        assert!(is_committed(&cluster.execute(leader, "real", credit("alice", 1))));
        let original = cluster.disks[id].clone();
        boot(&mut cluster, id, snapshot);

        let request = cluster::write("early", credit("alice", 100), 3_000);
        cluster.event(id, Event::Request { token: 900, request });
        run_without_promises(&mut cluster);
        assert_eq!(cluster.node(id).role().1, None, "it follows nobody before the check");
        let late = cluster.execute(id, "late", credit("alice", 100));
        assert_eq!(cause(&cluster, id), Some(FenceCause::OldCopy));
        assert!(matches!(&late, NodeReply::Failed(ApiError { code, .. }) if code == "fenced"), "{late:?}");
        for reply in [&late, &cluster.replies[id][&900]] {
            assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })), "{reply:?}");
        }
        let [only] = &cluster.node(id).findings()[..] else { panic!("one finding") };
        assert!(only.message.contains("runs from an old copy"));
        assert!(only.remedy.as_ref().unwrap().contains("cluster add"));

        boot(&mut cluster, id, original);
        assert!(is_committed(&cluster.execute(id, "back", credit("alice", 1))));
        assert_eq!(cluster.balance_at(id, "alice"), Some(2));
    }
}

#[test]
fn acknowledgement_counts_before_the_next_beacon() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let id = (leader + 1) % 3;
    let snapshot = cluster.disks[id].snapshot();
    cluster.write(leader, "last", credit("alice", 1));
    boot(&mut cluster, id, snapshot);
    cluster.deliver();
    assert_eq!(cause(&cluster, id), Some(FenceCause::OldCopy));
}

#[test]
fn power_cut_with_committed_records_unsynced_fences_nobody() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let id = (leader + 1) % 3;
    cluster.stall_syncs([id]);
    assert!(is_committed(&cluster.execute(leader, "a", credit("alice", 1))));
    assert_eq!(cluster.balance_at(id, "alice"), Some(1));
    let synced = cluster.disks[id].snapshot();
    boot(&mut cluster, id, synced);
    cluster.resume_all();
    assert!(is_committed(&cluster.execute(id, "b", credit("alice", 1))));
}

#[test]
fn node_is_checked_again_after_its_connections_broke() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let id = (leader + 1) % 3;
    cluster.event(id, Event::Link(linked(false)));
    cluster.connect(id);
    cluster.wire.clear();
    let request = cluster::write("early", credit("alice", 1), 3_000);
    cluster.event(id, Event::Request { token: 900, request });
    assert!(cluster.wire.is_empty(), "it forwards nothing yet");
    // As after a revert that included the machine's memory.
    let yours = Promise { index: 99, ..cluster.node(id).engine.promise() };
    cluster.event(id, Event::Link(LinkChange::Up(NodeId::at(leader))));
    let (_, _, question) =
        cluster.wire.drain(..).find(|(.., sent)| matches!(decode(sent).body, Body::Chain(_))).unwrap();
    cluster.event(leader, Event::Frame { from: NodeId::at(id), payload: question });
    let (_, _, answer) = cluster.wire.pop_front().unwrap();
    cluster.event(id, Event::Frame { from: NodeId::at(leader), payload: answer });
    cluster.inject(leader, id, Body::Promises { incarnation: None, yours, own: None });
    assert_eq!(cause(&cluster, id), Some(FenceCause::OldCopy));
}

#[test]
fn node_in_service_only_reports_its_accusers() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let accuser = (leader + 1) % 3;
    cluster.isolate(accuser);
    for _ in 0..8 {
        let yours = Promise { term: 50, index: 9_000, record_term: 50 };
        cluster.inject(accuser, leader, Body::Promises { incarnation: None, yours, own: None });
        refuse(&mut cluster, leader, 7);
        cluster.run_ms(500);
    }
    let message = finding(&cluster, leader, "cluster.copy").unwrap().message;
    assert!(message.contains("a copy of the cluster"), "{message}");
    assert!(message.contains("10.0.0.13"), "{message}");
    assert!(!cluster.node(leader).is_incumbent());
    assert!(is_committed(&cluster.execute(leader, "a", credit("alice", 1))));
}

#[test]
fn only_a_lasting_incumbent_fences_a_duplicate() {
    for (second_process, expected) in [(7, Some(FenceCause::Duplicate)), (8, None)] {
        let (mut cluster, leader) = Cluster::pipelined(3);
        let id = (leader + 1) % 3;
        assert!(cluster.node(id).is_incumbent());
        cluster.restart(id, |_| ());
        refuse(&mut cluster, id, 7);
        assert!(!is_committed(&cluster.execute(id, "suspect", credit("alice", 1))));
        refuse(&mut cluster, id, second_process);
        cluster.run_ms(9_000);
        assert_eq!(cause(&cluster, id), expected);
        assert_eq!(is_committed(&cluster.execute(id, "later", credit("alice", 1))), expected.is_none());
    }
}

#[test]
fn reports_of_fenced_nodes_are_bounded_and_expire() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    for host in 0..200 {
        let copy = FencedNode { member: 3, address: format!("10.0.1.{host}\n"), cause: FenceCause::Duplicate };
        cluster.event(leader, Event::Fenced(copy));
    }
    cluster.run_ms(2_000);
    let message = finding(&cluster, leader, "cluster.copy").unwrap().message;
    assert_eq!(message.matches("? is a duplicate of n3").count(), 16, "{message}");
    cluster.run_ms(7_000);
    assert_eq!(finding(&cluster, leader, "cluster.copy"), None);
}

#[test]
fn fenced_members_that_leave_no_quorum_are_told_the_survivor() {
    let (mut cluster, _) = Cluster::pipelined(3);
    let snapshots = [0, 1].map(|id| cluster.disks[id].snapshot());
    assert!(is_committed(&cluster.execute(2, "real", credit("alice", 1))));
    cluster.blocked = [(0, 1), (1, 0)].into();
    for (id, snapshot) in (0..).zip(snapshots) {
        boot(&mut cluster, id, snapshot);
        cluster.deliver();
    }
    cluster.isolate(2);
    cluster.run_ms(3_000);
    for member in [1, 2] {
        cluster.event(2, Event::Fenced(FencedNode { member, address: "10.0.0.1".into(), cause: FenceCause::OldCopy }));
    }
    cluster.run_ms(2_000);
    let survivors = finding(&cluster, 2, "cluster.copy").unwrap().remedy.unwrap();
    assert!(survivors.contains("new cluster from n3 (runbook.md, Quorum loss)"), "{survivors}");
    assert!(!survivors.contains("cluster add"), "{survivors}");
    let remedy = finding(&cluster, 0, "node.copy").unwrap().remedy.unwrap();
    assert!(remedy.contains("not reverted (n3,"), "{remedy}");
    assert!(remedy.contains("Quorum loss"), "{remedy}");
    assert!(!remedy.contains("`fenced`"), "{remedy}");
}
