//! Adding and removing members, replacing disks, and rotating keys.

mod lost_responses;
mod signing;

use raftbank_api::{AccountReply, Consistency, LeaderRequest, Level, MemberPart, NodeRole, StateQuery, Write};
use raftbank_ledger::{MemberChange, MemberKey, MemberRole, Members};
use raftbank_proofs::{Checkpoint, Keys};

use super::cluster::signer;
use super::*;
use crate::testing::name;

fn key(member: usize) -> MemberKey {
    MemberKey(signer(member, &genesis(3, 1)).verifier().public())
}

fn add(member: usize) -> MemberChange {
    MemberChange::Add { name: name(member as u8), key: key(member), votes: true }
}

pub(super) fn remove(member: usize) -> MemberChange {
    MemberChange::Remove { name: name(member as u8) }
}

/// Returns the code with which the leader refused a change before recording it.
pub(super) fn refusal_code(reply: &NodeReply) -> &str {
    match reply {
        NodeReply::Failed(ApiError { kind: FailKind::Refused, code, .. }) => code,
        other => panic!("{other:?}"),
    }
}

fn roles(cluster: &mut Cluster, at: usize) -> Vec<(String, u16, MemberPart)> {
    cluster.status(at).members.into_iter().map(|member| (member.id, member.number, member.part)).collect()
}

fn members(cluster: &Cluster, at: usize) -> &Members {
    cluster.node(at).state().members()
}

#[test]
fn new_member_catches_up_and_counts_for_the_quorum() {
    for via in 0..3 {
        let (mut cluster, leader) = Cluster::with_leader(3);
        for number in 0..30 {
            cluster.write(leader, &format!("b{number}"), credit("alice", 1));
        }
        assert!(is_committed(&cluster.change_members(via, "add", add(3), false)));
        assert_eq!(roles(&mut cluster, leader)[3], ("n4".to_owned(), 4, MemberPart::Joining));
        let new = cluster.join(3, leader);
        assert_eq!(cluster.status(new).role, NodeRole::Learner);
        cluster.run_ms(3_000);
        cluster.assert_same_tips();
        for at in 0..4 {
            assert_eq!(roles(&mut cluster, at)[3].2, MemberPart::Voter, "{:?}", cluster.warnings);
            assert_eq!(members(&cluster, at).unsigned(), None, "the old voters have signed");
        }
        // A quorum of four voters now needs it.
        let gone = (leader + 1) % 3;
        cluster.isolate(gone);
        cluster.run_ms(1_000);
        let at = cluster.leader();
        assert!(is_committed(&cluster.execute(new, "c", credit("alice", 1))), "led by {at}");
        cluster.isolate(new);
        let reply = cluster.execute(at, "d", credit("alice", 1));
        assert!(matches!(reply, NodeReply::Failed(_)), "two of four: {reply:?}");
    }
}

pub(super) fn with_learner() -> (Cluster, usize, usize) {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let learner = add_learner(&mut cluster, leader);
    (cluster, leader, learner)
}

/// Adds and starts the learner n4. Returns its position.
pub(super) fn add_learner(cluster: &mut Cluster, leader: usize) -> usize {
    let learner = MemberChange::Add { name: name(3), key: key(3), votes: false };
    assert!(is_committed(&cluster.change_members(leader, "add", learner, false)));
    let learner = cluster.join(3, leader);
    cluster.run_ms(1_000);
    learner
}

#[test]
fn learner_takes_the_place_of_a_dead_voter() {
    let (mut cluster, leader, learner) = with_learner();
    let dead = (leader + 1) % 3;
    cluster.isolate(dead);
    assert!(is_committed(&cluster.change_members(learner, "promote", MemberChange::Promote { number: 4 }, false)));
    assert!(is_committed(&cluster.change_members(leader, "remove", remove(dead), false)));
    assert_eq!(members(&cluster, leader).unsigned(), None);
    cluster.isolate((leader + 2) % 3);
    assert!(is_committed(&cluster.execute(learner, "paid", credit("alice", 1))));
}

#[test]
fn learner_that_has_just_died_is_not_promoted() {
    let (mut cluster, leader, learner) = with_learner();
    cluster.isolate(learner);
    let reply = cluster.change_members(leader, "promote", MemberChange::Promote { number: 4 }, false);
    assert_eq!(refusal_code(&reply), "not_caught_up");
    assert_eq!(roles(&mut cluster, leader)[3].2, MemberPart::Learner);
}

