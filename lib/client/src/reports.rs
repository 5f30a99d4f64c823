//! Fetches histories and statements.

use raftbank_api::{ApiError, FailKind, HistoryWindow, NodeRequest, UNSUPPORTED, When};
use raftbank_ledger::{Account, Asset, Balance, Outcome, Refusal, RequestId};
use raftbank_query::{Around, Posting, Report, add_up, post};

use crate::{Movements, NodeClient, Span};

/// Postings, and where the next page begins.
type Page = (Vec<Posting>, Option<(u64, u32)>);

/// True if the node is too old for a request.
pub(crate) fn is_unsupported<T>(result: &Result<T, ApiError>) -> bool {
    matches!(result, Err(error) if error.code == UNSUPPORTED)
}

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// Reads all that happened to an account in a span. The postings must lead to the balance that the node has. A node that
    /// is behind may lack the newest: see [`NodeClient::catch_up`]. For `progress` see [`NodeClient::accounts_at`].
    ///
    /// # Errors
    /// `balance_differs`, `unknown_account`. As [`Client::ask`](crate::Client::ask).
    pub async fn report(
        &self,
        account: Account,
        span: Span,
        progress: impl FnMut(u64, u64),
    ) -> Result<Report, ApiError> {
        let stream = self.movements(Some(&account), span.bounds(), progress).await?;
        self.read_report(account, span, stream).await
    }

    /// [`NodeClient::report`] with only the newest so many postings. Unless the span is one of days, the node reads no more.
    ///
    /// # Errors
    /// As [`NodeClient::report`].
    pub async fn newest_postings(
        &self,
        account: Account,
        span: Span,
        most: usize,
        mut progress: impl FnMut(u64, u64),
    ) -> Result<Report, ApiError> {
        let mut report = if span.is_of_days() {
            self.report(account, span, progress).await?
        } else {
            match self.newest_window(account.clone(), span, most, &mut progress).await {
                window if is_unsupported(&window) => self.report(account, span, progress).await?,
                window => window?,
            }
        };
        report.keep_newest(most);
        Ok(report)
    }

    async fn newest_window(
        &self,
        account: Account,
        span: Span,
        most: usize,
        progress: impl FnMut(u64, u64),
    ) -> Result<Report, ApiError> {
        // The node counts what lies before a window only if the window has a line.
        let ((from, to), window) = (span.bounds(), HistoryWindow::Newest { lines: most.max(1) as u64 });
        let stream =
            self.rows(NodeRequest::History { account: account.to_string(), from, to, window }, progress).await?;
        let mut report = self.read_report(account, span, stream).await?;
        if report.left_out > 0 {
            report.opening = self.opening(&report).await?;
        }
        Ok(report)
    }

    /// The balance before a report's span. A window knows only the balance before itself.
    async fn opening(&self, report: &Report) -> Result<Balance, ApiError> {
        let Some(height) = report.from.checked_sub(1) else { return Ok(0) };
        let (to, window) = (Some(When::Height(height)), HistoryWindow::Newest { lines: 0 });
        let request = NodeRequest::History { account: report.account.to_string(), from: None, to, window };
        let mut stream = self.rows(request, |_, _| {}).await?;
        loop {
            if let Err(around) = stream.next().await? {
                return Ok(around.before);
            }
        }
    }

    async fn read_report(
        &self,
        account: Account,
        span: Span,
        mut stream: Movements<impl FnMut(u64, u64)>,
    ) -> Result<Report, ApiError> {
        let mut postings = Vec::new();
        let Around { from, to, before, after, state } = loop {
            match stream.next().await? {
                Ok(moved) => post(&account, &moved, |posting| postings.push(posting)),
                Err(around) => break around,
            }
        };
        let asset = match state {
            Some(state) => state.asset,
            // It is there before its first use.
            None => self.balance(account.as_str(), false).await?.state.asset,
        };
        if span.is_of_days() {
            postings.sort_by_key(|posting| (posting.date, posting.height, posting.index, posting.leg));
        }
        let balance = add_up(before, &mut postings);
        let (found, expected) = (balance.wrapping_add(after), state.map_or(0, |state| state.balance));
        if found != expected {
            return Err(differs(&account, asset, found, expected, to));
        }
        if self.is_closed(span).await? {
            // What happens after the close, a refund or an attempt to backdate, must not change the statement.
            postings.retain(|posting| posting.outcome != Outcome::Refused(Refusal::PeriodClosed));
        } else {
            self.fill_in_returned(asset, &mut postings).await?;
        }
        let (opening, closing, later, ends_today) = (before, balance, after, span.ends_today());
        Ok(Report {
            account,
            asset,
            from,
            to,
            opening,
            closing,
            later,
            ends_today,
            postings,
            left_out: usize::try_from(stream.window.0).unwrap_or(usize::MAX),
        })
    }

    /// Whether a span of days lies in the closed period.
    async fn is_closed(&self, span: Span) -> Result<bool, ApiError> {
        let Some(When::Day(last)) = span.to else { return Ok(false) };
        Ok(self.closed_through(true).await?.is_some_and(|closed| last <= closed.number()))
    }

    /// A page of what happened to an account that counts this asset, the oldest first: behind this height and index, and at
    /// least `rows` postings if there are so many. Returns the place where the next page begins, if there is one.
    ///
    /// # Errors
    /// As [`Client::ask`](crate::Client::ask).
    pub async fn history(
        &self,
        account: &Account,
        asset: Asset,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<(Vec<Posting>, Option<(u64, u32)>), ApiError> {
        let (mut page, next) = match self.history_page(account, after, rows).await {
            page if is_unsupported(&page) => self.history_from_start(account, after, rows).await?,
            page => page?,
        };
        self.fill_in_returned(asset, &mut page).await?;
        Ok((page, next))
    }

    async fn history_page(&self, account: &Account, after: Option<(u64, u32)>, rows: usize) -> Result<Page, ApiError> {
        let window = HistoryWindow::Oldest { after, lines: rows as u64 };
        let request = NodeRequest::History { account: account.to_string(), from: None, to: None, window };
        let (mut stream, mut page) = (self.rows(request, |_, _| {}).await?, Vec::new());
        let before = loop {
            match stream.next().await? {
                Ok(moved) => post(account, &moved, |posting| page.push(posting)),
                Err(around) => break around.before,
            }
        };
        add_up(before, &mut page);
        let next = page.last().filter(|_| stream.window.1).map(|last| (last.height, last.index));
        Ok((page, next))
    }

    /// For a 0.2.0 node, which must be read from the beginning for the balances.
    async fn history_from_start(
        &self,
        account: &Account,
        after: Option<(u64, u32)>,
        rows: usize,
    ) -> Result<Page, ApiError> {
        let mut stream = self.movements(Some(account), (None, None), |_, _| {}).await?;
        let (mut balance, mut last, mut page) = (0, None, Vec::new());
        let mut next = None;
        while let Ok(moved) = stream.next().await? {
            if page.len() >= rows {
                next = last;
                break;
            }
            let mut postings = Vec::new();
            post(account, &moved, |posting| postings.push(posting));
            balance = add_up(balance, &mut postings);
            last = Some((moved.height, moved.index));
            if last > after {
                page.extend(postings);
            }
        }
        Ok((page, next))
    }

    /// Asks what was given back of the payments.
    async fn fill_in_returned(&self, asset: Asset, postings: &mut [Posting]) -> Result<(), ApiError> {
        let is_payment = |posting: &&mut Posting| posting.change != 0 && posting.reverses.is_none();
        let ids = |posting: &Posting| posting.pending.clone().unwrap_or_else(|| posting.id.clone());
        let mut payments: Vec<&mut Posting> = postings.iter_mut().filter(is_payment).collect();
        let wanted: Vec<RequestId> = payments.iter().map(|posting| ids(posting)).collect();
        for (posting, total) in payments.iter_mut().zip(self.refund_totals(&wanted).await?) {
            // A post is counted under its hold, which has no steps.
            let place = posting.leg.filter(|_| posting.pending.is_none());
            let whole = u64::try_from(posting.change.unsigned_abs()).unwrap_or(u64::MAX);
            let refunded = total.map(|total| (total.of(place, whole), total.by)).filter(|(units, _)| *units > 0);
            posting.returned = refunded.map(|(units, by)| (asset.show(units.into()), by.to_string()));
        }
        Ok(())
    }
}

/// The requests do not lead to the balance that the node has.
fn differs(account: &Account, asset: Asset, found: Balance, expected: Balance, height: u64) -> ApiError {
    let message = format!(
        "replaying the blocks gives {account} a balance of {} after block {height}, but the node reports {}",
        asset.tell(found),
        asset.tell(expected)
    );
    ApiError::new(FailKind::Corruption, "balance_differs", message)
}

#[cfg(test)]
mod fallback_tests;
#[cfg(test)]
mod tests;
