//! Places, posts and voids holds.

use super::{Overlay, rules};
use crate::asset::Money;
use crate::holds::{Pending, PendingStatus};
use crate::names::RequestId;
use crate::outcome::Refusal;
use crate::request::Request;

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

    /// Captures a hold: in full, or `amount` of it. The rest is released.
    pub(super) fn post(&mut self, by: &Request, id: &RequestId, amount: Option<Money>) -> Result<(), Refusal> {
        let hold = self.holds.find(id)?;
        if !rules::may_post(&hold, by.by.as_ref()) {
            return Err(Refusal::SameAuthor);
        }
        let amount = amount.unwrap_or(hold.amount);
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
        self.holds.close(id, PendingStatus::Posted, amount.amount.get(), Some(&by.id));
        self.pay(parties, amount);
        Ok(())
    }

    /// Releases a hold's funds.
    pub(super) fn void(&mut self, by: &RequestId, id: &RequestId) -> Result<(), Refusal> {
        self.holds.find(id)?;
        rules::release(&mut self.holds, id, by);
        Ok(())
    }
}