#[test]
fn learner_is_not_promoted_and_counts_for_nothing() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let learner = MemberChange::Add { name: name(3), key: key(3), votes: false };
    assert!(is_committed(&cluster.change_members(leader, "add", learner, false)));
    let new = cluster.join(3, leader);
    cluster.skew_ms[new] = 5 * 3_600_000;
    cluster.run_ms(5_000);
    assert_eq!(roles(&mut cluster, leader)[3].2, MemberPart::Learner);
    let token = cluster.send(
        new,
        NodeRequest::read(StateQuery::Account { account: "alice".into(), with_metadata: false }, Consistency::Local),
    );
    assert!(matches!(
        &cluster.replies[new][&token],
        NodeReply::Account(AccountReply { balance: BalanceReply { local: true, .. }, .. })
    ));
    let one = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.isolate(one);
    assert!(is_committed(&cluster.execute(new, "b", credit("alice", 1))), "it forwards requests");
    assert!(cluster.node(leader).state().tip().time_ms < cluster.true_ms() + 20_000, "its clock moves no block");
    cluster.isolate(other);
    let reply = cluster.execute(leader, "c", credit("alice", 1));
    assert!(matches!(reply, NodeReply::Failed(_)), "one voter of three, and a learner: {reply:?}");
    // Nor does it campaign when all others are gone.
    cluster.isolate(leader);
    cluster.run_ms(5_000);
    assert_eq!(cluster.node(new).role().0, Role::Follower);
}

#[test]
fn member_with_a_lost_disk_rejoins_under_a_new_number() {
    for size in [3, 5] {
        let (mut cluster, leader) = Cluster::with_leader(size);
        let lost = (leader + 1) % size;
        let dead = (leader + 2) % size;
        if size == 5 {
            cluster.isolate(dead);
            cluster.run_ms(3_000);
        }
        assert_eq!(refusal_code(&cluster.change_members(leader, "early", add(lost), false)), "member_running");
        cluster.isolate(lost);
        cluster.run_ms(3_000);
        assert!(is_committed(&cluster.change_members(leader, "add", add(lost), false)));
        let new = cluster.join(lost, leader);
        if size == 5 {
            cluster.isolate(dead);
        }
        cluster.blocked.retain(|(from, to)| ![*from, *to].contains(&new) || size == 5 && [*from, *to].contains(&dead));
        cluster.run_ms(5_000);
        let current = roles(&mut cluster, leader);
        assert!(current.contains(&(name(lost as u8).to_string(), new as u16 + 1, MemberPart::Voter)), "{current:?}");
        assert_eq!(current.len(), size);
        assert!(is_committed(&cluster.execute(new, "b", credit("alice", 1))));
        // The old process returns, and causes no election.
        let term = cluster.node(leader).role().2;
        cluster.blocked.retain(|(from, to)| size == 5 && [*from, *to].contains(&dead));
        cluster.run_ms(5_000);
        assert_eq!(cluster.node(leader).role().2, term);
    }
}

#[test]
fn removed_leader_transfers_leadership_and_disrupts_nothing() {
    let (mut cluster, old) = Cluster::with_leader(3);
    assert!(is_committed(&cluster.change_members(old, "remove", remove(old), false)));
    cluster.run_ms(1_000);
    let new =
        (0..3).find(|at| *at != old && cluster.node(*at).role().0 == Role::Leader).expect("one of the others leads");
    let term = cluster.node(new).role().2;
    assert_eq!(roles(&mut cluster, new).len(), 2);
    let reported = cluster.status(old).findings;
    assert!(
        reported.iter().any(|reported| reported.check == "cluster.removed" && reported.level == Level::Problem),
        "{reported:?}"
    );
    cluster.run_ms(10_000);
    assert_eq!(cluster.node(new).role().2, term);
    assert!(is_committed(&cluster.execute(new, "b", credit("alice", 1))));
}

#[test]
fn change_that_loses_the_quorum_needs_force() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let alive = (leader + 1) % 3;
    let gone = (leader + 2) % 3;
    cluster.isolate(gone);
    cluster.run_ms(3_000);
    for at in [leader, alive] {
        assert_eq!(
            refusal_code(&cluster.change_members(at, &format!("remove-{at}"), remove(alive), false)),
            "no_majority_left"
        );
    }
    assert_eq!(members(&cluster, leader).version(), 1, "the refusals are not recorded");
    assert!(
        is_committed(&cluster.change_members(leader, "dead", remove(gone), false)),
        "the dead member can be removed"
    );
    cluster.run_ms(2_000);
    assert_eq!(roles(&mut cluster, leader).len(), 2);
    // A running member can be locked out by force.
    assert_eq!(refusal_code(&cluster.change_members(leader, "again", add(alive), false)), "member_running");
    assert!(matches!(cluster.change_members(leader, "force", add(alive), true), NodeReply::Written(_)));
}

