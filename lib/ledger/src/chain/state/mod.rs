//! The ledger state at the tip of the chain, and its queries.
//!
//! Execution is pure: [`State::execute`] (on the leader) and [`State::check`] (on a follower) compute a block's effects
//! without touching the state, and [`State::commit`] applies them. The state is therefore never rolled back.

use std::ops::Bound;
use std::sync::Arc;

use super::archive::Fetched;
use super::block::{Block, Header};
use super::genesis::{Engine, Genesis};
use super::members::{MEMBERS_KEY, Members};
use super::violation::Violation;
use crate::collections::index::KeyHasher;
use crate::hash::Hash;
use crate::money::account_state::AccountState;
use crate::money::amount::Balance;
use crate::money::asset::{Asset, Assets};
use crate::money::holds::Pendings;
use crate::money::ids::{IdRecord, Ids};
use crate::money::ledger::{Adjustments, BlockContext, Changes, Decision, Executed, Ledger};
use crate::money::refunds::Returned;
use crate::money::request::Request;
use crate::names::{Account, RequestId};
use crate::trees::blinding::Seed;
use crate::trees::log_tree::{LogNode, LogTree};
use crate::trees::smt::StateProof;

mod blinding;
mod fetching;
mod propose;
mod replay;
mod rules;
mod snapshot;
mod validate;

pub use replay::Replay;

/// The last applied block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tip {
    /// The block's height.
    pub height: u64,
    /// The block's hash.
    pub hash: Hash,
    /// The block time, in Unix milliseconds.
    pub time_ms: u64,
    /// The term in which it was proposed.
    pub term: u64,
    /// The state root after the block.
    pub state_root: Hash,
}

impl Tip {
    fn of(header: &Header) -> Self {
        let Header { height, time_ms, term, state_root, .. } = *header;
        Self { height, hash: header.hash(), time_ms, term, state_root }
    }
}

/// A block's additions to the chain, for the store and the index.
#[derive(Clone, Debug)]
pub struct Delta {
    /// The log tree nodes that the block completes.
    pub log: Vec<LogNode>,
    /// The new tip.
    pub tip: Tip,
    /// The block's lines and its changes to the ledger.
    pub changes: Arc<Changes>,
}

/// The state after the last applied block.
#[derive(Clone, Debug)]
pub struct State {
    ledger: Ledger,
    log: LogTree,
    tip: Tip,
    cluster_id: Hash,
    genesis_ms: u64,
    difficulty: u8,
    engine: Engine,
    /// See [`State::set_secret`].
    secret: Option<Seed>,
}

impl State {
    /// Creates the state after block 0.
    ///
    /// # Errors
    /// The block is not a valid genesis block.
    pub fn new(genesis: &Block) -> Result<(Self, Delta), Violation> {
        let info = Genesis::from_block(genesis)?;
        let mut ledger = Ledger::default();
        let context = BlockContext { height: 0, time_ms: info.time_ms, parent_ms: 0, blinding_seed: None };
        let requests = genesis.entries.iter().map(|entry| &entry.request);
        let executed = ledger.execute(
            context,
            Fetched::none(),
            &[],
            requests,
            Adjustments::default(),
            Some(genesis.header.transaction_root),
        );
        validate::compare(genesis, &executed)?;
        let hash = genesis.hash();
        let tip = Tip { height: 0, hash, time_ms: info.time_ms, term: 0, state_root: executed.state_root };
        let changes = Arc::new(ledger.adopt(executed)?);
        let mut tree = LogTree::default();
        let log = tree.push(hash);
        let state = Self {
            ledger,
            log: tree,
            tip: tip.clone(),
            cluster_id: hash,
            genesis_ms: info.time_ms,
            difficulty: info.difficulty,
            engine: info.engine,
            secret: None,
        };
        Ok((state, Delta { log, tip, changes }))
    }

    /// Seeds the hash tables with a secret, so that clients cannot choose colliding names. Affects no result. A state
    /// that is already salted keeps its salt. No executed block may be waiting for its commit.
    pub fn salt_tables(&mut self, salt: u64) {
        if self.ledger.ids.hasher() == KeyHasher(0) {
            self.ledger.salt(salt);
        }
    }

    /// The last applied block.
    pub fn tip(&self) -> &Tip {
        &self.tip
    }

    /// The log tree over all blocks up to the tip.
    pub fn log(&self) -> &LogTree {
        &self.log
    }

    /// Hash of block 0.
    pub fn cluster_id(&self) -> Hash {
        self.cluster_id
    }

    /// The time of block 0.
    pub fn genesis_ms(&self) -> u64 {
        self.genesis_ms
    }

    /// Leading zero bits of every block's hash.
    pub fn difficulty(&self) -> u8 {
        self.difficulty
    }

    /// The consensus engine.
    pub fn engine(&self) -> Engine {
        self.engine
    }

    /// The feature level, which determines the verbs and rules that the next block may use.
    pub fn level(&self) -> u32 {
        self.ledger.level(&[])
    }

    /// Returns an account. `world` always exists.
    pub fn account(&self, account: &Account) -> Option<AccountState> {
        self.ledger.registry.account(account)
    }

