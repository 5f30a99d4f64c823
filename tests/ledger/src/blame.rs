//! The leg and the account of a refusal, from execution and from a replay.

use super::*;

/// `alice` starts with 60 and `bob` with 40.
#[test]
fn refusal_names_its_leg_and_account_as_the_block_had_left_them() {
    let linked = |legs: &[(&str, &str, u64)]| Operation::Linked {
        legs: legs.iter().map(|(from, to, value)| leg(from, to, *value)).collect(),
    };
    let cart = linked(&[("alice", "bob", 10), ("alice", "carol", 10), ("carol", "bob", 1)]);
    let original = Box::new(Original::of(&request("r6", cart.clone())));
    let cases = [
        (open("carol"), None),
        (pending("alice", "bob", 30, 60_000), None),
        (transfer("alice", "bob", 31), Some((None, "alice", Some((60, 30))))),
        (transfer("alice", "nobody", 1), Some((None, "nobody", None))),
        (linked(&[("bob", "carol", 5), ("carol", "alice", 5), ("carol", "bob", 1)]), Some((Some(2), "carol", None))),
        (open("bob"), Some((None, "bob", None))),
        (cart, None),
        (debit("carol", 9), None),
        (Operation::Reverse { original, amount: None, memo: String::new() }, Some((Some(1), "carol", None))),
        (post("r1", 31), None),
    ];
    let batch: Vec<_> =
        (0..).zip(&cases).map(|(at, (operation, _))| request(&format!("r{at}"), operation.clone())).collect();
    let before = fresh();
    let mut state = fresh();
    let blames = before.execute(&batch, 2_000).blames;
    let summary =
        |blame: &Blame| (blame.leg, blame.account.clone(), blame.funds.map(|(state, held)| (state.balance, held)));
    let expected = (0..)
        .zip(cases)
        .filter_map(|(index, (_, blame))| blame.map(|(leg, name, funds)| (index, (leg, account(name), funds))));
    assert_eq!(
        blames.iter().map(|(index, blame)| (*index, summary(blame))).collect::<Vec<_>>(),
        expected.collect::<Vec<_>>()
    );

    let (block, _) = push(&mut state, batch);
    assert_eq!(before.blames(&block, Fetched::none()), blames);
    assert_same(&state, &replayed(&[block]).unwrap());
}
