//! Pending transfers: money that an account reserves until the transfer is posted, voided, or its time is over.
//!
//! The state tree has a leaf for each, until it finishes; below feature level 3, for ever. What an account holds, and which
//! transfers are due next, is derived from them. Time is that of the chain: the time in the block's header.

mod run;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::amount::Balance;
use crate::asset::Money;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::names::{Account, Author, NameError, RequestId};
use crate::violation::Violation;
pub(crate) use run::{PendingChanges, PendingRun, PendingUndo};

/// Most pending transfers that expire at the start of one block; the rest follow in the next.
pub const EXPIRED_PER_BLOCK: usize = 4_096;

const PENDING_DOMAIN: &[u8] = b"raftbank/pending/1\n";

/// Where a pending transfer stands. Only [`PendingStatus::Pending`] changes, and only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PendingStatus {
    /// Its money is held.
    Pending,
    /// Its money was moved.
    Posted,
    /// Its money was freed by a request.
    Voided,
    /// Its money was freed because its time was over.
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

    /// The stable word in JSON.
    pub fn code(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Posted => "posted",
            Self::Voided => "voided",
            Self::Expired => "expired",
        }
    }
}

/// A pending transfer. Its id is that of the request that made it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Where it stands.
    pub status: PendingStatus,
    /// Unix milliseconds: the first block of this time or later finds it expired.
    pub expires_ms: u64,
    /// Who pays.
    pub from: Account,
    /// Who is paid.
    pub to: Account,
    /// What is held of the payer's balance while it is pending.
    pub amount: Money,
    /// What was moved, in the smallest unit: 0 unless it is posted.
    pub posted: u64,
    /// The request that posted or voided it.
    pub ended_by: Option<RequestId>,
    /// Who made it, if somebody else has to post it.
    pub not_by: Option<Author>,
}

impl Pending {
    /// One that holds its money.
    pub fn new(from: Account, to: Account, amount: Money, expires_ms: u64) -> Self {
        let status = PendingStatus::Pending;
        Self { status, expires_ms, from, to, amount, posted: 0, ended_by: None, not_by: None }
    }

