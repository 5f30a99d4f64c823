//! The ledger's contents, and how a block changes them. A batch is first executed against an overlay, without touching
//! the ledger. Its effects are adopted once the block is committed.
//!
//! `dispatch` routes each operation to the file that executes it: `transfers`, `holds`, `refunds`, `transaction`,
//! `accounts` or `controls`. The checks on which the safety of money depends are in `rules/plain.rs`.

mod accounts;
mod blame;
mod booking;
mod changes;
mod controls;
mod dispatch;
mod eviction;
mod executed;
mod hold_overlay;
mod holds;
mod leaves;
mod overlay;
mod prefetch;
mod refunds;
mod rules;
mod transaction;
mod transfers;

use std::borrow::Borrow;
use std::collections::BTreeMap;

use arrayvec::ArrayVec;

pub use self::blame::Blame;
pub use self::changes::{BookedLine, Changes, NamedAccount};
use self::eviction::Evictable;
pub(crate) use self::executed::{BlockContext, Effects, Slot, TransactionResult};
pub use self::executed::{Decision, Executed};
pub use self::leaves::BACKFILL_PER_BLOCK;
pub(crate) use self::leaves::{Backfill, Seeds};
use self::overlay::{Mode, Overlay};
use crate::account_state::AccountState;
use crate::amount::Balance;
use crate::archive::Fetched;
use crate::asset::{ASSETS_MAX, Asset};
use crate::block::{BLOCK_REQUESTS_MAX, Block, entry_leaves, put_entry};
use crate::hash::Hash;
use crate::ids::{IdRecord, Ids};
use crate::level::LEVEL_MIN;
use crate::merkle;
use crate::names::{Account, RequestId};
use crate::outcome::Outcome;
use crate::registry::{Registry, account_key};
use crate::request::{Operation, Request, Transaction};
use crate::smt::{Smt, StateProof};
use crate::totals::{Attestation, Prefix};
use crate::violation::Violation;

const VALUE_DOMAIN: &[u8] = b"raftbank/value/1\n";

/// The ledger state, without its position in the chain.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger {
    pub registry: Registry,
    pub values: BTreeMap<Vec<u8>, Vec<u8>>,
    pub ids: Ids,
    pub tree: Smt,
    pub seeds: Seeds,
    /// `None` before the first blinded block.
    pub backfill: Option<Backfill>,
    /// Ids, finished holds and refunds of the blocks up to this height may be missing from memory.
    pub archived: Option<u64>,
    pub evictable: Evictable,
}

impl Ledger {
    /// Returns the decision for a request whose id is already used.
    pub fn decide(&self, fetched: &Fetched, request: &Request) -> Option<Decision> {
        self.record(fetched, &request.id).map(|record| rules::decide_repeat(record, request.digest()))
    }

    /// Looks up a request id in memory, then among the fetched ids.
    pub fn record<'a>(&'a self, fetched: &'a Fetched, id: &RequestId) -> Option<&'a IdRecord> {
        self.ids.get(id).or_else(|| fetched.found.get(id).map(|archived| &archived.record))
    }

    /// Returns an account with its inclusion proof, or `None` with a proof of absence.
    pub fn prove(&self, account: &Account) -> (Option<AccountState>, StateProof) {
        (self.registry.accounts.get(account), self.tree.prove(&account_key(account)))
    }

    /// Proves the value of a key, or its absence.
    pub fn prove_value(&self, key: &[u8]) -> StateProof {
        self.tree.prove(&value_key(key))
    }

    /// The feature level after these blocks, which are executed and not yet adopted.
    pub fn level(&self, parents: &[&Executed]) -> u32 {
        parents.iter().rev().find_map(|parent| parent.effects.level).or(self.registry.level).unwrap_or(LEVEL_MIN)
    }

    pub fn root(&self) -> Hash {
        self.tree.root()
    }

    /// Executes a batch as the next block, on top of the uncommitted `parents` (oldest first). `root` is the
    /// transaction root of a block that another node proposed; without it, the entries are encoded and hashed here.
    pub fn execute<R: Borrow<Request>>(
        &self,
        context: BlockContext,
        fetched: &Fetched,
        parents: &[&Executed],
        batch: impl IntoIterator<Item = R>,
        root: Option<Hash>,
    ) -> Executed {
        let BlockContext { height, time_ms, blinding_seed, .. } = context;
        let batch: Vec<R> = batch.into_iter().collect();
        assert!(self.is_covered(fetched, batch.iter().map(Borrow::borrow)), "the batch was looked up first");
        let capacity = batch.len().min(BLOCK_REQUESTS_MAX);
        let digests = Request::digests(batch.iter().map(Borrow::borrow));
        self.prefetch(batch.iter().map(Borrow::borrow));
        let mut overlay = Overlay::new(self, fetched, parents, context, capacity, Mode::Execute);
        let mut decisions = Vec::with_capacity(capacity);
        let (mut ranges, mut blames) = (Vec::new(), Vec::new());
        let (mut body, mut results, mut attestation) = (Vec::new(), Vec::new(), None);
        for (request, digest) in batch.iter().zip(digests) {
            let request = request.borrow();
            if let Some(record) = overlay.record(&request.id) {
                decisions.push(rules::decide_repeat(record, digest));
                continue;
            }
            let outcome = match overlay.apply(request) {
                Ok(()) => Outcome::Committed,
                Err(refusal) => Outcome::Refused(refusal),
            };
            let index = u32::try_from(overlay.ids.rows().len()).expect("batches are bounded");
            if let Outcome::Refused(refusal) = outcome {
                blames.extend(overlay.blame(&request.operation, refusal).map(|blame| (index, blame)));
            }
            if request.transaction().is_some() {
                results.push((index, std::mem::take(&mut overlay.result)));
            }
            if let Some(requested) = request.attestation() {
                attestation = Some((index, Box::new(self.attest(&requested.prefix, parents, height))));
            }
            // A block from another node has the results already.
            let completed = match (&request.operation, results.last(), &attestation) {
                _ if root.is_some() => None,
                (Operation::Transaction(transaction), Some((_, result)), _) => {
                    Some(with_result(request, transaction, result))
                }
                (Operation::Attest(_), _, Some((_, attested))) => {
                    Some(Request { operation: Operation::Attest(attested.clone()), ..request.clone() })
                }
                _ => None,
            };
            let recorded = completed.as_ref().unwrap_or(request);
            overlay.book(index, recorded, outcome);
            if root.is_none() {
                ranges.push(put_entry(&mut body, recorded, outcome)..body.len());
            }
            overlay.ids.push(request.id.clone(), IdRecord { height, index, digest, outcome });
            decisions.push(Decision::Included { index, outcome });
        }
        let (mut effects, ids) = overlay.finish();
        let backfills = blinding_seed.is_some() && self.backfill(parents).is_none_or(|before| before.cursor.is_some());
        let tree = self.plan_tree(&mut effects, parents, height, blinding_seed);
        let entries = ranges.into_iter().map(|range| &body[range]);
        Executed {
            transaction_root: root.unwrap_or_else(|| merkle::root(&entry_leaves(blinding_seed, entries))),
            state_root: tree.root(),
            body,
            decisions,
            blames,
            height,
            time_ms,
            effects,
            ids,
            tree,
            results,
            attestation,
            backfills,
        }
    }

