//! This node's copy of the chain: the applied ledger state, and the uncommitted records after it.
//!
//! A block is executed before it is acknowledged, on top of all earlier blocks, committed or not. The result is kept,
//! so committing the block does not execute it again.

use std::collections::VecDeque;

use raftbank_consensus::{Entry, Index, Message, Record, Term, Write};
use raftbank_ledger::{
    Account, AccountState, Balance, Block, Delta, Executed, Fetched, Hash, Header, Members, Operation, Outcome,
    RequestId, State, Violation,
};
use raftbank_log::StateWrite;
use raftbank_proofs::Head;

use crate::action::Notice;
use crate::blocks::member_checks::check_members;
use crate::context::Context;
use crate::reads::refusals::RecentRefusals;
use crate::rules;

type ExecutedBlock = (Header, Executed);

/// A validated record that is not applied yet.
#[derive(Debug)]
struct ValidatedRecord {
    term: Term,
    /// `None` for a no-op.
    block: Option<ExecutedBlock>,
}

/// The decoded form of an entry whose record has not been validated yet.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "only one or two exist at a time")]
enum CachedBlock {
    /// Received from a leader.
    Received(Block),
    /// Built by this node, and so already executed.
    Proposed(Header, Executed),
}

/// The result of validating the next record.
pub(crate) enum Validation {
    Passed(Index),
    /// This node's result differs from the leader's.
    Failed(Record, Violation),
    /// These ids must be looked up first.
    NeedsLookup(Vec<RequestId>),
}

#[derive(Debug)]
pub(crate) struct Chain {
    state: State,
    /// The index of the last record in `state`.
    applied: Index,
    /// The records that directly follow `applied`.
    validated: VecDeque<ValidatedRecord>,
    /// The rest of the log.
    unvalidated: VecDeque<Record>,
    /// The blocks received or built in this step, which consensus may append to the log.
    cached: VecDeque<(Entry, CachedBlock)>,
    /// The member list after each unapplied record that changes it.
    member_changes: Vec<(Index, Members)>,
    /// The archive's entries for the next unvalidated record.
    fetched: Fetched,
    refusals: RecentRefusals,
    /// A height since which no setting has changed.
    settings_version: u64,
}

impl Chain {
    pub fn new(state: State, applied: Index, unapplied: Vec<Record>) -> Self {
        let validated = VecDeque::new();
        let cached = VecDeque::new();
        let mut chain = Self {
            settings_version: state.tip().height,
            state,
            applied,
            validated,
            unvalidated: VecDeque::new(),
            cached,
            member_changes: Vec::new(),
            fetched: Fetched::default(),
            refusals: RecentRefusals::default(),
        };
        chain.push(&unapplied);
        chain
    }

    fn push(&mut self, records: &[Record]) {
        for record in records {
            self.member_changes.extend(self.members_after(record).map(|members| (record.index, members)));
            self.unvalidated.push_back(record.clone());
        }
    }

