//! Holds that are adjusted or captured in parts, and the refunds of their captures.

use super::transactions::{NOW_MS, hold, id, pay, post_step, refund, transaction};
use super::wallet::{Chain, adjust, post_part};
use super::*;

/// `alice` has 200, of which `stay` holds 100 for the shop, for 100 ms.
fn hotel() -> Chain {
    let mut chain = Chain::new();
    chain.verbs([credit("alice", 140)]);
    assert_eq!(chain.send(request("stay", pending("alice", "shop", 100, 100))), "committed");
    chain
}

#[test]
fn hold_is_raised_and_captured_in_parts() {
    let mut chain = hotel();
    assert_eq!(chain.steps([post_part("stay", 60)]), "alice>shop 60");
    assert_eq!(chain.hold("stay"), ("pending", 40, 60));
    assert_eq!(chain.steps([post_part("stay", 41)]), "exceeds_pending");
    // A raise needs funds only for the difference.
    assert_eq!(chain.steps([adjust("stay", 141, 0)]), "insufficient_funds alice");
    assert_eq!(chain.steps([adjust("stay", 140, 0)]), "alice>shop 140");
    assert_eq!(chain.verb(debit("alice", 1)), "insufficient_funds");
    assert_eq!(chain.steps([adjust("stay", 90, 0), pay("alice", "bob", 50)]), "alice>shop 90");
    chain.verbs([post("stay", 0)]);
    assert_eq!((chain.hold("stay"), chain.balances(["alice", "shop"])), (("posted", 0, 150), [0, 150]));
    assert_eq!(chain.steps([adjust("stay", 1, 0)]), "already_posted");
    assert_eq!(chain.steps([adjust("none", 1, 0)]), "unknown_pending");
}

#[test]
fn partial_capture_of_all_that_is_held_ends_the_hold() {
    let mut chain = hotel();
    chain.named("both", [post_part("stay", 60), post_part("stay", 40)]);
    let kinds: Vec<_> = chain.last().lines(&[]).iter().map(|line| line.kind).collect();
    assert_eq!((kinds, chain.hold("stay")), (vec![LineKind::PartialCapture, LineKind::Capture], ("posted", 0, 100)));
    assert_eq!(chain.state.pendings().get(&id("stay")).unwrap().ended_by, Some(id("both")));
    assert_eq!(chain.steps([refund("both", Some(1), 0)]), "shop>alice 40");
}

#[test]
fn refund_of_a_capture_returns_only_that_capture() {
    for last in [post("stay", 0), transaction(vec![post_step("stay", 0)], &[])] {
        let mut chain = hotel();
        chain.named("first", [post_part("stay", 40)]);
        chain.send(request("last", last));
        assert_eq!(chain.steps([refund("last", None, 61)]), "exceeds_original");
        assert_eq!(chain.steps([refund("last", None, 0)]), "shop>alice 60");
        assert_eq!(chain.steps([refund("last", None, 0)]), "exceeds_original");
        chain.assert_last_survives_eviction();
        assert_eq!(chain.steps([refund("first", None, 0)]), "shop>alice 40");
        assert_eq!(chain.balances(["alice", "shop"]), [200, 0]);
    }
}

#[test]
fn refunds_of_captures_and_of_their_hold_share_one_total() {
    let mut chain = hotel();
    // With money of its own, the shop could refund too much.
    chain.verbs([credit("shop", 500)]);
    chain.named("first", [post_part("stay", 60)]);
    assert_eq!(chain.steps([refund("first", None, 25)]), "shop>alice 25");
    assert_eq!(chain.steps([refund("stay", None, 36)]), "exceeds_original");
    chain.named("last", [post_step("stay", 30)]);
    let original = Box::new(Original::of(&request("stay", pending("alice", "shop", 100, 100))));
    chain.verbs([Operation::Reverse { original, amount: Some(amount(45)), memo: String::new() }]);
    assert_eq!(chain.steps([refund("last", None, 21)]), "exceeds_original");
    assert_eq!(chain.steps([refund("last", None, 0)]), "shop>alice 20");
    for payment in ["first", "last", "stay"] {
        assert_eq!(chain.steps([refund(payment, None, 0)]), "exceeds_original");
    }
    assert_eq!(chain.balances(["alice", "shop"]), [200, 500]);
}

