//! Routes a request to the code for its operation. Execution and replay both enter here, so they cannot disagree.

use super::{Overlay, Parties, rules};
use crate::chain::members::{MEMBERS_KEY, MemberChange, Members};
use crate::chain::settings::{LEVEL_SETTINGS, is_setting};
use crate::day::Day;
use crate::money::asset::{ASSETS_KEY, Assets};
use crate::money::holds::Pending;
use crate::money::outcome::Refusal;
use crate::money::request::{Operation, Request};

/// The furthest that a value date may lie after its block: 366 days.
const DATE_AHEAD_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1_000;
/// The prefix of keys that users cannot write.
const RESERVED: &[u8] = b"raftbank/";

impl Overlay<'_> {
    /// Executes one request. A refused request changes nothing. `resolved` is from [`Overlay::resolve`].
    #[inline]
    pub(super) fn apply(&mut self, request: &Request, resolved: Option<Parties>) -> Result<(), Refusal> {
        if let Some(date) = request.date {
            // A mistyped year would hide the payment from all reports until then.
            if date > Day::of(self.time_ms.saturating_add(DATE_AHEAD_MS_MAX)) {
                return Err(Refusal::DateAhead);
            }
            if rules::is_in_closed_period(date, self.closed_through()) {
                return Err(Refusal::PeriodClosed);
            }
        }
        match (&request.operation, resolved) {
            (Operation::Transfer { amount, .. }, Some(parties)) => self.transfer_between(parties, *amount),
            _ => self.apply_by_name(request),
        }
    }

    fn apply_by_name(&mut self, request: &Request) -> Result<(), Refusal> {
        match &request.operation {
            Operation::Open { account, asset, overdraft } => self.open(account, *asset, *overdraft),
            Operation::Overdraft { account, asset, overdraft } => self.set_overdraft(account, *asset, *overdraft),
            Operation::Close { account } => self.close(account),
            Operation::Asset(asset) => self.add_asset(*asset),
            Operation::Transfer { from, to, amount, .. } => self.transfer(from, to, *amount),
            Operation::Credit { account, amount, .. } => self.cash(account, *amount, true),
            Operation::Debit { account, amount, .. } => self.cash(account, *amount, false),
            Operation::Put { key, value } => self.put(request, key, value),
            Operation::Linked { legs } => self.linked(legs),
            Operation::Pending { from, to, amount, timeout_ms, four_eyes, .. } => {
                self.hold_single(request, Pending::new(from.clone(), to.clone(), *amount, *timeout_ms), *four_eyes)
            }
            Operation::Post { pending, amount, .. } => self.post_single(request, pending, *amount),
            Operation::Void { pending } => self.void_single(request, pending),
            Operation::Member(change) => self.change_members(change),
            Operation::Reverse { original, amount, .. } => self.refund(&request.id, original, *amount),
            Operation::Transaction(transaction) => self.transaction(request, transaction),
            Operation::Freeze { account } => self.freeze(account, true),
            Operation::Unfreeze { account } => self.freeze(account, false),
            Operation::ClosePeriod { through } => self.close_period(*through),
            Operation::ReopenPeriod { from } => self.reopen_period(*from),
            // No state changes. `Ledger::execute` computes the totals, which a replay does not need.
            Operation::Attest(_) => Ok(()),
            // The metadata is in the chain, and the index merges it.
            Operation::Annotate { account } => match self.account(account) {
                Some(_) if !account.is_world() => Ok(()),
                _ => Err(Refusal::UnknownAccount),
            },
        }
    }

    /// Reserved keys are written only by block 0, by a level record ([`crate::chain::level`]) and as [`crate::chain::settings`].
    fn put(&mut self, request: &Request, key: &[u8], value: &[u8]) -> Result<(), Refusal> {
        let sets_setting = is_setting(key) && self.ledger.level(self.parents) >= LEVEL_SETTINGS;
        if let Some(level) = request.raises_level() {
            let is_first = self.height == 0 || self.ids.rows().is_empty();
            if !is_first || level <= self.ledger.level(self.parents) {
                return Err(Refusal::ReservedKey);
            }
            self.level = Some(level);
        } else if key.starts_with(RESERVED) && !sets_setting {
            if self.height > 0 {
                return Err(Refusal::ReservedKey);
            }
            match key {
                MEMBERS_KEY => self.members = Some(Members::decode(value).map_err(|_| Refusal::ReservedKey)?),
                ASSETS_KEY => self.assets = Some(Assets::decode(value).map_err(|_| Refusal::ReservedKey)?),
                _ => {}
            }
        }
        self.values.insert(key.to_vec(), value.to_vec());
        Ok(())
    }

    fn change_members(&mut self, change: &MemberChange) -> Result<(), Refusal> {
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.effects.members.as_ref());
        let mut members = self.members.as_ref().or_else(uncommitted).unwrap_or(&self.ledger.registry.members).clone();
        members.change(change, self.height)?;
        self.values.insert(MEMBERS_KEY.to_vec(), members.encode());
        self.members = Some(members);
        Ok(())
    }
}