#[test]
fn changes_are_sequential_and_limited_to_what_operators_may_request() {
    let (mut cluster, leader) = Cluster::with_leader(5);
    let a = (leader + 1) % 5;
    let b = (leader + 2) % 5;
    assert!(is_committed(&cluster.change_members(leader, "one", remove(a), false)));
    assert!(is_committed(&cluster.change_members(leader, "two", remove(b), false)), "the first is signed by then");
    let refound = MemberChange::Refound { number: 4, identity: raftbank_ledger::Hash([7; 32]) };
    for change in [refound, MemberChange::Signed { note: "n".into() }] {
        let reply = cluster.change_members(leader, "no", change, true);
        assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })), "{reply:?}");
    }
    let bad = MemberChange::Add { name: name(7), key: MemberKey([0; 32]), votes: true };
    let reply = cluster.change_members(leader, "key", bad, true);
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })), "{reply:?}");
}

/// Returns the keys of the voters before a block, as an auditor would have them.
fn keys(cluster: &Cluster, at: usize, height: u64) -> Keys {
    let cx = &cluster.node(at).cx;
    let voters = members(cluster, at).voters_before(height);
    Keys::new(voters.iter().map(|(_, member)| cx.verifier(member).unwrap()).collect()).unwrap()
}

#[test]
fn checkpoints_are_signed_by_the_previous_voters() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    assert!(is_committed(&cluster.change_members(leader, "add", add(3), false)));
    let new = cluster.join(3, leader);
    for number in 0..200 {
        cluster.write(leader, &format!("b{number}"), credit("alice", 1));
        cluster.run_ms(10);
        for at in [leader, new] {
            let Some(head) = cluster.node(at).checkpoint() else { continue };
            head.check(&keys(&cluster, leader, head.head.size - 1)).expect("signed by a quorum of them");
        }
    }
    cluster.run_ms(1_000);
    let all = members(&cluster, leader);
    let changes: Vec<u64> = all.changes().collect();
    assert_eq!(changes.len(), 1, "one promotion");
    // Each change has its signature in a later block.
    let mut signed = Vec::new();
    for entry in cluster.written[leader].iter().flat_map(|block| &block.entries) {
        if let Operation::Member(MemberChange::Signed { note }) = &entry.request.operation {
            signed.push(Checkpoint::parse(note).unwrap());
        }
    }
    assert_eq!(signed.len(), 1);
    assert!(signed[0].head.size > changes[0]);
    signed[0].check(&keys(&cluster, leader, changes[0])).expect("the old voters");
    assert_eq!(signed[0].signatures.len(), 2, "of three");
}

pub(super) fn rekey(member: usize, to: usize) -> MemberChange {
    MemberChange::Rekey { name: name(member as u8), key: key(to) }
}

/// Restarts a node with these keys in its key file.
pub(super) fn restart_with_keys(cluster: &mut Cluster, node: usize, keys: &[usize]) {
    let signers = keys.iter().map(|key| signer(*key, &cluster.genesis)).collect();
    cluster.restart(node, |config| config.signers = signers);
    cluster.run_ms(2_000);
}

fn problems(cluster: &mut Cluster, at: usize) -> Vec<String> {
    cluster.status(at).findings.into_iter().map(|finding| finding.check).collect()
}

#[test]
fn rekey_is_refused_until_the_running_member_holds_the_key() {
    for (size, offset) in [(1, 0), (2, 0), (2, 1), (3, 0), (3, 1)] {
        let (mut cluster, leader) = Cluster::with_leader(size);
        let member = (leader + offset) % size;
        for at in 0..size {
            let reply = cluster.change_members(at, "rekey", rekey(member, 6), false);
            assert_eq!(refusal_code(&reply), "member_running");
            assert!(format!("{reply:?}").contains("is running without this key"), "{reply:?}");
        }
        assert_eq!(members(&cluster, leader).version(), 1);
        restart_with_keys(&mut cluster, member, &[6, member]);
        assert!(is_committed(&cluster.change_members(0, "rekey", rekey(member, 6), false)), "{size} members");
        assert_eq!(members(&cluster, 0).unsigned(), None);
        assert_eq!(problems(&mut cluster, member), [""; 0]);
    }
}

