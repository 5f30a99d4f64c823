//! The model's holds.

use std::collections::BTreeMap;

use raftbank_ledger::{Author, Money};

use super::{BALANCE_MAX, Key, Model, Refusal, at, money, set_at, units};

/// The maximum number of holds that expire in one block.
const EXPIRIES_MAX: usize = 4_096;

/// A hold, open or finished.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    pub from: String,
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

/// One capture of a hold.
#[derive(Clone, Debug)]
pub(super) struct Capture {
    pub key: Key,
    pub moved: u64,
    /// How much of it the refunds by the hold's id have passed.
    pub passed: u64,
    /// Whether they may have reached it.
    pub is_covered: bool,
}

impl Hold {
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
        for hold in self.holds.values().filter(|hold| hold.ended.is_none()) {
            *sums.entry(hold.from.clone()).or_insert(0) += units(hold.amount);
        }
        sums
    }

    pub(super) fn holds_now(&self, account: &str) -> i128 {
        let open = self.holds.values().filter(|hold| hold.ended.is_none() && hold.from == account);
        open.map(|hold| units(hold.amount)).sum()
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
        (from, to, amount): (&str, &str, Money),
        timeout_ms: u64,
        four_eyes: bool,
    ) -> Result<(), Refusal> {
        let not_by = if four_eyes { Some(by.ok_or("same_author")?.clone()) } else { None };
        self.check_transfer(&BTreeMap::new(), from, to, amount)?;
        self.reserve(from, units(amount));
        let from = from.to_owned();
        let to = to.to_owned();
        let expires_ms = self.time_ms.saturating_add(timeout_ms);
        let hold = Hold { from, to, amount, expires_ms, not_by, ended: None, captures: Vec::new(), covered_left: 0 };
        self.holds.insert(id.to_owned(), hold);
        Ok(())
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
            Some(rest) => hold.amount = rest,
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
        if grows && self.frozen.contains(&hold.from) {
            return Err("account_frozen");
        }
        if let Some(raise) = money(amount.amount.get().saturating_sub(hold.amount.amount.get()), amount.asset) {
            self.check_transfer(&BTreeMap::new(), &hold.from, &hold.to, raise)?;
        }
        if i128::from(hold.captured()) + units(amount) > BALANCE_MAX {
            return Err("balance_overflow");
        }
        self.change(id, |hold| {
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
        let Hold { from, to, amount: all, not_by, .. } = self.open_hold(id)?.clone();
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
        let (Some(payer), Some(payee)) = (self.now(&from), self.now(&to)) else { return Err("unknown_account") };
        if payee.is_closed() {
            return Err("account_closed");
        }
        if self.frozen.contains(&from) {
            return Err("account_frozen");
        }
        if payee.balance + units(amount) > BALANCE_MAX {
            return Err("balance_overflow");
        }
        self.set(&from, payer.with_balance(payer.balance - units(amount)));
        self.set(&to, payee.with_balance(payee.balance + units(amount)));
        let capture = Capture { key, moved: amount.amount.get(), passed: 0, is_covered: false };
        self.change(id, |hold| hold.captures.push(capture));
        Ok(())
    }

    /// Changes an open hold, and with it the amount held on its payer.
    fn change(&mut self, id: &str, change: impl FnOnce(&mut Hold)) {
        let hold = self.holds.get_mut(id).expect("an open hold");
        let from = hold.from.clone();
        let before = units(hold.amount);
        change(hold);
        let after = if hold.ended.is_none() { units(hold.amount) } else { 0 };
        self.reserve(&from, after - before);
    }

    fn reserve(&mut self, account: &str, change: i128) {
        let held = self.held_at(account, self.height) + change;
        set_at(self.held.entry(account.to_owned()).or_default(), self.height, held);
    }
}
