//! Checks what clients observed against the chain, for simulated and real clusters alike.
//!
//! The chain gives the order, so no search is needed:
//! - Replaying it with the shipped verifier and with an independent [model](model::Model) reproduces every outcome and
//!   account, and each asset sums to zero after each block.
//! - An acknowledged request is in it exactly once, with the reported position and outcome. One with an unknown outcome
//!   is there at most once, and one reported as not executed is absent.
//! - An operation that completed before another began precedes it. This includes reads.
//! - A view (a linearizable or local read, or a watch event) shows exactly the state at its height.

pub mod cluster;
mod model;

use std::collections::BTreeMap;
use std::ops::AddAssign;

use raftbank_api::{AccountsReply, BalanceReply};
use raftbank_ledger::{AccountState, Block, DecodeError, Operation, Transaction, Verifier};

pub use self::cluster::{blocks, check};
pub use self::model::Model;
use crate::rules::{Violation, violated};

/// Nanoseconds on a clock that all clients share.
pub type Moment = u64;
/// A position in the total order: height and index in the block. A read at height H follows all of block H.
type Position = (u64, u32);

/// The final knowledge of a client about a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is in the chain, at this position.
    Acknowledged {
        /// Height of the block.
        height: u64,
        /// Index in the block.
        index: u32,
        /// `committed`, or the code of the refusal.
        outcome: String,
        /// Whether it was reported as a duplicate.
        duplicate: bool,
    },
    /// Not executed, and it never will be.
    NotExecuted,
    /// The outcome is unknown.
    Unknown,
    /// A response that must never occur.
    Surprise(String),
}

/// One write, with all its retries.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The request id.
    pub id: String,
    /// Taken before the first send.
    pub sent: Moment,
    /// Taken after the final response.
    pub known: Moment,
    /// The number of sends.
    pub tries: u32,
    /// The result.
    pub fate: Fate,
}

impl Attempt {
    /// Whether its outcome is known.
    pub fn is_acknowledged(&self) -> bool {
        matches!(self.fate, Fate::Acknowledged { .. })
    }
}

/// The part of the state that a read returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sight {
    /// An account; `None` if it does not exist.
    Account(String, Option<AccountState>),
    /// An account and its held amount.
    Funds(String, AccountState, i128),
    /// All accounts.
    Accounts(Vec<(String, AccountState)>),
    /// A value; `None` if the key does not exist.
    Value(Vec<u8>, Option<Vec<u8>>),
}

impl TryFrom<BalanceReply> for Sight {
    type Error = DecodeError;

    fn try_from(reply: BalanceReply) -> Result<Self, DecodeError> {
        Ok(Self::Funds(reply.account, AccountState::decode(&reply.state)?, reply.held))
    }
}

impl TryFrom<AccountsReply> for Sight {
    type Error = DecodeError;

    fn try_from(reply: AccountsReply) -> Result<Self, DecodeError> {
        let row = |(account, state): (String, Vec<u8>)| Ok((account, AccountState::decode(&state)?));
        reply.accounts.into_iter().map(row).collect::<Result<_, _>>().map(Self::Accounts)
    }
}

/// The response to a read.
#[derive(Clone, Debug)]
pub struct View {
    /// The responding node, for messages.
    pub node: usize,
    /// Taken before the request.
    pub sent: Moment,
    /// Taken after the response.
    pub known: Moment,
    /// False for a local read, which may be stale.
    pub linearizable: bool,
    /// The state's height; `None` if the response has none, as in a refusal.
    pub height: Option<u64>,
    /// The returned state.
    pub sight: Sight,
}

/// Everything that clients observed in a run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Writes.
    pub attempts: Vec<Attempt>,
    /// Reads.
    pub views: Vec<View>,
}

impl From<Vec<Attempt>> for History {
    fn from(attempts: Vec<Attempt>) -> Self {
        Self { attempts, views: Vec::new() }
    }
}

impl History {
    /// Appends another history.
    pub fn extend(&mut self, other: Self) {
        self.attempts.extend(other.attempts);
        self.views.extend(other.views);
    }

    /// The number of acknowledged requests.
    pub fn acknowledged(&self) -> u64 {
        self.attempts.iter().filter(|attempt| attempt.is_acknowledged()).count() as u64
    }
}

