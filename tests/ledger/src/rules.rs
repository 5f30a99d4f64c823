//! The basic rules: outcomes, request ids and the conservation of money.
#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;

#[test]
fn refusals_are_outcomes_in_a_fixed_order() {
    let mut state = fresh();
    let (_, decisions) = push(
        &mut state,
        vec![
            request("1", transfer("alice", "bob", 61)),
            request("2", transfer("alice", "bob", 60)),
            request("3", transfer("nobody", "bob", 1)),
            request("4", transfer("alice", "nobody", 1)),
            request("5", transfer("nobody", "nobody", 1)),
            request("6", open("alice")),
            request("7", open("world")),
            request("8", credit("nobody", 1)),
            request("9", debit("bob", 101)),
            request("10", debit("bob", 100)),
            request("11", credit("alice", Amount::MAX)),
            request("12", credit("alice", 1)),
            request("13", put("k", "v")),
        ],
    );
    assert_eq!(
        outcomes(&decisions),
        [
            "insufficient_funds",
            "committed",
            "unknown_account",
            "unknown_account",
            "same_account",
            "account_exists",
            "account_exists",
            "unknown_account",
            "insufficient_funds",
            "committed",
            "committed",
            "balance_overflow",
            "committed",
        ]
    );
    assert_eq!(state.balance(&account("alice")), Some(BALANCE_MAX));
    assert_eq!(state.value(b"k"), Some(&b"v"[..]));
}

