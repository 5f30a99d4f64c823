//! Feature level 3: what a proof discloses, the backfill, and finished holds.

use super::archive::{fetch, refund, restored};
use super::movement_tree::{chain, proof};
use super::transactions::pay;
use super::*;

fn raise(level: u32) -> Vec<Request> {
    vec![Request::raise_level(RequestId::parse("finalize").unwrap(), level)]
}

/// A chain that runs the batches `before` at level 1, and is then raised to `level`.
fn finalized(level: u32, before: Vec<Vec<Request>>) -> (State, Vec<Block>) {
    let mut state = fresh();
    let blocks = before.into_iter().chain([raise(level)]).map(|batch| push(&mut state, batch).0).collect();
    (state, blocks)
}

fn numbered(prefix: &str, count: usize, operation: impl Fn(usize) -> Operation) -> Vec<Request> {
    (0..count).map(|n| request(&format!("{prefix}{n}"), operation(n))).collect()
}

/// More leaves of every kind than two blocks backfill.
fn large_ledger() -> (State, Vec<Block>) {
    let count = BACKFILL_PER_BLOCK / 2;
    let before = vec![
        numbered("open", count, |n| open(&format!("c{n}"))),
        numbered("put", count, |n| put(&format!("k{n}"), "v")),
        numbered("hold", 2 * count, |_| pending("world", "bob", 2, 1_000_000)),
        numbered("post", count, |n| post(&format!("hold{n}"), 0)),
        numbered("back", count, |n| refund(&format!("hold{n}"), pending("world", "bob", 2, 1_000_000), 1)),
    ];
    finalized(LEVEL_BLINDED, before)
}

/// Guesses bob's balance from proofs of absence, trying each balance with each known salt.
fn guess_balance(state: &State, salts: &[Salt]) -> Option<Balance> {
    let bob = account_key(&account("bob"));
    let leaf = (0..).find_map(|n| match state.prove(&account(&format!("alice:{n}"))).1.end {
        PlaceInTree::Other { key, value } if key == bob => Some(value),
        _ => None,
    })?;
    (0..500).find(|balance| {
        let hash = AccountState::new(Asset::NONE, 0).with_balance(*balance).hash();
        hash == leaf || salts.iter().any(|salt| salt.blind(&hash) == leaf)
    })
}

/// Guesses a block's second entry from the sibling hash in the receipt of its first.
fn guess_wage(block: &Block, salts: &[Salt]) -> Option<u64> {
    let sibling = merkle::inclusion_of(0, &block.entry_leaves())[0];
    (1..500).find(|wage| {
        let entry = Entry { request: request("wage1", credit("bob", *wage)), outcome: Outcome::Committed }.encode();
        salts.iter().map(Some).chain([None]).any(|salt| entry_leaf(salt, &entry) == sibling)
    })
}

#[test]
fn guessing_a_neighbour_succeeds_at_level_2_and_fails_at_level_3() {
    for (level, untouched, balance, wage) in [(2, Some(40), Some(361), Some(321)), (3, None, None, None)] {
        let (mut state, _) = finalized(level, Vec::new());
        let own_salt = |state: &State| state.account_salt(&account("alice"));
        // Both entries are alice's, so she holds the salts of both positions.
        let (own, _) = push(&mut state, numbered("own", 2, |_| credit("alice", 1)));
        let mut salts = own.seed().map_or_else(Vec::new, |seed| seed.entry_salts(2));
        salts.extend(own_salt(&state));
        assert_eq!(guess_balance(&state, &salts), untouched, "a leaf of block 0, at level {level}");

        let wages = vec![request("wage0", credit("alice", 5)), request("wage1", credit("bob", 321))];
        let (payroll, _) = push(&mut state, wages);
        salts.extend(payroll.seed().map(|seed| seed.entry_salts(1)[0]).into_iter().chain(own_salt(&state)));
        assert_eq!((guess_balance(&state, &salts), guess_wage(&payroll, &salts)), (balance, wage), "level {level}");
    }
}