/// The statistics of a checked history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// Blocks of the chain, block 0 included.
    pub blocks: u64,
    /// Requests that clients made.
    pub requests: u64,
    /// Of those, acknowledged as committed.
    pub committed: u64,
    /// Acknowledged as refused by the ledger.
    pub refused: u64,
    /// Acknowledged only on a retry.
    pub asked_again: u64,
    /// Not executed.
    pub not_executed: u64,
    /// With an unknown outcome.
    pub unknown: u64,
    /// Of those, found in the chain.
    pub unknown_found: u64,
    /// Successful linearizable reads.
    pub reads: u64,
    /// Successful local reads.
    pub local_reads: u64,
}

impl AddAssign for Summary {
    fn add_assign(&mut self, more: Self) {
        self.blocks += more.blocks;
        self.requests += more.requests;
        self.committed += more.committed;
        self.refused += more.refused;
        self.asked_again += more.asked_again;
        self.not_executed += more.not_executed;
        self.unknown += more.unknown;
        self.unknown_found += more.unknown_found;
        self.reads += more.reads;
        self.local_reads += more.local_reads;
    }
}

/// Checks a history against the encoded chain, which starts with block 0. Also returns the model's final state.
pub fn check_chain(chain: &[Vec<u8>], history: &History) -> Result<(Summary, Model), Violation> {
    let replay = replay(chain)?;
    let mut summary = check_writes(&history.attempts, &replay.positions)?;
    summary.blocks = chain.len() as u64;
    for view in &history.views {
        check_view(view, &replay)?;
        *(if view.linearizable { &mut summary.reads } else { &mut summary.local_reads }) += 1;
    }
    check_real_time_order(history)?;
    Ok((summary, replay.model))
}

/// The result of replaying the chain.
struct Replay {
    positions: BTreeMap<String, (u64, u32, String)>,
    model: Model,
}

fn replay(chain: &[Vec<u8>]) -> Result<Replay, Violation> {
    let Some(genesis) = chain.first() else { violated!("no block 0") };
    let wrong = |height: usize, error: &dyn std::fmt::Display| Violation(format!("block {height}: {error}"));
    let mut verifier = Verifier::new(genesis).map_err(|error| wrong(0, &error))?;
    let mut model = Model::default();
    let mut positions = BTreeMap::new();
    let mut last_time_ms = 0;
    for (height, bytes) in chain.iter().enumerate() {
        if height > 0 {
            verifier.push(bytes).map_err(|error| wrong(height, &error))?;
        }
        let block = Block::decode(bytes).map_err(|error| wrong(height, &error))?;
        if block.header.time_ms < last_time_ms {
            violated!("block {height}: its time is before that of the block before");
        }
        last_time_ms = block.header.time_ms;
        model.begin(height as u64, last_time_ms);
        for (entry, index) in block.entries.iter().zip(0..) {
            let id = entry.request.id.as_str();
            for id in entry.ids() {
                let reported = (height as u64, index, entry.outcome.code().to_owned());
                if let Some(first) = positions.insert(id.to_string(), reported) {
                    violated!("{id} is in the chain twice, first at {first:?}, then in block {height}");
                }
            }
            if matches!(entry.request.operation, Operation::Member(_)) {
                continue; // moves no money
            }
            let expected = model.execute(&entry.request);
            if expected != entry.outcome.code() {
                violated!("block {height}: {id} is {}, and should be {expected}", entry.outcome.code());
            }
            if let Some(attestation) = entry.request.attestation() {
                let as_of = height as u64 - 1;
                let expected = model.totals_at(as_of, attestation.prefix.as_str());
                if (attestation.as_of, attestation.totals.rows()) != (as_of, &expected[..]) {
                    violated!("block {height}: {id} records {attestation:?}, and should record {expected:?}");
                }
            }
            if let Some(Transaction { effects, failure, .. }) = entry.request.transaction() {
                let recorded = (&effects[..], failure.as_ref().map(|failure| failure.step));
                let expected = model.result();
                if recorded != expected {
                    violated!("block {height}: {id} records {recorded:?}, and should record {expected:?}");
                }
            }
        }
        if let Some((asset, sum)) = model.unbalanced() {
            violated!("block {height}: the balances of {asset:?} add up to {sum}");
        }
    }
    let ledger_accounts: Vec<(String, AccountState)> =
        verifier.state().accounts().map(|(account, state)| (account.as_str().to_owned(), state)).collect();
    if ledger_accounts != model.accounts_at(u64::MAX) {
        violated!("the ledger's accounts {ledger_accounts:?} are not the model's {:?}", model.accounts_at(u64::MAX));
    }
    let held: BTreeMap<String, i128> =
        verifier.state().pendings().holders().map(|(account, held)| (account.as_str().to_owned(), held)).collect();
    if held != model.holds() {
        violated!("by the ledger {held:?} is held, and by the model {:?}", model.holds());
    }
    Ok(Replay { positions, model })
}

