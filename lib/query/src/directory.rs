//! Finds accounts by name, so that a page or a prefix costs no pass over all accounts.

use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};

use raftbank_api::Patterns;
use raftbank_ledger::{Account, AccountSnapshot, AccountState};

/// The accounts' numbers in name order. Accounts are never removed or renamed, so the order stays valid from one
/// snapshot to the next, and only lacks the newest ones.
#[derive(Debug, Default)]
pub struct NameOrder(Mutex<Arc<Vec<u32>>>);

impl NameOrder {
    /// Brings the order up to date with a snapshot.
    pub fn of<'a>(&self, snapshot: &'a AccountSnapshot) -> Directory<'a> {
        let count = snapshot.count();
        let mut sorted = {
            let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if known.len() < count as usize {
                *known = Arc::new(with_newer(&known, snapshot));
            }
            Arc::clone(&known)
        };
        if sorted.len() > count as usize {
            sorted = Arc::new(sorted.iter().copied().filter(|number| *number < count).collect());
        }
        Directory { snapshot, sorted }
    }
}

/// Inserts the accounts that `sorted` lacks. It compares only their names, because each is a cache miss.
fn with_newer(mut sorted: &[u32], snapshot: &AccountSnapshot) -> Vec<u32> {
    let name = |number: &u32| snapshot.row(*number).0;
    let mut newer: Vec<u32> = (sorted.len() as u32..snapshot.count()).collect();
    newer.sort_unstable_by_key(name);
    let mut all = Vec::with_capacity(snapshot.count() as usize);
    for number in newer {
        let (before, rest) = sorted.split_at(sorted.partition_point(|other| name(other) < name(&number)));
        all.extend_from_slice(before);
        all.push(number);
        sorted = rest;
    }
    all.extend_from_slice(sorted);
    all
}

/// A snapshot of the accounts, with their order by name.
pub struct Directory<'a> {
    /// The accounts.
    pub snapshot: &'a AccountSnapshot,
    sorted: Arc<Vec<u32>>,
}

impl Directory<'_> {
    /// The accounts after a name that match one of the [patterns](raftbank_api::AccountQuery::patterns).
    pub(crate) fn select(&self, patterns: &[String], after: &str) -> Selection<'_> {
        let end_of = |is_before: &dyn Fn(&str) -> bool| {
            self.sorted.partition_point(|number| is_before(self.snapshot.row(*number).0.as_str()))
        };
        let range = |pattern: &str| match pattern.strip_suffix('*') {
            Some(start) => end_of(&|name| name < start)..end_of(&|name| name < start || name.starts_with(start)),
            None => end_of(&|name| name < pattern)..end_of(&|name| name <= pattern),
        };
        let all = patterns.is_empty().then_some("*");
        let mut ranges: Vec<_> = patterns.iter().map(String::as_str).chain(all).map(range).collect();
        ranges.sort_unstable_by_key(|range| range.start);
        // Patterns may overlap.
        let mut next = end_of(&|name| name <= after);
        for range in &mut ranges {
            range.start = range.start.max(next);
            next = range.end.max(range.start);
            range.end = next;
        }
        Selection { directory: self, ranges }
    }

    /// Visits the accounts that match one of the patterns, in no particular order.
    pub(crate) fn visit<'s>(&'s self, patterns: &[String], mut each: impl FnMut(&'s Account, AccountState)) {
        let selection = self.select(patterns, "");
        // In the order of storage, a row costs a fraction of what it does in name order.
        if selection.count() < u64::from(self.snapshot.count() / 8) {
            for (account, state) in selection.rows() {
                each(account, state);
            }
            return;
        }
        let patterns = Patterns::new(patterns);
        for (account, state) in self.snapshot.rows().filter(|(account, _)| patterns.allow(account.as_str())) {
            each(account, state);
        }
    }
}

/// Some accounts of a [`Directory`].
pub(crate) struct Selection<'a> {
    directory: &'a Directory<'a>,
    /// Of its order; ascending and disjoint.
    ranges: Vec<Range<usize>>,
}

impl<'a> Selection<'a> {
    pub fn count(&self) -> u64 {
        self.ranges.iter().map(|range| range.len() as u64).sum()
    }

    /// In name order.
    pub fn rows(self) -> impl Iterator<Item = (&'a Account, AccountState)> {
        let Directory { snapshot, sorted } = self.directory;
        self.ranges.into_iter().flatten().map(|at| snapshot.row(sorted[at]))
    }
}
