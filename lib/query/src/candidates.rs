//! The requests that name one of a few accounts, as a set that a search can intersect with tags.

use std::collections::{BTreeSet, BinaryHeap};

use raftbank_ledger::Account;

use crate::{Error, Mention, Mentions, Position, Seek, Source};

/// The most accounts whose postings are merged.
const ACCOUNTS_MAX: usize = 256;
/// After this many rows of postings, a seek is cheaper than a sequential scan.
const ROWS_BEFORE_SEEK: usize = 4;
/// In the units of [`Seek`].
const ROW_COST: u64 = 10;

/// The names that match these patterns. `None` if there are too many, or no patterns.
pub fn expand(source: &impl Source, patterns: &[String]) -> Result<Option<BTreeSet<Account>>, Error> {
    if patterns.is_empty() || patterns.len() > ACCOUNTS_MAX || patterns.iter().any(|pattern| pattern == "*") {
        return Ok(None);
    }
    let mut names = BTreeSet::new();
    for pattern in patterns {
        let prefix = pattern.strip_suffix('*');
        let name = Account::parse(prefix.unwrap_or(pattern))?;
        // Most prefixes have only a few accounts.
        for limit in [8, ACCOUNTS_MAX].into_iter().filter(|_| prefix.is_some()) {
            let mut found = source.names_after(Some(&name), limit)?;
            found.retain(|other| other.as_str().starts_with(name.as_str()));
            let is_complete = found.len() < limit;
            names.extend(found);
            if is_complete {
                break;
            }
        }
        names.insert(name);
        if names.len() > ACCOUNTS_MAX {
            return Ok(None);
        }
    }
    Ok(Some(names))
}

/// The requests from `first` on that name one of the accounts.
pub fn naming(source: &impl Source, accounts: BTreeSet<Account>, first: Position) -> Seek<'_> {
    let mut all: Vec<_> =
        accounts.into_iter().map(|account| Postings { account, first, rows: None, row: Vec::new() }).collect();
    let mut newest: BinaryHeap<_> = (0..all.len()).map(|number| (Position(u64::MAX), number)).collect();
    Box::new(move |at, work| {
        while let Some(&(position, number)) = newest.peek() {
            if position <= at {
                return Ok(Some(position));
            }
            newest.pop();
            newest.extend(all[number].last_through(source, at, work)?.map(|position| (position, number)));
        }
        Ok(None)
    })
}

struct Postings<'a> {
    account: Account,
    first: Position,
    rows: Option<Mentions<'a>>,
    /// The current row, newest first.
    row: Vec<Mention>,
}

impl<'a> Postings<'a> {
    fn last_through(
        &mut self,
        source: &'a impl Source,
        at: Position,
        work: &mut u64,
    ) -> Result<Option<Position>, Error> {
        let mut read = 0;
        loop {
            if let Some(mention) = self.row.get(self.row.partition_point(|mention| mention.position > at)) {
                return Ok(Some(mention.position));
            }
            let rows = match self.rows.take().filter(|_| read != ROWS_BEFORE_SEEK) {
                Some(rows) => rows,
                None => source.mentions(&self.account, self.first..=at, true)?,
            };
            self.row.clear();
            read += 1;
            *work += ROW_COST;
            if !self.rows.insert(rows)(&mut self.row)? {
                return Ok(None);
            }
        }
    }
}
