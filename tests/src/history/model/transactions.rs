//! The model's transactions and refunds. A transaction is tried on a copy first, so there is nothing to undo.

use raftbank_ledger::{Account, Amount, Author, Effect, Leg, Money, Operation, Original, Step, Transaction};

use super::{Model, Refusal, world};

/// Money that a payment moved, and the key under which its refunds are counted.
#[derive(Debug)]
struct Part {
    number: u8,
    key: (String, u8),
    from: String,
    to: String,
    /// The requested amount. For a hold, `moved` may be less.
    amount: Money,
    moved: u64,
}

impl Model {
    /// What the last transaction recorded: its effects, and the step that was refused.
    pub fn result(&self) -> (&[Effect], Option<u8>) {
        (&self.effects, self.refused_step)
    }

    pub(super) fn transaction(&mut self, by: Option<&Author>, transaction: &Transaction) -> Result<(), Refusal> {
        let mut copy = self.excerpt(transaction);
        for (number, step) in (0..).zip(&transaction.steps) {
            copy.step(by, transaction, number, step).inspect_err(|_| self.refused_step = Some(number))?;
        }
        (0..).zip(&transaction.steps).try_for_each(|(number, step)| self.step(by, transaction, number, step))
    }

    /// A copy of everything that a transaction can read. Copying the past as well would make long histories quadratic.
    fn excerpt(&self, transaction: &Transaction) -> Self {
        let named = transaction.hold_ids().chain(transaction.ended_holds()).chain(transaction.refunded_ids());
        let now = self.accounts_at(u64::MAX).into_iter().map(|(name, state)| (name, vec![(0, state)]));
        let open = self.holds.iter().filter(|(_, hold)| hold.ended.is_none());
        let mut copy = Self {
            assets: self.assets.clone(),
            accounts: now.collect(),
            holds: open.map(|(id, hold)| (id.clone(), hold.clone())).collect(),
            frozen: self.frozen.clone(),
            height: self.height,
            time_ms: self.time_ms,
            ..Self::default()
        };
        for id in named.map(ToString::to_string) {
            let totals = self.refunded.range((id.clone(), 0)..=(id.clone(), u8::MAX));
            copy.refunded.extend(totals.map(|(key, units)| (key.clone(), *units)));
            copy.ids.extend(self.ids.get(&id).cloned());
            copy.holds.extend(self.holds.get(&id).map(|hold| (id.clone(), hold.clone())));
            copy.payments.extend(self.payments.get(&id).map(|payment| (id.clone(), payment.clone())));
        }
        copy
    }

    fn step(&mut self, by: Option<&Author>, transaction: &Transaction, number: u8, step: &Step) -> Result<(), Refusal> {
        match step {
            Step::Transfer(leg) => self.pay(&[(leg.from.as_str(), leg.to.as_str(), leg.amount)]),
            Step::Hold { id, leg, timeout_ms, four_eyes } => {
                if !self.ids.insert(id.to_string()) {
                    return Err("hold_id_taken");
                }
                let transfer = (leg.from.as_str(), leg.to.as_str(), leg.amount);
                self.place_hold(by, id.as_str(), transfer, *timeout_ms, *four_eyes)
            }
            Step::Post { hold, amount, .. } => {
                self.post(by, hold.as_str(), *amount)?;
                let part = self.hold_part(0, hold.as_str())?;
                self.record(number, 0, &part.from, &part.to, amount.unwrap_or(part.amount));
                Ok(())
            }
            Step::ForcedTransfer(_)
            | Step::Draw { .. }
            | Step::PartialPost { .. }
            | Step::Adjust { .. }
            | Step::Open { .. } => unreachable!("not generated"),
            Step::Void { hold } => {
                self.void(hold.as_str())?;
                let part = self.hold_part(0, hold.as_str())?;
                self.record(number, 0, &part.from, &part.to, part.amount);
                Ok(())
            }
            Step::Refund { request, step, amount, .. } => {
                let parts = match transaction.originals.iter().find(|original| original.id == *request) {
                    Some(original) => self.parts(original, *step)?,
                    None if step.unwrap_or(0) == 0 => vec![self.hold_part(0, request.as_str())?],
                    None => return Err("unknown_request"),
                };
                self.refund_step(number, &parts, *amount)
            }
        }
    }

