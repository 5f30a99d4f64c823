//! This node's copy of the chain: the state of the bank, and the records behind it that are checked and may be committed.
//!
//! A block is executed before it is acknowledged, so that a leader with a wrong state cannot commit one. That happens on
//! top of all blocks before it, committed or not. Once consensus commits the block, its result is at hand.

use std::collections::VecDeque;

use raftbank_consensus::{Entry, Index, Message, Record, Term, Write};
use raftbank_ledger::{
    Account, AccountState, Balance, Block, Delta, Executed, Fetched, Hash, Header, MemberChange, Members, Operation,
    Outcome, RequestId, State, Violation,
};
use raftbank_log::StateWrite;
use raftbank_proofs::{Checkpoint, Head, is_key};

use super::Notice;
use super::context::Context;
use super::heads::is_signed_by;
use super::members::roster;

/// A block with all that it does.
type Done = (Header, Executed);

/// A record behind the applied ones.
#[derive(Debug)]
struct Checked {
    term: Term,
    /// `None` for a no-op.
    block: Option<Done>,
}

/// What is known of an entry before its record stands in the log.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "there are one or two of them at a time")]
enum Known {
    /// It came from a leader.
    Read(Block),
    /// This node has made it.
    Made(Header, Executed),
}

/// The result of checking the next record.
pub(super) enum Check {
    Passed(Index),
    /// This node computes another result than the leader.
    Failed(Record, Violation),
    /// These ids must be fetched first.
    Needs(Vec<RequestId>),
}

#[derive(Debug)]
pub(super) struct Chain {
    state: State,
    /// The last record in `state`.
    applied: Index,
    /// The records right behind it.
    checked: VecDeque<Checked>,
    /// The records of this node's log behind those.
    unchecked: VecDeque<Record>,
    /// Blocks of this step, whose records may come to stand in the log.
    known: VecDeque<(Entry, Known)>,
    /// The members after each record behind the applied ones that changes them.
    ahead: Vec<(Index, Members)>,
    /// What the archive holds for the next unchecked record.
    fetched: Fetched,
}

impl Chain {
    /// `behind` are the records of the log that are not applied yet.
    pub fn new(state: State, applied: Index, behind: Vec<Record>) -> Self {
        let (checked, known) = (VecDeque::new(), VecDeque::new());
        let mut chain = Self {
            state,
            applied,
            checked,
            unchecked: VecDeque::new(),
            known,
            ahead: Vec::new(),
            fetched: Fetched::default(),
        };
        chain.push(&behind);
        chain
    }

    /// Records come to stand behind the log's end.
    fn push(&mut self, records: &[Record]) {
        for record in records {
            self.ahead.extend(self.members_after(record).map(|members| (record.index, members)));
            self.unchecked.push_back(record.clone());
        }
    }