    /// Applies an executed batch, and returns its changes.
    ///
    /// # Errors
    /// The batch would create or destroy money, because a balance changed since it was executed, or would overdraw an
    /// account. The ledger is then unchanged.
    pub fn adopt(&mut self, mut executed: Executed) -> Result<Changes, Violation> {
        self.check_sums(&executed.effects)?;
        for (id, record) in std::mem::take(&mut executed.effects.hold_ids) {
            assert!(self.ids.insert(&id, record), "hold ids are unique");
        }
        let changes = self.changes_of(executed.height, executed.effects);
        self.apply(&changes);
        self.tree.apply(executed.tree);
        rules::record_ids(&mut self.ids, executed.ids.into_rows());
        Ok(changes)
    }

    /// Derives the next block's changes from the outcomes that it records. The caller applies them, and validates the
    /// result against the state root.
    pub fn replay(&self, block: &Block, fetched: &Fetched, salt: u64) -> Changes {
        let context = BlockContext::after(&block.header.previous, block.header.height, block.header.time_ms, salt);
        self.prefetch_accounts(block.entries.iter().map(|entry| &entry.request));
        let mut overlay = Overlay::new(self, fetched, &[], context, block.entries.len(), Mode::Replay);
        for (index, entry) in (0..).zip(&block.entries) {
            if entry.outcome == Outcome::Committed {
                let _ = overlay.apply(&entry.request);
            }
            overlay.book(index, &entry.request, entry.outcome);
        }
        let (mut effects, _) = overlay.finish();
        if let Some(blinding) = block.blinding {
            self.blind(&mut effects, &[], block.header.height, blinding);
        }
        self.changes_of(block.header.height, effects)
    }

    /// Returns the attestation for the block at `height`. It describes the state before that block, so its position
    /// within the block does not matter.
    #[cold]
    fn attest(&self, prefix: &Prefix, parents: &[&Executed], height: u64) -> Attestation {
        let totals = rules::attested_totals(&self.registry.accounts, parents, prefix);
        Attestation { prefix: prefix.clone(), as_of: height.saturating_sub(1), totals }
    }

    /// Checks the double-entry invariants: the changes in each asset sum to zero, no payment exceeds an overdraft
    /// limit, and each account's held amount is the sum of its open holds.
    fn check_sums(&self, effects: &Effects) -> Result<(), Violation> {
        let (registry, changes) = (&self.registry, &effects.holds);
        registry.holds.check_changes(changes)?;
        let mut moved: ArrayVec<(Asset, Balance), ASSETS_MAX> = ArrayVec::new();
        for (account, slot, after) in effects.changed() {
            let before = registry.number(account, slot.number).map_or(0, |number| registry.accounts.at(number).balance);
            match moved.iter_mut().find(|(asset, _)| *asset == after.asset) {
                Some((_, sum)) => *sum += after.balance - before,
                None => moved.push((after.asset, after.balance - before)),
            }
            let held = changes.held.get(account).copied().unwrap_or_else(|| registry.holds.held(account));
            if after.balance - held >= -Balance::from(after.overdraft()) || account.is_world() || slot.has_new_terms {
                continue;
            }
            // An account may exceed a limit that was lowered, but its debt must not grow.
            let before = slot.before.unwrap_or(0) - registry.holds.held(account);
            if after.balance - held < before {
                return Err(Violation::Overdrawn { account: account.to_string(), balance: after.balance, held });
            }
        }
        match moved.iter().find(|(_, sum)| *sum != 0) {
            Some((_, sum)) => Err(Violation::Unbalanced(*sum)),
            None => Ok(()),
        }
    }
}

/// Returns a transaction request with its result filled in, as the block records it.
#[cold]
fn with_result(request: &Request, transaction: &Transaction, result: &TransactionResult) -> Request {
    let (effects, failure) = result.clone();
    let operation = Operation::Transaction(Box::new(Transaction { effects, failure, ..transaction.clone() }));
    Request { operation, ..request.clone() }
}

/// Returns the state tree key for a key of the key-value store.
pub fn value_key(key: &[u8]) -> Hash {
    Hash::of(&[VALUE_DOMAIN, key])
}
