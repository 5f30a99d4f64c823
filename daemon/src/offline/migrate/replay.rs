//! The second pass over the old chain: executes it under today's rules, and proves that the result is the old ledger.
//!
//! Each request must get its old outcome. At the end, the new balances, values and open holds are hashed as format 3
//! hashed them, and must give the state root in the old head.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{
    Block, EXPIRED_PER_BLOCK, GENESIS_KEY, Hash, Header, Operation, Outcome, Payers, Pending, PendingStatus, RequestId,
    Smt, State, account_key, pending_key, value_key,
};
use raftbank_proofs::format3;
use raftbank_service::Failure;

use super::names::Renames;
use super::source::Source;
use super::survey::{ChainChecker, ChainSummary};
use crate::offline::chain_writer::ChainWriter;
use crate::offline::progress::ProgressLine;

/// Appends every block after block 0.
pub fn replay(
    source: &Source,
    survey: &ChainSummary,
    renames: &Renames,
    writer: &mut ChainWriter,
) -> Result<(), Failure> {
    let mut chain = ChainChecker::default();
    let mut holds = FinishedHolds::default();
    let mut progress = ProgressLine::new("migrated", Some(survey.head.height));
    source.each_block(|old| {
        chain.push(&old).map_err(|why| source.invalid(why))?;
        let Header { height, time_ms, term, ref proposer, .. } = old.header;
        if height > 0 {
            let requests = old.entries.iter().map(|entry| renames.apply(entry.request.clone())).collect();
            let new = writer.execute(requests, time_ms, term, proposer.clone())?;
            compare_outcomes(&old, &new).map_err(|why| source.invalid(format!("block {height}: {why}")))?;
            holds.record(&old);
        }
        progress.set(height);
        Ok(())
    })?;
    if chain.head.as_ref() != Some(&survey.head) {
        return Err(Failure::Usage(format!("{} changed during the migration", source.path().display())));
    }
    if old_state_root(writer.state(), survey, renames, holds.tree) != survey.head.state_root {
        let height = survey.head.height;
        return Err(source.invalid(format!("its requests do not lead to the state root of block {height}")));
    }
    Ok(())
}

fn compare_outcomes(old: &Block, new: &Block) -> Result<(), String> {
    if old.entries.len() != new.entries.len() {
        return Err("it repeats a request id".to_owned());
    }
    match old.entries.iter().zip(&new.entries).find(|(old, new)| old.outcome != new.outcome) {
        Some((old, new)) => Err(format!(
            "request {} is recorded as {}, but executing it gives {}",
            old.request.id,
            old.outcome.code(),
            new.outcome.code()
        )),
        None => Ok(()),
    }
}

/// Adds the new state to `tree` under its old names and in its old encoding.
fn old_state_root(state: &State, survey: &ChainSummary, renames: &Renames, mut tree: Smt) -> Hash {
    let account = inverse(&renames.accounts);
    let key = inverse(&renames.keys);
    let id = inverse(&renames.ids);
    // First, because a later put of this key replaces it.
    let mut leaves = vec![(value_key(GENESIS_KEY), Hash::of(&[&survey.parameters.bytes]))];
    let values = state.values().filter(|(name, _)| !name.starts_with(b"raftbank/"));
    leaves.extend(values.map(|(name, value)| (value_key(&key(&name.to_vec())), Hash::of(&[value]))));
    let balances = state.accounts().map(|(name, state)| (account(name), state.balance.to_be_bytes()));
    leaves.extend(balances.map(|(name, balance)| (account_key(&name), Hash::of(&[&balance]))));
    leaves.extend(state.pendings().open().map(|(name, hold)| {
        let hold = Pending { from: Payers::One(account(hold.from.first())), to: account(&hold.to), ..hold.clone() };
        (pending_key(&id(name)), format3::hold_leaf(&hold))
    }));
    tree.set(leaves);
    tree.root()
}

fn inverse<T: Ord + Clone>(renames: &BTreeMap<T, T>) -> impl Fn(&T) -> T {
    let old: BTreeMap<&T, &T> = renames.iter().map(|(old, new)| (new, old)).collect();
    move |name| old.get(name).copied().unwrap_or(name).clone()
}

/// The old state tree's leaves for finished holds, which the new state evicts from memory.
#[derive(Default)]
struct FinishedHolds {
    tree: Smt,
    open: BTreeMap<RequestId, Pending>,
    due: BTreeSet<(u64, RequestId)>,
}

impl FinishedHolds {
    /// Follows a block whose outcomes have been confirmed.
    fn record(&mut self, block: &Block) {
        let time_ms = block.header.time_ms;
        let due = self.due.iter().take_while(|(expires_ms, _)| *expires_ms <= time_ms).take(EXPIRED_PER_BLOCK);
        let expired: Vec<_> = due.map(|(_, id)| id.clone()).collect();
        let mut leaves: Vec<_> =
            expired.iter().filter_map(|id| self.finish(id, PendingStatus::Expired, Some(0))).collect();
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            match &entry.request.operation {
                Operation::Pending { from, to, amount, timeout_ms, .. } => {
                    let hold = Pending::new(from.clone(), to.clone(), *amount, time_ms.saturating_add(*timeout_ms));
                    self.due.insert((hold.expires_ms, entry.request.id.clone()));
                    self.open.insert(entry.request.id.clone(), hold);
                }
                Operation::Post { pending, amount, .. } => {
                    leaves.extend(self.finish(pending, PendingStatus::Posted, amount.map(|money| money.amount.get())));
                }
                Operation::Void { pending } => leaves.extend(self.finish(pending, PendingStatus::Voided, Some(0))),
                _ => {}
            }
        }
        if !leaves.is_empty() {
            self.tree.set(leaves);
        }
    }

    /// Returns the hold's leaf. `posted` is `None` for the whole amount.
    fn finish(&mut self, id: &RequestId, status: PendingStatus, posted: Option<u64>) -> Option<(Hash, Hash)> {
        let hold = self.open.remove(id)?;
        self.due.remove(&(hold.expires_ms, id.clone()));
        let posted = posted.unwrap_or(hold.amount.amount.get());
        Some((pending_key(id), format3::hold_leaf(&Pending { status, posted, ..hold })))
    }
}
