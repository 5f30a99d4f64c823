//! The rules that keep money and request ids safe. The order of the checks decides which refusal a block records, so
//! it is part of the format.

use std::collections::BTreeSet;

use crate::chain::archive::Fetched;
use crate::collections::table::Table;
use crate::day::Day;
use crate::hash::Hash;
use crate::money::account_state::AccountState;
use crate::money::accounts::Accounts;
use crate::money::amount::{BALANCE_MAX, Balance};
use crate::money::asset::{Asset, Money};
use crate::money::holds::Pending;
use crate::money::ids::IdRecord;
use crate::money::ledger::transaction::Undo;
use crate::money::ledger::{BACKFILL_PER_BLOCK, Decision, Executed, Mode, Overlay, Parties, Slot};
use crate::money::outcome::Refusal;
use crate::money::refunds::Returned;
use crate::money::request::AmountLimit;
use crate::money::totals::{Prefix, Totals};
use crate::names::{Account, Author, RequestId};
use crate::trees::smt::{Leaf, LeafKind};

// Transfers.

/// Checks that `amount` can move between two accounts.
#[inline]
pub fn check_transfer(overlay: &Overlay<'_>, Parties { from, to }: Parties, amount: Money) -> Result<(), Refusal> {
    let (payer, payee) = check_parties(overlay, Parties { from, to }, amount.asset)?;
    if overlay.is_frozen(overlay.name(from)) {
        return Err(Refusal::AccountFrozen);
    }
    // `bankctl diff` replays blocks that a node with a corrupt balance accepted.
    if overlay.mode == Mode::Replay {
        return Ok(());
    }
    if !has_funds(overlay, overlay.name(from), payer, amount) {
        return Err(Refusal::InsufficientFunds);
    }
    if payee.balance + Balance::from(amount) > BALANCE_MAX {
        return Err(Refusal::BalanceOverflow);
    }
    Ok(())
}

/// Money moves between two different open accounts of its asset. Returns their states.
#[inline]
pub fn check_parties(
    overlay: &Overlay<'_>,
    Parties { from, to }: Parties,
    asset: Asset,
) -> Result<(AccountState, AccountState), Refusal> {
    if from == to {
        return Err(Refusal::SameAccount);
    }
    let payer = overlay.at(from).ok_or(Refusal::UnknownAccount)?;
    let payee = overlay.at(to).ok_or(Refusal::UnknownAccount)?;
    if payer.is_closed() || payee.is_closed() {
        return Err(Refusal::AccountClosed);
    }
    if payer.asset != asset || payee.asset != asset {
        return Err(Refusal::AssetMismatch);
    }
    Ok((payer, payee))
}

/// A forced payment ignores funds and freezes. Its payer's debt is bounded as by an unlimited overdraft.
pub fn check_forced(overlay: &Overlay<'_>, parties: Parties, amount: Money) -> Result<(), Refusal> {
    let (_, payee) = check_parties(overlay, parties, amount.asset)?;
    let overflows = is_too_deep(overlay, parties.from, amount) || payee.balance + Balance::from(amount) > BALANCE_MAX;
    if overlay.mode == Mode::Execute && overflows { Err(Refusal::BalanceOverflow) } else { Ok(()) }
}

/// Whether paying `amount` would take the debt of the account in this slot beyond the largest balance.
pub fn is_too_deep(overlay: &Overlay<'_>, payer: usize, amount: Money) -> bool {
    let name = overlay.name(payer);
    let balance = overlay.at(payer).map_or(0, |payer| payer.balance);
    !name.is_world() && balance - overlay.holds.held(name) - Balance::from(amount) < -BALANCE_MAX
}

/// A draw takes from a source only its own money that is not on hold. The overdraft is left to the last resort.
pub fn drawable(source: AccountState, held: Balance) -> u64 {
    u64::try_from(source.balance - held).unwrap_or(0)
}

/// The amounts that a request leaves to the state, `sum` so far, must stay within its limit.
pub fn check_limit(limit: Option<&AmountLimit>, asset: Asset, sum: Balance) -> Result<(), Refusal> {
    if limit.is_some_and(|limit| sum > limit.of(asset).into()) { Err(Refusal::ExceedsLimit) } else { Ok(()) }
}

/// An account can spend its current balance plus its overdraft limit, less its open holds. `world` has no limit.
#[inline]
fn has_funds(overlay: &Overlay<'_>, from: &Account, payer: AccountState, amount: Money) -> bool {
    from.is_world() || payer.balance + Balance::from(payer.overdraft()) - overlay.holds.held(from) >= amount.into()
}

