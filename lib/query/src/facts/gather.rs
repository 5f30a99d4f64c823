//! Answers a [`FactsQuery`]: from memory as far as possible, and the rest from the index.

use std::collections::BTreeSet;

use raftbank_api::{FactsQuery, FactsReply, FailKind, HeldRow, NodeReply};
use raftbank_ledger::{
    Account, Entry, LineKind, Operation, Pending, RelatedHold, Request, RequestId, STEPS_MAX, State, Step, Transaction,
};

use super::Facts;
use crate::{Error, Position, Source, parse_id};

/// Far more holds, and bytes of entries, than a valid transaction can refer to.
const HOLDS_MAX: usize = 16 * STEPS_MAX;
const ENTRY_BYTES_MAX: usize = 4 << 20;

/// A reply in the making, and what it still lacks.
#[derive(Debug, Default)]
pub struct Gathering {
    reply: FactsReply,
    holds: BTreeSet<RequestId>,
    payments: BTreeSet<(RequestId, Option<u8>)>,
    entries: BTreeSet<RequestId>,
}

impl Gathering {
    /// Takes what the state has in memory.
    ///
    /// # Errors
    /// The query is malformed or too long.
    pub fn begin(query: FactsQuery, state: &State) -> Result<Self, Error> {
        let FactsQuery { accounts, holds, payments, entries, .. } = query;
        if accounts.len() > FactsQuery::ACCOUNTS_MAX
            || holds.len() + payments.len() > STEPS_MAX
            || entries.len() > FactsQuery::ENTRIES_MAX
        {
            return Err(too_large());
        }
        let mut gathering = Self::default();
        let reply = &mut gathering.reply;
        reply.height = state.tip().height;
        reply.level = state.level();
        reply.assets = state.assets().encode();
        for name in accounts {
            let account = state.account(&Account::parse(&name)?);
            reply.accounts.extend(account.map(|account| (name, account.asset.to_string())));
        }
        for text in holds {
            let id = parse_id(&text)?;
            match state.pendings().get(&id) {
                Some(hold) => reply.holds.push(HeldRow { id: text, pending: hold.encode() }),
                None => _ = gathering.holds.insert(id),
            }
        }
        for (id, step) in payments {
            gathering.payments.insert((parse_id(&id)?, step));
        }
        gathering.entries = entries.iter().map(|id| parse_id(id)).collect::<Result<_, _>>()?;
        Ok(gathering)
    }

    /// The block that the index must have reached; `None` if it is not needed. That is rarely the newest, for which a
    /// busy node would have to wait. Refund totals can therefore be as stale as those of a node that is behind.
    pub fn index_height(&self, state: &State) -> Option<u64> {
        let payments = || self.payments.iter().map(|(id, _)| id);
        let captures = payments().filter_map(|id| state.pendings().get(id)?.ended_by.as_ref());
        let ids = payments().chain(captures).chain(&self.holds).chain(&self.entries);
        ids.map(|id| state.request(id).map_or(0, |record| record.height)).max()
    }

    /// The reply, if the index is not needed.
    pub fn into_reply(self) -> NodeReply {
        NodeReply::Facts(Box::new(self.reply))
    }

