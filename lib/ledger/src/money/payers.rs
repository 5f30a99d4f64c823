//! The accounts that a hold reserves from, and the part of each.
//!
//! A hold on several accounts is a list of parts under one id, status and deadline. Captures take the parts from the
//! front, and lowering the hold releases them from the back.

use std::fmt;

use arrayvec::ArrayVec;

use super::amount::{Amount, Balance};
use super::asset::Money;
use super::holds::{Pending, PendingStatus};
use super::request::SOURCES_MAX;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::names::Account;

/// An amount in minor units for each account of a hold, in their order.
pub type Shares = ArrayVec<u64, SOURCES_MAX>;

/// The payers of a hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payers {
    /// One account, whose part is the whole hold.
    One(Account),
    /// 2 to [`SOURCES_MAX`] accounts. Their parts add up to the hold's amounts.
    Several(Box<[HoldPart]>),
}

/// One account's part of a hold. The amounts are in minor units, and can be 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldPart {
    /// The payer.
    pub account: Account,
    /// Its part of [`Pending::amount`].
    pub amount: u64,
    /// Its part of [`Pending::posted`].
    pub posted: u64,
}

impl HoldPart {
    /// Whether the hold reserves or has captured anything of it, or did so when it ended.
    pub fn is_used(&self) -> bool {
        self.amount > 0 || self.posted > 0
    }
}

impl Payers {
    /// The payers of a new hold, which reserves these `shares` from them.
    pub fn new(accounts: &[Account], shares: &[u64]) -> Self {
        if let [only] = accounts {
            return Self::One(only.clone());
        }
        let part =
            |(account, amount): (&Account, &u64)| HoldPart { account: account.clone(), amount: *amount, posted: 0 };
        Self::Several(accounts.iter().zip(shares).map(part).collect())
    }

    /// The accounts, in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Account> + Clone {
        let one = if let Self::One(account) = self { Some(account) } else { None };
        one.into_iter().chain(self.several().iter().map(|part| &part.account))
    }

    /// The account that is used first.
    pub fn first(&self) -> &Account {
        match self {
            Self::One(account) => account,
            Self::Several(parts) => &parts[0].account,
        }
    }

    /// The account that makes up the rest, and alone may use its overdraft.
    pub fn last(&self) -> &Account {
        self.several().last().map_or_else(|| self.first(), |part| &part.account)
    }

    /// The parts if there are several, and otherwise none.
    pub fn several(&self) -> &[HoldPart] {
        if let Self::Several(parts) = self { parts } else { &[] }
    }

    /// Whether there are several.
    pub fn are_several(&self) -> bool {
        matches!(self, Self::Several(_))
    }

    fn several_mut(&mut self) -> &mut [HoldPart] {
        if let Self::Several(parts) = self { parts } else { &mut [] }
    }

    /// No account has the empty name, so it can announce a list.
    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        let Self::Several(parts) = self else { return put_text8(out, self.first().as_str()) };
        out.extend_from_slice(&[0, u8::try_from(parts.len()).expect("the sources are bounded")]);
        for HoldPart { account, amount, posted } in parts {
            put_text8(out, account.as_str());
            out.extend_from_slice(&amount.to_be_bytes());
            out.extend_from_slice(&posted.to_be_bytes());
        }
    }

    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let account = |name: &str| Account::parse(name).map_err(|error| DecodeError::field("from", error));
        let name = reader.text8("from")?;
        if !name.is_empty() {
            return Ok(Self::One(account(name)?));
        }
        let count = usize::from(reader.u8("sources")?);
        if !(2..=SOURCES_MAX).contains(&count) {
            return Err(DecodeError::field("sources", format!("{count}; 2 to {SOURCES_MAX} are allowed")));
        }
        let mut parts = Vec::with_capacity(count);
        for _ in 0..count {
            let account = account(reader.text8("from")?)?;
            parts.push(HoldPart { account, amount: reader.u64("amount")?, posted: reader.u64("posted")? });
        }
        Ok(Self::Several(parts.into()))
    }
}

