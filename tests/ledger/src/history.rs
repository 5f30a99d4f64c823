//! Applying recorded blocks gives the state that execution gave.
#![allow(clippy::unwrap_used)]

use super::*;

fn operation() -> impl Strategy<Value = Operation> {
    let name = prop::sample::select(vec!["alice", "bob", "carol", "dave", "world"]);
    let pair = (name.clone(), name.clone(), 1_u64..120);
    prop_oneof![
        name.clone().prop_map(open),
        pair.prop_map(|(from, to, value)| transfer(from, to, value)),
        (name.clone(), 1_u64..50).prop_map(|(to, value)| credit(to, value)),
        (name, 1_u64..50).prop_map(|(from, value)| debit(from, value)),
        (0_u8..4, 0_u8..4).prop_map(|(key, value)| put(&format!("k{key}"), &format!("v{value}"))),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]
    #[test]
    fn books_match_the_executed_state(batches in prop::collection::vec(prop::collection::vec(operation(), 1..6), 1..6)) {
        let block = genesis().block().unwrap();
        let mut state = fresh();
        let mut books = Books::default();
        books.apply(&block);
        let mut number = 0;
        let mut last = block;
        for batch in batches {
            let requests: Vec<Request> = batch.into_iter().map(|operation| {
                number += 1;
                request(&format!("r{number}"), operation)
            }).collect();
            (last, _) = push(&mut state, requests);
            books.apply(&last);
        }
        prop_assert!(state.accounts().eq(books.accounts()));
        let tree = books.tree();
        prop_assert_eq!(tree.root(), last.header.state_root);
        for name in ["alice", "bob", "carol", "dave", "world", "nobody"].map(account) {
            let (state, proof) = state.prove(&name);
            prop_assert_eq!(&Books::prove(&tree, &name), &proof);
            prop_assert_eq!(books.account(&name), state);
            prop_assert_eq!(proof.root(&account_key(&name)), Ok(last.header.state_root));
            let expected = match state {
                Some(state) => PlaceInTree::Value(state.hash()),
                None => proof.end,
            };
            prop_assert_eq!(proof.end, expected);
            prop_assert_eq!(state.is_none(), !matches!(proof.end, PlaceInTree::Value(_)));
        }
    }
}
