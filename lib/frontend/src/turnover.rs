//! The accounts that a turnover sums.

use raftbank_client::api::AccountQuery;
use raftbank_client::{ApiError, NodeClient, TurnoverReport};

/// Counts the accounts that a report covers, whether or not their money has moved. A prefix such as `shop` also covers
/// `shop2`, and rows by day would not show that.
///
/// # Errors
/// No node responds.
pub async fn count_accounts(node: &NodeClient, report: &TurnoverReport, height: u64) -> Result<u64, ApiError> {
    let prefix = report.prefix.as_str();
    let under_prefix = format!("{prefix}*");
    let narrower = |pattern: &String| match pattern.strip_suffix('*') {
        Some(start) if prefix.starts_with(start) => Some(under_prefix.clone()),
        _ => pattern.starts_with(prefix).then(|| pattern.clone()),
    };
    let mut patterns: Vec<_> = report.patterns.iter().filter_map(narrower).collect();
    if report.patterns.is_empty() {
        patterns.push(under_prefix);
    } else if patterns.is_empty() {
        return Ok(0);
    }
    let totals = node.account_totals(AccountQuery { patterns, ..AccountQuery::default() }, height).await?;
    Ok(totals.rows().iter().map(|total| total.accounts).sum())
}
