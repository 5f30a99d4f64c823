//! Each function returns the result of its namesake in `real.rs`, unless an enabled mutant breaks the rule.

use raftbank_mutants::mutant;

use super::real;
pub use super::real::{check_forced, check_parties, is_too_deep};
use crate::chain::archive::Fetched;
use crate::collections::table::Table;
use crate::day::Day;
use crate::hash::Hash;
use crate::money::account_state::AccountState;
use crate::money::accounts::Accounts;
use crate::money::amount::Balance;
use crate::money::asset::{Asset, Money};
use crate::money::holds::Pending;
use crate::money::ids::IdRecord;
use crate::money::ledger::transaction::Undo;
use crate::money::ledger::{Decision, Executed, Overlay, Parties, Slot};
use crate::money::outcome::{Outcome, Refusal};
use crate::money::refunds::Returned;
use crate::money::request::AmountLimit;
use crate::money::totals::{Prefix, Totals};
use crate::names::{Account, Author, RequestId};
use crate::trees::smt::Leaf;

// Transfers.

pub fn check_transfer(overlay: &Overlay<'_>, parties: Parties, amount: Money) -> Result<(), Refusal> {
    if mutant!(RefusalByChance) && parties.from != parties.to {
        let is_short = |payer: AccountState| payer.balance < amount.into() && !overlay.name(parties.from).is_world();
        if overlay.at(parties.from).is_some_and(|payer| mutant!(RefusalByChance, flips) && is_short(payer)) {
            return Err(Refusal::InsufficientFunds);
        }
    }
    real::check_transfer(overlay, parties, amount)
}

pub fn drawable(source: AccountState, held: Balance) -> u64 {
    let overdraft = if mutant!(EarlierSourceOverdraws) { source.overdraft() } else { 0 };
    real::drawable(source, held - Balance::from(overdraft))
}

pub fn check_limit(limit: Option<&AmountLimit>, asset: Asset, sum: Balance) -> Result<(), Refusal> {
    real::check_limit(limit.filter(|_| !mutant!(LimitIgnored)), asset, sum)
}

pub fn with_overdraft(state: AccountState, asset: Asset, overdraft: u64) -> Result<AccountState, Refusal> {
    real::with_overdraft(state, if mutant!(OverdraftOfAnotherAsset) { state.asset } else { asset }, overdraft)
}

pub fn is_in_closed_period(date: Day, closed_through: Option<Day>) -> bool {
    real::is_in_closed_period(date, closed_through) && !(mutant!(ClosedPeriodIgnored) && Some(date) == closed_through)
}

// Holds.

pub fn may_post(hold: &Pending, author: Option<&Author>) -> bool {
    real::may_post(hold, author) || (mutant!(OwnFourEyes) && author.is_some_and(Author::is_known))
}

pub fn check_capture(payee: AccountState, is_payer_frozen: bool, amount: Money) -> Result<(), Refusal> {
    real::check_capture(payee, is_payer_frozen && !mutant!(FrozenHoldPosted), amount)
}

pub fn check_growth(overlay: &Overlay<'_>, hold: &Pending, payer: &Account) -> Result<(), Refusal> {
    let hold = Pending { not_by: hold.not_by.clone().filter(|_| !mutant!(FourEyesHoldRaised)), ..hold.clone() };
    match real::check_growth(overlay, &hold, payer) {
        Err(Refusal::AccountFrozen) if mutant!(FrozenHoldExtended) => Ok(()),
        result => result,
    }
}

// Refunds.

pub fn refunded<'a>(overlay: &'a Overlay<'_>, id: &RequestId) -> Option<&'a Returned> {
    real::refunded(overlay, id).filter(|_| !mutant!(ReversalNotCounted))
}

// Atomicity.

pub fn roll_back_legs(accounts: &mut Table<Account, Slot>, saved: &[(usize, Slot)]) {
    let kept = if mutant!(LinkedKeepsFirstLeg) { 2.min(saved.len() - 2) } else { 0 };
    real::roll_back_legs(accounts, &saved[kept..]);
}

pub fn roll_back_transaction(overlay: &mut Overlay<'_>, mut log: Vec<Undo>) {
    if mutant!(TransactionKeepsStep) && overlay.result.1.as_ref().is_some_and(|failure| failure.step > 0) {
        log.drain(..log.len().min(2));
    }
    if mutant!(TransactionKeepsHoldId) {
        log.retain(|undo| !matches!(undo, Undo::HoldId(_)));
    }
    real::roll_back_transaction(overlay, log);
}

// Request ids.

pub fn decide_repeat(record: &IdRecord, digest: Hash) -> Decision {
    let outcome = if mutant!(DuplicateSaysCommitted) { Outcome::Committed } else { record.outcome };
    real::decide_repeat(&IdRecord { outcome, ..*record }, digest)
}

pub fn date_of_retry(record: &IdRecord) -> Option<Day> {
    real::date_of_retry(record).filter(|_| !mutant!(RetryForgetsLocalDate))
}

pub fn is_lookup_current(fetched: &Fetched, archived: u64) -> bool {
    real::is_lookup_current(fetched, archived) || mutant!(StaleLookup)
}

// Attestations and the backfill.

pub fn attested_totals(accounts: &Accounts, parents: &[&Executed], prefix: &Prefix) -> Totals {
    real::attested_totals(accounts, if mutant!(AttestationIgnoresUncommitted) { &[] } else { parents }, prefix)
}

pub fn select_for_backfill(leaves: &mut Vec<Leaf>) {
    real::select_for_backfill(leaves);
    if mutant!(BackfillSkipsLeaf) {
        leaves.pop();
    }
}
