//! Folds a turnover by account into one row for each prefix, as the trial balance groups them.

use raftbank_client::api::TURNOVER_ROWS_MAX;
use raftbank_client::{ApiError, NodeClient, TurnoverReport, TurnoverRow};

/// Up to `limit` prefixes or single accounts with a row for each asset, and the next cursor. The key of a prefix ends
/// with `*`.
///
/// A cursor is the last account that was folded and, after a `~`, the node's cursor for the page that has it.
pub async fn page(
    client: &NodeClient,
    report: &TurnoverReport,
    cursor: Option<&str>,
    limit: usize,
) -> Result<(Vec<TurnoverRow>, Option<String>), ApiError> {
    let start = report.prefix.start().as_str().len();
    let mut folded: Vec<TurnoverRow> = Vec::new();
    let mut last_account = String::new();
    let mut parts = cursor.into_iter().flat_map(|cursor| cursor.splitn(2, '~'));
    let after = parts.next();
    let mut cursor = parts.next().map(str::to_owned);
    loop {
        let page = client.turnover(report, cursor.as_deref(), TURNOVER_ROWS_MAX as usize, |_, _| {}).await?;
        for mut row in page.rows.into_iter().filter(|row| after.is_none_or(|after| row.key.as_str() > after)) {
            let key = match row.key[start..].find(':') {
                Some(colon) => format!("{}*", &row.key[..=start + colon]),
                None => row.key.clone(),
            };
            // Accounts come in name order, so those of one prefix are adjacent.
            if folded.len() >= limit && folded.last().is_some_and(|last| last.key != key) {
                let next = cursor.map_or(last_account.clone(), |cursor| format!("{last_account}~{cursor}"));
                return Ok((folded, Some(next)));
            }
            last_account = std::mem::replace(&mut row.key, key);
            match folded.iter_mut().rev().take_while(|sum| sum.key == row.key).find(|sum| sum.asset == row.asset) {
                Some(sum) => {
                    sum.opening = sum.opening.zip(row.opening).map(|(sum, more)| sum + more);
                    sum.money_in += row.money_in;
                    sum.money_out += row.money_out;
                }
                None => folded.push(row),
            }
        }
        cursor = page.next;
        if cursor.is_none() {
            return Ok((folded, None));
        }
    }
}
