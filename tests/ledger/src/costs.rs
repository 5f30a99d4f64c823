//! Decoding, executing and interpreting a request visits a number of steps that is linear in its size.

use super::transactions::{hold, id, pay};
use super::wallet::{Chain, draw};
use super::*;

fn refund(step: Option<u8>, units: Option<u64>) -> Step {
    Step::Refund { request: id("order"), step, amount: units.map(amount), memo: String::new(), force: false }
}

/// `size` steps: holds that `end` finishes, and the `last` two.
fn holds(size: u8, end: fn(RequestId) -> Step, last: [Step; 2]) -> Vec<Step> {
    let pair = |name: String| [hold(&name, leg("alice", "shop", 1), 1_000), end(id(&name))];
    (1..size / 2).map(|number| format!("h{number}")).flat_map(pair).chain(last).collect()
}

/// `steps` gives those of a payment and of its refund, for a size.
#[track_caller]
fn assert_linear(steps: impl Fn(u8) -> (Vec<Step>, Vec<Step>)) {
    let [small, large] = [16, 128].map(|size| {
        let mut chain = Chain::new();
        let (payment, refunds) = steps(size);
        chain.verbs([credit("alice", 1_000)]);
        counts::take_visited();
        for (name, steps) in [
            ("order", payment),
            ("back", refunds.clone()),
            ("refused", [&[pay("shop", "nobody", 1)], &refunds[..refunds.len().min(127)]].concat()),
        ] {
            let request = Request::decode(&chain.transaction(name, steps).encode()).unwrap();
            assert!(chain.state.lookup([&request].into_iter()).len() <= 1 + request.cost());
            chain.send(request);
            assert_eq!(chain.last().outcome == Outcome::Committed, name != "refused");
            assert!(chain.last().request.operation.holds_behind().len() <= size.into());
            assert!(chain.last().lines(&[]).len() <= chain.last().request.cost());
        }
        counts::take_visited()
    });
    assert!(small > 0, "8 times the size: {small} visits became {large}");
    assert!(large <= 9 * small, "8 times the size: {small} visits became {large}");
}

#[test]
fn many_refunds_of_one_long_payment_cost_its_length_once() {
    let payment =
        |size| holds(size, |hold| Step::Void { hold }, [wallet::open_step("new", 0), pay("alice", "shop", 128)]);
    assert_linear(|size| (payment(size), vec![refund(None, Some(1)); size.into()]));
    assert_linear(|size| (payment(size), vec![refund(Some(size - 1), Some(1)); size.into()]));
}

#[test]
fn refund_of_many_parts_costs_each_once() {
    let draws = |size: u8| vec![draw(&["alice", "bob"], "shop", 1); size.into()];
    assert_linear(|size| (draws(size), vec![refund(None, None)]));
    assert_linear(|size| (draws(size), (0..size).map(|step| refund(Some(step), None)).collect()));
    let capture = |hold| Step::Post { hold, amount: None, memo: String::new() };
    assert_linear(|size| {
        (holds(size, capture, [1, 2].map(|units| pay("alice", "shop", units))), vec![refund(None, None)])
    });
}

#[test]
fn payment_is_looked_up_once_for_all_its_refunds() {
    let mut chain = Chain::new();
    chain.named("order", vec![pay("alice", "shop", 1); 3]);
    let request = chain.transaction("back", (0..3).map(|step| refund(Some(step), None)));
    assert_eq!(chain.state.lookup([&request].into_iter()), [id("back"), id("order")]);
}
