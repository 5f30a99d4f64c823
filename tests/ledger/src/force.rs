//! Forced transfers and refunds.

use super::transactions::{NOW_MS, pay, refund};
use super::wallet::{Chain, forced, post_part};
use super::*;

#[test]
fn chargeback_takes_a_spent_top_up_from_a_frozen_account() {
    let mut chain = Chain::new();
    chain.send(request("top-up", credit("bob", 50)));
    chain.verbs([transfer("bob", "shop", 85)]);
    assert_eq!(chain.steps([refund("top-up", None, 0)]), "insufficient_funds bob");
    chain.verbs([Operation::Freeze { account: account("bob") }]);
    assert_eq!(chain.steps([forced(refund("top-up", None, 51))]), "exceeds_original");
    assert_eq!(
        chain.named("dispute", [forced(refund("top-up", None, 0)), forced(pay("bob", "shop", 15))]),
        "bob>world 50"
    );
    assert!(chain.last().lines(&[]).iter().all(|line| line.is_forced));
    assert_eq!(chain.steps([forced(refund("top-up", None, 0))]), "exceeds_original");
    assert_eq!((chain.balances(["bob"]), chain.state.account(&account("bob")).unwrap().overdraft()), ([-60], 0));

    // The debt gives no credit, and the fee can be refunded like any transfer.
    chain.verbs([Operation::Unfreeze { account: account("bob") }]);
    assert_eq!(chain.steps([refund("dispute", None, 0)]), "shop>bob 15");
    assert_eq!(chain.verb(debit("bob", 1)), "insufficient_funds");
    assert_same(&replayed(&chain.blocks).unwrap(), &chain.state);
}

#[test]
fn force_covers_only_its_own_step() {
    let mut chain = Chain::new();
    assert_eq!(chain.steps([forced(pay("bob", "shop", 41)), pay("bob", "shop", 1)]), "insufficient_funds bob");
    assert_eq!(chain.balances(["bob", "shop"]), [40, 0]);
}

#[test]
fn hold_is_still_honoured_after_its_funds_were_forced_away() {
    let mut chain = Chain::new();
    chain.send(request("h", pending("bob", "alice", 30, 99)));
    assert_eq!(chain.steps([forced(pay("bob", "shop", 40))]), "committed");
    assert_eq!(chain.steps([post_part("h", 10)]), "bob>alice 10");
    chain.verbs([post("h", 0)]);
    assert_eq!(chain.balances(["bob"]), [-30]);
}

#[test]
fn force_skips_no_check_but_funds_and_freezes() {
    let mut chain = Chain::new();
    let closed = Day::of(NOW_MS - 86_400_000);
    chain.verbs([Operation::Close { account: account("shop") }, Operation::ClosePeriod { through: closed }]);
    for (from, to, refusal) in [
        ("shop", "bob", "account_closed shop"),
        ("bob", "shop", "account_closed shop"),
        ("typo", "bob", "unknown_account typo"),
        ("bob", "bob", "same_account bob"),
    ] {
        assert_eq!(chain.steps([forced(pay(from, to, 1))]), refusal);
    }
    let late = chain.transaction("late", [forced(pay("bob", "alice", 1))]).dated(Some(closed)).unwrap();
    assert_eq!(chain.send(late), "period_closed");
    assert_eq!(chain.steps([forced(pay("bob", "alice", Amount::MAX))]), "balance_overflow alice");
    assert_eq!(chain.steps([forced(pay("bob", "world", Amount::MAX))]), "committed");
    assert_eq!(chain.steps([forced(pay("bob", "world", 41))]), "balance_overflow bob");
}

#[test]
fn only_forced_steps_need_the_privilege_of_a_gateway() {
    let mut chain = Chain::new();
    chain.named("fee", [forced(pay("bob", "shop", 1))]);
    for (step, privilege) in [
        (forced(pay("bob", "shop", 1)), Privilege::Gateway),
        (forced(refund("fee", None, 0)), Privilege::Gateway),
        (refund("fee", None, 0), Privilege::User),
    ] {
        let request = chain.transaction("x", [pay("bob", "shop", 1), step]);
        assert_eq!(
            (request.operation.privilege(), Request::privilege_of(&request.encode())),
            (privilege, Some(privilege))
        );
    }
}
