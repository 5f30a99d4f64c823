//! The model's holds.

use std::collections::BTreeMap;

use raftbank_ledger::{Author, Effect, Money};

use super::{BALANCE_MAX, Key, Model, Refusal, at, money, set_at, units};

/// The maximum number of holds that expire in one block.
const EXPIRIES_MAX: usize = 4_096;

/// A hold, open or finished.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    pub payers: Vec<Payer>,
    pub to: String,
    /// What is still held, or was in the end.
    pub amount: Money,
    expires_ms: u64,
    /// The author who must not capture it, under four-eyes approval.
    not_by: Option<Author>,
    /// `None` while it is open; then the refusal that a late capture or void gets.
    pub ended: Option<Refusal>,
    pub captures: Vec<Capture>,
    /// What is left to refund of the captures that are [`Capture::is_covered`], together.
    pub covered_left: u64,
}

/// One account that a hold reserves from. The amounts are in minor units.
#[derive(Clone, Debug)]
pub(super) struct Payer {
    pub name: String,
    pub held: u64,
    /// What was captured of it and not refunded.
    pub owed: u64,
}

/// One capture of a hold.
#[derive(Clone, Debug)]
pub(super) struct Capture {
    pub key: Key,
    pub moved: u64,
    /// What it took from each payer.
    pub shares: Vec<u64>,
    /// How much of it the refunds by the hold's id have passed.
    pub passed: u64,
    /// Whether they may have reached it.
    pub is_covered: bool,
}

/// The first `units` of these amounts.
pub(super) fn front(mut units: u64, amounts: impl Iterator<Item = u64>) -> Vec<u64> {
    let mut shares = Vec::new();
    for amount in amounts {
        shares.push(amount.min(units));
        units = units.saturating_sub(amount);
    }
    shares
}

impl Hold {
    fn front(&self, amount: Money) -> Vec<u64> {
        front(amount.amount.get(), self.payers.iter().map(|payer| payer.held))
    }

    pub fn captured(&self) -> u64 {
        self.captures.iter().map(|capture| capture.moved).sum()
    }

    /// Takes a refund by its id out of its captures, which leaves `left` of them all.
    pub fn charge_captures(&mut self, mut units: u64, left: u64) {
        if units <= self.covered_left {
            self.covered_left -= units;
        } else {
            units -= std::mem::replace(&mut self.covered_left, left);
            for capture in &mut self.captures {
                capture.passed = if capture.is_covered { capture.moved } else { 0 };
                capture.is_covered = true;
            }
        }
        for capture in &mut self.captures {
            let passed = units.min(capture.moved - capture.passed);
            capture.passed += passed;
            units -= passed;
        }
    }
}

impl Model {
    /// The amount held on an account at a height.
    pub fn held_at(&self, account: &str, height: u64) -> i128 {
        self.held.get(account).and_then(|versions| at(versions, height)).unwrap_or(0)
    }

    /// The amount now held on each account.
    pub fn holds(&self) -> BTreeMap<String, i128> {
        let mut sums = BTreeMap::new();
        for payer in self.open_payers().filter(|payer| payer.held > 0) {
            *sums.entry(payer.name.clone()).or_insert(0) += i128::from(payer.held);
        }
        sums
    }

    pub(super) fn holds_now(&self, account: &str) -> i128 {
        self.open_payers().filter(|payer| payer.name == account).map(|payer| i128::from(payer.held)).sum()
    }

    fn open_payers(&self) -> impl Iterator<Item = &Payer> {
        self.holds.values().filter(|hold| hold.ended.is_none()).flat_map(|hold| &hold.payers)
    }

    pub(super) fn expire(&mut self) {
        let due = |(id, hold): (&String, &Hold)| {
            (hold.ended.is_none() && hold.expires_ms <= self.time_ms).then(|| (hold.expires_ms, id.clone()))
        };
        let mut due: Vec<(u64, String)> = self.holds.iter().filter_map(due).collect();
        due.sort();
        for (_, id) in due.into_iter().take(EXPIRIES_MAX) {
            self.change(&id, |hold| hold.ended = Some("pending_expired"));
        }
    }