/// Checks that every acknowledgement matches the chain, and that no request reported as not executed is in it.
fn check_writes(attempts: &[Attempt], positions: &BTreeMap<String, (u64, u32, String)>) -> Result<Summary, Violation> {
    let mut summary = Summary { requests: attempts.len() as u64, ..Summary::default() };
    for attempt in attempts {
        let found = positions.get(&attempt.id);
        match &attempt.fate {
            Fate::Acknowledged { height, index, outcome, duplicate } => {
                let reported = (*height, *index, outcome.clone());
                if found != Some(&reported) {
                    violated!("{attempt:?} was acknowledged, and the chain has {found:?}");
                }
                summary.asked_again += u64::from(*duplicate);
                let sum = if outcome == "committed" { &mut summary.committed } else { &mut summary.refused };
                *sum += 1;
            }
            Fate::NotExecuted => {
                if found.is_some() {
                    violated!("{attempt:?} is in the chain at {found:?}");
                }
                summary.not_executed += 1;
            }
            Fate::Unknown => {
                summary.unknown += 1;
                summary.unknown_found += u64::from(found.is_some());
            }
            Fate::Surprise(_) => violated!("{attempt:?}"),
        }
    }
    Ok(summary)
}

/// Checks that a view's height exists, and that it shows the state at that height.
fn check_view(view: &View, replay: &Replay) -> Result<(), Violation> {
    let Some(height) = view.height else { return Ok(()) };
    let top = replay.model.height();
    if height > top {
        violated!("{view:?} is of a height that the chain, which ends at {top}, does not have");
    }
    let expected = match &view.sight {
        Sight::Account(account, _) => Sight::Account(account.clone(), replay.model.account_at(account, height)),
        Sight::Funds(account, ..) => match replay.model.account_at(account, height) {
            Some(state) => Sight::Funds(account.clone(), state, replay.model.held_at(account, height)),
            None => Sight::Account(account.clone(), None),
        },
        Sight::Accounts(_) => Sight::Accounts(replay.model.accounts_at(height)),
        Sight::Value(key, _) => Sight::Value(key.clone(), replay.model.value_at(key, height)),
    };
    if view.sight != expected {
        violated!("{view:?} shows what no prefix of the chain gives; at that height it is {expected:?}");
    }
    Ok(())
}

/// Checks real-time order: an operation that completed before another began precedes it in the chain.
fn check_real_time_order(history: &History) -> Result<(), Violation> {
    struct Step<'a> {
        at: Moment,
        is_end: bool,
        position: Position,
        is_read: bool,
        what: &'a dyn std::fmt::Debug,
    }
    let mut steps: Vec<Step<'_>> = Vec::new();
    let mut add = |sent, known, position, is_read, what| {
        steps.push(Step { at: sent, is_end: false, position, is_read, what });
        steps.push(Step { at: known, is_end: true, position, is_read, what });
    };
    for attempt in &history.attempts {
        if let Fate::Acknowledged { height, index, .. } = attempt.fate {
            add(attempt.sent, attempt.known, (height, index), false, attempt);
        }
    }
    for view in history.views.iter().filter(|view| view.linearizable) {
        if let Some(height) = view.height {
            add(view.sent, view.known, (height, u32::MAX), true, view);
        }
    }
    // Simultaneous events are concurrent, so starts sort first.
    steps.sort_by_key(|step| (step.at, step.is_end));
    let mut newest: Option<(Position, &dyn std::fmt::Debug)> = None;
    for step in steps {
        if step.is_end {
            if newest.is_none_or(|(position, _)| position < step.position) {
                newest = Some((step.position, step.what));
            }
        } else if let Some((position, other)) = newest
            && (step.position < position || (step.position == position && !step.is_read))
        {
            violated!(
                "{:?} is at {:?}, before {position:?} of {other:?}, which completed before it began",
                step.what,
                step.position
            );
        }
    }
    Ok(())
}
