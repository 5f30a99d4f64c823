//! The result of executing a batch, before it is committed.

use std::collections::BTreeMap;

use super::{Backfill, Blame, BookedLine, Slot};
use crate::chain::block::{Block, Entry, Header, entries_of};
use crate::chain::members::Members;
use crate::collections::index::KeyHasher;
use crate::collections::table::Table;
use crate::hash::Hash;
use crate::money::account_state::AccountState;
use crate::money::amount::{Amount, Balance};
use crate::money::asset::{Assets, Money};
use crate::money::controls::ControlChanges;
use crate::money::holds::HoldChanges;
use crate::money::ids::IdRecord;
use crate::money::outcome::Outcome;
use crate::money::refunds::Returned;
use crate::money::remainder::Remainder;
use crate::money::request::{Effect, Failure};
use crate::money::totals::Attestation;
use crate::names::{Account, RequestId};
use crate::trees::blinding::{Blinding, Seed};
use crate::trees::smt::TreeUpdate;

/// The result of submitting one request of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The request is in the block.
    Included {
        /// Position in the block.
        index: u32,
        /// The request's outcome.
        outcome: Outcome,
    },
    /// The same request occurred before, in the chain or earlier in the batch.
    Duplicate {
        /// Height of the original's block.
        height: u64,
        /// The original's position in that block.
        index: u32,
        /// The original's outcome.
        outcome: Outcome,
    },
    /// A different request already has this id.
    IdReused,
}

/// The effects of a batch, not yet applied to the state.
#[derive(Clone, Debug)]
pub struct Executed {
    /// One decision per request, in batch order.
    pub decisions: Vec<Decision>,
    /// The causes of refusals, each with its entry's index in the block.
    pub blames: Vec<(u32, Blame)>,
    /// The refunds of a remainder that were reduced, each with its position in the batch.
    pub reductions: Vec<(usize, Remainder)>,
    /// RFC 6962 root of the entries.
    pub transaction_root: Hash,
    /// State root after the block.
    pub state_root: Hash,
    /// See [`Block::movement_root`].
    pub(crate) movement_root: Option<Hash>,
    pub(crate) height: u64,
    /// The block time, which decides which holds have expired.
    pub(crate) time_ms: u64,
    pub(crate) effects: Effects,
    /// Canonical bytes of the block's entries, each after its length. Empty if another node proposed the block.
    pub(super) body: Vec<u8>,
    pub(super) ids: Table<RequestId, IdRecord>,
    /// Made the hashes in `ids` and in the table of accounts.
    pub(super) hasher: KeyHasher,
    pub(super) tree: TreeUpdate,
    /// The result of each transaction, by its position in the block.
    pub(crate) results: Vec<(u32, TransactionResult)>,
    /// The attestation, with its position in the block.
    pub(crate) attestation: Option<(u32, Box<Attestation>)>,
    /// The block advances the backfill.
    pub(super) backfills: bool,
}

/// Everything that a block changes in the ledger, apart from its request ids.
#[derive(Clone, Debug)]
pub(crate) struct Effects {
    pub accounts: Table<Account, Slot>,
    /// They name accounts by their positions in `accounts`.
    pub lines: Vec<BookedLine>,
    pub values: BTreeMap<Vec<u8>, Vec<u8>>,
    pub members: Option<Members>,
    pub assets: Option<Assets>,
    pub level: Option<u32>,
    pub holds: HoldChanges,
    pub refunds: BTreeMap<RequestId, Returned>,
    pub controls: ControlChanges,
    /// The ids of the holds that transactions create.
    pub hold_ids: BTreeMap<RequestId, IdRecord>,
    /// For a blinded block: its seed, and the backfill's position after it.
    pub blinded: Option<(Seed, Backfill)>,
}

/// See [`Transaction::effects`](crate::Transaction::effects) and [`Transaction::failure`](crate::Transaction::failure).
pub(crate) type TransactionResult = (Vec<Effect>, Option<Failure>);