    pub(super) fn place_hold(
        &mut self,
        by: Option<&Author>,
        id: &str,
        (from, to, amount): (&[&str], &str, Money),
        timeout_ms: u64,
        four_eyes: bool,
    ) -> Result<(), Refusal> {
        let not_by = if four_eyes { Some(by.ok_or("same_author")?.clone()) } else { None };
        let mut payers = Vec::new();
        for (name, held) in from.iter().zip(self.divide(from, to, amount)?) {
            self.reserve(name, held.into());
            payers.push(Payer { name: (*name).to_owned(), held, owed: 0 });
        }
        let to = to.to_owned();
        let expires_ms = self.time_ms.saturating_add(timeout_ms);
        let hold = Hold { payers, to, amount, expires_ms, not_by, ended: None, captures: Vec::new(), covered_left: 0 };
        self.holds.insert(id.to_owned(), hold);
        Ok(())
    }

    /// What a hold or a raise takes from each source.
    fn divide(&self, from: &[&str], to: &str, amount: Money) -> Result<Vec<u64>, Refusal> {
        let mut shares = Vec::new();
        for source in from {
            let (payer, _) = self.parties(&BTreeMap::new(), source, to, amount.asset)?;
            let missing = amount.amount.get() - shares.iter().sum::<u64>();
            let available = u64::try_from(payer.balance - self.holds_now(source)).unwrap_or(0);
            let share = if from.last() == Some(source) { missing } else { missing.min(available) };
            if let Some(share) = money(share, amount.asset) {
                self.check_transfer(&BTreeMap::new(), source, to, share)?;
            }
            shares.push(share);
        }
        Ok(shares)
    }

    /// Checks that a single verb can name a hold.
    pub(super) fn single(&self, id: &str) -> Result<(), Refusal> {
        if self.holds.get(id).is_some_and(|hold| hold.payers.len() > 1) { Err("unknown_pending") } else { Ok(()) }
    }

    /// Records an effect for each payer of a hold that has one of these shares.
    pub(super) fn record_shares(&mut self, step: u8, part: u8, id: &str, shares: &[u64]) {
        let hold = self.holds[id].clone();
        for (payer, share) in hold.payers.iter().zip(shares) {
            if let Some(amount) = money(*share, hold.amount.asset) {
                self.record(step, part, &payer.name, &hold.to, amount);
            }
        }
    }

    /// Records the parts that were held `before` a step, and that it has not `used`.
    pub(super) fn record_releases(&mut self, step: u8, id: &str, before: &[u64], used: &[u64]) {
        let unused: Vec<_> = before.iter().zip(used).map(|(held, used)| if *used == 0 { *held } else { 0 }).collect();
        self.record_shares(step, Effect::RELEASED, id, &unused);
    }

    /// What a hold reserves of each payer, or did in the end. Empty if it does not exist.
    pub(super) fn parts_held(&self, id: &str) -> Vec<u64> {
        self.holds.get(id).into_iter().flat_map(|hold| &hold.payers).map(|payer| payer.held).collect()
    }

    pub(super) fn void(&mut self, id: &str) -> Result<(), Refusal> {
        self.open_hold(id)?;
        self.change(id, |hold| hold.ended = Some("already_voided"));
        Ok(())
    }

    pub(super) fn post(
        &mut self,
        by: Option<&Author>,
        key: Key,
        id: &str,
        amount: Option<Money>,
    ) -> Result<(), Refusal> {
        let amount = amount.unwrap_or(self.open_hold(id)?.amount);
        self.capture(by, key, id, amount)?;
        self.change(id, |hold| hold.ended = Some("already_posted"));
        Ok(())
    }

    pub(super) fn post_part(&mut self, by: Option<&Author>, key: Key, id: &str, amount: Money) -> Result<(), Refusal> {
        self.capture(by, key, id, amount)?;
        self.change(id, |hold| match money(hold.amount.amount.get() - amount.amount.get(), amount.asset) {
            Some(rest) => {
                for (position, share) in hold.front(amount).into_iter().enumerate() {
                    hold.payers[position].held -= share;
                }
                hold.amount = rest;
            }
            None => hold.ended = Some("already_posted"),
        });
        Ok(())
    }

