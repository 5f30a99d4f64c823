//! The genesis block, the validation of later blocks, and chain verification.
#![allow(clippy::unwrap_used)]

use super::*;

#[test]
fn genesis_sets_the_initial_balances() {
    let state = fresh();
    let balances: Vec<(&str, Balance)> = state.accounts().map(|(name, state)| (name.as_str(), state.balance)).collect();
    assert_eq!(balances, [("alice", 60), ("bob", 40), ("world", -100)]);
    assert_eq!(state.tip().height, 0);
    assert_eq!(state.cluster_id(), genesis().block().unwrap().hash());
}

#[test]
fn any_genesis_change_gives_another_cluster_id() {
    let id = genesis().block().unwrap().hash();
    let mut others = vec![genesis(); 8];
    others[0].name = "other".into();
    others[1].salt = "other".into();
    others[2].members.pop_last();
    others[3].members.extend([member("n3", 9)]);
    others[7].members = (1..4).map(|number| member(&format!("m{number}"), number)).collect();
    others[4].difficulty = 5;
    others[5].time_ms += 1;
    others[6].transfers.clear();
    for other in others {
        assert_ne!(other.block().unwrap().hash(), id, "{other:?}");
    }
}

#[test]
fn invalid_genesis_is_rejected() {
    let wrong = |change: fn(&mut Genesis)| {
        let mut genesis = genesis();
        change(&mut genesis);
        genesis.validate().unwrap_err()
    };
    assert_eq!(wrong(|g| g.members.clear()), GenesisError::Members(0));
    assert_eq!(
        wrong(|g| g.members.extend([(member("n3", 0).0, KEYS[0].parse().unwrap())])),
        GenesisError::KeyTwice("n3".into())
    );
    assert_eq!(wrong(|g| g.difficulty = 25), GenesisError::Difficulty(25));
    assert_eq!(wrong(|g| g.salt.clear()), GenesisError::Text("salt"));
    assert_eq!(wrong(|g| g.name = "x".repeat(129)), GenesisError::Text("name"));
    assert_eq!(wrong(|g| g.name = "a\u{1b}[2J".into()), GenesisError::Text("name"));
    assert_eq!(wrong(|g| g.members = (0..8).map(|n| member(&format!("n{n}"), n)).collect()), GenesisError::Members(8));
    assert!(matches!(wrong(|g| g.transfers[0].to = account("nobody")), GenesisError::Refused { .. }));
    assert!(matches!(wrong(|g| g.transfers[0].to = account("alice")), GenesisError::Refused { .. }));
    let many = |g: &mut Genesis| {
        g.accounts = (0..BLOCK_REQUESTS_MAX).map(|n| GenesisAccount::new(account(&format!("a{n}")), 0)).collect();
        g.transfers.clear();
    };
    assert!(matches!(wrong(many), GenesisError::TooLarge(_)));
    assert!(matches!(wrong(|g| g.transfers[0].amount = 0.into()), GenesisError::Refused { .. }));
    assert!(matches!(wrong(|g| g.transfers[0].amount = 101.into()), GenesisError::Refused { .. }));
    assert!(matches!(wrong(|g| g.accounts[1].name = account("alice")), GenesisError::Refused { .. }));
    assert!(matches!(wrong(|g| g.accounts[0].name = Account::world(Asset::NONE)), GenesisError::Refused { .. }));
    assert!(matches!(wrong(|g| g.accounts[0].balance = (1 << 63).into()), GenesisError::Refused { .. }));
    let text = serde_json::to_string(&genesis()).unwrap();
    assert!(serde_json::from_str::<Genesis>(&text.replace("salt", "pepper")).is_err(), "unknown keys are errors");
    assert!(serde_json::from_str::<Genesis>(&text.replace("alice", "al ice")).is_err());
}

#[test]
fn sample_genesis_file_is_valid() {
    let text = include_str!("../../../etc/genesis.toml");
    let sample: Genesis = toml::from_str(text).unwrap();
    let (state, _) = State::new(&sample.block().unwrap()).unwrap();
    assert_eq!((state.account_count(), state.members().voters().count(), state.difficulty()), (0, 3, 8));
    for (from, to) in [("difficulty = 8", "dificulty = 8"), ("n2 = \"00", "n2 = \"0")] {
        assert!(text.contains(from), "{to}");
        assert!(toml::from_str::<Genesis>(&text.replace(from, to)).is_err(), "{to}");
    }
    let missing = text.replace("salt = ", "# ");
    assert!(toml::from_str::<Genesis>(&missing).unwrap_err().to_string().contains("salt"));
}

