//! Finds the leg and the account that caused a refusal.
//!
//! A transaction records them in its entry. The entry of any other verb has only a code, and its bytes cannot change,
//! so they are derived from the state that the request met. Nothing here affects an outcome or a hash.

use super::{BlockContext, Ledger, Mode, Overlay};
use crate::chain::archive::Fetched;
use crate::chain::block::Block;
use crate::money::account_state::AccountState;
use crate::money::amount::Balance;
use crate::money::asset::Asset;
use crate::money::holds::Pending;
use crate::money::lines::{self, EntryLine, HoldRef};
use crate::money::outcome::{Outcome, Refusal};
use crate::money::request::Operation;
use crate::names::Account;

/// The cause of a refusal, for any verb but a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blame {
    /// The zero-based leg of a linked transfer, or of the one that a refund reverses.
    pub leg: Option<u8>,
    /// The account that lacked the funds, did not exist, was closed, and so on.
    pub account: Account,
    /// Its state and the amount on hold, if it lacked the funds for a single payment.
    pub funds: Option<(AccountState, Balance)>,
}

impl Blame {
    /// The cause of a refused operation with at most one line. `payer` is that line's payer as the request found it;
    /// only its existence, asset and closure matter.
    pub fn of_single(
        operation: &Operation,
        line: Option<&EntryLine<'_>>,
        refusal: Refusal,
        payer: Option<AccountState>,
    ) -> Option<Self> {
        let account = match line {
            Some(line) => at_fault(refusal, payer, &line.from, &line.to, line.amount.asset)?,
            None => operation.managed_account().filter(|_| refusal != Refusal::UnknownAsset)?,
        };
        Some(Self { leg: None, account: account.clone(), funds: None })
    }
}

/// The side of a payment that a refusal is about: the payer, if it applies to both.
pub(super) fn at_fault<'a>(
    refusal: Refusal,
    payer: Option<AccountState>,
    from: &'a Account,
    to: &'a Account,
    asset: Asset,
) -> Option<&'a Account> {
    let is_payer = match refusal {
        Refusal::InsufficientFunds | Refusal::AccountFrozen | Refusal::SameAccount => true,
        Refusal::BalanceOverflow => false,
        Refusal::UnknownAccount => payer.is_none(),
        Refusal::AccountClosed => payer.is_some_and(|payer| payer.is_closed()),
        Refusal::AssetMismatch => payer.is_some_and(|payer| payer.asset != asset),
        _ => return None,
    };
    Some(if is_payer { from } else { to })
}

impl Overlay<'_> {
    /// The cause of the refusal that `operation` gets in the overlay's current state. The state is left as it was.
    #[cold]
    pub(super) fn blame(&mut self, operation: &Operation, refusal: Refusal) -> Option<Blame> {
        if matches!(operation, Operation::Transaction(_)) {
            return None;
        }
        let hold: Option<Pending> = operation.ended_hold().and_then(|id| self.holds.get(id)).cloned();
        let mut all = Vec::new();
        lines::of_operation(operation, hold.as_ref().map(HoldRef::from), |line| all.push(line));
        if all.len() > 1 {
            return self.blame_leg(&all, refusal);
        }
        let payer = all.first().and_then(|line| self.account(&line.from));
        let blame = Blame::of_single(operation, all.first(), refusal, payer)?;
        let funds = payer.filter(|_| refusal == Refusal::InsufficientFunds);
        Some(Blame { funds: funds.map(|payer| (payer, self.holds.held(&blame.account))), ..blame })
    }

    /// Executes the legs again up to the one that fails, and undoes them.
    fn blame_leg(&mut self, legs: &[EntryLine<'_>], refusal: Refusal) -> Option<Blame> {
        let mut undo = Vec::new();
        let failed = legs.iter().find_map(|leg| {
            for account in leg.accounts() {
                let slot = self.slot(account);
                undo.push((slot, *self.accounts.at(slot)));
            }
            Some((leg, self.transfer(&leg.from, &leg.to, leg.amount).err()?))
        });
        for (slot, before) in undo.into_iter().rev() {
            *self.accounts.at_mut(slot) = before;
        }
        // Otherwise the request was refused as a whole, before any leg was tried.
        let (leg, _) = failed.filter(|(_, cause)| *cause == refusal)?;
        let account = at_fault(refusal, self.account(&leg.from), &leg.from, &leg.to, leg.amount.asset)?.clone();
        Some(Blame { leg: u8::try_from(leg.refunded_step.unwrap_or(leg.step)).ok(), account, funds: None })
    }

    pub(super) fn account(&mut self, account: &Account) -> Option<AccountState> {
        let slot = self.slot(account);
        self.at(slot)
    }
}

impl Ledger {
    /// Replays the next block, and returns the cause of each of its refusals with the entry's index.
    pub fn blames(&self, block: &Block, fetched: &Fetched) -> Vec<(u32, Blame)> {
        let context = BlockContext::of(block);
        let mut overlay = Overlay::new(self, fetched, &[], context, block.entries.len(), Mode::Replay);
        let mut blames = Vec::new();
        for (index, entry) in (0..).zip(&block.entries) {
            match entry.outcome {
                Outcome::Committed => _ = overlay.apply(&entry.request, None),
                Outcome::Refused(refusal) => {
                    // A replay does not check funds.
                    overlay.mode = Mode::Execute;
                    blames.extend(overlay.blame(&entry.request.operation, refusal).map(|blame| (index, blame)));
                    overlay.mode = Mode::Replay;
                }
            }
        }
        blames
    }
}
