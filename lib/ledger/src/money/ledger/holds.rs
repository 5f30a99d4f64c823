//! Places, posts, adjusts and voids holds.

use super::{Overlay, rules};
use crate::money::amount::Amount;
use crate::money::asset::Money;
use crate::money::holds::{Pending, PendingStatus};
use crate::money::outcome::Refusal;
use crate::money::request::Request;
use crate::names::RequestId;

impl Overlay<'_> {
    /// Places a hold, if the corresponding transfer could be made now.
    pub(super) fn place_hold(
        &mut self,
        by: &Request,
        id: &RequestId,
        hold: Pending,
        four_eyes: bool,
    ) -> Result<(), Refusal> {
        let not_by = by.by.clone().filter(|author| four_eyes && author.is_known());
        if four_eyes && not_by.is_none() {
            return Err(Refusal::SameAuthor);
        }
        let parties = self.parties(&hold.from, &hold.to);
        rules::check_transfer(self, parties, hold.amount)?;
        self.holds.open(id, Pending { not_by, ..hold });
        Ok(())
    }

    /// Executes the single verb.
    pub(super) fn post_single(&mut self, by: &Request, id: &RequestId, amount: Option<Money>) -> Result<(), Refusal> {
        if amount.is_none() && by.limit.is_some() {
            let held = self.holds.find(id)?.amount;
            rules::check_limit(by.limit.as_deref(), held.asset, held.into())?;
        }
        self.post(by, id, amount)
    }

    /// Captures all that is held, or `amount` of it. The rest is released.
    pub(super) fn post(&mut self, by: &Request, id: &RequestId, amount: Option<Money>) -> Result<(), Refusal> {
        let hold = self.holds.find(id)?;
        let amount = amount.unwrap_or(hold.amount);
        self.capture(by, &hold, amount)?;
        self.holds.close(id, PendingStatus::Posted, amount.amount.get(), Some(&by.id));
        Ok(())
    }

    /// Captures `amount`, and keeps the rest held. Returns whether the hold has ended because there is no rest.
    pub(super) fn post_part(&mut self, by: &Request, id: &RequestId, amount: Money) -> Result<bool, Refusal> {
        let mut hold = self.holds.find(id)?;
        self.capture(by, &hold, amount)?;
        hold.posted += amount.amount.get();
        hold.partial = hold.posted;
        match Amount::new(hold.amount.amount.get() - amount.amount.get()) {
            Ok(rest) => hold.amount.amount = rest,
            Err(_) => {
                hold.status = PendingStatus::Posted;
                hold.ended_by = Some(by.id.clone());
            }
        }
        let has_ended = !hold.is_open();
        self.holds.replace(id, hold);
        Ok(has_ended)
    }

    /// Moves `amount` of the held money. The caller updates the hold.
    fn capture(&mut self, by: &Request, hold: &Pending, amount: Money) -> Result<(), Refusal> {
        if !rules::may_post(hold, by.by.as_ref()) {
            return Err(Refusal::SameAuthor);
        }
        if amount.asset != hold.amount.asset {
            return Err(Refusal::AssetMismatch);
        }
        if amount.amount > hold.amount.amount {
            return Err(Refusal::ExceedsPending);
        }
        // An account with a hold cannot be closed, but the payee may have been.
        let parties = self.parties(&hold.from, &hold.to);
        let payee = self.at(parties.to).ok_or(Refusal::UnknownAccount)?;
        rules::check_capture(payee, self.is_frozen(&hold.from), amount)?;
        self.pay(parties, amount);
        Ok(())
    }

    /// Sets the amount that is still held, the deadline, or both.
    pub(super) fn adjust(
        &mut self,
        id: &RequestId,
        amount: Option<Money>,
        timeout_ms: Option<u64>,
    ) -> Result<(), Refusal> {
        let hold = self.holds.find(id)?;
        let amount = amount.unwrap_or(hold.amount);
        if amount.asset != hold.amount.asset {
            return Err(Refusal::AssetMismatch);
        }
        let expires_ms = timeout_ms.map_or(hold.expires_ms, |timeout_ms| self.time_ms.saturating_add(timeout_ms));
        let raise = Amount::new(amount.amount.get().saturating_sub(hold.amount.amount.get())).ok();
        if raise.is_some() || expires_ms > hold.expires_ms {
            let parties = self.parties(&hold.from, &hold.to);
            rules::check_growth(self, &hold, parties, raise.map(|raise| Money { amount: raise, ..amount }))?;
        }
        // The sum of a hold's captures is an amount too.
        if hold.posted + amount.amount.get() > Amount::MAX {
            return Err(Refusal::BalanceOverflow);
        }
        self.holds.replace(id, Pending { amount, expires_ms, ..hold });
        Ok(())
    }

    /// Releases a hold's funds.
    pub(super) fn void(&mut self, by: &RequestId, id: &RequestId) -> Result<(), Refusal> {
        self.holds.find(id)?;
        self.holds.close(id, PendingStatus::Voided, 0, Some(by));
        Ok(())
    }
}