#[test]
fn engine_is_part_of_the_cluster_id() {
    let paxos = Genesis { engine: Engine::Paxos, ..genesis() }.block().unwrap();
    let (state, _) = State::new(&paxos).unwrap();
    assert_eq!(state.engine(), Engine::Paxos);
    assert_ne!(state.cluster_id(), genesis().block().unwrap().hash());
    let text = serde_json::to_string(&genesis()).unwrap();
    assert!(serde_json::from_str::<Genesis>(&text.replace("\"raft\"", "\"chaos\"")).is_err());
}

#[test]
fn block_0_must_match_a_genesis_file() {
    let block = genesis().block().unwrap();
    let info = Genesis::from_block(&block).unwrap();
    assert_eq!(
        info,
        GenesisInfo {
            level: 1,
            name: "test".into(),
            salt: "pepper".into(),
            members: genesis().members,
            difficulty: 4,
            engine: Engine::Raft,
            time_ms: 1_000
        }
    );
    let changes: [fn(&mut Block); 13] = [
        |b| b.header.height = 1,
        |b| b.header.term = 1,
        |b| b.header.nonce = 1,
        |b| b.header.previous = Hash([1; 32]),
        |b| b.header.cluster_id = Hash([1; 32]),
        |b| b.header.proposer = NodeName::parse("n1").unwrap(),
        |b| b.header.difficulty = 0,
        |b| b.header.time_ms = 0,
        |b| b.header.request_count = 4,
        |b| b.entries.swap(0, 1),
        |b| b.entries[2].request.id = RequestId::parse("other").unwrap(),
        |b| b.entries.truncate(5),
        |b| b.entries.swap(1, 2),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut changed = block.clone();
        change(&mut changed);
        assert!(matches!(State::new(&changed), Err(Violation::Genesis(_))), "change {number}");
    }
    let mut changed = block.clone();
    changed.header.state_root = Hash([1; 32]);
    assert!(matches!(State::new(&changed), Err(Violation::StateRoot { .. })));
    // The roots match, but no genesis file contains a refused transfer.
    let mut refused = block;
    refused.entries[4].outcome = Outcome::Refused(Refusal::InsufficientFunds);
    refused.header.transaction_root = transaction_root(&refused.entries);
    assert!(matches!(State::new(&refused), Err(Violation::Genesis(_))));
}

/// True for the header bytes that the leader chooses freely. If the hash still meets the difficulty, changing one gives
/// another valid block, but not the one that the next block extends.
fn is_free(position: usize) -> bool {
    let term = 76..84;
    let proposer = 84..87;
    let time = 87..95;
    let nonce = 164..172;
    term.contains(&position) || proposer.contains(&position) || time.contains(&position) || nonce.contains(&position)
}

#[test]
fn every_flipped_bit_of_a_block_is_detected() {
    let mut state = fresh();
    let before = state.clone();
    let batch =
        vec![request("a", transfer("alice", "bob", 5)), request("b", put("k", "v")), request("c", open("carol"))];
    let (block, _) = push(&mut state, batch);
    let tip = state.tip().clone();
    let (next, _) = push(&mut state, vec![request("d", open("dave"))]);
    let bytes = block.encode();
    let check = |bytes: &[u8]| -> Result<Block, Violation> {
        let block = Block::decode(bytes)?;
        assert_eq!(block.encode(), bytes, "one spelling");
        block.check_static(before.difficulty(), before.cluster_id())?;
        before.check(&block)?;
        Ok(block)
    };
    assert_eq!(check(&bytes), Ok(block.clone()));
    let mut passed = 0;
    for position in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[position / 8] ^= 1 << (position % 8);
        let Ok(other) = check(&flipped) else { continue };
        passed += 1;
        assert!(is_free(position / 8), "bit {position}");
        assert_ne!(other.hash(), block.hash(), "bit {position}");
        let mut verifier = Verifier::new(&genesis().block().unwrap().encode()).unwrap();
        verifier.push(&flipped).unwrap();
        assert_ne!(*verifier.state().tip(), tip, "bit {position}");
        assert!(verifier.push(&next.encode()).is_err(), "bit {position}");
    }
    // About one in sixteen passes at difficulty 4, which shows that the second half of the loop ran.
    assert!((1..60).contains(&passed), "{passed}");
    for length in 0..bytes.len() {
        assert!(check(&bytes[..length]).is_err(), "cut to {length}");
    }
}

