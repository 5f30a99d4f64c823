//! The accounts that a turnover sums.

use raftbank_client::api::AccountQuery;
use raftbank_client::{ApiError, Consistency, NodeClient, TurnoverReport};

/// Counts the accounts that a report covers, whether or not their money has moved.
///
/// # Errors
/// No node responds.
pub async fn count_accounts(node: &NodeClient, report: &TurnoverReport, height: u64) -> Result<u64, ApiError> {
    let mut patterns = report.prefix.patterns();
    if !report.patterns.is_empty() {
        let of_prefix = std::mem::take(&mut patterns);
        patterns.extend(within(&of_prefix, &report.patterns).chain(within(&report.patterns, &of_prefix)).cloned());
    }
    if patterns.is_empty() {
        return Ok(0);
    }
    let totals = node
        .reading(Consistency::AtLeast(height))
        .account_totals(AccountQuery { patterns, ..AccountQuery::default() })
        .await?;
    Ok(totals.rows().iter().map(|total| total.accounts).sum())
}

/// Those of `patterns` that match only names which one of `others` matches too.
fn within<'a>(patterns: &'a [String], others: &'a [String]) -> impl Iterator<Item = &'a String> {
    let includes =
        |wide: &str, narrow: &str| wide.strip_suffix('*').map_or(wide == narrow, |start| narrow.starts_with(start));
    patterns.iter().filter(move |pattern| others.iter().any(|other| includes(other, pattern)))
}