    /// An account's balance; `world` always has one.
    pub fn balance(&self, account: &Account) -> Option<Balance> {
        self.account(account).map(|state| state.balance)
    }

    /// The ledger's assets.
    pub fn assets(&self) -> &Assets {
        &self.ledger.registry.assets
    }

    /// Whether money may not leave an account.
    pub fn is_frozen(&self, account: &Account) -> bool {
        self.ledger.registry.controls.frozen.contains(account)
    }

    /// The last day of the closed period.
    pub fn closed_through(&self) -> Option<crate::Day> {
        self.ledger.registry.controls.closed_through
    }

    /// Returns a payment's refund total.
    pub fn returned(&self, id: &RequestId) -> Option<&Returned> {
        self.ledger.registry.refunds.get(id)
    }

    /// Returns an account with its proof against the tip's state root, or `None` with a proof of absence. `world` has a
    /// leaf only after its first use.
    pub fn prove(&self, account: &Account) -> (Option<AccountState>, StateProof) {
        self.ledger.prove(account)
    }

    /// A key's value.
    pub fn value(&self, key: &[u8]) -> Option<&[u8]> {
        self.ledger.values.get(key).map(Vec::as_slice)
    }

    /// Returns the values whose keys start with `prefix`, in key order, starting after the key `after`.
    pub fn values_under<'a>(
        &'a self,
        prefix: &'a [u8],
        after: Option<&'a [u8]>,
    ) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let from = after.filter(|after| *after >= prefix).map_or(Bound::Included(prefix), Bound::Excluded);
        let values = self.ledger.values.range::<[u8], _>((from, Bound::Unbounded));
        values.map(|(key, value)| (key.as_slice(), value.as_slice())).take_while(|(key, _)| key.starts_with(prefix))
    }

    /// The cluster's members.
    pub fn members(&self) -> &Members {
        &self.ledger.registry.members
    }

    /// Proves [`State::members`] against the tip's state root.
    pub fn prove_members(&self) -> StateProof {
        self.ledger.prove_value(MEMBERS_KEY)
    }

    /// Looks up a request id in memory.
    pub fn request(&self, id: &RequestId) -> Option<&IdRecord> {
        self.ledger.ids.get(id)
    }

    /// The number of accounts, including each `world` that was used.
    pub fn account_count(&self) -> usize {
        self.ledger.registry.accounts.len()
    }

    /// Returns all accounts in name order, including each `world` that was used. Sorts all of them.
    pub fn accounts(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.ledger.registry.accounts.sorted()
    }

    /// Takes a copy-on-write snapshot of the accounts, which is cheap enough to do between blocks.
    pub fn account_snapshot(&self) -> crate::AccountSnapshot {
        let whole_units = self.assets().iter().next().is_none().then_some(Asset::NONE);
        self.ledger.registry.accounts.snapshot(self.tip.height, self.assets().iter().chain(whole_units))
    }

    /// All values, in order of key.
    pub fn values(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.ledger.values.iter().map(|(key, value)| (key.as_slice(), value.as_slice()))
    }

    /// The request ids in memory.
    pub fn ids(&self) -> &Ids {
        &self.ledger.ids
    }

    /// The holds in memory.
    pub fn pendings(&self) -> &Pendings {
        &self.ledger.registry.holds
    }

    /// Returns the decision for a request whose id is already used: its original outcome, or that the id was reused.
    pub fn decide(&self, request: &Request) -> Option<Decision> {
        self.decide_with(Fetched::none(), request)
    }

    /// Applies an executed block.
    ///
    /// # Errors
    /// A balance changed since the block was executed. The state is corrupt, and is left unchanged.
    ///
    /// # Panics
    /// If `executed` was executed on a different state.
    pub fn commit(&mut self, executed: Executed, header: &Header) -> Result<Delta, Violation> {
        assert_eq!(executed.height, self.tip.height + 1, "executed on this state");
        assert_eq!(executed.state_root, header.state_root, "the block that was executed");
        assert!(rules::extends(header, &self.tip.hash), "a block extends its predecessor");
        let tip = Tip {
            height: executed.height,
            hash: header.hash(),
            time_ms: header.time_ms,
            term: header.term,
            state_root: executed.state_root,
        };
        // Eviction must keep up with the rows that blocks add, and one transaction can add hundreds.
        let rows = executed.effects.holds.rows.len() + executed.effects.refunds.len();
        let evictions = fetching::EVICTIONS_PER_STEP + 2 * executed.requests().max(rows);
        let changes = Arc::new(self.ledger.adopt(executed)?);
        self.ledger.evict_rows(evictions);
        let log = self.log.push(tip.hash);
        self.tip = tip.clone();
        Ok(Delta { log, tip, changes })
    }

    /// The salt of the hash tables.
    #[cfg(any(test, feature = "testing"))]
    pub fn table_salt_for_tests(&self) -> u64 {
        self.ledger.ids.hasher().0
    }

    /// Corrupts a balance without updating the tree, as a bit flip in memory would.
    #[cfg(any(test, feature = "testing"))]
    pub fn corrupt_balance_for_tests(&mut self, account: &Account, balance: Balance) {
        let state = self.account(account).unwrap_or(AccountState::new(Asset::NONE, 0));
        self.ledger.registry.accounts.set(account, state.with_balance(balance));
    }
}
