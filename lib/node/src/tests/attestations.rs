//! How a node takes attestations.

use raftbank_api::Many;
use raftbank_ledger::{Attestation, Prefix};

use super::bank::request;
use super::*;

fn attest() -> Operation {
    Operation::Attest(Box::new(Attestation::new(Prefix::default())))
}

fn answer(bank: &mut Bank, at: usize, request: NodeRequest) -> NodeReply {
    let token = bank.ask(at, request);
    bank.run_ms(200);
    bank.replies[at].remove(&token).expect("an answer")
}

fn batch(requests: impl Iterator<Item = Request>) -> NodeRequest {
    let mut many = Many::default();
    requests.for_each(|request| assert!(many.push(&request.encode())));
    NodeRequest::WriteMany { requests: many.into_bytes(), by: String::new(), timeout_ms: 3_000 }
}

fn code(reply: &NodeReply) -> &str {
    let NodeReply::Failed(error) = reply else { panic!("{reply:?}") };
    &error.code
}

fn at_level_3() -> (Bank, usize) {
    let (mut bank, leader) = Bank::led(3);
    assert_eq!(code(&bank.outcome(leader, "early", attest())), "upgrade_required");
    let finalize = NodeRequest::Finalize { id: "raise".to_owned(), level: 3, force: false, timeout_ms: 3_000 };
    assert!(is_committed(&answer(&mut bank, leader, finalize)));
    (bank, leader)
}

#[test]
fn each_attestation_gets_its_own_block_and_payments_do_not_wait_behind_them() {
    let (mut bank, leader) = at_level_3();
    bank.hold(0..3);
    let attestations = Vec::from_iter((0..10).map(|number| bank.write(leader, &format!("a{number}"), attest())));
    let payment = bank.write(leader, "pay", credit("alice", 1));
    bank.free(0..3);
    bank.run_ms(1_000);
    let height = |token: &u64| match &bank.replies[leader][token] {
        NodeReply::Written(Written { outcome: WriteOutcome::Committed, height, .. }) => *height,
        other => panic!("{other:?}"),
    };
    let heights = Vec::from_iter(attestations.iter().map(height));
    assert!(heights.is_sorted_by(|one, next| one < next), "{heights:?}");
    assert!(height(&payment) <= heights[1]);
    bank.same_heads();
}

#[test]
fn an_attestation_cannot_be_batched() {
    let (mut bank, leader) = at_level_3();
    let reply = answer(&mut bank, (leader + 1) % 3, batch([request("a", attest())].into_iter()));
    assert_eq!(code(&reply), "bad_request");
}

#[test]
fn dry_runs_of_a_large_ledger_are_paced() {
    let (mut bank, leader) = at_level_3();
    let accounts = (0..3_000).map(|number| request(&format!("o{number}"), open(&format!("c{number}"))));
    answer(&mut bank, leader, batch(accounts));
    let dry_run = || NodeRequest::DryRun { request: request("a", attest()).encode(), by: String::new(), height_min: 0 };
    let (first, second) = (bank.ask(leader, dry_run()), bank.ask(leader, dry_run()));
    bank.run_ms(100);
    assert!(matches!(bank.replies[leader][&first], NodeReply::DryRun { .. }));
    assert_eq!(code(&bank.replies[leader][&second]), "overloaded");
    assert!(matches!(answer(&mut bank, leader, dry_run()), NodeReply::DryRun { .. }));
}
