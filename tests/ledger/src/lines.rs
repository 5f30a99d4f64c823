//! The lines that an entry gives to statements and histories.

use raftbank_ledger::*;

fn id(text: &str) -> RequestId {
    RequestId::parse(text).unwrap()
}

fn leg(from: &str, to: &str, amount: &str, memo: &str) -> Leg {
    let amount = Asset::NONE.amount(amount).unwrap().into();
    Leg { from: Account::parse(from).unwrap(), to: Account::parse(to).unwrap(), amount, memo: memo.to_owned() }
}

fn entry(name: &str, operation: Operation, pairs: &[(&str, &str)]) -> Entry {
    let metadata = Metadata::new(pairs.iter().copied()).unwrap();
    Entry {
        request: Request { id: id(name), by: None, date: None, metadata, operation, limit: None },
        outcome: Outcome::Committed,
    }
}

fn hold(name: &str, memo: &str, order: &str) -> RelatedHold {
    let Leg { from, to, amount, memo } = leg("a", "b", "40", memo);
    let operation = Operation::Pending { from, to, amount, timeout_ms: 5, memo, four_eyes: false };
    RelatedHold::placed_by(&entry(name, operation, &[("order", order)]), &id(name), 0).unwrap()
}

fn post(hold: &str) -> Step {
    Step::Post { hold: id(hold), amount: None, memo: String::new() }
}

fn executed(steps: Vec<Step>, originals: Vec<Original>, effects: &[(u8, u8, Leg)]) -> Operation {
    let effect = |(step, part, Leg { from, to, amount, .. }): (u8, u8, Leg)| Effect { step, part, from, to, amount };
    let effects = effects.iter().cloned().map(effect).collect();
    Operation::Transaction(Box::new(Transaction { effects, ..Transaction::new(steps, originals) }))
}

fn printed(entry: &Entry, holds: &[RelatedHold]) -> Vec<String> {
    let print = |line: &EntryLine<'_>| {
        let EntryLine { step, kind, from, to, amount, memo, moved, .. } = line;
        let related = line.related().map_or("-", RequestId::as_str);
        format!(
            "{step} {kind:?} {from}>{to} {amount} {moved} {memo:?} {related} {:?}",
            line.metadata(&entry.request.metadata)
        )
    };
    entry.lines(holds).iter().map(print).collect()
}

#[test]
fn each_capture_of_a_transaction_inherits_from_its_own_hold() {
    let effects = [(0, 0, leg("a", "b", "40", "")), (1, 0, leg("a", "b", "40", ""))];
    let both = entry("t", executed(vec![post("h1"), post("h2")], Vec::new(), &effects), &[]);
    assert_eq!(Vec::from_iter(both.related_holds()), [&id("h1"), &id("h2")]);
    assert_eq!(
        printed(&both, &[hold("h1", "room", "1"), hold("h2", "bar", "2")]),
        [r#"0 Capture a>b 40 true "room" h1 {"order": "1"}"#, r#"1 Capture a>b 40 true "bar" h2 {"order": "2"}"#]
    );
}

#[test]
fn single_post_has_the_line_of_a_transaction_of_one_step() {
    let holds = [hold("h1", "room", "1")];
    let single = entry("c", post("h1").operation().unwrap(), &[("order", "own")]);
    let step = entry("c", executed(vec![post("h1")], Vec::new(), &[(0, 0, leg("a", "b", "40", ""))]), &[]);
    assert_eq!(single.lines(&holds), step.lines(&holds));
    assert_eq!(printed(&single, &holds), [r#"0 Capture a>b 40 true "room" h1 {"order": "own"}"#]);
    assert!(single.lines(&[]).is_empty());
    assert_eq!(Vec::from_iter(single.related_holds()), [&id("h1")]);
}

#[test]
fn refund_of_a_capture_inherits_from_capture_and_hold() {
    let capture = entry("c", post("h1").operation().unwrap(), &[("invoice", "7")]);
    let holds = [RelatedHold { capture_metadata: capture.request.metadata.clone(), ..hold("h1", "room", "1") }];
    for (named, originals) in [("c", vec![Original::of(&capture.request)]), ("h1", Vec::new())] {
        let step = Step::Refund { request: id(named), step: None, amount: None, memo: String::new(), force: false };
        let refund = entry("r", executed(vec![step], originals, &[(0, 0, leg("b", "a", "40", ""))]), &[]);
        assert_eq!(Vec::from_iter(refund.related_holds()), [&id("h1")]);
        let expected = format!(r#"0 Refund b>a 40 true "room" {named} {{"invoice": "7", "order": "1"}}"#);
        assert_eq!(printed(&refund, &holds), [expected]);
    }
}

#[test]
fn refused_refund_of_a_linked_transfer_lists_its_legs_backwards_and_moves_nothing() {
    let legs = vec![leg("a", "b", "3", "price"), leg("b", "c", "1", "fee")];
    let original = Box::new(Original::of(&entry("p", Operation::Linked { legs }, &[("k", "v")]).request));
    let refund = entry("r", Operation::Reverse { original, amount: None, memo: String::new() }, &[]);
    let refund = Entry { outcome: Outcome::Refused(Refusal::InsufficientFunds), ..refund };
    assert_eq!(
        printed(&refund, &[]),
        [r#"0 Refund c>b 1 false "fee" p {"k": "v"}"#, r#"0 Refund b>a 3 false "price" p {"k": "v"}"#]
    );
    assert_eq!(refund.lines(&[]).iter().map(|line| line.refunded_step).collect::<Vec<_>>(), [Some(1), Some(0)]);
}

#[test]
fn hold_of_the_same_transaction_needs_no_lookup() {
    let placed = Step::hold(id("h"), leg("a", "b", "40", "room"), 5, false);
    let voided = executed(vec![placed, Step::Void { hold: id("h") }], Vec::new(), &[(1, 0, leg("a", "b", "40", ""))]);
    assert_eq!(
        printed(&entry("t", voided, &[]), &[]),
        [r#"0 Hold a>b 40 false "room" h {}"#, r#"1 Void a>b 40 false "room" h {}"#]
    );
}

#[test]
fn hold_is_not_taken_from_a_refused_request() {
    let Pending { from, to, amount, .. } = hold("h", "", "1").pending;
    let from = from.first().clone();
    let operation = Operation::Pending { from, to, amount, timeout_ms: 5, memo: String::new(), four_eyes: false };
    let refused = Entry { outcome: Outcome::Refused(Refusal::InsufficientFunds), ..entry("h", operation, &[]) };
    assert_eq!(RelatedHold::placed_by(&refused, &id("h"), 0), None);
}
