//! The state of the bank: balances, values, pending transfers, and the outcome of each request id.
//!
//! Execution is pure: [`State::execute`] computes what a batch does without touching the state, [`State::commit`] makes
//! it so. One block is in flight at a time, so there is one overlay and nothing is ever rolled back.

use std::borrow::Borrow;
use std::ops::Bound;

use crate::accounts::AccountState;
use crate::amount::Balance;
use crate::archive::Fetched;
use crate::asset::{Asset, Assets};
use crate::blinding::{Blinding, Seed};
use crate::block::{Block, HEADER_VERSION, HEADER_VERSION_BLINDED, Header};
use crate::genesis::{Engine, Genesis};
use crate::hash::Hash;
use crate::ids::Ids;
use crate::ledger::{Decision, Executed, IdRecord, Ledger, Place};
use crate::level;
use crate::log_tree::{LogNode, LogTree};
use crate::members::{MEMBERS_KEY, Members};
use crate::merkle;
use crate::names::{Account, NodeName, RequestId};
use crate::pending::Pendings;
use crate::pow;
use crate::request::Request;
use crate::returned::Returned;
use crate::smt::StateProof;
use crate::violation::Violation;

mod blinding;
mod fetching;
mod replay;
mod snapshot;

pub use replay::Replay;

/// The last applied block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tip {
    /// Its height.
    pub height: u64,
    /// Its hash.
    pub hash: Hash,
    /// Its time, in Unix milliseconds.
    pub time_ms: u64,
    /// Its term.
    pub term: u64,
    /// The root of the state after it.
    pub state_root: Hash,
}

impl Tip {
    fn of(header: &Header) -> Self {
        let Header { height, time_ms, term, state_root, .. } = *header;
        Self { height, hash: header.hash(), time_ms, term, state_root }
    }
}

/// What a block adds to the chain, for the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delta {
    /// The nodes of the log tree that are complete with the block.
    pub log: Vec<LogNode>,
    /// The new tip.
    pub tip: Tip,
}

impl Executed {
    /// The header of the block that does this, with nonce 0. Its time is the one with which it was executed.
    pub fn seal(&self, state: &State, term: u64, proposer: NodeName) -> Header {
        self.seal_behind(state.tip.hash, state, term, proposer)
    }

    /// The same for a block behind one with this hash, which is not committed yet.
    pub fn seal_behind(&self, previous: Hash, state: &State, term: u64, proposer: NodeName) -> Header {
        let blinding_hash = self.blinding().as_ref().map(Blinding::hash);
        Header {
            version: if blinding_hash.is_some() { HEADER_VERSION_BLINDED } else { HEADER_VERSION },
            cluster_id: state.cluster_id,
            height: self.height,
            previous,
            term,
            proposer,
            time_ms: self.time_ms,
            request_count: u32::try_from(self.requests()).expect("batches are bounded"),
            transaction_root: self.transaction_root,
            state_root: self.state_root,
            blinding_hash,
            difficulty: state.difficulty,
            nonce: 0,
        }
    }
}

/// The state after the last applied block.
#[derive(Clone, Debug)]
pub struct State {
    ledger: Ledger,
    log: LogTree,
    tip: Tip,
    cluster_id: Hash,
    difficulty: u8,
    engine: Engine,
    /// Mixed into the seeds of the tables of a block; decides nothing.
    salt: u64,
    /// See [`State::set_secret`].
    secret: Option<Seed>,
}

impl State {
    /// The state after block 0, and what it changed.
    ///
    /// # Errors
    /// The block is none that a genesis file makes.
    pub fn new(genesis: &Block) -> Result<(Self, Delta), Violation> {
        let info = Genesis::from_block(genesis)?;
        let mut ledger = Ledger::default();
        let place = Place { height: 0, time_ms: info.time_ms, seed: 0, blinding_seed: None };
        let requests = genesis.entries.iter().map(|entry| &entry.request);
        let executed = ledger.run(place, Fetched::none(), &[], requests, Some(genesis.header.transaction_root));
        compare(genesis, &executed)?;
        let hash = genesis.hash();
        let tip = Tip { height: 0, hash, time_ms: info.time_ms, term: 0, state_root: executed.state_root };
        ledger.adopt(executed)?;
        let mut tree = LogTree::default();
        let log = tree.push(hash);
        let state = Self {
            ledger,
            log: tree,
            tip: tip.clone(),
            cluster_id: hash,
            difficulty: info.difficulty,
            engine: info.engine,
            salt: 0,
            secret: None,
        };
        Ok((state, Delta { log, tip }))
    }

