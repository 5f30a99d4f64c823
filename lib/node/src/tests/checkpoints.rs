//! Checkpoints: who signs what, whose signatures count, and forged signatures.

use raftbank_api::{ApiError, Consistency, FailKind, NodeQuery, NodeReply, NodeRequest, StateQuery};
use raftbank_consensus::NodeId;
use raftbank_ledger::Hash;
use raftbank_proofs::{Checkpoint, Head, KeyKind, Keys, SignerKey};

use super::cluster;
use super::cluster::{Cluster, credit, decode, genesis, is_committed, open, signer};
use crate::message::Body;
use crate::{Event, LinkChange};

/// Returns the keys that an auditor has.
fn keys(members: usize) -> Keys {
    let genesis = genesis(members, 1);
    Keys::new((0..members).map(|id| signer(id, &genesis).verifier()).collect()).unwrap()
}

fn size(cluster: &Cluster, at: usize) -> u64 {
    cluster.node(at).checkpoint().map_or(0, |head| head.head.size)
}

/// Takes the messages from one node to another off the wire.
fn sent(cluster: &mut Cluster, from: usize, to: usize) -> Vec<Body> {
    let all = std::mem::take(&mut cluster.wire);
    let (mine, others): (Vec<_>, Vec<_>) = all.into_iter().partition(|(f, t, _)| (*f, *t) == (from, to));
    cluster.wire = others.into();
    mine.iter().map(|(_, _, payload)| decode(payload).body).collect()
}

/// Runs the cluster, delivering only the messages that `keep` accepts.
fn filtered(cluster: &mut Cluster, ms: u64, mut keep: impl FnMut(usize, usize, &Body) -> bool) {
    for _ in 0..ms / 10 {
        cluster.mono_ms += 10;
        for id in 0..cluster.hosts.len() {
            cluster.event(id, Event::Tick);
        }
        while let Some((from, to, payload)) = cluster.wire.pop_front() {
            let body = decode(&payload).body;
            if !cluster.blocked.contains(&(from, to)) && keep(from, to, &body) {
                cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
            }
        }
    }
}

fn signatures(bodies: &[Body]) -> Vec<u64> {
    let signed = bodies.iter().filter_map(|body| match body {
        Body::HeadSigned { size, .. } => Some(*size),
        _ => None,
    });
    signed.collect()
}

/// Returns a cluster with one block, and its leader.
fn setup(members: usize) -> (Cluster, usize) {
    let mut cluster = Cluster::new(members);
    let leader = if members > 1 { cluster.leader() } else { 0 };
    cluster.run_ms(3_000);
    assert!(is_committed(&cluster.execute(leader, "open", open("alice"))));
    cluster.run_ms(500);
    (cluster, leader)
}

fn checkpoint(size_min: u64, timeout_ms: u32) -> NodeRequest {
    NodeRequest::from(NodeQuery::Checkpoint { size_min }).within(timeout_ms)
}

#[test]
fn every_node_has_a_checkpoint_that_an_auditor_accepts() {
    for members in 1..=5 {
        let (mut cluster, leader) = setup(members);
        for at in 0..members {
            let head = cluster.node(at).checkpoint().expect("a checkpoint");
            assert_eq!(head.head.size, 2, "{members} members");
            assert_eq!(head.head.root, cluster.node(at).state().log().root());
            let signers = head.check(&keys(members)).expect("valid signatures").len();
            assert_eq!(signers, members / 2 + 1, "exactly a quorum");
            let token = cluster.send(at, checkpoint(2, 0));
            let NodeReply::Checkpoint { note } = &cluster.replies[at][&token] else { panic!("no checkpoint") };
            assert_eq!(*note, cluster.node(at).checkpoint().unwrap().to_string());
        }
        // Without a new block, no signatures are requested.
        cluster.wire.clear();
        cluster.mono_ms += 200;
        cluster.event(leader, Event::Tick);
        assert!(!cluster.wire.iter().any(|(_, _, payload)| matches!(decode(payload).body, Body::SignHead { .. })));
    }
}