impl Effects {
    pub fn blinding(&self) -> Option<Blinding> {
        self.blinded.map(|(seed, backfill)| Blinding { seed, cursor: backfill.cursor })
    }

    /// The accounts that change, with their new state.
    pub fn changed(&self) -> impl Iterator<Item = (&Account, &Slot, AccountState)> {
        let changed = self.accounts.rows().iter().filter(|(_, slot)| slot.is_changed);
        changed.filter_map(|(account, slot)| Some((account, slot, slot.now()?)))
    }
}

/// The inputs to execution other than the batch and the state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockContext {
    pub height: u64,
    pub time_ms: u64,
    /// The time of the block before. Only the records of ids depend on it, so a replay needs none.
    pub parent_ms: u64,
    /// Set for a blinded block.
    pub blinding_seed: Option<Seed>,
}

impl BlockContext {
    /// The context in which a block was executed.
    pub fn of(block: &Block) -> Self {
        Self { height: block.header.height, time_ms: block.header.time_ms, parent_ms: 0, blinding_seed: block.seed() }
    }
}

impl Executed {
    /// The accounts that change, with the balance before and the account after. In no particular order.
    pub fn accounts_changed(&self) -> impl Iterator<Item = (&Account, Option<Balance>, AccountState)> {
        self.effects.changed().map(|(account, slot, after)| (account, slot.before(), after))
    }

    /// The payer, the payee and the amount of each movement of money, in order.
    pub fn payments(&self) -> impl Iterator<Item = (&Account, &Account, Money)> {
        let rows = self.effects.accounts.rows();
        self.effects.lines.iter().filter_map(|line| {
            let amount = Amount::new(line.moved).ok()?;
            let (from, slot) = &rows[line.from as usize];
            Some((from, &rows[line.to as usize].0, Money { amount, asset: slot.now()?.asset }))
        })
    }

    /// Returns an account's held amount after the block, if the block changes it.
    pub fn held(&self, account: &Account) -> Option<Balance> {
        self.effects.holds.held.get(account).copied()
    }

    /// Returns the number of requests in the block, which excludes duplicates and reused ids.
    pub fn requests(&self) -> usize {
        self.ids.rows().len()
    }

    /// True if the block does nothing: it has no requests, nothing expires in it, and the backfill is done.
    pub fn is_empty(&self) -> bool {
        self.requests() == 0 && self.effects.holds.rows.is_empty() && !self.backfills
    }

    /// See [`Block::blinding`].
    pub fn blinding(&self) -> Option<Blinding> {
        self.effects.blinding()
    }

    /// See [`Header::blinding_hash`].
    pub(crate) fn blinding_hash(&self) -> Option<Hash> {
        self.movement_root.or_else(|| self.blinding().as_ref().map(Blinding::hash))
    }

    /// Assembles the block. Only for a batch that this node proposed.
    pub fn block(&self, header: Header) -> Block {
        Block { header, blinding: self.blinding(), entries: self.entries() }
    }

    /// All members after the block, if it changes any.
    pub fn members(&self) -> Option<&Members> {
        self.effects.members.as_ref()
    }

    /// True if the block has the request with this id.
    pub fn includes(&self, id: &RequestId) -> bool {
        self.ids.get(self.hasher.hash(id.as_str().as_bytes()), id).is_some()
    }

    /// Canonical bytes of the block with this header.
    ///
    /// # Panics
    /// If another node proposed the block.
    pub fn block_bytes(&self, header: &Header) -> Vec<u8> {
        assert!(self.requests() == 0 || !self.body.is_empty(), "only the proposer has the encoded entries");
        let mut bytes = header.encode();
        if let Some(blinding) = &self.blinding() {
            blinding.encode_into(&mut bytes);
        }
        bytes.reserve_exact(self.body.len());
        bytes.extend_from_slice(&self.body);
        bytes
    }

    /// Decodes the block's entries. Empty if another node proposed the block.
    pub fn entries(&self) -> Vec<Entry> {
        entries_of(&self.body).expect("execution encoded these entries")
    }
}
