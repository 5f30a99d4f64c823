//! Members come, go, lose their disks and get new keys.

use raftbank_api::{Level, MemberPart, NodeRole};
use raftbank_ledger::{MemberChange, MemberKey, MemberRole, Members};
use raftbank_proofs::{Checkpoint, Keys};

use super::bank::signer;
use super::*;
use crate::fuzzing::machine::name;

fn key(of: usize) -> MemberKey {
    MemberKey(signer(of, &genesis(3, 1)).verifier().public())
}

fn add(of: usize) -> MemberChange {
    MemberChange::Add { name: name(of as u8), key: key(of), votes: true }
}

fn remove(of: usize) -> MemberChange {
    MemberChange::Remove { name: name(of as u8) }
}

/// Why a change was not even tried.
fn objection(reply: &NodeReply) -> &str {
    match reply {
        NodeReply::Failed(ApiError { kind: FailKind::Refused, code, .. }) => code,
        other => panic!("{other:?}"),
    }
}

fn parts(bank: &mut Bank, at: usize) -> Vec<(String, u16, MemberPart)> {
    bank.status(at).members.into_iter().map(|member| (member.id, member.number, member.part)).collect()
}

fn members(bank: &Bank, at: usize) -> &Members {
    bank.nodes[at].state().members()
}

#[test]
fn a_new_member_catches_up_votes_and_is_needed() {
    for asked_at in 0..3 {
        let (mut bank, leader) = Bank::led(3);
        for number in 0..30 {
            bank.write(leader, &format!("b{number}"), credit("alice", 1));
        }
        assert!(is_committed(&bank.change(asked_at, "add", add(3), false)));
        assert_eq!(parts(&mut bank, leader)[3], ("n4".to_owned(), 4, MemberPart::Joining));
        let new = bank.join(3, leader);
        assert_eq!(bank.status(new).role, NodeRole::Learner);
        bank.run_ms(3_000);
        bank.same_heads();
        for at in 0..4 {
            assert_eq!(parts(&mut bank, at)[3].2, MemberPart::Voter, "{:?}", bank.warnings);
            assert_eq!(members(&bank, at).unsigned(), None, "the old voters have signed");
        }
        // A majority of four needs it now.
        let gone = (leader + 1) % 3;
        bank.isolate(gone);
        bank.run_ms(1_000);
        let at = bank.leader();
        assert!(is_committed(&bank.outcome(new, "c", credit("alice", 1))), "led by {at}");
        bank.isolate(new);
        let reply = bank.outcome(at, "d", credit("alice", 1));
        assert!(matches!(reply, NodeReply::Failed(_)), "two of four: {reply:?}");
    }
}

#[test]
fn a_learner_stays_one_and_counts_for_nothing() {
    let (mut bank, leader) = Bank::led(3);
    let learner = MemberChange::Add { name: name(3), key: key(3), votes: false };
    assert!(is_committed(&bank.change(leader, "add", learner, false)));
    let new = bank.join(3, leader);
    bank.skew_ms[new] = 5 * 3_600_000;
    bank.run_ms(5_000);
    assert_eq!(parts(&mut bank, leader)[3].2, MemberPart::Learner);
    let token = bank.ask(new, NodeRequest::Balance { account: "alice".into(), local: true, timeout_ms: 0 });
    assert!(matches!(&bank.replies[new][&token], NodeReply::Balance(BalanceReply { local: true, .. })));
    let (one, other) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.isolate(one);
    assert!(is_committed(&bank.outcome(new, "b", credit("alice", 1))), "it passes requests on");
    assert!(bank.nodes[leader].state().tip().time_ms < bank.true_ms() + 20_000, "its clock moves no block");
    bank.isolate(other);
    let reply = bank.outcome(leader, "c", credit("alice", 1));
    assert!(matches!(reply, NodeReply::Failed(_)), "one voter of three, and a learner: {reply:?}");
    // Nor does it campaign when all others are gone.
    bank.isolate(leader);
    bank.run_ms(5_000);
    assert_eq!(bank.nodes[new].role().0, Role::Follower);
}

#[test]
fn a_lost_disk_is_a_new_number() {
    for members_in_all in [3, 5] {
        let (mut bank, leader) = Bank::led(members_in_all);
        let (lost, dead) = ((leader + 1) % members_in_all, (leader + 2) % members_in_all);
        if members_in_all == 5 {
            bank.isolate(dead);
            bank.run_ms(3_000);
        }
        assert_eq!(objection(&bank.change(leader, "early", add(lost), false)), "member_running");
        bank.isolate(lost);
        bank.run_ms(3_000);
        assert!(is_committed(&bank.change(leader, "add", add(lost), false)));
        let new = bank.join(lost, leader);
        if members_in_all == 5 {
            bank.isolate(dead);
        }
        bank.cut
            .retain(|(from, to)| ![*from, *to].contains(&new) || members_in_all == 5 && [*from, *to].contains(&dead));
        bank.run_ms(5_000);
        let now = parts(&mut bank, leader);
        assert!(now.contains(&(name(lost as u8).to_string(), new as u16 + 1, MemberPart::Voter)), "{now:?}");
        assert_eq!(now.len(), members_in_all);
        assert!(is_committed(&bank.outcome(new, "b", credit("alice", 1))));
        // The old process comes back, and nobody minds.
        let term = bank.nodes[leader].role().2;
        bank.cut.retain(|(from, to)| members_in_all == 5 && [*from, *to].contains(&dead));
        bank.run_ms(5_000);
        assert_eq!(bank.nodes[leader].role().2, term);
    }
}

