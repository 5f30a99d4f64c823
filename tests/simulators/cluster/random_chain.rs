//! A chain of the simulator's random requests, built without a cluster.

use anyhow::Result;
use raftbank_ledger::{Block, Genesis, LEVEL_MAX, NodeName, Outcome, Request, Seed, State};

use super::machine::START_MS;
use super::{Counts, level2, level3, level6, requests};
use crate::simulators::kernel::Rng;

/// Returns a genesis block of the newest level and 100 blocks after it. Adds what their entries did to `counts`.
pub fn random_chain(seed: u64, counts: &mut Counts) -> Result<Vec<Block>> {
    let mut rng = Rng::new(seed);
    let mut sent: Vec<Request> = Vec::new();
    let mut blocks = vec![Genesis { level: LEVEL_MAX, ..requests::genesis(1, 0) }.block()?];
    let (mut state, _) = State::new(&blocks[0])?;
    state.set_secret(Seed([1; 16]));
    for round in 0..100 {
        let first = sent.len();
        for _ in 0..rng.range(1, 8) {
            // Mostly requests that committed, or nearly every reference would be refused.
            let with_refused = rng.chance(100);
            let is_usable = |old: &&Request| {
                with_refused || state.request(&old.id).is_some_and(|record| record.outcome == Outcome::Committed)
            };
            let recent: Vec<_> = sent.iter().rev().filter(is_usable).take(6).collect();
            let write = [level2::write, level3::write, level6::write][rng.weighted(&[30, 45, 25])];
            let request = write(&mut rng, "c", sent.len() as u64, &recent);
            let attests = |request: &Request| request.attestation().is_some();
            if !(attests(&request) && sent[first..].iter().any(attests)) {
                sent.push(request);
            }
        }
        let executed = state.execute(&sent[first..], START_MS + 300 * round);
        let block = executed.block(executed.seal(&state, 1, NodeName::parse("n1")?));
        state.commit(executed, &block.header)?;
        for entry in &block.entries {
            counts.count_level_3(entry);
            counts.count_level_6(entry);
        }
        blocks.push(block);
    }
    Ok(blocks)
}
