//! The expected response to each query, computed by walking all blocks. It shares no code with the index.

use std::collections::BTreeMap;

use raftbank_api::{MovementRow, SearchQuery, When};
use raftbank_ledger::{
    Account, Amount, Archived, Balance, Block, Day, Entry, Metadata, Operation, Outcome, Pending, RelatedHold,
    RequestId, SOURCES_LEVEL, State, Step, accounts_named, postings,
};
use raftbank_query::Moved;

use super::chain::IndexedChain;
use crate::View;

/// A request with all that a query selects by.
pub struct Booked {
    pub moved: Moved,
    /// The first hold that it ends, with the amount that a single verb found.
    pub ended: Option<RelatedHold>,
    day: Day,
    named: Vec<Account>,
    changes: BTreeMap<Account, Balance>,
}

impl Booked {
    fn change(&self, account: &Account) -> Balance {
        self.changes.get(account).copied().unwrap_or(0)
    }

    fn opens(&self, account: &Account) -> bool {
        let Entry { request, outcome } = &self.moved.entry;
        let steps = request.transaction().into_iter().flat_map(|all| &all.steps).filter_map(Step::operation);
        let mut operations = steps.chain([request.operation.clone()]);
        *outcome == Outcome::Committed
            && operations
                .any(|operation| matches!(operation, Operation::Open { account: opened, .. } if opened == *account))
    }

    pub fn place(&self) -> (u64, u32) {
        (self.moved.height, self.moved.index)
    }

    fn row(&self) -> MovementRow {
        MovementRow::from(&self.moved)
    }
}

pub struct Model<'a> {
    pub states: &'a [State],
    pub requests: Vec<Booked>,
    /// The offset of the ledger's zone from UTC.
    offset_s: i64,
}

pub type Span = (Option<When>, Option<When>);

impl<'a> Model<'a> {
    pub fn new(blocks: &[Block], states: &'a [State]) -> Self {
        let mut requests = Vec::new();
        let mut holds = BTreeMap::new();
        let mut still_held: BTreeMap<RequestId, u64> = BTreeMap::new();
        for block in blocks {
            let height = block.header.height;
            let time_ms = block.header.time_ms;
            for (index, entry) in (0..).zip(&block.entries) {
                let request = &entry.request;
                let is_committed = entry.outcome == Outcome::Committed;
                let steps = request
                    .transaction()
                    .iter()
                    .flat_map(|all| &all.steps)
                    .map(|step| match step {
                        Step::Hold { id, .. } => (id.clone(), step.operation()),
                        _ => (request.id.clone(), step.operation()),
                    })
                    .collect::<Vec<_>>();
                let mut ended = None;
                for id in entry.hold_ids() {
                    let placed = RelatedHold::placed_by(entry, id, time_ms).unwrap();
                    if placed.pending.from.are_several() {
                        still_held.insert(id.clone(), placed.pending.amount.amount.get());
                        holds.insert(id.clone(), (placed.pending, placed.memo));
                    }
                }
                for (id, operation) in [(request.id.clone(), Some(request.operation.clone()))].into_iter().chain(steps)
                {
                    match operation {
                        Some(Operation::Pending { from, to, amount, timeout_ms, memo, four_eyes }) if is_committed => {
                            let not_by = request.by.clone().filter(|_| four_eyes);
                            let placed = Pending { not_by, ..Pending::new(from, to, amount, time_ms + timeout_ms) };
                            still_held.insert(id.clone(), amount.amount.get());
                            holds.insert(id, (placed, memo));
                        }
                        Some(Operation::Post { pending, .. } | Operation::Void { pending }) => {
                            ended = ended.or(Some(pending))
                        }
                        _ => {}
                    }
                }
                for step in request.transaction().iter().flat_map(|all| &all.steps).filter(|_| is_committed) {
                    match step {
                        Step::Adjust { hold, amount: Some(amount), .. } => {
                            still_held.insert(hold.clone(), amount.amount.get());
                        }
                        Step::PartialPost { hold, amount, .. } => {
                            *still_held.get_mut(hold).unwrap() -= amount.amount.get()
                        }
                        _ => {}
                    }
                }
                // In a refused transaction, an id that it tried to take means its own hold, not an earlier one.
                let tried = request.transaction().filter(|_| !is_committed);
                let ended = ended.filter(|id| !tried.is_some_and(|all| all.hold_ids().any(|own| own == id)));
                let mut hold: Option<(Pending, String)> = ended.as_ref().and_then(|id| holds.get(id).cloned());
                if let Some(((hold, _), id)) =
                    hold.as_mut().zip(ended.clone()).filter(|_| is_committed && request.transaction().is_none())
                {
                    hold.amount.amount = Amount::new(still_held[&id]).unwrap();
                }
                let pending = hold.as_ref().map(|hold| &hold.0);
                let mut named = Vec::new();
                let mut changes = BTreeMap::new();
                accounts_named(&request.operation, pending, |account| named.push(account.clone()));
                if is_committed {
                    postings(&request.operation, pending, |account, change| {
                        *changes.entry(account.clone()).or_default() += change;
                    });
                }
                let ended =
                    ended.zip(hold).map(|(id, (hold, memo))| RelatedHold { memo, ..RelatedHold::new(id, hold) });
                let related = Vec::from_iter(ended.clone());
                let mut moved = Moved { height, index, time_ms, entry: entry.clone(), related };
                if !is_committed && request.transaction().is_some() {
                    let placed = |id: &RequestId| Some(RelatedHold::new(id.clone(), holds.get(id)?.0.clone()));
                    moved.related = entry.related_holds().into_iter().filter_map(placed).collect();
                    named.extend(moved.lines().iter().flat_map(|line| line.accounts()).cloned());
                    named.extend(entry.refused_refund_parties().map(|(_, account)| account.clone()));
                }
                requests.push(Booked { moved, ended, day: request.date.unwrap_or(Day::of(time_ms)), named, changes });
            }
        }
        Self { states, requests, offset_s: 0 }
    }

