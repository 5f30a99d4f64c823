//! Execution of a batch: what it does to balances, values, pending transfers and ids, computed over the bank without
//! touching it.

mod accounts;
mod ahead;
mod moves;

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::ops::Range;

use arrayvec::ArrayVec;

use crate::accounts::AccountState;
use crate::amount::{BALANCE_MAX, Balance};
use crate::asset::{ASSETS_KEY, ASSETS_MAX, Asset, Assets, Money};
use crate::block::{BLOCK_REQUESTS_MAX, Entry, Header, entries_of, put_entry};
use crate::day::Day;
use crate::hash::Hash;
use crate::ids::Ids;
use crate::level::LEVEL_MIN;
use crate::members::{MEMBERS_KEY, MemberChange, Members};
use crate::merkle;
use crate::names::{Account, RequestId};
use crate::outcome::{Outcome, Refusal};
use crate::pending::{self, Pending, PendingChanges, PendingRun};
use crate::registry::{Registry, account_key};
use crate::request::{Operation, Request};
use crate::returned::{self, Returned};
use crate::smt::{Smt, StateProof, TreeUpdate};
use crate::table::Table;
use crate::violation::Violation;

const VALUE_DOMAIN: &[u8] = b"raftbank/value/1\n";
/// How far ahead of its block a payment may be dated: 366 days.
const DATE_AHEAD_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1_000;
/// Keys that begin so are the bank's own.
const RESERVED: &[u8] = b"raftbank/";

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
    pub(crate) pendings: PendingChanges,
    /// Canonical bytes of the block's entries, each after its length; empty if the block was made elsewhere.
    body: Vec<u8>,
    accounts: Table<Account, Slot>,
    values: BTreeMap<Vec<u8>, Vec<u8>>,
    members: Option<Members>,
    assets: Option<Assets>,
    level: Option<u32>,
    returned: BTreeMap<RequestId, Returned>,
    ids: Table<RequestId, IdRecord>,
    tree: TreeUpdate,
}

/// An account while a block is executed.
#[derive(Clone, Copy, Debug)]
struct Slot {
    /// The account's number; `None` for one that was not there, or is there by a block that is not adopted yet.
    number: Option<u32>,
    /// Its balance before the block; `None` for an account that was not there.
    before: Option<Balance>,
    /// As it is by now.
    now: Option<AccountState>,
    /// The block has changed it.
    is_changed: bool,
    /// The block has changed its overdraft. So it may owe more than that, by payments that came before.
    has_new_terms: bool,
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
}

impl Place {
    /// For the block behind the one with this hash.
    pub fn behind(hash: &Hash, height: u64, time_ms: u64, salt: u64) -> Self {
        // Its first bits are zero, by its difficulty.
        let [.., a, b, c, d, e, f, g, h] = hash.0;
        Self { height, time_ms, seed: u64::from_le_bytes([a, b, c, d, e, f, g, h]) ^ salt }
    }
}

impl Executed {
    /// The accounts that change, with the balance before and the account after. In no particular order.
    pub fn accounts_changed(&self) -> impl Iterator<Item = (&Account, Option<Balance>, AccountState)> {
        changed(&self.accounts).map(|(account, slot, after)| (account, slot.before, after))
    }

    /// How many requests are in the block: repeats and reused ids are left out.
    pub fn requests(&self) -> usize {
        self.ids.rows().len()
    }

    /// True if the block does nothing: it has no requests, and nothing expires in it.
    pub fn is_empty(&self) -> bool {
        self.requests() == 0 && self.pendings.rows.is_empty()
    }

    /// All members after the block, if it changes any.
    pub fn members(&self) -> Option<&Members> {
        self.members.as_ref()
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
        bytes.extend_from_slice(&self.body);
        bytes
    }

    /// The block's entries. Empty if the block was made elsewhere.
    pub fn entries(&self) -> Vec<Entry> {
        entries_of(&self.body).expect("what was just written")
    }
}

fn changed(accounts: &Table<Account, Slot>) -> impl Iterator<Item = (&Account, &Slot, AccountState)> {
    let changed = accounts.rows().iter().filter(|(_, slot)| slot.is_changed);
    changed.filter_map(|(account, slot)| Some((account, slot, slot.now?)))
}

/// All that the state has, without a chain.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bank {
    pub registry: Registry,
    pub values: BTreeMap<Vec<u8>, Vec<u8>>,
    pub ids: Ids,
    tree: Smt,
}

