//! Draws and sweeps, and their refunds.

use super::transactions::{id, pay, refund};
use super::wallet::{Chain, draw, forced, open_step};
use super::*;

/// `promo` has 10 and `cash` has 50. Each may be overdrawn by 20.
fn wallet() -> Chain {
    let mut chain = Chain::new();
    let steps = [open_step("promo", 20), open_step("cash", 20), pay("world", "promo", 10), pay("world", "cash", 50)];
    assert_eq!(chain.steps(steps), "committed");
    chain
}

fn spend(value: u64) -> [Step; 1] {
    [draw(&["promo", "cash"], "shop", value)]
}

#[test]
fn only_the_last_source_of_a_draw_uses_its_overdraft() {
    let mut chain = wallet();
    assert_eq!(chain.steps(spend(4)), "promo>shop 4");
    assert_eq!(chain.steps(spend(77)), "insufficient_funds cash");
    assert_eq!(chain.steps(spend(30)), "promo>shop 6, cash>shop 24");
    assert_eq!(chain.steps(spend(46)), "cash>shop 46");
    assert_eq!(chain.last().request.transaction().unwrap().effects[0].part, 1);
    assert_eq!(chain.balances(["promo", "cash", "shop"]), [0, -20, 80]);
    // An earlier source in debt neither gives nor is repaid.
    assert_eq!(chain.steps([draw(&["cash", "bob", "world"], "shop", 45)]), "bob>shop 40, world>shop 5");
}

#[test]
fn sweep_takes_what_is_neither_held_nor_borrowed() {
    let mut chain = wallet();
    chain.verbs([pending("cash", "bob", 15, 99), pending("promo", "bob", 25, 99)]);
    assert_eq!(chain.steps(spend(0)), "cash>shop 35");
    let root = chain.state.tip().state_root;
    assert_eq!(chain.named("nothing", spend(0)), "committed");
    assert_eq!((chain.state.tip().state_root, chain.state.returned(&id("nothing"))), (root, None));
    assert_eq!(chain.steps([refund("nothing", None, 0)]), "exceeds_original");
    assert_eq!(chain.steps([refund("nothing", Some(0), 1)]), "exceeds_original");
    // A step sees what the earlier ones brought in.
    assert_eq!(chain.steps([pay("bob", "cash", 3), draw(&["cash"], "world", 0)]), "cash>world 3");
}

#[test]
fn retried_sweep_moves_nothing_more() {
    let mut chain = wallet();
    assert_eq!(chain.named("close-of-may", spend(0)), "promo>shop 10, cash>shop 50");
    let height = chain.state.tip().height;
    chain.verbs([credit("cash", 7)]);
    let decision = chain.state.decide(&chain.transaction("close-of-may", spend(0)));
    assert_eq!(decision, Some(Decision::Duplicate { height, index: 0, outcome: Outcome::Committed }));
}

#[test]
fn unneeded_source_must_be_usable_but_may_be_frozen() {
    let mut chain = wallet();
    let close = Operation::Close { account: account("gone") };
    chain.verbs([open("gone"), close, Operation::Freeze { account: account("cash") }]);
    assert_eq!(chain.steps([draw(&["promo", "typo"], "shop", 1)]), "unknown_account typo");
    assert_eq!(chain.steps([draw(&["promo", "gone"], "shop", 1)]), "account_closed gone");
    assert_eq!(chain.steps([draw(&["promo"], "typo", 0)]), "unknown_account typo");
    assert_eq!(chain.steps(spend(11)), "account_frozen cash");
    assert_eq!(chain.steps(spend(0)), "account_frozen cash");
    assert_eq!(chain.steps(spend(10)), "promo>shop 10");
    chain.verbs([Operation::Freeze { account: account("promo") }]);
    assert_eq!(chain.steps([draw(&["promo", "bob"], "shop", 1)]), "bob>shop 1");
}

#[test]
fn refund_of_a_draw_goes_to_the_last_source_first() {
    let mut chain = wallet();
    chain.named("order", [draw(&["promo", "cash", "bob"], "shop", 30), draw(&["bob"], "shop", 0)]);
    assert!(!chain.state.returned(&id("order")).unwrap().is_refunded());
    assert_eq!(chain.steps([refund("order", Some(0), 31)]), "exceeds_original");
    assert_eq!(chain.steps([refund("order", Some(0), 15)]), "shop>cash 15");
    chain.assert_last_survives_eviction();
    assert_eq!(chain.steps([refund("order", Some(0), 8)]), "shop>cash 5, shop>promo 3");
    assert_eq!(chain.steps([refund("order", Some(0), 8)]), "exceeds_original");
    assert_eq!(chain.steps([refund("order", None, 0)]), "shop>bob 40, shop>promo 7");
    chain.assert_last_survives_eviction();
    assert_eq!(chain.steps([forced(refund("order", None, 0))]), "exceeds_original");
    assert_eq!(chain.balances(["promo", "cash", "bob", "shop"]), [10, 50, 40, 0]);
}

#[test]
fn refund_that_fails_at_its_second_source_is_undone() {
    let mut chain = wallet();
    chain.named("order", spend(30));
    chain.verbs([debit("shop", 5)]);
    assert_eq!(chain.steps([refund("order", None, 0)]), "insufficient_funds shop");
    assert_eq!(chain.steps([refund("order", None, 25)]), "shop>cash 20, shop>promo 5");
}

#[test]
fn sweep_of_more_than_the_largest_amount_is_refused() {
    let mut chain = Chain::new();
    let half = Amount::MAX / 2;
    chain.verbs([credit("alice", half), credit("bob", half)]);
    assert!(chain.steps([draw(&["alice", "bob"], "world", 0)]).starts_with("balance_overflow"));
    assert_eq!(chain.steps([draw(&["bob"], "world", 0)]), format!("bob>world {}", half + 40));
}