#[test]
fn a_leader_that_is_removed_hands_over_and_disturbs_nobody() {
    let (mut bank, old) = Bank::led(3);
    assert!(is_committed(&bank.change(old, "remove", remove(old), false)));
    bank.run_ms(1_000);
    let new =
        (0..3).find(|at| *at != old && bank.nodes[*at].role().0 == Role::Leader).expect("one of the others leads");
    let term = bank.nodes[new].role().2;
    assert_eq!(parts(&mut bank, new).len(), 2);
    let told = bank.status(old).findings;
    assert!(told.iter().any(|told| told.check == "cluster.removed" && told.level == Level::Problem), "{told:?}");
    bank.run_ms(10_000);
    assert_eq!(bank.nodes[new].role().2, term);
    assert!(is_committed(&bank.outcome(new, "b", credit("alice", 1))));
}

#[test]
fn what_would_end_the_bank_is_not_done_unless_forced() {
    let (mut bank, leader) = Bank::led(3);
    let (here, gone) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.isolate(gone);
    bank.run_ms(3_000);
    for at in [leader, here] {
        assert_eq!(objection(&bank.change(at, &format!("remove-{at}"), remove(here), false)), "no_majority_left");
    }
    assert_eq!(members(&bank, leader).version(), 1, "nothing stands in the chain");
    assert!(is_committed(&bank.change(leader, "dead", remove(gone), false)), "the dead one may go");
    bank.run_ms(2_000);
    assert_eq!(parts(&mut bank, leader).len(), 2);
    // A running one can be shut out by force.
    assert_eq!(objection(&bank.change(leader, "again", add(here), false)), "member_running");
    assert!(matches!(bank.change(leader, "force", add(here), true), NodeReply::Written(_)));
}

#[test]
fn changes_come_one_after_the_other_and_only_from_operators() {
    let (mut bank, leader) = Bank::led(5);
    // Nobody's signature arrives.
    let (a, b) = ((leader + 1) % 5, (leader + 2) % 5);
    assert!(is_committed(&bank.change(leader, "one", remove(a), false)));
    assert!(is_committed(&bank.change(leader, "two", remove(b), false)), "the first is signed by then");
    for change in [MemberChange::Promote { number: 4 }, MemberChange::Signed { note: "n".into() }] {
        let reply = bank.change(leader, "no", change, true);
        assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })), "{reply:?}");
    }
    let reply = bank.outcome(leader, "write", Operation::Member(remove(a)));
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })), "{reply:?}");
    let bad = MemberChange::Add { name: name(7), key: MemberKey([0; 32]), votes: true };
    let reply = bank.change(leader, "key", bad, true);
    assert!(matches!(reply, NodeReply::Failed(ApiError { kind: FailKind::Usage, .. })), "{reply:?}");
}

/// The keys of all who voted before a block, as an auditor would have them.
fn keys(bank: &Bank, at: usize, height: u64) -> Keys {
    let cx = &bank.nodes[at].cx;
    let voters = members(bank, at).voters_before(height);
    Keys::new(voters.iter().map(|(_, member)| cx.verifier(member).unwrap()).collect()).unwrap()
}

#[test]
fn heads_are_signed_by_those_who_voted_before() {
    let (mut bank, leader) = Bank::led(3);
    assert!(is_committed(&bank.change(leader, "add", add(3), false)));
    let new = bank.join(3, leader);
    for number in 0..200 {
        bank.write(leader, &format!("b{number}"), credit("alice", 1));
        bank.run_ms(10);
        for at in [leader, new] {
            let Some(head) = bank.nodes[at].head() else { continue };
            head.check(&keys(&bank, leader, head.head.size - 1)).expect("signed by a majority of them");
        }
    }
    bank.run_ms(1_000);
    let all = members(&bank, leader);
    let changes: Vec<u64> = all.changes().collect();
    assert_eq!(changes.len(), 1, "one vote more");
    // Each change has its signature in a later block.
    let mut signed = Vec::new();
    for entry in bank.written[leader].iter().flat_map(|block| &block.entries) {
        if let Operation::Member(MemberChange::Signed { note }) = &entry.request.operation {
            signed.push(Checkpoint::parse(note).unwrap());
        }
    }
    assert_eq!(signed.len(), 1);
    assert!(signed[0].head.size > changes[0]);
    signed[0].check(&keys(&bank, leader, changes[0])).expect("the old voters");
    assert_eq!(signed[0].signatures.len(), 2, "of three");
}

