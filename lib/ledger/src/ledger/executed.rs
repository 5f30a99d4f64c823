//! The result of executing a batch, before it is committed.

use std::collections::BTreeMap;

use super::Backfill;
use crate::accounts::AccountState;
use crate::amount::Balance;
use crate::asset::Assets;
use crate::blinding::{Blinding, Seed};
use crate::block::{Block, Entry, Header, entries_of};
use crate::controls::ControlChanges;
use crate::hash::Hash;
use crate::members::Members;
use crate::names::{Account, RequestId};
use crate::outcome::Outcome;
use crate::pending::PendingChanges;
use crate::request::{Effect, Failure};
use crate::returned::Returned;
use crate::smt::TreeUpdate;
use crate::table::Table;
use crate::totals::Attestation;

/// What is kept of a request for ever.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdRecord {
    /// Height of its block.
    pub height: u64,
    /// Position in its block.
    pub index: u32,
    /// Digest of its verb and arguments.
    pub digest: Hash,
    /// What became of it.
    pub outcome: Outcome,
}

/// What became of one request of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// It is in the block, at this position.
    Included {
        /// Position in the block.
        index: u32,
        /// Its outcome.
        outcome: Outcome,
    },
    /// The same request was there before, in the chain or earlier in the batch.
    Duplicate {
        /// Height of the first one's block.
        height: u64,
        /// Its position there.
        index: u32,
        /// Its outcome.
        outcome: Outcome,
    },
    /// Its id stands for another request.
    IdReused,
}

/// What a batch does to a state, not yet done.
#[derive(Clone, Debug)]
pub struct Executed {
    /// One for each request of the batch, in its order.
    pub decisions: Vec<Decision>,
    /// RFC 6962 root of the entries.
    pub transaction_root: Hash,
    /// State root after the block.
    pub state_root: Hash,
    pub(crate) height: u64,
    /// Time of the block: it decides which pending transfers have expired.
    pub(crate) time_ms: u64,
    pub(crate) effects: Effects,
    /// Canonical bytes of the block's entries, each after its length. Empty if another node proposed the block.
    pub(super) body: Vec<u8>,
    pub(super) ids: Table<RequestId, IdRecord>,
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
    pub values: BTreeMap<Vec<u8>, Vec<u8>>,
    pub members: Option<Members>,
    pub assets: Option<Assets>,
    pub level: Option<u32>,
    pub pendings: PendingChanges,
    pub returned: BTreeMap<RequestId, Returned>,
    pub controls: ControlChanges,
    /// The ids that the holds of transactions take.
    pub hold_ids: BTreeMap<RequestId, IdRecord>,
    /// Of a blinded block: its seed, and the backfill after it.
    pub blinded: Option<(Seed, Backfill)>,
}

/// See [`Transaction::effects`](crate::Transaction::effects) and [`Transaction::failure`](crate::Transaction::failure).
pub(crate) type TransactionResult = (Vec<Effect>, Option<Failure>);

/// What a replayed block changed.
#[derive(Clone, Debug, Default)]
pub struct Touched {
    /// The accounts that changed, each with its state before the block.
    pub accounts: Vec<(Account, Option<AccountState>)>,
    /// The holds that were posted, voided or expired.
    pub finished_holds: Vec<RequestId>,
    /// The payments that were refunded.
    pub refunded: Vec<RequestId>,
}

impl Effects {
    /// The holds that the block posts, voids or expires.
    pub fn finished_holds(&self) -> impl Iterator<Item = &RequestId> {
        self.pendings.rows.iter().filter(|(_, hold)| !hold.is_open()).map(|(id, _)| id)
    }

    /// The accounts that change, with their new state.
    pub fn changed(&self) -> impl Iterator<Item = (&Account, &Slot, AccountState)> {
        let changed = self.accounts.rows().iter().filter(|(_, slot)| slot.is_changed);
        changed.filter_map(|(account, slot)| Some((account, slot, slot.now?)))
    }
}

/// An account while a block is executed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    /// The account's number; `None` for one that was not there, or is there by a block that is not adopted yet.
    pub number: Option<u32>,
    /// Its balance before the block; `None` for an account that was not there.
    pub before: Option<Balance>,
    /// As it is by now.
    pub now: Option<AccountState>,
    /// The block has changed it.
    pub is_changed: bool,
    /// The block has changed its overdraft. So it may owe more than that, by payments that came before.
    pub has_new_terms: bool,
    /// The block is blinded, and leaves the account as it found it.
    pub keeps_salt: bool,
}

/// Where and when a batch is executed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place {
    /// Height of its block.
    pub height: u64,
    /// Time of its block.
    pub time_ms: u64,
    /// Of the hash tables. Clients can't predict it.
    pub seed: u64,
    /// Of a blinded block.
    pub blinding_seed: Option<Seed>,
}

impl Place {
    /// For the block behind the one with this hash.
    pub fn behind(hash: &Hash, height: u64, time_ms: u64, salt: u64) -> Self {
        // Its first bits are zero, by its difficulty.
        let [.., a, b, c, d, e, f, g, h] = hash.0;
        Self { height, time_ms, seed: u64::from_le_bytes([a, b, c, d, e, f, g, h]) ^ salt, blinding_seed: None }
    }
}

impl Executed {
    /// The accounts that change, with the balance before and the account after. In no particular order.
    pub fn accounts_changed(&self) -> impl Iterator<Item = (&Account, Option<Balance>, AccountState)> {
        self.effects.changed().map(|(account, slot, after)| (account, slot.before, after))
    }

    /// What an account holds after the block, if the block changes that.
    pub fn held(&self, account: &Account) -> Option<Balance> {
        self.effects.pendings.held.get(account).copied()
    }

    /// How many requests are in the block: repeats and reused ids are left out.
    pub fn requests(&self) -> usize {
        self.ids.rows().len()
    }

    /// True if the block does nothing: it has no requests, nothing expires in it, and the backfill is done.
    pub fn is_empty(&self) -> bool {
        self.requests() == 0 && self.effects.pendings.rows.is_empty() && !self.backfills
    }

    /// See [`Block::blinding`].
    pub fn blinding(&self) -> Option<Blinding> {
        self.effects.blinded.map(|(seed, backfill)| Blinding { seed, cursor: backfill.cursor })
    }

    /// The block with this header, if it was made here.
    pub fn block(&self, header: Header) -> Block {
        Block { header, blinding: self.blinding(), entries: self.entries() }
    }

    /// All members after the block, if it changes any.
    pub fn members(&self) -> Option<&Members> {
        self.effects.members.as_ref()
    }

    /// True if the block has the request with this id.
    pub fn includes(&self, id: &RequestId) -> bool {
        self.ids.get(id).is_some()
    }

    /// Canonical bytes of the block with this header.
    ///
    /// # Panics
    /// If this is what a block does that was made elsewhere.
    pub fn block_bytes(&self, header: &Header) -> Vec<u8> {
        assert!(self.requests() == 0 || !self.body.is_empty(), "a block that was made here");
        let mut bytes = header.encode();
        self.blinding().iter().for_each(|blinding| blinding.encode_into(&mut bytes));
        bytes.extend_from_slice(&self.body);
        bytes
    }

    /// The block's entries. Empty if the block was made elsewhere.
    pub fn entries(&self) -> Vec<Entry> {
        entries_of(&self.body).expect("what was just written")
    }
}
