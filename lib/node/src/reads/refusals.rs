//! The causes of recent refusals, as this node found them when it executed their blocks.

use std::collections::VecDeque;

use raftbank_api::{BalanceAfter, MANY_REQUESTS_MAX, RefusalCause};
use raftbank_ledger::Blame;

/// Enough for the client of a refused batch to ask while the next one commits. The daemon derives older causes from the
/// index.
const REFUSALS_MAX: usize = 2 * MANY_REQUESTS_MAX;

/// Sorted by height and index.
#[derive(Debug, Default)]
pub(crate) struct RecentRefusals(VecDeque<((u64, u32), Blame)>);

impl RecentRefusals {
    pub fn push_block(&mut self, height: u64, blames: Vec<(u32, Blame)>) {
        self.0.extend(blames.into_iter().map(|(index, blame)| ((height, index), blame)));
        self.0.drain(..self.0.len().saturating_sub(REFUSALS_MAX));
    }

    pub fn get(&self, position: (u64, u32)) -> Option<RefusalCause> {
        let at = self.0.binary_search_by_key(&position, |(position, _)| *position).ok()?;
        Some(cause(&self.0[at].1))
    }
}

pub(super) fn cause(Blame { leg, account, funds }: &Blame) -> RefusalCause {
    let funds = funds.map(|(state, held)| BalanceAfter { account: account.to_string(), state: state.encode(), held });
    RefusalCause { leg: *leg, step: None, account: Some(account.to_string()), funds }
}
