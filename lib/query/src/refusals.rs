//! Explains refusals that the node no longer remembers from executing them.
//!
//! A transaction's entry names its step and account. A single payment needs only its payer's terms, which the index
//! has. The leg of a linked transfer depends on balances, holds and freezes, so its block is replayed on the state
//! before it.

use std::collections::BTreeMap;

use raftbank_api::{BalanceAfter, RefusalCause};
use raftbank_ledger::{Account, AccountState, Asset, Blame, Block, Entry, EntryLine, Operation, Outcome};

use crate::balances::booked;
use crate::blocks::decoded;
use crate::sink::step;
use crate::{Error, Position, Sink, Source, opened_accounts, related_holds};

/// Returns the cause of the entry at each position. `may_replay` is asked before a past state is rebuilt, which is
/// expensive; what it returns is held meanwhile. If it declines, the refusals that need it stay unexplained.
///
/// # Errors
/// `unknown_block`, or see [`Error`].
pub fn explain<Permit>(
    source: &impl Source,
    positions: &[(u64, u32)],
    may_replay: impl Fn() -> Option<Permit>,
    sink: &impl Sink,
) -> Result<Vec<RefusalCause>, Error> {
    let mut causes = vec![RefusalCause::default(); positions.len()];
    let mut by_height: BTreeMap<u64, Vec<(usize, u32)>> = BTreeMap::new();
    for (slot, (height, index)) in positions.iter().enumerate() {
        by_height.entry(*height).or_default().push((slot, *index));
    }
    let total = by_height.len() as u64;
    for (done, (height, wanted)) in (0..).zip(by_height) {
        step(sink, done, total)?;
        if height > source.head() {
            return Err(Error::unknown_block(height, source.head()));
        }
        let block = decoded(source, height)?;
        let changes = TermChanges::of(&block);
        let mut needs_replay = Vec::new();
        for (slot, index) in wanted {
            let Some(entry) = block.entries.get(index as usize) else { continue };
            let Outcome::Refused(refusal) = entry.outcome else { continue };
            if entry.request.transaction().is_some() {
                causes[slot] = recorded_cause(entry);
                continue;
            }
            let position = Position::new(height, index);
            let holds = related_holds(source, entry, position)?;
            let lines = entry.lines(&holds);
            let payer = lines.first().map(|line| payer(source, &changes, position, line)).transpose()?.flatten();
            // The index cannot tell a `world` that was never used from one that does not exist.
            let is_unused_world = payer.is_none() && lines.first().is_some_and(|line| line.from.is_world());
            if lines.len() > 1 || is_unused_world {
                needs_replay.push((slot, index));
                continue;
            }
            let blame = Blame::of_single(&entry.request.operation, lines.first(), refusal, payer);
            causes[slot] = blame.as_ref().map(cause).unwrap_or_default();
        }
        if !needs_replay.is_empty()
            && height > 0
            && let Some(_permit) = may_replay()
        {
            let before = source.state_at(height - 1, &mut |done, total| step(sink, done, total))?;
            let references = before.references(block.entries.iter().map(|entry| &entry.request));
            let blames = BTreeMap::from_iter(before.blames(&block, &source.fetch(references, height - 1)?));
            for (slot, index) in needs_replay {
                causes[slot] = blames.get(&index).map(cause).unwrap_or_default();
            }
        }
    }
    Ok(causes)
}

/// The step and account in the entry of a refused transaction.
pub fn recorded_cause(entry: &Entry) -> RefusalCause {
    let failure = entry.request.transaction().and_then(|transaction| transaction.failure.as_ref());
    RefusalCause {
        step: failure.map(|failure| failure.step),
        account: failure.and_then(|failure| failure.account.as_ref()).map(ToString::to_string),
        ..RefusalCause::default()
    }
}

/// The wire form of a [`Blame`].
pub fn cause(Blame { leg, account, funds }: &Blame) -> RefusalCause {
    let funds = funds.map(|(state, held)| BalanceAfter { account: account.to_string(), state: state.encode(), held });
    RefusalCause { leg: *leg, step: None, account: Some(account.to_string()), funds }
}

/// The accounts that a block opens, with their asset, or closes, by name and index. The index has their terms only
/// between blocks.
struct TermChanges<'a>(BTreeMap<(&'a Account, u32), Option<Asset>>);

impl<'a> TermChanges<'a> {
    fn of(block: &'a Block) -> Self {
        let mut changes = BTreeMap::new();
        for (index, entry) in (0..).zip(&block.entries).filter(|(_, entry)| entry.outcome == Outcome::Committed) {
            let operation = &entry.request.operation;
            changes.extend(opened_accounts(operation).map(|(account, asset)| ((account, index), Some(asset))));
            if let Operation::Close { account } = operation {
                changes.insert((account, index), None);
            }
        }
        Self(changes)
    }
}

/// Existence, asset and closure of a line's payer just before its entry.
fn payer<'a>(
    source: &impl Source,
    changes: &TermChanges<'a>,
    at: Position,
    line: &'a EntryLine<'a>,
) -> Result<Option<AccountState>, Error> {
    let payer = &*line.from;
    let asset = line.amount.asset;
    Ok(match changes.0.range((payer, 0)..(payer, at.index())).next_back() {
        Some((_, Some(asset))) => Some(AccountState::new(*asset, 0)),
        // Closure is checked before the asset.
        Some(_) => Some(AccountState::new(asset, 0).closed()),
        None => booked(source, payer, at.height())?,
    })
}
