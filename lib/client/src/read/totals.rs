//! Sums of the balances under a prefix: read, or attested in the chain.

use raftbank_api::{AccountQuery, ApiError, Listing, NodeReply, When, codes};
use raftbank_ledger::{Account, Attestation, Day, Operation, Totals};

use crate::input::names::usage_error;
use crate::transport::{answer, damaged};
use crate::{NodeClient, ReportPrefix};

const EMPTY_PREFIX: &str = "the prefix is empty; for all accounts, write '*'";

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

/// Reads the prefix of a report.
///
/// # Errors
/// `bad_name`, also if it is empty.
pub fn prefix(text: &str) -> Result<ReportPrefix, ApiError> {
    if text.is_empty() {
        return Err(usage_error("bad_name", EMPTY_PREFIX));
    }
    parse(text)
}

fn parse(text: &str) -> Result<ReportPrefix, ApiError> {
    ReportPrefix::parse(text).map_err(|error| usage_error("bad_name", format!("invalid prefix: {error}")))
}

/// The operation that attests the totals of all names that start like this prefix. Before it is sent,
/// [`NodeClient::check_attestation`] makes sure that these are the prefix's accounts.
///
/// # Errors
/// `bad_name`.
pub fn attest(prefix: &str) -> Result<Operation, ApiError> {
    Ok(Operation::Attest(Box::new(Attestation::new(parse(prefix)?.start().clone()))))
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// The totals under a prefix, summed by the node: now or at a past point. For `progress` see [`NodeClient::accounts_at`].
    pub async fn totals(
        &self,
        prefix: &ReportPrefix,
        at: Option<When>,
        progress: impl FnMut(u64, u64),
    ) -> Result<TotalsAt, ApiError> {
        let reply = self.read_slowly(Listing::Totals { prefix: prefix.to_string(), at }, progress).await?;
        let (height, totals) = answer!(reply, NodeReply::Totals { height, totals } => (height, totals))?;
        let date = if let Some(When::Day(number)) = at { Day::of_number(number) } else { None };
        Ok(TotalsAt { height, date, totals: Totals::decode(&totals).map_err(damaged)? })
    }

    /// Refuses to attest an empty prefix, or `sales` in a ledger that has an account `salestax`: an attestation sums
    /// every name that starts with its characters, and cannot leave one out. A recorded `id` may always be retried.
    pub async fn check_attestation(&self, id: Option<&str>, prefix: &str) -> Result<(), ApiError> {
        let doubt = if prefix.is_empty() {
            EMPTY_PREFIX.to_owned()
        } else if let Some(other) = self.longer_name(&parse(prefix)?).await? {
            format!(
                "an attestation of {prefix} would also sum {other}; write {prefix}: to leave it out, or '{prefix}*'"
            )
        } else {
            return Ok(());
        };
        if let Some(id) = id {
            match self.find(id).await {
                Err(error) if error.code == codes::UNKNOWN_REQUEST => {}
                found => return found.map(drop),
            }
        }
        Err(usage_error("bad_name", doubt))
    }

    /// An account that has the prefix's characters but is not under it.
    async fn longer_name(&self, prefix: &ReportPrefix) -> Result<Option<Account>, ApiError> {
        if !prefix.is_whole_word() {
            return Ok(None);
        }
        // Such names sort before or after all those with the colon, and `~` sorts after any character of a name.
        for after in [prefix.to_string(), format!("{prefix}:~")] {
            let query =
                AccountQuery { after, patterns: vec![format!("{prefix}*")], limit: 1, ..AccountQuery::default() };
            if let Some((account, _)) = self.account_page(query).await?.rows.pop()
                && !prefix.matches(&account)
            {
                return Ok(Some(account));
            }
        }
        Ok(None)
    }
}
