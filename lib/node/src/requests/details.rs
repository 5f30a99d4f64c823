//! What a write's client is told besides the outcome. It is captured when the write's block is applied, so a response
//! describes that block however late it is sent.

use std::cell::OnceCell;

use raftbank_api::{BalanceAfter, ExecutedReply, HeldRow, NodeReply, RefusalCause, Written};
use raftbank_ledger::{Block, Decision, Entry, Fetched, Outcome, Request, RequestId, State, accounts_named};

use crate::reads::refusals::RecentRefusals;
use crate::requests::responses::{affected_accounts, balances};

/// The block at the tip of the state.
pub(crate) struct AppliedBlock<'a> {
    bytes: &'a [u8],
    /// Split on first use: plain payments need none.
    entries: OnceCell<Vec<&'a [u8]>>,
    refusals: &'a RecentRefusals,
}

impl<'a> AppliedBlock<'a> {
    pub fn new(bytes: &'a [u8], refusals: &'a RecentRefusals) -> Self {
        Self { bytes, entries: OnceCell::new(), refusals }
    }

    fn entry(&self, index: u32) -> Option<&'a [u8]> {
        let entries = self.entries.get_or_init(|| Block::split(self.bytes).expect("it was executed").1);
        entries.get(index as usize).map(|prefixed| &prefixed[size_of::<u32>()..])
    }
}

#[derive(Debug, Default)]
pub(crate) struct Details {
    balances: Vec<BalanceAfter>,
    /// As in [`ExecutedReply::entry`]. `None` if only the index has it.
    entry: Option<Vec<u8>>,
    holds: Vec<HeldRow>,
    cause: RefusalCause,
}

/// The result of [`Details::capture`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Captured {
    /// The state does not contain the write.
    Nothing,
    /// The balances lack the accounts of an evicted hold, which a lookup would find.
    Partly,
    All,
}

impl Details {
    pub fn capture(
        &mut self,
        request: &Request,
        state: &State,
        fetched: &Fetched,
        tip: Option<&AppliedBlock<'_>>,
    ) -> Captured {
        let (height, index, outcome) = match state.decide_with(fetched, request) {
            Some(Decision::Duplicate { height, index, outcome }) => (height, index, outcome),
            Some(_) => return Captured::All,
            None => return Captured::Nothing,
        };
        let block = tip.filter(|_| height == state.tip().height);
        let recorded = || block?.entry(index);
        if outcome != Outcome::Committed {
            self.entry = recorded().map(<[u8]>::to_vec);
            self.cause = block.and_then(|block| block.refusals.get((height, index))).unwrap_or_default();
            return Captured::All;
        }
        let operation = &request.operation;
        let mut accounts = affected_accounts(request, state, fetched);
        let mut captured = Captured::All;
        if operation.steps().next().is_some() && !operation.has_effects() {
            self.entry = Some(Vec::new());
        } else {
            // Only transactions and attestations record more than their request and its default date.
            let date = request.date.or_else(|| state.request_with(fetched, &request.id)?.local_date.get());
            let submitted = || {
                (request.result_bytes_max() == 0)
                    .then(|| Entry { request: Request { date, ..request.clone() }, outcome })
            };
            self.entry = recorded().map(<[u8]>::to_vec).or_else(|| Some(submitted()?.encode()));
            self.holds = holds_behind(request, state, fetched);
            if lacks_hold(request, state, fetched) {
                match recorded().map(|bytes| Entry::decode(bytes).expect("it was executed")) {
                    Some(entry) => {
                        accounts_named(&entry.request.operation, None, |account| _ = accounts.insert(account.clone()));
                    }
                    None => captured = Captured::Partly,
                }
            }
        }
        self.balances = balances(accounts, state);
        captured
    }

    pub fn reply(self, written: Written) -> NodeReply {
        let Self { balances, entry, holds, cause } = self;
        let mut reply = ExecutedReply::partial(written, balances);
        reply.is_partial = entry.is_none();
        reply.entry = entry.unwrap_or_default();
        reply.holds = holds;
        reply.cause = cause;
        NodeReply::Executed(reply)
    }
}

/// Whether only an evicted hold names some of the write's accounts. Even a lookup that has found the write can lack
/// that hold, because it does not ask for one that is still in memory.
fn lacks_hold(request: &Request, state: &State, fetched: &Fetched) -> bool {
    let is_missing = |id: &RequestId| state.hold_with(fetched, id).is_none();
    match request.transaction() {
        Some(transaction) => transaction.used_holds().chain(request.operation.holds_behind()).any(is_missing),
        None => request.operation.ended_hold().is_some_and(is_missing),
    }
}

/// The holds of [`ExecutedReply::holds`] that are not evicted.
pub(crate) fn holds_behind(request: &Request, state: &State, fetched: &Fetched) -> Vec<HeldRow> {
    let ids = request.operation.holds_behind().into_iter();
    ids.filter_map(|id| Some(HeldRow { id: id.to_string(), pending: state.hold_with(fetched, id)?.encode() })).collect()
}
