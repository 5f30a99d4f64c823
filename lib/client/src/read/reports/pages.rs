//! Fetches the pages of a report, one ahead of its reader.
//!
//! A page is a complete response, so a reader that pauses holds up neither the node nor the shared connection.

use std::time::Duration;

use raftbank_api::{ApiError, FailKind, IndexQuery, NodeReply, ReportPart, ReportQuery, ReportReply, ReportRows};
use raftbank_ledger::DecodeError;
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, sleep};

use crate::transport::{answer, damaged};
use crate::{Calendar, NodeClient, Span, boxed};

const RETRY_EVERY: Duration = Duration::from_millis(50);

/// The first request of a report.
pub fn query(span: Span, calendar: &Calendar, height: Option<u64>, part: ReportPart) -> ReportQuery {
    let (from, to) = calendar.bounds(span);
    ReportQuery { from, to, height, part }
}

/// Converts the rows of a page.
pub fn convert<R, T>(rows: Vec<R>, convert: impl FnMut(R) -> Result<T, DecodeError>) -> Result<Vec<T>, ApiError> {
    let mut converted = Vec::with_capacity(rows.len());
    for row in rows.into_iter().map(convert) {
        converted.push(row.map_err(damaged)?);
    }
    Ok(converted)
}

impl NodeClient {
    /// Fetches one page, without retrying.
    #[boxed(Sync)]
    pub(super) async fn first_page(&self, query: &ReportQuery) -> Result<ReportReply, ApiError> {
        // Committed blocks never change, so a page at a fixed height needs no quorum.
        let node = self.local_if(query.height.is_some());
        let reply = node.read_slowly(IndexQuery::Report(Box::new(query.clone())), |_, _| {}).await?;
        answer!(reply, NodeReply::Report(page) => *page)
    }

    /// Fetches a page at a fixed height. Any node has the same one, so this retries for the length of the timeout.
    #[boxed(Sync)]
    pub(super) async fn later_page(&self, query: &ReportQuery) -> Result<ReportReply, ApiError> {
        let deadline = Instant::now() + self.timeout();
        loop {
            match self.first_page(query).await {
                Err(error) if error.kind == FailKind::NotExecuted && Instant::now() < deadline => {
                    sleep(RETRY_EVERY).await;
                }
                page => return page,
            }
        }
    }

    /// Whether any page from `query` on has a row.
    #[boxed(Sync)]
    pub(super) async fn has_rows(&self, mut query: ReportQuery) -> Result<bool, ApiError> {
        loop {
            let ReportReply { rows, next, .. } = self.later_page(&query).await?;
            let is_empty = match rows {
                ReportRows::Postings { rows, .. } => Ok(rows.is_empty()),
                rows => answer!(rows, ReportRows::Payments { rows, .. } => rows.is_empty()),
            }?;
            match next {
                Some(part) if is_empty => query.part = part,
                _ => return Ok(!is_empty),
            }
        }
    }
}

/// The pages of a report at one height.
#[derive(Debug)]
pub struct Pages {
    client: NodeClient,
    /// The first page.
    first: ReportQuery,
    next: Next,
}

#[derive(Debug)]
enum Next {
    Unrequested,
    Fetching(Fetch),
    Fetched(Box<ReportReply>),
    /// Kept, so that an incomplete report never looks complete.
    Failed(ApiError),
    End,
}

impl Pages {
    /// `first` must have a height.
    pub fn new(client: &NodeClient, first: ReportQuery) -> Self {
        Self { client: client.clone(), first, next: Next::Unrequested }
    }

    /// Fetches the first page, which fixes the height.
    pub async fn open(client: &NodeClient, first: ReportQuery) -> Result<Self, ApiError> {
        let page = client.first_page(&first).await?;
        let first = ReportQuery { height: Some(page.height), ..first };
        Ok(Self { client: client.clone(), first, next: Next::Fetched(Box::new(page)) })
    }

    pub fn client(&self) -> &NodeClient {
        &self.client
    }

    pub fn first_part(&self) -> &ReportPart {
        &self.first.part
    }

    /// A request for another part of the same span and height.
    pub fn query(&self, part: ReportPart) -> ReportQuery {
        ReportQuery { from: self.first.from, to: self.first.to, height: self.first.height, part }
    }

    fn fetch(&self, part: ReportPart) -> Next {
        let client = self.client.clone();
        let query = self.query(part);
        Next::Fetching(Fetch(tokio::spawn(async move { client.later_page(&query).await })))
    }

    /// The next page, converted by `read`, which is also told whether it is the last. Cancelling it may fail the
    /// report.
    pub async fn next<T>(
        &mut self,
        read: impl FnOnce(ReportRows, bool) -> Result<T, ApiError>,
    ) -> Result<Option<T>, ApiError> {
        if let Next::Unrequested = self.next {
            self.next = self.fetch(self.first.part.clone());
        }
        if let Next::Fetching(Fetch(task)) = &mut self.next {
            let page = task.await.unwrap_or_else(|error| {
                Err(ApiError::new(FailKind::Internal, "internal", format!("fetching a page failed: {error}")))
            });
            self.next = page.map_or_else(Next::Failed, |page| Next::Fetched(Box::new(page)));
        }
        // If this call is cancelled from here on, the page is lost.
        let cancelled = ApiError::new(FailKind::Internal, "internal", "reading the report was interrupted");
        let page = match std::mem::replace(&mut self.next, Next::Failed(cancelled)) {
            Next::Fetched(page) => *page,
            Next::Failed(error) => return Err(self.fail(error)),
            _ => {
                self.next = Next::End;
                return Ok(None);
            }
        };
        let next = page.next.map(|part| self.fetch(part));
        // On a single thread, the request goes out only now. The node then works while the caller does.
        yield_now().await;
        let rows = read(page.rows, next.is_none()).map_err(|error| self.fail(error))?;
        self.next = next.unwrap_or(Next::End);
        Ok(Some(rows))
    }

    fn fail(&mut self, error: ApiError) -> ApiError {
        self.next = Next::Failed(error.clone());
        error
    }
}

/// A page in flight. Dropping it cancels the request.
#[derive(Debug)]
struct Fetch(JoinHandle<Result<ReportReply, ApiError>>);

impl Drop for Fetch {
    fn drop(&mut self) {
        self.0.abort();
    }
}