#[test]
fn isolated_node_keeps_its_checkpoint_and_times_out_on_a_newer_one() {
    let (mut cluster, leader) = setup(3);
    let lost = (leader + 1) % 3;
    cluster.isolate(lost);
    assert!(is_committed(&cluster.execute(leader, "more", credit("alice", 5))));
    cluster.run_ms(500);
    assert_eq!(size(&cluster, leader), 3);
    assert_eq!(size(&cluster, lost), 2);
    let token = cluster.send(lost, checkpoint(3, 1_000));
    cluster.run_ms(900);
    assert!(!cluster.replies[lost].contains_key(&token), "it waits");
    cluster.run_ms(200);
    let NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, code, message, .. }) = &cluster.replies[lost][&token]
    else {
        panic!("{:?}", cluster.replies[lost][&token])
    };
    assert_eq!(code, "no_checkpoint");
    assert!(message.contains("only 2 blocks"), "{message}");
    // The old checkpoint is still served.
    let token = cluster.send(lost, checkpoint(0, 0));
    assert!(matches!(cluster.replies[lost][&token], NodeReply::Checkpoint { .. }));
    // With a longer timeout, the request outlasts the partition.
    let token = cluster.send(lost, checkpoint(3, 60_000));
    cluster.blocked.clear();
    cluster.run_ms(3_000);
    assert!(matches!(cluster.replies[lost][&token], NodeReply::Checkpoint { .. }));
    assert_eq!(cluster.node(lost).checkpoint().unwrap().head, cluster.node(leader).checkpoint().unwrap().head);
}

#[test]
fn lost_checkpoints_and_signatures_are_repeated() {
    let (mut cluster, leader) = setup(3);
    assert!(is_committed(&cluster.execute(leader, "more", credit("alice", 5))));
    cluster.run_ms(300);
    // Every checkpoint for one follower is lost.
    let behind = (leader + 1) % 3;
    let third = (leader + 2) % 3;
    let request = cluster.write(leader, "lost", credit("alice", 1));
    filtered(&mut cluster, 500, |_, to, body| to != behind || !matches!(body, Body::Head { .. }));
    assert!(is_committed(&cluster.replies[leader][&request]));
    let newest = cluster.node(leader).state().log().size();
    assert_eq!(size(&cluster, leader), newest);
    cluster.run_ms(2_000);
    assert_eq!(size(&cluster, behind), newest, "it was sent again");
    // Signatures are lost four times.
    let request = cluster.write(leader, "again", credit("alice", 1));
    let mut requests = 0;
    let mut lost = 0;
    filtered(&mut cluster, 1_000, |_, _, body| {
        requests += u32::from(matches!(body, Body::SignHead { .. }));
        let loses = matches!(body, Body::HeadSigned { .. }) && lost < 4;
        lost += u32::from(loses);
        !loses
    });
    assert!(is_committed(&cluster.replies[leader][&request]));
    assert_eq!(lost, 4);
    assert!(requests > 4, "{requests}");
    for at in [leader, behind, third] {
        assert_eq!(size(&cluster, at), newest + 1);
    }
}

#[test]
fn node_signs_only_roots_of_its_own_chain() {
    let (mut cluster, leader) = setup(3);
    let victim = (leader + 1) % 3;
    let liar = (leader + 2) % 3;
    cluster.wire.clear();
    let key = signer(victim, &genesis(3, 1)).verifier().public();
    let root = cluster.node(victim).state().log().root();
    cluster.inject(liar, victim, Body::SignHead { size: 2, root: [7; 32], key });
    assert!(signatures(&sent(&mut cluster, victim, liar)).is_empty());
    assert!(
        cluster.warnings[victim].iter().any(|text| text.starts_with("impossible: ")),
        "{:?}",
        cluster.warnings[victim]
    );
    // Sizes that never existed.
    for size in [0, u64::MAX, 1 << 63] {
        cluster.inject(liar, victim, Body::SignHead { size, root: root.0, key });
        assert!(signatures(&sent(&mut cluster, victim, liar)).is_empty());
    }
    cluster.inject(liar, victim, Body::SignHead { size: 2, root: root.0, key });
    assert_eq!(signatures(&sent(&mut cluster, victim, liar)), [2]);
    // A key that it does not hold.
    cluster.inject(liar, victim, Body::SignHead { size: 2, root: root.0, key: [7; 32] });
    assert!(signatures(&sent(&mut cluster, victim, liar)).is_empty());
    // A size that it has not reached yet.
    cluster.inject(liar, victim, Body::SignHead { size: 3, root: root.0, key });
    assert!(signatures(&sent(&mut cluster, victim, liar)).is_empty());
}

