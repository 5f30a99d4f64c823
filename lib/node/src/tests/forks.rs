//! Two ledgers are named and kept apart, and a stray node harms no quorum.

use raftbank_api::{Finding, NodeQuery, Reply};
use raftbank_consensus::Promise;
use raftbank_log::MemoryDisk;

use super::*;
use crate::message::ChainReport;
use crate::{Fork, LinkChange};

/// Starts another process on this disk, with the peers that are not blocked, and returns the previous disk.
fn boot(cluster: &mut Cluster, id: usize, disk: MemoryDisk) -> MemoryDisk {
    for other in (0..cluster.hosts.len()).filter(|other| *other != id) {
        cluster.event(other, Event::Link(LinkChange::Down(NodeId::at(id))));
    }
    cluster.wire.retain(|(from, to, _)| *from != id && *to != id);
    let previous = std::mem::replace(&mut cluster.disks[id], disk);
    cluster.next_token += 1;
    let seed = 1_000 + cluster.next_token;
    cluster.restart(id, |config| config.seed = seed);
    previous
}

fn restart(cluster: &mut Cluster, id: usize) {
    let disk = cluster.disks[id].clone();
    boot(cluster, id, disk);
}

/// Boots the first members together, and returns their previous disks.
fn boot_all(cluster: &mut Cluster, disks: Vec<MemoryDisk>) -> Vec<MemoryDisk> {
    (0..).zip(disks).map(|(id, disk)| boot(cluster, id, disk)).collect()
}

fn snapshots(cluster: &Cluster, count: usize) -> Vec<MemoryDisk> {
    cluster.disks[..count].iter().map(MemoryDisk::snapshot).collect()
}

/// Commits this many blocks through n1.
fn pay(cluster: &mut Cluster, name: &str, blocks: u64) {
    cluster.run_ms(1_000);
    for number in 0..blocks {
        let token = cluster.write(0, &format!("{name}-{number}"), credit("alice", 1));
        cluster.run_ms(100);
        assert!(is_committed(&cluster.replies[0][&token]), "{name}-{number}");
    }
    cluster.run_ms(1_000);
}

fn checks(cluster: &Cluster, id: usize) -> Vec<String> {
    cluster.node(id).findings().into_iter().map(|Finding { check, .. }| check).collect()
}

fn fork(last_common: u64, others: &[&str]) -> Fork {
    Fork { last_common: Some(last_common), others: others.iter().map(|name| (*name).to_owned()).collect() }
}

/// Reverts n1 and n2 while n3 is cut off. Returns the height of the last common block.
fn revert_pair(cluster: &mut Cluster, lost_blocks: u64, new_blocks: u64) -> u64 {
    pay(cluster, "common", 9);
    let common = cluster.node(0).state().tip().height;
    let old = snapshots(cluster, 2);
    pay(cluster, "lost", lost_blocks);
    cluster.isolate(2);
    boot_all(cluster, old);
    pay(cluster, "new", new_blocks);
    common
}

#[test]
fn late_frames_of_a_lost_process_do_not_vouch_for_its_successor() {
    let (mut cluster, _) = Cluster::pipelined(3);
    let peer = NodeId::at(1);
    cluster.event(0, Event::Link(LinkChange::Down(peer)));
    for is_renewal in [false, true] {
        cluster.run_ms(1_000);
        assert!(cluster.node(0).peers.works_with(peer));
        cluster.event(0, Event::Link(LinkChange::Up(peer)));
        assert_eq!(cluster.node(0).peers.works_with(peer), is_renewal);
    }
}

