//! The pending transfers while a block is executed, and what it changes in them.

use std::collections::BTreeMap;

use super::{EXPIRED_PER_BLOCK, Pending, PendingStatus, Pendings};
use crate::amount::Balance;
use crate::archive::Fetched;
use crate::ledger::Executed;
use crate::names::{Account, RequestId};
use crate::outcome::Refusal;

/// What a block changes in pending transfers. Empty for most blocks.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingChanges {
    pub rows: BTreeMap<RequestId, Pending>,
    /// New sums, 0 included.
    pub held: BTreeMap<Account, Balance>,
}

/// What a block had changed in one hold and its payer, before a step that may have to be undone.
#[derive(Debug)]
pub(crate) struct PendingUndo {
    row: (RequestId, Option<Pending>),
    held: (Account, Option<Balance>),
}

/// The pending transfers while a block is executed: over those of the bank and of the blocks below (the oldest first).
/// Costs nothing but a look at empty maps while nobody holds anything.
#[derive(Debug)]
pub(crate) struct PendingRun<'a> {
    base: &'a Pendings,
    fetched: &'a Fetched,
    under: &'a [&'a Executed],
    time_ms: u64,
    pub changes: PendingChanges,
}

impl<'a> PendingRun<'a> {
    /// Begins a block of this time: what is due expires first.
    pub fn new(base: &'a Pendings, fetched: &'a Fetched, under: &'a [&'a Executed], time_ms: u64) -> Self {
        let mut run = Self { base, fetched, under, time_ms, changes: PendingChanges::default() };
        for (_, id) in run.due() {
            run.close(&id, PendingStatus::Expired, 0, None);
        }
        run
    }

    /// The open transfers whose time is over, in order of that time and of their ids, as many as expire in one block.
    fn due(&self) -> Vec<(u64, RequestId)> {
        // What the blocks below have changed, the newest of each. A transfer that is open there was made there.
        let mut below: BTreeMap<&RequestId, &Pending> = BTreeMap::new();
        for executed in self.under {
            below.extend(&executed.effects.pendings.rows);
        }
        let time = self.time_ms;
        let still = self.base.due.iter().take_while(|(expires_ms, _)| *expires_ms <= time);
        let still = still.filter(|(_, id)| !below.contains_key(id)).take(EXPIRED_PER_BLOCK).cloned();
        let made = below.iter().filter(|(_, pending)| pending.is_open() && pending.expires_ms <= time);
        let mut due: Vec<_> = still.chain(made.map(|(id, pending)| (pending.expires_ms, (*id).clone()))).collect();
        due.sort_unstable();
        due.truncate(EXPIRED_PER_BLOCK);
        due
    }

    /// A hold in any status.
    pub fn get(&self, id: &RequestId) -> Option<&Pending> {
        let below = || self.under.iter().rev().find_map(|below| below.effects.pendings.rows.get(id));
        let archived = || self.fetched.found.get(id)?.hold.as_ref();
        self.changes.rows.get(id).or_else(below).or_else(|| self.base.rows.get(id)).or_else(archived)
    }

    pub fn save(&self, id: &RequestId, payer: &Account) -> PendingUndo {
        let PendingChanges { rows, held } = &self.changes;
        PendingUndo { row: (id.clone(), rows.get(id).cloned()), held: (payer.clone(), held.get(payer).copied()) }
    }

    pub fn restore(&mut self, PendingUndo { row, held }: PendingUndo) {
        fn reset<K: Ord, V>(map: &mut BTreeMap<K, V>, (key, value): (K, Option<V>)) {
            match value {
                Some(value) => map.insert(key, value),
                None => map.remove(&key),
            };
        }
        reset(&mut self.changes.rows, row);
        reset(&mut self.changes.held, held);
    }

    /// What was moved of a transfer, in the smallest unit.
    pub fn posted(&self, id: &RequestId) -> u64 {
        self.get(id).map_or(0, |pending| pending.posted)
    }

    /// What the account holds.
    pub fn held(&self, account: &Account) -> Balance {
        let below = || self.under.iter().rev().find_map(|below| below.effects.pendings.held.get(account));
        let held = self.changes.held.get(account).or_else(below).or_else(|| self.base.held.get(account));
        held.copied().unwrap_or(0)
    }

    /// Changes what the account holds.
    pub fn hold(&mut self, account: &Account, change: Balance) {
        let held = self.held(account) + change;
        self.changes.held.insert(account.clone(), held);
    }

    /// Reserves money for a transfer. Its time is counted from this block's.
    pub fn open(&mut self, id: &RequestId, pending: Pending) {
        let expires_ms = self.time_ms.saturating_add(pending.expires_ms);
        self.hold(&pending.from, pending.amount.into());
        self.changes.rows.insert(id.clone(), Pending { expires_ms, ..pending });
    }

    /// A transfer that can be posted or voided.
    ///
    /// # Errors
    /// Why it cannot.
    pub fn find(&self, id: &RequestId) -> Result<Pending, Refusal> {
        let pending = self.get(id).ok_or(Refusal::UnknownPending)?;
        match pending.status {
            PendingStatus::Posted => Err(Refusal::AlreadyPosted),
            PendingStatus::Voided => Err(Refusal::AlreadyVoided),
            PendingStatus::Expired => Err(Refusal::PendingExpired),
            // Due, and not among those that expired at the start of this block.
            PendingStatus::Pending if pending.expires_ms <= self.time_ms => Err(Refusal::PendingExpired),
            PendingStatus::Pending => Ok(pending.clone()),
        }
    }

    /// Ends a transfer that is open, by this request or by its time: its money is not held any more.
    pub fn close(&mut self, id: &RequestId, status: PendingStatus, posted: u64, by: Option<&RequestId>) {
        let Some(pending) = self.get(id).cloned() else { return };
        self.hold(&pending.from, -Balance::from(pending.amount));
        self.changes.rows.insert(id.clone(), Pending { status, posted, ended_by: by.cloned(), ..pending });
    }
}
