//! The limit on the amounts that a request leaves to the state.

use super::transactions::{pay, post_step, refund};
use super::wallet::{Chain, adjust, draw, limited, post_part};
use super::*;

#[test]
fn limit_bounds_a_hold_that_grew_after_it_was_read() {
    let mut chain = Chain::new();
    chain.send(request("h", pending("alice", "shop", 20, 99)));
    chain.steps([adjust("h", 21, 0)]);
    assert_eq!(chain.send(limited(request("a", post("h", 0)), 20)), "exceeds_limit");
    assert_eq!(chain.send(limited(chain.transaction("b", [post_step("h", 0)]), 20)), "exceeds_limit");
    assert_eq!(chain.hold("h"), ("pending", 21, 0));
    assert_eq!(chain.send(limited(request("c", post("h", 0)), 21)), "committed");
}

#[test]
fn limit_bounds_the_sum_of_the_steps_without_an_amount() {
    let mut chain = Chain::new();
    chain.named("rent", [pay("alice", "shop", 5)]);
    chain.send(request("h", pending("alice", "shop", 20, 99)));
    let stated =
        [pay("world", "alice", 500), draw(&["alice"], "shop", 300), post_part("h", 18), refund("rent", None, 1)];
    let unstated = [post_step("h", 0), refund("rent", None, 0), draw(&["bob"], "shop", 0)];
    let mut send = |name, limit| {
        chain.send(limited(chain.transaction(name, stated.iter().chain(&unstated).cloned()), limit));
        chain.last().request.transaction().unwrap().failure.as_ref().map(|failure| failure.step)
    };
    // They move 2, 4 and 40.
    assert_eq!([send("a", 0), send("b", 5), send("c", 45), send("d", 46)], [Some(4), Some(5), Some(6), None]);
}

#[test]
fn asset_that_the_limit_omits_may_not_move() {
    let mut chain = Chain::new();
    let euros = AmountLimit::new(vec![Money { asset: Asset::new("EUR", 2).unwrap(), ..amount(500) }]).unwrap();
    for (source, outcome) in [("bob", "exceeds_limit"), ("shop", "committed")] {
        let sweep = chain.transaction(source, [draw(&[source], "alice", 0)]);
        assert_eq!(chain.send(sweep.with_limit(euros.clone()).unwrap()), outcome);
    }
}

#[test]
fn limit_is_hashed_into_the_block_but_not_bound_to_the_id() {
    let chain = Chain::new();
    let sweep = chain.transaction("x", [draw(&["bob"], "shop", 0)]);
    let forms = [limited(sweep.clone(), 40), limited(sweep.clone(), 41), sweep];
    let executed = chain.state.execute(&forms, chain.time_ms);
    assert_eq!(outcomes(&executed.decisions), ["committed", "duplicate", "duplicate"]);
    let roots = forms.map(|form| chain.state.execute([form], chain.time_ms).transaction_root);
    assert!(roots[0] == executed.transaction_root);
    assert!(roots[0] != roots[1]);
    assert!(roots[0] != roots[2]);
}
