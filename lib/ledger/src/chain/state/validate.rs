//! The follower's side: validating a block by re-executing it.
//!
//! Consensus makes all logs equal, but cannot tell whether a block is right. So a follower does not take the leader's
//! word for it. It checks, from cheap to costly:
//!
//! 1. The block alone: its encoding, its proof of work, and that the header commits to these entries.
//! 2. That it extends this node's chain: height, previous hash, time and term.
//! 3. That executing its requests gives the same outcomes, effects and state root.
//!
//! The state root covers every account, so one flipped bit in a balance that the block touches fails the third check. A
//! block that fails is neither stored nor acknowledged.

use super::{State, Tip, rules};
use crate::chain::archive::Fetched;
use crate::chain::block::{Block, HEADER_VERSION, HEADER_VERSION_BLINDED, Header};
use crate::chain::violation::Violation;
use crate::chain::{level, pow};
use crate::hash::Hash;
use crate::money::ledger::{Adjustments, BlockContext, Decision, Executed};
use crate::trees::merkle;

impl State {
    /// Decodes a block of this chain and runs the checks that need no execution: canonical form, cluster, difficulty,
    /// proof of work, counts, and the transaction root over the received bytes.
    ///
    /// # Errors
    /// The first violation found.
    pub fn read_block(&self, bytes: &[u8]) -> Result<Block, Violation> {
        let (block, root) = Block::decode_hashed(bytes)?;
        block.check_static_with(self.difficulty, self.cluster_id, root)?;
        Ok(block)
    }

    /// Checks that a block extends the tip, and that executing it gives its outcomes and state root. The stateless
    /// checks, including the transaction root, are left to [`State::read_block`], or to [`Block::check_static`] for a
    /// block that is already decoded.
    ///
    /// # Errors
    /// The first violation found.
    pub fn check(&self, block: &Block) -> Result<Executed, Violation> {
        self.check_after(&[], block)
    }

    /// [`State::check`] on top of blocks that are checked but not yet committed (oldest first). The result can be
    /// committed after all of them.
    ///
    /// # Errors
    /// The first violation found.
    pub fn check_after(&self, parents: &[(&Header, &Executed)], block: &Block) -> Result<Executed, Violation> {
        self.check_with(Fetched::none(), parents, block)
    }

    /// [`State::check_after`] for a state that has evicted something.
    ///
    /// # Errors
    /// The first violation found.
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn check_with(
        &self,
        fetched: &Fetched,
        parents: &[(&Header, &Executed)],
        block: &Block,
    ) -> Result<Executed, Violation> {
        let parent_tip = parents.last().map(|(header, executed)| Tip {
            height: header.height,
            hash: header.hash(),
            time_ms: header.time_ms,
            term: header.term,
            state_root: executed.state_root,
        });
        let header = &block.header;
        let tip = parent_tip.as_ref().unwrap_or(&self.tip);
        self.check_follows(tip, header)?;
        let parents: Vec<&Executed> = parents.iter().map(|(_, executed)| *executed).collect();
        level::check(block, self.ledger.level(&parents))?;
        // Before executing, because each one scans all accounts.
        if block.entries.iter().filter(|entry| entry.request.attestation().is_some()).count() > 1 {
            return Err(Violation::Attestations);
        }
        let context = BlockContext { parent_ms: tip.time_ms, ..BlockContext::of(block) };
        let requests = block.entries.iter().map(|entry| &entry.request);
        let root = Some(header.transaction_root);
        let executed = self.ledger.execute(context, fetched, &parents, requests, Adjustments::default(), root);
        compare(block, &executed)?;
        Ok(executed)
    }