#[test]
fn guessing_a_fee_from_a_movement_receipt_takes_the_salt_of_its_leaf() {
    let mut chain = chain();
    chain.steps([pay("alice", "shop", 30)]);
    let (_, without_fee) = proof(&chain, "alice");
    let (_, earlier) = proof(&chain, "shop");
    chain.steps([pay("alice", "shop", 30), pay("shop", "bob", 7)]);
    let (_, own) = proof(&chain, "alice");
    let (mut guess, hidden) = proof(&chain, "bob");
    // She knows all about the neighbouring leaf but its amount.
    let mut guess_fee = |salts: &[Salt]| {
        (1..100).find(|fee| {
            guess.movements[0].leg.amount = amount(*fee);
            salts.iter().any(|salt| own.siblings.contains(&MovementPath::new(*salt, Vec::new()).root(&guess)))
        })
    };
    // Her own salts, that position's in another block, and those that receipts of other entries would give her.
    let mut known = vec![own.salt, without_fee.salt, earlier.salt, Salt([0; 16])];
    known.extend(chain.blocks.last().unwrap().seed().unwrap().entry_salts(4));
    assert_eq!((guess_fee(&known), guess_fee(&[hidden.salt])), (None, Some(7)));

    // Neither the length of the path nor a recognisable padding shows that there is a fee.
    assert_eq!(own.siblings.len(), without_fee.siblings.len());
    assert!(own.siblings.iter().all(|hash| !without_fee.siblings.contains(hash)));
}

#[test]
fn leaf_gets_a_new_salt_exactly_when_its_value_changes() {
    let (mut state, _) = finalized(LEVEL_BLINDED, Vec::new());
    let mut leaf_after = |batch| {
        push(&mut state, batch);
        (state.prove(&account("bob")).1.end, state.tip().state_root)
    };
    let first = leaf_after(vec![request("a", credit("bob", 1)), request("b", put("k", "v"))]);
    let same = [("c", credit("bob", 1)), ("d", debit("bob", 1)), ("e", put("k", "v"))];
    assert_eq!(leaf_after(same.map(|(id, operation)| request(id, operation)).into()), first);
    leaf_after(vec![request("f", credit("bob", 1))]);
    assert_ne!(
        leaf_after(vec![request("g", debit("bob", 1))]).0,
        first.0,
        "a restored balance must not give the old leaf"
    );
}

#[test]
fn backfill_blinds_every_old_leaf_and_drops_finished_holds() {
    let (mut state, mut blocks) = large_ledger();
    let first = blocks.len();
    let mut evicting = state.clone();
    while state.needs_backfill() {
        let n = blocks.len();
        let held = pending("world", "bob", 2, 1_000_000);
        let batch = [
            request(&format!("a{n}"), credit(&format!("c{n}"), 1)),
            request(&format!("b{n}"), post(&format!("hold{}", 600 + n), 0)),
            request(&format!("c{n}"), refund(&format!("hold{n}"), held, 1)),
            request(&format!("d{n}"), void(&format!("hold{n}"))),
        ];
        let before = state.clone();
        let (block, decisions) = push(&mut state, batch.to_vec());
        assert_eq!(outcomes(&decisions), ["committed", "committed", "committed", "already_posted"]);
        evicting.evict(before.tip().height);
        let executed = evicting.check_with(&fetch(&before, evicting.lookup(batch.iter())), &[], &block).unwrap();
        evicting.commit(executed, &block.header).unwrap();
        blocks.push(block);
        assert_same(&replayed(&blocks).unwrap(), &state);
        for archived in [first - 1, blocks.len() - 1, blocks.len()] {
            let restored = restored(&blocks, archived);
            assert_eq!(restored.needs_backfill(), state.needs_backfill());
            assert_eq!(restored.account_salt(&account("c500")), state.account_salt(&account("c500")));
        }
    }
    assert_eq!(blocks[first..].iter().map(Block::is_state_blinded).collect::<Vec<_>>(), [false, false, true]);
    let mut books = Books::default();
    for block in [genesis().block().unwrap()].iter().chain(&blocks) {
        books.apply(block);
    }
    let tree = books.tree();
    let refunds = BACKFILL_PER_BLOCK / 2;
    let leaves = tree.leaves_from(&[], &Hash::ZERO, usize::MAX);
    assert_eq!(tree.root(), state.tip().state_root);
    assert!(leaves.iter().all(|leaf| leaf.kind == LeafKind::Blinded));
    assert_eq!(
        leaves.len(),
        state.account_count() + state.values().count() + state.pendings().open().count() + refunds
    );
}

#[test]
fn empty_block_is_valid_until_the_backfill_is_done() {
    let (mut state, _) = large_ledger();
    let mut follower = state.clone();
    while state.needs_backfill() {
        let (block, _) = push(&mut state, Vec::new());
        let executed = follower.check(&follower.read_block(&block.encode()).unwrap()).unwrap();
        follower.commit(executed, &block.header).unwrap();
    }
    assert_eq!(follower.check(&push(&mut state, Vec::new()).0).unwrap_err(), Violation::Empty);
}

