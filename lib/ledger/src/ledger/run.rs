//! The rules: what each operation does to the ledger, and when it is refused. Execution and replay both run this code,
//! so they cannot disagree.

use std::collections::BTreeMap;

use super::{Effects, Executed, IdRecord, Ledger, Place, Slot, TransactionResult};
use crate::accounts::AccountState;
use crate::amount::{BALANCE_MAX, Balance};
use crate::archive::Fetched;
use crate::asset::{ASSETS_KEY, Assets, Money};
use crate::controls::ControlChanges;
use crate::day::Day;
use crate::members::{MEMBERS_KEY, MemberChange, Members};
use crate::names::{Account, RequestId};
use crate::outcome::Refusal;
use crate::pending::{Pending, PendingRun};
use crate::request::{Operation, Request};
use crate::returned::Returned;
use crate::table::Table;

/// How far ahead of its block a payment may be dated: 366 days.
const DATE_AHEAD_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1_000;
/// The prefix of keys that only the ledger itself writes.
const RESERVED: &[u8] = b"raftbank/";

/// Whether a run decides outcomes or takes them from a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Execute,
    /// The requests are recorded as committed. Funds and the originals of refunds are not checked again.
    Replay,
}

/// A block in progress: its changes so far, layered over the ledger and the uncommitted blocks `under` it.
pub(super) struct Run<'a> {
    pub ledger: &'a Ledger,
    pub fetched: &'a Fetched,
    pub under: &'a [&'a Executed],
    pub mode: Mode,
    pub height: u64,
    pub time_ms: u64,
    pub accounts: Table<Account, Slot>,
    pub values: BTreeMap<Vec<u8>, Vec<u8>>,
    members: Option<Members>,
    pub assets: Option<Assets>,
    level: Option<u32>,
    pub returned: BTreeMap<RequestId, Returned>,
    pub ids: Table<RequestId, IdRecord>,
    pub hold_ids: BTreeMap<RequestId, IdRecord>,
    pub pendings: PendingRun<'a>,
    pub controls: ControlChanges,
    /// False while no account is frozen, which spares payments the lookup.
    pub may_be_frozen: bool,
    /// Of the last transaction, until the caller takes it.
    pub result: TransactionResult,
}

impl<'a> Run<'a> {
    /// Begins a block of about so many requests. Holds that are due expire first.
    pub fn new(
        ledger: &'a Ledger,
        fetched: &'a Fetched,
        under: &'a [&'a Executed],
        place: Place,
        requests: usize,
        mode: Mode,
    ) -> Self {
        let Place { height, time_ms, seed, .. } = place;
        Self {
            ledger,
            fetched,
            under,
            mode,
            height,
            time_ms,
            accounts: Table::new(seed, requests.saturating_mul(2).min(ledger.registry.accounts.len() + requests)),
            values: BTreeMap::new(),
            members: None,
            assets: None,
            level: None,
            returned: BTreeMap::new(),
            ids: Table::new(seed, if mode == Mode::Execute { requests } else { 0 }),
            pendings: PendingRun::new(&ledger.registry.pendings, fetched, under, time_ms),
            hold_ids: BTreeMap::new(),
            controls: ControlChanges::default(),
            may_be_frozen: !ledger.registry.controls.frozen.is_empty()
                || under.iter().any(|below| !below.effects.controls.frozen.is_empty()),
            result: TransactionResult::default(),
        }
    }

    /// What the block changes, and the ids that it uses.
    pub fn finish(self) -> (Effects, Table<RequestId, IdRecord>) {
        let Self { accounts, values, members, assets, level, returned, ids, pendings, controls, hold_ids, .. } = self;
        (
            Effects {
                accounts,
                values,
                members,
                assets,
                level,
                pendings: pendings.changes,
                returned,
                controls,
                hold_ids,
                blinded: None,
            },
            ids,
        )
    }
}

