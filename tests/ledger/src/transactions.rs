//! Transactions: atomicity, the ids of their holds, refund limits and recorded results.

use super::*;

/// 1970-02-10, so that there are past days.
pub(super) const NOW_MS: u64 = 40 * 86_400_000;

/// The test ledger at level 2 (alice has 60, bob 40), and the block that raised it.
pub(super) fn finalized() -> (State, Block) {
    let mut state = fresh();
    let (block, _) = push_at(&mut state, NOW_MS, vec![Request::raise_level(id("finalize"), 2)]);
    (state, block)
}

pub(super) fn id(text: &str) -> RequestId {
    RequestId::parse(text).unwrap()
}

pub(super) fn transaction(steps: Vec<Step>, originals: &[&Request]) -> Operation {
    Operation::Transaction(Box::new(Transaction::new(steps, originals.iter().copied().map(Original::of).collect())))
}

pub(super) fn pay(from: &str, to: &str, value: u64) -> Step {
    Step::Transfer(leg(from, to, value))
}

pub(super) fn hold(name: &str, leg: Leg, timeout_ms: u64) -> Step {
    Step::hold(id(name), leg, timeout_ms, false)
}

/// A value of 0 posts the whole hold.
pub(super) fn post_step(hold: &str, value: u64) -> Step {
    Step::Post { hold: id(hold), amount: Amount::new(value).ok().map(Money::from), memo: String::new() }
}

/// A value of 0 refunds the remainder.
pub(super) fn refund(of: &str, step: Option<u8>, value: u64) -> Step {
    Step::Refund {
        request: id(of),
        step,
        amount: Amount::new(value).ok().map(Money::from),
        memo: String::new(),
        force: false,
    }
}