#[test]
fn reverted_quorum_and_intact_member_both_name_the_fork() {
    for (lost_blocks, new_blocks) in [(20, 3), (3, 20), (5, 5), (5, 0)] {
        for is_restarted in [false, true] {
            println!("{lost_blocks} blocks lost, {new_blocks} new, n3 restarts: {is_restarted}");
            let (mut cluster, _) = Cluster::pipelined(3);
            let common = revert_pair(&mut cluster, lost_blocks, new_blocks);
            let intact = cluster.node(2).state().tip().hash;
            if is_restarted {
                restart(&mut cluster, 2);
            }
            let term = cluster.node(0).role().2;
            cluster.blocked.clear();
            cluster.run_ms(4_000);

            assert_eq!(cluster.node(2).fork(), Some(&fork(common, &["n1", "n2"])));
            for id in 0..3 {
                assert_eq!(checks(&cluster, id), ["cluster.forked"], "n{}", id + 1);
                assert_eq!(cluster.node(id).fence(), None);
            }
            assert_eq!(cluster.node(0).fork(), Some(&fork(common, &["n3"])));
            assert_eq!(cluster.node(0).role().2, term, "the stray node causes no election");
            pay(&mut cluster, "later", 25);
            assert_eq!(cluster.node(2).state().tip().hash, intact);
            assert_eq!(checks(&cluster, 0), ["cluster.forked"], "the longer chain does not end it");

            let read = cluster.send(2, balance("alice"));
            let write = cluster.write(2, "stray", credit("alice", 1));
            cluster.run_ms(20);
            for token in [read, write] {
                let error = cluster.replies[2][&token].error().unwrap();
                assert_eq!((error.kind, error.code.as_str()), (FailKind::NotExecuted, "forked"));
            }
            assert_eq!(cluster.exits, [None, None, None]);
        }
    }
}

#[test]
fn forked_node_confirms_no_retry_once_it_is_isolated() {
    let (mut cluster, _) = Cluster::pipelined(3);
    revert_pair(&mut cluster, 3, 2);
    let watch = cluster.send(2, NodeRequest::from(NodeQuery::Watch(raftbank_api::Interest::Blocks)));
    cluster.blocked.clear();
    cluster.run_ms(4_000);
    assert_eq!(cluster.replies[2][&watch].error().unwrap().code, "forked");
    cluster.isolate(2);
    cluster.run_ms(5_000);
    let retry = cluster.write(2, "lost-0", credit("alice", 1));
    cluster.run_ms(20);
    assert_eq!(cluster.replies[2][&retry].error().map(|error| error.code.as_str()), Some("forked"));
    assert_eq!(checks(&cluster, 2), ["cluster.forked"]);

    // A peer that is heard again, but has not shown its chain yet, is no quorum.
    cluster.event(2, Event::Link(LinkChange::Down(NodeId::at(0))));
    cluster.inject(0, 2, Body::Survey { asked_ms: 0 });
    assert!(cluster.node(2).is_reachable(NodeId::at(0)));
    assert!(cluster.node(2).refusal().is_some());
}

#[test]
fn old_roots_are_read_from_disk_and_a_stray_node_fences_no_restarted_member() {
    let (mut cluster, _) = Cluster::pipelined(3);
    let common = revert_pair(&mut cluster, 20, 7);
    // Only n3 remembers anything now, and the first that each of the pair hears is n3's memory of it.
    cluster.blocked = [(0, 1), (1, 0)].into();
    restart(&mut cluster, 0);
    restart(&mut cluster, 1);
    let yours = Promise { term: 50, index: 9_000, record_term: 50 };
    cluster.inject(2, 0, Body::Promises { incarnation: None, yours, own: None });
    cluster.run_ms(4_000);
    assert_eq!(cluster.node(0).fork(), Some(&fork(common, &["n3"])));
    assert!(cluster.nodes().all(|node| node.fence().is_none()));
    cluster.blocked.clear();
    pay(&mut cluster, "later", 1);
}

#[test]
fn shorter_chain_that_has_agreed_is_compared_again_when_it_grows() {
    let (mut cluster, _) = Cluster::pipelined(3);
    pay(&mut cluster, "common", 2);
    let log = cluster.node(2).state().log();
    let size = log.size();
    let root = log.root();
    let committed = cluster.node(2).engine.committed();
    pay(&mut cluster, "lost", 8);
    cluster.isolate(2);
    // The old roots are now only on disk.
    restart(&mut cluster, 2);
    for (size, root, is_refused) in [(size, root.0, false), (size + 1, [7; 32], true)] {
        let report = ChainReport { process: 77, committed, size, root: (size, root), wants: None, verdict: None };
        cluster.inject(0, 2, Body::Chain(report));
        cluster.run_ms(20);
        assert_eq!(cluster.node(2).peers.conflicting(&cluster.node(2).cx).count(), usize::from(is_refused));
    }
}