/// The names, separated by commas as in `bankctl hold`.
impl fmt::Display for Payers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.iter().map(Account::as_str).collect::<Vec<_>>().join(","))
    }
}

/// Divides `units` among amounts, using up each before the next. What exceeds their sum is left out.
pub(crate) fn in_order(mut units: u64, amounts: impl Iterator<Item = u64>) -> impl Iterator<Item = u64> {
    amounts.map(move |amount| {
        let share = units.min(amount);
        units -= share;
        share
    })
}

impl Pending {
    /// A hold that is yet to be executed, for checking later steps. Only the ledger can tell its deadline and its
    /// parts, so the last of the 1 to [`SOURCES_MAX`] payers has all of it.
    pub fn requested(from: &[Account], to: &Account, amount: Money) -> Self {
        let shares: Shares = (1..from.len()).map(|_| 0).chain([amount.amount.get()]).collect();
        Self::of_payers(Payers::new(from, &shares), to.clone(), amount, 0)
    }

    /// The part of each payer, in order.
    pub fn parts(&self) -> impl Iterator<Item = HoldPart> {
        let whole = |account: &Account| HoldPart {
            account: account.clone(),
            amount: self.amount.amount.get(),
            posted: self.posted,
        };
        let one = if let Payers::One(account) = &self.from { Some(whole(account)) } else { None };
        one.into_iter().chain(self.from.several().iter().cloned())
    }

    /// The payers and the payee.
    pub fn accounts(&self) -> impl Iterator<Item = &Account> {
        self.from.iter().chain([&self.to])
    }

    /// The payee, and the payers whose money it uses. These are the accounts that it concerns.
    pub fn parties(&self) -> impl Iterator<Item = &Account> {
        let is_used = self.parts().map(|part| part.is_used());
        self.from.iter().zip(is_used).filter(|(_, is_used)| *is_used).map(|(account, _)| account).chain([&self.to])
    }

    /// What it reserves now of each payer.
    pub fn held_by_payer(&self) -> impl Iterator<Item = (&Account, Balance)> {
        let held = self.parts().map(|part| if self.is_open() { part.amount.into() } else { 0 });
        self.from.iter().zip(held)
    }

    /// What a capture of `units` takes from each payer.
    pub fn shares(&self, units: u64) -> Shares {
        in_order(units, self.parts().map(|part| part.amount)).collect()
    }

    /// What its final capture took from each payer. A hold keeps the amounts that it had before that.
    pub fn final_shares(&self) -> Shares {
        self.shares(self.posted - self.partial)
    }

    /// Records a capture of at most its amount. It ends the hold if it `is_final`, or leaves nothing.
    pub fn capture(&mut self, units: u64, is_final: bool) {
        let shares = self.shares(units);
        let rest = Amount::new(self.amount.amount.get() - units).ok().filter(|_| !is_final);
        for (part, share) in self.from.several_mut().iter_mut().zip(shares) {
            part.posted += share;
            if rest.is_some() {
                part.amount -= share;
            }
        }
        self.posted += units;
        if !is_final {
            self.partial = self.posted;
        }
        match rest {
            Some(rest) => self.amount.amount = rest,
            None => self.status = PendingStatus::Posted,
        }
    }

    /// Sets its amount. A lower one releases the last payer first, and `raises` are the shares of an increase.
    pub(super) fn resize(&mut self, amount: Amount, raises: &[u64]) {
        let kept = self.shares(amount.get());
        for (position, part) in self.from.several_mut().iter_mut().enumerate() {
            part.amount = kept[position] + raises.get(position).unwrap_or(&0);
        }
        self.amount.amount = amount;
    }

    /// Whether the parts add up to its amounts.
    pub(super) fn is_sum_of_parts(&self) -> bool {
        let sum = |of: fn(&HoldPart) -> u64| self.parts().map(|part| Balance::from(of(&part))).sum::<Balance>();
        sum(|part| part.amount) == Balance::from(self.amount) && sum(|part| part.posted) == Balance::from(self.posted)
    }

