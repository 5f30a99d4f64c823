//! Dry runs, and how a node takes the requests of feature level 2.

use raftbank_api::Many;
use raftbank_ledger::{Entry, Leg, Metadata, Request, Step, Transaction};

use super::bank::{money, request};
use super::*;

fn answer(bank: &mut Bank, at: usize, request: NodeRequest) -> NodeReply {
    let token = bank.ask(at, request);
    bank.run_ms(200);
    bank.replies[at].remove(&token).expect("an answer")
}

fn dry_run(request: &Request) -> NodeRequest {
    NodeRequest::DryRun { request: request.encode(), by: "ann".to_owned(), height_min: 0 }
}

fn write(request: &Request) -> NodeRequest {
    NodeRequest::WriteWithBalances { request: request.encode(), by: "ann".to_owned(), timeout_ms: 3_000 }
}

fn batch(request: &Request) -> NodeRequest {
    let mut many = Many::default();
    many.push(&request.encode());
    NodeRequest::WriteMany { requests: many.into_bytes(), by: String::new(), timeout_ms: 3_000 }
}

fn error(reply: NodeReply) -> String {
    let NodeReply::Failed(error) = reply else { panic!("{reply:?}") };
    error.code
}

fn transaction(id: &str, steps: Vec<Step>) -> Request {
    request(id, Operation::Transaction(Box::new(Transaction::new(steps, Vec::new()))))
}

/// `alice` has 100, of which the hold `order` reserves 30 for `bob`. Returns a follower.
fn at_level_2() -> (Bank, usize) {
    let (mut bank, leader) = Bank::led(3);
    let finalize = NodeRequest::Finalize { id: "raise".to_owned(), level: 2, force: false, timeout_ms: 3_000 };
    assert!(is_committed(&answer(&mut bank, leader, finalize)));
    assert!(is_committed(&bank.outcome(leader, "in", credit("alice", 100))));
    assert!(is_committed(&bank.outcome(leader, "bob", open("bob"))));
    let leg = Leg { from: account("alice"), to: account("bob"), amount: money(30), memo: String::new() };
    let hold = Step::Hold { id: RequestId::parse("order").unwrap(), leg, timeout_ms: 600_000, four_eyes: false };
    answer(&mut bank, leader, write(&transaction("checkout", vec![hold])));
    (bank, (leader + 1) % 3)
}

#[test]
fn a_dry_run_foretells_the_write_and_leaves_its_id_free() {
    for evicts in [false, true] {
        let (mut bank, at) = at_level_2();
        (0..3).filter(|_| evicts).for_each(|node| bank.evict(node));
        let hold = RequestId::parse("order").unwrap();
        let capture = transaction("capture", vec![Step::Post { hold, amount: None, memo: String::new() }]);
        let height = bank.nodes[at].state().tip().height;
        let NodeReply::DryRun { written, entry, balances } = answer(&mut bank, at, dry_run(&capture)) else { panic!() };
        assert_eq!(Entry::decode(&entry).unwrap().request.transaction().unwrap().effects[0].amount, money(30));
        let told: Vec<_> =
            balances.iter().map(|after| (&*after.account, balance_of(&after.state), after.held)).collect();
        assert_eq!(told, [("alice", 70, 0), ("bob", 30, 0)]);
        assert_eq!((bank.nodes[at].state().tip().height, bank.balance_at(at, "bob")), (height, Some(0)));
        assert_eq!(answer(&mut bank, at, write(&capture)), NodeReply::WrittenWithBalances { written, balances });

        (0..3).filter(|_| evicts).for_each(|node| bank.evict(node));
        let again = answer(&mut bank, at, dry_run(&capture));
        assert!(matches!(again, NodeReply::DryRun { written: Written { duplicate: true, .. }, .. }), "{again:?}");
        for id in ["capture", "order"] {
            assert_eq!(error(answer(&mut bank, at, dry_run(&request(id, credit("bob", 1))))), "id_reused");
            assert_eq!(error(answer(&mut bank, at, write(&request(id, credit("bob", 1))))), "id_reused");
        }
        bank.same_heads();
    }
}

#[test]
fn a_dry_run_is_refused_as_the_write_would_be() {
    let (mut bank, at) = at_level_2();
    let too_much = dry_run(&request("t", transfer("alice", "bob", 71)));
    let NodeReply::DryRun { written, balances, .. } = answer(&mut bank, at, too_much) else { panic!() };
    assert!(
        matches!(written.outcome, WriteOutcome::Refused { code, .. } if code == "insufficient_funds")
            && balances.is_empty()
    );
    let ahead = NodeRequest::DryRun { request: request("t", open("x")).encode(), by: String::new(), height_min: 99 };
    assert_eq!(error(answer(&mut bank, at, ahead)), "lagging");
    let void = transaction("v", vec![Step::Void { hold: RequestId::parse("order").unwrap() }]);
    assert_eq!(error(answer(&mut bank, at, batch(&void))), "bad_request");
}

#[test]
fn level_1_takes_no_metadata_by_any_way() {
    let (mut bank, leader) = Bank::led(3);
    let tagged = request("c", credit("alice", 1)).with_metadata(Metadata::new([("k", "v")]).unwrap()).unwrap();
    let original = Box::new(raftbank_ledger::Original::of(&tagged));
    let quoting = request("r", Operation::Reverse { original, amount: Some(money(1)), memo: String::new() });
    let height = bank.nodes[leader].state().tip().height;
    for request in [tagged, quoting] {
        for way in [write, batch, dry_run] {
            for at in [leader, (leader + 1) % 3] {
                assert_eq!(error(answer(&mut bank, at, way(&request))), "upgrade_required");
            }
        }
    }
    assert_eq!(bank.nodes[leader].state().tip().height, height);
}