#[test]
fn reused_id_makes_a_block_invalid() {
    let mut state = fresh();
    push(&mut state, vec![request("x", transfer("alice", "bob", 1))]);
    let forge = |ids: [&str; 2]| {
        let executed = state.execute(vec![request("p", open("p")), request("q", open("q"))], 2_000);
        let mut header = executed.seal(&state, 3, NodeName::parse("n2").unwrap());
        let mut entries = executed.entries();
        for (entry, id) in entries.iter_mut().zip(ids) {
            entry.request.id = RequestId::parse(id).unwrap();
        }
        header.transaction_root = transaction_root(&entries);
        header.nonce = pow::mine(&header, 0, 1 << 20).unwrap();
        let block = Block { header, blinding: None, entries };
        block.check_static(state.difficulty(), state.cluster_id()).unwrap();
        state.check(&block).map(|executed| executed.requests())
    };
    assert_eq!(forge(["p", "q"]), Ok(2));
    assert_eq!(forge(["p", "p"]), Err(Violation::IdTwice("p".into())));
    assert_eq!(forge(["p", "x"]), Err(Violation::IdTwice("x".into())));
    assert_eq!(forge(["genesis:0", "q"]), Err(Violation::IdTwice("genesis:0".into())));
}

#[test]
fn block_that_does_not_extend_the_tip_is_rejected() {
    let mut state = fresh();
    let before = state.clone();
    let (block, _) = push(&mut state, vec![request("a", transfer("alice", "bob", 5))]);
    let change = |change: fn(&mut Block)| {
        let mut changed = block.clone();
        change(&mut changed);
        changed.check_static(before.difficulty(), before.cluster_id()).and_then(|()| before.check(&changed).map(|_| ()))
    };
    let remine = |change: fn(&mut Header)| {
        let mut header = block.header.clone();
        change(&mut header);
        header.nonce = pow::mine(&header, 0, 1 << 20).unwrap();
        let changed = Block { header, ..block.clone() };
        changed.check_static(before.difficulty(), before.cluster_id()).and_then(|()| before.check(&changed).map(|_| ()))
    };
    assert_eq!(change(|_| ()), Ok(()));
    assert!(matches!(remine(|h| h.height += 1), Err(Violation::Height { .. })));
    assert!(matches!(remine(|h| h.previous = Hash::ZERO), Err(Violation::Previous { .. })));
    assert!(matches!(remine(|h| h.cluster_id = Hash::ZERO), Err(Violation::Cluster { .. })));
    assert!(matches!(remine(|h| h.time_ms = 999), Err(Violation::Time { .. })));
    assert!(matches!(remine(|h| h.difficulty = 0), Err(Violation::Difficulty { .. })));
    assert!(matches!(remine(|h| h.state_root = Hash::ZERO), Err(Violation::StateRoot { .. })));
    assert!(matches!(remine(|h| h.transaction_root = Hash::ZERO), Err(Violation::TransactionRoot { .. })));
    assert!(matches!(remine(|h| h.request_count = 2), Err(Violation::Count { .. })));
    assert!(matches!(change(|b| b.entries.clear()), Err(Violation::Count { .. })));
    let mut rewritten = block.clone();
    rewritten.entries[0].outcome = Outcome::Refused(Refusal::InsufficientFunds);
    rewritten.header.transaction_root = transaction_root(&rewritten.entries);
    rewritten.header.nonce = pow::mine(&rewritten.header, 0, 1 << 20).unwrap();
    rewritten.check_static(before.difficulty(), before.cluster_id()).unwrap();
    assert!(matches!(before.check(&rewritten), Err(Violation::Outcome { .. })));
    // Committed already: it does not follow itself.
    assert!(state.check(&block).is_err());
}

