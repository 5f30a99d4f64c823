//! Feature level 4: what the movement tree commits to, and that followers check it.

use super::transactions::{hold, id, pay, refund};
use super::wallet::{Chain, adjust, draw, forced, post_part};
use super::*;

pub(super) fn chain() -> Chain {
    let mut chain = Chain::new();
    chain.send(Request::raise_level(id("finalize-4"), LEVEL_MOVEMENTS));
    chain
}

/// An account's leaf in the last block, with its path to the header.
pub(super) fn proof(chain: &Chain, name: &str) -> (MovementLeaf, MovementPath) {
    let block = chain.blocks.last().unwrap();
    let holds = chain.state.pendings();
    let hold = chain.last().request.operation.ended_hold_of_single_verb().and_then(|id| holds.get(id));
    let leaf = MovementLeaf::of(0, chain.last(), hold, Some(&account(name))).unwrap();
    let path = MovementTree::of(block, |id| holds.get(id)).path(&block.blinding.unwrap(), &leaf).unwrap();
    assert_eq!(Some(path.root(&leaf)), block.movement_root());
    (leaf, path)
}

fn proven(chain: &Chain, name: &str) -> Vec<String> {
    let show = |MovementRecord { kind, is_forced, leg, hold, refunds, .. }: MovementRecord| {
        let ids = [("hold", hold), ("refunds", refunds)].map(|(word, id)| id.map(|id| format!(" {word} {id}")));
        let force = if is_forced { "forced " } else { "" };
        let ids = ids.into_iter().flatten().collect::<String>();
        format!("{force}{kind:?} {}>{} {} '{}'{ids}", leg.from, leg.to, leg.amount, leg.memo)
    };
    proof(chain, name).0.movements.into_iter().map(show).collect()
}

#[test]
fn leaf_has_all_movements_of_its_account_and_no_others() {
    let mut chain = chain();
    chain.steps([draw(&["alice", "bob"], "shop", 70), pay("shop", "bob", 1), forced(pay("shop", "alice", 60))]);
    assert_eq!(proven(&chain, "alice"), ["Draw alice>shop 60 ''", "forced Transfer shop>alice 60 'leg'"]);
    assert_eq!(proven(&chain, "bob"), ["Draw bob>shop 10 ''", "Transfer shop>bob 1 'leg'"]);
    assert_eq!(MovementLeaf::of(0, chain.last(), None, Some(&account("world"))), None);
}

#[test]
fn full_capture_proves_what_was_left_of_its_hold_and_inherits_no_memo() {
    let mut chain = chain();
    chain.steps([hold("bike", leg("alice", "shop", 50), 1_000), adjust("bike", 3, 0), post_part("bike", 2)]);
    let placed = ["Hold alice>shop 50 'leg'", "Adjust alice>shop 3 ''", "PartialCapture alice>shop 2 ''"];
    assert_eq!(proven(&chain, "shop"), placed.map(|line| format!("{line} hold bike")));
    chain.send(request("paid", post("bike", 0)));
    assert_eq!(proven(&chain, "shop"), ["Capture alice>shop 1 '' hold bike"]);
    chain.assert_last_survives_eviction();
    chain.steps([refund("paid", None, 0)]);
    assert_eq!(proven(&chain, "alice"), ["Refund shop>alice 1 '' hold bike refunds paid"]);
}

#[test]
fn only_committed_compound_requests_of_level_4_give_a_block_a_tree() {
    let has_tree = |chain: &Chain| chain.blocks.last().unwrap().movement_root().is_some();
    for (mut chain, is_level_4) in [(Chain::new(), false), (chain(), true)] {
        chain.verbs([transfer("alice", "shop", 1)]);
        assert!(!has_tree(&chain));
        assert_eq!(chain.steps([pay("alice", "shop", 1_000)]), "insufficient_funds alice");
        assert!(!has_tree(&chain));
        chain.steps([pay("alice", "shop", 1)]);
        assert_eq!(has_tree(&chain), is_level_4);
    }
}

#[test]
fn follower_rejects_a_wrong_movement_root() {
    for mut chain in [Chain::new(), chain()] {
        let before = chain.state.clone();
        chain.steps([pay("alice", "shop", 30), pay("shop", "alice", 30)]);
        let block = chain.blocks.last().unwrap();
        let mut one_way = chain.blocks.last().unwrap().clone();
        let blinding = block.blinding.unwrap();
        let expected = block.movement_root();
        assert_eq!(Block::header_if_intact(&block.encode()).as_ref(), Some(&block.header));
        before.check(&before.read_block(&block.encode()).unwrap()).unwrap();

        let Operation::Transaction(transaction) = &mut one_way.entries[0].request.operation else { unreachable!() };
        transaction.steps.pop();
        let root_of = |block| MovementTree::of(block, |_| None).root(&blinding);
        let claims = [root_of(&one_way), root_of(block), Some(blinding.hash())];
        let wrong: Vec<_> = claims.into_iter().filter(|claim| *claim != block.header.blinding_hash).collect();
        assert_eq!(wrong.len(), 2);
        for blinding_hash in wrong {
            let forged = Block { header: Header { blinding_hash, ..block.header.clone() }, ..block.clone() };
            assert_eq!(before.check(&forged).map(drop), Err(Violation::Movements { expected }));
        }

        let reseeded = Block { blinding: Some(Blinding { seed: Seed([0; 16]), ..blinding }), ..block.clone() };
        assert!(before.read_block(&reseeded.encode()).is_err());
        assert!(Block::header_if_intact(&reseeded.encode()).is_none());
    }
}