    /// Mixes a number that nobody else knows into the seeds of hash tables: no choice of names makes them slow. It has no
    /// influence on any result. Accounts and ids that were salted before stay as they are.
    pub fn salt_tables(&mut self, salt: u64) {
        self.salt = salt;
        if self.ledger.ids.salt_of() == 0 {
            self.ledger.registry.accounts.salt(salt);
            self.ledger.ids.salt(salt);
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

    /// Leading zero bits of every block's hash.
    pub fn difficulty(&self) -> u8 {
        self.difficulty
    }

    /// How the members agree.
    pub fn engine(&self) -> Engine {
        self.engine
    }

    /// The feature level: which verbs and rules the next block may use.
    pub fn level(&self) -> u32 {
        self.ledger.level(&[])
    }

    /// An account; `world` is always there.
    pub fn account(&self, account: &Account) -> Option<AccountState> {
        self.ledger.registry.account(account)
    }

    /// An account's balance; `world` always has one.
    pub fn balance(&self, account: &Account) -> Option<Balance> {
        self.account(account).map(|state| state.balance)
    }

    /// What is counted.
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

    /// What was given back of a payment.
    pub fn returned(&self, id: &RequestId) -> Option<&Returned> {
        self.ledger.registry.returned.get(id)
    }

    /// An account with the proof that leads to the state root of the tip. `None`, with its proof, for an account
    /// that does not exist; `world` exists from its first use on.
    pub fn prove(&self, account: &Account) -> (Option<AccountState>, StateProof) {
        self.ledger.prove(account)
    }

    /// A key's value.
    pub fn value(&self, key: &[u8]) -> Option<&[u8]> {
        self.ledger.values.get(key).map(Vec::as_slice)
    }

    /// The values whose keys begin with `prefix`, of these those behind the key `after`, in order of key.
    pub fn values_under<'a>(
        &'a self,
        prefix: &'a [u8],
        after: Option<&'a [u8]>,
    ) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let from = after.filter(|after| *after >= prefix).map_or(Bound::Included(prefix), Bound::Excluded);
        let values = self.ledger.values.range::<[u8], _>((from, Bound::Unbounded));
        values.map(|(key, value)| (key.as_slice(), value.as_slice())).take_while(|(key, _)| key.starts_with(prefix))
    }

    /// Who is in the bank.
    pub fn members(&self) -> &Members {
        &self.ledger.registry.members
    }

    /// What proves that [`State::members`] is the list of the tip's state root.
    pub fn prove_members(&self) -> StateProof {
        self.ledger.prove_value(MEMBERS_KEY)
    }

    /// What is kept of a request.
    pub fn request(&self, id: &RequestId) -> Option<&IdRecord> {
        self.ledger.ids.get(id)
    }

    /// How many accounts there are, `world` included once it was used.
    pub fn account_count(&self) -> usize {
        self.ledger.registry.accounts.len()
    }

    /// All accounts in order of name, `world` included once it was used. Costs in all of them.
    pub fn accounts(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.ledger.registry.accounts.sorted()
    }

    /// The accounts as they are now. Cheap enough to take between two blocks, however many there are.
    pub fn account_snapshot(&self) -> crate::AccountSnapshot {
        let whole_units = self.assets().iter().next().is_none().then_some(Asset::NONE);
        self.ledger.registry.accounts.snapshot(self.tip.height, self.assets().iter().chain(whole_units))
    }

    /// All values, in order of key.
    pub fn values(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.ledger.values.iter().map(|(key, value)| (key.as_slice(), value.as_slice()))
    }

    /// All ids.
    pub fn ids(&self) -> &Ids {
        &self.ledger.ids
    }

    /// All pending transfers, and what they hold.
    pub fn pendings(&self) -> &Pendings {
        &self.ledger.registry.pendings
    }

    /// What the applied state knows of a request: its first outcome, or that its id stands for another one.
    pub fn decide(&self, request: &Request) -> Option<Decision> {
        self.decide_with(Fetched::none(), request)
    }

    /// What this batch would do as the next block, made at this Unix time. A block's time is never before that of the
    /// block before, so that counts if it is later.
    pub fn execute<R: Borrow<Request>>(&self, batch: impl IntoIterator<Item = R>, time_ms: u64) -> Executed {
        self.execute_with(Fetched::none(), batch, time_ms)
    }

