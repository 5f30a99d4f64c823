//! The invariants of a leader's blocks in flight, checked as it writes each to its log.
//!
//! - A block **extends** the one before it in that log.
//! - **Below level 3** there is only one, because an older follower checks the time of only one.
//! - A **member change** or a **level record** is the only one.
//! - The **bounds** in blocks and bytes hold.

use raftbank_consensus::{Index, NodeId, Record, Role, Term};
use raftbank_ledger::{Block, Operation, Outcome, Refusal};

use super::LEVEL_PIPELINED;
use crate::rules::{Violation, violated};
use crate::simulators::cluster::World;
use crate::simulators::cluster::blocks::Proposal;

impl World {
    /// Whether a node leads and has several blocks in flight.
    pub(in crate::simulators::cluster) fn has_pipeline(&self, node: NodeId) -> bool {
        self.machine(node).process.as_ref().is_some_and(|process| {
            let (role, _, term) = process.node.role();
            role == Role::Leader && self.blocks.in_flight(term, process.node.applied()).nth(1).is_some()
        })
    }

    /// Whether a node, leading or not, waits to learn the fate of several of its blocks.
    pub(in crate::simulators::cluster) fn has_undecided_blocks(&self, node: NodeId) -> bool {
        self.machine(node).process.as_ref().is_some_and(|process| process.node.blocks_in_flight() > 1)
    }

    /// Checks a record that is written for the first time, and so by its leader, which has applied up to `applied`.
    pub(in crate::simulators::cluster) fn proposed(
        &mut self,
        node: NodeId,
        record: &Record,
        applied: Index,
    ) -> Result<(), Violation> {
        let Record { term, index, .. } = record;
        let Some(entry) = &record.entry else { return Ok(()) };
        let block = Block::decode(entry).map_err(|error| Violation(format!("{node:?} writes no block: {error}")))?;
        let Some(committed) = self.blocks.at(applied) else { violated!("{node:?} has applied uncommitted {applied}") };
        let ahead: Vec<_> = self.blocks.in_flight(*term, applied).collect();
        let hash = block.hash();
        let depth = ahead.len() + 1;
        let proposal = Proposal { block, hash, bytes: entry.len(), depth, is_retried: false };
        let bounds = self.spec.bounds;
        let header = &proposal.block.header;
        let bytes: usize = ahead.iter().map(|parent| parent.bytes).sum();
        let fault = match ahead.last() {
            parent if header.previous != parent.map_or(committed.hash, |parent| parent.hash) => {
                Some("does not extend the block before it")
            }
            None => None,
            Some(_) if committed.level < LEVEL_PIPELINED => Some("is not alone in flight below level 3"),
            Some(parent) if parent.changes_rules() => Some("follows an uncommitted change of members or level"),
            Some(_) if proposal.changes_rules() => Some("changes the members or the level before the pipeline drains"),
            Some(_) if depth > bounds.blocks || bytes >= bounds.bytes => Some("exceeds the bounds of the pipeline"),
            Some(_) => None,
        };
        if let Some(fault) = fault {
            violated!("record {index} of {node:?} {fault}: {} blocks of {bytes} bytes are in flight", depth - 1);
        }
        if depth > 1 {
            self.counts.pipelined += 1;
            self.counts.pipelined_after_finalize += u64::from(self.spec.level < LEVEL_PIPELINED);
            self.counts.pipelined_after_change += u64::from(self.counts.added + self.counts.removed > 0);
            self.counts.block_bound_reached += u64::from(depth == bounds.blocks);
            self.counts.byte_bound_reached += u64::from(bytes + proposal.bytes >= bounds.bytes);
            self.counts.refused_by_uncommitted += refused_because_of(&ahead, &proposal.block);
        }
        self.kernel.line(format_args!("{node:?} proposes block {} as record {index}, {depth} deep", header.height));
        self.check_proposed_time(node, header)?;
        self.blocks.times.insert(hash, header.time_ms);
        self.contest_again(node, &proposal.block);
        self.aim(node, &proposal);
        self.blocks.proposed.insert((*term, *index), proposal);
        Ok(())
    }

    /// Notes a record that a node is the first to apply, and counts what that decides about earlier pipelines.
    pub(in crate::simulators::cluster) fn committed(&mut self, node: NodeId, index: Index, term: Term) {
        let earlier_term = self.blocks.end().term;
        // An undecided block of an earlier term can never follow this record.
        let superseded = self.blocks.proposed.range((earlier_term, 0)..(term.max(earlier_term), 0));
        for (_, lost) in superseded.filter(|((_, lost_index), _)| *lost_index >= index) {
            self.counts.pipelined_lost += u64::from(lost.depth > 1);
            self.counts.retried_lost += u64::from(lost.is_retried);
        }
        let is_inherited = self.machine(node).process.as_ref().is_some_and(|process| process.node.role().2 > term);
        let is_pipelined = self.blocks.proposed.get(&(term, index)).is_some_and(|proposal| proposal.depth > 1);
        self.counts.pipelined_inherited += u64::from(is_inherited && is_pipelined);
        self.blocks.commit(term);
    }
}

/// Counts the requests that fail to open an account only because one of the `parents` opens it.
fn refused_because_of(parents: &[&Proposal], block: &Block) -> u64 {
    let opens = |block: &Block, outcome: Outcome| {
        let entries = block.entries.iter().filter(|entry| entry.outcome == outcome);
        entries
            .filter_map(|entry| match &entry.request.operation {
                Operation::Open { account, .. } => Some(account.clone()),
                _ => None,
            })
            .collect::<Vec<_>>()
    };
    let mut refused = opens(block, Outcome::Refused(Refusal::AccountExists));
    refused.retain(|account| parents.iter().any(|parent| opens(&parent.block, Outcome::Committed).contains(account)));
    refused.len() as u64
}
