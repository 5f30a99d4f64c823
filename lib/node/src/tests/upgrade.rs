//! Clusters of mixed levels, and finalizing.

use raftbank_api::{LeaderRequest, Many, NodeQuery, UpgradeReply, Write};
use raftbank_ledger::{LEVEL_MAX, MemberChange, MemberKey, Request, RequestId};

use super::cluster::{request, signer};
use super::*;
use crate::testing::name;

fn response(cluster: &mut Cluster, at: usize, request: NodeRequest) -> NodeReply {
    let token = cluster.send(at, request);
    cluster.run_ms(3_100);
    cluster.replies[at].remove(&token).expect("every request gets a response by its deadline")
}

fn finalize(cluster: &mut Cluster, at: usize) -> Result<(), ApiError> {
    let id = format!("finalize-{}", cluster.next_token);
    match response(cluster, at, NodeRequest::from(LeaderRequest::Finalize { id, level: 2 }).within(3_000)) {
        NodeReply::Failed(error) => Err(error),
        reply => {
            assert!(is_committed(&reply), "{reply:?}");
            Ok(())
        }
    }
}

fn upgrade(cluster: &mut Cluster, at: usize) -> UpgradeReply {
    match response(cluster, at, NodeRequest::from(NodeQuery::Upgrade)) {
        NodeReply::Upgrade(status) => status,
        other => panic!("{other:?}"),
    }
}

fn levels(cluster: &Cluster) -> Vec<u32> {
    cluster.nodes().map(|node| node.state().level()).collect()
}

#[track_caller]
fn assert_refused(result: Result<(), ApiError>, code: &str, words: &str) {
    let error = result.unwrap_err();
    assert!(error.kind == FailKind::Refused, "{error:?}");
    assert!(error.code == code, "{error:?}");
    assert!(error.message.contains(words), "{error:?}");
}

#[test]
fn finalize_waits_for_the_last_member_and_happens_once() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let old = (leader + 1) % 3;
    let follower = (leader + 2) % 3;
    cluster.restart(old, |config| config.level_max = 1);
    cluster.run_ms(600);
    let status = upgrade(&mut cluster, follower);
    assert_eq!((status.level, status.supported, status.members[old].supported), (1, 1, Some(1)));
    assert_eq!(status.members[leader].supported, Some(LEVEL_MAX));
    assert_refused(finalize(&mut cluster, follower), "upgrade_required", &format!("{} runs", name(old as u8)));
    assert_eq!(finalize(&mut cluster, old).unwrap_err().code, "upgrade_required");

    cluster.restart(old, |_| ());
    cluster.run_ms(600);
    assert_eq!((upgrade(&mut cluster, follower).supported, levels(&cluster)), (LEVEL_MAX, vec![1; 3]));
    finalize(&mut cluster, follower).unwrap();
    assert_eq!(levels(&cluster), [2; 3]);
    let height = cluster.node(leader).state().tip().height;
    assert_refused(finalize(&mut cluster, follower), "already_finalized", "level 2");
    assert_eq!(cluster.node(leader).state().tip().height, height);
    assert!(is_committed(&cluster.execute(follower, "after", credit("alice", 1))));
}

#[test]
fn silent_learner_blocks_finalize() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let key = MemberKey(signer(3, &cluster.genesis).verifier().public());
    assert!(is_committed(&cluster.change_members(
        leader,
        "add",
        MemberChange::Add { name: name(3), key, votes: false },
        false
    )));
    assert_refused(finalize(&mut cluster, leader), "upgrade_required", "n4 does not respond");
    assert_refused(finalize(&mut cluster, (leader + 1) % 3), "upgrade_required", "n4 does not respond");
    let learner = cluster.join(3, leader);
    cluster.run_ms(2_000);
    // It announced level 2 a moment ago, and may have been rolled back since.
    cluster.isolate(learner);
    assert_refused(finalize(&mut cluster, leader), "upgrade_required", "n4 does not respond");
    cluster.blocked.clear();
    finalize(&mut cluster, leader).unwrap();
    assert_eq!(levels(&cluster), [2; 4]);
}

#[test]
fn binary_below_the_level_is_excluded_and_both_sides_report_it() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let old = (leader + 1) % 3;
    // It answers the survey, and is rolled back before the level record reaches it.
    let token = cluster.next_token + 1;
    cluster.next_token = token;
    let request = NodeRequest::from(LeaderRequest::Finalize { id: "f".into(), level: 2 }).within(3_000);
    cluster.event(leader, Event::Request { token, request });
    while cluster.written[leader].len() < 2 {
        let (from, to, payload) = cluster.wire.pop_front().unwrap();
        cluster.event(to, Event::Frame { from: NodeId::at(from), payload });
    }
    cluster.restart(old, |config| config.level_max = 1);
    cluster.run_ms(4_000);
    assert!(is_committed(&cluster.replies[leader][&token]));
    assert_eq!((cluster.node(old).state().level(), cluster.written[old].len(), &cluster.exits[old]), (1, 1, &None));
    for (at, who) in [(old, "this node".to_owned()), (leader, name(old as u8).to_string())] {
        let findings = cluster.status(at).findings;
        assert!(
            findings.iter().any(|found| found.check == "cluster.level" && found.message.contains(&who)),
            "{findings:?}"
        );
    }
    assert!(!cluster.status(leader).members[old].reachable);
    cluster.restart(old, |_| ());
    cluster.run_ms(2_000);
    assert_eq!(levels(&cluster), [2; 3]);
}

#[test]
fn level_record_is_refused_as_an_ordinary_write() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let record = Request::raise_level(RequestId::parse("sly").unwrap(), 2).encode();
    let mut many = Many::default();
    assert!(many.push(&record));
    for request in [
        NodeRequest::from(Write::one(record.clone())).within(1_000),
        NodeRequest::from(Write::many(many.into_bytes())).within(1_000),
    ] {
        let reply = response(&mut cluster, leader, request);
        assert!(matches!(&reply, NodeReply::Failed(error) if error.code == "bad_request"), "{reply:?}");
    }
    let reply = response(
        &mut cluster,
        leader,
        NodeRequest::from(Write { by: "kim".into(), ..Write::one(record) }).within(1_000),
    );
    assert!(format!("{reply:?}").contains("reserved_key"), "{reply:?}");
    assert_eq!(levels(&cluster), [1; 3]);
}

#[test]
fn unknown_verb_is_unsupported() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let mut unknown = request("new", open("bob")).encode();
    unknown[0] = 200;
    let mut many = Many::default();
    assert!(many.push(&request("known", open("carol")).encode()));
    assert!(many.push(&unknown));
    for request in [
        NodeRequest::from(Write::one(unknown)).within(1_000),
        NodeRequest::from(Write::many(many.into_bytes())).within(1_000),
    ] {
        let reply = response(&mut cluster, (leader + 1) % 3, request);
        assert!(matches!(&reply, NodeReply::Failed(error) if error.code == "unsupported"), "{reply:?}");
    }
    assert_eq!(cluster.balance_at(leader, "carol"), None);
}
