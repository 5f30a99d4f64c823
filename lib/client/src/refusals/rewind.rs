//! Accounts as they were when a recent request was executed: their present state, less everything that followed it.
//!
//! A node can replay its chain up to any block, but that takes as long as the chain is, and stops only between blocks.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_api::Written;
use raftbank_ledger::{Account, Balance, Line, Operation, Outcome, Pending, Step, postings};
use tokio::sync::Semaphore;

use crate::NodeClient;

/// Most blocks that are undone.
const BLOCKS_MAX: u64 = 256;
/// Most requests in them.
const REQUESTS_MAX: usize = 50_000;

/// A flood of refusals must not take the connection from other writes.
static TURNS: Semaphore = Semaphore::const_new(2);

/// An account at some point of the chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Standing {
    /// What it could spend. Unknown if its overdraft has changed since.
    pub available: Option<Balance>,
    pub is_closed: bool,
    /// Each account is read on its own, so each has its own last block to undo.
    read_at: u64,
}

impl Standing {
    pub fn add(&mut self, units: Balance) {
        self.available = self.available.map(|available| available + units);
    }
}

struct Accounts(BTreeMap<Account, Standing>);

impl Accounts {
    /// The account, if its state includes the block at `height`.
    fn after(&mut self, account: &Account, height: u64) -> Option<&mut Standing> {
        self.0.get_mut(account).filter(|standing| standing.read_at >= height)
    }

    fn add(&mut self, account: &Account, height: u64, units: Balance) {
        if let Some(standing) = self.after(account, height) {
            standing.add(units);
        }
    }

    /// `hold` is the hold that the operation posts or voids.
    fn undo(&mut self, operation: &Operation, hold: Option<&Pending>, height: u64) {
        postings(operation, hold, |account, change| self.add(account, height, -change));
        if let Some(hold) = hold {
            self.add(&hold.from, height, -Balance::from(hold.amount));
        }
        match operation {
            Operation::Pending { from, amount, .. } => self.add(from, height, Balance::from(*amount)),
            Operation::Open { account, .. } | Operation::Close { account } | Operation::Overdraft { account, .. } => {
                if let Some(standing) = self.after(account, height) {
                    standing.available = None;
                    standing.is_closed = matches!(operation, Operation::Open { .. });
                }
            }
            Operation::Transaction(transaction) => {
                for Line { step, from, amount, .. } in transaction.lines() {
                    match step {
                        Step::Hold { .. } => self.add(from, height, amount.into()),
                        Step::Void { .. } => self.add(from, height, -Balance::from(amount)),
                        // The entry does not say how much a partial post has released.
                        Step::Post { amount: Some(_), .. } => {
                            self.after(from, height).into_iter().for_each(|standing| standing.available = None)
                        }
                        Step::Post { .. } => self.add(from, height, -Balance::from(amount)),
                        Step::Transfer(_) | Step::Refund { .. } => {}
                    }
                }
            }
            _ => {}
        }
    }
}

impl NodeClient {
    /// Those of these accounts that exist, as the request at `place` found them. `None` if that is too long ago, or the node
    /// does not answer.
    pub(super) async fn rewind(
        &self,
        named: BTreeSet<Account>,
        place: &Written,
    ) -> Option<BTreeMap<Account, Standing>> {
        let _turn = TURNS.acquire().await.ok()?;
        let (mut accounts, mut head) = (Accounts(BTreeMap::new()), place.height);
        for name in named {
            let now = match self.balance(name.as_str(), true).await {
                Err(error) if error.code == "unknown_account" => continue,
                now => now.ok()?,
            };
            if now.height.checked_sub(place.height)? > BLOCKS_MAX {
                return None;
            }
            head = head.max(now.height);
            let (available, is_closed) = (Some(now.available()), now.state.is_closed());
            accounts.0.insert(name, Standing { available, is_closed, read_at: now.height });
        }
        let (mut requests, mut times) = (0, BTreeMap::new());
        for height in (place.height..=head).rev() {
            let block = self.block(height).await.ok()?;
            requests += block.entries.len();
            if requests > REQUESTS_MAX {
                return None;
            }
            // Of several blocks with one time, the first expires the holds.
            times.insert(block.header.time_ms, height);
            let first = if height == place.height { place.index as usize + 1 } else { 0 };
            let later = block.entries.get(first..).unwrap_or_default();
            for entry in later.iter().rev().filter(|entry| entry.outcome == Outcome::Committed) {
                let hold = match &entry.request.operation {
                    Operation::Post { pending, .. } | Operation::Void { pending } => {
                        Some(self.held_by_id(vec![pending.to_string()]).await.ok()?.rows.pop()?.1)
                    }
                    _ => None,
                };
                accounts.undo(&entry.request.operation, hold.as_ref(), height);
            }
        }
        let (then_ms, now_ms) = (*times.keys().next()?, *times.keys().next_back()?);
        let mut after = (then_ms < now_ms).then(|| (then_ms, String::new()));
        while let Some(from) = after {
            let expired = self.expired(from, now_ms).await.ok()?;
            for (_, hold) in &expired.rows {
                let (_, height) = times.range(hold.expires_ms..).next()?;
                accounts.add(&hold.from, *height, -Balance::from(hold.amount));
            }
            after = expired.next;
        }
        Some(accounts.0)
    }
}
