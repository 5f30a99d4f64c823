//! Streams payments in bounded memory, for searches and journals.

use raftbank_api::{ApiError, PAGE_ROWS_MAX, PaymentsPage, ReportPart, ReportRows, SpanAccountRow};
use raftbank_ledger::{Account, Asset, Balance, Day};
use raftbank_query::wire;

use super::pages::{Pages, convert, query};
use crate::read::accounts::moved;
use crate::transport::answer;
use crate::{Moved, NodeClient, Payment, Search, Span, money};

/// Selects payments. Every criterion that is set must match.
#[derive(Clone, Debug, Default)]
pub struct PaymentFilter {
    /// Text, account and author.
    pub search: Search,
    /// The amount, in any asset.
    pub amount: Option<String>,
    /// Pairs that a payment has, or inherits from its hold or from the payment that it refunds.
    pub metadata: Vec<(String, String)>,
}

/// Payments at one height, by value date. It holds at most two pages, and dropping it stops the report.
#[derive(Debug)]
pub struct PaymentStream {
    pages: Pages,
    first: PaymentsPage,
    progress: (u64, u64),
}

/// See [`PaymentStream::other_requests`].
#[derive(Debug)]
pub struct RequestStream(Pages);

/// See [`PaymentStream::accounts`].
#[derive(Debug)]
pub struct AccountStream(Pages);

/// An account that has a payment in a span, or a balance before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpanAccount {
    /// Its name.
    pub account: Account,
    /// Its asset.
    pub asset: Asset,
    /// Its balance before the span.
    pub opening: Balance,
    /// The earliest value date of its payments in the span.
    pub first_payment: Option<Day>,
}

impl NodeClient {
    /// The matching payments of a span, each with only its matching legs. Each movement of a transaction is a payment
    /// of its own. A node that is behind may lack the newest: see [`NodeClient::catch_up`].
    ///
    /// # Errors
    /// `bad_amount`, `bad_range`. As [`Client::ask`](crate::Client::ask).
    pub async fn payments_stream(&self, filter: PaymentFilter, span: Span) -> Result<PaymentStream, ApiError> {
        let PaymentFilter { search: Search { text, account, author }, amount, metadata } = filter;
        amount.as_deref().map_or(Ok(()), money::check)?;
        let first = PaymentsPage {
            text,
            account: account.map(String::from),
            author,
            amount: amount.as_deref().map(without_trailing_zeros).map(str::to_owned),
            metadata,
            limit: PAGE_ROWS_MAX,
            ..PaymentsPage::default()
        };
        self.stream_payments(first, span).await
    }

    async fn stream_payments(&self, first: PaymentsPage, span: Span) -> Result<PaymentStream, ApiError> {
        let calendar = self.calendar_of(span).await?;
        let pages = Pages::open(self, query(span, &calendar, None, ReportPart::Payments(first.clone()))).await?;
        Ok(PaymentStream { pages, first, progress: (0, 0) })
    }
}

/// `12.500` must also find the amounts of an asset with fewer decimals.
fn without_trailing_zeros(amount: &str) -> &str {
    if amount.contains('.') { amount.trim_end_matches('0').trim_end_matches('.') } else { amount }
}

#[allow(clippy::missing_errors_doc)]
impl PaymentStream {
    /// The next payments, possibly none; `None` once the list is complete. An error is final.
    pub async fn next(&mut self) -> Result<Option<Vec<Payment>>, ApiError> {
        let read = |page, _| {
            let (rows, (done, total)) = answer!(page, ReportRows::Payments { rows, blocks } => (rows, blocks))?;
            self.progress = (self.progress.0.max(done), total);
            Ok(rows)
        };
        self.pages.next(read).await
    }

    /// Roughly the number of blocks read so far, and their total.
    pub fn progress(&self) -> (u64, u64) {
        self.progress
    }

    /// Whether any payment has metadata. The node reads them up to the first that has.
    pub async fn has_metadata(&self) -> Result<bool, ApiError> {
        let probe = PaymentsPage { with_metadata: true, limit: 1, ..self.first.clone() };
        self.pages.client().has_rows(self.pages.query(ReportPart::Payments(probe))).await
    }

    /// The requests that match a filter's text or metadata but moved no money, in chain order and at the same height.
    pub fn other_requests(&self) -> RequestStream {
        RequestStream(self.sibling(ReportPart::OtherRequests(self.first.clone())))
    }

    /// The accounts of the span in name order, at the same height and regardless of the filter.
    pub fn accounts(&self) -> AccountStream {
        AccountStream(self.sibling(ReportPart::Accounts { after: None }))
    }

    fn sibling(&self, part: ReportPart) -> Pages {
        Pages::new(self.pages.client(), self.pages.query(part))
    }
}

#[allow(clippy::missing_errors_doc)]
impl RequestStream {
    /// The next requests, possibly none; `None` once the list is complete. An error is final.
    pub async fn next(&mut self) -> Result<Option<Vec<Moved>>, ApiError> {
        self.0
            .next(|page, _| answer!(page, ReportRows::OtherRequests(rows) => rows)?.into_iter().map(moved).collect())
            .await
    }
}

#[allow(clippy::missing_errors_doc)]
impl AccountStream {
    /// The next accounts, possibly none; `None` once the list is complete. An error is final.
    pub async fn next(&mut self) -> Result<Option<Vec<SpanAccount>>, ApiError> {
        let account = |SpanAccountRow { account, asset, opening, first_payment }| {
            let first_payment = first_payment.map(wire::day).transpose()?;
            Ok(SpanAccount { account: wire::account(&account)?, asset: wire::asset(&asset)?, opening, first_payment })
        };
        self.0.next(|page, _| convert(answer!(page, ReportRows::Accounts(rows) => rows)?, account)).await
    }
}