#[test]
fn time_and_term_never_decrease() {
    let mut state = fresh();
    push(&mut state, vec![request("a", open("carol"))]);
    assert_eq!((state.tip().term, state.tip().time_ms), (3, 2_000));
    let executed = state.execute(vec![request("b", open("dave"))], 2_000);
    let check = |term: u64, time_ms: u64| {
        let mut header = executed.seal(&state, term, NodeName::parse("n3").unwrap());
        header.time_ms = time_ms;
        let block = executed.block(header);
        state.check(&block).map(|_| ())
    };
    assert_eq!(check(3, 2_000), Ok(()));
    assert_eq!(check(9, 9_000), Ok(()));
    assert_eq!(check(2, 2_000), Err(Violation::TermFell { previous: 3, found: 2 }));
    assert_eq!(check(3, 1_999), Err(Violation::Time { previous: 2_000, found: 1_999 }));
    // A leader whose clock is behind uses the previous block's time.
    let sealed = |time_ms| {
        let executed = state.execute(vec![request("b", open("dave"))], time_ms);
        executed.seal(&state, 3, NodeName::parse("n3").unwrap()).time_ms
    };
    assert_eq!((sealed(0), sealed(2_001)), (2_000, 2_001));
}

#[test]
fn proof_of_work_counts_bits() {
    let mut state = fresh();
    let (block, _) = push(&mut state, vec![request("a", open("carol"))]);
    for difficulty in 0..=12 {
        let header = Header { difficulty, ..block.header.clone() };
        let nonce = pow::mine(&header, 0, 1 << 20).unwrap();
        let hash = Header { nonce, ..header.clone() }.hash();
        assert!(hash.leading_zero_bits() >= u32::from(difficulty), "{hash} for {difficulty}");
        // The first one: every nonce before it falls short.
        assert!((0..nonce).all(|nonce| !pow::meets(&Header { nonce, ..header.clone() }.hash(), difficulty)));
    }
}

#[test]
fn verifier_accepts_a_chain_and_rejects_gaps_and_repeats() {
    let mut state = fresh();
    let genesis = genesis().block().unwrap().encode();
    let blocks: Vec<Vec<u8>> = [
        vec![request("a", transfer("alice", "bob", 5)), request("b", put("k", "v"))],
        vec![request("c", transfer("bob", "alice", 500))],
    ]
    .into_iter()
    .map(|batch| push(&mut state, batch).0.encode())
    .collect();
    let mut verifier = Verifier::new(&genesis).unwrap();
    for block in &blocks {
        verifier.push(block).unwrap();
    }
    assert_eq!((verifier.blocks(), verifier.transactions()), (3, 6 + 3));
    assert_same(verifier.state(), &state);
    verifier.check_sums().unwrap();

    // A chain with a block left out, or the same block twice.
    let mut verifier = Verifier::new(&genesis).unwrap();
    assert!(verifier.push(&blocks[1]).is_err());
    verifier.push(&blocks[0]).unwrap();
    assert!(verifier.push(&blocks[0]).is_err());
}

#[test]
fn replay_rebuilds_the_state_and_detects_altered_blocks() {
    let mut state = fresh();
    let blocks = [
        vec![request("a", transfer("alice", "bob", 5)), request("b", put("k", "v"))],
        vec![request("c", transfer("bob", "alice", 500)), request("d", open("carol"))],
    ]
    .map(|batch| push(&mut state, batch).0);
    let again = replayed(&blocks).unwrap();
    assert_same(&again, &state);
    let batch = || vec![request("n", transfer("alice", "bob", 1))];
    assert_eq!(again.execute(batch(), 2_000).state_root, state.execute(batch(), 2_000).state_root);

    let changed = |change: fn(&mut [Block; 2])| {
        let mut blocks = blocks.clone();
        change(&mut blocks);
        replayed(&blocks).map(|_| ())
    };
    let outcome = |blocks: &mut [Block; 2]| blocks[1].entries[0].outcome = Outcome::Committed;
    assert!(matches!(changed(outcome), Err(Violation::StateRoot { .. })));
    let value = |blocks: &mut [Block; 2]| blocks[0].entries[1].request.operation = put("k", "w");
    assert!(matches!(changed(value), Err(Violation::StateRoot { .. })));
    let id = |blocks: &mut [Block; 2]| blocks[1].entries[0].request.id = blocks[0].entries[0].request.id.clone();
    assert!(matches!(changed(id), Err(Violation::IdTwice(_))));
    assert!(matches!(changed(|blocks| blocks.swap(0, 1)), Err(Violation::Height { .. })));
    assert!(matches!(changed(|blocks| blocks[0].header.nonce ^= 1), Err(Violation::Previous { .. })));
}

