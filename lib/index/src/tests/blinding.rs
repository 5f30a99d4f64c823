//! Feature level 3: a start in the middle of the backfill, and finished holds that no state root covers.

use raftbank_ledger::{BACKFILL_PER_BLOCK, Operation, Original, PendingStatus, Request};

use super::chain::{IndexedChain, genesis};
use super::{account, credit, id, money, request};
use crate::{Error, Limits, keys};

fn hold() -> Operation {
    let from = account("world");
    let to = account("alice");
    Operation::Pending { from, to, amount: money(9), timeout_ms: 1_000_000, memo: String::new(), four_eyes: false }
}

fn post(number: usize) -> Request {
    let pending = id(&format!("hold{number}"));
    request(&format!("post{number}"), Operation::Post { pending, amount: None, memo: String::new() })
}

fn refund(name: &str, number: usize) -> Request {
    let id = id(&format!("hold{number}"));
    let metadata = Default::default();
    let original = Box::new(Original { id, date: None, metadata, operation: hold() });
    request(&format!("{name}{number}"), Operation::Reverse { original, amount: Some(money(1)), memo: String::new() })
}

/// Open holds, finished holds and refunds from before level 3, enough for a backfill of several blocks.
fn finalized() -> IndexedChain {
    let mut chain = IndexedChain::with(&genesis(), Limits { flush_requests: 1 << 20, merge_segments: 2 });
    let count = BACKFILL_PER_BLOCK;
    chain.push(2, (0..count + 20).map(|number| request(&format!("hold{number}"), hold())).collect());
    chain.push(2, (0..count).map(post).chain((0..count).map(|number| refund("first", number))).collect());
    chain.push(2, vec![Request::raise_level(id("finalize"), 3)]);
    chain
}

#[test]
fn restart_during_the_backfill_restores_the_state() {
    let mut chain = finalized();
    for step in 0..5 {
        if step != 2 {
            chain.indexer().flush().unwrap();
        }
        chain.push(2, vec![post(BACKFILL_PER_BLOCK + step), refund("second", step)]);
        chain.reopen();
        let state = chain.indexer().state().unwrap();
        assert_eq!((state.tip(), state.needs_backfill()), (chain.state().tip(), step < 2));
    }
    assert!(chain.view().audit(&mut || true).unwrap());
}

#[test]
fn audit_finds_a_finished_hold_that_differs_from_the_blocks() {
    let mut chain = finalized();
    chain.push(2, vec![post(BACKFILL_PER_BLOCK), request("other", credit("alice", 1))]);
    let view = chain.view();
    let name = format!("hold{}", BACKFILL_PER_BLOCK + 1);
    assert!(view.audit(&mut || true).unwrap());
    let mut open = chain.state().pendings().get(&id(&name)).unwrap().clone();
    open.status = PendingStatus::Voided;
    view.memtable.write().unwrap().insert(keys::with(&keys::named(keys::HOLD, &name), view.height()), open.encode());
    let error = view.audit(&mut || true).unwrap_err();
    assert!(matches!(&error, Error::Corrupt(why) if why.contains("finished holds")), "{error}");
}