    /// The model of a view, in that view's zone.
    pub fn of(chain: &'a IndexedChain, view: &View, height: u64) -> Self {
        let offset_s = view.zone.as_ref().map_or(0, |zone| zone(0).into());
        Self { offset_s, ..Self::new(&chain.blocks[..=height as usize], &chain.states[..=height as usize]) }
    }

    pub fn block_day(&self, moved: &Moved) -> Day {
        Day::of(moved.time_ms.saturating_add_signed(self.offset_s * 1_000))
    }

    pub fn listed_day(&self, moved: &Moved) -> Day {
        let Entry { request, outcome } = &moved.entry;
        if request.operation.moves_money() && *outcome == Outcome::Committed {
            request.date.unwrap_or(Day::of(moved.time_ms))
        } else {
            self.unmoved_day(moved)
        }
    }

    /// The day of the lines that move no money.
    pub fn unmoved_day(&self, moved: &Moved) -> Day {
        let Entry { request, outcome } = &moved.entry;
        let date = request.date.filter(|date| *date != Day::of(moved.time_ms) && outcome.code() != "period_closed");
        date.unwrap_or(self.block_day(moved))
    }

    pub fn head(&self) -> u64 {
        self.states.len() as u64 - 1
    }

    /// The first and last block that a span reads. Value dates can lie in any block.
    fn heights(&self, (from, to): Span) -> (u64, u64) {
        let before = |time_ms| self.states.iter().filter(|state| state.tip().time_ms < time_ms).count() as u64;
        let first = match from {
            Some(When::Height(height)) => height,
            Some(When::Time(time_ms)) => before(time_ms),
            _ => 0,
        };
        let last = match to {
            Some(When::Height(height)) => height.min(self.head()),
            Some(When::Time(time_ms)) => before(time_ms + 1).saturating_sub(1),
            _ => self.head(),
        };
        (first, last)
    }

    /// The requests of a span, and the account's balance before it.
    fn select(&self, account: Option<&Account>, span: Span) -> (Vec<&Booked>, Balance) {
        let (from, to) = self.heights(span);
        let mut within = Vec::new();
        let mut before = 0;
        for booked in self.requests.iter().filter(|booked| booked.moved.height <= to) {
            let Entry { request, outcome } = &booked.moved.entry;
            let is_payment = request.operation.moves_money() && *outcome == Outcome::Committed;
            let change = account.map_or(0, |account| booked.change(account));
            let day = booked.day.number();
            if booked.moved.height < from || matches!(span.0, Some(When::Day(first)) if day < first) {
                before += change;
            } else if matches!(span.1, Some(When::Day(last)) if day > last) {
                continue;
            } else if account.map_or(is_payment, |account| booked.named.contains(account)) {
                within.push(booked);
            }
        }
        (within, before)
    }

    pub fn movements(&self, account: Option<&Account>, span: Span) -> (Vec<MovementRow>, Balance) {
        let (within, before) = self.select(account, span);
        (within.into_iter().map(Booked::row).collect(), before)
    }

