//! What a start replays and keeps in memory after long transactions and repeated refunds.

use raftbank_ledger::{Genesis, Leg, Operation, Original, Request, Step, Transaction};

use super::chain::{IndexedChain, genesis};
use super::{DAY, NOON, account, credit, id, money, open, request};
use crate::snapshot::Snapshot;
use crate::{Error, Limits};

fn funded() -> IndexedChain {
    let mut chain = IndexedChain::with(&Genesis { level: 3, ..genesis() }, Limits::default());
    let opens = (0..100).map(|number| format!("a{number}")).map(|name| request(&name, open(&name)));
    chain.push(NOON, opens.chain([request("cash", credit("alice", 1_000))]).collect());
    chain
}

/// A transaction that places and captures 64 holds.
fn captures(name: &str) -> Request {
    let leg = Leg { from: account("alice"), to: account("a0"), amount: money(1), memo: String::new() };
    let steps = (0..64).map(|number| id(&format!("{name}-{number}"))).flat_map(|hold| {
        let place = Step::hold(hold.clone(), leg.clone(), DAY, false);
        [place, Step::Post { hold, amount: None, memo: String::new() }]
    });
    request(name, Operation::Transaction(Box::new(Transaction::new(steps.collect(), Vec::new()))))
}

#[test]
fn steps_bring_a_snapshot_due_and_their_replay_evicts() {
    let mut chain = funded();
    for name in ["first", "second", "third"] {
        chain.push(NOON, vec![captures(name)]);
        chain.indexer().flush().unwrap();
        assert_eq!(Snapshot::list(chain.dir.path()).unwrap().last().unwrap().height, chain.head());
    }
    let snapshots = Snapshot::list(chain.dir.path()).unwrap();
    let view = chain.view();
    for snapshot in &snapshots {
        snapshot.remove().unwrap();
    }
    let restored = view.restore(chain.head(), &mut |_, _| Ok::<_, Error>(())).unwrap();
    assert_eq!(restored.work, snapshots.last().unwrap().work);
    assert!(restored.replay.state().pendings().get(&id("first-0")).is_none());
    view.finish(restored.replay, &mut drop).unwrap();
}

#[test]
fn start_loads_one_leaf_for_a_payment_with_many_refunds() {
    let mut chain = funded();
    let original = Box::new(Original::of(&request("cash", credit("alice", 1_000))));
    for number in 0..20 {
        let refund = Operation::Reverse { original: original.clone(), amount: Some(money(1)), memo: String::new() };
        chain.push(NOON, vec![request(&format!("back-{number}"), refund)]);
    }
    chain.indexer().flush().unwrap();
    let view = chain.view();
    let replay = chain.indexer().replay.clone().unwrap();
    assert_eq!(view.evicted_leaves(&replay, &mut drop).unwrap().len(), 1);
    view.finish(replay, &mut drop).unwrap();
}
