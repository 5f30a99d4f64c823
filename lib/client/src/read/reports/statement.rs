//! The figures of a statement, its pages, and the summary for an account's web page.

use raftbank_api::{
    ApiError, ChartRow, FailKind, PAGE_ROWS_MAX, Posting, PostingFilter, ReportPart, ReportQuery, ReportReply,
    ReportRows, RowCursor, StatementFigures, StatementStart, Turnover, codes,
};
use raftbank_ledger::{Account, Asset, Balance, Day};
use raftbank_query::{Report, wire};

use super::Opening;
use super::cursor::PageCursor;
use super::pages::{convert, query};
use crate::transport::{answer, damaged};
use crate::{NodeClient, Span, boxed};

/// Everything about a statement except its rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatementHeader {
    /// The account.
    pub account: Account,
    /// Its asset.
    pub asset: Asset,
    /// The last block that counts. Later ones affect neither these figures nor any row.
    pub height: u64,
    /// First height; 0 for a span of days.
    pub from: u64,
    /// Last height.
    pub to: u64,
    /// The balance before the span.
    pub opening: Balance,
    /// The balance after the span.
    pub closing: Balance,
    /// The net change with value dates after a span of days.
    pub later: Balance,
    /// Whether this is a span of days that ends today, in which case `later` is the sum of future-dated payments.
    pub ends_today: bool,
    /// The number of the span's rows before the first one returned.
    pub left_out: u64,
    /// The sums over the whole span. Zero for [`NodeClient::newest_postings_stream`] in a span of heights or times.
    pub turnover: Turnover,
}

impl StatementHeader {
    /// See [`Report::dated_ahead`].
    pub fn dated_ahead(&self) -> Option<Balance> {
        (self.ends_today && self.later != 0).then_some(self.later)
    }

    /// A report with these figures and postings.
    pub fn report(&self, postings: Vec<Posting>) -> Report {
        let Self { account, asset, from, to, opening, closing, later, ends_today, left_out, .. } = self.clone();
        let left_out = usize::try_from(left_out).unwrap_or(usize::MAX);
        Report { account, asset, from, to, opening, closing, later, ends_today, postings, left_out }
    }

    /// Converts a page of postings. After the last one, the running balance must be the closing balance.
    pub(super) fn postings(&self, page: ReportRows, is_last: bool) -> Result<Vec<Posting>, ApiError> {
        let (rows, balance) = answer!(page, ReportRows::Postings { rows, balance } => (rows, balance))?;
        if is_last && balance != self.closing {
            return Err(differs(&self.account, self.asset, balance, self.closing, self.to));
        }
        Ok(rows)
    }
}

/// One page of a statement.
#[derive(Clone, Debug)]
pub struct StatementPage {
    /// The figures of the whole span, which are the same on every page.
    pub header: StatementHeader,
    /// The postings that changed the balance.
    pub postings: Vec<Posting>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

/// The contents of an account's web page.
#[derive(Clone, Debug)]
pub struct AccountSummary {
    /// The figures of the whole span.
    pub header: StatementHeader,
    /// A window of the postings, oldest first.
    pub postings: Vec<Posting>,
    /// The balance over the whole span: one point per request, or fewer once there are about 2,000.
    pub chart: Vec<ChartPoint>,
}

/// Consecutive movements of one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChartPoint {
    /// The value date in a span of days, otherwise the day of the blocks.
    pub date: Day,
    /// The number of movements.
    pub movements: u64,
    /// The lowest balance after any of their requests.
    pub low: Balance,
    /// The highest one.
    pub high: Balance,
    /// The balance after the last.
    pub balance: Balance,
}

/// A statement whose figures have arrived.
pub(super) struct OpenStatement {
    pub header: StatementHeader,
    /// The number of rows from the first one on.
    pub rows: u64,
    chart: Vec<ChartRow>,
    /// The next page of postings.
    pub next: Option<ReportQuery>,
}

impl OpenStatement {
    /// Fetches up to `limit` postings; `None` after the last.
    pub async fn read(&mut self, client: &NodeClient, limit: usize) -> Result<Option<Vec<Posting>>, ApiError> {
        let Some(mut query) = self.next.take() else { return Ok(None) };
        if let ReportPart::Postings(page) = &mut query.part {
            page.limit = u32::try_from(limit).unwrap_or(PAGE_ROWS_MAX);
        }
        let ReportReply { rows, next, .. } = client.later_page(&query).await?;
        self.next = next.map(|part| ReportQuery { part, ..query });
        self.header.postings(rows, self.next.is_none()).map(Some)
    }

