//! Streams an account's postings in bounded memory.

use raftbank_api::{ApiError, Posting, PostingFilter, PostingsPage, ReportPart, RowCursor, StatementStart};
use raftbank_ledger::Account;

use super::Opening;
use super::pages::Pages;
use super::statement::{OpenStatement, StatementHeader};
use crate::transport::unexpected;
use crate::{NodeClient, Span};

/// An account's postings at one height. It holds at most two pages, and dropping it stops the report.
#[derive(Debug)]
pub struct PostingStream {
    header: StatementHeader,
    pages: Pages,
    progress: (u64, u64),
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// An account's postings: by value date in a span of days, otherwise in chain order. A node that is behind may lack
    /// the newest: see [`NodeClient::catch_up`].
    ///
    /// # Errors
    /// `unknown_account`, `bad_range`. As [`Client::ask`](crate::Client::ask).
    pub async fn postings_stream(
        &self,
        account: Account,
        span: Span,
        filter: PostingFilter,
    ) -> Result<PostingStream, ApiError> {
        self.stream_postings(account, span, Opening::new(filter, StatementStart::At(RowCursor::default()))).await
    }

    /// [`NodeClient::postings_stream`] with only the newest `most` of all postings, oldest first. In a span of heights
    /// or times, the node reads no others.
    pub async fn newest_postings_stream(
        &self,
        account: Account,
        span: Span,
        most: u64,
    ) -> Result<PostingStream, ApiError> {
        self.stream_postings(account, span, Opening::new(PostingFilter::All, StatementStart::Newest { rows: most }))
            .await
    }

    async fn stream_postings(&self, account: Account, span: Span, opening: Opening) -> Result<PostingStream, ApiError> {
        let OpenStatement { header, rows, next, .. } = self.open_statement(account, span, opening).await?;
        let pages = Pages::new(self, next.ok_or_else(|| unexpected(&header))?);
        Ok(PostingStream { header, pages, progress: (0, rows) })
    }
}

impl PostingStream {
    /// The statement's figures.
    pub fn header(&self) -> &StatementHeader {
        &self.header
    }

    /// The next postings, possibly none; `None` once the statement is complete and reconciled.
    ///
    /// # Errors
    /// `balance_differs`. As [`Client::ask`](crate::Client::ask). An error is final.
    pub async fn next(&mut self) -> Result<Option<Vec<Posting>>, ApiError> {
        let postings = self.pages.next(|page, is_last| self.header.postings(page, is_last)).await?;
        self.progress.0 += postings.as_ref().map_or(0, Vec::len) as u64;
        Ok(postings)
    }

    /// The number of rows returned so far, and their total.
    pub fn progress(&self) -> (u64, u64) {
        self.progress
    }

    /// Whether any row has metadata. The node reads the rows up to the first that has.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn has_metadata(&self) -> Result<bool, ApiError> {
        let ReportPart::Postings(first) = self.pages.first_part() else { return Err(unexpected(&self.pages)) };
        let probe = PostingsPage { with_metadata: true, limit: 1, ..first.clone() };
        self.pages.client().has_rows(self.pages.query(ReportPart::Postings(probe))).await
    }
}
