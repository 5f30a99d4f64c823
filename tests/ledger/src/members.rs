//! Membership is part of the state: execution and replay give the same list.
#![allow(clippy::unwrap_used)]

use super::*;

fn change(change: MemberChange) -> Operation {
    Operation::Member(change)
}

fn node(text: &str) -> NodeName {
    NodeName::parse(text).unwrap()
}

fn any_change() -> impl Strategy<Value = MemberChange> {
    let name = || (1_u8..7).prop_map(|number| node(&format!("n{number}")));
    let key = || (1_u8..9).prop_map(|key| MemberKey([key; 32]));
    prop_oneof![
        (name(), key(), any::<bool>()).prop_map(|(name, key, votes)| MemberChange::Add { name, key, votes }),
        (1_u16..12).prop_map(|number| MemberChange::Promote { number }),
        name().prop_map(|name| MemberChange::Remove { name }),
        (name(), key()).prop_map(|(name, key)| MemberChange::Rekey { name, key }),
        Just(MemberChange::Signed { note: "a note".into() }),
        Just(MemberChange::Signed { note: "a note".into() }),
        (1_u16..12, 1_u8..9).prop_map(|(number, of)| MemberChange::Refound { number, identity: Hash([of; 32]) }),
    ]
}

#[test]
fn put_cannot_change_the_members() {
    let mut state = fresh();
    let batch = vec![
        request("a", put("raftbank/members", "")),
        request("b", put("raftbank/genesis", "")),
        request("c", put("raftbank/anything", "")),
        request("d", put("raftbank", "fine")),
    ];
    let (_, decisions) = push(&mut state, batch);
    assert_eq!(outcomes(&decisions), ["reserved_key", "reserved_key", "reserved_key", "committed"]);
}

#[test]
fn no_two_voters_change_in_one_block() {
    let mut state = fresh();
    let remove = |text| change(MemberChange::Remove { name: node(text) });
    let batch = vec![request("a", remove("n1")), request("b", remove("n2")), request("c", open("carol"))];
    let (block, decisions) = push(&mut state, batch);
    assert_eq!(outcomes(&decisions), ["committed", "change_under_way", "committed"]);
    assert_eq!(state.members().unsigned(), Some(block.header.height));
    // The same in a block that is executed on top of one that is not committed yet.
    let below = state.execute(vec![request("d", change(MemberChange::Signed { note: "n".into() }))], 9_000);
    let header = below.seal(&state, 3, node("n2"));
    let above = state.execute_behind((&header, &below), vec![request("e", remove("n2"))], 9_000);
    assert_eq!(outcomes(&above.decisions), ["committed"]);
    assert_eq!(above.members().unwrap().voters().count(), 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]
    #[test]
    fn execution_verification_and_replay_agree_on_the_members(
        batches in prop::collection::vec(prop::collection::vec(any_change(), 1..4), 1..12),
    ) {
        let block = genesis().block().unwrap();
        let mut state = fresh();
        let mut books = Books::default();
        let mut blocks = Vec::new();
        let mut verifier = Verifier::new(&block.encode()).unwrap();
        books.apply(&block);
        for (number, batch) in batches.into_iter().enumerate() {
            let is_refounded = batch.iter().any(|change| matches!(change, MemberChange::Refound { .. }));
            let requests = batch.into_iter().enumerate();
            let requests = requests.map(|(at, made)| request(&format!("r{number}-{at}"), change(made))).collect();
            let before: Vec<MemberNumber> = state.members().voters().map(|(number, _)| number).collect();
            let (block, _) = push(&mut state, requests);
            let after: Vec<MemberNumber> = state.members().voters().map(|(number, _)| number).collect();
            let changed = before.iter().filter(|number| !after.contains(number)).count()
                + after.iter().filter(|number| !before.contains(number)).count();
            prop_assert!(changed <= 1 || is_refounded, "{before:?} {after:?}");
            verifier.push(&block.encode()).unwrap();
            books.apply(&block);
            blocks.push(block);
        }
        prop_assert_eq!(verifier.state().members(), state.members());
        prop_assert_eq!(books.members(), state.members());
        let again = replayed(&blocks).unwrap();
        prop_assert_eq!(again.members(), state.members());
        prop_assert_eq!(books.tree().root(), state.tip().state_root);
        let proof = state.prove_members();
        prop_assert_eq!(proof.root(&value_key(MEMBERS_KEY)), Ok(state.tip().state_root));
        prop_assert_eq!(proof.end, PlaceInTree::Value(Hash::of(&[&state.members().encode()])));
    }
}
