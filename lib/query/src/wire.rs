//! Converts the rows of reports to and from their wire form. The node and the client both use this module.

use raftbank_api::{AssetRow, LegRow, MovementRow, PaymentRow, PostingRow, RequestColumns};
use raftbank_ledger::{Account, Amount, Asset, Day, DecodeError, LineKind, Metadata, Money, Outcome, RequestId, Verb};

use crate::{Moved, Part, Payment, Posting};

pub(crate) fn invalid<E: ToString>(field: &'static str) -> impl Fn(E) -> DecodeError {
    move |why| DecodeError::Field { field, why: why.to_string() }
}

pub(crate) fn asset_row(asset: Asset) -> AssetRow {
    (asset.code().to_owned(), asset.decimals())
}

/// Parses an asset.
///
/// # Errors
/// Its code or number of decimals is invalid.
pub fn asset((code, decimals): &AssetRow) -> Result<Asset, DecodeError> {
    if code.is_empty() { Ok(Asset::NONE) } else { Asset::new(code, *decimals).map_err(invalid("asset")) }
}

/// Parses an account's name.
///
/// # Errors
/// The name is invalid.
pub fn account(name: &str) -> Result<Account, DecodeError> {
    Account::parse(name).map_err(invalid("account"))
}

/// Parses a day.
///
/// # Errors
/// The number is not `YYYYMMDD`.
pub fn day(number: u32) -> Result<Day, DecodeError> {
    Day::of_number(number).ok_or(number).map_err(invalid("date"))
}

fn money_row(money: Money) -> (u64, AssetRow) {
    (money.amount.get(), asset_row(money.asset))
}

fn money((units, code): &(u64, AssetRow)) -> Result<Money, DecodeError> {
    Ok(Money { amount: Amount::new(*units).map_err(invalid("amount"))?, asset: asset(code)? })
}

fn id(text: &str) -> Result<RequestId, DecodeError> {
    RequestId::parse(text).map_err(invalid("id"))
}

fn verb_byte(name: &str) -> u8 {
    Verb::named(name).expect("the name of a verb").byte()
}

fn kind(number: u8) -> Result<LineKind, DecodeError> {
    LineKind::ALL.get(usize::from(number)).copied().ok_or_else(|| DecodeError::Newer(format!("kind of step {number}")))
}

fn verb(byte: u8) -> Result<&'static str, DecodeError> {
    Verb::from_byte(byte).map(Verb::name).ok_or_else(|| DecodeError::Newer(format!("verb {byte}")))
}

pub(crate) fn pairs(metadata: &Metadata) -> Vec<(String, String)> {
    metadata.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

impl From<Posting> for PostingRow {
    fn from(posting: Posting) -> Self {
        let Posting { height, index, date, id, verb, by, .. } = posting;
        Self {
            request: RequestColumns { height, index, day: date.number(), id: id.into(), verb: verb_byte(verb), by },
            time_ms: posting.time_ms,
            outcome: posting.outcome.byte(),
            leg: posting.leg.map(|leg| u32::try_from(leg).expect("steps are bounded")),
            counterpart: posting.counterpart.map(String::from),
            amount: posting.amount.map(money_row),
            kind: posting.kind.map(|kind| kind as u8),
            hold: posting.pending.map(String::from),
            refunds: posting.reverses.map(String::from),
            refunded: posting.returned,
            memo: posting.memo,
            metadata: pairs(&posting.metadata),
            change: posting.change,
            balance: posting.balance,
            is_forced: posting.is_forced,
        }
    }
}

impl TryFrom<PostingRow> for Posting {
    type Error = DecodeError;

    fn try_from(row: PostingRow) -> Result<Self, DecodeError> {
        let request = row.request;
        let amount = row.amount.as_ref().map(money).transpose()?;
        let kind = row.kind.map(kind).transpose()?;
        let outcome = Outcome::from_byte(row.outcome)?;
        Ok(Self {
            height: request.height,
            index: request.index,
            leg: row.leg.map(|leg| leg as usize),
            time_ms: row.time_ms,
            date: day(request.day)?,
            id: id(&request.id)?,
            by: request.by,
            verb: verb(request.verb)?,
            kind,
            outcome,
            pending: row.hold.as_deref().map(id).transpose()?,
            amount,
            holds: amount.filter(|_| kind == Some(LineKind::Hold) && outcome == Outcome::Committed),
            reverses: row.refunds.as_deref().map(id).transpose()?,
            returned: row.refunded,
            counterpart: row.counterpart.as_deref().map(account).transpose()?,
            memo: row.memo,
            metadata: Metadata::merged(row.metadata),
            change: row.change,
            balance: row.balance,
            is_forced: row.is_forced,
        })
    }
}

impl From<Payment> for PaymentRow {
    fn from(payment: Payment) -> Self {
        let Payment { date, height, index, id, verb, by, pending, held_by, reverses, metadata, parts } = payment;
        let leg = |Part { from, to, amount, memo, is_forced }| LegRow {
            from: from.into(),
            to: to.into(),
            amount: money_row(amount),
            memo,
            is_forced,
        };
        Self {
            request: RequestColumns { height, index, day: date.number(), id: id.into(), verb: verb_byte(verb), by },
            hold: pending.map(String::from),
            held_by,
            refunds: reverses.map(String::from),
            metadata: pairs(&metadata),
            legs: parts.into_iter().map(leg).collect(),
        }
    }
}

impl TryFrom<PaymentRow> for Payment {
    type Error = DecodeError;

    fn try_from(
        PaymentRow { request, hold, held_by, refunds, metadata, legs }: PaymentRow,
    ) -> Result<Self, DecodeError> {
        let part = |LegRow { from, to, amount, memo, is_forced }| {
            Ok(Part { from: account(&from)?, to: account(&to)?, amount: money(&amount)?, memo, is_forced })
        };
        Ok(Self {
            date: day(request.day)?,
            height: request.height,
            index: request.index,
            id: id(&request.id)?,
            verb: verb(request.verb)?,
            by: request.by,
            pending: hold.as_deref().map(id).transpose()?,
            held_by,
            reverses: refunds.as_deref().map(id).transpose()?,
            metadata: Metadata::merged(metadata),
            parts: legs.into_iter().map(part).collect::<Result<_, DecodeError>>()?,
        })
    }
}

impl From<&Moved> for MovementRow {
    fn from(moved: &Moved) -> Self {
        let first_hold = moved.entry.request.operation.ended_hold();
        let hold = moved.related.iter().find(|hold| Some(&hold.id) == first_hold);
        Self {
            height: moved.height,
            index: moved.index,
            time_ms: moved.time_ms,
            entry: moved.entry.encode(),
            hold: hold.map(|hold| (hold.pending.encode(), hold.memo.clone())),
        }
    }
}
