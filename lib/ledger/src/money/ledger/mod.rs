//! The ledger's contents, and how a block changes them. A batch is first executed against an overlay, without touching
//! the ledger. Its effects are adopted once the block is committed.
//!
//! `dispatch` routes each operation to the file that executes it: `transfers`, `holds`, `refunds`, `transaction`,
//! `accounts` or `controls`. The checks on which the safety of money depends are in `rules/real.rs`.

mod accounts;
mod blame;
mod booking;
mod changes;
mod controls;
mod dispatch;
mod draw;
mod eviction;
mod execute;
mod executed;
mod hold_overlay;
mod holds;
mod leaves;
mod overlay;
mod refunds;
mod resolve;
mod rules;
mod slot;
mod transaction;
mod transfers;

use std::collections::BTreeMap;

use arrayvec::ArrayVec;

pub use self::blame::Blame;
pub use self::changes::{BookedLine, Changes, NamedAccount};
use self::eviction::Evictable;
pub use self::execute::Adjustments;
pub(crate) use self::executed::{BlockContext, Effects, TransactionResult};
pub use self::executed::{Decision, Executed};
pub use self::leaves::BACKFILL_PER_BLOCK;
pub(crate) use self::leaves::{Backfill, Seeds};
use self::overlay::{Mode, Overlay};
use self::resolve::{Parties, REQUESTS_PER_PASS};
pub(crate) use self::slot::Slot;
use super::account_state::AccountState;
use super::amount::Balance;
use super::asset::{ASSETS_MAX, Asset};
use super::ids::{IdRecord, Ids};
use super::outcome::Outcome;
use super::registry::{Registry, account_key};
use super::request::Request;
use crate::chain::archive::Fetched;
use crate::chain::block::Block;
use crate::chain::level::LEVEL_MIN;
use crate::chain::settings::TIME_ZONE_KEY;
use crate::chain::violation::Violation;
use crate::collections::index::ShortHash;
use crate::collections::prefetch;
use crate::hash::Hash;
use crate::names::{Account, RequestId};
use crate::trees::smt::{Smt, StateProof};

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
    /// See [`State::salt_tables`](crate::State::salt_tables).
    pub fn salt(&mut self, salt: u64) {
        self.registry.accounts.salt(salt);
        self.registry.holds.salt(salt);
        self.registry.refunds.salt(salt);
        self.ids.salt(salt);
        self.seeds.salt(salt);
        self.evictable.salt(salt);
    }

    /// Returns the decision for a request whose id is already used.
    pub fn decide(&self, fetched: &Fetched, request: &Request) -> Option<Decision> {
        self.record(fetched, &request.id).map(|record| self.decide_repeat(record, request, request.digest()))
    }

    /// Compares a request, whose digest is given, with the record of its id. See [`super::local_date`].
    fn decide_repeat(&self, record: &IdRecord, request: &Request, digest: Hash) -> Decision {
        let may_have_got_date =
            request.date.is_none() && (record.local_date.is_by_clock() || self.values.contains_key(TIME_ZONE_KEY));
        match rules::date_of_retry(record).filter(|_| may_have_got_date) {
            Some(date) => rules::decide_repeat(record, request.operation.digest(Some(date), &request.metadata)),
            None => rules::decide_repeat(record, digest),
        }
    }

    /// Looks up a request id in memory, then among the fetched ids.
    pub fn record<'a>(&'a self, fetched: &'a Fetched, id: &RequestId) -> Option<&'a IdRecord> {
        self.record_hashed(fetched, self.ids.hash(id), id)
    }

    #[inline]
    fn record_hashed<'a>(&'a self, fetched: &'a Fetched, hash: ShortHash, id: &RequestId) -> Option<&'a IdRecord> {
        self.ids.get_hashed(hash, id).or_else(|| fetched.found.get(id).map(|archived| &archived.record))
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

    /// Applies an executed batch, and returns its changes.
    ///
    /// # Errors
    /// The batch would create or destroy money, because a balance changed since it was executed, or would overdraw an
    /// account. The ledger is then unchanged.
    pub fn adopt(&mut self, mut executed: Executed) -> Result<Changes, Violation> {
        assert_eq!(executed.hasher, self.ids.hasher(), "executed on this state");
        self.check_sums(&executed.effects)?;
        for (id, record) in std::mem::take(&mut executed.effects.hold_ids) {
            assert!(self.ids.insert(&id, record), "hold ids are unique");
        }
        let changes = self.changes_of(executed.height, executed.effects);
        self.apply(&changes);
        self.tree.apply(executed.tree);
        // Ids never expire, so a retry is recognised however late it comes.
        assert!(self.ids.insert_all(&executed.ids), "request ids are unique");
        Ok(changes)
    }

    /// Derives the next block's changes from the outcomes that it records. The caller applies them, and validates the
    /// result against the state root.
    pub fn replay(&self, block: &Block, fetched: &Fetched) -> Changes {
        let context = BlockContext::of(block);
        let mut overlay = Overlay::new(self, fetched, &[], context, block.entries.len(), Mode::Replay);
        let mut indexes = 0..;
        let mut resolved = Vec::new();
        for entries in block.entries.chunks(REQUESTS_PER_PASS) {
            overlay.resolve(entries.iter().map(|entry| &entry.request), &mut resolved);
            for ((entry, parties), index) in entries.iter().zip(&resolved).zip(&mut indexes) {
                if entry.outcome == Outcome::Committed {
                    let _ = overlay.apply(&entry.request, *parties);
                }
                overlay.book(index, &entry.request, entry.outcome, *parties);
            }
        }
        let (mut effects, _) = overlay.finish();
        if let Some(blinding) = block.blinding {
            self.blind(&mut effects, &[], block.header.height, blinding);
        }
        self.changes_of(block.header.height, effects)
    }

    /// Checks the double-entry invariants: the changes in each asset sum to zero, no payment exceeds an overdraft
    /// limit, and each account's held amount is the sum of its open holds.
    fn check_sums(&self, effects: &Effects) -> Result<(), Violation> {
        let registry = &self.registry;
        let changes = &effects.holds;
        registry.holds.check_changes(changes)?;
        let mut moved: ArrayVec<(Asset, Balance), ASSETS_MAX> = ArrayVec::new();
        let passes = effects.accounts.rows().chunks(prefetch::PER_PASS);
        let prefetch =
            |slots: &&[(Account, Slot)]| registry.accounts.prefetch(slots.iter().filter_map(|(_, slot)| slot.number()));
        for (account, slot) in passes.inspect(prefetch).flatten() {
            let Some(after) = slot.now().filter(|_| slot.is_changed) else { continue };
            let number = registry.number(account, slot.number());
            let before = number.map_or(0, |number| registry.accounts.at(number).balance);
            match moved.iter_mut().find(|(asset, _)| *asset == after.asset) {
                Some((_, sum)) => *sum += after.balance - before,
                None => moved.push((after.asset, after.balance - before)),
            }
            let held = changes.held.get(account).copied().unwrap_or_else(|| registry.holds.held(account));
            if after.balance - held >= -Balance::from(after.overdraft()) || account.is_world() || slot.has_new_terms {
                continue;
            }
            // An account may exceed a limit that was lowered, but its debt must not grow.
            let before = slot.before().unwrap_or(0) - registry.holds.held(account);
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

/// Returns the state tree key for a key of the key-value store.
pub fn value_key(key: &[u8]) -> Hash {
    Hash::of(&[VALUE_DOMAIN, key])
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::{Amount, Money, Pending, Returned, Seed};

    #[test]
    fn salt_reaches_the_tables_whose_keys_clients_choose() {
        let mut ledger = Ledger::default();
        let world = Account::world(Asset::NONE);
        let amount = Money { amount: Amount::new(1).unwrap(), asset: Asset::NONE };
        for number in 0..20 {
            let id = RequestId::parse(&number.to_string()).unwrap();
            ledger.registry.holds.restore(id.clone(), Pending::new(world.clone(), world.clone(), amount, 1));
            ledger.seeds.insert(crate::pending_key(&id), Seed([0; 16]));
            ledger.registry.refunds.insert(id.clone(), Returned::new(1, id));
        }
        let before = ledger.clone();
        ledger.salt(7);
        assert!(ledger.registry.holds.table().unordered().ne(before.registry.holds.table().unordered()));
        assert!(ledger.registry.refunds.unordered().ne(before.registry.refunds.unordered()));
        assert!(ledger.seeds.unordered().ne(before.seeds.unordered()));
    }
}
