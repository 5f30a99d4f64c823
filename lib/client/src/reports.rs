//! Fetches histories and statements.

use raftbank_api::{ApiError, FailKind};
use raftbank_ledger::{Account, Asset, Balance, RequestId};
use raftbank_query::{Around, Posting, Report, add_up, post};

use crate::{NodeClient, Span};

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
        let mut stream = self.movements(Some(&account), span.bounds(), progress).await?;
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
        self.fill_in_returned(asset, &mut postings).await?;
        let (opening, closing, later, ends_today) = (before, balance, after, span.ends_today());
        Ok(Report { account, asset, from, to, opening, closing, later, ends_today, postings, left_out: 0 })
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
        // From the beginning, for the balances.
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
        // The rest of it would stand before the next answer.
        drop(stream);
        self.fill_in_returned(asset, &mut page).await?;
        Ok((page, next))
    }

    /// Asks what was given back of the payments.
    async fn fill_in_returned(&self, asset: Asset, postings: &mut [Posting]) -> Result<(), ApiError> {
        let is_payment = |posting: &&mut Posting| posting.change != 0 && posting.reverses.is_none();
        let ids = |posting: &Posting| posting.pending.clone().unwrap_or_else(|| posting.id.clone());
        let mut payments: Vec<&mut Posting> = postings.iter_mut().filter(is_payment).collect();
        let wanted: Vec<RequestId> = payments.iter().map(|posting| ids(posting)).collect();
        for (posting, returned) in payments.iter_mut().zip(self.returned(&wanted).await?) {
            // Linked transfers are counted, and go back as a whole.
            let whole = posting.leg.map(|_| posting.change.abs());
            posting.returned = returned.map(|(amount, by)| (asset.show(whole.unwrap_or(amount.into())), by));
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
mod tests;
