//! Statements, histories and payment lists. The node finishes their rows; the client pages and converts.
//!
//! This file has the calls that collect a whole report in memory. They are built on the streams of its submodules.

mod cursor;
mod pages;
mod payments;
mod postings;
mod statement;

use raftbank_api::{ApiError, PAGE_ROWS_MAX, Posting, PostingFilter, StatementStart};
use raftbank_ledger::Account;
use raftbank_query::Report;
pub use raftbank_query::payments_of;

pub use self::payments::{AccountStream, PaymentFilter, PaymentStream, RequestStream, SpanAccount};
pub use self::postings::PostingStream;
pub use self::statement::{AccountSummary, ChartPoint, StatementHeader, StatementPage};
use crate::{NodeClient, Span};

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Collects [`NodeClient::postings_stream`] with all postings. `progress` receives the rows read and their total.
    pub async fn report(
        &self,
        account: Account,
        span: Span,
        progress: impl FnMut(u64, u64),
    ) -> Result<Report, ApiError> {
        collect(self.postings_stream(account, span, PostingFilter::All).await?, progress).await
    }

    /// Collects [`NodeClient::newest_postings_stream`].
    pub async fn newest_postings(
        &self,
        account: Account,
        span: Span,
        most: usize,
        progress: impl FnMut(u64, u64),
    ) -> Result<Report, ApiError> {
        collect(self.newest_postings_stream(account, span, most as u64).await?, progress).await
    }

    /// A page of an account's history in chain order: the requests after this height and index, with at least `rows`
    /// postings if there are as many. Also returns the cursor of the next page, if there is one.
    pub async fn history(
        &self,
        account: &Account,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<(Vec<Posting>, Option<(u64, u32)>), ApiError> {
        let request = |posting: &Posting| (posting.height, posting.index);
        // One more row shows whether the last request is complete.
        let limit = rows.saturating_add(1).min(PAGE_ROWS_MAX as usize);
        let mut reader = self.open_statement(account.clone(), Span::default(), Opening::after(after)).await?;
        let mut page = Vec::new();
        while let Some(postings) = reader.read(self, limit).await? {
            for posting in postings {
                let last = page.last().map(request);
                if page.len() >= rows && last != Some(request(&posting)) {
                    return Ok((page, last));
                }
                page.push(posting);
            }
        }
        Ok((page, None))
    }
}

/// The parameters of a statement's first request.
struct Opening {
    filter: PostingFilter,
    start: StatementStart,
    with_chart: bool,
    /// The height of an earlier page.
    height: Option<u64>,
}

impl Opening {
    fn new(filter: PostingFilter, start: StatementStart) -> Self {
        Self { filter, start, with_chart: false, height: None }
    }

    fn after(request: Option<(u64, u32)>) -> Self {
        Self::new(PostingFilter::All, StatementStart::After(request))
    }
}

async fn collect(mut stream: PostingStream, mut progress: impl FnMut(u64, u64)) -> Result<Report, ApiError> {
    let mut postings = Vec::new();
    while let Some(batch) = stream.next().await? {
        postings.extend(batch);
        let (done, total) = stream.progress();
        progress(done, total);
    }
    Ok(stream.header().report(postings))
}

#[cfg(test)]
mod stream_tests;
#[cfg(test)]
mod tests;
