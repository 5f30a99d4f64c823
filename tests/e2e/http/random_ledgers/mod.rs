//! Whatever the ledger accepts can be read back: random ledgers are read to their end, and compared with their blocks.

mod carts;
mod chain;
mod directed;
mod generator;
mod reads;
mod refunds;

use std::collections::BTreeSet;
use std::mem::discriminant;

use anyhow::Result;
use raftbank_ledger::Outcome;
use raftbank_tests::cluster::Plan;

use self::chain::Chain;
use self::generator::{Size, random_ledger};
use self::refunds::Refunds;

const DEFAULT_SEED: u64 = 1;

#[tokio::test]
async fn random_ledger_reads_as_its_blocks_say() -> Result<()> {
    let first = raftbank_tests::seed(DEFAULT_SEED);
    let count = if raftbank_tests::long() { 10 } else { 1 };
    let size = if raftbank_tests::long() { Size::LONG } else { Size::SHORT };
    for number in 0..count {
        let seed = first.wrapping_add(number);
        println!("reading the ledger of seed {seed}");
        let chain = random_ledger(seed, size)?;
        // Old holds and refund totals are read from the index, and recent ones from the node's memory.
        let plan = if seed % 2 == 1 { Plan::stable(1).aging() } else { Plan::stable(1) };
        reads::check_all(&chain, plan).await?;
    }
    Ok(())
}

/// A change to one of the generators must not make the test above blind.
#[test]
fn default_ledger_has_every_step_and_the_rare_cases() -> Result<()> {
    let chain = random_ledger(DEFAULT_SEED, Size::SHORT)?;
    let mut steps = Vec::new();
    for (_, entry) in chain.entries().filter(|(_, entry)| entry.outcome == Outcome::Committed) {
        for step in entry.request.transaction().iter().flat_map(|transaction| &transaction.steps) {
            if !steps.contains(&discriminant(step)) {
                steps.push(discriminant(step));
            }
        }
    }
    assert_eq!(steps.len(), 10, "{steps:?}");
    let outcomes = outcomes_at_expiry(&chain);
    assert!(outcomes.contains(&true), "no block expires a hold and refunds it");
    assert!(outcomes.contains(&false), "no block expires a hold and refuses a request that names it");
    let refunds = Refunds::of(&chain);
    assert!(chain.entries().any(|(_, entry)| refunds.has_shared_remainder(entry)), "no captures share a remainder");
    Ok(())
}

/// Whether they committed, for the requests that name a hold in the block that expires it.
fn outcomes_at_expiry(chain: &Chain) -> BTreeSet<bool> {
    let mut outcomes = BTreeSet::new();
    for (height, entry) in chain.entries() {
        let related = entry.related_holds();
        if chain.expired_by(height).iter().any(|hold| related.contains(hold)) {
            outcomes.insert(entry.outcome == Outcome::Committed);
        }
    }
    outcomes
}
