//! The leaves of the state tree, and the seed that blinds each.
//!
//! From level 3 on, a leaf is blinded with the seed of the last block that changed its value, and a hold's leaf is
//! removed when the hold finishes. The **backfill** does the same for older leaves. Millions of them in one block would
//! outlast an election timeout, so each block handles a fixed number, in key order.
//!
//! The backfill blinds all of them with one seed. The cursor alone then determines the form of any older leaf, so a
//! replay needs no tree.

use super::resolve::uncommitted_state;
use super::{Changes, Effects, Executed, Ledger, Slot, rules, value_key};
use crate::collections::map::Map;
use crate::collections::prefetch::PER_PASS;
use crate::hash::{Hash, Messages};
use crate::money::account_state::AccountState;
use crate::money::holds::{Pending, pending_key};
use crate::money::refunds::{Returned, returned_key};
use crate::money::registry::{account_key, account_key_parts};
use crate::names::{Account, RequestId};
use crate::trees::blinding::{Blinding, Salt, Seed};
use crate::trees::smt::{Leaf, LeafKind, Smt, TreeUpdate};

/// The number of state tree leaves that the backfill visits per block.
pub const BACKFILL_PER_BLOCK: usize = 1_024;

/// Progress in blinding or removing the leaves from before level 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Backfill {
    /// The height of the first blinded block.
    pub height: u64,
    /// That block's seed.
    pub seed: Seed,
    /// As [`Blinding::cursor`].
    pub cursor: Option<Hash>,
}

impl Backfill {
    /// Returns the position before the block at `height`, which may be the first blinded one.
    fn before(earlier: Option<Self>, height: u64, seed: Seed) -> Self {
        earlier.unwrap_or(Self { height, seed, cursor: Some(Hash::ZERO) })
    }

    fn has_passed(&self, key: &Hash) -> bool {
        self.cursor.is_none_or(|cursor| *key < cursor)
    }
}

/// The seeds of all leaves except accounts, which keep theirs in their rows. A finished hold has no leaf, but keeps its
/// seed until eviction, to distinguish it from one that finished before level 3.
pub(crate) type Seeds = Map<Hash, Seed>;

impl Ledger {
    /// The backfill after these blocks, which are executed and not yet adopted.
    pub fn backfill(&self, parents: &[&Executed]) -> Option<Backfill> {
        parents.last().and_then(|parent| parent.effects.blinded).map(|(_, backfill)| backfill).or(self.backfill)
    }

    /// Marks a block's effects as blinded, and finds the writes that change nothing. Those keep their salts, so that
    /// salts depend only on the state and not on how a block reached it.
    pub(super) fn blind(&self, effects: &mut Effects, parents: &[&Executed], height: u64, blinding: Blinding) {
        let before = Backfill::before(self.backfill(parents), height, blinding.seed);
        effects.blinded = Some((blinding.seed, Backfill { cursor: blinding.cursor, ..before }));
        effects.values.retain(|key, value| {
            let uncommitted = parents.iter().rev().find_map(|parent| parent.effects.values.get(key));
            uncommitted.or_else(|| self.values.get(key)) != Some(value)
        });
        effects.holds.rows.retain(|id, hold| {
            let uncommitted = parents.iter().rev().find_map(|parent| parent.effects.holds.rows.get(id));
            uncommitted.or_else(|| self.registry.holds.get(id)) != Some(hold)
        });
        for (hash, account, slot) in effects.accounts.rows_mut(0) {
            if slot.is_changed && slot.now().map(|now| now.balance) == slot.before() {
                let committed = || slot.number().map(|number| self.registry.accounts.at(number));
                slot.keeps_salt = uncommitted_state(parents, hash, account).or_else(committed) == slot.now();
            }
        }
    }

    /// Plans a block's tree update, and blinds its effects if it has a seed.
    pub(super) fn plan_tree(
        &self,
        effects: &mut Effects,
        parents: &[&Executed],
        height: u64,
        seed: Option<Seed>,
    ) -> TreeUpdate {
        let uncommitted: Vec<&TreeUpdate> = parents.iter().map(|parent| &parent.tree).collect();
        let mut changes = Vec::new();
        if let Some(seed) = seed {
            let backfill = Backfill::before(self.backfill(parents), height, seed);
            if let Some(cursor) = backfill.cursor {
                changes = self.tree.leaves_from(&uncommitted, &cursor, BACKFILL_PER_BLOCK + 1);
            }
            let cursor = changes.get(BACKFILL_PER_BLOCK).map(|next| next.key);
            rules::select_for_backfill(&mut changes);
            for old in &mut changes {
                *old = match old.kind {
                    LeafKind::FinishedHold => Leaf::removed(old.key),
                    _ => leaf(old.key, old.value, Some(backfill.seed)),
                };
            }
            self.blind(effects, parents, height, Blinding { seed, cursor });
        }
        // The last change to a key wins, so these override the backfill.
        let first = changes.len();
        let Effects { accounts, values, holds, refunds, .. } = &*effects;
        changes.reserve_exact(accounts.rows().len() + values.len() + holds.rows.len() + refunds.len());
        put_account_leaves(accounts.rows(), &mut changes);
        changes.extend(values.iter().map(|(key, value)| leaf(value_key(key), Hash::of(&[value]), None)));
        let refunds = refunds.iter().filter(|(_, total)| total.is_refunded());
        changes.extend(refunds.map(|(id, total)| leaf(returned_key(id), Hash::of(&[&total.encode()]), None)));
        let with_leaf = holds.rows.iter().filter(|(_, hold)| seed.is_none() || hold.is_open());
        changes.extend(with_leaf.map(|(id, hold)| hold_leaf(pending_key(id), hold, None)));
        if let Some(seed) = seed {
            seed.blind_leaves(&mut changes[first..]);
            let finished = holds.rows.iter().filter(|(_, hold)| !hold.is_open());
            changes.extend(finished.map(|(id, _)| Leaf::removed(pending_key(id))));
        }
        self.tree.plan(&uncommitted, changes)
    }