    /// The members after this record, as it says itself, if it changes them. It is not checked yet.
    fn members_after(&self, record: &Record) -> Option<Members> {
        let block = record.members.as_ref().and(record.entry.as_ref()).and_then(|entry| Block::decode(entry).ok())?;
        let mut members = self.members_ahead().unwrap_or(self.state.members()).clone();
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            if let Operation::Member(change) = &entry.request.operation {
                // What cannot be is found when the record is checked.
                let _ = members.change(change, block.header.height);
            }
        }
        Some(members)
    }

    /// The members after the last record of the log, if they differ from those of the state.
    pub fn members_ahead(&self) -> Option<&Members> {
        self.ahead.last().map(|(_, members)| members)
    }

    /// The state of the bank after the last applied record.
    pub fn state(&self) -> &State {
        &self.state
    }

    pub fn height(&self) -> u64 {
        self.state.tip().height
    }

    /// The last record in the state.
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// The last record that is checked.
    pub fn last_checked(&self) -> Index {
        self.applied + self.checked.len() as u64
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub fn corrupt_balance_for_tests(&mut self, account: &Account, balance: Balance) {
        self.state.corrupt_balance_for_tests(account, balance);
    }

    /// The blocks that are checked and not committed, the oldest first.
    pub fn uncommitted(&self) -> impl DoubleEndedIterator<Item = &Done> {
        self.checked.iter().filter_map(|checked| checked.block.as_ref())
    }

    /// The blocks among the checked records before an index.
    fn uncommitted_before(&self, index: Index) -> impl DoubleEndedIterator<Item = &Done> {
        let count = usize::try_from(index.saturating_sub(self.applied + 1)).unwrap_or(usize::MAX);
        self.checked.iter().take(count).filter_map(|checked| checked.block.as_ref())
    }

    /// The height of the block in a record behind the applied ones, if all before it are checked.
    pub fn height_at(&self, index: Index) -> u64 {
        self.height() + 1 + self.uncommitted_before(index).count() as u64
    }

    /// The time of the last block before an index, as far as it is known.
    fn time_before(&self, index: Index) -> u64 {
        self.uncommitted_before(index).next_back().map_or(self.state.tip().time_ms, |(header, _)| header.time_ms)
    }

    fn is_checked(&self, index: Index, term: Term) -> bool {
        let place = index.checked_sub(self.applied + 1).and_then(|place| usize::try_from(place).ok());
        place.and_then(|place| self.checked.get(place)).is_some_and(|checked| checked.term == term)
    }

    /// Height and hash of the last block up to a record, if this node has executed that very record.
    fn block_at(&self, index: Index, term: Term) -> Option<(u64, Hash)> {
        let tip = self.state.tip();
        if index != self.applied && !self.is_checked(index, term) {
            return None;
        }
        let last = self.uncommitted_before(index + 1).next_back();
        Some(last.map_or((tip.height, tip.hash), |(header, _)| (header.height, header.hash())))
    }

    /// Reads the blocks of a leader's message that this node does not have yet, and checks all that needs no execution.
    ///
    /// # Errors
    /// The first record that no leader can have.
    pub fn read(&mut self, message: &Message) -> Result<(), (Index, Violation)> {
        if planted!(RecordsNotChecked) {
            return Ok(());
        }
        let mut below = message.previous().and_then(|(index, term)| self.block_at(index, term));
        let last = message.records().last().map_or(0, |record| record.index);
        for record in message.records() {
            if record.index <= self.applied || self.is_checked(record.index, record.term) {
                below = self.block_at(record.index, record.term);
                continue;
            }
            let Some(entry) = &record.entry else { continue };
            let block = self.read_block(entry, record.term, below).map_err(|violation| (record.index, violation))?;
            // To hash is dear: only if another record stands on this one.
            below = (record.index != last).then(|| (block.header.height, block.hash()));
            self.known.push_back((entry.clone(), Known::Read(block)));
        }
        Ok(())
    }

    /// Reads a block that stands on the one with this height and hash, if that is known.
    fn read_block(&self, entry: &Entry, term: Term, below: Option<(u64, Hash)>) -> Result<Block, Violation> {
        let block = self.state.read_block(entry)?;
        block.check_term(term)?;
        let Some((height, hash)) = below else { return Ok(block) };
        if block.header.height != height + 1 {
            return Err(Violation::Height { expected: height + 1, found: block.header.height });
        }
        if block.header.previous != hash && !planted!(PreviousNotVerified) {
            return Err(Violation::Previous { expected: hash, found: block.header.previous });
        }
        Ok(block)
    }

    /// The block of a leader's term that is not committed, if its time is later than that of the block before: its index and
    /// its time. There is one at most, as a leader has one in flight.
    pub fn step_forward(&self, records: &[Record], term: Term, commit: Index) -> Option<(Index, u64)> {
        let time_of = |record: &Record| Some(Header::of_block(record.entry.as_ref()?).ok()?.time_ms);
        let at =
            records.iter().position(|record| record.term == term && record.index > commit && record.entry.is_some())?;
        let (before, time_ms) = (records[..at].iter().rev().find_map(time_of), time_of(&records[at])?);
        let index = records[at].index;
        (time_ms > before.unwrap_or_else(|| self.time_before(index))).then_some((index, time_ms))
    }

    /// This node has made a block on top of the applied state, and proposes it as this entry.
    pub fn made(&mut self, entry: Entry, header: Header, executed: Executed) {
        self.known.push_back((entry, Known::Made(header, executed)));
    }

    /// The log changes. Returns whether it has other members now.
    pub fn written(&mut self, writes: &[Write]) -> bool {
        let mut changes = false;
        for write in writes {
            if let Write::Splice { from, records } = write {
                // What stood there is cut off.
                self.checked.truncate(usize::try_from(from.saturating_sub(self.applied + 1)).unwrap_or(usize::MAX));
                self.unchecked.truncate(self.unchecked.partition_point(|record| record.index < *from));
                let before = self.ahead.len();
                self.ahead.retain(|(index, _)| index < from);
                changes |= self.ahead.len() < before || records.iter().any(|record| record.members.is_some());
                self.push(records);
            }
        }
        changes
    }

    /// Checks the next record of the log, if there is one. Returns its index, or why this node has another result than the
    /// leader. None is left out, however many are not committed: what was not checked would be confirmed all the same.
    pub fn check_next(&mut self, cx: &Context) -> Option<Check> {
        let is_next = |record: &Record| record.index == self.last_checked() + 1;
        let record = self.unchecked.front().is_some_and(is_next).then(|| self.unchecked.pop_front()).flatten()?;
        if planted!(StateNotChecked | WrongResultIgnored) {
            return Some(Check::Passed(record.index));
        }
        if let Some(ids) = self.missing(&record) {
            self.unchecked.push_front(record);
            return Some(Check::Needs(ids));
        }
        Some(match self.execute(&record, cx) {
            Ok(block) => {
                self.checked.push_back(Checked { term: record.term, block });
                Check::Passed(record.index)
            }
            Err(violation) => Check::Failed(record, violation),
        })
    }

    /// The ids to fetch before this record can be executed. A malformed block needs none: executing it will say why.
    fn missing(&mut self, record: &Record) -> Option<Vec<RequestId>> {
        self.state.archived()?;
        let entry = record.entry.as_ref()?;
        let place = match self.known.iter().position(|(known, _)| std::ptr::eq(&**known, &**entry)) {
            Some(place) => place,
            None => {
                let block = self.read_block(entry, record.term, None).ok()?;
                self.known.push_front((entry.clone(), Known::Read(block)));
                0
            }
        };
        let Known::Read(block) = &self.known[place].1 else { return None };
        let requests = || block.entries.iter().map(|entry| &entry.request);
        (!self.state.is_covered(&self.fetched, requests())).then(|| self.state.lookup(requests()))
    }

    /// The answer to [`Check::Needs`].
    pub fn fetched(&mut self, fetched: Fetched) {
        self.fetched = fetched;
    }

    /// The archive holds the blocks up to this height.
    pub fn evict(&mut self, height: u64) {
        self.state.evict(height);
    }

    fn execute(&mut self, record: &Record, cx: &Context) -> Result<Option<Done>, Violation> {
        let Some(entry) = &record.entry else {
            return if record.members.is_none() {
                Ok(None)
            } else {
                Err(Violation::Members("a record without a block has one"))
            };
        };
        // The same memory, so the same bytes.
        let place = self.known.iter().position(|(known, _)| std::ptr::eq(&**known, &**entry));
        let known = place.and_then(|place| self.known.drain(..=place).next_back());
        let block = match known {
            Some((_, Known::Made(header, executed))) => return Ok(Some((header, executed))),
            Some((_, Known::Read(block))) => block,
            None => self.read_block(entry, record.term, None)?,
        };
        let fetched = std::mem::take(&mut self.fetched);
        let under: Vec<(&Header, &Executed)> =
            self.uncommitted().map(|(header, executed)| (header, executed)).collect();
        let executed = self.state.check_with(&fetched, &under, &block)?;
        let before = under.iter().rev().find_map(|(_, executed)| executed.members());
        check_members(record, &block, &executed, before.unwrap_or(self.state.members()), cx)?;
        Ok(Some((block.header, executed)))
    }

    /// Applies a committed record. Returns what is to be stored, and what there is to tell of its block: with the balances
    /// that it changed, if somebody wants them.
    ///
    /// # Errors
    /// It was executed, and cannot be applied: this node's memory has changed meanwhile.
    pub fn commit(
        &mut self,
        record: &Record,
        balances: bool,
        cx: &Context,
    ) -> Result<(StateWrite, Option<Notice>), Violation> {
        assert_eq!(record.index, self.applied + 1, "records are committed in order, each once");
        let (mut write, mut notice) =
            (StateWrite { index: record.index, term: record.term, height: None, delta: None }, None);
        match self.commit_block(record, balances, cx) {
            Ok(Some((delta, committed))) => {
                (write.height, write.delta, notice) = (Some(delta.tip.height), Some(delta), Some(committed));
            }
            Ok(None) => {}
            Err(_) if planted!(WrongResultIgnored) => {}
            Err(violation) => return Err(violation),
        }
        self.applied = record.index;
        self.ahead.retain(|(index, _)| *index > record.index);
        Ok((write, notice))
    }

    fn commit_block(
        &mut self,
        record: &Record,
        with_balances: bool,
        cx: &Context,
    ) -> Result<Option<(Delta, Notice)>, Violation> {
        let block = if self.is_checked(record.index, record.term) {
            self.checked.pop_front().and_then(|checked| checked.block)
        } else {
            self.checked.clear();
            self.execute(record, cx)?
        };
        let Some((header, executed)) = block else { return Ok(None) };
        let requests = executed.requests();
        let mut balances: Vec<(Account, Option<Balance>, AccountState)> = Vec::new();
        if with_balances {
            let changed = executed.accounts_changed();
            balances.extend(changed.map(|(account, before, after)| (account.clone(), before, after)));
            balances.sort_unstable_by(|(one, ..), (other, ..)| one.cmp(other));
        }
        let delta = self.state.commit(executed, &header)?;
        let (height, hash) = (delta.tip.height, delta.tip.hash);
        Ok(Some((delta, Notice::Committed { height, hash, requests, balances })))
    }

    /// The head of this chain if that block were the next one.
    pub fn head_with(&self, block: Hash) -> Head {
        let mut log = self.state.log().clone();
        for block in self.uncommitted().map(|(header, _)| header.hash()).chain([block]) {
            log.push(block);
        }
        Head { cluster_id: self.state.members().identity(self.state.cluster_id()), size: log.size(), root: log.root() }
    }

    /// All that an event has set in motion is worked off: blocks that came to stand nowhere are forgotten.
    pub fn end_step(&mut self) {
        self.known.clear();
    }
}

