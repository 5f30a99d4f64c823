//! Canonical bytes of an operation's arguments (`docs/reference/formats.md`).

use super::{
    KEY_BYTES_MAX, LEGS_MAX, LEGS_MIN, Leg, MEMO_BYTES_MAX, Metadata, Operation, Original, Transaction, VALUE_BYTES_MAX,
};
use crate::bytes::{DecodeError, Reader, put_bytes16, put_bytes32, put_text8};
use crate::chain::members::MemberChange;
use crate::day::Day;
use crate::money::amount::Amount;
use crate::money::asset::{Asset, Money};
use crate::money::totals::{Attestation, Prefix};
use crate::money::verb::{HAS_METADATA, Verb};
use crate::names::{Account, RequestId};

impl Operation {
    pub(super) fn put_arguments(&self, out: &mut Vec<u8>) {
        match self {
            Self::Open { account, asset, overdraft } | Self::Overdraft { account, asset, overdraft } => {
                put_terms(out, account, *asset, *overdraft);
            }
            Self::Close { account }
            | Self::Freeze { account }
            | Self::Unfreeze { account }
            | Self::Annotate { account } => put_text8(out, account.as_str()),
            Self::ClosePeriod { through: day } | Self::ReopenPeriod { from: day } => Day::put(Some(*day), out),
            Self::Transaction(transaction) => transaction.put_steps(out),
            Self::Attest(attestation) => put_text8(out, attestation.prefix.as_str()),
            Self::Asset(asset) => asset.encode_into(out),
            Self::Reverse { original, amount, memo } => {
                original.encode_into(out);
                out.extend_from_slice(&amount.map_or(0, |money| money.amount.get()).to_be_bytes());
                put_bytes16(out, memo.as_bytes());
            }
            Self::Transfer { from, to, amount, memo } => put_transfer(out, from, to, *amount, memo),
            Self::Credit { account, amount, memo } | Self::Debit { account, amount, memo } => {
                put_text8(out, account.as_str());
                amount.encode_into(out);
                put_bytes16(out, memo.as_bytes());
            }
            Self::Put { key, value } => {
                put_bytes16(out, key);
                put_bytes32(out, value);
            }
            Self::Linked { legs } => {
                let count = u16::try_from(legs.len()).expect("the length was checked on construction");
                out.extend_from_slice(&count.to_be_bytes());
                for Leg { from, to, amount, memo } in legs {
                    put_transfer(out, from, to, *amount, memo);
                }
            }
            Self::Pending { from, to, amount, timeout_ms, memo, four_eyes } => {
                put_transfer(out, from, to, *amount, memo);
                out.extend_from_slice(&timeout_ms.to_be_bytes());
                out.push(u8::from(*four_eyes));
            }
            Self::Post { pending, amount, memo } => {
                put_text8(out, pending.as_str());
                put_money_or_all(out, *amount);
                put_bytes16(out, memo.as_bytes());
            }
            Self::Void { pending } => put_text8(out, pending.as_str()),
            Self::Member(change) => change.encode_into(out),
        }
    }

    pub(super) fn read(kind: Verb, reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match kind {
            Verb::Open => {
                let (account, asset, overdraft) = terms(reader)?;
                Self::Open { account, asset, overdraft }
            }
            Verb::Transfer => {
                let Leg { from, to, amount, memo } = leg(reader)?;
                Self::Transfer { from, to, amount, memo }
            }
            Verb::Credit => {
                Self::Credit { account: account(reader, "account")?, amount: Money::read(reader)?, memo: memo(reader)? }
            }
            Verb::Debit => {
                Self::Debit { account: account(reader, "account")?, amount: Money::read(reader)?, memo: memo(reader)? }
            }
            Verb::Put => Self::Put {
                key: reader.bytes16(KEY_BYTES_MAX, "key")?.to_vec(),
                value: reader.bytes32(VALUE_BYTES_MAX, "value")?.to_vec(),
            },
            Verb::Linked => {
                // The count is not trusted for allocation: each leg must be present in the input.
                let count = usize::from(reader.u16("legs")?);
                if !(LEGS_MIN..=LEGS_MAX).contains(&count) {
                    let why = format!("{count} transfers; {LEGS_MIN} to {LEGS_MAX} are allowed");
                    return Err(DecodeError::field("legs", why));
                }
                Self::Linked { legs: (0..count).map(|_| leg(reader)).collect::<Result<_, _>>()? }
            }
            Verb::Pending => {
                let Leg { from, to, amount, memo } = leg(reader)?;
                let timeout_ms = reader.u64("timeout")?;
                let four_eyes = four_eyes(reader)?;
                Self::Pending { from, to, amount, timeout_ms, memo, four_eyes }
            }
            Verb::Post => {
                let pending = request_id(reader, "pending")?;
                let amount = money_or_all(reader)?;
                Self::Post { pending, amount, memo: memo(reader)? }
            }
            Verb::Void => Self::Void { pending: request_id(reader, "pending")? },
            Verb::Member => Self::Member(MemberChange::read(reader)?),
            Verb::Overdraft => {
                let (account, asset, overdraft) = terms(reader)?;
                Self::Overdraft { account, asset, overdraft }
            }
            Verb::Close => Self::Close { account: account(reader, "account")? },
            Verb::Asset => Self::Asset(Asset::read(reader)?),
            Verb::Reverse => {
                let original = Original::read(reader, false)?;
                let amount = match reader.u64("amount")? {
                    0 => None,
                    units => {
                        let asset = original.operation.payment().map_or(Asset::NONE, |(.., whole)| whole.asset);
                        let amount = Amount::new(units).map_err(|error| DecodeError::field("amount", error))?;
                        Some(Money { amount, asset })
                    }
                };
                Self::Reverse { original: Box::new(original), amount, memo: memo(reader)? }
            }
            Verb::Transaction => Self::Transaction(Box::new(Transaction::read_steps(reader)?)),
            Verb::Freeze => Self::Freeze { account: account(reader, "account")? },
            Verb::Unfreeze => Self::Unfreeze { account: account(reader, "account")? },
            Verb::Annotate => Self::Annotate { account: account(reader, "account")? },
            Verb::ClosePeriod => Self::ClosePeriod { through: day(reader)? },
            Verb::ReopenPeriod => Self::ReopenPeriod { from: day(reader)? },
            Verb::Attest => {
                let prefix = Prefix::parse(reader.text8("prefix")?);
                Self::Attest(Box::new(Attestation::new(prefix.map_err(|error| DecodeError::field("prefix", error))?)))
            }
        })
    }
}