    /// [`State::execute`] for a state that has evicted something.
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn execute_with<R: Borrow<Request>>(
        &self,
        fetched: &Fetched,
        batch: impl IntoIterator<Item = R>,
        time_ms: u64,
    ) -> Executed {
        let clock_ms = time_ms;
        let time_ms = if planted!(TimeGoesBack) { clock_ms } else { clock_ms.max(self.tip.time_ms) };
        let expiry_ms = if planted!(ExpiryByClock) { clock_ms } else { time_ms };
        let place = Place::behind(&self.tip.hash, self.tip.height + 1, expiry_ms, self.salt);
        let place = Place { blinding_seed: self.next_seed(&[], &self.tip.hash), ..place };
        let mut executed = self.ledger.run(place, fetched, &[], batch, None);
        executed.time_ms = time_ms;
        executed
    }

    /// The same as the block behind one that is executed and not committed yet.
    pub fn execute_behind<R: Borrow<Request>>(
        &self,
        below: (&Header, &Executed),
        batch: impl IntoIterator<Item = R>,
        time_ms: u64,
    ) -> Executed {
        self.execute_behind_with(Fetched::none(), below, batch, time_ms)
    }

    /// [`State::execute_behind`] for a state that has evicted something.
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn execute_behind_with<R: Borrow<Request>>(
        &self,
        fetched: &Fetched,
        (header, executed): (&Header, &Executed),
        batch: impl IntoIterator<Item = R>,
        time_ms: u64,
    ) -> Executed {
        let time_ms = if planted!(TimeGoesBack) { time_ms } else { time_ms.max(header.time_ms) };
        let previous = header.hash();
        let place = Place::behind(&previous, header.height + 1, time_ms, self.salt);
        let place = Place { blinding_seed: self.next_seed(&[executed], &previous), ..place };
        self.ledger.run(place, fetched, &[executed], batch, None)
    }

    /// Reads a block of this chain from its bytes, and checks all of it that needs no execution: canonical form, cluster,
    /// difficulty, proof-of-work, counts, and the transaction root over the bytes as they came.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn read_block(&self, bytes: &[u8]) -> Result<Block, Violation> {
        let (block, root) = Block::decode_hashed(bytes)?;
        block.check_static_with(self.difficulty, self.cluster_id, root)?;
        Ok(block)
    }

    /// Checks that a block is the next one and that its outcomes and its state root are those of our own execution.
    /// What needs no state, the transaction root among it, is checked by [`State::read_block`], or by
    /// [`Block::check_static`] for a block that is not at hand as bytes.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn check(&self, block: &Block) -> Result<Executed, Violation> {
        self.check_after(&[], block)
    }

    /// The same for a block that stands on others, which were checked one after the other and are not committed yet (the
    /// oldest first). The result can be committed once all of those are.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn check_after(&self, under: &[(&Header, &Executed)], block: &Block) -> Result<Executed, Violation> {
        self.check_with(Fetched::none(), under, block)
    }

    /// [`State::check_after`] for a state that has evicted something.
    ///
    /// # Errors
    /// The first thing that is wrong.
    ///
    /// # Panics
    /// Unless [`State::is_covered`].
    pub fn check_with(
        &self,
        fetched: &Fetched,
        under: &[(&Header, &Executed)],
        block: &Block,
    ) -> Result<Executed, Violation> {
        let below = under.last().map(|(header, executed)| Tip {
            height: header.height,
            hash: header.hash(),
            time_ms: header.time_ms,
            term: header.term,
            state_root: executed.state_root,
        });
        let (header, tip) = (&block.header, below.as_ref().unwrap_or(&self.tip));
        self.check_follows(tip, header)?;
        let under: Vec<&Executed> = under.iter().map(|(_, executed)| *executed).collect();
        level::check(block, self.ledger.level(&under))?;
        // Before executing, because each one scans all accounts.
        if block.entries.iter().filter(|entry| entry.request.attestation().is_some()).count() > 1 {
            return Err(Violation::Attestations);
        }
        let place = Place::behind(&tip.hash, tip.height + 1, header.time_ms, self.salt);
        let place = Place { blinding_seed: block.seed(), ..place };
        let requests = block.entries.iter().map(|entry| &entry.request);
        let executed = self.ledger.run(place, fetched, &under, requests, Some(header.transaction_root));
        compare(block, &executed)?;
        Ok(executed)
    }

    /// Checks that a block with this header can stand behind that one.
    fn check_follows(&self, tip: &Tip, header: &Header) -> Result<(), Violation> {
        if header.height != tip.height + 1 {
            return Err(Violation::Height { expected: tip.height + 1, found: header.height });
        }
        if header.previous != tip.hash && !planted!(PreviousNotVerified) {
            return Err(Violation::Previous { expected: tip.hash, found: header.previous });
        }
        if header.cluster_id != self.cluster_id {
            return Err(Violation::Cluster { expected: self.cluster_id, found: header.cluster_id });
        }
        if header.time_ms < tip.time_ms && !planted!(TimeGoesBack) {
            return Err(Violation::Time { previous: tip.time_ms, found: header.time_ms });
        }
        if header.term < tip.term {
            return Err(Violation::TermFell { previous: tip.term, found: header.term });
        }
        Ok(())
    }

    /// Makes it so. Returns what it adds to the chain.
    ///
    /// # Errors
    /// A balance has changed since the block was executed: this state is damaged, and is left as it is.
    ///
    /// # Panics
    /// If `executed` was not executed on this very state.
    pub fn commit(&mut self, executed: Executed, header: &Header) -> Result<Delta, Violation> {
        assert_eq!(executed.height, self.tip.height + 1, "executed on this state");
        assert_eq!(executed.state_root, header.state_root, "the block that was executed");
        let extends = header.previous == self.tip.hash || planted!(PreviousNotVerified);
        assert!(extends, "a block extends the one before");
        let tip = Tip {
            height: executed.height,
            hash: header.hash(),
            time_ms: header.time_ms,
            term: header.term,
            state_root: executed.state_root,
        };
        // Eviction must keep up with the rows that blocks add, and one transaction can add hundreds.
        let rows = executed.effects.pendings.rows.len() + executed.effects.returned.len();
        let evictions = fetching::EVICTIONS_PER_STEP + 2 * executed.requests().max(rows);
        self.ledger.adopt(executed)?;
        self.ledger.evict_rows(evictions);
        let log = self.log.push(tip.hash);
        self.tip = tip.clone();
        Ok(Delta { log, tip })
    }

    /// Damages a balance without touching the tree, as a flipped bit in memory would. For tests that a damaged node
    /// cannot do harm.
    #[cfg(any(test, feature = "testing"))]
    pub fn corrupt_balance_for_tests(&mut self, account: &Account, balance: Balance) {
        let state = self.account(account).unwrap_or(AccountState::new(Asset::NONE, 0));
        self.ledger.registry.accounts.set(account, state.with_balance(balance));
    }
}

