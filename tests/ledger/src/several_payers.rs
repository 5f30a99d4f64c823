//! Holds on several accounts. `alice` has 60 and stands for promotional credit, and `bob` has 40 and stands for cash.

use super::transactions::{id, post_step, refund, transaction};
use super::wallet::{Chain, adjust, forced, post_part};
use super::*;

fn hold_on(name: &str, from: &[&str], value: u64) -> Step {
    let from = from.iter().map(|name| account(name)).collect();
    let memo = String::new();
    Step::Hold {
        id: id(name),
        from,
        to: account("shop"),
        amount: amount(value),
        memo,
        timeout_ms: 1_000,
        four_eyes: false,
    }
}

fn at_level_6() -> Chain {
    let mut chain = Chain::new();
    chain.send(Request::raise_level(id("sources"), SOURCES_LEVEL));
    chain
}

/// The hold `call` reserves 60 of `alice` and 20 of `bob`.
fn with_call() -> Chain {
    let mut chain = at_level_6();
    assert_eq!(chain.named("call", [hold_on("call", &["alice", "bob"], 80)]), "alice>shop 60, bob>shop 20");
    chain
}

fn held(chain: &Chain) -> [Balance; 2] {
    ["alice", "bob"].map(|name| chain.state.pendings().held(&account(name)))
}

fn pay(from: &str, to: &str, value: u64) -> Step {
    Step::Transfer(leg(from, to, value))
}

#[test]
fn hold_reserves_the_whole_amount_or_nothing() {
    let mut chain = at_level_6();
    assert_eq!(chain.steps([hold_on("big", &["alice", "bob"], 101)]), "insufficient_funds bob");
    assert_eq!(chain.steps([hold_on("typo", &["alice", "nobody"], 1)]), "unknown_account nobody");
    assert_eq!(held(&chain), [0, 0]);
    assert_eq!(chain.steps([hold_on("small", &["alice", "bob"], 10)]), "alice>shop 10");
    assert_eq!(chain.steps([hold_on("rest", &["alice", "bob"], 90)]), "alice>shop 50, bob>shop 40");
    assert_eq!(held(&chain), [60, 40]);
}

#[test]
fn captures_take_the_accounts_in_order_and_survive_a_forced_payment() {
    let mut chain = with_call();
    assert_eq!(chain.steps([forced(pay("bob", "world", 40))]), "committed");
    assert_eq!(chain.steps([post_part("call", 50)]), "alice>shop 50");
    assert_eq!(chain.steps([post_part("call", 15)]), "alice>shop 10, bob>shop 5");
    assert_eq!(held(&chain), [0, 15]);
    assert_eq!(chain.steps([post_step("call", 7)]), "bob>shop 7");
    assert_eq!((chain.balances(["alice", "bob", "shop"]), held(&chain)), ([0, -12, 72], [0, 0]));
}

#[test]
fn void_and_expiry_release_every_part() {
    let mut chain = with_call();
    assert_eq!(chain.steps([Step::Void { hold: id("call") }]), "alice>shop 60, bob>shop 20");
    assert_eq!(held(&chain), [0, 0]);

    let mut chain = with_call();
    chain.time_ms += 1_000;
    assert_eq!(chain.steps([post_step("call", 0)]), "pending_expired");
    assert_eq!((chain.hold("call"), held(&chain)), (("expired", 0, 0), [0, 0]));
}

#[test]
fn lowering_releases_the_last_account_and_raising_reserves_in_order() {
    let mut chain = with_call();
    assert_eq!(chain.steps([adjust("call", 70, 0)]), "alice>shop 60, bob>shop 10");
    assert_eq!(chain.steps([adjust("call", 45, 0)]), "alice>shop 45");
    assert_eq!(chain.steps([adjust("call", 101, 0)]), "insufficient_funds bob");
    assert_eq!(chain.steps([adjust("call", 65, 0)]), "alice>shop 60, bob>shop 5");
    assert_eq!(held(&chain), [60, 5]);
}

#[test]
fn request_that_states_a_part_and_then_releases_it_records_both() {
    let mut chain = with_call();
    chain.steps([adjust("call", 70, 0), adjust("call", 50, 0), adjust("call", 65, 0), post_step("call", 1)]);
    let of_bob = |leg: &Leg| leg.from == account("bob");
    let movements = MovementRecord::all_of(chain.last(), None).into_iter().filter(|each| of_bob(&each.leg));
    let movements: Vec<_> = movements.map(|each| (each.kind, each.leg.amount.amount.get())).collect();
    assert_eq!(movements, [(LineKind::Adjust, 10), (LineKind::Void, 10), (LineKind::Adjust, 5), (LineKind::Void, 5)]);
}

