//! The turnover of the accounts under a prefix: money in and out in a span of value dates.

use raftbank_api::{
    AccountQuery, ApiError, Consistency, Listing, NodeReply, TURNOVER_ROWS_MAX, TurnoverGroup, TurnoverQuery,
    TurnoverSums, When, codes,
};
use raftbank_ledger::{Account, Asset, Balance, Day};
use raftbank_query::wire;

use crate::input::names::usage_error;
use crate::transport::{answer, damaged};
use crate::{Calendar, NodeClient, ReportPrefix, Span};

/// Selects a turnover.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TurnoverReport {
    /// Selects the accounts.
    pub prefix: ReportPrefix,
    /// Unless it is empty, the accounts must also match one of these: a name, or a prefix and `*`.
    pub patterns: Vec<String>,
    /// The movements to and from these accounts are left out. Opening balances still include them.
    pub excluded: Vec<Account>,
    /// The first value date; `None` for the start of the ledger.
    pub from: Option<Day>,
    /// The last value date.
    pub to: Day,
    /// What the rows stand for.
    pub group: TurnoverGroup,
}

impl TurnoverReport {
    /// The report for a span of days, which ends today unless it says otherwise.
    ///
    /// # Errors
    /// `bad_range`: an end of the span is a time or a height.
    pub fn new(prefix: ReportPrefix, span: Span, group: TurnoverGroup, calendar: &Calendar) -> Result<Self, ApiError> {
        let day = |end: When| {
            let day = if let When::Day(number) = end { Day::of_number(number) } else { None };
            day.ok_or_else(|| usage_error("bad_range", "a turnover goes by value date: give days such as 2026-11-30"))
        };
        let from = span.from.map(day).transpose()?;
        let to = span.to.map(day).transpose()?.unwrap_or(calendar.today().max(from.unwrap_or(calendar.today())));
        Ok(Self { prefix, patterns: Vec::new(), excluded: Vec::new(), from, to, group })
    }
}

/// The sums of one account, day, month or counterpart in one asset, in minor units.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TurnoverRow {
    /// An account's name, a day such as `2026-11-30`, or a month such as `2026-11`.
    pub key: String,
    /// The asset.
    pub asset: Asset,
    /// The balance before the first day. Only the row of an account has one.
    pub opening: Option<Balance>,
    /// Money in.
    pub money_in: Balance,
    /// Money out, as a positive number.
    pub money_out: Balance,
}

impl TurnoverRow {
    /// An account's balance at the end of the last day.
    pub fn closing(&self) -> Option<Balance> {
        self.opening.map(|opening| opening + self.money_in - self.money_out)
    }
}

/// One page of a turnover.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TurnoverPage {
    /// The last block that counts, which is the same for all pages.
    pub height: u64,
    /// Sorted by key and asset. A row whose figures are all zero is left out.
    pub rows: Vec<TurnoverRow>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

impl NodeClient {
    /// One page of a turnover at this node, which may be behind. `after` is a cursor of the same report. A page by
    /// counterpart reads all payments of the span, so `limit` should be high. `progress` receives the accounts done and
    /// their total.
    ///
    /// # Errors
    /// `bad_range`, `bad_cursor`. As [`Client::ask`](crate::Client::ask).
    pub async fn turnover(
        &self,
        report: &TurnoverReport,
        after: Option<&str>,
        limit: usize,
        progress: impl FnMut(u64, u64),
    ) -> Result<TurnoverPage, ApiError> {
        let mut query = TurnoverQuery { prefix: report.prefix.to_string(), ..TurnoverQuery::default() };
        query.patterns.clone_from(&report.patterns);
        query.excluded = report.excluded.iter().map(Account::to_string).collect();
        query.from = report.from.map(Day::number);
        query.to = report.to.number();
        query.group = report.group;
        query.limit = u32::try_from(limit).unwrap_or(TURNOVER_ROWS_MAX);
        (query.height, query.after) = after.map(|cursor| parse_cursor(cursor, report.group)).transpose()?.unzip();
        let reply = match self.read_slowly(Listing::Turnover(Box::new(query)), progress).await {
            // Anyone can forge a cursor, so the message leaves out the node's height.
            Err(error) if error.code == codes::LAGGING => {
                let message = "this node is behind: it has not reached the block of the report's first page".to_owned();
                return Err(ApiError { message, ..error });
            }
            reply => answer!(reply?, NodeReply::Turnover(reply) => reply)?,
        };
        let cursor =
            |last: &TurnoverSums| format!("{}~{}~{}~{}", reply.height, report.group.name(), last.key, last.asset.0);
        let next = if reply.has_more { reply.rows.last().map(cursor) } else { None };
        let row = |TurnoverSums { key, asset, opening, money_in, money_out, .. }| {
            Ok(TurnoverRow { key, asset: wire::asset(&asset).map_err(damaged)?, opening, money_in, money_out })
        };
        Ok(TurnoverPage {
            height: reply.height,
            next,
            rows: reply.rows.into_iter().map(row).collect::<Result<_, ApiError>>()?,
        })
    }
}

/// The height, and the key and asset code of the last row.
fn parse_cursor(cursor: &str, group: TurnoverGroup) -> Result<(u64, (String, String)), ApiError> {
    let read = || {
        let [height, name, key, code] = cursor.split('~').collect::<Vec<_>>().try_into().ok()?;
        (name == group.name()).then_some((height.parse().ok()?, (key.to_owned(), code.to_owned())))
    };
    read().ok_or_else(|| usage_error("bad_cursor", "invalid cursor: pass `next` from the previous page of this report"))
}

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