impl Block {
    /// Checks all that needs no state: proof-of-work, counts, transaction root, cluster and difficulty. Not for block 0.
    ///
    /// # Errors
    /// The first thing that is wrong.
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
        if !pow::meets(&hash, difficulty) && !planted!(NonceNotVerified) {
            return Err(Violation::ProofOfWork { hash, difficulty });
        }
        if usize::try_from(header.request_count).ok() != Some(self.entries.len()) {
            return Err(Violation::Count { expected: header.request_count, found: self.entries.len() });
        }
        let version = if self.blinding.is_some() { HEADER_VERSION_BLINDED } else { HEADER_VERSION };
        let is_bound = header.blinding_hash == self.blinding.as_ref().map(Blinding::hash);
        if header.version != version || !(is_bound || planted!(SeedNotBound)) {
            return Err(Violation::Blinding);
        }
        if header.transaction_root != root {
            return Err(Violation::TransactionRoot { expected: root, found: header.transaction_root });
        }
        Ok(())
    }
}

/// Compares what a block says with what its requests do.
fn compare(block: &Block, executed: &Executed) -> Result<(), Violation> {
    for (index, (entry, decision)) in block.entries.iter().zip(&executed.decisions).enumerate() {
        let id = || entry.request.id.to_string();
        match decision {
            Decision::Included { outcome, .. } if *outcome == entry.outcome => {}
            Decision::Included { outcome, .. } => {
                let (expected, found) = (outcome.code(), entry.outcome.code());
                return Err(Violation::Outcome { index, id: id(), expected, found });
            }
            Decision::Duplicate { .. } | Decision::IdReused => return Err(Violation::IdTwice(id())),
        }
    }
    for (index, result) in &executed.results {
        let (index, request) = (*index as usize, &block.entries[*index as usize].request);
        if request.transaction().is_none_or(|found| (&found.effects, &found.failure) != (&result.0, &result.1)) {
            return Err(Violation::Effects { index, id: request.id.to_string() });
        }
    }
    if let Some((index, expected)) = &executed.attestation {
        let (index, request) = (*index as usize, &block.entries[*index as usize].request);
        if request.attestation() != Some(&**expected) && !planted!(TotalsNotChecked) {
            return Err(Violation::Totals { index, id: request.id.to_string() });
        }
    }
    if executed.is_empty() {
        return Err(Violation::Empty);
    }
    if executed.blinding() != block.blinding && !planted!(CursorNotChecked) {
        return Err(Violation::Cursor);
    }
    if executed.state_root != block.header.state_root {
        return Err(Violation::StateRoot { expected: executed.state_root, found: block.header.state_root });
    }
    Ok(())
}