    fn refund_step(&mut self, number: u8, parts: &[Part], amount: Option<Money>) -> Result<(), Refusal> {
        let before = self.effects.len();
        for part in parts {
            let rest = Amount::new(self.left(part)).ok().map(|amount| Money { amount, ..part.amount });
            let Some(amount) = amount.or(rest) else { continue };
            if amount.asset != part.amount.asset {
                return Err("asset_mismatch");
            }
            self.refund(part, amount)?;
            self.record(number, part.number, &part.to, &part.from, amount);
        }
        if self.effects.len() == before { Err("exceeds_original") } else { Ok(()) }
    }

    /// The `reverse` verb: refunds part of a payment, or all legs of a linked transfer.
    pub(super) fn reverse(&mut self, original: &Original, amount: Option<Money>) -> Result<(), Refusal> {
        let parts = self.parts(original, None)?;
        if let Some(amount) = amount {
            return self.refund(&parts[0], amount);
        }
        if parts.iter().any(|part| self.left(part) < part.moved) {
            return Err("exceeds_original");
        }
        self.pay(&Vec::from_iter(parts.iter().map(|part| (&*part.to, &*part.from, part.amount))))?;
        self.refunded.extend(parts.into_iter().map(|part| (part.key, part.moved)));
        Ok(())
    }

    fn refund(&mut self, part: &Part, amount: Money) -> Result<(), Refusal> {
        if amount.amount.get() > self.left(part) {
            return Err("exceeds_original");
        }
        self.pay(&[(&part.to, &part.from, amount)])?;
        *self.refunded.entry(part.key.clone()).or_default() += amount.amount.get();
        Ok(())
    }

    fn left(&self, part: &Part) -> u64 {
        part.moved - self.refunded.get(&part.key).unwrap_or(&0)
    }

    /// The chosen step or leg of a committed payment, or all that moved money, the last one first.
    fn parts(&self, original: &Original, only: Option<u8>) -> Result<Vec<Part>, Refusal> {
        let id = original.id.as_str();
        if self.payments.get(id) != Some(original) {
            return Err("unknown_request");
        }
        let part = |number, from: &str, to: &str, amount: Money| {
            let (key, from, to) = ((id.to_owned(), number), from.to_owned(), to.to_owned());
            Part { number, key, from, to, amount, moved: amount.amount.get() }
        };
        let leg = |number, leg: &Leg| part(number, leg.from.as_str(), leg.to.as_str(), leg.amount);
        let mut parts = Vec::new();
        match &original.operation {
            Operation::Transfer { from, to, amount, .. } => parts.push(part(0, from.as_str(), to.as_str(), *amount)),
            Operation::Credit { account, amount, .. } => {
                parts.push(part(0, &world(amount.asset), account.as_str(), *amount));
            }
            Operation::Debit { account, amount, .. } => {
                parts.push(part(0, account.as_str(), &world(amount.asset), *amount));
            }
            Operation::Pending { .. } => parts.push(self.hold_part(0, id)?),
            Operation::Post { pending, .. } => parts.push(self.hold_part(0, pending.as_str())?),
            Operation::Linked { legs } => parts.extend((0..).zip(legs).map(|(number, each)| leg(number, each))),
            Operation::Transaction(transaction) => {
                let ends = |id| transaction.ended_holds().any(|hold| hold == id);
                for (number, step) in (0..).zip(&transaction.steps) {
                    match step {
                        _ if only.is_some_and(|only| only != number) => {}
                        Step::Transfer(each) => parts.push(leg(number, each)),
                        Step::Post { hold, .. } => parts.push(self.hold_part(number, hold.as_str())?),
                        Step::Hold { id, .. } if only.is_some() || !ends(id) => {
                            parts.push(self.hold_part(number, id.as_str())?);
                        }
                        _ => {}
                    }
                }
            }
            other => unreachable!("{other:?} cannot be refunded"),
        }
        Ok(parts.into_iter().rev().filter(|part| only.is_none_or(|only| only == part.number)).collect())
    }

    fn hold_part(&self, number: u8, id: &str) -> Result<Part, Refusal> {
        let hold = self.holds.get(id).ok_or("unknown_request")?;
        let (key, from, to) = ((id.to_owned(), 0), hold.from.clone(), hold.to.clone());
        Ok(Part { number, key, from, to, amount: hold.amount, moved: hold.posted })
    }

    fn record(&mut self, step: u8, part: u8, from: &str, to: &str, amount: Money) {
        let [from, to] = [from, to].map(|name| Account::parse(name).expect("it was an account's name"));
        self.effects.push(Effect { step, part, from, to, amount });
    }
}
