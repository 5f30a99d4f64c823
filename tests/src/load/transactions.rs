//! The transactions of a load: a hold, its capture with a fee, and refunds of any age, so that nodes must fetch holds and
//! refund totals from their index.

use anyhow::Result;
use raftbank_ledger::{Account, Leg, Metadata, Operation, Original, Request, RequestId, Step, Transaction};
use rand::RngExt;

use super::{LoadClient, money};

/// A client remembers this many of its committed transactions.
pub(super) const REMEMBERED_MAX: usize = 1_000;

impl LoadClient {
    pub(super) fn transaction(&mut self, id: &str, from: &str, to: &str) -> Result<Request> {
        let (from, to) = (Account::parse(from)?, Account::parse(to)?);
        let leg = Leg { from, to, amount: money(self.rng.random_range(2..6))?, memo: String::new() };
        let old = self.committed.get(self.rng.random_range(0..self.committed.len().max(1))).map(Original::of);
        let (mut steps, mut originals) = (vec![Step::Transfer(leg.clone())], Vec::new());
        match (self.rng.random_range(0..4), old) {
            (0, _) | (_, None) => {
                let id = RequestId::parse(&format!("{id}.hold"))?;
                self.held.push(id.clone());
                steps.push(Step::Hold { id, leg, timeout_ms: 60_000, four_eyes: false });
            }
            (1, _) => steps.extend(self.held.pop().map(|hold| Step::Post { hold, amount: None, memo: String::new() })),
            (kind, Some(old)) => {
                // One unit of its last step, which may be a hold or a post, or all that is left of it.
                let last = (0..2).rev().find(|step| !old.refundable(Some(*step)).is_empty());
                let (step, amount) = if kind == 2 { (last, Some(money(1)?)) } else { (None, None) };
                steps.push(Step::Refund { request: old.id.clone(), step, amount, memo: String::new(), force: false });
                originals.push(old);
            }
        }
        let operation = Operation::Transaction(Box::new(Transaction::new(steps, originals)));
        Ok(Request::new(RequestId::parse(id)?, operation)?.with_metadata(Metadata::new([("order", id)])?)?)
    }
}