    /// The reply, completed from the index.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn finish(mut self, source: &impl Source) -> Result<NodeReply, Error> {
        let facts = self.read(source)?;
        let mut bytes = 0;
        for (id, recorded) in &facts.entries {
            let entry = recorded.entry.encode();
            bytes += entry.len();
            if bytes > ENTRY_BYTES_MAX {
                return Err(too_large());
            }
            self.reply.entries.push((id.to_string(), recorded.time_ms, entry.into()));
        }
        // Those from memory are newer, and come last.
        let holds = facts.holds.iter().map(|(id, hold)| HeldRow { id: id.to_string(), pending: hold.encode() });
        self.reply.holds.splice(..0, holds);
        self.reply.refunded = facts.refunded.iter().map(|(id, total)| (id.to_string(), total.encode())).collect();
        Ok(self.into_reply())
    }

    fn read(&self, source: &impl Source) -> Result<Facts, Error> {
        let mut facts = Facts { height: source.head(), ..Facts::default() };
        let mut finder = Finder::new(source);
        let mut entries = self.entries.clone();
        let mut refunded_holds = BTreeSet::new();
        for (id, step) in &self.payments {
            if !facts.entries.contains_key(id) {
                let Some((at, time_ms, entry)) = finder.find(id)? else { continue };
                let has_shares = |kind| matches!(kind, LineKind::Draw | LineKind::PartialCapture);
                let total = match source.refund_total(id, at.height()..=source.head())? {
                    None if entry.request.operation.steps().any(|step| has_shares(step.kind)) => {
                        source.drawn(id, at.height())?
                    }
                    total => total,
                };
                facts.refunded.extend(total.map(|total| (id.clone(), total)));
                facts.add_entry(id.clone(), *time_ms, as_named(entry, id));
                entries.extend(entry.request.operation.ended_hold_of_single_verb().cloned());
            }
            refunded_holds.extend(facts.refunded_holds(id, *step));
        }
        if refunded_holds.len() > HOLDS_MAX {
            return Err(too_large());
        }
        for id in &self.holds {
            match finder.hold(id)? {
                Some(hold) => _ = facts.holds.insert(id.clone(), hold),
                None => _ = entries.insert(id.clone()),
            }
        }
        entries.retain(|id| !facts.entries.contains_key(id));
        for id in entries {
            if let Some((_, time_ms, entry)) = finder.find(&id)? {
                facts.add_entry(id.clone(), *time_ms, as_named(entry, &id));
            }
        }
        for id in &refunded_holds {
            facts.refunded.extend(source.refund_total(id, 0..=source.head())?.map(|total| (id.clone(), total)));
        }
        // A single capture or void does not name its accounts, on which access to it depends.
        let operations = facts.entries.values().map(|recorded| &recorded.entry.request.operation);
        refunded_holds.extend(operations.filter_map(Operation::ended_hold_of_single_verb).cloned());
        for id in refunded_holds {
            facts.holds.extend(finder.hold(&id)?.map(|hold| (id, hold)));
        }
        // A hold's money moved on the value date of its capture, which a refund must not precede.
        for (id, _) in &self.payments {
            if let Some(capture) = facts.holds.get(id).and_then(|hold| hold.ended_by.clone())
                && !facts.entries.contains_key(&capture)
                && let Some((_, time_ms, entry)) = finder.find(&capture)?
            {
                facts.add_entry(capture, *time_ms, entry.clone());
            }
        }
        Ok(facts)
    }
}

fn too_large() -> Error {
    Error::failed(
        FailKind::Usage,
        "bad_argument",
        "the steps refer to more data than one transaction can hold; split the transaction",
    )
}

/// An entry, or under the id of one of its holds only that step: the holds of one transaction must not each repeat it.
fn as_named(Entry { request, outcome }: &Entry, id: &RequestId) -> Entry {
    let operation = match request.transaction().filter(|_| request.id != *id) {
        None => request.operation.clone(),
        Some(all) => {
            let steps = all.steps.iter().filter(|step| matches!(step, Step::Hold { id: placed, .. } if placed == id));
            Operation::Transaction(Box::new(Transaction::new(steps.cloned().collect(), Vec::new())))
        }
    };
    let date = request.date.filter(|_| request.id == *id);
    let by = request.by.clone();
    let metadata = request.metadata.clone();
    Entry { request: Request { id: request.id.clone(), date, by, metadata, operation, limit: None }, outcome: *outcome }
}

/// Finds entries and holds by id. It keeps the last entry, because steps often refer to the holds of one transaction.
pub(crate) struct Finder<'a, S> {
    source: &'a S,
    last: Option<(Position, u64, Entry)>,
}

impl<'a, S: Source> Finder<'a, S> {
    pub fn new(source: &'a S) -> Self {
        Self { source, last: None }
    }

    pub fn find(&mut self, id: &RequestId) -> Result<Option<&(Position, u64, Entry)>, Error> {
        if !self.last.as_ref().is_some_and(|(.., entry)| entry.ids().any(|own| own == id)) {
            self.last = self.source.find(id)?;
        }
        Ok(self.last.as_ref())
    }

    pub fn hold(&mut self, id: &RequestId) -> Result<Option<Pending>, Error> {
        // A hold without a row is still as it was placed.
        Ok(match self.source.changed_hold(id, 0..=self.source.head())? {
            None => self
                .find(id)?
                .and_then(|(_, time_ms, placing)| RelatedHold::placed_by(placing, id, *time_ms))
                .map(|hold| hold.pending),
            changed => changed,
        })
    }
}