/// Commits each request in a block of its own, and compares its outcome.
#[track_caller]
pub(super) fn expect(state: &mut State, cases: impl IntoIterator<Item = (Operation, &'static str)>) {
    for (operation, outcome) in cases {
        let request = request(&format!("at-{}", state.tip().height), operation);
        assert_eq!(outcomes(&push(state, vec![request.clone()]).1), [outcome], "{request:?}");
    }
}

fn balances(state: &State) -> [i128; 2] {
    ["alice", "bob"].map(|name| state.balance(&account(name)).unwrap())
}

fn recorded(block: &Block, index: usize) -> &Transaction {
    block.entries[index].request.transaction().unwrap()
}

#[test]
fn refusal_undoes_every_kind_of_step_and_names_step_and_account() {
    let (mut state, _) = finalized();
    let rent = request("rent", transfer("alice", "bob", 10));
    let holds = transaction(["a", "b"].map(|name| hold(name, leg("alice", "bob", 5), 99)).into(), &[]);
    let first = request("first", transaction(vec![refund("rent", None, 1)], &[&rent]));
    let earlier = vec![rent.clone(), request("holds", holds), first];
    let mut steps = vec![
        pay("world", "alice", 3),
        hold("c", leg("bob", "alice", 2), 99),
        post_step("a", 4),
        post_step("c", 0),
        Step::Void { hold: id("b") },
        refund("rent", None, 0),
        refund("a", None, 2),
    ];
    let good = request("good", transaction(steps.clone(), &[&rent]));
    steps.push(pay("bob", "alice", 1_000));
    let bad = request("bad", transaction(steps, &[&rent]));

    // In one block, so that the undo has earlier changes of that block to preserve.
    let without = state.execute(&earlier, NOW_MS).state_root;
    let (block, decisions) = push(&mut state, [earlier, vec![bad]].concat());
    assert_eq!(outcomes(&decisions), ["committed", "committed", "committed", "insufficient_funds"]);
    assert_eq!((state.tip().state_root, state.pendings().held(&account("alice"))), (without, 10));
    let Transaction { effects, failure, .. } = recorded(&block, 3);
    assert_eq!((effects.len(), failure), (0, &Some(Failure { step: 7, account: Some(account("bob")) })));

    let (block, decisions) = push(&mut state, vec![good]);
    assert_eq!((outcomes(&decisions), balances(&state)), (vec!["committed"], [63, 40]));
    let effects = recorded(&block, 0).effects.iter().map(|it| (it.step, it.from.as_str(), it.amount.amount.get()));
    assert_eq!(
        effects.collect::<Vec<_>>(),
        [(2, "alice", 4), (3, "bob", 2), (4, "alice", 5), (5, "bob", 9), (6, "bob", 2)]
    );
}

#[test]
fn holds_and_requests_share_one_id_space() {
    let (mut state, _) = finalized();
    let place =
        |names: &[&str]| transaction(names.iter().map(|id| hold(id, leg("alice", "bob", 1), 99)).collect(), &[]);
    let batch = vec![
        request("a", place(&["h", "h"])),
        request("b", place(&["a"])),
        request("c", place(&["h"])),
        request("h", pending("alice", "bob", 1, 99)),
        request("d", place(&["h"])),
    ];
    let (_, decisions) = push(&mut state, batch);
    assert_eq!(outcomes(&decisions), ["hold_id_taken", "hold_id_taken", "committed", "id_reused", "hold_id_taken"]);
    assert_eq!(state.request(&id("h")), Some(&IdRecord::of_hold_step(2, 2)));
    assert_eq!(state.decide(&request("h", open("carol"))), Some(Decision::IdReused));
    assert!(Request::new(id("own"), place(&["own"])).unwrap_err().to_string().contains("an id of its own"));
}

#[test]
fn every_way_to_refund_a_posted_hold_draws_on_one_total() {
    let (mut state, _) = finalized();
    let order = request("order", pending("alice", "bob", 30, 99));
    let capture = request("capture", transaction(vec![post_step("order", 20), pay("bob", "world", 2)], &[]));
    push(&mut state, vec![order.clone(), capture.clone()]);
    let single = |value| Operation::Reverse {
        original: Box::new(Original::of(&order)),
        amount: Some(amount(value)),
        memo: String::new(),
    };
    let ways = |value| {
        [
            single(value),
            transaction(vec![refund("order", None, value)], &[]),
            transaction(vec![refund("order", Some(0), value)], &[&order]),
            transaction(vec![refund("capture", Some(0), value)], &[&capture]),
        ]
    };
    expect(&mut state, ways(4).map(|way| (way, "committed")));
    expect(&mut state, ways(5).map(|way| (way, "exceeds_original")));
    let twice = transaction(vec![refund("order", None, 3), refund("capture", Some(0), 2)], &[&capture]);
    let rest = || transaction(vec![refund("capture", None, 0)], &[&capture]);
    expect(&mut state, [(twice, "exceeds_original"), (rest(), "committed"), (rest(), "exceeds_original")]);
    expect(&mut state, ways(1).map(|way| (way, "exceeds_original")));
    assert_eq!(balances(&state), [60, 40]);
}

#[test]
fn full_refund_includes_later_captures_exactly_once() {
    let (mut state, _) = finalized();
    let [later, own] = ["later", "own"].map(|id| hold(id, leg("alice", "bob", 20), 99));
    let sale = request("sale", transaction(vec![pay("alice", "bob", 2), later, own, post_step("own", 5)], &[]));
    push(&mut state, vec![sale.clone(), request("capture", transaction(vec![post_step("later", 15)], &[]))]);
    assert_eq!(Original::of(&sale).refundable(None).iter().map(|(step, _)| *step).collect::<Vec<_>>(), [3, 1, 0]);
    let rest = || transaction(vec![refund("sale", None, 0)], &[&sale]);
    expect(&mut state, [(rest(), "committed"), (rest(), "exceeds_original")]);
    assert_eq!(balances(&state), [60, 40]);
}

#[test]
fn linked_transfer_is_refunded_whole_or_by_leg_but_not_both() {
    let (mut state, _) = finalized();
    let legs = vec![leg("alice", "bob", 10), leg("bob", "world", 3)];
    let [a, b] = ["a", "b"].map(|id| request(id, Operation::Linked { legs: legs.clone() }));
    push(&mut state, vec![a.clone(), b.clone()]);
    let whole = |of| Operation::Reverse { original: Box::new(Original::of(of)), amount: None, memo: String::new() };
    let part = |of: &Request, step, value| transaction(vec![refund(of.id.as_str(), step, value)], &[of]);
    let cases = [
        (whole(&a), "committed"),
        (part(&a, Some(1), 1), "exceeds_original"),
        (part(&a, None, 0), "exceeds_original"),
        (part(&b, Some(1), 2), "committed"),
        (part(&b, Some(1), 2), "exceeds_original"),
        (whole(&b), "exceeds_original"),
        (part(&b, None, 0), "committed"),
    ];
    expect(&mut state, cases);
    assert_eq!((balances(&state), &state.returned(&b.id).unwrap().parts[..]), ([60, 40], &[10, 3][..]));
}

#[test]
fn refund_must_quote_a_committed_payment_exactly() {
    let (mut state, _) = finalized();
    let tagged = |value| Metadata::new([("order", value)]).unwrap();
    let rent = request("rent", transfer("alice", "bob", 10)).with_metadata(tagged("1")).unwrap();
    let refused = request("refused", transfer("alice", "bob", 1_000));
    push(&mut state, vec![rent.clone(), refused.clone()]);
    let forged = [
        Request { operation: transfer("alice", "bob", 11), ..rent.clone() },
        Request { metadata: tagged("2"), ..rent.clone() },
        Request { metadata: Metadata::default(), ..rent.clone() },
        refused,
    ];
    let back = |of: &Request| transaction(vec![refund(of.id.as_str(), None, 1)], &[of]);
    expect(&mut state, forged.iter().map(|forged| (back(forged), "unknown_request")));
    let unquoted = transaction(vec![refund("rent", None, 1)], &[]);
    expect(&mut state, [(unquoted, "unknown_request"), (back(&rent), "committed")]);
}

#[test]
fn transaction_cannot_approve_its_own_four_eyes_hold() {
    let (mut state, _) = finalized();
    let strict = Step::hold(id("h"), leg("alice", "bob", 5), 99, true);
    let by = |id, author, steps| request(id, transaction(steps, &[])).by(Author::parse(author).ok());
    let batch = vec![
        by("a", "kim", vec![strict.clone(), post_step("h", 0)]),
        by("b", "uid:7", vec![strict.clone()]),
        by("c", "kim", vec![strict]),
        by("d", "kim", vec![post_step("h", 0)]),
        by("e", "lee", vec![post_step("h", 0)]),
    ];
    let expected = ["same_author", "same_author", "committed", "same_author", "committed"];
    assert_eq!(outcomes(&push(&mut state, batch).1), expected);
}

#[test]
fn forged_transaction_result_is_rejected_in_a_block_and_replaced_in_a_request() {
    let (before, _) = finalized();
    let honest = request("a", transaction(vec![hold("h", leg("alice", "bob", 5), 99), post_step("h", 0)], &[]));
    let (block, _) = push(&mut before.clone(), vec![honest.clone()]);
    let forgeries: [fn(&mut Transaction); 3] = [
        |transaction| transaction.effects[0].amount = amount(4),
        |transaction| transaction.effects.clear(),
        |transaction| {
            transaction.effects = vec![];
            transaction.failure = Some(Failure { step: 1, account: None });
        },
    ];
    for forge in forgeries {
        let mut forged = block.clone();
        let Operation::Transaction(transaction) = &mut forged.entries[0].request.operation else { unreachable!() };
        forge(transaction);
        assert_eq!(before.check(&forged).unwrap_err(), Violation::Effects { index: 0, id: "a".into() });
        let sent = &forged.entries[0].request;
        assert_eq!((sent.digest(), before.execute([sent], NOW_MS).entries()), (honest.digest(), block.entries.clone()));
    }
}

#[test]
fn eviction_keeps_up_with_transactions_that_finish_many_holds() {
    let (mut state, _) = finalized();
    let batch = |block: usize| {
        let pair = |name: String| [hold(&name, leg("world", "bob", 1), 99), Step::Void { hold: id(&name) }];
        let steps = |at| (0..STEPS_MAX / 2).flat_map(|step| pair(format!("{block}.{at}.{step}"))).collect();
        (0..140).map(|at| request(&format!("{block}.{at}"), transaction(steps(at), &[]))).collect::<Vec<_>>()
    };
    push(&mut state, batch(0));
    push(&mut state, batch(1));
    state.evict(3);
    let batch = batch(2);
    let backlog = state.pendings().rows().len();
    let fetched = Fetched { as_of: 3, asked: state.lookup(batch.iter()), found: BTreeMap::new() };
    let executed = state.execute_with(&fetched, &batch, NOW_MS);
    let header = executed.seal(&state, 3, NodeName::parse("n2").unwrap());
    state.commit(executed, &header).unwrap();
    assert_eq!((backlog, state.pendings().rows().len()), (2 * 140 * 64 - 8_192, 140 * 64));
}
