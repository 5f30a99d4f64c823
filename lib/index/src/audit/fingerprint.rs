//! Hashes what a row means. Where a flush has split a list into rows must not change the sum over all of them.

use lsm_tree::Slice;
use raftbank_ledger::{AccountState, Day};
use raftbank_query::{Mention, Position};

use crate::rows::stripes;
use crate::segment::{Row, Segment};
use crate::{View, digest, keys, mention, postings, value_dates};

/// Hashes the rows of one segment or memtable, which it must be given in key order.
pub struct Fingerprint {
    salt: u64,
    /// The memtable keeps growing, so its rows of later blocks do not count. In a segment, every row counts.
    height_max: Option<u64>,
    previous: Option<ListEnd>,
    scratch: Vec<u8>,
}

/// The end of a row of postings.
struct ListEnd {
    key: Slice,
    first: Position,
    last: Position,
    lines: u64,
}

pub fn of_id(hash: u64, position: u64) -> u64 {
    keys::hash(hash, &position.to_be_bytes())
}

pub fn of_bytes(salt: u64, key: &[u8], value: &[u8]) -> u64 {
    keys::hash(keys::hash(salt, key), value)
}

/// Whether a lookup passes the segment's filters, and then finds this row.
pub fn is_reachable(segment: &Segment, (key, value): &Row) -> bool {
    if key[0] == keys::IDS {
        let is_in_its_bucket = |hash| without_suffix(key) == keys::bucket(keys::bucket_of(hash));
        return keys::ids_in(value).all(|(hash, _)| is_in_its_bucket(hash) && segment.may_contain(hash));
    }
    !stripes::is_stripe(key)
        && keys::subject(key).is_none_or(|subject| segment.may_contain(keys::hash(segment.span.salt, subject)))
}

fn without_suffix(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(size_of::<u64>())]
}

impl Fingerprint {
    /// For the part of the index that has this block.
    pub fn new(view: &View, height: u64) -> Self {
        let height_max = (Some(height) > view.archived()).then(|| view.height());
        Self { salt: view.salt, height_max, previous: None, scratch: Vec::new() }
    }

    fn counts(&self, height: u64) -> bool {
        self.height_max.is_none_or(|max| height <= max)
    }

    /// Returns `None` if the row is malformed or contradicts itself.
    pub fn of(&mut self, (key, value): &Row) -> Option<u64> {
        let suffix = keys::suffix(key);
        let height = match key[0] {
            keys::IDS => {
                let ids = keys::ids_in(value).filter(|(_, position)| self.counts(Position(*position).height()));
                return Some(ids.map(|(hash, position)| of_id(hash, position)).fold(0, u64::wrapping_add));
            }
            keys::METADATA if stripes::is_stripe(key) => {
                let all: &[stripes::Key] = value.as_chunks().0;
                let counted = all.iter().filter(|key| self.counts(Position(keys::suffix(&key[..])).height()));
                return Some(counted.map(|key| of_bytes(self.salt, key, &[])).fold(0, u64::wrapping_add));
            }
            keys::POSTINGS => return self.of_postings(key, value),
            keys::DATED => return self.of_dated(key, value),
            keys::CORRECTIONS => return self.of_corrections(key, value),
            // Tags only select the candidates of a search, and the indexer needs its live view to compute them.
            keys::TAG => return Some(0),
            // The key does not tell which block wrote the row, so the row counts only once it is in a segment.
            keys::EXPIRED => u64::MAX,
            keys::NODE => suffix.checked_add(1)?.checked_shl((*key.get(1)?).into())?.checked_sub(1)?,
            keys::ACCOUNT_METADATA | keys::METADATA | keys::HOLD_STEP | keys::REFUND => Position(suffix).height(),
            _ => suffix,
        };
        Some(if self.counts(height) { of_bytes(self.salt, key, value) } else { 0 })
    }

    /// `seed` stands for the list that has the mention.
    fn of_mention(&mut self, seed: u64, mention: &Mention, states: [Option<AccountState>; 2]) -> u64 {
        if !self.counts(mention.position.height()) {
            return 0;
        }
        self.scratch.clear();
        self.scratch.extend(mention.day.number().to_be_bytes());
        mention::put(&mut self.scratch, Position(0), mention, None);
        for state in states {
            mention::put_state(&mut self.scratch, state);
        }
        keys::hash(seed, &self.scratch)
    }

    /// Each posting counts with the account's state before and after it, which is what a past balance reads.
    fn of_postings(&mut self, key: &Slice, value: &[u8]) -> Option<u64> {
        let start = Position(keys::suffix(key));
        let row = postings::parse(start, value)?;
        let previous = self.previous.take().filter(|previous| without_suffix(&previous.key) == without_suffix(key));
        let begins_list = row.first == start && row.lines == 0;
        let follows = previous.map_or(begins_list, |previous| {
            previous.last < start && (begins_list || row.first == previous.first && row.lines == previous.lines)
        });
        let seed = keys::hash(self.salt, without_suffix(key));
        let mut end = ListEnd { key: key.clone(), first: row.first, last: start, lines: row.lines };
        let mut state = row.opening;
        let mut sum = 0_u64;
        mention::read_all(row.mentions, start, row.day, |mention, terms| {
            let before = state;
            let balance = before.map_or(0, |state| state.balance).wrapping_add(mention.change);
            state = terms.or(before).map(|terms| terms.with_balance(balance));
            sum = sum.wrapping_add(self.of_mention(seed, &mention, [before, state]));
            end.last = mention.position;
            end.lines = end.lines.wrapping_add(mention.lines.into());
        })?;
        self.previous = Some(end);
        (follows && is_well_formed(value, row.mentions, start)).then_some(sum)
    }

    fn of_dated(&mut self, key: &[u8], value: &[u8]) -> Option<u64> {
        let start = Position(keys::suffix(key));
        let seed = keys::hash(self.salt, without_suffix(key));
        let mut mentions = value;
        digest::take(&mut mentions)?;
        let mut sum = 0_u64;
        mention::read_all(mentions, start, Day::of(0), |mention, _| {
            sum = sum.wrapping_add(self.of_mention(seed, &mention, [None; 2]));
        })?;
        is_well_formed(value, mentions, start).then_some(sum)
    }

    /// A flush adds up the corrections of each day, so this is linear in the amounts, and ignores the heights.
    fn of_corrections(&self, key: &[u8], value: &[u8]) -> Option<u64> {
        let mut sum = 0_u64;
        let read = value_dates::corrections(value, |height, day, change| {
            if self.counts(height) {
                let weight = of_bytes(self.salt, without_suffix(key), &day.to_be_bytes()) | 1;
                sum = sum.wrapping_add(weight.wrapping_mul(change as u64));
            }
        });
        read.ok().map(|()| sum)
    }
}

/// Whether the first mention is at the position in the row's key, and the row's digest is that of its mentions.
fn is_well_formed(row: &[u8], mentions: &[u8], start: Position) -> bool {
    let mut rest = row;
    let has_digest = digest::take(&mut rest).flatten().is_some();
    let is_digest_right = || digest::add(&[&[digest::NONE], rest].concat(), mentions, start).as_deref() == Some(row);
    mentions.first() == Some(&0) && (!has_digest || is_digest_right())
}
