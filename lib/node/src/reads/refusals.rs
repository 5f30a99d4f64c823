//! The causes of recent refusals, as this node found them when it executed their blocks.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher};

use raftbank_api::{BalanceAfter, MANY_REQUESTS_MAX, RefusalCause};
use raftbank_ledger::Blame;

/// Enough for the client of a refused batch to ask while the next one commits. The daemon derives older causes from the
/// index.
const REFUSALS_MAX: usize = 2 * MANY_REQUESTS_MAX;

/// Sorted by height and index, each with its checksum.
#[derive(Debug, Default)]
pub(crate) struct RecentRefusals(VecDeque<((u64, u32), Blame, u64)>);

impl RecentRefusals {
    pub fn push_block(&mut self, height: u64, blames: Vec<(u32, Blame)>) {
        self.0.extend(blames.into_iter().map(|(index, blame)| {
            let checksum = checksum_of((height, index), &blame);
            ((height, index), blame, checksum)
        }));
        self.0.drain(..self.0.len().saturating_sub(REFUSALS_MAX));
    }

    /// A cause that has changed in memory counts as forgotten.
    pub fn get(&self, position: (u64, u32)) -> Option<RefusalCause> {
        let at = self.0.binary_search_by_key(&position, |(position, ..)| *position).ok()?;
        let (_, blame, checksum) = &self.0[at];
        (checksum_of(position, blame) == *checksum).then(|| cause(blame))
    }
}

pub(super) fn cause(Blame { leg, account, funds }: &Blame) -> RefusalCause {
    let funds = funds.map(|(state, held)| BalanceAfter { account: account.to_string(), state: state.encode(), held });
    RefusalCause { leg: *leg, step: None, account: Some(account.to_string()), funds }
}

fn checksum_of(position: (u64, u32), Blame { leg, account, funds }: &Blame) -> u64 {
    let mut hasher = DefaultHasher::new();
    (position, leg, account, funds.map(|(state, held)| (state.encode(), held))).hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use raftbank_ledger::Account;

    use super::{Blame, RecentRefusals};

    #[test]
    fn cause_with_a_flipped_bit_is_forgotten() {
        let mut refusals = RecentRefusals::default();
        let account = Account::parse("alice").expect("a valid name");
        refusals.push_block(7, vec![(0, Blame { leg: Some(2), account, funds: None })]);
        assert!(refusals.get((7, 0)).is_some());
        refusals.0[0].1.leg = Some(3);
        assert!(refusals.get((7, 0)).is_none());
    }
}
