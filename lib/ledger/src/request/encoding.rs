//! Canonical bytes of an operation's arguments (`docs/reference/formats.md`).

use super::{KEY_BYTES_MAX, LEGS_MAX, LEGS_MIN, Leg, MEMO_BYTES_MAX, Operation, Original, VALUE_BYTES_MAX};
use crate::amount::Amount;
use crate::asset::{Asset, Money};
use crate::bytes::{DecodeError, Reader, put_bytes16, put_bytes32, put_text8};
use crate::day::Day;
use crate::members::MemberChange;
use crate::names::{Account, RequestId};
use crate::verb::Verb;

impl Operation {
    pub(super) fn put_arguments(&self, out: &mut Vec<u8>) {
        match self {
            Self::Open { account, asset, overdraft } | Self::Overdraft { account, asset, overdraft } => {
                put_text8(out, account.as_str());
                asset.encode_into(out);
                out.extend_from_slice(&overdraft.to_be_bytes());
            }
            Self::Close { account } => put_text8(out, account.as_str()),
            Self::Asset(asset) => asset.encode_into(out),
            Self::Reverse { original, amount, memo } => {
                put_text8(out, original.id.as_str());
                original.operation.put_asked(original.date, out);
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
                let count = u16::try_from(legs.len()).expect("bounded when it was made");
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
                match amount {
                    Some(amount) => amount.encode_into(out),
                    // The whole hold is encoded as no asset and amount 0.
                    None => out.extend_from_slice(&[0; 10]),
                }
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
                let four_eyes = match reader.u8("four eyes")? {
                    flag @ 0..=1 => flag == 1,
                    other => return Err(DecodeError::field("four eyes", format!("{other}; 0 or 1 is expected"))),
                };
                Self::Pending { from, to, amount, timeout_ms, memo, four_eyes }
            }
            Verb::Post => {
                let pending = request_id(reader, "pending")?;
                let mut behind = *reader;
                let amount = if behind.take(10, "amount")? == [0; 10] {
                    *reader = behind;
                    None
                } else {
                    Some(Money::read(reader)?)
                };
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
                let id = request_id(reader, "original")?;
                // Restricting the verb bounds the recursion.
                let verb = verb(reader, "verb of the original")?;
                if !matches!(verb, Verb::Transfer | Verb::Credit | Verb::Debit | Verb::Linked | Verb::Pending) {
                    return Err(DecodeError::field("original", "it is not a refundable payment"));
                }
                let date = Day::read(reader)?;
                let operation = Self::read(verb, reader)?;
                let amount = match reader.u64("amount")? {
                    0 => None,
                    units => {
                        let asset = operation.payment().map_or(Asset::NONE, |(.., whole)| whole.asset);
                        let amount = Amount::new(units).map_err(|error| DecodeError::field("amount", error))?;
                        Some(Money { amount, asset })
                    }
                };
                Self::Reverse { original: Box::new(Original { id, date, operation }), amount, memo: memo(reader)? }
            }
        })
    }
}

pub(super) fn verb(reader: &mut Reader<'_>, field: &'static str) -> Result<Verb, DecodeError> {
    match reader.u8(field)? {
        0 => Err(DecodeError::field(field, "must not be 0")),
        byte => Verb::from_byte(byte).ok_or_else(|| DecodeError::newer("verb", byte)),
    }
}

fn put_transfer(out: &mut Vec<u8>, from: &Account, to: &Account, amount: Money, memo: &str) {
    put_text8(out, from.as_str());
    put_text8(out, to.as_str());
    amount.encode_into(out);
    put_bytes16(out, memo.as_bytes());
}

fn leg(reader: &mut Reader<'_>) -> Result<Leg, DecodeError> {
    let (from, to) = (account(reader, "from")?, account(reader, "to")?);
    Ok(Leg { from, to, amount: Money::read(reader)?, memo: memo(reader)? })
}

fn terms(reader: &mut Reader<'_>) -> Result<(Account, Asset, u64), DecodeError> {
    Ok((account(reader, "account")?, Asset::read(reader)?, reader.u64("overdraft")?))
}

fn memo(reader: &mut Reader<'_>) -> Result<String, DecodeError> {
    crate::bytes::utf8(reader.bytes16(MEMO_BYTES_MAX, "memo")?, "memo").map(str::to_owned)
}

pub(super) fn request_id(reader: &mut Reader<'_>, field: &'static str) -> Result<RequestId, DecodeError> {
    RequestId::parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}

fn account(reader: &mut Reader<'_>, field: &'static str) -> Result<Account, DecodeError> {
    Account::parse(reader.text8(field)?).map_err(|error| DecodeError::field(field, error))
}
