//! Clients that want a certain member to lead.

use raftbank_ledger::MemberChange;

use super::*;
use crate::fuzzing::machine::name;
use crate::tests::bank::signer;

/// A bank with accounts, a leader and the two that follow it.
fn three() -> (Bank, [usize; 3]) {
    let (bank, leader) = Bank::led(3);
    (bank, [leader, (leader + 1) % 3, (leader + 2) % 3])
}

fn ask(bank: &mut Bank, at: usize, wish: usize) -> u64 {
    bank.ask(at, NodeRequest::Lead { node: name(wish as u8).to_string(), timeout_ms: 3_000 })
}

/// The answer, once it is there.
fn answer(bank: &mut Bank, at: usize, token: u64) -> Result<u64, String> {
    for _ in 0..400 {
        match bank.replies[at].remove(&token) {
            Some(NodeReply::Leads { term, .. }) => return Ok(term),
            Some(NodeReply::Failed(error)) => return Err(error.code),
            Some(other) => panic!("{other:?}"),
            None => bank.run_ms(10),
        }
    }
    panic!("no answer")
}

fn leads(bank: &Bank, at: usize) -> bool {
    bank.nodes[at].role().0 == Role::Leader && bank.nodes[at].has_leader()
}

#[test]
fn whoever_is_asked_the_one_that_is_wished_for_leads_when_the_answer_comes() {
    for at in 0..3 {
        for wish in 0..3 {
            let (mut bank, nodes) = three();
            let (at, wish, before) = (nodes[at], nodes[wish], bank.nodes[nodes[0]].role().2);
            let token = ask(&mut bank, at, wish);
            let term = answer(&mut bank, at, token).unwrap();
            assert!(leads(&bank, wish));
            assert_eq!(term, if wish == nodes[0] { before } else { before + 1 }, "one election, or none");
        }
    }
}

#[test]
fn a_payment_is_held_up_and_not_lost_while_the_leadership_changes() {
    let (mut bank, [old, new, other]) = three();
    bank.hold(0..3);
    let mut asked = Vec::new();
    let mut wish = None;
    for round in 0..40 {
        for at in 0..3 {
            asked.push((at, bank.write(at, &format!("w{round}-{at}"), credit("alice", 1))));
        }
        if round == 20 {
            wish = Some(ask(&mut bank, other, new));
        }
        bank.sync();
        bank.run_ms(10);
    }
    bank.free(0..3);
    answer(&mut bank, other, wish.unwrap()).unwrap();
    assert!(leads(&bank, new) && !leads(&bank, old));
    bank.run_ms(1_000);
    for (at, token) in &asked {
        assert!(is_committed(&bank.replies[*at][token]), "{:?}", bank.replies[*at].get(token));
    }
    assert_eq!(bank.balance_at(new, "alice"), Some(asked.len() as i128), "each once");
}

#[test]
fn what_cannot_be_is_refused_and_holds_up_nobody() {
    let (mut bank, [leader, silent, asked]) = three();
    let token = bank.ask(asked, NodeRequest::Lead { node: "nobody".into(), timeout_ms: 3_000 });
    assert_eq!(answer(&mut bank, asked, token), Err("unknown_member".into()));
    let token = bank.ask(asked, NodeRequest::Lead { node: "no body".into(), timeout_ms: 3_000 });
    assert_eq!(answer(&mut bank, asked, token), Err("bad_name".into()));

    bank.isolate(silent);
    bank.run_ms(1_000);
    let token = ask(&mut bank, asked, silent);
    assert_eq!(answer(&mut bank, asked, token), Err("member_unreachable".into()));

    // It is back, and far behind: nobody waits for what it lacks.
    for round in 0..20 {
        let token = bank.write(leader, &format!("w{round}"), credit("alice", 1));
        assert!(is_committed(&bank.replies[leader][&token]));
    }
    bank.hold([silent]);
    bank.cut.clear();
    bank.run_ms(100);
    let token = ask(&mut bank, asked, silent);
    assert_eq!(answer(&mut bank, asked, token), Err("member_behind".into()));
    assert!(leads(&bank, leader) && bank.successors[leader].is_empty());
}

#[test]
fn a_learner_does_not_lead() {
    let (mut bank, leader) = Bank::led(3);
    let key = raftbank_ledger::MemberKey(signer(3, &genesis(3, 1)).verifier().public());
    let add = MemberChange::Add { name: name(3), key, votes: false };
    assert!(is_committed(&bank.change(leader, "add", add, false)));
    let token = ask(&mut bank, leader, 3);
    assert_eq!(answer(&mut bank, leader, token), Err("no_vote".into()));
}

#[test]
fn the_leader_leads_on_if_the_other_one_does_not_take_over() {
    let (mut bank, [leader, wish, other]) = three();
    // It holds everything and hears nothing more, and that is not known yet.
    bank.cut.insert((leader, wish));
    let token = ask(&mut bank, other, wish);
    let held_up = bank.write(other, "w", credit("alice", 1));
    assert!(!bank.replies[other].contains_key(&held_up));
    assert_eq!(answer(&mut bank, other, token), Err("not_taken_over".into()));
    assert_eq!((leads(&bank, leader), &bank.successors[leader][..]), (true, &[NodeId::at(wish)][..]));
    bank.run_ms(100);
    assert!(is_committed(&bank.replies[other][&held_up]), "and what waited is done");
}

#[test]
fn two_wishes_do_not_chase_each_other() {
    let (mut bank, [leader, one, other]) = three();
    bank.cut.insert((leader, one));
    let first = ask(&mut bank, leader, one);
    let second = ask(&mut bank, leader, other);
    let again = ask(&mut bank, other, one);
    assert_eq!(answer(&mut bank, leader, second), Err("other_wish".into()));
    bank.cut.clear();
    assert!(answer(&mut bank, leader, first).is_ok() && answer(&mut bank, other, again).is_ok());
    let second = ask(&mut bank, leader, other);
    assert!(answer(&mut bank, leader, second).is_ok() && leads(&bank, other));
}

#[test]
fn a_leader_that_is_stopped_while_it_hands_over_is_succeeded_all_the_same() {
    let (mut bank, [leader, wish, other]) = three();
    bank.cut.insert((leader, wish));
    let token = ask(&mut bank, leader, wish);
    bank.event(leader, Event::Shutdown);
    bank.run_ms(2_000);
    assert_eq!(bank.stops[leader], Some((0, "stopped on request".to_owned())));
    assert!(bank.replies[leader].contains_key(&token));
    assert_eq!(bank.successors[leader], [NodeId::at(wish), NodeId::at(other)]);
    assert!(leads(&bank, other));
}

#[test]
fn without_a_majority_the_question_ends_in_time() {
    let (mut bank, [leader, wish, other]) = three();
    [leader, wish].into_iter().for_each(|at| bank.isolate(at));
    bank.run_ms(2_000);
    let token = ask(&mut bank, other, other);
    assert_eq!(answer(&mut bank, other, token), Err("timeout".into()));
}
