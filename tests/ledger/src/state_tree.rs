//! The sparse Merkle tree of the state, checked against its definition.

use proptest::prelude::*;
use raftbank_ledger::{Hash, Leaf, PlaceInTree, Smt, TreeUpdate};

type Change = (Hash, Hash);

/// A literal implementation of the definition.
fn naive(changes: &[Change], depth: usize) -> Hash {
    match changes {
        [] => Hash::ZERO,
        [(key, value)] => Hash::of(&[&[0], &key.0, &value.0]),
        _ => {
            let is_right = |(key, _): &&Change| key.0[depth / 8] & (0x80 >> (depth % 8)) != 0;
            let (right, left): (Vec<Change>, Vec<Change>) = changes.iter().partition(is_right);
            Hash::of(&[&[1], &naive(&left, depth + 1).0, &naive(&right, depth + 1).0])
        }
    }
}

/// Keys that share long prefixes as well as none.
fn key() -> impl Strategy<Value = Hash> {
    (0_u8..4, 0_u8..4, 0_u8..3).prop_map(|(first, last, deep)| {
        let mut key = [0; 32];
        key[0] = first << 6;
        key[31] = last;
        key[15] = deep;
        Hash(key)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]
    #[test]
    fn root_matches_the_definition_for_any_order_and_batching(
        groups in prop::collection::vec((prop::collection::vec((key(), any::<u8>()), 0..8), 0_u8..3), 0..8)
    ) {
        let mut tree = Smt::default();
        let mut content = std::collections::BTreeMap::new();
        let mut waiting: Vec<TreeUpdate> = Vec::new();
        for (group, applied) in groups {
            let changes: Vec<Change> = group.iter().map(|(key, value)| (*key, Hash::of(&[&[*value]]))).collect();
            content.extend(changes.iter().copied());
            let before = tree.root();
            let update = tree.plan(&waiting.iter().collect::<Vec<_>>(), changes);
            prop_assert_eq!(tree.root(), before);
            let all: Vec<Change> = content.iter().map(|(key, value)| (*key, *value)).collect();
            prop_assert_eq!(update.root(), naive(&all, 0));
            waiting.push(update);
            // Apply some of the pending updates, oldest first, as commits do.
            for update in waiting.drain(..waiting.len().min(applied.into())) {
                let root = update.root();
                tree.apply(update);
                prop_assert_eq!(tree.root(), root);
            }
        }
        for update in waiting {
            tree.apply(update);
        }
        for (key, value) in &content {
            let proof = tree.prove(key);
            prop_assert_eq!(proof.end, PlaceInTree::Value(*value));
            prop_assert_eq!(proof.root(key), Ok(tree.root()));
        }
    }

    #[test]
    fn removals_give_the_root_of_the_remaining_keys_and_free_their_nodes(
        groups in prop::collection::vec((prop::collection::vec((key(), 0_u8..2), 0..12), 0_u8..3), 0..12),
        from in key(),
    ) {
        let mut tree = Smt::default();
        let mut content = std::collections::BTreeMap::new();
        let mut waiting: Vec<TreeUpdate> = Vec::new();
        for (group, applied) in groups {
            let change = |(key, keep): (Hash, u8)| match keep {
                0 => {
                    content.remove(&key);
                    Leaf::removed(key)
                }
                _ => (key, *content.entry(key).or_insert(key)).into(),
            };
            let update = tree.plan(&Vec::from_iter(&waiting), group.into_iter().map(change).collect::<Vec<Leaf>>());
            prop_assert_eq!(update.root(), naive(&Vec::from_iter(content.clone()), 0));
            waiting.push(update);
            let listed = tree.leaves_from(&Vec::from_iter(&waiting), &from, 5);
            prop_assert!(listed.iter().map(|leaf| &leaf.key).eq(content.range(from..).take(5).map(|(key, _)| key)));
            for update in waiting.drain(..waiting.len().min(applied.into())) {
                tree.apply(update);
            }
        }
        for update in waiting {
            tree.apply(update);
        }
        for (key, value) in &content {
            prop_assert_eq!(tree.prove(key).end, PlaceInTree::Value(*value));
        }
        let nodes = tree.allocated();
        tree.set(content.keys().copied().map(Leaf::removed).collect());
        prop_assert_eq!(tree.root(), Hash::ZERO);
        tree.set(Vec::from_iter(content));
        prop_assert_eq!(tree.allocated(), nodes, "freed nodes are used again");
    }

    #[test]
    fn proofs_show_presence_or_absence_and_resist_tampering(
        changes in prop::collection::vec((key(), any::<u8>()), 0..16), queried in key(), flip in any::<usize>(),
    ) {
        let changes: Vec<Change> = changes.iter().map(|(key, value)| (*key, Hash::of(&[&[*value]]))).collect();
        let mut tree = Smt::default();
        tree.set(changes.clone());
        let content: std::collections::BTreeMap<_, _> = changes.into_iter().collect();
        let mut proof = tree.prove(&queried);
        match (content.get(&queried), proof.end) {
            (Some(value), PlaceInTree::Value(found)) => prop_assert_eq!(*value, found),
            (None, PlaceInTree::Empty) => {}
            (None, PlaceInTree::Other { key, value }) => prop_assert_eq!(content.get(&key), Some(&value)),
            (there, found) => prop_assert!(false, "{:?} is proven to be {:?}", there, found),
        }
        prop_assert_eq!(proof.root(&queried), Ok(tree.root()));
        // Nothing else can be proven with these hashes.
        let end = proof.end;
        let other = Hash::of(&[b"another value"]);
        for lie in [PlaceInTree::Empty, PlaceInTree::Value(other), PlaceInTree::Other { key: other, value: other }] {
            if lie != end {
                proof.end = lie;
                prop_assert_ne!(proof.root(&queried), Ok(tree.root()));
            }
        }
        proof.end = end;
        if !proof.siblings.is_empty() {
            let at = flip % (proof.siblings.len() * 256);
            proof.siblings[at / 256].0[at % 256 / 8] ^= 1 << (at % 8);
            prop_assert_ne!(proof.root(&queried), Ok(tree.root()));
        }
    }
}

#[test]
fn deep_pipelines_with_removals_agree_with_applying_each_update() {
    let key = |number: u32| Hash::of(&[&(number % 300).to_be_bytes()]);
    let mut pipelined = Smt::default();
    let mut direct = Smt::default();
    let mut waiting: Vec<TreeUpdate> = Vec::new();
    for round in 0..600_u32 {
        let change = |at: u32| match Hash::of(&[&round.to_be_bytes(), &at.to_be_bytes()]) {
            Hash([a, b, 0..100, ..]) => Leaf::removed(key(u16::from_be_bytes([a, b]).into())),
            value @ Hash([a, b, ..]) => (key(u16::from_be_bytes([a, b]).into()), value).into(),
        };
        let changes: Vec<Leaf> = (0..round % 23).map(change).collect();
        direct.set(changes.clone());
        waiting.push(pipelined.plan(&Vec::from_iter(&waiting), changes));
        assert_eq!(waiting.last().map(TreeUpdate::root), Some(direct.root()), "round {round}");
        // Draining the pipeline restarts the generations, while free lists still name the old ones.
        let depth = if round % 37 == 0 { 0 } else { 16 };
        for update in waiting.drain(..waiting.len().saturating_sub(depth)) {
            pipelined.apply(update);
        }
    }
    let all = |tree: &Smt, waiting: &[&TreeUpdate]| tree.leaves_from(waiting, &Hash::ZERO, usize::MAX);
    assert_eq!(all(&pipelined, &Vec::from_iter(&waiting)), all(&direct, &[]));
}

#[test]
fn dropped_plan_leaves_the_tree_unchanged() {
    let mut tree = Smt::default();
    tree.set(vec![(Hash([1; 32]), Hash([2; 32]))]);
    let root = tree.root();
    let change = |value| vec![(Hash([1; 32]), Hash([value; 32])), (Hash([9; 32]), Hash([3; 32]))];
    drop(tree.plan(&[], change(7)));
    assert_eq!(tree.root(), root);
    let update = tree.plan(&[], change(8));
    let promised = update.root();
    tree.apply(update);
    assert_eq!(tree.root(), promised);
    assert_eq!(tree.prove(&Hash([1; 32])).end, PlaceInTree::Value(Hash([8; 32])));
}

#[test]
fn incremental_and_bulk_insertion_agree() {
    let key = |number: u32| Hash::of(&[&number.to_be_bytes()]);
    let all: Vec<Change> =
        (0..raftbank_codec::hostile::cases(160_000)).map(|number| (key(number), key(number + 1))).collect();
    let mut bulk = Smt::default();
    let mut incremental = Smt::default();
    bulk.set(all.clone());
    for some in all.chunks(7_001) {
        incremental.set(some.to_vec());
    }
    assert_eq!(bulk.root(), incremental.root());
    assert_eq!(bulk.prove(&key(77)), incremental.prove(&key(77)));
}

#[test]
#[should_panic(expected = "planned on this tree")]
fn update_planned_on_another_tree_panics() {
    let mut tree = Smt::default();
    let update = tree.plan(&[], vec![(Hash([1; 32]), Hash([2; 32]))]);
    tree.set(vec![(Hash([5; 32]), Hash([2; 32]))]);
    tree.apply(update);
}
