//! The transactions of a load: holds that are raised and captured in parts, draws and sweeps from each client's wallet,
//! forced transfers, and refunds of any age, so that nodes must fetch holds and refund totals from their index.

use anyhow::Result;
use raftbank_ledger::{
    Account, AmountLimit, Asset, Leg, Metadata, Operation, Original, Request, RequestId, Step, Transaction,
};
use rand::RngExt;

use super::{LoadClient, money};

/// A client remembers this many of its committed transactions.
pub(super) const REMEMBERED_MAX: usize = 1_000;

impl LoadClient {
    pub(super) fn transaction(&mut self, id: &str, from: &str, to: &str) -> Result<Request> {
        let from = Account::parse(from)?;
        let to = Account::parse(to)?;
        let wallet = Account::parse(&format!("{}-{}.wallet", self.plan.prefix, self.number))?;
        let leg = Leg { from, to, amount: money(self.rng.random_range(2..6))?, memo: String::new() };
        let transfer = Step::Transfer(leg.clone());
        let top_up = Step::Transfer(Leg { to: wallet.clone(), ..leg.clone() });
        let draw = |from, amount| Step::Draw { from, to: leg.to.clone(), amount, memo: String::new() };
        let old = self.committed.get(self.rng.random_range(0..self.committed.len().max(1))).map(Original::of);
        let mut originals = Vec::new();
        let steps = match (self.rng.random_range(0..14), old, self.held.last().cloned()) {
            (_, None, _) => vec![Step::Open { account: wallet, asset: Asset::NONE, overdraft: 0 }, top_up],
            (0, ..) => vec![top_up, draw(vec![wallet, leg.from.clone()], Some(money(10)?))],
            (1, ..) => vec![top_up, draw(vec![wallet], None)],
            (2, ..) => vec![Step::ForcedTransfer(Leg { from: wallet, ..leg }), top_up],
            (3..5, _, Some(hold)) => vec![
                Step::Adjust { hold: hold.clone(), amount: Some(money(8)?), timeout_ms: Some(60_000) },
                Step::PartialPost { hold, amount: leg.amount, memo: String::new() },
            ],
            (5, _, Some(hold)) => {
                self.held.pop();
                vec![transfer, Step::Post { hold, amount: None, memo: String::new() }]
            }
            (3..8, ..) => {
                let id = RequestId::parse(&format!("{id}.hold"))?;
                self.held.push(id.clone());
                vec![transfer, Step::hold(id, leg, 60_000, false)]
            }
            (kind, Some(old), _) => {
                // One unit of its last step, which may be a hold, a post or a draw, or all that is left of it.
                let last = (0..2).rev().find(|step| !old.refundable(Some(*step)).is_empty());
                let (step, amount) = if kind < 11 { (last, Some(money(1)?)) } else { (None, None) };
                let request = old.id.clone();
                let force = self.rng.random_bool(0.2);
                originals.push(old);
                vec![transfer, Step::Refund { request, step, amount, memo: String::new(), force }]
            }
        };
        let operation = Operation::Transaction(Box::new(Transaction::new(steps, originals)));
        let request = Request::new(RequestId::parse(id)?, operation)?.with_metadata(Metadata::new([("order", id)])?)?;
        Ok(if self.rng.random_bool(0.2) { request.with_limit(AmountLimit::new(vec![money(4)?])?)? } else { request })
    }
}
