//! Sums payments by their other party, which only the entries name.

use raftbank_ledger::{Account, Balance, RelatedHold};

use super::exclusion::Exclusion;
use super::groups::Groups;
use crate::sink::check_connected;
use crate::{Error, Position, Sink, Source, related_holds};

/// The payments that are collected before their entries are read, in chain order: 16 MiB.
const PENDING_MAX: usize = 1 << 20;

pub struct Counterparts<'a, S, K> {
    source: &'a S,
    sink: &'a K,
    accounts: &'a [&'a Account],
    excluded: &'a Exclusion,
    groups: &'a mut Groups<Account>,
    /// Each payment with the index of one of its accounts.
    pending: Vec<(Position, usize)>,
}

impl<'a, S: Source, K: Sink> Counterparts<'a, S, K> {
    pub fn new(
        source: &'a S,
        sink: &'a K,
        accounts: &'a [&'a Account],
        excluded: &'a Exclusion,
        groups: &'a mut Groups<Account>,
    ) -> Self {
        Self { source, sink, accounts, excluded, groups, pending: Vec::new() }
    }

    /// Counts what a request has moved to and from the account with this index.
    pub fn push(&mut self, position: Position, account: usize) -> Result<(), Error> {
        self.pending.push((position, account));
        if self.pending.len() == PENDING_MAX { self.flush() } else { Ok(()) }
    }

    pub fn flush(&mut self) -> Result<(), Error> {
        self.pending.sort_unstable();
        for of_request in self.pending.chunk_by(|one, next| one.0 == next.0) {
            let position = of_request[0].0;
            let (_, entry) = self.source.entry(position)?;
            // Only a single capture takes its accounts from its hold.
            let hold = match entry.request.operation.ended_hold_of_single_verb() {
                Some(_) => related_holds(self.source, &entry, position)?.pop(),
                None => None,
            };
            let is_counted = |account: &Account| {
                of_request.binary_search_by(|(_, at)| self.accounts[*at].as_str().cmp(account.as_str())).is_ok()
            };
            entry.for_each_line(
                |id| RelatedHold::find(hold.as_slice(), id),
                |line| {
                    let asset = line.amount.asset;
                    if line.accounts().into_iter().any(|account| self.excluded.accounts.contains(account)) {
                        return;
                    }
                    if line.moved
                        && is_counted(&line.to)
                        && let Some(flow) = self.groups.flow(&line.from, asset)
                    {
                        flow.money_in += Balance::from(line.amount);
                    }
                    if line.moved
                        && is_counted(&line.from)
                        && let Some(flow) = self.groups.flow(&line.to, asset)
                    {
                        flow.money_out += Balance::from(line.amount);
                    }
                },
            );
            check_connected(self.sink)?;
        }
        self.pending.clear();
        Ok(())
    }
}
