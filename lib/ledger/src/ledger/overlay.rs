//! The state as a block in progress sees it. Reads fall through to the uncommitted blocks and then to the ledger;
//! writes stay in the overlay.

use std::collections::BTreeMap;

use super::hold_overlay::HoldOverlay;
use super::{BlockContext, BookedLine, Effects, Executed, Ledger, Slot, TransactionResult, rules};
use crate::account_state::AccountState;
use crate::amount::Balance;
use crate::archive::Fetched;
use crate::asset::Assets;
use crate::controls::ControlChanges;
use crate::ids::IdRecord;
use crate::members::Members;
use crate::names::{Account, RequestId};
use crate::refunds::Returned;
use crate::table::Table;

/// Whether outcomes are decided or taken from a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Execute,
    /// The requests are recorded as committed. Funds and the originals of refunds are not checked again.
    Replay,
}

/// A block in progress: its changes so far, layered over the ledger and its uncommitted `parents`.
pub(super) struct Overlay<'a> {
    pub ledger: &'a Ledger,
    pub fetched: &'a Fetched,
    pub parents: &'a [&'a Executed],
    pub mode: Mode,
    pub height: u64,
    pub time_ms: u64,
    pub accounts: Table<Account, Slot>,
    pub lines: Vec<BookedLine>,
    pub values: BTreeMap<Vec<u8>, Vec<u8>>,
    pub members: Option<Members>,
    pub assets: Option<Assets>,
    pub level: Option<u32>,
    pub refunds: BTreeMap<RequestId, Returned>,
    pub ids: Table<RequestId, IdRecord>,
    pub hold_ids: BTreeMap<RequestId, IdRecord>,
    pub holds: HoldOverlay<'a>,
    pub controls: ControlChanges,
    /// False while no account is frozen, which saves payments a lookup.
    pub may_be_frozen: bool,
    /// The result of the last transaction, until the caller takes it.
    pub result: TransactionResult,
}

impl<'a> Overlay<'a> {
    /// Starts a block, sized for `requests` requests. Holds that are due expire first.
    pub fn new(
        ledger: &'a Ledger,
        fetched: &'a Fetched,
        parents: &'a [&'a Executed],
        context: BlockContext,
        requests: usize,
        mode: Mode,
    ) -> Self {
        let BlockContext { height, time_ms, seed, .. } = context;
        Self {
            ledger,
            fetched,
            parents,
            mode,
            height,
            time_ms,
            accounts: Table::new(seed, requests.saturating_mul(2).min(ledger.registry.accounts.len() + requests)),
            lines: Vec::with_capacity(requests),
            values: BTreeMap::new(),
            members: None,
            assets: None,
            level: None,
            refunds: BTreeMap::new(),
            ids: Table::new(seed, if mode == Mode::Execute { requests } else { 0 }),
            holds: HoldOverlay::new(&ledger.registry.holds, fetched, parents, time_ms),
            hold_ids: BTreeMap::new(),
            controls: ControlChanges::default(),
            may_be_frozen: !ledger.registry.controls.frozen.is_empty()
                || parents.iter().any(|parent| !parent.effects.controls.frozen.is_empty()),
            result: TransactionResult::default(),
        }
    }

    /// Returns the block's effects and the ids that it uses.
    pub fn finish(self) -> (Effects, Table<RequestId, IdRecord>) {
        let Self { accounts, lines, values, members, assets, level, refunds, ids, holds, controls, hold_ids, .. } =
            self;
        (
            Effects {
                accounts,
                lines,
                values,
                members,
                assets,
                level,
                holds: holds.changes,
                refunds,
                controls,
                hold_ids,
                blinded: None,
            },
            ids,
        )
    }
}

impl Overlay<'_> {
    /// Looks up a request id in this block, the uncommitted blocks and the ledger.
    pub(super) fn record(&self, id: &RequestId) -> Option<&IdRecord> {
        let uncommitted = || {
            self.parents.iter().rev().find_map(|parent| parent.ids.get(id).or_else(|| parent.effects.hold_ids.get(id)))
        };
        rules::find_id(self.ids.get(id), || {
            self.hold_ids.get(id).or_else(uncommitted).or_else(|| self.ledger.record(self.fetched, id))
        })
    }

    /// Returns the account's slot, loading it from the layers below on first use.
    pub(super) fn slot(&mut self, account: &Account) -> usize {
        if let Some(position) = self.accounts.position(account) {
            return position;
        }
        let uncommitted = self.parents.iter().rev().find_map(|parent| {
            let slot = parent.effects.accounts.get(account)?;
            slot.now.filter(|_| slot.is_changed)
        });
        let registry = &self.ledger.registry;
        let number = registry.accounts.find(account);
        let committed = || number.map(|number| registry.accounts.at(number));
        let now = uncommitted.or_else(committed).or_else(|| registry.unused_world(account, self.assets()));
        let before = now.map(|state| state.balance);
        self.accounts.push(
            account.clone(),
            Slot { number, before, now, is_changed: false, has_new_terms: false, keeps_salt: false },
        )
    }

    pub(super) fn at(&self, slot: usize) -> Option<AccountState> {
        self.accounts.at(slot).now
    }

    pub(super) fn set(&mut self, slot: usize, state: AccountState) {
        let slot = self.accounts.at_mut(slot);
        (slot.now, slot.is_changed) = (Some(state), true);
    }

    /// Adds `change` to a balance.
    pub(super) fn add(&mut self, slot: usize, change: Balance) {
        let slot = self.accounts.at_mut(slot);
        let state = slot.now.as_mut().expect("the account was checked to exist");
        state.balance += change;
        slot.is_changed = true;
    }

    /// Returns the assets, including those added by this block.
    pub(super) fn assets(&self) -> &Assets {
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.effects.assets.as_ref());
        self.assets.as_ref().or_else(uncommitted).unwrap_or(&self.ledger.registry.assets)
    }
}