#[test]
fn state_maintains_the_log_tree() {
    let (mut state, delta) = State::new(&genesis().block().unwrap()).unwrap();
    let mut hashes = vec![merkle::leaf_hash(&state.cluster_id().0)];
    assert_eq!(delta.log, [LogNode { level: 0, index: 0, hash: hashes[0] }]);
    let mut verifier = Verifier::new(&genesis().block().unwrap().encode()).unwrap();
    for number in 0..5 {
        let mut log = state.log().clone();
        let (block, _) = push(&mut state, vec![request(&format!("r{number}"), put("k", "v"))]);
        hashes.push(merkle::leaf_hash(&block.hash().0));
        assert_eq!(state.log().root(), merkle::root(&hashes));
        verifier.push(&block.encode()).unwrap();
        assert_eq!(verifier.log_nodes(), log.push(block.hash()));
        assert_eq!((verifier.state().log(), &log), (state.log(), state.log()));
    }
}

#[test]
fn balance_corrupted_after_execution_fails_the_commit() {
    let (mut state, _) = State::new(&genesis().block().unwrap()).unwrap();
    let before: Vec<_> = state.accounts().map(|(account, state)| (account.clone(), state.balance)).collect();
    let (account, balance) = before.iter().find(|(account, _)| !account.is_world()).unwrap().clone();
    let request = request("credit-1", credit(account.as_str(), 5));
    let executed = state.execute(vec![request], 2_000);
    let header = executed.seal(&state, 1, NodeName::parse("n1").unwrap());
    state.corrupt_balance_for_tests(&account, balance ^ 64);
    let tip = state.tip().clone();
    assert!(matches!(state.commit(executed, &header), Err(Violation::Unbalanced(_))));
    assert_eq!(*state.tip(), tip);
}

#[test]
fn blocks_are_checked_on_top_of_uncommitted_blocks() {
    // Each block depends on the previous one: it opens an account, funds it, and pays from it.
    let batches = [
        vec![request("b1", open("dave"))],
        vec![request("b2", credit("dave", 7)), request("b3", put("k", "v"))],
        vec![request("b4", transfer("dave", "alice", 5)), request("b5", transfer("dave", "alice", 5))],
    ];
    let mut ahead = fresh();
    let mut blocks = Vec::new();
    for batch in batches {
        let executed = ahead.execute(batch, 2_000);
        let header = executed.seal(&ahead, 1, NodeName::parse("n1").unwrap());
        let header = Header { nonce: pow::mine(&header, 0, 1 << 24).unwrap(), ..header };
        blocks.push(executed.block(header.clone()));
        ahead.commit(executed, &header).unwrap();
    }
    let mut behind = fresh();
    let mut checked: Vec<(Header, Executed)> = Vec::new();
    for block in &blocks {
        let under: Vec<_> = checked.iter().map(|(header, executed)| (header, executed)).collect();
        let executed = behind.check_after(&under, block).unwrap();
        checked.push((block.header.clone(), executed));
    }
    // Defects are found there too: a wrong state root, a missing predecessor, an id of an uncommitted block.
    let under: Vec<_> = checked.iter().take(2).map(|(header, executed)| (header, executed)).collect();
    let mut forged = blocks[2].clone();
    forged.header.state_root = Hash::of(&[b"x"]);
    assert!(matches!(behind.check_after(&under, &forged), Err(Violation::StateRoot { .. })));
    assert!(matches!(behind.check_after(&under[..1], &blocks[2]), Err(Violation::Height { .. })));
    assert!(behind.check(&blocks[2]).is_err());
    let mut twice = blocks[2].clone();
    twice.entries[0].request = blocks[0].entries[0].request.clone();
    assert!(matches!(behind.check_after(&under, &twice), Err(Violation::IdTwice(_))));
    for (header, executed) in checked {
        behind.commit(executed, &header).unwrap();
    }
    assert_eq!(behind.tip(), ahead.tip());
    assert!(behind.accounts().eq(ahead.accounts()));
    assert!(behind.ids() == ahead.ids());
    assert_eq!(
        behind.execute(vec![request("c", open("erin"))], 2_000).state_root,
        ahead.execute(vec![request("c", open("erin"))], 2_000).state_root
    );
}
