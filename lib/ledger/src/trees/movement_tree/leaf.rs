//! What a leaf of the movement tree states, and its canonical bytes.

use crate::bytes::{DecodeError, put_bytes16, put_text8};
use crate::chain::block::{Entry, put_entry};
use crate::day::Day;
use crate::money::asset::Money;
use crate::money::holds::Pending;
use crate::money::lines::{self, EntryLine, HoldRef, LineKind};
use crate::money::outcome::Outcome;
use crate::money::request::{Leg, MEMO_BYTES_MAX, Operation, Request};
use crate::names::{Account, RequestId};

const FORCED: u8 = 0x80;

/// Money that a committed request moved, reserved or released. It has no step number, which would count other steps.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MovementRecord {
    /// What happened to the amount.
    pub kind: LineKind,
    /// Whether its step ignored the payer's funds and freeze.
    pub is_forced: bool,
    /// Payer, payee, amount, and the memo of its own step.
    pub leg: Leg,
    /// The hold that it places, captures, adjusts or voids, or whose capture it refunds.
    pub hold: Option<RequestId>,
    /// The payment or hold that it refunds.
    pub refunds: Option<RequestId>,
}

impl MovementRecord {
    /// A movement that is not forced and names no id.
    ///
    /// # Errors
    /// The memo is too long.
    pub fn new(kind: LineKind, leg: Leg) -> Result<Self, DecodeError> {
        if leg.memo.len() > MEMO_BYTES_MAX {
            return Err(DecodeError::field("memo", format!("at most {MEMO_BYTES_MAX} bytes are allowed")));
        }
        Ok(Self { kind, is_forced: false, leg, hold: None, refunds: None })
    }

    /// All movements of an entry; none if it was refused. A single capture or void has one only with its `hold`.
    pub fn all_of(entry: &Entry, hold: Option<&Pending>) -> Vec<Self> {
        let mut all = Vec::new();
        if entry.outcome == Outcome::Committed {
            for_each_movement(&entry.request, hold, |line| {
                let EntryLine { kind, is_forced, from, to, amount, memo, hold, refunds, .. } = line;
                let leg = Leg { from: from.into_owned(), to: to.into_owned(), amount, memo: memo.to_owned() };
                all.push(Self { kind, is_forced, leg, hold: hold.cloned(), refunds: refunds.cloned() });
            });
        }
        all
    }
}

/// Whose movements a leaf has.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Subject {
    /// Those of one account in a request.
    Account {
        /// The payer or payee of each.
        account: Account,
        /// The request's id.
        id: RequestId,
        /// Its value date, unless that is the day of its block.
        date: Option<Day>,
    },
    /// That of a single capture, with its whole entry.
    Entry(Box<Entry>),
}

/// The statement that a movement receipt proves.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MovementLeaf {
    /// The entry's position in its block.
    pub index: u32,
    /// Whose movements these are.
    pub subject: Subject,
    /// All of them, in the order of execution.
    pub movements: Vec<MovementRecord>,
}

impl MovementLeaf {
    /// A leaf as a receipt states it.
    pub fn new(index: u32, subject: Subject, movements: Vec<MovementRecord>) -> Self {
        Self { index, subject, movements }
    }

    /// The leaf of an account in an entry or, without an account, that of a single capture. `None` if there is no such
    /// leaf. `hold` is the one that a single capture or void has ended.
    pub fn of(index: u32, entry: &Entry, hold: Option<&Pending>, account: Option<&Account>) -> Option<Self> {
        let request = &entry.request;
        let mut movements = MovementRecord::all_of(entry, hold);
        let subject = match account {
            Some(account) => {
                movements.retain(|MovementRecord { leg, .. }| leg.from == *account || leg.to == *account);
                Subject::Account { account: account.clone(), id: request.id.clone(), date: request.date }
            }
            None if matches!(request.operation, Operation::Post { .. }) => Subject::Entry(Box::new(entry.clone())),
            None => return None,
        };
        (entry.has_movement_leaves() && !movements.is_empty()).then_some(Self { index, subject, movements })
    }

    /// The request's id.
    pub fn id(&self) -> &RequestId {
        match &self.subject {
            Subject::Account { id, .. } => id,
            Subject::Entry(entry) => &entry.request.id,
        }
    }

    /// The request's value date, unless that is the day of its block.
    pub fn date(&self) -> Option<Day> {
        match &self.subject {
            Subject::Account { date, .. } => *date,
            Subject::Entry(entry) => entry.request.date,
        }
    }

    /// The account, unless the leaf has the whole entry.
    pub fn account(&self) -> Option<&Account> {
        if let Subject::Account { account, .. } = &self.subject { Some(account) } else { None }
    }

    /// The whole entry, unless the leaf is an account's.
    pub fn entry(&self) -> Option<&Entry> {
        if let Subject::Entry(entry) = &self.subject { Some(entry) } else { None }
    }

    /// Canonical bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        match &self.subject {
            Subject::Account { account, id, date } => put_account(&mut out, self.index, account, id, *date),
            Subject::Entry(entry) => put_entry_subject(&mut out, self.index, &entry.request, entry.outcome),
        }
        for MovementRecord { kind, is_forced, leg, hold, refunds } in &self.movements {
            let ids = [hold.as_ref(), refunds.as_ref()];
            put_movement(&mut out, (*kind, *is_forced), [&leg.from, &leg.to], leg.amount, &leg.memo, ids);
        }
        out
    }
}

/// The lines of a committed request. None inherits a memo, because execution does not know those of holds.
pub(super) fn for_each_movement<'a>(
    request: &'a Request,
    hold: Option<&'a Pending>,
    mut each: impl FnMut(EntryLine<'a>),
) {
    let with_own_memo = |mut line: EntryLine<'a>| {
        match &request.operation {
            Operation::Transaction(transaction) => line.memo = transaction.steps[line.step].memo(),
            Operation::Reverse { memo, .. } => line.memo = memo,
            _ => {}
        }
        each(line);
    };
    lines::of_request(request, Outcome::Committed, |_| hold.map(HoldRef::from), with_own_memo);
}

pub(super) fn put_account(out: &mut Vec<u8>, index: u32, account: &Account, id: &RequestId, date: Option<Day>) {
    out.extend_from_slice(&index.to_be_bytes());
    put_text8(out, account.as_str());
    put_text8(out, id.as_str());
    Day::put(date, out);
}

/// No account has an empty name, so neither kind of leaf can pass for the other.
pub(super) fn put_entry_subject(out: &mut Vec<u8>, index: u32, request: &Request, outcome: Outcome) {
    out.extend_from_slice(&index.to_be_bytes());
    put_text8(out, "");
    put_entry(out, request, outcome);
}

pub(super) fn put_movement(
    out: &mut Vec<u8>,
    (kind, is_forced): (LineKind, bool),
    accounts: [&Account; 2],
    amount: Money,
    memo: &str,
    ids: [Option<&RequestId>; 2],
) {
    out.push(kind as u8 | if is_forced { FORCED } else { 0 });
    for account in &accounts {
        put_text8(out, account.as_str());
    }
    amount.encode_into(out);
    put_bytes16(out, memo.as_bytes());
    for id in &ids {
        put_text8(out, id.map_or("", RequestId::as_str));
    }
}