#[test]
fn values_are_listed_by_key_prefix() {
    let mut state = fresh();
    let keys = ["a", "b", "b/1", "b/2", "b/3", "c"];
    let puts = keys.iter().map(|key| request(&format!("put-{key}").replace('/', "-"), put(key, key)));
    push(&mut state, puts.collect());
    let listed = |prefix: &str, after: Option<&str>| {
        let rows = state.values_under(prefix.as_bytes(), after.map(str::as_bytes));
        rows.map(|(key, _)| String::from_utf8(key.to_vec()).unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(listed("", None), [&keys[..], &["raftbank/genesis", "raftbank/members"]].concat());
    assert_eq!(listed("b", None), ["b", "b/1", "b/2", "b/3"]);
    assert_eq!(listed("b/", Some("b/1")), ["b/2", "b/3"]);
    assert_eq!(listed("b/", Some("a")), ["b/1", "b/2", "b/3"], "the cursor precedes the prefix");
    for (prefix, after) in [("b/", Some("c")), ("b/", Some("b/3")), ("d", None), ("b/11", None)] {
        assert!(listed(prefix, after).is_empty(), "{prefix} {after:?}");
    }
}

#[test]
fn every_movement_has_two_sides() {
    let mut state = fresh();
    let balances = |state: &State| ["alice", "bob", "world"].map(|name| state.balance(&account(name)).unwrap());
    assert_eq!(balances(&state), [60, 40, -100]);
    let mut step = |id: &str, operation: Operation| {
        let (_, decisions) = push(&mut state, vec![request(id, operation)]);
        (outcomes(&decisions)[0], balances(&state))
    };
    assert_eq!(step("1", credit("alice", 5)), ("committed", [65, 40, -105]));
    assert_eq!(step("2", debit("bob", 40)), ("committed", [65, 0, -65]));
    assert_eq!(step("3", debit("bob", 1)), ("insufficient_funds", [65, 0, -65]));
    assert_eq!(step("4", transfer("world", "bob", 7)), ("committed", [65, 7, -72]));
    assert_eq!(step("5", transfer("alice", "world", 65)), ("committed", [0, 7, -7]));
    assert_eq!(step("6", transfer("alice", "alice", 1)), ("same_account", [0, 7, -7]));
    assert_eq!(step("7", credit("world", 1)), ("same_account", [0, 7, -7]));
    assert_eq!(step("8", debit("world", 1)), ("same_account", [0, 7, -7]));
}

#[test]
fn world_exists_before_its_first_use() {
    let mut bare = genesis();
    bare.accounts = Vec::new();
    bare.transfers = Vec::new();
    let mut state = State::new(&bare.block().unwrap()).unwrap().0;
    assert_eq!(state.balance(&Account::world(Asset::NONE)), Some(0));
    assert_eq!(state.accounts().count(), 0);
    let (_, decisions) = push(&mut state, vec![request("1", open("alice")), request("2", credit("alice", 1))]);
    assert_eq!(outcomes(&decisions), ["committed", "committed"]);
    assert_eq!(state.balance(&Account::world(Asset::NONE)), Some(-1));
}

#[test]
fn transfers_in_one_batch_cannot_jointly_overdraw() {
    let mut state = fresh();
    let batch = (0..61).map(|n| request(&format!("t{n}"), transfer("alice", "bob", 1))).collect();
    let (_, decisions) = push(&mut state, batch);
    assert_eq!(outcomes(&decisions).iter().filter(|code| **code == "committed").count(), 60);
    assert_eq!(outcomes(&decisions)[60], "insufficient_funds");
    assert_eq!(state.balance(&account("alice")), Some(0));
}

#[test]
fn id_is_used_once_across_blocks_and_verbs() {
    let mut state = fresh();
    let (block, decisions) = push(
        &mut state,
        vec![
            request("x", transfer("alice", "bob", 1)),
            request("x", transfer("alice", "bob", 1)),
            request("x", transfer("alice", "bob", 2)),
            request("x", open("carol")),
            request("y", transfer("alice", "bob", 1_000)),
        ],
    );
    assert_eq!(outcomes(&decisions), ["committed", "duplicate", "id_reused", "id_reused", "insufficient_funds"]);
    assert_eq!(block.entries.len(), 2);
    push(&mut state, vec![request("z", credit("alice", 5_000))]);
    // In a later block too, both get a decision and neither is included.
    let again = vec![
        request("x", transfer("alice", "bob", 1)),
        request("x", transfer("alice", "bob", 2)),
        request("new", open("erin")),
        request("new", open("erin")),
    ];
    let executed = state.execute(again, 2_000);
    assert_eq!(outcomes(&executed.decisions), ["duplicate", "id_reused", "committed", "duplicate"]);
    assert_eq!(executed.entries().len(), 1);
    assert_eq!(executed.decisions[3], Decision::Duplicate { height: 3, index: 0, outcome: Outcome::Committed });
    let first = Decision::Duplicate { height: 1, index: 0, outcome: Outcome::Committed };
    assert_eq!(state.decide(&request("x", transfer("alice", "bob", 1))), Some(first));
    assert_eq!(state.decide(&request("x", transfer("bob", "alice", 1))), Some(Decision::IdReused));
    // A refusal is permanent too: a retry does not succeed later.
    let refused = Outcome::Refused(Refusal::InsufficientFunds);
    let kept = Decision::Duplicate { height: 1, index: 1, outcome: refused };
    assert_eq!(state.decide(&request("y", transfer("alice", "bob", 1_000))), Some(kept));
    assert_eq!(state.decide(&request("new", open("carol"))), None);
    assert!(matches!(state.decide(&request("genesis:0", open("carol"))), Some(Decision::IdReused)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]
    #[test]
    fn money_is_conserved_and_only_world_goes_negative(
        batches in prop::collection::vec(prop::collection::vec((0_u8..40, any_operation()), 1..10), 1..10)
    ) {
        let mut state = fresh();
        let mut verifier = Verifier::new(&genesis().block().unwrap().encode()).unwrap();
        let mut made = Vec::new();
        for batch in batches {
            let batch: Vec<Request> =
                batch.into_iter().map(|(id, operation)| request(&format!("id{id}"), operation)).collect();
            if state.execute(batch.clone(), 2_000).entries().is_empty() {
                continue;
            }
            let (block, decisions) = push(&mut state, batch.clone());
            prop_assert_eq!(decisions.len(), batch.len());
            verifier.push(&block.encode()).unwrap();
            prop_assert_eq!(state.accounts().map(|(_, state)| state.balance).sum::<Balance>(), 0);
            for (name, AccountState { balance, .. }) in state.accounts() {
                prop_assert!(name.is_world() || (0..=BALANCE_MAX).contains(&balance));
            }
            for (request, decision) in batch.iter().zip(decisions) {
                if let Decision::Included { index, outcome } = decision {
                    let again = Decision::Duplicate { height: block.header.height, index, outcome };
                    prop_assert_eq!(state.decide(request), Some(again));
                }
            }
            made.push(block);
        }
        assert_same(verifier.state(), &state);
        verifier.check_sums().unwrap();
        // The incrementally updated tree equals one built from scratch.
        replayed(&made).unwrap();
    }
}
