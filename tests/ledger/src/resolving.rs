//! Names with equal hashes, accounts that uncommitted blocks open, and batches that take several passes.

use std::collections::VecDeque;

use super::*;

/// Two names with the same hash in a state that is not salted.
fn colliding_names() -> (String, String) {
    let mut seen = BTreeMap::new();
    let mut names = (0..).map(|number| format!("name{number}"));
    names.find_map(|name| Some((seen.insert(unsalted_hash(name.as_bytes()), name.clone())?, name))).unwrap()
}

/// Executes each batch on top of up to `depth` uncommitted ones, and commits them all.
fn pipelined(state: &mut State, depth: usize, batches: &[Vec<Request>]) -> Vec<(Block, Vec<Decision>)> {
    let mut waiting = VecDeque::<(Header, Executed)>::new();
    let mut blocks = Vec::new();
    for batch in batches {
        let parents: Vec<_> = waiting.iter().map(|(header, executed)| (header, executed)).collect();
        let executed = state.execute_after(Fetched::none(), &parents, batch, 2_000);
        let previous = parents.last().map_or(state.tip().hash, |(header, _)| header.hash());
        let mut header = executed.seal_behind(previous, state, 3, NodeName::parse("n2").unwrap());
        header.nonce = pow::mine(&header, 0, 1 << 20).unwrap();
        blocks.push((executed.block(header.clone()), executed.decisions.clone()));
        waiting.push_back((header, executed));
        for (header, executed) in waiting.drain(..waiting.len().saturating_sub(depth)) {
            state.commit(executed, &header).unwrap();
        }
    }
    for (header, executed) in waiting {
        drop(state.commit(executed, &header).unwrap());
    }
    blocks
}

#[test]
fn names_with_the_same_hash_stay_apart_in_every_layer() {
    let (one, other) = colliding_names();
    let batches = [
        vec![request(&one, open(&one)), request("a", transfer("alice", &one, 10))],
        vec![request("b", transfer(&other, "bob", 1)), request(&other, open(&other))],
        vec![request("c", transfer(&one, &other, 3)), request(&one, open(&one)), request(&other, open(&one))],
        vec![request("d", transfer(&other, "bob", 4))],
        vec![request("e", transfer(&one, "bob", 7))],
        vec![request("f", transfer(&other, &one, 2))],
    ];
    for depth in 0..batches.len() {
        let mut state = fresh();
        let decisions: Vec<_> = pipelined(&mut state, depth, &batches).into_iter().flat_map(|(_, all)| all).collect();
        let refused: Vec<_> =
            outcomes(&decisions).into_iter().enumerate().filter(|(_, code)| *code != "committed").collect();
        assert_eq!(refused, [(2, "unknown_account"), (5, "duplicate"), (6, "id_reused"), (7, "insufficient_funds")]);
        assert_eq!([&one, &other].map(|name| state.balance(&account(name))), [Some(2), Some(1)], "depth {depth}");
    }
}

#[test]
fn long_batches_give_the_same_chain_at_any_pipeline_depth() {
    let name = |number: usize| format!("user{}", number % 701);
    let operation = |number: usize| match number % 5 {
        0 => open(&name(number)),
        1 => credit(&name(number * 3), 9),
        2 => transfer("world", &name(number * 7), 5),
        _ => transfer(&name(number * 11), &name(number * 13), 4),
    };
    let mut numbers = 0..;
    let mut batches = vec![vec![Request::raise_level(RequestId::parse("finalize").unwrap(), 3)]];
    // Around the sizes of a pass and of a subtree of entries. Every ninth request repeats an earlier one.
    for size in [63, 64, 65, 129, 1, 1_152, 1_153, 2_400] {
        let batch = numbers.by_ref().take(size).map(|number| if number % 9 == 8 { number / 18 * 9 } else { number });
        batches.push(batch.map(|number| request(&format!("id{number}"), operation(number))).collect());
    }
    let mut leader = fresh();
    let blocks = pipelined(&mut leader, 0, &batches);
    for depth in [2, batches.len()] {
        assert_eq!(pipelined(&mut fresh(), depth, &batches), blocks, "depth {depth}");
    }
    let mut follower = fresh();
    let blocks = blocks.into_iter().map(|(block, _)| block).collect::<Vec<_>>();
    follower.salt_tables(99);
    for block in &blocks {
        assert_eq!(block.header.transaction_root, merkle::root(&block.entry_leaves()));
        let executed = follower.check(&follower.read_block(&block.encode()).unwrap()).unwrap();
        follower.commit(executed, &block.header).unwrap();
    }
    assert_same(&leader, &follower);
    assert_same(&leader, &replayed(&blocks).unwrap());
}