#[test]
fn only_a_large_genesis_needs_backfill_blocks() {
    for (level, count, needs) in [(3, 10, false), (3, BACKFILL_PER_BLOCK, true), (2, BACKFILL_PER_BLOCK, false)] {
        let accounts = (0..count).map(|n| GenesisAccount::new(account(&format!("c{n}")), 0)).collect();
        let block = Genesis { level, accounts, transfers: Vec::new(), ..genesis() }.block().unwrap();
        assert_eq!((block.header.version, State::new(&block).unwrap().0.needs_backfill()), (HEADER_VERSION, needs));
    }
}

#[test]
fn changed_seed_or_cursor_is_rejected() {
    let (before, _) = large_ledger();
    let (block, _) = push(&mut before.clone(), Vec::new());
    let blinding = block.blinding.unwrap();
    let mined = |header: Header| Header { nonce: pow::mine(&header, 0, 1 << 20).unwrap(), ..header };
    let seed = Blinding { seed: Seed([0; 16]), ..blinding };
    let cursor = Blinding { cursor: None, ..blinding };
    for changed in [seed, cursor] {
        let unbound = Block { blinding: Some(changed), ..block.clone() };
        assert_eq!(before.read_block(&unbound.encode()), Err(Violation::Blinding));
        assert_eq!(Block::header_if_intact(&unbound.encode()), None);
        let header = mined(Header { blinding_hash: Some(changed.hash()), ..block.header.clone() });
        let refused = before.check(&Block { header, ..unbound }).unwrap_err();
        assert!(matches!(refused, Violation::Cursor) == (changed == cursor), "{refused}");
    }
    let header = mined(Header { version: HEADER_VERSION, blinding_hash: None, ..block.header.clone() });
    let plain = Block { header, blinding: None, entries: Vec::new() };
    assert_eq!(before.check(&plain).unwrap_err(), Violation::Version { found: 1, level: 3 });
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]

    #[test]
    fn blinding_changes_no_outcome_and_replay_snapshot_and_follower_agree(
        batches in prop::collection::vec(prop::collection::vec(any_operation(), 1..8), 2..10),
        raised_after in 0_usize..5,
    ) {
        let mut plain = fresh();
        let mut blinded = fresh();
        let mut blocks = Vec::new();
        let mut ids = 0..;
        for (number, operations) in batches.into_iter().enumerate() {
            let time_ms = 2_000 + 15 * number as u64;
            if number == raised_after {
                push_at(&mut plain, time_ms, raise(2));
                blocks.push(push_at(&mut blinded, time_ms, raise(3)).0);
            }
            let batch: Vec<_> = operations.into_iter().zip(&mut ids).map(|(it, n)| request(&format!("id{n}"), it)).collect();
            let (block, decisions) = push_at(&mut blinded, time_ms, batch.clone());
            prop_assert_eq!(decisions, push_at(&mut plain, time_ms, batch).1);
            prop_assert_eq!(block.blinding.is_some(), number >= raised_after);
            prop_assert_eq!(&Block::decode(&block.encode()).unwrap(), &block);
            blocks.push(block);
        }
        assert_same(&replayed(&blocks).unwrap(), &blinded);
        prop_assert_eq!(restored(&blocks, blocks.len() / 2).tip().clone(), blinded.tip().clone());
        // A follower that checks all blocks before it commits any.
        let follower = fresh();
        let mut checked = Vec::<Executed>::new();
        for block in &blocks {
            let under: Vec<_> = blocks.iter().map(|block| &block.header).zip(&checked).collect();
            let executed = follower.check_after(&under, block).unwrap();
            checked.push(executed);
        }
    }
}

#[test]
fn snapshot_does_not_depend_on_the_salt_of_the_tables() {
    let (mut state, mut blocks) = finalized(3, Vec::new());
    blocks.push(push(&mut state, numbered("hold", 20, |_| pending("alice", "bob", 1, 99))).0);
    assert_eq!(state.pendings().open().count(), 20);
    let [one, other] = [7, 8].map(|salt| {
        let (mut replay, _) = Replay::new(&genesis().block().unwrap(), salt).unwrap();
        for block in &blocks {
            drop(replay.push(block).unwrap());
        }
        replay.evict();
        let mut bytes = Vec::new();
        replay.write_snapshot(|piece| std::io::Write::write_all(&mut bytes, piece)).unwrap();
        bytes
    });
    assert_eq!(one, other);
}