    /// Returns the member list that an unvalidated record claims to produce, if it changes it.
    fn members_after(&self, record: &Record) -> Option<Members> {
        let block = record.members.as_ref().and(record.entry.as_ref()).and_then(|entry| Block::decode(entry).ok())?;
        let mut members = self.members_ahead().unwrap_or(self.state.members()).clone();
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            if let Operation::Member(change) = &entry.request.operation {
                // An invalid change is caught when the record is validated.
                let _ = members.change(change, block.header.height);
            }
        }
        Some(members)
    }

    /// Returns the member list at the end of the log, if it differs from the applied one.
    pub fn members_ahead(&self) -> Option<&Members> {
        self.member_changes.last().map(|(_, members)| members)
    }

    pub fn state(&self) -> &State {
        &self.state
    }

    pub fn refusals(&self) -> &RecentRefusals {
        &self.refusals
    }

    pub fn height(&self) -> u64 {
        self.state.tip().height
    }

    pub fn settings_version(&self) -> u64 {
        self.settings_version
    }

    pub fn applied(&self) -> Index {
        self.applied
    }

    pub fn last_validated(&self) -> Index {
        self.applied + self.validated.len() as u64
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub fn corrupt_balance_for_tests(&mut self, account: &Account, balance: Balance) {
        self.state.corrupt_balance_for_tests(account, balance);
    }

    /// Returns the validated, uncommitted blocks, oldest first.
    pub fn uncommitted(&self) -> impl DoubleEndedIterator<Item = &ExecutedBlock> {
        self.validated.iter().filter_map(|validated| validated.block.as_ref())
    }

    /// Returns the blocks on top of which the next one executes.
    pub fn parents(&self) -> Vec<(&Header, &Executed)> {
        self.uncommitted().map(|(header, executed)| (header, executed)).collect()
    }

    fn uncommitted_before(&self, index: Index) -> impl DoubleEndedIterator<Item = &ExecutedBlock> {
        let count = usize::try_from(index.saturating_sub(self.applied + 1)).unwrap_or(usize::MAX);
        self.validated.iter().take(count).filter_map(|validated| validated.block.as_ref())
    }

    /// Returns the height of the block in an unapplied record, provided that all earlier ones are validated.
    pub fn height_at(&self, index: Index) -> u64 {
        self.height() + 1 + self.uncommitted_before(index).count() as u64
    }

    /// Returns the timestamp of the last validated block, committed or not.
    pub fn newest_time_ms(&self) -> u64 {
        self.time_before(Index::MAX)
    }

    /// Returns the timestamp of the last validated block before an index.
    fn time_before(&self, index: Index) -> u64 {
        self.uncommitted_before(index).next_back().map_or(self.state.tip().time_ms, |(header, _)| header.time_ms)
    }

    fn is_validated(&self, index: Index, term: Term) -> bool {
        let position = index.checked_sub(self.applied + 1).and_then(|position| usize::try_from(position).ok());
        position.and_then(|position| self.validated.get(position)).is_some_and(|validated| validated.term == term)
    }

    /// Returns the height and hash of the last block up to a record, if this node has executed that same record.
    fn block_at(&self, index: Index, term: Term) -> Option<(u64, Hash)> {
        let tip = self.state.tip();
        if index != self.applied && !self.is_validated(index, term) {
            return None;
        }
        let last = self.uncommitted_before(index + 1).next_back();
        Some(last.map_or((tip.height, tip.hash), |(header, _)| (header.height, header.hash())))
    }

    /// Decodes the new blocks in a leader's message, and runs every check that needs no execution.
    ///
    /// # Errors
    /// The first record that no honest leader can have.
    pub fn precheck(&mut self, message: &Message) -> Result<(), (Index, Violation)> {
        let mut parent = message.previous().and_then(|(index, term)| self.block_at(index, term));
        let last = message.records().last().map_or(0, |record| record.index);
        for record in message.records() {
            if record.index <= self.applied || self.is_validated(record.index, record.term) {
                parent = self.block_at(record.index, record.term);
                continue;
            }
            let Some(entry) = &record.entry else { continue };
            let block = self.read_block(entry, record.term, parent).map_err(|violation| (record.index, violation))?;
            // Hashing is expensive, so skip it unless another record follows.
            parent = (record.index != last).then(|| (block.header.height, block.hash()));
            self.cached.push_back((entry.clone(), CachedBlock::Received(block)));
        }
        Ok(())
    }

    /// Decodes a block, and checks it against its parent's height and hash if those are known.
    fn read_block(&self, entry: &Entry, term: Term, parent: Option<(u64, Hash)>) -> Result<Block, Violation> {
        let block = self.state.read_block(entry)?;
        block.check_term(term)?;
        let Some((height, hash)) = parent else { return Ok(block) };
        if block.header.height != height + 1 {
            return Err(Violation::Height { expected: height + 1, found: block.header.height });
        }
        if !rules::extends(&block.header, hash) {
            return Err(Violation::Previous { expected: hash, found: block.header.previous });
        }
        Ok(block)
    }

    /// Returns the index and timestamp of the leader's uncommitted block that advances ledger time the furthest, if
    /// any of them advances it.
    pub fn time_advance(&self, records: &[Record], term: Term, commit: Index) -> Option<(Index, u64)> {
        let mut latest_ms = self.time_before(records.first()?.index);
        let blocks = records.iter().filter(|record| record.index > self.applied);
        let times = blocks.filter_map(|record| Some((record, Header::of_block(record.entry.as_ref()?).ok()?.time_ms)));
        let mut furthest = None;
        for (record, time_ms) in times {
            if time_ms > latest_ms && record.term == term && record.index > commit {
                furthest = Some((record.index, time_ms));
            }
            latest_ms = latest_ms.max(time_ms);
        }
        furthest
    }

    /// Caches the result of a block that this node built on the end of its log, so that it is not executed twice.
    pub fn proposed(&mut self, entry: Entry, header: Header, executed: Executed) {
        self.cached.push_back((entry, CachedBlock::Proposed(header, executed)));
    }

    /// Mirrors changes to the log. Returns whether they affect the member list.
    pub fn log_changed(&mut self, writes: &[Write]) -> bool {
        let mut changes = false;
        for write in writes {
            if let Write::Splice { from, records } = write {
                let unchanged = usize::try_from(from.saturating_sub(self.applied + 1)).unwrap_or(usize::MAX);
                // If the validated blocks stayed, their replacements would be acknowledged without being executed.
                self.validated.truncate(unchanged);
                self.unvalidated.truncate(self.unvalidated.partition_point(|record| record.index < *from));
                let before = self.member_changes.len();
                self.member_changes.retain(|(index, _)| index < from);
                changes |= self.member_changes.len() < before || records.iter().any(|record| record.members.is_some());
                self.push(records);
            }
        }
        changes
    }

    /// Validates the next record of the log, if there is one. None may be skipped, however many are uncommitted: a
    /// skipped record would be acknowledged anyway.
    pub fn validate_next(&mut self, cx: &Context) -> Option<Validation> {
        let is_next = |record: &Record| record.index == self.last_validated() + 1;
        let record = self.unvalidated.front().is_some_and(is_next).then(|| self.unvalidated.pop_front()).flatten()?;
        if let Some(ids) = self.ids_to_fetch(&record) {
            self.unvalidated.push_front(record);
            return Some(Validation::NeedsLookup(ids));
        }
        // Every block is executed before it is acknowledged, so a leader with a corrupt state cannot commit one.
        Some(match self.execute(&record, cx) {
            Ok(block) => {
                self.validated.push_back(ValidatedRecord { term: record.term, block });
                Validation::Passed(record.index)
            }
            Err(violation) => Validation::Failed(record, violation),
        })
    }

    /// Returns the ids to look up before a record can execute. A malformed block needs none: its execution reports why.
    fn ids_to_fetch(&mut self, record: &Record) -> Option<Vec<RequestId>> {
        self.state.archived()?;
        let entry = record.entry.as_ref()?;
        let position = match self.cached.iter().position(|(cached, _)| std::ptr::eq(&**cached, &**entry)) {
            Some(position) => position,
            None => {
                let block = self.read_block(entry, record.term, None).ok()?;
                self.cached.push_front((entry.clone(), CachedBlock::Received(block)));
                0
            }
        };
        let CachedBlock::Received(block) = &self.cached[position].1 else { return None };
        let requests = || block.entries.iter().map(|entry| &entry.request);
        (!self.state.is_covered(&self.fetched, requests())).then(|| self.state.lookup(requests()))
    }

    /// Stores the result of the lookup that [`Validation::NeedsLookup`] requested.
    pub fn fetched(&mut self, fetched: Fetched) {
        self.fetched = fetched;
    }

    /// Evicts what the archive holds: the blocks up to this height.
    pub fn evict(&mut self, height: u64) {
        self.state.evict(height);
    }

    fn execute(&mut self, record: &Record, cx: &Context) -> Result<Option<ExecutedBlock>, Violation> {
        let Some(entry) = &record.entry else {
            return if record.members.is_none() {
                Ok(None)
            } else {
                Err(Violation::Members("a record without a block has one"))
            };
        };
        // The same allocation implies the same bytes.
        let position = self.cached.iter().position(|(cached, _)| std::ptr::eq(&**cached, &**entry));
        let cached = position.and_then(|position| self.cached.drain(..=position).next_back());
        let block = match cached {
            Some((_, CachedBlock::Proposed(header, executed))) => return Ok(Some((header, executed))),
            Some((_, CachedBlock::Received(block))) => block,
            None => self.read_block(entry, record.term, None)?,
        };
        let fetched = std::mem::take(&mut self.fetched);
        let parents = self.parents();
        let executed = self.state.check_with(&fetched, &parents, &block)?;
        let before = parents.iter().rev().find_map(|(_, executed)| executed.members());
        check_members(record, &block, &executed, before.unwrap_or(self.state.members()), cx)?;
        Ok(Some((block.header, executed)))
    }

    /// Applies a committed record. Returns the state to persist and the block's notice, which lists the changed
    /// accounts if `balances` is set.
    ///
    /// # Errors
    /// The block was validated but no longer applies, so this node's memory has been corrupted.
    pub fn commit(
        &mut self,
        record: &Record,
        balances: bool,
        cx: &Context,
    ) -> Result<(StateWrite, Option<Notice>), Violation> {
        assert_eq!(record.index, self.applied + 1, "records are committed in order, each once");
        let mut write = StateWrite { index: record.index, term: record.term, height: None, delta: None };
        let mut notice = None;
        // A committed block that cannot be applied stops the node. It is never skipped.
        if let Some((delta, committed)) = self.commit_block(record, balances, cx)? {
            write.height = Some(delta.tip.height);
            write.delta = Some(delta);
            notice = Some(committed);
        }
        self.applied = record.index;
        self.member_changes.retain(|(index, _)| *index > record.index);
        Ok((write, notice))
    }

    fn commit_block(
        &mut self,
        record: &Record,
        with_balances: bool,
        cx: &Context,
    ) -> Result<Option<(Delta, Notice)>, Violation> {
        let block = if self.is_validated(record.index, record.term) {
            self.validated.pop_front().and_then(|validated| validated.block)
        } else {
            self.validated.clear();
            self.execute(record, cx)?
        };
        let Some((header, mut executed)) = block else { return Ok(None) };
        let requests = executed.requests();
        let mut balances: Vec<(Account, Option<Balance>, AccountState)> = Vec::new();
        if with_balances {
            let changed = executed.accounts_changed();
            balances.extend(changed.map(|(account, before, after)| (account.clone(), before, after)));
            balances.sort_unstable_by(|(one, ..), (other, ..)| one.cmp(other));
        }
        let mut payments = Vec::new();
        if cx.is_verbose() {
            payments.extend(executed.payments().map(|(from, to, amount)| (from.clone(), to.clone(), amount)));
        }
        let blames = std::mem::take(&mut executed.blames);
        let delta = self.state.commit(executed, &header)?;
        if delta.changes.has_settings() {
            self.settings_version = header.height;
        }
        self.refusals.push_block(header.height, blames);
        let height = delta.tip.height;
        let hash = delta.tip.hash;
        Ok(Some((delta, Notice::Committed { height, hash, requests, balances, payments })))
    }

    /// Returns the head that this chain would have with `block` appended.
    pub fn head_with(&self, block: Hash) -> Head {
        let mut log = self.state.log().clone();
        for block in self.uncommitted().map(|(header, _)| header.hash()).chain([block]) {
            log.push(block);
        }
        Head { cluster_id: self.state.members().identity(self.state.cluster_id()), size: log.size(), root: log.root() }
    }

    /// Drops the cached blocks that consensus did not append in this step.
    pub fn end_step(&mut self) {
        self.cached.clear();
    }
}