/// What a refund of the rest of each payment would return now.
fn refundable<const N: usize>(chain: &Chain, payments: [&str; N]) -> [u64; N] {
    payments.map(|payment| {
        let mut trial = Chain { state: chain.state.clone(), blocks: chain.blocks.clone(), time_ms: chain.time_ms };
        trial.steps([refund(payment, None, 0)]);
        trial.assert_last_survives_eviction();
        trial.last().request.transaction().unwrap().effects.iter().map(|effect| effect.amount.amount.get()).sum()
    })
}

#[test]
fn refund_of_a_hold_is_charged_to_its_oldest_captures() {
    let stay = request("stay", pending("alice", "shop", 100, 100));
    for is_verb in [false, true] {
        let mut chain = hotel();
        let refund_hold = |chain: &mut Chain, units| {
            let original = Box::new(Original::of(&stay));
            match is_verb {
                true => {
                    chain.verbs([Operation::Reverse { original, amount: Some(amount(units)), memo: String::new() }])
                }
                false => assert_eq!(chain.steps([refund("stay", None, units)]), format!("shop>alice {units}")),
            }
        };
        chain.named("first", [post_part("stay", 30)]);
        refund_hold(&mut chain, 30);
        chain.named("second", [post_part("stay", 50)]);
        assert_eq!(refundable(&chain, ["first", "second", "stay"]), [0, 50, 50]);
        refund_hold(&mut chain, 10);
        chain.named("last", [post_step("stay", 0)]);
        assert_eq!(refundable(&chain, ["first", "second", "last", "stay"]), [0, 40, 20, 60]);
        chain.steps([refund("second", None, 15)]);
        refund_hold(&mut chain, 28);
        assert_eq!(refundable(&chain, ["first", "second", "last", "stay"]), [0, 0, 17, 17]);
    }
}

#[test]
fn refund_of_a_hold_that_passes_a_refunded_capture_spares_later_ones() {
    let mut chain = hotel();
    for name in ["a", "b", "c"] {
        chain.named(name, [post_part("stay", 20)]);
    }
    chain.steps([refund("a", None, 0), refund("stay", None, 10)]);
    chain.named("later", [post_part("stay", 25)]);
    // The 10 come out of whichever of `b` and `c` is refunded last.
    assert_eq!(refundable(&chain, ["a", "b", "c", "later", "stay"]), [0, 20, 20, 25, 55]);
    chain.steps([refund("c", None, 0)]);
    assert_eq!(refundable(&chain, ["b", "later", "stay"]), [10, 25, 35]);
    chain.steps([refund("stay", None, 0), post_part("stay", 5)]);
    assert_eq!(refundable(&chain, ["a", "b", "c", "later", "stay"]), [0, 0, 0, 0, 5]);
}

#[test]
fn refund_of_a_hold_between_two_captures_of_one_transaction_spares_the_second() {
    let mut chain = hotel();
    chain.named("both", [post_part("stay", 30), refund("stay", None, 0), post_part("stay", 50)]);
    assert_eq!(chain.steps([refund("both", Some(0), 0)]), "exceeds_original");
    assert_eq!(chain.steps([refund("both", Some(2), 0)]), "shop>alice 50");
}

#[test]
fn full_refund_of_a_transaction_that_captured_a_part_leaves_later_captures() {
    let mut chain = Chain::new();
    chain.named("check-in", [hold("room", leg("alice", "shop", 50), 99), post_part("room", 10)]);
    chain.steps([post_part("room", 25)]);
    assert_eq!(chain.steps([refund("check-in", None, 0)]), "shop>alice 10");
    assert_eq!(chain.steps([refund("check-in", Some(0), 0)]), "shop>alice 25");
}

#[test]
fn captures_stay_refundable_after_a_void_or_an_expiry() {
    for (time_ms, voided, status) in [(NOW_MS, "alice>shop 70", "voided"), (NOW_MS + 100, "pending_expired", "expired")]
    {
        let mut chain = hotel();
        chain.steps([post_part("stay", 30)]);
        chain.time_ms = time_ms;
        assert_eq!(chain.steps([Step::Void { hold: id("stay") }]), voided);
        assert_eq!((chain.hold("stay"), chain.state.pendings().held(&account("alice"))), ((status, 0, 30), 0));
        assert_eq!(chain.steps([refund("stay", None, 0)]), "shop>alice 30");
        chain.assert_last_survives_eviction();
    }
}

