//! The holds as a block in progress sees them, including their expiry.

use std::collections::BTreeMap;

use arrayvec::ArrayVec;

use super::Executed;
use crate::chain::archive::Fetched;
use crate::money::amount::Balance;
use crate::money::holds::{EXPIRED_PER_BLOCK, HoldChanges, Pending, PendingStatus, Pendings};
use crate::money::outcome::Refusal;
use crate::money::request::SOURCES_MAX;
use crate::names::{Account, RequestId};

/// One of the overlay's entries, saved before a step that may be rolled back.
#[derive(Debug)]
pub(super) enum HoldUndo {
    Row(Box<(RequestId, Option<Pending>)>),
    Held(Account, Option<Balance>),
}

/// A block's changes to holds, layered over the ledger and the uncommitted `parents` (oldest first). Without
/// holds, it costs only lookups in empty maps.
#[derive(Debug)]
pub(super) struct HoldOverlay<'a> {
    base: &'a Pendings,
    fetched: &'a Fetched,
    /// Only of the parents that change holds.
    parents: Vec<&'a HoldChanges>,
    time_ms: u64,
    pub changes: HoldChanges,
}

impl<'a> HoldOverlay<'a> {
    /// Starts a block at `time_ms` by expiring the holds that are due.
    pub fn new(base: &'a Pendings, fetched: &'a Fetched, parents: &'a [&'a Executed], time_ms: u64) -> Self {
        let parents = parents.iter().map(|parent| &parent.effects.holds);
        let parents = parents.filter(|holds| !holds.rows.is_empty() || !holds.held.is_empty()).collect();
        let mut run = Self { base, fetched, parents, time_ms, changes: HoldChanges::default() };
        for (_, id) in run.due() {
            let hold = run.get(&id).expect("a hold that is due exists").clone();
            run.put(&id, Pending { status: PendingStatus::Expired, ..hold });
        }
        run
    }

    /// Returns up to [`EXPIRED_PER_BLOCK`] open holds whose deadline has passed, ordered by deadline and id.
    fn due(&self) -> Vec<(u64, RequestId)> {
        let time = self.time_ms;
        let is_changed_from =
            |first: usize, id| self.parents[first..].iter().any(|parent| parent.rows.contains_key(id));
        let committed = self.base.deadlines().take_while(|(expires_ms, _)| *expires_ms <= time);
        let mut due: Vec<_> =
            committed.filter(|(_, id)| !is_changed_from(0, id)).take(EXPIRED_PER_BLOCK).cloned().collect();
        for (position, parent) in self.parents.iter().enumerate() {
            let placed = parent.rows.iter().filter(|(_, hold)| hold.is_open() && hold.expires_ms <= time);
            let still_open = placed.filter(|(id, _)| !is_changed_from(position + 1, id));
            due.extend(still_open.map(|(id, hold)| (hold.expires_ms, id.clone())));
        }
        due.sort_unstable();
        due.truncate(EXPIRED_PER_BLOCK);
        due
    }

    /// A hold in any status.
    pub fn get(&self, id: &RequestId) -> Option<&Pending> {
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.rows.get(id));
        let archived = || self.fetched.found.get(id)?.hold.as_ref();
        self.changes.rows.get(id).or_else(uncommitted).or_else(|| self.base.get(id)).or_else(archived)
    }

    /// What restores a hold and the held amounts of its payers.
    pub fn save<'p>(
        &self,
        id: &RequestId,
        payers: impl Iterator<Item = &'p Account>,
    ) -> impl Iterator<Item = HoldUndo> {
        let HoldChanges { rows, held } = &self.changes;
        let row = HoldUndo::Row(Box::new((id.clone(), rows.get(id).cloned())));
        payers.map(|payer| HoldUndo::Held(payer.clone(), held.get(payer).copied())).chain([row])
    }

    pub fn restore(&mut self, undo: HoldUndo) {
        fn reset<K: Ord, V>(map: &mut BTreeMap<K, V>, (key, value): (K, Option<V>)) {
            match value {
                Some(value) => map.insert(key, value),
                None => map.remove(&key),
            };
        }
        match undo {
            HoldUndo::Row(row) => reset(&mut self.changes.rows, *row),
            HoldUndo::Held(payer, held) => reset(&mut self.changes.held, (payer, held)),
        }
    }

    /// Returns a hold's captured amount in minor units.
    pub fn posted(&self, id: &RequestId) -> u64 {
        self.get(id).map_or(0, |hold| hold.posted)
    }

    /// Returns the sum of an account's open holds.
    #[inline]
    pub fn held(&self, account: &Account) -> Balance {
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.held.get(account));
        self.changes.held.get(account).or_else(uncommitted).copied().unwrap_or_else(|| self.base.held(account))
    }

    /// Adjusts an account's held amount.
    pub fn add_held(&mut self, account: &Account, change: Balance) {
        let held = self.held(account) + change;
        self.changes.held.insert(account.clone(), held);
    }

    /// Places a hold. `hold.expires_ms` is its timeout, relative to the block time.
    pub fn open(&mut self, id: &RequestId, hold: Pending) {
        let expires_ms = self.time_ms.saturating_add(hold.expires_ms);
        for (payer, held) in hold.held_by_payer().filter(|(_, held)| *held > 0) {
            self.add_held(payer, held);
        }
        self.changes.rows.insert(id.clone(), Pending { expires_ms, ..hold });
    }

    /// Returns a hold that can be posted, voided or adjusted.
    ///
    /// # Errors
    /// The hold is unknown or finished.
    pub fn find(&self, id: &RequestId) -> Result<Pending, Refusal> {
        let hold = self.get(id).ok_or(Refusal::UnknownPending)?;
        match hold.status {
            PendingStatus::Posted => Err(Refusal::AlreadyPosted),
            PendingStatus::Voided => Err(Refusal::AlreadyVoided),
            PendingStatus::Expired => Err(Refusal::PendingExpired),
            // Due, but beyond the limit of expiries for this block.
            PendingStatus::Pending if hold.expires_ms <= self.time_ms => Err(Refusal::PendingExpired),
            PendingStatus::Pending => Ok(hold.clone()),
        }
    }

    /// Replaces an open hold, and updates the held amounts of its payers.
    pub fn put(&mut self, id: &RequestId, hold: Pending) {
        let before = self.get(id).into_iter().flat_map(Pending::held_by_payer);
        let before: ArrayVec<Balance, SOURCES_MAX> = before.map(|(_, held)| held).collect();
        for ((payer, held), before) in hold.held_by_payer().zip(before) {
            if held != before {
                self.add_held(payer, held - before);
            }
        }
        self.changes.rows.insert(id.clone(), hold);
    }
}
