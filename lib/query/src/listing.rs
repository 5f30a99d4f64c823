//! Lists of accounts. They are built from a snapshot on a blocking thread, so the node keeps committing meanwhile.

use std::sync::{Arc, Mutex, PoisonError};

use raftbank_api::{ACCOUNT_ROWS_MAX, AccountPageReply, AccountQuery, AccountsReply, BalanceRange, NodeReply};
use raftbank_ledger::{Account, AccountSnapshot, AccountState, Totals};

use crate::sink::deliver;
use crate::{Error, ReportPrefix, Sink};

/// Each page scans up to this many new accounts before they are merged into the name order.
const UNSORTED_MAX: usize = 16_384;

/// Sends rows in messages of bounded size, at least one so that the client learns the height. Returns the final
/// reply.
pub(crate) fn stream(
    height: u64,
    rows: impl Iterator<Item = Result<(String, Vec<u8>), Error>>,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let mut rows = rows.peekable();
    let mut count = 0;
    loop {
        let accounts: Vec<_> = rows.by_ref().take(ACCOUNT_ROWS_MAX).collect::<Result<_, _>>()?;
        count += accounts.len() as u64;
        deliver(sink, &NodeReply::Accounts(AccountsReply { height, accounts }))?;
        if rows.peek().is_none() {
            return Ok(NodeReply::End { count });
        }
    }
}

/// Streams every account in name order.
pub fn all(snapshot: &AccountSnapshot, sink: &impl Sink) -> Result<NodeReply, Error> {
    let mut rows: Vec<_> = snapshot.rows().map(|(account, state)| (account.as_str(), state)).collect();
    rows.sort_unstable_by_key(|(name, _)| *name);
    stream(snapshot.height, rows.into_iter().map(encoded).map(Ok), sink)
}

/// The accounts' numbers in name order, so that a page need not look at all of them. Accounts are never removed or
/// renamed, so the order stays valid and only lacks the newest ones.
#[derive(Debug, Default)]
pub struct NameOrder(Mutex<Arc<Vec<u32>>>);

impl NameOrder {
    /// The order of all but at most `UNSORTED_MAX` accounts of the snapshot. It may include newer ones.
    fn of(&self, snapshot: &AccountSnapshot) -> Arc<Vec<u32>> {
        let mut sorted = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if snapshot.count() as usize > sorted.len() + UNSORTED_MAX {
            let mut numbers: Vec<u32> = sorted.iter().copied().chain(sorted.len() as u32..snapshot.count()).collect();
            // The stable sort merges the sorted part in linear time.
            numbers.sort_by_key(|number| snapshot.row(*number).0);
            *sorted = Arc::new(numbers);
        }
        Arc::clone(&sorted)
    }

    /// Sorts ahead of the first page.
    pub fn prepare(&self, snapshot: &AccountSnapshot) {
        self.of(snapshot);
    }
}

/// One page, with the sums over all accounts. Only a filter makes it look at all of them.
pub fn page(snapshot: &AccountSnapshot, order: &NameOrder, query: &AccountQuery) -> NodeReply {
    let is_whole = query.contains.is_empty() && query.patterns.is_empty() && query.balances == BalanceRange::default();
    let order = is_whole.then(|| order.of(snapshot));
    let sorted =
        order.as_deref().filter(|sorted| sorted.len() <= snapshot.count() as usize).map_or(&[][..], Vec::as_slice);
    let later = &sorted[sorted.partition_point(|number| snapshot.row(*number).0.as_str() <= query.after.as_str())..];
    let (next, skipped) = later.split_at(later.len().min(ACCOUNT_ROWS_MAX.min(query.limit as usize)));
    let numbers = next.iter().copied().chain(sorted.len() as u32..snapshot.count());
    let unused = snapshot.unused_worlds.iter().map(|(account, state)| (account, *state));
    let rows = numbers.map(|number| snapshot.row(number)).chain(unused.clone());
    let (rows, more) = query.select(within(query.balances, rows));
    let mut sums = snapshot.sums.clone();
    for (_, state) in unused {
        _ = sums.entry(state.asset).or_default();
    }
    NodeReply::AccountPage(AccountPageReply {
        height: snapshot.height,
        accounts: rows.into_iter().map(encoded).collect(),
        more: more + skipped.len() as u64,
        sums: sums.into_iter().map(|(asset, sum)| AccountState::new(asset, 0).with_balance(sum).encode()).collect(),
        totals: query.with_totals.then(|| totals(snapshot, query).encode()),
    })
}

fn within<'a>(
    range: BalanceRange,
    rows: impl Iterator<Item = (&'a Account, AccountState)>,
) -> impl Iterator<Item = (&'a str, AccountState)> {
    let rows = rows.filter(move |(_, state)| range.includes(state.balance, state.asset.decimals()));
    rows.map(|(account, state)| (account.as_str(), state))
}

/// The sums over the accounts of all pages.
fn totals(snapshot: &AccountSnapshot, query: &AccountQuery) -> Totals {
    let unused = snapshot.unused_worlds.iter().map(|(account, state)| (account, *state));
    let rows = within(query.balances, snapshot.rows().chain(unused));
    let mut totals = Totals::default();
    for state in query.matching(rows) {
        totals.add(state);
    }
    totals
}

/// The sums under a [`ReportPrefix`].
///
/// # Errors
/// The prefix is invalid.
pub fn totals_under(snapshot: &AccountSnapshot, prefix: &str) -> Result<NodeReply, Error> {
    let prefix = ReportPrefix::parse(prefix)?;
    let mut totals = Totals::default();
    for (_, state) in snapshot.rows().filter(|(account, _)| prefix.matches(account)) {
        totals.add(state);
    }
    Ok(NodeReply::Totals { height: snapshot.height, totals: totals.encode() })
}

fn encoded((name, state): (&str, AccountState)) -> (String, Vec<u8>) {
    (name.to_owned(), state.encode())
}