impl Original {
    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        put_text8(out, self.id.as_str());
        self.operation.put_content(self.date, &self.metadata, out);
    }

    /// Restricting the verb bounds the recursion.
    pub(super) fn read(reader: &mut Reader<'_>, in_transaction: bool) -> Result<Self, DecodeError> {
        let id = request_id(reader, "original")?;
        let (verb, has_metadata) = verb(reader, "verb of the original")?;
        let is_payment = matches!(verb, Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Pending);
        if !(is_payment || in_transaction && matches!(verb, Verb::Post | Verb::Transaction)) {
            return Err(DecodeError::field("original", "it is not a refundable payment"));
        }
        let date = Day::read(reader)?;
        let metadata = metadata(reader, has_metadata)?;
        Ok(Self { id, date, metadata, operation: Operation::read(verb, reader)? })
    }
}

/// The verb, and whether metadata follows the date.
#[inline(always)]
pub(super) fn verb(reader: &mut Reader<'_>, field: &'static str) -> Result<(Verb, bool), DecodeError> {
    match reader.u8(field)? {
        0 => Err(DecodeError::field(field, "must not be 0")),
        byte => {
            let verb = Verb::from_byte(byte & !HAS_METADATA).ok_or_else(|| DecodeError::newer("verb", byte))?;
            Ok((verb, byte & HAS_METADATA != 0))
        }
    }
}

#[inline]
pub(super) fn metadata(reader: &mut Reader<'_>, is_present: bool) -> Result<Metadata, DecodeError> {
    if is_present { Metadata::read(reader) } else { Ok(Metadata::default()) }
}

/// The full amount is encoded as no asset and amount 0.
pub(super) fn put_money_or_all(out: &mut Vec<u8>, amount: Option<Money>) {
    match amount {
        Some(amount) => amount.encode_into(out),
        None => out.extend_from_slice(&[0; 10]),
    }
}

pub(super) fn money_or_all(reader: &mut Reader<'_>) -> Result<Option<Money>, DecodeError> {
    let mut rest = *reader;
    if rest.take(10, "amount")? != [0; 10] {
        return Money::read(reader).map(Some);
    }
    *reader = rest;
    Ok(None)
}

pub(super) fn four_eyes(reader: &mut Reader<'_>) -> Result<bool, DecodeError> {
    match reader.u8("four eyes")? {
        flag @ 0..=1 => Ok(flag == 1),
        other => Err(DecodeError::field("four eyes", format!("{other}; 0 or 1 is expected"))),
    }
}

fn day(reader: &mut Reader<'_>) -> Result<Day, DecodeError> {
    Day::read(reader)?.ok_or_else(|| DecodeError::field("day", "must not be 0"))
}

#[inline]
pub(super) fn put_transfer(out: &mut Vec<u8>, from: &Account, to: &Account, amount: Money, memo: &str) {
    put_text8(out, from.as_str());
    put_text8(out, to.as_str());
    amount.encode_into(out);
    put_bytes16(out, memo.as_bytes());
}

#[inline(always)]
pub(super) fn leg(reader: &mut Reader<'_>) -> Result<Leg, DecodeError> {
    let from = account(reader, "from")?;
    let to = account(reader, "to")?;
    Ok(Leg { from, to, amount: Money::read(reader)?, memo: memo(reader)? })
}

pub(super) fn put_terms(out: &mut Vec<u8>, account: &Account, asset: Asset, overdraft: u64) {
    put_text8(out, account.as_str());
    asset.encode_into(out);
    out.extend_from_slice(&overdraft.to_be_bytes());
}

pub(super) fn terms(reader: &mut Reader<'_>) -> Result<(Account, Asset, u64), DecodeError> {
    Ok((account(reader, "account")?, Asset::read(reader)?, reader.u64("overdraft")?))
}

#[inline(always)]
pub(super) fn memo(reader: &mut Reader<'_>) -> Result<String, DecodeError> {
    crate::bytes::utf8(reader.bytes16(MEMO_BYTES_MAX, "memo")?, "memo").map(str::to_owned)
}

#[inline(always)]
pub(super) fn request_id(reader: &mut Reader<'_>, field: &'static str) -> Result<RequestId, DecodeError> {
    RequestId::parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}

#[inline(always)]
pub(super) fn account(reader: &mut Reader<'_>, field: &'static str) -> Result<Account, DecodeError> {
    Account::parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}
