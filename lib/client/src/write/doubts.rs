//! Writes that the ledger would accept, but that are probably mistakes.
//!
//! Such a write is refused before it is sent, so its id stays free. A write whose id is already recorded is never
//! doubted: it moves nothing, and a refusal would make its caller pay again under a new id.
//!
//! Most doubts follow from the facts that a draft is built from, and so cost no read. [`Amount::doubt`] has those about
//! how an amount is written, and the node finds those about backdated sweeps in a dry run.
//!
//! [`Amount::doubt`]: crate::bodies::Amount::doubt

use raftbank_api::{ApiError, FailKind, codes};
use raftbank_ledger::{Account, Day, Operation, Refundable, Request, RequestId, Step};
use raftbank_os::time::now_ms;
use raftbank_query::{Facts, RecordedEntry};

use crate::input::names::usage_error;
use crate::{NodeClient, StepError, WriteOptions, boxed};

/// A value date further ahead is more likely a wrong year than a plan.
const DAYS_AHEAD_MAX: u64 = 90;
const DAY_MS: u64 = 86_400_000;
/// The offset of the zone in which a day begins first.
const OFFSET_S_MAX: i32 = 14 * 3_600;

/// Why a value date is too far ahead of `now_ms`.
pub fn far_date(date: Option<Day>, now_ms: u64) -> Option<String> {
    let date = date.filter(|date| *date > Day::of(now_ms + DAYS_AHEAD_MAX * DAY_MS))?;
    Some(format!("the value date {date} is more than {DAYS_AHEAD_MAX} days ahead; check its year"))
}

/// The first doubt about the value date and the refunds of a write.
pub(super) fn of_steps(steps: &[Step], date: Option<Day>, facts: &Facts) -> Option<StepError> {
    let mut has_date_of_payment = false;
    for (number, step) in steps.iter().enumerate() {
        let Step::Refund { request: payment, step: part, .. } = step else { continue };
        let in_step = |error| Some(StepError { step: Some(number), error });
        if part.is_none()
            && let Some(why) = later_capture(payment, facts)
        {
            return in_step(usage_error("bad_argument", why));
        }
        let Some(paying) = paying_request(payment, facts) else { continue };
        // An undated refund is booked today even if its payment is postdated, because some tokens can set no date.
        let Some(refunded) = date else { continue };
        let paid = paying.entry.request.date.unwrap_or(Day::of(paying.time_ms));
        if refunded < paid {
            let why = format!(
                "the refund's value date {refunded} is before that of the payment {payment}; date it {paid} or later"
            );
            return in_step(usage_error("bad_date", why));
        }
        has_date_of_payment |= refunded == paid;
    }
    // That is how a payment with a wrong year is taken out of the books.
    if has_date_of_payment {
        return None;
    }
    let why = far_date(Some(date?), now_ms())?;
    let why = format!("{why}, or book it from a payment file's date column with --allow far-dates");
    Some(StepError { step: None, error: usage_error("bad_date", why) })
}

/// A transaction's refund includes the holds that it placed, whichever request captures them. That surprises whoever
/// means only the money that it moved itself, such as a fee. An open hold counts too, because its capture could commit
/// before the refund does.
fn later_capture(payment: &RequestId, facts: &Facts) -> Option<String> {
    let original = facts.original(payment)?;
    let Operation::Transaction(paid) = &original.operation else { return None };
    let is_hold = |number: u8| matches!(paid.steps.get(usize::from(number)), Some(Step::Hold { .. }));
    let (placed, own): (Vec<_>, Vec<_>) = original.refundable(None).into_iter().partition(|part| is_hold(part.0));
    let own_step = own.iter().map(|(number, _)| number).min()?;
    for (_, part) in placed {
        let Refundable::Hold(id) = part else { continue };
        let Some(hold) = facts.holds.get(id) else { continue };
        let refunded = facts.refunded.get(id).map_or(0, |total| total.amount);
        let what = match hold.posted.saturating_sub(refunded) {
            0 if hold.is_open() => "whatever is captured later".to_owned(),
            0 => continue,
            left => format!("the {} that was captured later", hold.amount.asset.tell(left.into())),
        };
        return Some(format!(
            "refunding all of {payment} would also return {what} from its hold {id}; name each step to refund, as in \
             --step {own_step} or \"step\": {own_step}"
        ));
    }
    None
}

