//! The state as a block in progress sees it. Reads fall through to the uncommitted blocks and then to the ledger;
//! writes stay in the overlay.

use std::collections::BTreeMap;

use super::hold_overlay::HoldOverlay;
use super::{BlockContext, BookedLine, Effects, Executed, Ledger, Parties, Slot, TransactionResult};
use crate::chain::archive::Fetched;
use crate::chain::members::Members;
use crate::collections::index::ShortHash;
use crate::collections::table::Table;
use crate::money::account_state::AccountState;
use crate::money::amount::Balance;
use crate::money::asset::{Assets, Money};
use crate::money::controls::ControlChanges;
use crate::money::ids::IdRecord;
use crate::money::refunds::Returned;
use crate::names::{Account, RequestId};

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
        let BlockContext { height, time_ms, .. } = context;
        let hasher = ledger.ids.hasher();
        assert!(parents.iter().all(|parent| parent.hasher == hasher), "the parents were executed on this state");
        // Enough for transfers between existing accounts, or for opening accounts.
        let slots = (2 * requests).min(ledger.registry.accounts.len().max(requests));
        Self {
            ledger,
            fetched,
            parents,
            mode,
            height,
            time_ms,
            accounts: Table::with_capacity(slots),
            lines: Vec::with_capacity(requests),
            values: BTreeMap::new(),
            members: None,
            assets: None,
            level: None,
            refunds: BTreeMap::new(),
            ids: Table::with_capacity(if mode == Mode::Execute { requests } else { 0 }),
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

impl<'a> Overlay<'a> {
    /// Looks up a request id in this block, the uncommitted blocks and the ledger.
    pub(super) fn record(&self, id: &RequestId) -> Option<&IdRecord> {
        self.record_hashed(self.ledger.ids.hash(id), id)
    }

    /// [`Overlay::record`] for an id that is already hashed.
    #[inline]
    pub(super) fn record_hashed(&self, hash: ShortHash, id: &RequestId) -> Option<&IdRecord> {
        let in_parent = |parent: &&'a Executed| parent.ids.get(hash, id).or_else(|| parent.effects.hold_ids.get(id));
        let uncommitted = || self.parents.iter().rev().find_map(in_parent);
        // An id is taken as soon as a request uses it, even within the same block.
        let in_block = self.ids.get(hash, id);
        in_block.or_else(|| {
            self.hold_ids.get(id).or_else(uncommitted).or_else(|| self.ledger.record_hashed(self.fetched, hash, id))
        })
    }

    /// The name of the account in a slot.
    #[inline]
    pub(super) fn name(&self, slot: usize) -> &Account {
        &self.accounts.rows()[slot].0
    }

    #[inline]
    pub(super) fn at(&self, slot: usize) -> Option<AccountState> {
        self.accounts.at(slot).now()
    }

    pub(super) fn set(&mut self, slot: usize, state: AccountState) {
        let slot = self.accounts.at_mut(slot);
        slot.put(state);
        slot.is_changed = true;
    }

    /// Moves money between two accounts that exist, without any check.
    #[inline]
    pub(super) fn pay(&mut self, Parties { from, to }: Parties, amount: Money) {
        self.accounts.at_mut(from).add(-Balance::from(amount));
        self.accounts.at_mut(to).add(amount.into());
    }

    /// Returns the assets, including those added by this block.
    pub(super) fn assets(&self) -> &Assets {
        let uncommitted = || self.parents.iter().rev().find_map(|parent| parent.effects.assets.as_ref());
        self.assets.as_ref().or_else(uncommitted).unwrap_or(&self.ledger.registry.assets)
    }
}