    pub(super) fn adjust(&mut self, id: &str, amount: Option<Money>, timeout_ms: Option<u64>) -> Result<(), Refusal> {
        let hold = self.open_hold(id)?;
        let amount = amount.unwrap_or(hold.amount);
        let expires_ms = timeout_ms.map_or(hold.expires_ms, |timeout_ms| self.time_ms.saturating_add(timeout_ms));
        if amount.asset != hold.amount.asset {
            return Err("asset_mismatch");
        }
        let grows = units(amount) > units(hold.amount) || expires_ms > hold.expires_ms;
        if grows && hold.not_by.is_some() {
            return Err("four_eyes_hold");
        }
        let mut parts = hold.front(amount);
        if grows && hold.payers.iter().zip(&parts).any(|(payer, kept)| *kept > 0 && self.frozen.contains(&payer.name)) {
            return Err("account_frozen");
        }
        if let Some(raise) = money(amount.amount.get().saturating_sub(hold.amount.amount.get()), amount.asset) {
            let from: Vec<_> = hold.payers.iter().map(|payer| payer.name.as_str()).collect();
            parts = parts.iter().zip(self.divide(&from, &hold.to, raise)?).map(|(kept, more)| kept + more).collect();
        }
        if i128::from(hold.captured()) + units(amount) > BALANCE_MAX {
            return Err("balance_overflow");
        }
        self.change(id, |hold| {
            for (payer, held) in hold.payers.iter_mut().zip(parts) {
                payer.held = held;
            }
            hold.amount = amount;
            hold.expires_ms = expires_ms;
        });
        Ok(())
    }

    /// A hold that can still be captured, adjusted or voided.
    pub(super) fn open_hold(&self, id: &str) -> Result<&Hold, Refusal> {
        let hold = self.holds.get(id).ok_or("unknown_pending")?;
        match hold.ended {
            Some(refusal) => Err(refusal),
            None if hold.expires_ms <= self.time_ms => Err("pending_expired"),
            None => Ok(hold),
        }
    }

    fn capture(&mut self, by: Option<&Author>, key: Key, id: &str, amount: Money) -> Result<(), Refusal> {
        let shares = self.open_hold(id)?.front(amount);
        let Hold { payers, to, amount: all, not_by, .. } = self.open_hold(id)?.clone();
        // An unknown author could be the hold's own.
        if not_by.is_some_and(|maker| by.is_none_or(|by| *by == maker)) {
            return Err("same_author");
        }
        if amount.asset != all.asset {
            return Err("asset_mismatch");
        }
        if units(amount) > units(all) {
            return Err("exceeds_pending");
        }
        for (Payer { name: from, .. }, share) in payers.iter().zip(&shares).filter(|(_, share)| **share > 0) {
            let share = i128::from(*share);
            let (Some(payer), Some(payee)) = (self.now(from), self.now(&to)) else { return Err("unknown_account") };
            if payee.is_closed() {
                return Err("account_closed");
            }
            if self.frozen.contains(from) {
                return Err("account_frozen");
            }
            if payee.balance + share > BALANCE_MAX {
                return Err("balance_overflow");
            }
            self.set(from, payer.with_balance(payer.balance - share));
            self.set(&to, payee.with_balance(payee.balance + share));
        }
        self.change(id, |hold| {
            for (payer, share) in hold.payers.iter_mut().zip(&shares) {
                payer.owed += share;
            }
            hold.captures.push(Capture { key, moved: amount.amount.get(), shares, passed: 0, is_covered: false });
        });
        Ok(())
    }

    /// Changes an open hold, and with it the amounts held on its payers.
    fn change(&mut self, id: &str, change: impl FnOnce(&mut Hold)) {
        let before = self.parts_held(id);
        let hold = self.holds.get_mut(id).expect("an open hold");
        change(hold);
        let is_open = hold.ended.is_none();
        for (payer, before) in hold.payers.clone().into_iter().zip(before) {
            self.reserve(&payer.name, i128::from(if is_open { payer.held } else { 0 }) - i128::from(before));
        }
    }

    fn reserve(&mut self, account: &str, change: i128) {
        let held = self.held_at(account, self.height) + change;
        set_at(self.held.entry(account.to_owned()).or_default(), self.height, held);
    }
}
