//! The ledger's contents, and how a block changes them. A batch is first executed without touching the ledger, and its
//! effects are adopted once the block is committed.

mod accounts;
mod attestation;
mod controls;
mod executed;
mod leaves;
mod moves;
mod prefetch;
mod run;
mod transaction;

use std::borrow::Borrow;
use std::collections::BTreeMap;

use arrayvec::ArrayVec;

pub use self::executed::{Decision, Executed, IdRecord, Touched};
pub(crate) use self::executed::{Effects, Place, Slot, TransactionResult};
pub use self::leaves::BACKFILL_PER_BLOCK;
pub(crate) use self::leaves::{Backfill, Seeds};
use self::run::{Mode, Run};
use crate::accounts::AccountState;
use crate::amount::Balance;
use crate::archive::{Evictable, Fetched};
use crate::asset::{ASSETS_MAX, Asset};
use crate::block::{BLOCK_REQUESTS_MAX, Block, entry_leaves, put_entry};
use crate::hash::Hash;
use crate::ids::Ids;
use crate::level::LEVEL_MIN;
use crate::merkle;
use crate::names::{Account, RequestId};
use crate::outcome::Outcome;
use crate::registry::{Registry, account_key};
use crate::request::{Operation, Request, Transaction};
use crate::smt::{Smt, StateProof};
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
    /// What is known of a request.
    pub fn decide(&self, fetched: &Fetched, request: &Request) -> Option<Decision> {
        self.record(fetched, &request.id).map(|record| repeat(record, request.digest()))
    }

    /// What is kept of a request, in memory or in the archive.
    pub fn record<'a>(&'a self, fetched: &'a Fetched, id: &RequestId) -> Option<&'a IdRecord> {
        self.ids.get(id).or_else(|| fetched.found.get(id).map(|archived| &archived.record))
    }

    /// The account in the state tree, or that it is not there, with the hashes that lead to the root.
    pub fn prove(&self, account: &Account) -> (Option<AccountState>, StateProof) {
        (self.registry.accounts.get(account), self.tree.prove(&account_key(account)))
    }

    /// What proves the value of a key, or that there is none.
    pub fn prove_value(&self, key: &[u8]) -> StateProof {
        self.tree.prove(&value_key(key))
    }

    /// The feature level after these blocks, which are executed and not yet adopted.
    pub fn level(&self, under: &[&Executed]) -> u32 {
        under.iter().rev().find_map(|below| below.effects.level).or(self.registry.level).unwrap_or(LEVEL_MIN)
    }

    /// The state root.
    pub fn root(&self) -> Hash {
        self.tree.root()
    }

    /// Executes a batch as the next block, on top of the blocks before it that are executed and not yet adopted (the oldest
    /// first). `root` is the transaction root of a block that was made elsewhere; without it the block is made here.
    pub fn run<R: Borrow<Request>>(
        &self,
        place: Place,
        fetched: &Fetched,
        under: &[&Executed],
        batch: impl IntoIterator<Item = R>,
        root: Option<Hash>,
    ) -> Executed {
        let Place { height, time_ms, blinding_seed, .. } = place;
        let batch: Vec<R> = batch.into_iter().collect();
        assert!(self.is_covered(fetched, batch.iter().map(Borrow::borrow)), "the batch was looked up first");
        let capacity = batch.len().min(BLOCK_REQUESTS_MAX);
        let digests = Request::digests(batch.iter().map(Borrow::borrow));
        self.fetch(batch.iter().map(Borrow::borrow));
        let mut run = Run::new(self, fetched, under, place, capacity, Mode::Execute);
        let mut decisions = Vec::with_capacity(capacity);
        let mut places = Vec::new();
        let (mut body, mut results, mut attestation) = (Vec::new(), Vec::new(), None);
        for (request, digest) in batch.iter().zip(digests) {
            let request = request.borrow();
            if let Some(record) = run.record(&request.id) {
                decisions.push(repeat(record, digest));
                continue;
            }
            let outcome = match run.apply(request) {
                Ok(()) => Outcome::Committed,
                Err(refusal) => Outcome::Refused(refusal),
            };
            let index = u32::try_from(run.ids.rows().len()).expect("batches are bounded");
            if request.transaction().is_some() {
                results.push((index, std::mem::take(&mut run.result)));
            }
            if let Some(asked) = request.attestation() {
                attestation = Some((index, Box::new(self.attest(&asked.prefix, under, height))));
            }
            if root.is_none() {
                let begin = match (&request.operation, results.last(), &attestation) {
                    (Operation::Transaction(transaction), Some((_, result)), _) => {
                        put_entry(&mut body, &with_result(request, transaction, result), outcome)
                    }
                    (Operation::Attest(_), _, Some((_, attested))) => {
                        let operation = Operation::Attest(attested.clone());
                        put_entry(&mut body, &Request { operation, ..request.clone() }, outcome)
                    }
                    _ => put_entry(&mut body, request, outcome),
                };
                places.push(begin..body.len());
            }
            run.ids.push(request.id.clone(), IdRecord { height, index, digest, outcome });
            decisions.push(Decision::Included { index, outcome });
        }
        let (mut effects, ids) = run.finish();
        let backfills = blinding_seed.is_some() && self.backfill(under).is_none_or(|before| before.cursor.is_some());
        let tree = self.plan_tree(&mut effects, under, height, blinding_seed);
        let entries = places.into_iter().map(|place| &body[place]);
        Executed {
            transaction_root: root.unwrap_or_else(|| merkle::root(&entry_leaves(blinding_seed, entries))),
            state_root: tree.root(),
            body,
            decisions,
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

    /// Applies an executed batch.
    ///
    /// # Errors
    /// Money came from nowhere: a balance is not the one on which the batch was executed; or an account holds what it
    /// does not have. Nothing is changed then.
    pub fn adopt(&mut self, mut executed: Executed) -> Result<(), Violation> {
        self.check_sums(&executed.effects)?;
        for (id, record) in std::mem::take(&mut executed.effects.hold_ids) {
            assert!(self.ids.insert(&id, record), "an id stands for one hold");
        }
        self.apply(executed.height, executed.effects);
        self.tree.apply(executed.tree);
        for (id, record) in executed.ids.into_rows() {
            assert!(self.ids.insert(&id, record), "an id stands for one request");
        }
        if planted!(IdExpires) {
            let mut ids = std::mem::take(&mut self.ids).sorted();
            ids.retain(|(_, record)| record.height + 8 > executed.height);
            self.ids = ids.into_iter().collect();
        }
        Ok(())
    }

    /// Applies the requests that a block records as committed. Ids and the state tree are left to the caller, who learns
    /// from the state root whether the block told the truth.
    pub fn replay(&mut self, block: &Block, fetched: &Fetched, salt: u64) -> Touched {
        let place = Place::behind(&block.header.previous, block.header.height, block.header.time_ms, salt);
        self.fetch_accounts(block.entries.iter().map(|entry| &entry.request));
        let mut run = Run::new(self, fetched, &[], place, block.entries.len(), Mode::Replay);
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            let _ = run.apply(&entry.request);
        }
        let (mut effects, _) = run.finish();
        if let Some(blinding) = block.blinding {
            self.blind(&mut effects, &[], block.header.height, blinding);
        }
        let before = |slot: &Slot| slot.number.map(|number| self.registry.accounts.at(number));
        let touched = Touched {
            accounts: effects.changed().map(|(account, slot, _)| (account.clone(), before(slot))).collect(),
            finished_holds: effects.finished_holds().cloned().collect(),
            refunded: effects.returned.keys().cloned().collect(),
        };
        self.apply(block.header.height, effects);
        touched
    }

    fn apply(&mut self, height: u64, effects: Effects) {
        effects.finished_holds().chain(effects.returned.keys()).for_each(|id| self.evictable.push(height, id));
        self.adopt_seeds(&effects);
        let registry = &mut self.registry;
        for (account, slot, after) in effects.changed() {
            let number = registry.number(account, slot.number);
            let number = number.inspect(|number| registry.accounts.put(*number, after));
            let number = number.unwrap_or_else(|| registry.accounts.open(account, after));
            if let Some((seed, _)) = effects.blinded.filter(|_| !slot.keeps_salt) {
                registry.accounts.set_seed(number, Some(seed));
            }
        }
        registry.members = effects.members.unwrap_or(std::mem::take(&mut registry.members));
        registry.assets = effects.assets.unwrap_or(std::mem::take(&mut registry.assets));
        registry.level = effects.level.or(registry.level);
        registry.controls.adopt(effects.controls);
        registry.returned.extend(effects.returned);
        registry.pendings.adopt(effects.pendings);
        self.values.extend(effects.values);
    }

    /// Double entry: what one account gains another of the same asset loses. No payment takes an account below what it may
    /// owe, and what an account holds is the sum of its pending transfers.
    fn check_sums(&self, effects: &Effects) -> Result<(), Violation> {
        let (registry, changes) = (&self.registry, &effects.pendings);
        registry.pendings.check_changes(changes)?;
        let mut moved: ArrayVec<(Asset, Balance), ASSETS_MAX> = ArrayVec::new();
        for (account, slot, after) in effects.changed() {
            let before = registry.number(account, slot.number).map_or(0, |number| registry.accounts.at(number).balance);
            match moved.iter_mut().find(|(asset, _)| *asset == after.asset) {
                Some((_, sum)) => *sum += after.balance - before,
                None => moved.push((after.asset, after.balance - before)),
            }
            let held = changes.held.get(account).copied().unwrap_or_else(|| registry.pendings.held(account));
            if after.balance - held >= -Balance::from(after.overdraft()) || account.is_world() || slot.has_new_terms {
                continue;
            }
            // Its overdraft was lowered once. Then it may owe too much, and never more than before.
            let before = slot.before.unwrap_or(0) - registry.pendings.held(account);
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

/// A transaction as its block records it.
#[cold]
fn with_result(request: &Request, transaction: &Transaction, result: &TransactionResult) -> Request {
    let (effects, failure) = result.clone();
    let operation = Operation::Transaction(Box::new(Transaction { effects, failure, ..transaction.clone() }));
    Request { operation, ..request.clone() }
}

fn repeat(record: &IdRecord, digest: Hash) -> Decision {
    if record.digest == digest {
        let outcome = if planted!(DuplicateSaysCommitted) { Outcome::Committed } else { record.outcome };
        Decision::Duplicate { height: record.height, index: record.index, outcome }
    } else {
        Decision::IdReused
    }
}

/// The key in the state tree of a key of the key-value store.
pub fn value_key(key: &[u8]) -> Hash {
    Hash::of(&[VALUE_DOMAIN, key])
}
