//! Canonical bytes of a transaction (`docs/reference/formats.md`).

use super::encoding::{
    account, four_eyes, leg, memo, money_or_all, put_money_or_all, put_terms, put_transfer, request_id, terms,
};
use super::{Effect, Failure, Leg, Original, STEPS_MAX, Step, Transaction};
use crate::bytes::{DecodeError, Reader, put_bytes16, put_text8};
use crate::counts;
use crate::money::asset::Money;
use crate::money::verb::Verb;
use crate::names::Account;

/// Encodes the absence of a step number.
const NO_STEP: u8 = 0xff;

// The first bytes of the steps that have no equivalent verb.
const FORCED_TRANSFER: u8 = 0x40;
const FORCED_REFUND: u8 = 0x41;
const DRAW: u8 = 0x42;
const PARTIAL_POST: u8 = 0x43;
const ADJUST: u8 = 0x44;
const HOLD_ON_SEVERAL: u8 = 0x45;

impl Step {
    /// A step starts with the byte of the equivalent verb, if there is one.
    fn encode_into(&self, out: &mut Vec<u8>) {
        match self {
            Self::Transfer(Leg { from, to, amount, memo }) | Self::ForcedTransfer(Leg { from, to, amount, memo }) => {
                out.push(if self.is_forced() { FORCED_TRANSFER } else { Verb::Transfer.byte() });
                put_transfer(out, from, to, *amount, memo);
            }
            Self::Hold { id, from, to, amount, memo, timeout_ms, four_eyes } => {
                out.push(if from.len() == 1 { Verb::Pending.byte() } else { HOLD_ON_SEVERAL });
                put_text8(out, id.as_str());
                if let [only] = &from[..] {
                    put_text8(out, only.as_str());
                } else {
                    put_sources(out, from);
                }
                put_text8(out, to.as_str());
                amount.encode_into(out);
                put_bytes16(out, memo.as_bytes());
                out.extend_from_slice(&timeout_ms.to_be_bytes());
                out.push(u8::from(*four_eyes));
            }
            Self::Post { hold, amount, memo } => {
                out.push(Verb::Post.byte());
                put_text8(out, hold.as_str());
                put_money_or_all(out, *amount);
                put_bytes16(out, memo.as_bytes());
            }
            Self::Void { hold } => {
                out.push(Verb::Void.byte());
                put_text8(out, hold.as_str());
            }
            Self::Draw { from, to, amount, memo } => {
                out.push(DRAW);
                put_sources(out, from);
                put_text8(out, to.as_str());
                put_money_or_all(out, *amount);
                put_bytes16(out, memo.as_bytes());
            }
            Self::PartialPost { hold, amount, memo } => {
                out.push(PARTIAL_POST);
                put_text8(out, hold.as_str());
                amount.encode_into(out);
                put_bytes16(out, memo.as_bytes());
            }
            Self::Adjust { hold, amount, timeout_ms } => {
                out.push(ADJUST);
                put_text8(out, hold.as_str());
                put_money_or_all(out, *amount);
                out.extend_from_slice(&timeout_ms.unwrap_or(0).to_be_bytes());
            }
            Self::Open { account, asset, overdraft } => {
                out.push(Verb::Open.byte());
                put_terms(out, account, *asset, *overdraft);
            }
            Self::Refund { request, step, amount, memo, force } => {
                out.push(if *force { FORCED_REFUND } else { Verb::Reverse.byte() });
                put_text8(out, request.as_str());
                out.push(step.unwrap_or(NO_STEP));
                put_money_or_all(out, *amount);
                put_bytes16(out, memo.as_bytes());
            }
        }
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let byte = reader.u8("step")?;
        Ok(match (Verb::from_byte(byte), byte) {
            (Some(Verb::Transfer), _) => Self::Transfer(leg(reader)?),
            (Some(Verb::Pending), _) | (_, HOLD_ON_SEVERAL) => Self::Hold {
                id: request_id(reader, "hold")?,
                from: if byte == HOLD_ON_SEVERAL { several_sources(reader)? } else { vec![account(reader, "from")?] },
                to: account(reader, "to")?,
                amount: Money::read(reader)?,
                memo: memo(reader)?,
                timeout_ms: reader.u64("timeout")?,
                four_eyes: four_eyes(reader)?,
            },
            (Some(Verb::Post), _) => {
                Self::Post { hold: request_id(reader, "hold")?, amount: money_or_all(reader)?, memo: memo(reader)? }
            }
            (Some(Verb::Void), _) => Self::Void { hold: request_id(reader, "hold")? },
            (Some(Verb::Reverse), _) | (_, FORCED_REFUND) => Self::Refund {
                request: request_id(reader, "original")?,
                step: Some(reader.u8("step")?).filter(|step| *step != NO_STEP),
                amount: money_or_all(reader)?,
                memo: memo(reader)?,
                force: byte == FORCED_REFUND,
            },
            (Some(Verb::Open), _) => {
                let (account, asset, overdraft) = terms(reader)?;
                Self::Open { account, asset, overdraft }
            }
            (_, FORCED_TRANSFER) => Self::ForcedTransfer(leg(reader)?),
            (_, DRAW) => Self::Draw {
                from: sources(reader)?,
                to: account(reader, "to")?,
                amount: money_or_all(reader)?,
                memo: memo(reader)?,
            },
            (_, PARTIAL_POST) => Self::PartialPost {
                hold: request_id(reader, "hold")?,
                amount: Money::read(reader)?,
                memo: memo(reader)?,
            },
            (_, ADJUST) => Self::Adjust {
                hold: request_id(reader, "hold")?,
                amount: money_or_all(reader)?,
                timeout_ms: Some(reader.u64("timeout")?).filter(|timeout_ms| *timeout_ms != 0),
            },
            // As for a verb: zeroed bytes are damage.
            (_, 0) => return Err(DecodeError::field("step", "must not be 0")),
            _ => return Err(DecodeError::newer("kind of step", byte)),
        })
    }
}