#[test]
fn checkpoint_without_a_valid_quorum_is_not_adopted() {
    let (mut cluster, leader) = setup(3);
    let victim = (leader + 1) % 3;
    let liar = (leader + 2) % 3;
    let genesis = genesis(3, 1);
    let announce = |cluster: &mut Cluster, cluster_id: Hash, size: u64, root: Hash, signers: &[SignerKey]| {
        let mut checkpoint = Checkpoint::new(Head { cluster_id, size, root });
        for key in signers {
            checkpoint.sign(key, 0);
        }
        cluster.mono_ms += 200; // outlast the penalty for an invalid checkpoint
        cluster.event(victim, Event::Tick);
        cluster.inject(liar, victim, Body::Head { note: checkpoint.to_string() });
        cluster.node(victim).checkpoint().unwrap().head.size
    };
    let keys_of = |ids: &[usize]| -> Vec<SignerKey> { ids.iter().map(|id| signer(*id, &genesis)).collect() };
    let cluster_id = genesis.hash();
    let root = Hash([9; 32]);
    assert_eq!(announce(&mut cluster, cluster_id, 9, root, &keys_of(&[])), 2);
    assert_eq!(announce(&mut cluster, cluster_id, 9, root, &keys_of(&[0])), 2);
    assert_eq!(announce(&mut cluster, cluster_id, 9, root, &keys_of(&[0, 0])), 2);
    assert_eq!(announce(&mut cluster, cluster_id, 9, root, &keys_of(&[1, 0])), 2, "not in order");
    assert_eq!(announce(&mut cluster, cluster_id, 9, root, &keys_of(&[0, 1, 2])), 2, "more than a quorum");
    assert_eq!(announce(&mut cluster, Hash([1; 32]), 9, root, &keys_of(&[0, 1])), 2, "another cluster");
    let stranger = SignerKey::new(signer(1, &genesis).verifier().name(), KeyKind::Node, &[77; 32]).unwrap();
    assert_eq!(announce(&mut cluster, cluster_id, 9, root, &[signer(0, &genesis), stranger]), 2, "another key");
    // A quorum has signed a different chain. The checkpoint waits for that size, and is then dropped.
    assert_eq!(announce(&mut cluster, cluster_id, 3, root, &keys_of(&[0, 1])), 2);
    cluster.wire.clear();
    cluster.warnings[victim].clear();
    assert!(is_committed(&cluster.execute(leader, "more", credit("alice", 5))));
    cluster.run_ms(2_000);
    let own = cluster.node(victim).state().log().root();
    assert_eq!(cluster.node(victim).checkpoint().unwrap().head, Head { cluster_id, size: 3, root: own });
    assert!(cluster.warnings[victim].iter().any(|text| text.starts_with("impossible: a quorum")));
    // Notes that cannot be parsed.
    cluster.warnings[victim].clear();
    cluster.mono_ms += 20_000;
    cluster.event(victim, Event::Tick);
    let mut garbage = vec![String::new(), "\n".repeat(9), "raftbank/".to_owned(), "\u{2014} ".repeat(6_000)];
    garbage.push("x".repeat(1 << 20));
    for note in garbage {
        cluster.inject(liar, victim, Body::Head { note });
    }
    assert_eq!(size(&cluster, victim), 3);
}