    /// Records the seeds of the leaves that a block changes, other than accounts.
    pub(super) fn adopt_seeds(&mut self, changes: &Changes) {
        let Some((seed, backfill)) = changes.blinded else { return };
        self.backfill = Some(backfill);
        let values = changes.values.keys().map(|key| value_key(key));
        let holds = changes.holds.rows.keys();
        let keys = values.chain(holds.map(pending_key)).chain(changes.refunds.keys().map(returned_key));
        for key in keys {
            self.seeds.insert(key, seed);
        }
    }

    /// Builds the state tree from the contents in memory and the `evicted` leaves. Hashes every leaf.
    pub fn build_tree(&self, evicted: Vec<Leaf>) -> Smt {
        // The last leaf for a key wins, and memory is newer than the archive.
        let mut leaves = evicted;
        let registry = &self.registry;
        leaves.extend(registry.accounts.with_seeds().map(|(account, state, seed)| {
            let key = account_key(account);
            leaf(key, state.hash(), self.seed_of(&key, seed))
        }));
        leaves.extend(self.values.iter().map(|(key, value)| {
            let key = value_key(key);
            leaf(key, Hash::of(&[value]), self.seed_of(&key, self.seeds.get(&key).copied()))
        }));
        leaves.extend(registry.holds.table().unordered().filter_map(|(id, hold)| {
            let key = pending_key(id);
            let seed = self.seed_of(&key, self.seeds.get(&key).copied());
            (hold.is_open() || seed.is_none()).then(|| hold_leaf(key, hold, seed))
        }));
        let refunds = registry.refunds.unordered().filter(|(_, total)| total.is_refunded());
        leaves
            .extend(refunds.map(|(id, total)| self.refund_leaf(id, total, self.seeds.get(&returned_key(id)).copied())));
        let mut tree = Smt::default();
        tree.set(leaves);
        tree
    }

    /// The leaf of a refund total that a block with this seed wrote. Requires [`Returned::is_refunded`].
    pub fn refund_leaf(&self, id: &RequestId, total: &Returned, seed: Option<Seed>) -> Leaf {
        let key = returned_key(id);
        leaf(key, Hash::of(&[&total.encode()]), self.seed_of(&key, seed))
    }

    /// The leaf of a hold that finished before level 3, unless the backfill has removed it.
    pub fn finished_hold_leaf(&self, id: &RequestId, hold: &Pending) -> Option<Leaf> {
        let key = pending_key(id);
        self.seed_of(&key, None).is_none().then(|| hold_leaf(key, hold, None))
    }

    /// The salt of an account's leaf, if it has a blinded one.
    pub fn account_salt(&self, account: &Account) -> Option<Salt> {
        let accounts = &self.registry.accounts;
        let key = account_key(account);
        Some(self.seed_of(&key, accounts.seed(accounts.find(account)?))?.leaf_salt(&key))
    }

    /// The salt of an existing value's leaf, if it is blinded.
    pub fn value_salt(&self, key: &[u8]) -> Option<Salt> {
        let key = value_key(key);
        Some(self.seed_of(&key, self.seeds.get(&key).copied())?.leaf_salt(&key))
    }

    /// `own` is the seed of the last block that changed the leaf.
    fn seed_of(&self, key: &Hash, own: Option<Seed>) -> Option<Seed> {
        own.or_else(|| self.backfill.filter(|backfill| backfill.has_passed(key)).map(|backfill| backfill.seed))
    }
}

/// Appends the unblinded leaves of the accounts whose leaves a block replaces.
fn put_account_leaves(accounts: &[(Account, Slot)], leaves: &mut Vec<Leaf>) {
    let capacity = accounts.len().min(PER_PASS);
    let mut keys = Vec::with_capacity(capacity);
    let mut values = Vec::with_capacity(capacity);
    let mut states = Messages::with_capacity(capacity, AccountState::BYTES_MAX);
    for accounts in accounts.chunks(PER_PASS) {
        let rewritten = || accounts.iter().filter(|(_, slot)| slot.is_changed && !slot.keeps_salt);
        Hash::of_each(rewritten().map(|(account, _)| account_key_parts(account)), &mut keys);
        for (_, slot) in rewritten() {
            states.push(|out| slot.now().expect("an account that changed exists").encode_into(out));
        }
        states.hash_all(b"", &mut values);
        leaves.extend(keys.drain(..).zip(values.drain(..)).map(Leaf::from));
    }
}

fn leaf(key: Hash, value: Hash, seed: Option<Seed>) -> Leaf {
    match seed {
        Some(seed) => Leaf { key, value: seed.leaf_salt(&key).blind(&value), kind: LeafKind::Blinded },
        None => Leaf { key, value, kind: LeafKind::Plain },
    }
}

fn hold_leaf(key: Hash, hold: &Pending, seed: Option<Seed>) -> Leaf {
    let leaf = leaf(key, Hash::of(&[&hold.encode()]), seed);
    if hold.is_open() { leaf } else { Leaf { kind: LeafKind::FinishedHold, ..leaf } }
}
