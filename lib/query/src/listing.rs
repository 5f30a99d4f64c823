//! Lists of accounts. They are built from a snapshot on a blocking thread, so the node keeps committing meanwhile.

use raftbank_api::{
    ACCOUNT_ROWS_MAX, AccountPageReply, AccountQuery, AccountsReply, BalanceRange, NodeReply, Patterns,
};
use raftbank_ledger::{Account, AccountSnapshot, AccountState, Totals};

use crate::sink::deliver;
use crate::{Directory, Error, ReportPrefix, Sink};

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

/// Streams the accounts under a [`ReportPrefix`] in name order.
///
/// # Errors
/// The prefix is invalid, or the client has disconnected.
pub fn all(accounts: &Directory<'_>, prefix: &str, sink: &impl Sink) -> Result<NodeReply, Error> {
    let rows = accounts.select(&ReportPrefix::parse(prefix)?.patterns(), "").rows();
    stream(accounts.snapshot.height, rows.map(|(account, state)| Ok(encoded((account.as_str(), state)))), sink)
}

/// One page of the current balances.
pub fn page(accounts: &Directory<'_>, query: &AccountQuery) -> NodeReply {
    let snapshot = accounts.snapshot;
    let wanted = |(account, state): &(&Account, AccountState)| is_wanted(query, account, *state);
    let selection = accounts.select(&query.patterns, &query.after);
    let is_filtered = !query.contains.is_empty() || query.balances != BalanceRange::default();
    let mut rows = Vec::new();
    let mut skipped = 0;
    if is_filtered && query.counts_rest {
        accounts.visit(&query.patterns, |account, state| rows.extend(Some((account, state)).filter(wanted)));
    } else {
        let count = selection.count();
        rows.extend(selection.rows().filter(wanted).take(query.rows_max() + 1));
        skipped = if is_filtered { 0 } else { count - rows.len() as u64 };
    }
    rows.extend(unused_worlds(snapshot).filter(wanted));
    let (rows, more) = query.select(rows.into_iter().map(|(account, state)| (account.as_str(), state)));
    let totals = query.with_totals.then(|| totals(accounts, query).encode());
    NodeReply::AccountPage(AccountPageReply { totals, ..page_of(snapshot, rows, more + skipped) })
}

/// Whether an account passes the filters other than the cursor and the patterns.
pub(crate) fn is_wanted(query: &AccountQuery, account: &Account, state: AccountState) -> bool {
    query.is_part_of(account.as_str()) && query.balances.includes(state.balance, state.asset.decimals())
}

/// A page with the snapshot's height and sums.
pub(crate) fn page_of(snapshot: &AccountSnapshot, rows: Vec<(&str, AccountState)>, more: u64) -> AccountPageReply {
    let mut sums = snapshot.sums.clone();
    for (_, state) in unused_worlds(snapshot) {
        _ = sums.entry(state.asset).or_default();
    }
    AccountPageReply {
        height: snapshot.height,
        accounts: rows.into_iter().map(encoded).collect(),
        more,
        sums: sums.into_iter().map(|(asset, sum)| AccountState::new(asset, 0).with_balance(sum).encode()).collect(),
        totals: None,
    }
}

fn unused_worlds(snapshot: &AccountSnapshot) -> impl Iterator<Item = (&Account, AccountState)> {
    snapshot.unused_worlds.iter().map(|(account, state)| (account, *state))
}

/// The sums over the accounts of all pages.
fn totals(accounts: &Directory<'_>, query: &AccountQuery) -> Totals {
    let mut totals = Totals::default();
    let mut add = |account: &Account, state| {
        if is_wanted(query, account, state) {
            totals.add(state);
        }
    };
    accounts.visit(&query.patterns, &mut add);
    let patterns = Patterns::new(&query.patterns);
    for (world, state) in unused_worlds(accounts.snapshot).filter(|(world, _)| patterns.allow(world.as_str())) {
        add(world, state);
    }
    totals
}

/// The sums under a [`ReportPrefix`].
///
/// # Errors
/// The prefix is invalid.
pub fn totals_under(accounts: &Directory<'_>, prefix: &str) -> Result<NodeReply, Error> {
    let mut totals = Totals::default();
    accounts.visit(&ReportPrefix::parse(prefix)?.patterns(), |_, state| totals.add(state));
    Ok(NodeReply::Totals { height: accounts.snapshot.height, totals: totals.encode() })
}

fn encoded((name, state): (&str, AccountState)) -> (String, Vec<u8>) {
    (name.to_owned(), state.encode())
}
