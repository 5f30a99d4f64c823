//! Lists of accounts. They are built from a snapshot on a blocking thread, so the node keeps committing meanwhile.

use std::collections::BTreeMap;

use raftbank_api::{ACCOUNT_ROWS_MAX, AccountPageReply, AccountQuery, AccountsReply, NodeReply};
use raftbank_ledger::{Account, AccountSnapshot, AccountState, Asset, Balance};

use crate::source::deliver;
use crate::{Error, Sink};

/// Sends rows in messages of bounded size, at least one so that the client learns the height. Returns the closing
/// reply.
pub(crate) fn stream(
    height: u64,
    rows: impl Iterator<Item = (String, Vec<u8>)>,
    sink: &impl Sink,
) -> Result<NodeReply, Error> {
    let (mut rows, mut count) = (rows.peekable(), 0);
    loop {
        let accounts: Vec<_> = rows.by_ref().take(ACCOUNT_ROWS_MAX).collect();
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
    stream(snapshot.height, rows.into_iter().map(encoded), sink)
}

/// One page, with the sums over all accounts.
pub fn page(snapshot: &AccountSnapshot, query: &AccountQuery) -> NodeReply {
    let mut sums = BTreeMap::<Asset, Balance>::new();
    let unused = snapshot.unused_worlds.iter().map(|(account, state)| (account, *state));
    let rows = snapshot.rows().chain(unused).map(|(account, state): (&Account, AccountState)| {
        *sums.entry(state.asset).or_default() += state.balance;
        (account.as_str(), state)
    });
    let (rows, more) = query.select(rows);
    NodeReply::AccountPage(AccountPageReply {
        height: snapshot.height,
        accounts: rows.into_iter().map(encoded).collect(),
        more,
        sums: sums.into_iter().map(|(asset, sum)| AccountState::new(asset, 0).with_balance(sum).encode()).collect(),
    })
}

fn encoded((name, state): (&str, AccountState)) -> (String, Vec<u8>) {
    (name.to_owned(), state.encode())
}