/// An overdraft limit must be in the account's own asset.
pub fn with_overdraft(state: AccountState, asset: Asset, overdraft: u64) -> Result<AccountState, Refusal> {
    if state.asset == asset { Ok(state.with_overdraft(overdraft)) } else { Err(Refusal::AssetMismatch) }
}

/// The closed period includes its last day.
pub fn is_in_closed_period(date: Day, closed_through: Option<Day>) -> bool {
    Some(date) <= closed_through
}

// Holds.

/// A four-eyes hold must be posted by a known author other than its own. An unknown author could be the same person.
pub fn may_post(hold: &Pending, author: Option<&Author>) -> bool {
    hold.not_by.as_ref().is_none_or(|creator| author.is_some_and(|author| author.is_known() && author != creator))
}

/// The hold guarantees the funds, but either account may have changed since it was placed.
pub fn check_capture(payee: AccountState, is_payer_frozen: bool, amount: Money) -> Result<(), Refusal> {
    if payee.is_closed() {
        return Err(Refusal::AccountClosed);
    }
    if is_payer_frozen {
        return Err(Refusal::AccountFrozen);
    }
    if payee.balance + Balance::from(amount) > BALANCE_MAX {
        return Err(Refusal::BalanceOverflow);
    }
    Ok(())
}

/// Raising or extending a hold promises more of the payer's money. An approver must get what was asked for.
pub fn check_growth(overlay: &Overlay<'_>, hold: &Pending, payer: &Account) -> Result<(), Refusal> {
    if hold.not_by.is_some() {
        return Err(Refusal::FourEyesHold);
    }
    if overlay.is_frozen(payer) { Err(Refusal::AccountFrozen) } else { Ok(()) }
}

// Refunds.

/// Every earlier refund of a payment counts: in this block, in uncommitted blocks, in memory or in the archive.
pub fn refunded<'a>(overlay: &'a Overlay<'_>, id: &RequestId) -> Option<&'a Returned> {
    let uncommitted = || overlay.parents.iter().rev().find_map(|parent| parent.effects.refunds.get(id));
    let committed = || overlay.ledger.registry.refunds.get(id);
    let archived = || overlay.fetched.found.get(id)?.refund.as_ref();
    overlay.refunds.get(id).or_else(uncommitted).or_else(committed).or_else(archived)
}

// Atomicity.

/// A refused linked transfer restores every account that its legs touched. `saved` is in order of execution.
pub fn roll_back_legs(accounts: &mut Table<Account, Slot>, saved: &[(usize, Slot)]) {
    for (slot, before) in saved.iter().rev() {
        *accounts.at_mut(*slot) = *before;
    }
}

/// A refused transaction undoes all of its changes, newest first.
pub fn roll_back_transaction(overlay: &mut Overlay<'_>, log: Vec<Undo>) {
    for undo in log.into_iter().rev() {
        overlay.undo(undo);
    }
}

// Request ids.

/// A retry gets the original outcome, even a refusal. A different request under the same id is not executed.
pub fn decide_repeat(record: &IdRecord, digest: Hash) -> Decision {
    if record.digest == digest {
        Decision::Duplicate { height: record.height, index: record.index, outcome: record.outcome }
    } else {
        Decision::IdReused
    }
}

/// A retry without a date has that of its first attempt, whatever the day or the time zone is by now.
pub fn date_of_retry(record: &IdRecord) -> Option<Day> {
    record.local_date.get()
}

/// A lookup that predates the last eviction may miss ids that are no longer in memory.
pub fn is_lookup_current(fetched: &Fetched, archived: u64) -> bool {
    fetched.as_of >= archived
}

// Attestations and the backfill.

/// An attestation sums the newest state of each account, including changes in the uncommitted `parents`.
pub fn attested_totals(accounts: &Accounts, parents: &[&Executed], prefix: &Prefix) -> Totals {
    let mut totals = accounts.totals(prefix);
    let mut seen = BTreeSet::new();
    for (account, _, after) in parents.iter().rev().flat_map(|parent| parent.effects.changed()) {
        if prefix.matches(account) && !seen.contains(account) {
            seen.insert(account);
            if let Some(committed) = accounts.get(account) {
                totals.remove(committed);
            }
            totals.add(after);
        }
    }
    totals
}

/// Of the `leaves` from the cursor on, a block rewrites every unblinded one that the cursor passes.
pub fn select_for_backfill(leaves: &mut Vec<Leaf>) {
    leaves.truncate(BACKFILL_PER_BLOCK);
    leaves.retain(|leaf| leaf.kind != LeafKind::Blinded);
}