fn rekey(of: usize, to: usize) -> MemberChange {
    MemberChange::Rekey { name: name(of as u8), key: key(to) }
}

/// Restarts a node with these keys in its key file.
fn restart_with_keys(bank: &mut Bank, node: usize, keys: &[usize]) {
    let signers = keys.iter().map(|key| signer(*key, &bank.genesis)).collect();
    bank.restart(node, |config| config.signers = signers);
    bank.run_ms(2_000);
}

fn problems(bank: &mut Bank, at: usize) -> Vec<String> {
    bank.status(at).findings.into_iter().map(|finding| finding.check).collect()
}

#[test]
fn a_rekey_is_refused_until_the_running_member_holds_the_key() {
    for (size, offset) in [(1, 0), (2, 0), (2, 1), (3, 0), (3, 1)] {
        let (mut bank, leader) = Bank::led(size);
        let member = (leader + offset) % size;
        for at in 0..size {
            let reply = bank.change(at, "rekey", rekey(member, 6), false);
            assert_eq!(objection(&reply), "member_running");
            assert!(format!("{reply:?}").contains("is running without this key"), "{reply:?}");
        }
        assert_eq!(members(&bank, leader).version(), 1);
        restart_with_keys(&mut bank, member, &[6, member]);
        assert!(is_committed(&bank.change(0, "rekey", rekey(member, 6), false)), "{size} members");
        assert_eq!(members(&bank, 0).unsigned(), None);
        assert_eq!(problems(&mut bank, member), [""; 0]);
    }
}

#[test]
fn a_member_that_the_quorum_needs_is_rekeyed_only_with_proof() {
    let (mut bank, leader) = Bank::led(3);
    let (needed, down) = ((leader + 1) % 3, (leader + 2) % 3);
    bank.isolate(down);
    bank.run_ms(3_000);
    assert_eq!(objection(&bank.change(leader, "rekey", rekey(needed, 6), false)), "member_running");
    assert!(is_committed(&bank.outcome(leader, "b", credit("alice", 1))));
    restart_with_keys(&mut bank, needed, &[6, needed]);
    assert!(is_committed(&bank.change(leader, "rekey", rekey(needed, 6), false)));
    // A member that has lost its key cannot connect, and so cannot prove anything.
    assert!(is_committed(&bank.change(needed, "lost", rekey(down, 7), false)));
    assert_eq!(members(&bank, leader).unsigned(), None);
}

#[test]
fn a_rekey_is_refused_if_the_quorum_goes_with_its_member() {
    let (mut bank, leader) = Bank::led(2);
    let other = 1 - leader;
    bank.isolate(other);
    bank.event(leader, Event::Link(LinkChange::Down(NodeId::at(other))));
    // Soon enough for the leader to still lead.
    let request = bank::request("rekey", Operation::Member(rekey(other, 6))).encode();
    let token =
        bank.ask(leader, NodeRequest::ChangeMembers { request, by: String::new(), force: false, timeout_ms: 90 });
    bank.run_ms(100);
    assert_eq!(objection(&bank.replies[leader][&token]), "no_majority_left");
}

#[test]
fn an_unsigned_change_is_reported_until_the_old_key_is_back() {
    let (mut bank, _) = Bank::led(1);
    assert!(is_committed(&bank.change(0, "forced", rekey(0, 6), true)));
    assert_eq!(problems(&mut bank, 0), ["cluster.key"]);
    assert!(is_committed(&bank.change(0, "back", rekey(0, 0), false)));
    assert_eq!(problems(&mut bank, 0), ["cluster.unsigned"]);
    let remedy = bank.status(0).findings.remove(0).remedy.unwrap();
    assert!(remedy.contains(&format!("n1 with key {}", key(6))) && remedy.contains("--refound"), "{remedy}");
    restart_with_keys(&mut bank, 0, &[0, 6]);
    assert_eq!((members(&bank, 0).unsigned(), problems(&mut bank, 0)), (None, vec![]));
}

#[test]
fn a_member_with_a_new_key_signs_with_it() {
    let (mut bank, leader) = Bank::led(2);
    let other = 1 - leader;
    let cluster = bank.genesis.hash();
    let rekey = MemberChange::Rekey { name: name(other as u8), key: key(6) };
    // Its machine has both keys.
    bank.restart(other, |config| config.signers.push(crate::fuzzing::machine::signer(6, &cluster)));
    bank.run_ms(1_000);
    let leader = bank.leader();
    assert!(is_committed(&bank.change(leader, "rekey", rekey, false)));
    bank.run_ms(1_000);
    assert_eq!(members(&bank, leader).unsigned(), None, "both of the old voters have signed");
    assert!(is_committed(&bank.outcome(leader, "b", credit("alice", 1))));
    bank.run_ms(1_000);
    let head = bank.nodes[leader].head().unwrap();
    assert_eq!(head.head.size, bank.nodes[leader].state().log().size());
    head.check(&keys(&bank, leader, u64::MAX)).expect("the new keys");
    assert!(members(&bank, leader).iter().all(|(_, member)| member.role == MemberRole::Voter));
}