    /// The hold as it appears to a reader who may see only some accounts: as if it had reserved only the money that
    /// is in their statements. `None` if there is none. The result is for display, and cannot decide a refund.
    pub fn visible_to(&self, sees: impl Fn(&Account) -> bool) -> Option<Self> {
        let sees_payee = sees(&self.to);
        let mut parts = Vec::new();
        let mut final_capture = 0;
        for (part, share) in self.parts().zip(self.final_shares()) {
            if sees(&part.account) || sees_payee && part.is_used() {
                final_capture += share;
                parts.push(part);
            }
        }
        let held: u64 = parts.iter().map(|part| part.amount).sum();
        let posted: u64 = parts.iter().map(|part| part.posted).sum();
        let (status, amount) = match self.status {
            // Captures have used these parts up.
            _ if held == 0 => (PendingStatus::Posted, posted),
            // Other accounts have paid for the final capture.
            PendingStatus::Posted if final_capture == 0 && self.partial < self.posted => (PendingStatus::Voided, held),
            status => (status, held),
        };
        let amount = Money { amount: Amount::new(amount).ok()?, ..self.amount };
        let from = match &parts[..] {
            [only] => Payers::One(only.account.clone()),
            _ => Payers::Several(parts.into()),
        };
        let ended_by = self.ended_by.clone().filter(|_| held > 0);
        Some(Self { status, from, amount, posted, partial: posted - final_capture, ended_by, ..self.clone() })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn account(name: &str) -> Account {
        Account::parse(name).unwrap()
    }

    fn hold(shares: [u64; 3]) -> Pending {
        let from = Payers::new(&["promo", "bonus", "cash"].map(account), &shares);
        let amount = Money::parse(&shares.iter().sum::<u64>().to_string(), "JPY").unwrap();
        Pending { from, ..Pending::new(account("promo"), account("shop"), amount, 9) }
    }

    fn seen_by(hold: &Pending, name: &str) -> Option<String> {
        let shown = hold.visible_to(|account| account.as_str() == name)?;
        let Pending { status, amount, posted, partial, .. } = &shown;
        Some(format!("{} {} {} posted {posted} partial {partial}", status.code(), shown.from, amount.number()))
    }

    #[test]
    fn payer_sees_an_ordinary_hold_of_its_own_part() {
        let mut hold = hold([5, 0, 7]);
        assert_eq!(seen_by(&hold, "cash").unwrap(), "pending cash 7 posted 0 partial 0");
        assert_eq!(seen_by(&hold, "shop").unwrap(), "pending promo,cash 12 posted 0 partial 0");
        assert_eq!((seen_by(&hold, "bonus"), seen_by(&hold, "other")), (None, None));

        let mut small = hold.clone();
        small.capture(3, true);
        assert_eq!(seen_by(&small, "promo").unwrap(), "posted promo 5 posted 3 partial 0");
        assert_eq!(seen_by(&small, "cash").unwrap(), "voided cash 7 posted 0 partial 0");

        hold.capture(6, false);
        assert_eq!(seen_by(&hold, "promo").unwrap(), "posted promo 5 posted 5 partial 5");
        assert_eq!(seen_by(&hold, "cash").unwrap(), "pending cash 6 posted 1 partial 1");
        hold.capture(2, true);
        assert_eq!(seen_by(&hold, "cash").unwrap(), "posted cash 6 posted 3 partial 1");
        assert_eq!(hold.visible_to(|_| true).unwrap(), hold);
    }

    #[test]
    fn parts_that_do_not_add_up_are_not_decoded() {
        let mut hold = hold([5, 0, 7]);
        assert_eq!(Pending::decode(&hold.encode()).unwrap(), hold);
        hold.from.several_mut()[1].amount = 1;
        assert!(Pending::decode(&hold.encode()).is_err());
    }
}