/// The request that moved a payment's money. Of several captures of a hold, the refunded one need not be the last.
fn paying_request<'a>(payment: &RequestId, facts: &'a Facts) -> Option<&'a RecordedEntry> {
    let id = match facts.holds.get(payment) {
        Some(hold) if hold.posted > 0 && hold.partial == 0 => hold.ended_by.as_ref()?,
        Some(_) => return None,
        None => payment,
    };
    facts.entries.get(id).filter(|paying| paying.entry.request.operation.moves_money())
}

impl NodeClient {
    /// Refuses a doubtful write that is not built from a [`Draft`](crate::Draft). `id` is `None` if it is generated.
    ///
    /// # Errors
    /// `doubt`, unless the id is recorded. As [`Client::ask`](crate::Client::ask).
    pub async fn refuse_unless_recorded(&self, id: Option<&RequestId>, doubt: ApiError) -> Result<(), ApiError> {
        let Some(id) = id else { return Err(doubt) };
        match self.look_up_entry(id).await {
            Err(error) if error.code == codes::UNKNOWN_REQUEST => Err(doubt),
            found => found.map(drop),
        }
    }

    /// Checks the two kinds of write whose doubts take a read of their own.
    #[boxed(Sync)]
    pub(super) async fn check_doubts(&self, request: &Request, options: WriteOptions) -> Result<(), ApiError> {
        if let Operation::Close { account } = &request.operation
            && let Some(hold) = self.incoming_hold(account).await?
        {
            let why = format!(
                "the hold {hold} pays {account}, and could not be captured once the account is closed; capture or void \
                 it first"
            );
            let id = if options.has_generated_id { None } else { Some(&request.id) };
            return self.refuse_unless_recorded(id, usage_error("bad_argument", why)).await;
        }
        if may_be_backdated_draw(request) && !options.is_dry_run {
            self.exchange(request, WriteOptions { is_dry_run: true, ..options }).await?;
        }
        Ok(())
    }

    async fn incoming_hold(&self, account: &Account) -> Result<Option<RequestId>, ApiError> {
        let node = self.catch_up().await?;
        let mut after = None;
        loop {
            let page = match node.held(Some(account.to_string()), after).await {
                // The ledger refuses to close an unknown account.
                Err(error) if error.kind == FailKind::Refused => return Ok(None),
                page => page?,
            };
            // It also refuses to close one that has outgoing holds, so the first page with any hold decides.
            if !page.rows.is_empty() || page.next.is_none() {
                return Ok(page.rows.into_iter().find(|(_, hold)| hold.to == *account).map(|(id, _)| id));
            }
            after = page.next;
        }
    }
}

/// Whether [`NodeClient::check_doubts`] has anything to do.
pub(super) fn needs_check(request: &Request) -> bool {
    matches!(request.operation, Operation::Close { .. }) || may_be_backdated_draw(request)
}

/// Only the node knows the ledger's zone, and so whether the date is past.
fn may_be_backdated_draw(request: &Request) -> bool {
    let Some((date, transaction)) = request.date.zip(request.transaction()) else { return false };
    transaction.steps.iter().any(|step| matches!(step, Step::Draw { .. })) && date < Day::local(now_ms(), OFFSET_S_MAX)
}

#[cfg(test)]
mod tests {
    use super::{DAY_MS, Day, far_date};

    #[test]
    fn value_date_may_be_90_days_ahead() {
        let now_ms = 20_000 * DAY_MS + 1;
        let is_far = |days: u64| far_date(Some(Day::of(now_ms + days * DAY_MS)), now_ms).is_some();
        assert_eq!([0, 90, 91].map(is_far), [false, false, true]);
    }
}