fn put_sources(out: &mut Vec<u8>, from: &[Account]) {
    out.push(u8::try_from(from.len()).expect("the length was checked on construction"));
    for account in from {
        put_text8(out, account.as_str());
    }
}

fn sources(reader: &mut Reader<'_>) -> Result<Vec<Account>, DecodeError> {
    (0..reader.u8("from")?).map(|_| account(reader, "from")).collect()
}

/// A hold on one account has another encoding.
fn several_sources(reader: &mut Reader<'_>) -> Result<Vec<Account>, DecodeError> {
    let from = sources(reader)?;
    if from.len() == 1 { Err(DecodeError::field("from", "this kind of hold needs several sources")) } else { Ok(from) }
}

impl Transaction {
    /// The part that the id is bound to.
    pub(super) fn put_steps(&self, out: &mut Vec<u8>) {
        counts::visit(self.steps.len());
        out.push(u8::try_from(self.steps.len()).expect("the length was checked on construction"));
        for step in &self.steps {
            step.encode_into(out);
        }
    }

    pub(super) fn read_steps(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let steps = (0..reader.u8("steps")?).map(|_| Step::read(reader)).collect::<Result<_, _>>()?;
        Ok(Self::new(steps, Vec::new()))
    }

    /// The originals and the result, which follow the steps in a request. An original has neither, which bounds the
    /// recursion.
    pub(super) fn put_trailer(&self, out: &mut Vec<u8>) {
        out.push(u8::try_from(self.originals.len()).expect("at most one for each step"));
        for original in &self.originals {
            original.encode_into(out);
        }
        out.extend_from_slice(&u16::try_from(self.effects.len()).expect("bounded by its size").to_be_bytes());
        for Effect { step, part, from, to, amount } in &self.effects {
            out.extend_from_slice(&[*step, *part]);
            put_text8(out, from.as_str());
            put_text8(out, to.as_str());
            amount.encode_into(out);
        }
        match &self.failure {
            None => out.push(NO_STEP),
            Some(Failure { step, account }) => {
                out.push(*step);
                put_text8(out, account.as_ref().map_or("", Account::as_str));
            }
        }
    }

    pub(super) fn read_trailer(&mut self, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
        let count = usize::from(reader.u8("originals")?);
        if count > STEPS_MAX {
            return Err(DecodeError::field("originals", format!("{count}; at most {STEPS_MAX} are allowed")));
        }
        self.originals = (0..count).map(|_| Original::read(reader, true)).collect::<Result<_, _>>()?;
        for _ in 0..reader.u16("effects")? {
            let [step, part] = reader.array("effect")?;
            let from = account(reader, "from")?;
            let to = account(reader, "to")?;
            self.effects.push(Effect { step, part, from, to, amount: Money::read(reader)? });
        }
        let step = reader.u8("refused step")?;
        if step != NO_STEP {
            let name = Some(reader.text8("account")?).filter(|name| !name.is_empty());
            let account = name.map(Account::parse).transpose().map_err(|error| DecodeError::field("account", error))?;
            self.failure = Some(Failure { step, account });
        }
        Ok(())
    }
}