    /// Checks that `header` can follow `tip`.
    pub(super) fn check_follows(&self, tip: &Tip, header: &Header) -> Result<(), Violation> {
        if header.height != tip.height + 1 {
            return Err(Violation::Height { expected: tip.height + 1, found: header.height });
        }
        if !rules::extends(header, &tip.hash) {
            return Err(Violation::Previous { expected: tip.hash, found: header.previous });
        }
        if header.cluster_id != self.cluster_id {
            return Err(Violation::Cluster { expected: self.cluster_id, found: header.cluster_id });
        }
        if !rules::is_time_monotonic(header, tip.time_ms) {
            return Err(Violation::Time { previous: tip.time_ms, found: header.time_ms });
        }
        if header.term < tip.term {
            return Err(Violation::TermFell { previous: tip.term, found: header.term });
        }
        Ok(())
    }
}

impl Block {
    /// Runs the stateless checks: proof of work, counts, transaction root, cluster and difficulty. Not for block 0.
    ///
    /// # Errors
    /// The first violation found.
    pub fn check_static(&self, difficulty: u8, cluster_id: Hash) -> Result<(), Violation> {
        self.check_static_with(difficulty, cluster_id, merkle::root(&self.entry_leaves()))
    }

    /// Checks the term against that of the consensus record that carries the block.
    ///
    /// # Errors
    /// They differ.
    pub fn check_term(&self, expected: u64) -> Result<(), Violation> {
        let found = self.header.term;
        if found == expected { Ok(()) } else { Err(Violation::Term { expected, found }) }
    }

    fn check_static_with(&self, difficulty: u8, cluster_id: Hash, root: Hash) -> Result<(), Violation> {
        let header = &self.header;
        if header.cluster_id != cluster_id {
            return Err(Violation::Cluster { expected: cluster_id, found: header.cluster_id });
        }
        if header.difficulty != difficulty {
            return Err(Violation::Difficulty { expected: difficulty, found: header.difficulty });
        }
        let hash = header.hash();
        if !pow::meets(&hash, difficulty) {
            return Err(Violation::ProofOfWork { hash, difficulty });
        }
        if usize::try_from(header.request_count).ok() != Some(self.entries.len()) {
            return Err(Violation::Count { expected: header.request_count, found: self.entries.len() });
        }
        let version = if self.blinding.is_some() { HEADER_VERSION_BLINDED } else { HEADER_VERSION };
        if header.version != version || !rules::commits_to_blinding(self) {
            return Err(Violation::Blinding);
        }
        if header.transaction_root != root {
            return Err(Violation::TransactionRoot { expected: root, found: header.transaction_root });
        }
        Ok(())
    }
}

/// Compares a block's recorded results with those of its execution.
pub(super) fn compare(block: &Block, executed: &Executed) -> Result<(), Violation> {
    for (index, (entry, decision)) in block.entries.iter().zip(&executed.decisions).enumerate() {
        let id = || entry.request.id.to_string();
        match decision {
            Decision::Included { outcome, .. } if *outcome == entry.outcome => {}
            Decision::Included { outcome, .. } => {
                let expected = outcome.code();
                let found = entry.outcome.code();
                return Err(Violation::Outcome { index, id: id(), expected, found });
            }
            // A correct leader leaves such a request out of its block.
            Decision::Duplicate { .. } | Decision::IdReused => return Err(Violation::IdTwice(id())),
        }
    }
    for (index, result) in &executed.results {
        let index = *index as usize;
        let request = &block.entries[index].request;
        if request.transaction().is_none_or(|found| (&found.effects, &found.failure) != (&result.0, &result.1)) {
            return Err(Violation::Effects { index, id: request.id.to_string() });
        }
    }
    if let Some((index, expected)) = &executed.attestation {
        let index = *index as usize;
        let request = &block.entries[index].request;
        if !rules::totals_match(request, expected) {
            return Err(Violation::Totals { index, id: request.id.to_string() });
        }
    }
    if executed.is_empty() {
        return Err(Violation::Empty);
    }
    if !rules::blinding_matches(block, executed) {
        return Err(Violation::Cursor);
    }
    if executed.state_root != block.header.state_root {
        return Err(Violation::StateRoot { expected: executed.state_root, found: block.header.state_root });
    }
    if !rules::movements_match(block, executed) {
        return Err(Violation::Movements { expected: executed.movement_root });
    }
    Ok(())
}
