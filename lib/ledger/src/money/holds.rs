//! Holds (pending transfers): funds that one or more accounts reserve until the hold is posted, voided or expires.
//!
//! Each hold has a leaf in the state tree until it finishes, or permanently below feature level 3. Held amounts and the
//! expiry order are derived from the holds. All times are block times.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::amount::Balance;
use super::asset::Money;
use super::hold_lists::{HoldList, HoldLists};
use super::payers::Payers;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::chain::violation::Violation;
use crate::collections::map::Map;
use crate::hash::Hash;
use crate::names::{Account, Author, NameError, RequestId};

/// The most holds that expire at the start of one block. The rest expire in later blocks.
pub const EXPIRED_PER_BLOCK: usize = 4_096;

const PENDING_DOMAIN: &[u8] = b"raftbank/pending/1\n";

/// The status of a hold. Only [`PendingStatus::Pending`] changes, and only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PendingStatus {
    /// Open: the funds are reserved.
    Pending,
    /// Captured: the funds were moved.
    Posted,
    /// Released by a request.
    Voided,
    /// Released by its timeout.
    Expired,
}

impl PendingStatus {
    const ALL: [Self; 4] = [Self::Pending, Self::Posted, Self::Voided, Self::Expired];

    /// The canonical byte.
    pub fn byte(self) -> u8 {
        match self {
            Self::Pending => 0,
            Self::Posted => 1,
            Self::Voided => 2,
            Self::Expired => 3,
        }
    }

    /// The stable name in JSON.
    pub fn code(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Posted => "posted",
            Self::Voided => "voided",
            Self::Expired => "expired",
        }
    }
}

/// A hold. Its id is that of the request or transaction step that placed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// The current status.
    pub status: PendingStatus,
    /// The deadline in Unix milliseconds. The hold is expired in any block of this time or later.
    pub expires_ms: u64,
    /// The payers.
    pub from: Payers,
    /// The payee.
    pub to: Account,
    /// The amount that is still reserved, or that was when the hold ended.
    pub amount: Money,
    /// The sum of its captures in minor units. With partial captures, it can be positive in any status.
    pub posted: u64,
    /// The part of `posted` that partial captures moved.
    pub partial: u64,
    /// The request that posted or voided it.
    pub ended_by: Option<RequestId>,
    /// For four-eyes approval: the hold's author, who may not post it.
    pub not_by: Option<Author>,
}

impl Pending {
    /// Creates an open hold on one account.
    pub fn new(from: Account, to: Account, amount: Money, expires_ms: u64) -> Self {
        Self::of_payers(Payers::One(from), to, amount, expires_ms)
    }

    /// Creates an open hold. The parts of several payers must add up to `amount`.
    pub fn of_payers(from: Payers, to: Account, amount: Money, expires_ms: u64) -> Self {
        let status = PendingStatus::Pending;
        Self { status, expires_ms, from, to, amount, posted: 0, partial: 0, ended_by: None, not_by: None }
    }

    /// Canonical bytes, the value in the state tree: status, deadline, payers, payee, amount, posted amount,
    /// `ended_by`, `not_by`, and `partial` unless it is 0.
    pub fn encode(&self) -> Vec<u8> {
        let ended_by = self.ended_by.as_ref().map_or("", RequestId::as_str);
        let mut out = Vec::new();
        out.push(self.status.byte());
        out.extend_from_slice(&self.expires_ms.to_be_bytes());
        self.from.encode_into(&mut out);
        put_text8(&mut out, self.to.as_str());
        self.amount.encode_into(&mut out);
        out.extend_from_slice(&self.posted.to_be_bytes());
        put_text8(&mut out, ended_by);
        put_text8(&mut out, self.not_by.as_ref().map_or("", Author::as_str));
        if self.partial > 0 {
            out.extend_from_slice(&self.partial.to_be_bytes());
        }
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Pending::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let status = reader.u8("status")?;
        let mut pending = Self {
            status: PendingStatus::ALL
                .into_iter()
                .find(|known| known.byte() == status)
                .ok_or_else(|| DecodeError::field("status", format!("unknown value {status}")))?,
            expires_ms: reader.u64("end")?,
            from: Payers::read(&mut reader)?,
            to: read_name(&mut reader, "to", Account::parse)?,
            amount: Money::read(&mut reader)?,
            posted: reader.u64("posted")?,
            partial: 0,
            ended_by: optional(&mut reader, "ended by", RequestId::parse)?,
            not_by: optional(&mut reader, "author", Author::parse)?,
        };
        if !reader.0.is_empty() {
            pending.partial = reader.u64("partial")?;
            if !(1..=pending.posted).contains(&pending.partial) {
                return Err(DecodeError::field("partial", "must be positive, and at most the posted amount"));
            }
        }
        if pending.from.are_several() && !pending.is_sum_of_parts() {
            return Err(DecodeError::field("sources", "their parts do not add up to the hold"));
        }
        reader.end()?;
        Ok(pending)
    }