/// Checks what the ledger knows nothing of: that the record names the members that its block makes, that new keys are keys,
/// and that the old voters have signed what is said to be signed by them.
fn check_members(
    record: &Record,
    block: &Block,
    executed: &Executed,
    before: &Members,
    cx: &Context,
) -> Result<(), Violation> {
    if record.members.as_deref() != executed.members().map(roster).as_ref() {
        return Err(Violation::Members("its record does not match the resulting membership"));
    }
    for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
        match &entry.request.operation {
            Operation::Member(MemberChange::Add { key, .. } | MemberChange::Rekey { key, .. }) if !is_key(&key.0) => {
                return Err(Violation::Members("it contains an invalid key"));
            }
            Operation::Member(MemberChange::Signed { note }) => {
                let changed = before.unsigned().ok_or(Violation::Members("there is nothing to sign"))?;
                let signed = Checkpoint::parse(note).ok().filter(|signed| {
                    (changed + 1..=block.header.height).contains(&signed.head.size)
                        && signed.head.cluster_id == before.identity(block.header.cluster_id)
                        && is_signed_by(signed, &before.voters_before(changed))
                });
                signed.ok_or(Violation::Members("it lacks the signatures of the previous voters"))?;
            }
            // Whoever comes later finds that in the log. A member that is still there was not lost.
            Operation::Member(MemberChange::Refound { number, .. })
                if *number != cx.id().0 && before.get(cx.id().0).is_some() =>
            {
                return Err(Violation::Members("a new cluster was forced without this node, which is still a member"));
            }
            _ => {}
        }
    }
    Ok(())
}
