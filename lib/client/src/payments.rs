//! Fetches payments for searches and exports.

use raftbank_api::ApiError;
use raftbank_ledger::Account;

use crate::{NodeClient, Payment, Span};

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
        let mut stream = self.movements(account, span.bounds(), progress).await?;
        let mut payments = Vec::new();
        while let Ok(moved) = stream.next().await? {
            payments.extend(Payment::of(&moved));
        }
        payments.sort_by_key(|payment| (payment.date, payment.height, payment.index));
        Ok(payments)
    }
}
