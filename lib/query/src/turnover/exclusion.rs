//! Leaves the movements to and from some accounts out of a turnover, such as a year's closing entries.
//!
//! The index has only each account's sums for a request. So the requests of the excluded accounts are read, and all
//! others still come from the index.

use std::collections::BTreeSet;

use raftbank_api::FailKind;
use raftbank_ledger::{Account, Balance};

use crate::{Error, Mention, Moved, Position, Source};

/// The most accounts that a report can leave out.
const ACCOUNTS_MAX: usize = 64;
/// The most payments of those accounts in the span: 32 MiB of positions.
const PAYMENTS_MAX: usize = 4 << 20;

#[derive(Default)]
pub struct Exclusion {
    pub accounts: BTreeSet<Account>,
    /// Their payments in the span; sorted by [`Exclusion::finish`].
    positions: Vec<Position>,
}

impl Exclusion {
    pub fn new(names: &[String]) -> Result<Self, Error> {
        if names.len() > ACCOUNTS_MAX {
            let message = format!("a turnover can leave out at most {ACCOUNTS_MAX} accounts");
            return Err(Error::failed(FailKind::Usage, "bad_argument", message));
        }
        let accounts = names.iter().map(|name| Account::parse(name)).collect::<Result<_, _>>()?;
        Ok(Self { accounts, positions: Vec::new() })
    }

    pub fn add_payment(&mut self, position: Position) -> Result<(), Error> {
        if self.positions.len() == PAYMENTS_MAX {
            let message = "the accounts to leave out have too many payments on these days; choose a shorter span";
            return Err(Error::failed(FailKind::Usage, "bad_range", message));
        }
        self.positions.push(position);
        Ok(())
    }

    pub fn finish(mut self) -> Self {
        self.positions.sort_unstable();
        self
    }

    /// Whether a sum of several requests can stand in for them.
    pub fn allows_sums(&self) -> bool {
        self.positions.is_empty()
    }

    /// An account's mention without the movements that are left out.
    pub fn reduce(&self, source: &impl Source, account: &Account, mention: &Mention) -> Result<Mention, Error> {
        let mut reduced = *mention;
        if self.positions.binary_search(&mention.position).is_err() {
            return Ok(reduced);
        }
        for line in Moved::read(source, mention.position)?.lines().iter().filter(|line| line.moved) {
            let amount = Balance::from(line.amount);
            if *line.to == *account && self.accounts.contains(&line.from) {
                reduced.money_in -= amount;
                reduced.change -= amount;
                reduced.movements -= 1;
            } else if *line.from == *account && self.accounts.contains(&line.to) {
                reduced.change += amount;
                reduced.movements -= 1;
            }
        }
        Ok(reduced)
    }
}
