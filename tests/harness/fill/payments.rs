//! The requests that an application sends: random ids, a memo and two pairs of metadata, in a mix of every common kind.

use std::collections::VecDeque;

use anyhow::Result;
use raftbank_ledger::{Amount, Author, Leg, Metadata, Operation, Original, Request, RequestId, Step, Transaction};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{account, pair};

/// Holds that are open at any time.
const OPEN_HOLDS: usize = 20;
const AMOUNT_MIN: u64 = 100;
const HOLD_MS: u64 = 30 * 86_400_000;
/// Payments among which a refund picks one.
const REFUNDABLE_MAX: usize = 50_000;

/// Of ten requests, four are transfers and two are payments with a fee. The others are a draw, a hold, a capture and a
/// refund.
pub struct Payments {
    rng: ChaCha8Rng,
    accounts: u64,
    is_hot: bool,
    /// The open holds, each with the time at which it expires.
    holds: VecDeque<(RequestId, u64)>,
    refundable: Vec<Original>,
}

impl Payments {
    /// If `is_hot`, half of them pay the first account.
    pub fn new(accounts: u64, is_hot: bool) -> Self {
        Self { rng: ChaCha8Rng::seed_from_u64(1), accounts, is_hot, holds: VecDeque::new(), refundable: Vec::new() }
    }

    /// The request at this position, for a block of this time.
    pub fn request(&mut self, number: u64, time_ms: u64) -> Result<Request> {
        // In a ledger with few payments, a hold expires before its turn to be captured.
        self.holds.retain(|(_, expiry_ms)| *expiry_ms > time_ms);
        let id = self.uuid()?;
        let order = format!("{:08x}", self.rng.random::<u32>());
        let leg = self.leg(format!("Order {order}"))?;
        let transaction = |steps| Operation::Transaction(Box::new(Transaction::new(steps, Vec::new())));
        let operation = match number % 10 {
            1 | 6 => {
                let fee = Leg { amount: Amount::new(30)?.into(), memo: String::new(), ..self.leg_from(&leg)? };
                transaction(vec![Step::Transfer(leg), Step::Transfer(fee)])
            }
            3 => {
                let reserve = Some(self.leg_from(&leg)?.to).filter(|reserve| *reserve != leg.to);
                let from: Vec<_> = reserve.into_iter().chain([leg.from]).collect();
                transaction(vec![Step::Draw { from, to: leg.to, amount: Some(leg.amount), memo: leg.memo }])
            }
            5 => {
                self.holds.push_back((id.clone(), time_ms + HOLD_MS));
                let Leg { from, to, amount, memo } = leg;
                Operation::Pending { from, to, amount, timeout_ms: HOLD_MS, memo, four_eyes: false }
            }
            7 if self.holds.len() > OPEN_HOLDS => {
                let (pending, _) = self.holds.pop_front().expect("some are open");
                Operation::Post { pending, amount: None, memo: String::new() }
            }
            9 => {
                let original = self.refundable.swap_remove(self.rng.random_range(0..self.refundable.len()));
                let amount = Some(Amount::new(AMOUNT_MIN)?.into());
                Operation::Reverse { original: Box::new(original), amount, memo: String::new() }
            }
            _ => Operation::Transfer { from: leg.from, to: leg.to, amount: leg.amount, memo: leg.memo },
        };
        let request = Request::new(id, operation)?.by(Some(Author::parse("shop")?));
        if matches!(request.operation, Operation::Post { .. } | Operation::Reverse { .. }) {
            return Ok(request);
        }
        let request = request.with_metadata(Metadata::new([("channel", "web".to_owned()), ("order", order)])?)?;
        if matches!(request.operation, Operation::Transfer { .. }) && self.refundable.len() < REFUNDABLE_MAX {
            self.refundable.push(Original::of(&request));
        }
        Ok(request)
    }

    fn uuid(&mut self) -> Result<RequestId> {
        let hex = format!("{:032x}", self.rng.random::<u128>());
        Ok(RequestId::parse(&[&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))?)
    }

    fn leg(&mut self, memo: String) -> Result<Leg> {
        let (from, to) = if self.is_hot && self.rng.random() {
            (self.rng.random_range(1..self.accounts), 0)
        } else {
            pair(&mut self.rng, self.accounts)
        };
        let amount = Amount::new(self.rng.random_range(AMOUNT_MIN..10_000))?.into();
        Ok(Leg { from: account(from)?, to: account(to)?, amount, memo })
    }

    /// The same payer's leg to a random other account.
    fn leg_from(&mut self, leg: &Leg) -> Result<Leg> {
        let (one, other) = pair(&mut self.rng, self.accounts);
        let to = if account(one)? == leg.from { account(other)? } else { account(one)? };
        Ok(Leg { to, ..leg.clone() })
    }
}
