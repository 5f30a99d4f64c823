//! Warms the CPU cache before a batch is executed.

use super::Ledger;
use crate::index::ShortHash;
use crate::names::Account;
use crate::request::{Operation, Request};

/// Smaller batches gain nothing from prefetching.
const BATCH_MIN: usize = 4;

impl Ledger {
    /// Touches the ids and accounts that a batch will look up. These loads are independent, so the CPU overlaps their
    /// cache misses, whereas execution would stall on each. The results are discarded.
    pub fn prefetch<'a>(&self, batch: impl Iterator<Item = &'a Request> + Clone) {
        if batch.size_hint().0 < BATCH_MIN {
            return;
        }
        let ids: Vec<ShortHash> = batch.clone().map(|request| self.ids.hash(&request.id)).collect();
        std::hint::black_box(ids.into_iter().filter(|hash| self.ids.contains_hash(*hash)).count());
        self.prefetch_accounts(batch);
    }

    /// The part of [`Ledger::prefetch`] that a replay needs, since it looks up no ids.
    pub(super) fn prefetch_accounts<'a>(&self, batch: impl Iterator<Item = &'a Request>) {
        if batch.size_hint().0 < BATCH_MIN {
            return;
        }
        let mut accounts = Vec::with_capacity(2 * batch.size_hint().0);
        batch.for_each(|request| {
            for_each_account(&request.operation, |account| accounts.push(self.registry.accounts.hash(account)))
        });
        let numbers: Vec<u32> = accounts.into_iter().filter_map(|hash| self.registry.accounts.number(hash)).collect();
        let positive = numbers.into_iter().filter(|number| self.registry.accounts.at(*number).balance > 0).count();
        std::hint::black_box(positive);
    }
}

fn for_each_account(operation: &Operation, mut each: impl FnMut(&Account)) {
    match operation {
        Operation::Transfer { from, to, .. } | Operation::Pending { from, to, .. } => {
            [from, to].into_iter().for_each(each)
        }
        Operation::Open { account, .. } | Operation::Credit { account, .. } | Operation::Debit { account, .. } => {
            each(account)
        }
        Operation::Linked { legs } => legs.iter().flat_map(|leg| [&leg.from, &leg.to]).for_each(each),
        _ => {}
    }
}