    pub fn accounts_at(&self, at: When) -> (u64, Vec<(String, Vec<u8>)>) {
        let height = self.heights((None, Some(at))).1;
        let rows = self.states[height as usize].accounts().filter_map(|(account, state)| {
            let When::Day(day) = at else { return Some((account.to_string(), state.encode())) };
            let until = || self.requests.iter().filter(|booked| booked.day.number() <= day);
            let balance: Balance = until().map(|booked| booked.change(account)).sum();
            // Opening an account has no value date.
            let was_opened = self
                .requests
                .iter()
                .any(|booked| self.block_day(&booked.moved).number() <= day && booked.opens(account));
            // Backdated payments can precede it, and can cancel each other.
            let has_payment = until().any(|booked| booked.changes.contains_key(account));
            (has_payment || was_opened || account.is_world())
                .then(|| (account.to_string(), state.with_overdraft(0).with_balance(balance).encode()))
        });
        (height, rows.collect())
    }

    pub fn refunds(&self, payment: &RequestId) -> Vec<MovementRow> {
        let is_refund = |booked: &&Booked| {
            let Entry { request, outcome } = &booked.moved.entry;
            *outcome == Outcome::Committed
                && (matches!(&request.operation, Operation::Reverse { original, .. } if original.id == *payment)
                    || request.transaction().is_some_and(|all| all.refunded_ids().contains(&payment)))
        };
        self.requests.iter().filter(is_refund).map(Booked::row).collect()
    }

    pub fn account_metadata(&self, account: &Account, height: u64) -> Metadata {
        let mut pairs = BTreeMap::new();
        for booked in self.requests.iter().filter(|booked| booked.moved.height <= height) {
            let Entry { request, outcome } = &booked.moved.entry;
            if !request.metadata.is_empty() && booked.opens(account) {
                pairs = request.metadata.iter().collect();
            } else if *outcome == Outcome::Committed
                && request.operation == (Operation::Annotate { account: account.clone() })
            {
                for (key, value) in request.metadata.iter() {
                    if value.is_empty() {
                        pairs.remove(key)
                    } else {
                        pairs.insert(key, value)
                    };
                }
            }
        }
        Metadata::merged(pairs)
    }

    /// Newest first.
    pub fn hold_steps(&self, id: &RequestId) -> Vec<MovementRow> {
        let changes =
            |step: &Step| matches!(step, Step::Adjust { hold, .. } | Step::PartialPost { hold, .. } if hold == id);
        let is_wanted = |booked: &&Booked| {
            let Entry { request, outcome } = &booked.moved.entry;
            *outcome == Outcome::Committed && request.transaction().is_some_and(|all| all.steps.iter().any(changes))
        };
        self.requests.iter().rev().filter(is_wanted).map(Booked::row).collect()
    }

    /// What the refunds that name a payment have returned of one step, to one of its payers.
    pub fn returned_to(&self, payer: &Account, payment: &RequestId, step: Option<usize>) -> u64 {
        let lines = self.requests.iter().flat_map(|booked| booked.moved.lines());
        let refunds = lines.filter(|line| line.moved && line.refunds == Some(payment) && line.refunded_step == step);
        refunds.filter(|line| *line.to == *payer).map(|line| line.amount.amount.get()).sum()
    }

    pub fn ids(&self) -> Vec<RequestId> {
        self.requests.iter().flat_map(|booked| booked.moved.entry.ids()).cloned().collect()
    }

    /// By account, span and the request's own metadata.
    pub fn search(&self, query: &SearchQuery) -> Vec<MovementRow> {
        let (first, last) = self.heights((query.from, query.to));
        let is_match = |booked: &&Booked| {
            let request = &booked.moved.entry.request;
            let moved = &booked.moved;
            let is_indexed = query.account.is_some() || self.states[moved.height as usize].level() >= SOURCES_LEVEL;
            let is_dated = is_indexed || moved.entry.outcome == Outcome::Committed;
            let day = if is_dated { self.listed_day(moved) } else { self.block_day(moved) }.number();
            (first..=last).contains(&booked.moved.height)
                && !matches!(query.from, Some(When::Day(first)) if day < first)
                && !matches!(query.to, Some(When::Day(last)) if day > last)
                && query.account.as_ref().is_none_or(|name| booked.named.iter().any(|named| named.as_str() == name))
                && query.metadata.iter().all(|(key, value)| request.metadata.get(key) == Some(value))
        };
        self.requests.iter().rev().filter(is_match).map(Booked::row).collect()
    }

    pub fn archived(&self, as_of: u64) -> BTreeMap<RequestId, Archived> {
        let state = &self.states[as_of as usize];
        let row = |(id, record)| {
            let hold = state.pendings().get(&id).filter(|hold| !hold.is_open()).cloned();
            let refund = state.returned(&id).cloned();
            (id, Archived { record, hold, refund })
        };
        state.ids().sorted().into_iter().map(row).collect()
    }
}