impl Run<'_> {
    /// What is known of a request, of this block as well.
    pub(super) fn record(&self, id: &RequestId) -> Option<&IdRecord> {
        let earlier = self.ids.get(id).filter(|_| !planted!(RepeatInBlockTwice));
        let below =
            || self.under.iter().rev().find_map(|below| below.ids.get(id).or_else(|| below.effects.hold_ids.get(id)));
        earlier.or_else(|| self.hold_ids.get(id)).or_else(below).or_else(|| self.ledger.record(self.fetched, id))
    }

    /// Where the account stands in this run; it is looked up in the bank once.
    pub(super) fn slot(&mut self, account: &Account) -> usize {
        if let Some(place) = self.accounts.place(account) {
            return place;
        }
        let below = self.under.iter().rev().find_map(|below| {
            let slot = below.effects.accounts.get(account)?;
            slot.now.filter(|_| slot.is_changed)
        });
        let registry = &self.ledger.registry;
        let number = registry.accounts.find(account);
        let there = || number.map(|number| registry.accounts.at(number));
        let now = below.or_else(there).or_else(|| registry.unused_world(account, self.assets()));
        let before = now.map(|state| state.balance);
        self.accounts.push(
            account.clone(),
            Slot { number, before, now, is_changed: false, has_new_terms: false, keeps_salt: false },
        )
    }

    pub(super) fn at(&self, slot: usize) -> Option<AccountState> {
        self.accounts.at(slot).now
    }

    pub(super) fn set(&mut self, slot: usize, state: AccountState) {
        let slot = self.accounts.at_mut(slot);
        (slot.now, slot.is_changed) = (Some(state), true);
    }

    /// Adds this much to a balance.
    pub(super) fn add(&mut self, slot: usize, change: Balance) {
        let slot = self.accounts.at_mut(slot);
        let state = slot.now.as_mut().expect("an account that was checked to be there");
        state.balance += change;
        slot.is_changed = true;
    }

    /// What is counted, with what this block has added.
    pub(super) fn assets(&self) -> &Assets {
        let below = || self.under.iter().rev().find_map(|below| below.effects.assets.as_ref());
        self.assets.as_ref().or_else(below).unwrap_or(&self.ledger.registry.assets)
    }

    pub(super) fn apply(&mut self, request: &Request) -> Result<(), Refusal> {
        if let Some(date) = request.date {
            // A slip of the finger would hide a payment from all reports until then.
            if date > Day::of(self.time_ms.saturating_add(DATE_AHEAD_MS_MAX)) {
                return Err(Refusal::DateAhead);
            }
            let closed = self.closed_through();
            if Some(date) <= closed && !(planted!(ClosedPeriodIgnored) && Some(date) == closed) {
                return Err(Refusal::PeriodClosed);
            }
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
            Operation::Pending { from, to, amount, timeout_ms, four_eyes, .. } => self.pending(
                request,
                &request.id,
                Pending::new(from.clone(), to.clone(), *amount, *timeout_ms),
                *four_eyes,
            ),
            Operation::Post { pending, amount, .. } => self.post(request, pending, *amount),
            Operation::Void { pending } => self.void(&request.id, pending),
            Operation::Member(change) => self.member(change),
            Operation::Reverse { original, amount, .. } => self.reverse(&request.id, original, *amount),
            Operation::Transaction(transaction) => self.transaction(request, transaction),
            Operation::Freeze { account } => self.freeze(account, true),
            Operation::Unfreeze { account } => self.freeze(account, false),
            Operation::ClosePeriod { through } => self.close_period(*through),
            Operation::ReopenPeriod { from } => self.reopen_period(*from),
            // It changes nothing. `Ledger::run` computes its result, which a replay has no need of.
            Operation::Attest(_) => Ok(()),
        }
    }

    /// Reserved keys are written only by block 0 and by a level record ([`crate::level`]).
    fn put(&mut self, request: &Request, key: &[u8], value: &[u8]) -> Result<(), Refusal> {
        if let Some(level) = request.raises_level() {
            let is_placed = self.height == 0 || self.ids.rows().is_empty();
            if !is_placed || level <= self.ledger.level(self.under) {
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
        let below = || self.under.iter().rev().find_map(|below| below.effects.members.as_ref());
        let mut members = self.members.as_ref().or_else(below).unwrap_or(&self.ledger.registry.members).clone();
        members.change(change, self.height)?;
        self.values.insert(MEMBERS_KEY.to_vec(), members.encode());
        self.members = Some(members);
        Ok(())
    }

    pub(super) fn transfer(&mut self, from: &Account, to: &Account, amount: Money) -> Result<(), Refusal> {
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
    pub(super) fn check_transfer(
        &mut self,
        from: &Account,
        to: &Account,
        amount: Money,
    ) -> Result<(usize, usize), Refusal> {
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
        if self.is_frozen(from) {
            return Err(Refusal::AccountFrozen);
        }
        // `bankctl diff` replays blocks that a node with a corrupt balance accepted.
        if self.mode == Mode::Replay {
            return Ok((from_slot, to_slot));
        }
        let before = || self.ledger.registry.account(from).map_or(0, |state| state.balance);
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