#[test]
fn freeze_matters_only_where_money_is_taken() {
    let mut chain = with_call();
    chain.verbs([Operation::Freeze { account: account("bob") }]);
    assert_eq!(chain.steps([post_part("call", 61)]), "account_frozen bob");
    assert_eq!(chain.balances(["alice", "shop"]), [60, 0]);
    assert_eq!(chain.steps([adjust("call", 0, 5_000)]), "account_frozen bob");
    assert_eq!(chain.steps([adjust("call", 60, 5_000)]), "alice>shop 60");
    assert_eq!(chain.steps([post_step("call", 0)]), "alice>shop 60");
}

#[test]
fn refund_repays_what_its_capture_took_with_the_last_account_first() {
    let mut chain = with_call();
    chain.named("first", [post_part("call", 50)]);
    chain.named("second", [post_part("call", 15)]);
    chain.named("third", [post_step("call", 10)]);
    assert_eq!(chain.steps([refund("first", None, 20)]), "shop>alice 20");
    chain.assert_last_survives_eviction();
    assert_eq!(chain.steps([refund("second", None, 8)]), "shop>bob 5, shop>alice 3");
    chain.assert_last_survives_eviction();
    assert_eq!(chain.steps([refund("third", None, 0)]), "shop>bob 10");
    assert_eq!(chain.steps([refund("call", None, 0)]), "shop>alice 37");
    chain.assert_last_survives_eviction();
    assert_eq!(chain.balances(["alice", "bob", "shop"]), [60, 40, 0]);
}

#[test]
fn no_account_gets_back_more_than_it_paid() {
    let mut chain = with_call();
    chain.named("credit", [post_part("call", 60)]);
    chain.named("cash", [post_part("call", 20)]);
    assert_eq!(chain.steps([refund("call", None, 15)]), "shop>bob 15");
    assert_eq!(chain.steps([refund("cash", None, 0)]), "shop>bob 5, shop>alice 15");
    assert_eq!(chain.steps([refund("credit", None, 0)]), "shop>alice 45");
    assert_eq!(chain.balances(["alice", "bob", "shop"]), [60, 40, 0]);
}

#[test]
fn single_verbs_do_not_find_it() {
    let mut chain = with_call();
    assert_eq!(chain.verb(post("call", 0)), "unknown_pending");
    assert_eq!(chain.verb(Operation::Void { pending: id("call") }), "unknown_pending");
    assert_eq!(chain.hold("call"), ("pending", 80, 0));
}

#[test]
fn only_a_lone_hold_on_several_accounts_may_have_the_id_of_its_transaction() {
    let is_valid = |steps| Request::new(id("own"), transaction(steps, &[])).is_ok();
    assert!(is_valid(vec![hold_on("own", &["alice", "bob"], 1)]));
    assert!(!is_valid(vec![hold_on("own", &["alice"], 1)]));
    assert!(!is_valid(vec![hold_on("own", &["alice", "bob"], 1), pay("alice", "bob", 1)]));
    for from in [&["alice", "alice"][..], &["alice", "shop"], &["world", "alice"], &[]] {
        assert!(!is_valid(vec![hold_on("other", from, 1)]), "{from:?}");
    }
}

#[test]
fn block_below_level_6_cannot_have_it() {
    let mut chain = Chain::new();
    chain.send(Request::raise_level(id("settings"), LEVEL_SETTINGS));
    let before = chain.state.clone();
    let request = chain.transaction("call", [hold_on("call", &["alice", "bob"], 1)]);
    assert_eq!(request.level(), SOURCES_LEVEL);
    let (block, _) = push_at(&mut chain.state, chain.time_ms, vec![request]);
    assert!(
        matches!(before.check_with(&Fetched::default(), &[], &block), Err(error) if error.to_string().contains("level"))
    );
}

#[test]
fn transaction_whose_effects_do_not_fit_is_refused_as_a_whole() {
    let mut chain = at_level_6();
    let payers: Vec<_> = (0..SOURCES_MAX).map(|number| format!("payer{number}")).collect();
    for payer in &payers {
        chain.verbs([open(payer)]);
        chain.steps([pay("world", payer, 1)]);
    }
    chain.named("wide", [hold_on("wide", &payers.iter().map(String::as_str).collect::<Vec<_>>(), 8)]);
    // Each adjustment lists all eight payers, and the quoted payment takes the room for the last ones.
    let memo = "x".repeat(MEMO_BYTES_MAX);
    let filler = Step::Transfer(Leg { memo, ..leg("world", "shop", 1) });
    let mut request = |fillers: usize| {
        let steps = std::iter::repeat_n(adjust("wide", 8, 0), STEPS_MAX - fillers).chain(vec![filler.clone(); fillers]);
        let paid =
            Request::new(id(&format!("paid-{fillers}")), transaction(vec![filler.clone(); STEPS_MAX], &[])).unwrap();
        chain.send(paid.clone());
        let steps = steps.skip(1).chain([refund(paid.id.as_str(), Some(0), 0)]);
        chain.steps(steps);
        chain.last().outcome.code()
    };
    assert_eq!([request(64), request(0)], ["committed", "too_many_effects"]);
    assert_eq!(chain.balances(["shop"]), [2 * 128 + 64 - 1]);
}