impl Bank {
    /// What is known of a request.
    pub fn decide(&self, request: &Request) -> Option<Decision> {
        self.ids.get(&request.id).map(|record| repeat(record, request.digest()))
    }

    /// Makes the state tree anew, from all that is there.
    pub fn plant(&mut self) {
        self.tree = Smt::default();
        self.tree.set(self.registry.leaves().chain(value_leaves(&self.values)).collect());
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
        under.iter().rev().find_map(|below| below.level).or(self.registry.level).unwrap_or(LEVEL_MIN)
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
        under: &[&Executed],
        batch: impl IntoIterator<Item = R>,
        root: Option<Hash>,
    ) -> Executed {
        let Place { height, time_ms, seed } = place;
        let batch: Vec<R> = batch.into_iter().collect();
        let capacity = batch.len().min(BLOCK_REQUESTS_MAX);
        let digests = Request::digests(batch.iter().map(Borrow::borrow));
        self.fetch(batch.iter().map(Borrow::borrow));
        let most = capacity.saturating_mul(2).min(self.registry.accounts.len() + capacity);
        let mut run = Run {
            bank: self,
            under,
            height,
            time_ms,
            accounts: Table::new(seed, most),
            values: BTreeMap::new(),
            members: None,
            assets: None,
            level: None,
            returned: BTreeMap::new(),
            ids: Table::new(seed, capacity),
            pendings: PendingRun::new(&self.registry.pendings, under, time_ms),
        };
        let mut decisions = Vec::with_capacity(capacity);
        let mut places = Vec::new();
        let mut body = Vec::new();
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
            if root.is_none() {
                let begin = put_entry(&mut body, request, outcome);
                places.push(begin..body.len());
            }
            run.ids.push(request.id.clone(), IdRecord { height, index, digest, outcome });
            decisions.push(Decision::Included { index, outcome });
        }
        let Run { accounts, values, members, assets, level, returned, ids, pendings, .. } = run;
        let pendings = pendings.changes;
        let mut state = Vec::with_capacity(AccountState::BYTES_MAX);
        let leaf = |(account, _, after): (&Account, &Slot, AccountState)| {
            state.clear();
            after.encode_into(&mut state);
            (account_key(account), Hash::of(&[&state]))
        };
        let mut changed: Vec<(Hash, Hash)> = changed(&accounts).map(leaf).collect();
        changed.extend(value_leaves(&values).chain(pending::leaves(&pendings.rows)).chain(returned::leaves(&returned)));
        let below: Vec<&TreeUpdate> = under.iter().map(|below| &below.tree).collect();
        let tree = self.tree.plan(&below, changed);
        Executed {
            transaction_root: root.unwrap_or_else(|| root_of(&body, places)),
            state_root: tree.root(),
            body,
            decisions,
            height,
            time_ms,
            pendings,
            accounts,
            values,
            members,
            assets,
            level,
            returned,
            ids,
            tree,
        }
    }

    /// Applies an executed batch.
    ///
    /// # Errors
    /// Money came from nowhere: a balance is not the one on which the batch was executed; or an account holds what it
    /// does not have. Nothing is changed then.
    pub fn adopt(&mut self, executed: Executed) -> Result<(), Violation> {
        self.check_sums(&executed)?;
        let registry = &mut self.registry;
        for (account, slot, after) in changed(&executed.accounts) {
            match registry.number(account, slot.number) {
                Some(number) => registry.accounts.put(number, after),
                None => registry.accounts.open(account, after),
            }
        }
        registry.members = executed.members.unwrap_or(std::mem::take(&mut registry.members));
        registry.assets = executed.assets.unwrap_or(std::mem::take(&mut registry.assets));
        registry.level = executed.level.or(registry.level);
        registry.returned.extend(executed.returned);
        registry.pendings.adopt(executed.pendings);
        self.tree.apply(executed.tree);
        self.values.extend(executed.values);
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

    /// Double entry: what one account gains another of the same asset loses. No payment takes an account below what it may
    /// owe, and what an account holds is the sum of its pending transfers.
    fn check_sums(&self, executed: &Executed) -> Result<(), Violation> {
        let (registry, changes) = (&self.registry, &executed.pendings);
        registry.pendings.check_changes(changes)?;
        let mut moved: ArrayVec<(Asset, Balance), ASSETS_MAX> = ArrayVec::new();
        for (account, slot, after) in changed(&executed.accounts) {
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

/// The transaction root of the entries that are at these places.
fn root_of(body: &[u8], places: Vec<Range<usize>>) -> Hash {
    let mut leaves = Vec::with_capacity(places.len());
    merkle::leaf_hashes(places.into_iter().map(|place| &body[place]), &mut leaves);
    merkle::root(&leaves)
}

fn repeat(record: &IdRecord, digest: Hash) -> Decision {
    if record.digest == digest {
        let outcome = if planted!(DuplicateSaysCommitted) { Outcome::Committed } else { record.outcome };
        Decision::Duplicate { height: record.height, index: record.index, outcome }
    } else {
        Decision::IdReused
    }
}

/// The leaves of the state tree for these values.
fn value_leaves(values: &BTreeMap<Vec<u8>, Vec<u8>>) -> impl Iterator<Item = (Hash, Hash)> {
    values.iter().map(|(key, value)| (value_key(key), Hash::of(&[value])))
}

/// The key in the state tree of a key of the key-value store.
pub fn value_key(key: &[u8]) -> Hash {
    Hash::of(&[VALUE_DOMAIN, key])
}

/// A batch while it is executed: what it has changed so far, over the bank.
struct Run<'a> {
    bank: &'a Bank,
    under: &'a [&'a Executed],
    height: u64,
    time_ms: u64,
    accounts: Table<Account, Slot>,
    values: BTreeMap<Vec<u8>, Vec<u8>>,
    members: Option<Members>,
    assets: Option<Assets>,
    level: Option<u32>,
    returned: BTreeMap<RequestId, Returned>,
    ids: Table<RequestId, IdRecord>,
    pendings: PendingRun<'a>,
}

impl Run<'_> {
    /// What is known of a request, of this block as well.
    fn record(&self, id: &RequestId) -> Option<&IdRecord> {
        let earlier = self.ids.get(id).filter(|_| !planted!(RepeatInBlockTwice));
        let below = || self.under.iter().rev().find_map(|below| below.ids.get(id));
        earlier.or_else(below).or_else(|| self.bank.ids.get(id))
    }

    /// Where the account stands in this run; it is looked up in the bank once.
    fn slot(&mut self, account: &Account) -> usize {
        if let Some(place) = self.accounts.place(account) {
            return place;
        }
        let below = self.under.iter().rev().find_map(|below| {
            let slot = below.accounts.get(account)?;
            slot.now.filter(|_| slot.is_changed)
        });
        let registry = &self.bank.registry;
        let number = registry.accounts.find(account);
        let there = || number.map(|number| registry.accounts.at(number));
        let now = below.or_else(there).or_else(|| registry.unused_world(account, self.assets()));
        let before = now.map(|state| state.balance);
        self.accounts.push(account.clone(), Slot { number, before, now, is_changed: false, has_new_terms: false })
    }

    fn at(&self, slot: usize) -> Option<AccountState> {
        self.accounts.at(slot).now
    }

    fn set(&mut self, slot: usize, state: AccountState) {
        let slot = self.accounts.at_mut(slot);
        (slot.now, slot.is_changed) = (Some(state), true);
    }

    /// Adds this much to a balance.
    fn add(&mut self, slot: usize, change: Balance) {
        let slot = self.accounts.at_mut(slot);
        let state = slot.now.as_mut().expect("an account that was checked to be there");
        state.balance += change;
        slot.is_changed = true;
    }

    /// What is counted, with what this block has added.
    fn assets(&self) -> &Assets {
        let below = || self.under.iter().rev().find_map(|below| below.assets.as_ref());
        self.assets.as_ref().or_else(below).unwrap_or(&self.bank.registry.assets)
    }

    fn apply(&mut self, request: &Request) -> Result<(), Refusal> {
        // A slip of the finger would hide a payment from all reports until then.
        if request.date.is_some_and(|date| date > Day::of(self.time_ms.saturating_add(DATE_AHEAD_MS_MAX))) {
            return Err(Refusal::DateAhead);
        }
        match &request.operation {
            Operation::Open { account, asset, overdraft } => self.open(account, *asset, *overdraft),
            Operation::Overdraft { account, asset, overdraft } => self.overdraft(account, *asset, *overdraft),
            Operation::Close { account } => self.close(account),
            Operation::Asset(asset) => self.add_asset(*asset),
            Operation::Transfer { from, to, amount, .. } => self.transfer(from, to, *amount),
            Operation::Credit { account, amount, .. } => self.cash(account, *amount, true),
            Operation::Debit { account, amount, .. } => self.cash(account, *amount, false),
            Operation::Put { key, value } => self.put(request, key, value),
            Operation::Linked { legs } => self.linked(legs),
            Operation::Pending { from, to, amount, timeout_ms, four_eyes, .. } => {
                let not_by = request.by.clone().filter(|author| *four_eyes && author.is_known());
                if *four_eyes && not_by.is_none() {
                    return Err(Refusal::SameAuthor);
                }
                let pending = Pending::new(from.clone(), to.clone(), *amount, *timeout_ms);
                self.pending(&request.id, Pending { not_by, ..pending })
            }
            Operation::Post { pending, amount, .. } => self.post(request, pending, *amount),
            Operation::Void { pending } => self.void(&request.id, pending),
            Operation::Member(change) => self.member(change),
            Operation::Reverse { original, amount, .. } => self.reverse(&request.id, original, *amount),
        }
    }

    /// Reserved keys are written only by block 0 and by a level record ([`crate::level`]).
    fn put(&mut self, request: &Request, key: &[u8], value: &[u8]) -> Result<(), Refusal> {
        if let Some(level) = request.raises_level() {
            let is_placed = self.height == 0 || self.ids.rows().is_empty();
            if !is_placed || level <= self.bank.level(self.under) {
                return Err(Refusal::ReservedKey);
            }
            self.level = Some(level);
        } else if key.starts_with(RESERVED) {
            if self.height > 0 {
                return Err(Refusal::ReservedKey);
            }
            match key {
                MEMBERS_KEY => self.members = Some(Members::decode(value).map_err(|_| Refusal::ReservedKey)?),
                ASSETS_KEY => self.assets = Some(Assets::decode(value).map_err(|_| Refusal::ReservedKey)?),
                _ => {}
            }
        }
        self.values.insert(key.to_vec(), value.to_vec());
        Ok(())
    }

    fn member(&mut self, change: &MemberChange) -> Result<(), Refusal> {
        let below = || self.under.iter().rev().find_map(|below| below.members.as_ref());
        let mut members = self.members.as_ref().or_else(below).unwrap_or(&self.bank.registry.members).clone();
        members.change(change, self.height)?;
        self.values.insert(MEMBERS_KEY.to_vec(), members.encode());
        self.members = Some(members);
        Ok(())
    }

    fn transfer(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(), Refusal> {
        let (from, to) = self.check_transfer(from, to, amount)?;
        self.add(from, -Balance::from(amount));
        self.add(to, amount.into());
        Ok(())
    }

    /// Cash in or out.
    fn cash(&mut self, account: &Account, amount: Money, comes: bool) -> Result<(), Refusal> {
        let slot = self.slot(account);
        if self.at(slot).is_some_and(|state| state.asset != amount.asset) {
            return Err(Refusal::AssetMismatch);
        }
        let world = Account::world(amount.asset);
        if comes { self.transfer(&world, account, amount) } else { self.transfer(account, &world, amount) }
    }

    /// The places of both, if this much can be moved between them.
    fn check_transfer(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(usize, usize), Refusal> {
        if from == to {
            return Err(Refusal::SameAccount);
        }
        let units = Balance::from(amount);
        let from_slot = self.slot(from);
        let payer = self.at(from_slot).ok_or(Refusal::UnknownAccount)?;
        if planted!(RefusalByChance, flips) && payer.balance < units && !from.is_world() {
            return Err(Refusal::InsufficientFunds);
        }
        let to_slot = self.slot(to);
        let payee = self.at(to_slot).ok_or(Refusal::UnknownAccount)?;
        if payer.is_closed() || payee.is_closed() {
            return Err(Refusal::AccountClosed);
        }
        if payer.asset != amount.asset || payee.asset != amount.asset {
            return Err(Refusal::AssetMismatch);
        }
        let before = || self.bank.registry.account(from).map_or(0, |state| state.balance);
        let funds = if planted!(FundsOfBlockBefore) { before() } else { payer.balance };
        if !from.is_world() && funds + Balance::from(payer.overdraft()) - self.pendings.held(from) < units {
            return Err(Refusal::InsufficientFunds);
        }
        if payee.balance + units > BALANCE_MAX {
            return Err(Refusal::BalanceOverflow);
        }
        Ok((from_slot, to_slot))
    }
}