#[test]
fn stored_fork_is_reported_at_once_without_the_other_side() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    cluster.hosts[leader].node.set_fork(fork(7, &["n4", "n5"]));
    cluster.run_ms(100);
    let [finding] = &cluster.node(leader).findings()[..] else { panic!("one finding") };
    assert!(finding.message.contains("than n4 and n5 after block 7"), "{}", finding.message);
    assert!(is_committed(&cluster.execute(leader, "a", credit("alice", 1))));
}

/// Runs copies of all machines in isolation, and then production. Returns the disk of n3's clone.
fn clone_with_own_history(cluster: &mut Cluster) -> MemoryDisk {
    let images = snapshots(cluster, 3);
    let production = boot_all(cluster, images);
    pay(cluster, "staging", 30);
    let clone = boot_all(cluster, production).remove(2);
    pay(cluster, "production", 5);
    clone
}

#[test]
fn clone_of_a_remembered_member_is_fenced_and_raises_no_fork() {
    let (mut cluster, _) = Cluster::pipelined(3);
    let clone = clone_with_own_history(&mut cluster);
    let original = boot(&mut cluster, 2, clone);
    pay(&mut cluster, "beside", 30);
    assert_eq!(checks(&cluster, 2), ["node.copy"]);
    boot(&mut cluster, 2, original);
    pay(&mut cluster, "back", 1);
    cluster.assert_same_tips();
    assert!(cluster.nodes().all(|node| node.fork().is_none() && node.fence().is_none()));
}

#[test]
fn promises_of_a_clone_that_nobody_can_tell_from_its_member_fence_nobody() {
    let (mut cluster, _) = Cluster::pipelined(3);
    let clone = clone_with_own_history(&mut cluster);
    cluster.isolate(2);
    restart(&mut cluster, 0);
    restart(&mut cluster, 1);
    let original = boot(&mut cluster, 2, clone);
    cluster.blocked.clear();
    pay(&mut cluster, "beside", 30);
    assert_eq!(checks(&cluster, 0), ["cluster.forked"], "it may be the only intact member");
    boot(&mut cluster, 2, original);
    pay(&mut cluster, "back", 1);
    assert_eq!(cluster.node(2).fence(), None);
    cluster.assert_same_tips();
}

#[test]
fn leader_refuses_a_member_that_has_committed_more_than_its_log_holds() {
    let (mut cluster, leader) = Cluster::pipelined(3);
    let own = cluster.node(leader).engine.committed();
    let ahead = Promise { index: own.index + 1, ..own };
    assert!(cluster.node(leader).engine.contradicts(ahead));
    assert!(!cluster.node(leader).engine.contradicts(Promise { term: own.term + 1, ..ahead }), "it may be deposed");
    cluster.run_ms(100);
    assert!(!cluster.node((leader + 1) % 3).engine.contradicts(ahead), "a follower may lag");
}

#[test]
fn standby_is_not_behind_a_longer_fork() {
    let (mut cluster, leader, standby) = members::with_learner();
    cluster.execute(leader, "open", open("alice"));
    pay(&mut cluster, "common", 1);
    let old = snapshots(&cluster, 2);
    cluster.isolate(standby);
    pay(&mut cluster, "lost", 20);
    cluster.blocked.clear();
    cluster.isolate(2);
    boot_all(&mut cluster, old);
    pay(&mut cluster, "new", 3);
    cluster.blocked.clear();
    for _ in 0..2 {
        cluster.run_ms(10_000);
        assert_eq!(cluster.node(standby).state().tip().hash, cluster.node(0).state().tip().hash);
        assert!(!checks(&cluster, standby).contains(&"cluster.behind".to_owned()));
        cluster.isolate(2);
        cluster.wire.clear();
        cluster.event(standby, Event::Link(LinkChange::Down(NodeId::at(2))));
    }
}

#[test]
fn survivor_names_a_forked_peer_and_claims_no_height_for_it_once_it_is_gone() {
    let (mut cluster, _) = Cluster::pipelined(3);
    revert_pair(&mut cluster, 3, 2);
    cluster.blocked.clear();
    restart(&mut cluster, 2);
    cluster.run_ms(5_000);
    let peer = survivor::report(&mut cluster, 2).peers.remove(0);
    assert!(peer.is_forked, "{peer:?}");
    assert!(peer.end.is_some(), "{peer:?}");

    cluster.isolate(0);
    cluster.event(2, Event::Link(LinkChange::Down(NodeId::at(0))));
    assert_eq!(survivor::report(&mut cluster, 2).peers[0].end, None);
}