    /// Fetches exactly `count` postings, unless the statement ends first.
    async fn take(&mut self, client: &NodeClient, count: usize) -> Result<Vec<Posting>, ApiError> {
        let mut postings = Vec::new();
        while postings.len() < count
            && let Some(batch) = self.read(client, count - postings.len()).await?
        {
            postings.extend(batch);
        }
        Ok(postings)
    }
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Up to `limit` movements of a statement. `after` is the `next` of the previous page. All pages describe the state
    /// that the first one saw. Call [`NodeClient::catch_up`] first.
    ///
    /// # Errors
    /// `bad_cursor` if `after` is malformed or belongs to another account or span; `lagging` if the node has not
    /// reached its height. As [`NodeClient::postings_stream`].
    pub async fn statement_page(
        &self,
        account: Account,
        span: Span,
        after: Option<&str>,
        limit: usize,
    ) -> Result<StatementPage, ApiError> {
        let after = after.map(|text| PageCursor::parse(text, &account, span)).transpose()?;
        let start = StatementStart::At(after.map_or(RowCursor::default(), |after| after.row));
        let opening =
            Opening { height: after.map(|after| after.height), ..Opening::new(PostingFilter::Movements, start) };
        let mut statement = match self.open_statement(account, span, opening).await {
            // Anyone can forge a cursor, so the message leaves out the node's height.
            Err(error) if error.code == codes::LAGGING && after.is_some() => {
                let message = "this node is behind: it has not reached the block of the statement's first page";
                return Err(ApiError { message: message.to_owned(), ..error });
            }
            statement => statement?,
        };
        let postings = statement.take(self, limit).await?;
        let OpenStatement { header, rows, next, .. } = statement;
        let next = match next.map(|query| query.part) {
            Some(ReportPart::Postings(page)) if (postings.len() as u64) < rows => {
                Some(PageCursor { height: header.height, row: page.cursor }.encode(&header.account, span))
            }
            _ => None,
        };
        Ok(StatementPage { header, postings, next })
    }

    /// The figures and the chart of a span, with the `rows` postings that end with posting number `until`, counted
    /// from the oldest, or with the newest.
    pub async fn account_summary(
        &self,
        account: Account,
        span: Span,
        until: Option<u64>,
        rows: usize,
    ) -> Result<AccountSummary, ApiError> {
        let start = StatementStart::Window { until, rows: rows as u64 };
        let opening = Opening { with_chart: true, ..Opening::new(PostingFilter::All, start) };
        let mut statement = self.open_statement(account, span, opening).await?;
        let count = until.and_then(|until| usize::try_from(until).ok()).map_or(rows, |until| until.min(rows));
        let postings = statement.take(self, count).await?;
        let chart = convert(statement.chart, |ChartRow { day, movements, low, high, balance }| {
            Ok(ChartPoint { date: wire::day(day)?, movements, low, high, balance })
        })?;
        Ok(AccountSummary { header: statement.header, postings, chart })
    }

    #[boxed(Sync)]
    pub(super) async fn open_statement(
        &self,
        account: Account,
        span: Span,
        Opening { filter, start, with_chart, height }: Opening,
    ) -> Result<OpenStatement, ApiError> {
        let calendar = self.calendar_of(span).await?;
        let first = query(
            span,
            &calendar,
            height,
            ReportPart::Statement { account: account.to_string(), filter, start, with_chart },
        );
        let ReportReply { height, rows, next } = self.first_page(&first).await?;
        let StatementFigures { asset, from, to, opening, closing, later, turnover, left_out, rows, chart } =
            answer!(rows, ReportRows::Statement(figures) => figures)?;
        let asset = match asset {
            Some(asset) => wire::asset(&asset).map_err(damaged)?,
            // A `world` exists before its first use, and its asset never changes. Any other name is unknown.
            None => self.balance(account.as_str(), false).await?.state.asset,
        };
        let ends_today = calendar.ends_today(span);
        let header = StatementHeader {
            account,
            asset,
            height,
            from,
            to,
            opening,
            closing,
            later,
            ends_today,
            left_out,
            turnover,
        };
        let next = next.map(|part| ReportQuery { height: Some(height), part, ..first });
        Ok(OpenStatement { header, rows, chart, next })
    }
}

/// The postings do not lead to the balance that the node has.
pub(super) fn differs(account: &Account, asset: Asset, found: Balance, expected: Balance, height: u64) -> ApiError {
    let message = format!(
        "replaying the blocks gives {account} a balance of {} after block {height}, but the node reports {}",
        asset.tell(found),
        asset.tell(expected)
    );
    ApiError::new(FailKind::Corruption, "balance_differs", message)
}