    /// True while the funds are reserved.
    pub fn is_open(&self) -> bool {
        self.status == PendingStatus::Pending
    }
}

fn read_name<T>(
    reader: &mut Reader<'_>,
    field: &'static str,
    parse: impl FnOnce(&str) -> Result<T, NameError>,
) -> Result<T, DecodeError> {
    parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}

/// Reads a name, where the empty string means `None`.
fn optional<T>(
    reader: &mut Reader<'_>,
    field: &'static str,
    parse: impl FnOnce(&str) -> Result<T, NameError>,
) -> Result<Option<T>, DecodeError> {
    read_name(reader, field, |text| if text.is_empty() { Ok(None) } else { parse(text).map(Some) })
}

/// Returns a hold's key in the state tree.
pub fn pending_key(id: &RequestId) -> Hash {
    Hash::of(&[PENDING_DOMAIN, id.as_str().as_bytes()])
}

/// A block's changes to holds. Empty for most blocks.
#[derive(Clone, Debug, Default)]
pub(crate) struct HoldChanges {
    pub rows: BTreeMap<RequestId, Pending>,
    /// The new held amounts, including zeros.
    pub held: BTreeMap<Account, Balance>,
}

/// The open holds and the finished ones that are not evicted yet, indexed by deadline and payer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pendings {
    rows: Map<RequestId, Pending>,
    /// The open holds by deadline.
    due: BTreeSet<(u64, RequestId)>,
    /// When those of each account are due.
    lists: HoldLists,
    /// The expired holds by deadline. They all precede those in `due`.
    expired: BTreeSet<(u64, RequestId)>,
    /// The held amount of each account. Zeros are omitted.
    held: Map<Account, Balance>,
}