#[test]
fn invalid_signatures_are_requested_again() {
    let (mut cluster, leader) = setup(3);
    let honest = (leader + 1) % 3;
    let liar = (leader + 2) % 3;
    let key = signer(liar, &genesis(3, 1)).verifier().public();
    cluster.isolate(liar);
    assert_eq!(size(&cluster, leader), 2);
    let request = cluster.write(leader, "more", credit("alice", 5));
    // The honest follower's signature is lost, and the liar's is forged.
    for round in 0..40 {
        filtered(&mut cluster, 10, |_, _, body| !matches!(body, Body::HeadSigned { .. }));
        for signature in [vec![], vec![round; 64], vec![1; 100_000]] {
            cluster.inject(liar, leader, Body::HeadSigned { size: 3, key, signature });
        }
        let signature = signer(honest, &genesis(3, 1)).sign("another text", 0);
        cluster.inject(liar, leader, Body::HeadSigned { size: u64::MAX, key, signature });
    }
    assert!(is_committed(&cluster.replies[leader][&request]));
    assert_eq!(size(&cluster, leader), 2, "its own signature is not a quorum");
    let token = cluster.send(leader, checkpoint(3, 0));
    let NodeReply::Failed(ApiError { message, .. }) = &cluster.replies[leader][&token] else { panic!("it has one") };
    assert!(message.contains(&format!("2 of 3 members must sign; signed so far: n{}", leader + 1)), "{message}");
    cluster.run_ms(300);
    assert_eq!(size(&cluster, leader), 3);
}

#[test]
fn disabled_checkpoints_are_explained_to_clients() {
    let mut cluster = Cluster::with_checkpoints(3, 0);
    let leader = cluster.leader();
    assert!(is_committed(&cluster.execute(leader, "open", open("alice"))));
    cluster.run_ms(1_000);
    assert!(cluster.nodes().all(|node| node.checkpoint().is_none()));
    let token = cluster.send(leader, checkpoint(1, 0));
    let NodeReply::Failed(ApiError { code, message, .. }) = &cluster.replies[leader][&token] else {
        panic!("a checkpoint")
    };
    assert_eq!(code, "no_checkpoint");
    assert!(message.contains("interval_ms = 0"), "{message}");
}

#[test]
fn waiters_are_bounded_and_released_on_disconnect_and_shutdown() {
    let (mut cluster, leader) = setup(3);
    let gone = cluster.send(leader, checkpoint(9, 1_000));
    let waiting = cluster.send(leader, checkpoint(9, u32::MAX));
    let far = cluster.send(leader, checkpoint(u64::MAX, u32::MAX));
    cluster.event(leader, Event::ClientGone { token: gone });
    cluster.run_ms(2_000);
    assert!(cluster.replies[leader].is_empty() || !cluster.replies[leader].contains_key(&gone));
    let many: Vec<u64> = (0..1_100).map(|_| cluster.send(leader, checkpoint(9, u32::MAX))).collect();
    let refused = many.iter().filter(|token| cluster.replies[leader].contains_key(token)).count();
    assert_eq!(refused, 1_100 - 1_022);
    cluster.event(leader, Event::Shutdown);
    cluster.run_ms(100);
    for token in many.into_iter().chain([waiting, far]) {
        assert!(matches!(
            cluster.replies[leader][&token],
            NodeReply::Failed(ApiError { kind: FailKind::NotExecuted, .. })
        ));
    }
}

#[test]
fn reconnected_peer_receives_the_checkpoint() {
    let (mut cluster, leader) = setup(3);
    let peer = (leader + 1) % 3;
    cluster.wire.clear();
    cluster.event(leader, Event::Link(LinkChange::Up(NodeId::at(peer))));
    let bodies = sent(&mut cluster, leader, peer);
    assert!(bodies.iter().any(|body| matches!(body, Body::Beacon { .. })));
    assert!(bodies.iter().any(|body| matches!(body, Body::Head { .. })));
}

#[test]
fn find_returns_the_position_of_a_request() {
    let (mut cluster, leader) = setup(3);
    for at in 0..3 {
        let token = cluster.send(at, NodeRequest::read(StateQuery::Ids(vec!["open".into()]), Consistency::Local));
        assert_eq!(cluster::position(&cluster.replies[at][&token]), Some((1, 0)));
    }
    for id in ["nobody", "no id\n"] {
        let token = cluster.send(leader, NodeRequest::read(StateQuery::Ids(vec![id.into()]), Consistency::Local));
        assert_eq!(cluster::position(&cluster.replies[leader][&token]), None);
    }
}