#[test]
fn member_needed_for_the_quorum_is_rekeyed_only_with_proof() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let needed = (leader + 1) % 3;
    let down = (leader + 2) % 3;
    cluster.isolate(down);
    cluster.run_ms(3_000);
    assert_eq!(refusal_code(&cluster.change_members(leader, "rekey", rekey(needed, 6), false)), "member_running");
    assert!(is_committed(&cluster.execute(leader, "b", credit("alice", 1))));
    restart_with_keys(&mut cluster, needed, &[6, needed]);
    assert!(is_committed(&cluster.change_members(leader, "rekey", rekey(needed, 6), false)));
    // A member that has lost its key cannot connect, and so cannot prove anything.
    assert!(is_committed(&cluster.change_members(needed, "lost", rekey(down, 7), false)));
    assert_eq!(members(&cluster, leader).unsigned(), None);
}

#[test]
fn rekey_is_refused_if_it_loses_the_quorum() {
    let (mut cluster, leader) = Cluster::with_leader(2);
    let other = 1 - leader;
    cluster.isolate(other);
    cluster.event(leader, Event::Link(LinkChange::Down(NodeId::at(other))));
    // Soon enough for the leader to still lead.
    let request = cluster::request("rekey", Operation::Member(rekey(other, 6))).encode();
    let token = cluster.send(leader, NodeRequest::from(Write::one(request)).within(90));
    cluster.run_ms(100);
    assert_eq!(refusal_code(&cluster.replies[leader][&token]), "no_majority_left");
}

#[test]
fn unsigned_change_is_reported_until_the_old_key_is_back() {
    let (mut cluster, _) = Cluster::with_leader(1);
    assert!(is_committed(&cluster.change_members(0, "forced", rekey(0, 6), true)));
    cluster.run_ms(4_000);
    assert_eq!(problems(&mut cluster, 0), ["cluster.key"]);
    assert_eq!(refusal_code(&cluster.change_members(0, "back", rekey(0, 0), false)), "no_majority_left");
    assert!(is_committed(&cluster.change_members(0, "back", rekey(0, 0), true)));
    cluster.run_ms(4_000);
    assert_eq!(problems(&mut cluster, 0), ["cluster.unsigned"]);
    let remedy = cluster.status(0).findings.remove(0).remedy.unwrap();
    assert!(remedy.contains(&format!("n1 with key {}", key(6))), "{remedy}");
    assert!(remedy.contains("new identity"), "{remedy}");
    restart_with_keys(&mut cluster, 0, &[0, 6]);
    assert_eq!((members(&cluster, 0).unsigned(), problems(&mut cluster, 0)), (None, vec![]));
}

#[test]
fn follower_returns_the_leaders_view_of_the_members() {
    let (mut cluster, leader) = Cluster::with_leader(3);
    let asked = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    cluster.blocked.insert((other, asked));
    cluster.run_ms(3_000);
    assert!(!cluster.status(asked).members[other].reachable);
    let token = cluster.send(asked, NodeRequest::from(LeaderRequest::Status { probes_disks: false }).within(1_000));
    cluster.run_ms(100);
    let NodeReply::Status(status) = &cluster.replies[asked][&token] else { panic!("{:?}", cluster.replies) };
    assert_eq!((status.role, status.members[other].reachable), (NodeRole::Leader, true));

    // A leader that is cut off would take everybody for dead.
    cluster.isolate(leader);
    let token = cluster.send(leader, NodeRequest::from(LeaderRequest::Status { probes_disks: false }).within(1_000));
    cluster.run_ms(1_100);
    assert!(matches!(cluster.replies[leader][&token], NodeReply::Failed(_)));
}

#[test]
fn rekeyed_member_signs_with_its_new_key() {
    let (mut cluster, leader) = Cluster::with_leader(2);
    let other = 1 - leader;
    let cluster_id = cluster.genesis.hash();
    let rekey = MemberChange::Rekey { name: name(other as u8), key: key(6) };
    // Its machine has both keys.
    cluster.restart(other, |config| config.signers.push(crate::testing::signer(6, &cluster_id)));
    cluster.run_ms(1_000);
    let leader = cluster.leader();
    assert!(is_committed(&cluster.change_members(leader, "rekey", rekey, false)));
    cluster.run_ms(1_000);
    assert_eq!(members(&cluster, leader).unsigned(), None, "both of the old voters have signed");
    assert!(is_committed(&cluster.execute(leader, "b", credit("alice", 1))));
    cluster.run_ms(1_000);
    let head = cluster.node(leader).checkpoint().unwrap();
    assert_eq!(head.head.size, cluster.node(leader).state().log().size());
    head.check(&keys(&cluster, leader, u64::MAX)).expect("the new keys");
    assert!(members(&cluster, leader).iter().all(|(_, member)| member.role == MemberRole::Voter));
}