#[test]
fn eviction_keeps_an_open_hold_and_counts_its_refunds() {
    let mut chain = hotel();
    chain.named("first", [post_part("stay", 60)]);
    chain.steps([refund("stay", None, 50)]);
    let mut evicted = chain.state.clone();
    evicted.evict(evicted.tip().height);
    assert_eq!((evicted.returned(&id("stay")), evicted.pendings().held(&account("alice"))), (None, 40));
    let steps = [post_part("stay", 5), refund("first", None, 0), adjust("stay", 1, 0)];
    assert_eq!(chain.steps(steps), "alice>shop 5, shop>alice 10, alice>shop 1");
    chain.assert_last_survives_eviction();
}

#[test]
fn expiry_follows_the_adjusted_deadline() {
    for timeout_ms in [10, 500] {
        let mut chain = hotel();
        chain.time_ms += 50;
        let before = chain.state.clone();
        let deadline_ms = chain.time_ms + timeout_ms;
        let change = chain.transaction("change", [adjust("stay", 0, timeout_ms)]);
        assert_eq!(chain.send(change.clone()), "alice>shop 100");
        let uncommitted = before.execute([change], chain.time_ms);
        for (time_ms, outcome) in [(deadline_ms - 1, "insufficient_funds"), (deadline_ms, "committed")] {
            let spend = [request("spend", debit("alice", 200))];
            let behind = before.execute_behind((&chain.blocks[4].header, &uncommitted), &spend, time_ms);
            for executed in [chain.state.execute(&spend, time_ms), behind] {
                assert_eq!(outcomes(&executed.decisions), [outcome], "{timeout_ms}");
            }
        }
        chain.time_ms = NOW_MS + 1_000;
        assert_eq!(chain.steps([adjust("stay", 0, 99)]), "pending_expired");
        let expired = chain.state.pendings().expired((0, None), chain.time_ms);
        assert_eq!(expired.map(|(_, hold)| hold.expires_ms).collect::<Vec<_>>(), [deadline_ms]);
    }
}

#[test]
fn four_eyes_hold_can_shrink_but_not_grow() {
    let mut chain = Chain::new();
    let mut by = |author, step| {
        let request = chain.transaction(&format!("r{}", chain.blocks.len()), [step]);
        chain.send(request.by(Author::parse(author).ok()))
    };
    by("kim", Step::hold(id("h"), leg("alice", "shop", 30), 100, true));
    for author in ["kim", "lee"] {
        assert_eq!([by(author, adjust("h", 31, 0)), by(author, adjust("h", 1, 101))], ["four_eyes_hold"; 2]);
    }
    assert_eq!(by("kim", adjust("h", 20, 99)), "alice>shop 20");
    assert_eq!(by("kim", adjust("h", 21, 0)), "four_eyes_hold");
    // Every capture needs the second author.
    assert_eq!(by("lee", post_part("h", 5)), "alice>shop 5");
    assert_eq!(by("kim", post_part("h", 5)), "same_author");
}

#[test]
fn frozen_payers_hold_can_shrink_but_neither_grow_nor_pay() {
    let mut chain = hotel();
    chain.verbs([Operation::Freeze { account: account("alice") }]);
    for step in [adjust("stay", 101, 0), adjust("stay", 1, 101), post_part("stay", 1)] {
        assert_eq!(chain.steps([step]), "account_frozen alice");
    }
    assert_eq!(chain.steps([adjust("stay", 99, 99)]), "alice>shop 99");
}

#[test]
fn captures_of_one_hold_cannot_add_up_to_more_than_the_largest_amount() {
    let mut chain = Chain::new();
    chain.steps([hold("h", leg("world", "shop", 10), 99), post_part("h", 9), pay("shop", "world", 9)]);
    assert!(chain.steps([adjust("h", Amount::MAX - 8, 0)]).starts_with("balance_overflow"));
    assert_eq!(chain.steps([adjust("h", Amount::MAX - 9, 0)]), format!("world>shop {}", Amount::MAX - 9));
}

#[test]
fn hold_that_ends_a_block_as_it_began_keeps_its_salt() {
    let mut chain = hotel();
    let root = chain.state.tip().state_root;
    chain.steps([adjust("stay", 100, 100)]);
    chain.steps([adjust("stay", 150, 0), adjust("stay", 100, 0)]);
    assert_eq!(chain.state.tip().state_root, root);
    assert_same(&replayed(&chain.blocks).unwrap(), &chain.state);
}
