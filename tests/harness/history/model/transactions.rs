//! The model's transactions. A transaction is tried on a copy first, so there is nothing to undo.

use std::collections::BTreeMap;

use raftbank_ledger::{Account, Asset, Effect, Money, Request, RequestId, Step, Transaction};

use super::{BALANCE_MAX, Model, Refusal, check_limit, known, money, units};

impl Model {
    /// What the last transaction recorded: its effects, and the step that was refused.
    pub fn result(&self) -> (&[Effect], Option<u8>) {
        (&self.effects, self.refused_step)
    }

    pub(super) fn transaction(&mut self, request: &Request, transaction: &Transaction) -> Result<(), Refusal> {
        let mut copy = self.excerpt(transaction);
        let mut unstated = Vec::new();
        for (number, step) in (0..).zip(&transaction.steps) {
            let result = copy.step(request, transaction, number, step);
            if let Step::Post { amount: None, .. }
            | Step::Refund { amount: None, .. }
            | Step::Draw { amount: None, .. } = step
            {
                let moved = |effect: &&Effect| effect.step == number && !effect.is_release_by(step);
                unstated.extend(copy.effects.iter().filter(moved).map(|effect| effect.amount));
            }
            result.and_then(|()| check_limit(request, &unstated)).inspect_err(|_| self.refused_step = Some(number))?;
        }
        (0..).zip(&transaction.steps).try_for_each(|(number, step)| self.step(request, transaction, number, step))
    }

    /// A copy of everything that a transaction can read. Copying the past as well would make long histories quadratic.
    fn excerpt(&self, transaction: &Transaction) -> Self {
        let named = transaction.hold_ids().chain(transaction.used_holds()).chain(transaction.refunded_ids());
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
            let totals = self.refunded.range((id.clone(), 0, 0)..=(id.clone(), u8::MAX, u8::MAX));
            copy.refunded.extend(totals.map(|(key, units)| (key.clone(), *units)));
            copy.ids.extend(self.ids.get(&id).cloned());
            copy.holds.extend(self.holds.get(&id).map(|hold| (id.clone(), hold.clone())));
            copy.payments.extend(self.payments.get(&id).map(|payment| (id.clone(), payment.clone())));
            copy.drawn.extend(self.drawn.get(&id).map(|drawn| (id.clone(), drawn.clone())));
        }
        copy
    }

    fn step(&mut self, request: &Request, transaction: &Transaction, number: u8, step: &Step) -> Result<(), Refusal> {
        let by = known(request.by.as_ref());
        let is_stated = |hold: &RequestId| {
            let mut earlier = transaction.steps[..number.into()].iter();
            earlier.any(|step| matches!(step, Step::Hold { id, .. } | Step::Adjust { hold: id, .. } if id == hold))
        };
        match step {
            Step::Transfer(leg) => self.pay(&[(leg.from.as_str(), leg.to.as_str(), leg.amount)])?,
            Step::ForcedTransfer(leg) => self.force(leg.from.as_str(), leg.to.as_str(), leg.amount)?,
            Step::Open { account, asset, overdraft } => self.open(account.as_str(), *asset, *overdraft)?,
            Step::Draw { from, to, amount, .. } => self.draw(&request.id, number, from, to.as_str(), *amount)?,
            Step::Hold { id, from, to, amount, timeout_ms, four_eyes, .. } => {
                if !self.ids.insert(id.to_string()) && *id != request.id {
                    return Err("hold_id_taken");
                }
                let from: Vec<_> = from.iter().map(Account::as_str).collect();
                self.place_hold(by, id.as_str(), (&from, to.as_str(), *amount), *timeout_ms, *four_eyes)?;
                if from.len() > 1 {
                    self.record_shares(number, 0, id.as_str(), &self.parts_held(id.as_str()));
                }
            }
            Step::Post { hold, amount, .. } => {
                self.post(by, (request.id.to_string(), number, 0), hold.as_str(), *amount)?;
                let shares = self.last_capture(hold);
                self.record_shares(number, 0, hold.as_str(), &shares);
                if is_stated(hold) {
                    self.record_releases(number, hold.as_str(), &self.parts_held(hold.as_str()), &shares);
                }
            }
            Step::PartialPost { hold, amount, .. } => {
                self.post_part(by, (request.id.to_string(), number, 0), hold.as_str(), *amount)?;
                let has_ended = self.holds[hold.as_str()].ended.is_some();
                self.record_shares(number, has_ended.into(), hold.as_str(), &self.last_capture(hold));
            }
            Step::Adjust { hold, amount, timeout_ms } => {
                let before = self.parts_held(hold.as_str());
                self.adjust(hold.as_str(), *amount, *timeout_ms)?;
                let after = self.parts_held(hold.as_str());
                self.record_shares(number, 0, hold.as_str(), &after);
                if is_stated(hold) {
                    self.record_releases(number, hold.as_str(), &before, &after);
                }
            }
            Step::Void { hold } => {
                self.void(hold.as_str())?;
                self.record_shares(number, 0, hold.as_str(), &self.parts_held(hold.as_str()));
            }
            Step::Refund { request, step, amount, force, .. } => {
                let parts = self.refunded_parts(transaction, request, *step)?;
                self.refund_step(number, &parts, *amount, *force)?;
            }
        }
        Ok(())
    }

    fn draw(
        &mut self,
        id: &RequestId,
        number: u8,
        sources: &[Account],
        to: &str,
        amount: Option<Money>,
    ) -> Result<(), Refusal> {
        let asset = amount.map_or(self.now(to).map_or(Asset::NONE, |payee| payee.asset), |amount| amount.asset);
        let mut taken = 0;
        for (position, source) in (0..).zip(sources) {
            let from = source.as_str();
            let is_last = sources.last() == Some(source);
            let (payer, _) = self.parties(&BTreeMap::new(), from, to, asset)?;
            let available = (payer.balance - self.holds_now(from)).max(0);
            let share = match amount.map(|amount| units(amount) - taken) {
                Some(missing) if is_last => missing,
                Some(missing) => missing.min(available),
                None => available,
            };
            let Some(share) = money(u64::try_from(share).expect("at most a balance"), asset) else { continue };
            self.pay(&[(from, to, share)])?;
            self.record(number, position, from, to, share);
            self.drawn.entry(id.to_string()).or_default().extend(self.effects.last().cloned());
            taken += units(share);
        }
        if taken > BALANCE_MAX { Err("balance_overflow") } else { Ok(()) }
    }

    fn last_capture(&self, hold: &RequestId) -> Vec<u64> {
        self.holds[hold.as_str()].captures.last().expect("it has just been captured").shares.clone()
    }

    pub(super) fn record(&mut self, step: u8, part: u8, from: &str, to: &str, amount: Money) {
        let [from, to] = [from, to].map(|name| Account::parse(name).expect("it was an account's name"));
        self.effects.push(Effect { step, part, from, to, amount });
    }
}
