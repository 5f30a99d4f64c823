//! Frozen accounts, the closed period, and the feature level that the new requests need.

use super::archive::restored;
use super::transactions::{NOW_MS, expect, finalized, hold, pay, post_step, refund, transaction};
use super::*;

fn freeze(name: &str) -> Operation {
    Operation::Freeze { account: account(name) }
}

fn unfreeze(name: &str) -> Operation {
    Operation::Unfreeze { account: account(name) }
}

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

#[test]
fn nothing_leaves_a_frozen_account() {
    let (mut state, _) = finalized();
    let income = request("income", transfer("bob", "alice", 10));
    let [a, b] = ["a", "b"].map(|id| request(id, pending("alice", "bob", 5, 99)));
    push(&mut state, vec![income.clone(), a, b, request("freeze", freeze("alice"))]);
    let original = Box::new(Original::of(&income));
    let out = [
        transfer("alice", "bob", 1),
        debit("alice", 1),
        pending("alice", "bob", 1, 99),
        post("a", 0),
        Operation::Linked { legs: vec![leg("bob", "alice", 1), leg("alice", "bob", 1)] },
        Operation::Reverse { original, amount: Some(amount(1)), memo: String::new() },
        transaction(vec![pay("bob", "alice", 1), pay("alice", "bob", 1)], &[]),
        transaction(vec![hold("c", leg("alice", "bob", 1), 99)], &[]),
        transaction(vec![post_step("b", 1)], &[]),
        transaction(vec![refund("income", None, 1)], &[&income]),
    ];
    expect(&mut state, out.clone().map(|operation| (operation, "account_frozen")));
    let allowed = [credit("alice", 1), transfer("bob", "alice", 1), freeze("alice"), unfreeze("alice")];
    expect(&mut state, allowed.into_iter().chain(out).map(|operation| (operation, "committed")));
    assert_eq!(state.value(&frozen_key(&account("alice"))), Some(&[][..]));
}

#[test]
fn freeze_needs_an_open_account_and_survives_closing_it() {
    let (mut state, _) = finalized();
    let cases = [
        (freeze("world"), "unknown_account"),
        (freeze("carol"), "unknown_account"),
        (put("raftbank/frozen/alice", "1"), "reserved_key"),
        (pending("alice", "bob", 5, 99), "committed"),
        (freeze("alice"), "committed"),
        (void("at-4"), "committed"),
        (open("carol"), "committed"),
        (freeze("carol"), "committed"),
        (Operation::Close { account: account("carol") }, "committed"),
        (unfreeze("carol"), "account_closed"),
        (open("carol"), "committed"),
        (debit("carol", 1), "account_frozen"),
    ];
    expect(&mut state, cases);
}

#[test]
fn closing_only_closes_days_and_reopening_only_reopens_them() {
    let (mut state, _) = finalized();
    let close = |text| Operation::ClosePeriod { through: day(text) };
    let reopen = |text| Operation::ReopenPeriod { from: day(text) };
    for (operation, outcome, through) in [
        (reopen("1970-01-20"), "committed", None),
        (close("1970-02-10"), "period_not_past", None),
        (close("1970-02-09"), "committed", Some("1970-02-09")),
        (close("1970-01-05"), "committed", Some("1970-02-09")),
        (reopen("1970-02-10"), "period_not_past", Some("1970-02-09")),
        (reopen("1970-02-01"), "committed", Some("1970-01-31")),
        (reopen("1970-02-05"), "committed", Some("1970-01-31")),
        (reopen("1970-01-01"), "committed", None),
    ] {
        expect(&mut state, [(operation, outcome)]);
        assert_eq!(state.closed_through(), through.map(day));
        assert_eq!(state.value(PERIOD_KEY), Some(through.unwrap_or("").as_bytes()));
    }
}

#[test]
fn controls_apply_in_their_own_block_after_an_uncommitted_one_and_after_a_restart() {
    let (mut state, first) = finalized();
    let close = Operation::ClosePeriod { through: day("1970-01-31") };
    let controls = vec![request("freeze", freeze("alice")), request("close", close)];
    let dated = |id, operation, date| request(id, operation).dated(Some(day(date))).unwrap();
    let payments = vec![
        request("a", transfer("alice", "bob", 1)),
        dated("b", transfer("bob", "alice", 1), "1970-01-31"),
        dated("c", transaction(vec![pay("bob", "alice", 1)], &[]), "1970-01-01"),
        dated("d", transfer("bob", "alice", 1), "1970-02-01"),
        request("e", transfer("bob", "alice", 1)),
    ];
    let expected = ["account_frozen", "period_closed", "period_closed", "committed", "committed"];
    let together = state.execute(controls.iter().chain(&payments), NOW_MS);
    assert_eq!(outcomes(&together.decisions[2..]), expected);
    let below = state.execute(&controls, NOW_MS);
    let header = below.seal(&state, 3, NodeName::parse("n2").unwrap());
    assert_eq!(outcomes(&state.execute_behind((&header, &below), &payments, NOW_MS).decisions), expected);

    let blocks = [first, push(&mut state, controls).0];
    for state in [state, replayed(&blocks).unwrap(), restored(&blocks, 2)] {
        let fetched = Fetched { as_of: 2, asked: state.lookup(payments.iter()), found: BTreeMap::new() };
        assert_eq!(outcomes(&state.execute_with(&fetched, &payments, NOW_MS).decisions), expected);
    }
}

#[test]
fn level_1_chain_rejects_level_2_requests() {
    let tagged = request("a", transfer("alice", "bob", 1)).with_metadata(Metadata::new([("k", "v")]).unwrap()).unwrap();
    let original = Box::new(Original::of(&tagged));
    let operations = [
        transaction(vec![pay("alice", "bob", 1)], &[]),
        freeze("alice"),
        unfreeze("alice"),
        Operation::ClosePeriod { through: Day::of(0) },
        Operation::ReopenPeriod { from: Day::of(0) },
        Operation::Reverse { original, amount: Some(amount(1)), memo: String::new() },
    ];
    for new in operations.map(|operation| request("b", operation)).into_iter().chain([tagged]) {
        let refused = Violation::Level { verb: new.verb(), level: 1 };
        // Not even in the block that raises the level.
        for batch in [vec![new.clone()], vec![finalized().1.entries[0].request.clone(), new.clone()]] {
            let (block, _) = push(&mut fresh(), batch);
            assert_eq!(fresh().check(&block).unwrap_err(), refused);
            assert_eq!(replayed(&[block]).unwrap_err(), refused);
        }
        assert!(finalized().0.check(&push(&mut finalized().0, vec![new]).0).is_ok());
    }
}

#[test]
fn block_0_has_no_metadata() {
    let mut block = Genesis { level: 2, ..genesis() }.block().unwrap();
    block.entries.last_mut().unwrap().request.metadata = Metadata::new([("k", "v")]).unwrap();
    block.header.transaction_root = transaction_root(&block.entries);
    assert!(State::new(&block).is_err());
}
