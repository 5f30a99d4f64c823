//! Sums of the balances under a prefix: read, or attested in the chain.

use raftbank_api::{ApiError, FailKind, NodeReply, NodeRequest, When, Written};
use raftbank_ledger::{Attestation, Day, Entry, NameError, Operation, Prefix, Totals};

use crate::NodeClient;
use crate::input::names::usage_error;
use crate::transport::{answer, damaged};

/// The result of [`NodeClient::totals`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TotalsAt {
    /// Height of the last block that counts.
    pub height: u64,
    /// The value date of the balances, if they were asked for by date.
    pub date: Option<Day>,
    /// The sums.
    pub totals: Totals,
}

/// Reads the start of account names.
///
/// # Errors
/// `bad_name`.
pub fn prefix(text: &str) -> Result<Prefix, ApiError> {
    Prefix::parse(text).map_err(|error| match error {
        NameError::Character { found: '*', .. } => {
            usage_error("bad_name", "write the prefix without `*`, as in customer:")
        }
        error => usage_error("bad_name", format!("invalid prefix: {error}")),
    })
}

/// The operation that attests the totals under a prefix.
pub fn attest(prefix: Prefix) -> Operation {
    Operation::Attest(Box::new(Attestation::new(prefix)))
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// The totals under a prefix, summed by the node: now or at a past point. They include every write acknowledged
    /// before the call. For `progress` see [`NodeClient::accounts_at`].
    pub async fn totals(
        &self,
        prefix: &Prefix,
        at: Option<When>,
        progress: impl FnMut(u64, u64),
    ) -> Result<TotalsAt, ApiError> {
        let height_min = self.caught_up_height().await?;
        self.local_totals(prefix, at, height_min, progress).await
    }

    /// The same without asking the quorum. The node must have applied block `height_min`.
    pub async fn local_totals(
        &self,
        prefix: &Prefix,
        at: Option<When>,
        height_min: u64,
        progress: impl FnMut(u64, u64),
    ) -> Result<TotalsAt, ApiError> {
        let request = NodeRequest::Totals { prefix: prefix.to_string(), at, height_min };
        let reply = self.last_at_upgraded(request, None, progress).await?;
        let (height, totals) = answer!(reply, NodeReply::Totals { height, totals } => (height, totals))?;
        let date = if let Some(When::Day(number)) = at { Day::of_number(number) } else { None };
        Ok(TotalsAt { height, date, totals: Totals::decode(&totals).map_err(damaged)? })
    }

    /// The entry of a committed attestation. Its totals are what the caller asked for, so a failure to read them counts
    /// as an unknown outcome: a retry with the same id returns them.
    pub async fn attested(&self, written: &Written) -> Result<Entry, ApiError> {
        self.recorded(written).await.map_err(|error| {
            let message = format!(
                "the attestation is in block {}, but its totals could not be read ({}); retry with the same id",
                written.height, error.message
            );
            ApiError::new(FailKind::Unknown, "outcome_unknown", message)
        })
    }
}