    /// Canonical bytes, the value in the state tree: status, end of its time, from, to, amount, posted amount, id of the
    /// request that posted or voided it, and who must not post it.
    pub fn encode(&self) -> Vec<u8> {
        let ended_by = self.ended_by.as_ref().map_or("", RequestId::as_str);
        let mut out = Vec::new();
        out.push(self.status.byte());
        out.extend_from_slice(&self.expires_ms.to_be_bytes());
        put_text8(&mut out, self.from.as_str());
        put_text8(&mut out, self.to.as_str());
        self.amount.encode_into(&mut out);
        out.extend_from_slice(&self.posted.to_be_bytes());
        put_text8(&mut out, ended_by);
        put_text8(&mut out, self.not_by.as_ref().map_or("", Author::as_str));
        out
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`Pending::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let status = reader.u8("status")?;
        let pending = Self {
            status: PendingStatus::ALL
                .into_iter()
                .find(|known| known.byte() == status)
                .ok_or_else(|| DecodeError::field("status", format!("unknown value {status}")))?,
            expires_ms: reader.u64("end")?,
            from: read_name(&mut reader, "from", Account::parse)?,
            to: read_name(&mut reader, "to", Account::parse)?,
            amount: Money::read(&mut reader)?,
            posted: reader.u64("posted")?,
            ended_by: optional(&mut reader, "ended by", RequestId::parse)?,
            not_by: optional(&mut reader, "author", Author::parse)?,
        };
        reader.end()?;
        Ok(pending)
    }

    /// True while its money is held.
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

/// The same where an empty text stands for none.
fn optional<T>(
    reader: &mut Reader<'_>,
    field: &'static str,
    parse: impl FnOnce(&str) -> Result<T, NameError>,
) -> Result<Option<T>, DecodeError> {
    read_name(reader, field, |text| if text.is_empty() { Ok(None) } else { parse(text).map(Some) })
}

/// The key in the state tree of a pending transfer.
pub fn pending_key(id: &RequestId) -> Hash {
    Hash::of(&[PENDING_DOMAIN, id.as_str().as_bytes()])
}

/// The open holds, the finished ones that are not evicted yet, and what is derived from them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pendings {
    rows: BTreeMap<RequestId, Pending>,
    /// The open ones, by the end of their time.
    due: BTreeSet<(u64, RequestId)>,
    /// The expired ones, by the end of their time. It was over before that of all in `due`.
    expired: BTreeSet<(u64, RequestId)>,
    /// What each account holds; none that holds nothing.
    held: BTreeMap<Account, Balance>,
}

impl Pendings {
    /// From rows that a store has kept.
    pub fn new(rows: BTreeMap<RequestId, Pending>) -> Self {
        let mut all = Self::default();
        for (id, pending) in &rows {
            all.sort_in(id, pending);
            if pending.is_open() {
                *all.held.entry(pending.from.clone()).or_default() += Balance::from(pending.amount);
            }
        }
        Self { rows, ..all }
    }

    /// Puts a transfer where its status belongs.
    fn sort_in(&mut self, id: &RequestId, pending: &Pending) {
        let place = (pending.expires_ms, id.clone());
        if pending.is_open() {
            self.due.insert(place);
            return;
        }
        self.due.remove(&place);
        if pending.status == PendingStatus::Expired {
            self.expired.insert(place);
        }
    }

    /// A pending transfer, whatever became of it.
    pub fn get(&self, id: &RequestId) -> Option<&Pending> {
        self.rows.get(id)
    }

    /// All of them, in order of their ids.
    pub fn rows(&self) -> &BTreeMap<RequestId, Pending> {
        &self.rows
    }

    /// The open ones, in the order in which they expire.
    pub fn open(&self) -> impl Iterator<Item = (&RequestId, &Pending)> {
        self.due.iter().filter_map(|(_, id)| self.rows.get_key_value(id))
    }

    /// The same behind this place.
    pub fn open_after(&self, after: Option<&(u64, RequestId)>) -> impl Iterator<Item = (&RequestId, &Pending)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.due.range((from, Bound::Unbounded)).filter_map(|(_, id)| self.rows.get_key_value(id))
    }

    /// Those whose time ended before anybody posted or voided them, in the order in which it ended: behind this place (without
    /// an id, behind that millisecond), up to `until_ms`, which the chain must have reached.
    ///
    /// Some may still be open. Not more than [`EXPIRED_PER_BLOCK`] expire in one block, and the others can't be used any more.
    pub fn expired(
        &self,
        after: (u64, Option<RequestId>),
        until_ms: u64,
    ) -> impl Iterator<Item = (&RequestId, &Pending)> {
        let from = match after {
            (ms, Some(id)) => Bound::Excluded((ms, id)),
            (ms, None) => Bound::Included((ms.saturating_add(1), RequestId::BEFORE_ALL)),
        };
        let [expired, due] = [&self.expired, &self.due].map(|places| places.range((from.clone(), Bound::Unbounded)));
        let places = expired.chain(due).take_while(move |(expires_ms, _)| *expires_ms <= until_ms);
        places.filter_map(|(_, id)| self.rows.get_key_value(id))
    }

    /// What the account holds for open ones.
    pub fn held(&self, account: &Account) -> Balance {
        self.held.get(account).copied().unwrap_or(0)
    }

    /// All accounts that hold something, in order.
    pub fn holders(&self) -> impl Iterator<Item = (&Account, Balance)> {
        self.held.iter().map(|(account, held)| (account, *held))
    }

    /// Checks that what accounts hold is the sum of their open transfers.
    ///
    /// # Errors
    /// The first account of which that is not true.
    pub fn check(&self) -> Result<(), Violation> {
        let derived = Self::new(self.rows.clone());
        for account in self.held.keys().chain(derived.held.keys()) {
            let (held, expected) = (self.held(account), derived.held(account));
            if held != expected {
                return Err(Violation::Held { account: account.to_string(), held, expected });
            }
        }
        Ok(())
    }

    /// Checks a block's changes against the transfers they come from.
    ///
    /// # Errors
    /// A sum that is not that of the open transfers, or below 0.
    pub(crate) fn check_changes(&self, changes: &PendingChanges) -> Result<(), Violation> {
        let mut expected: BTreeMap<&Account, Balance> = BTreeMap::new();
        for (id, pending) in &changes.rows {
            let was_open = self.rows.get(id).is_some_and(Pending::is_open);
            let change = Balance::from(pending.is_open()) - Balance::from(was_open);
            let sum = expected.entry(&pending.from).or_insert_with(|| self.held(&pending.from));
            *sum += change * Balance::from(pending.amount);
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

    /// Makes a block's changes so.
    pub(crate) fn adopt(&mut self, changes: PendingChanges) {
        for (id, pending) in changes.rows {
            self.sort_in(&id, &pending);
            self.rows.insert(id, pending);
        }
        for (account, held) in changes.held {
            match held {
                0 => self.held.remove(&account),
                _ => self.held.insert(account, held),
            };
        }
    }
}
