//! Fetches payments for searches and exports.

use raftbank_api::ApiError;
use raftbank_ledger::{Account, Step};

use crate::{Moved, NodeClient, Payment, Span};

/// The payments in a row. Each movement of a transaction is one, because each posts or refunds something else.
pub fn payments_of(moved: &Moved) -> Vec<Payment> {
    let Some(mut whole) = Payment::of(moved) else { return Vec::new() };
    let Some(transaction) = moved.entry.request.transaction() else { return vec![whole] };
    let parts = std::mem::take(&mut whole.parts);
    let lines = transaction.lines().into_iter().filter(|line| line.step.moves_money());
    let payments = lines.zip(parts).map(|(line, part)| {
        let (pending, reverses) = match line.step {
            Step::Post { hold, .. } => (Some(hold.clone()), None),
            Step::Refund { request, .. } => (None, Some(request.clone())),
            _ => (None, None),
        };
        let held_by = if pending == whole.pending { whole.held_by.clone() } else { String::new() };
        Payment { pending, reverses, held_by, parts: vec![part], ..whole.clone() }
    });
    payments.collect()
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// All payments of a span, or of an account in it, in the order of their value dates. For `progress` see
    /// [`NodeClient::accounts_at`].
    pub async fn payments(
        &self,
        account: Option<&Account>,
        span: Span,
        progress: impl FnMut(u64, u64),
    ) -> Result<Vec<Payment>, ApiError> {
        self.payments_up_to(usize::MAX, account, span, progress).await
    }

    /// [`NodeClient::payments`] in bounded memory: fails with `too_many` as soon as there are more than `most`.
    pub async fn payments_up_to(
        &self,
        most: usize,
        account: Option<&Account>,
        span: Span,
        progress: impl FnMut(u64, u64),
    ) -> Result<Vec<Payment>, ApiError> {
        let mut stream = self.movements(account, span.bounds(), progress).await?;
        let mut payments = Vec::new();
        while let Ok(moved) = stream.next().await? {
            payments.extend(payments_of(&moved));
            if payments.len() > most {
                let why =
                    format!("the period has more than {most} payments; choose a shorter one, or use bankctl export");
                return Err(crate::requests::misused("too_many", why));
            }
        }
        payments.sort_by_key(|payment| (payment.date, payment.height, payment.index));
        Ok(payments)
    }
}