impl Pendings {
    /// Builds the indexes over these holds, whose ids must differ.
    pub fn of<'a>(rows: impl IntoIterator<Item = (&'a RequestId, &'a Pending)>) -> Self {
        let mut all = Self::default();
        for (id, hold) in rows {
            all.restore(id.clone(), hold.clone());
        }
        all
    }

    /// See [`State::salt_tables`](crate::State::salt_tables).
    pub(crate) fn salt(&mut self, salt: u64) {
        self.rows.salt(salt);
        self.held.salt(salt);
    }

    /// Adds a stored hold that is not here yet.
    pub(crate) fn restore(&mut self, id: RequestId, hold: Pending) {
        self.index(&id, &hold);
        for (payer, held) in hold.held_by_payer().filter(|(_, held)| *held > 0) {
            self.held.insert(payer.clone(), self.held(payer) + held);
        }
        self.rows.insert(id, hold);
    }

    /// Files a hold under its deadline, according to its status.
    fn index(&mut self, id: &RequestId, hold: &Pending) {
        let key = (hold.expires_ms, id.clone());
        if hold.is_open() {
            self.due.insert(key);
            self.lists.add(hold);
        } else if hold.status == PendingStatus::Expired {
            self.expired.insert(key);
        }
    }

    /// Returns a hold in any status.
    pub fn get(&self, id: &RequestId) -> Option<&Pending> {
        self.rows.get(id)
    }

    /// Sorts all holds by id.
    pub fn rows(&self) -> BTreeMap<&RequestId, &Pending> {
        self.rows.sorted()
    }

    /// Returns all holds, for a caller that needs no order.
    pub(crate) fn table(&self) -> &Map<RequestId, Pending> {
        &self.rows
    }

    /// Returns the deadline and id of each open hold, in expiry order.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = &(u64, RequestId)> {
        self.due.iter()
    }

    /// Returns the open holds in expiry order.
    pub fn open(&self) -> impl Iterator<Item = (&RequestId, &Pending)> {
        self.due.iter().filter_map(|(_, id)| self.rows.get_key_value(id))
    }

    /// Returns the open holds in expiry order, starting after a deadline and id.
    pub fn open_after(&self, after: Option<&(u64, RequestId)>) -> impl Iterator<Item = (&RequestId, &Pending)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.due.range((from, Bound::Unbounded)).filter_map(|(_, id)| self.rows.get_key_value(id))
    }

    /// Like [`Pendings::open_after`], but only with the deadlines that some hold of these lists has. The caller filters
    /// the holds that share such a deadline.
    pub fn candidates<'a>(
        &'a self,
        lists: &[HoldList],
        after: Option<&'a (u64, RequestId)>,
    ) -> impl Iterator<Item = (&'a RequestId, &'a Pending)> + use<'a> {
        self.lists.deadlines(lists, after.map_or(0, |(ms, _)| *ms)).flat_map(move |deadline| {
            // No hold has that id.
            let start = (deadline, RequestId::BEFORE_ALL);
            let from = after.filter(|after| **after > start).unwrap_or(&start);
            let due = self.due.range((Bound::Excluded(from), Bound::Unbounded));
            due.take_while(move |(ms, _)| *ms == deadline).filter_map(|(_, id)| self.rows.get_key_value(id))
        })
    }

    /// Returns the holds that reached their deadline without being posted or voided, in expiry order. Starts after
    /// `after` (without an id, after that millisecond) and ends at `until_ms`, which the chain must have reached.
    ///
    /// Some may still be marked open, because only [`EXPIRED_PER_BLOCK`] expire per block. Those can no longer be used.
    pub fn expired(
        &self,
        after: (u64, Option<RequestId>),
        until_ms: u64,
    ) -> impl Iterator<Item = (&RequestId, &Pending)> {
        let from = match after {
            (ms, Some(id)) => Bound::Excluded((ms, id)),
            (ms, None) => Bound::Included((ms.saturating_add(1), RequestId::BEFORE_ALL)),
        };
        let [expired, due] = [&self.expired, &self.due].map(|keys| keys.range((from.clone(), Bound::Unbounded)));
        let keys = expired.chain(due).take_while(move |(expires_ms, _)| *expires_ms <= until_ms);
        keys.filter_map(|(_, id)| self.rows.get_key_value(id))
    }

    /// Returns the sum of an account's open holds.
    pub fn held(&self, account: &Account) -> Balance {
        self.held.get(account).copied().unwrap_or(0)
    }

    /// Returns the accounts with open holds and their held amounts, in name order.
    pub fn holders(&self) -> impl Iterator<Item = (&Account, Balance)> {
        self.held.sorted().into_iter().map(|(account, held)| (account, *held))
    }

    /// Checks that each account's held amount is the sum of its open holds.
    ///
    /// # Errors
    /// Names the first account for which it is not.
    pub fn check(&self) -> Result<(), Violation> {
        let mut derived: BTreeMap<&Account, Balance> = self.held.unordered().map(|(payer, _)| (payer, 0)).collect();
        for (payer, held) in self.rows.unordered().flat_map(|(_, hold)| hold.held_by_payer()) {
            *derived.entry(payer).or_default() += held;
        }
        for (account, expected) in derived {
            let held = self.held(account);
            if held != expected {
                return Err(Violation::Held { account: account.to_string(), held, expected });
            }
        }
        Ok(())
    }

    /// Checks a block's held amounts against the holds that it changes.
    ///
    /// # Errors
    /// An amount is negative, or is not the sum of the open holds.
    pub(crate) fn check_changes(&self, changes: &HoldChanges) -> Result<(), Violation> {
        let mut expected: BTreeMap<&Account, Balance> = BTreeMap::new();
        for (id, hold) in &changes.rows {
            let before = self.rows.get(id).into_iter().flat_map(Pending::held_by_payer);
            for (payer, change) in hold.held_by_payer().chain(before.map(|(payer, held)| (payer, -held))) {
                *expected.entry(payer).or_insert_with(|| self.held(payer)) += change;
            }
        }
        for account in changes.held.keys().chain(expected.keys().copied()) {
            let held = changes.held.get(account).copied().unwrap_or_else(|| self.held(account));
            let expected = expected.get(account).copied().unwrap_or_else(|| self.held(account));
            if held != expected || held < 0 {
                return Err(Violation::Held { account: account.to_string(), held, expected });
            }
        }
        Ok(())
    }

    /// Forgets a hold that has finished.
    pub(crate) fn evict(&mut self, id: &RequestId) {
        if let Some(hold) = self.rows.remove(id) {
            assert!(!hold.is_open(), "only finished holds are archived");
            self.expired.remove(&(hold.expires_ms, id.clone()));
        }
    }

    /// Applies a block's changes.
    pub(crate) fn adopt(&mut self, changes: &HoldChanges) {
        for (id, hold) in &changes.rows {
            if let Some(before) = self.rows.insert(id.clone(), hold.clone())
                && self.due.remove(&(before.expires_ms, id.clone()))
            {
                self.lists.remove(&before);
            }
            self.index(id, hold);
        }
        for (account, held) in &changes.held {
            match held {
                0 => self.held.remove(account),
                _ => self.held.insert(account.clone(), *held),
            };
        }
    }
}
