//! The request ids in memory, with their outcomes. There is one per request, so the layout is compact: the id's text,
//! its record, and about ten bytes of index.

use super::local_date::LocalDate;
use super::outcome::Outcome;
use crate::chain::block::{Entry, Header};
use crate::collections::index::{HashIndex, KeyHasher, ShortHash};
use crate::collections::prefetch;
use crate::collections::slab::Slab;
use crate::collections::table::Table;
use crate::hash::Hash;
use crate::names::RequestId;

/// The permanent record of a request id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdRecord {
    /// Height of the request's block.
    pub height: u64,
    /// Position in that block.
    pub index: u32,
    /// Digest of the verb and arguments.
    pub digest: Hash,
    /// The request's outcome.
    pub outcome: Outcome,
    /// The date with which a retry that states none is digested.
    pub local_date: LocalDate,
}

impl IdRecord {
    /// Returns the record of the entry at `index` of a block. `digest` is that of its request, and `parent_ms` the
    /// time of the block before.
    #[inline]
    pub fn of(header: &Header, parent_ms: u64, index: u32, entry: &Entry, digest: Hash) -> Self {
        let local_date = LocalDate::after(entry.request.date, header.time_ms, parent_ms);
        Self { height: header.height, index, digest, outcome: entry.outcome, local_date }
    }

    /// Returns the record for the id of a hold that the transaction at this position created.
    pub fn of_hold_step(height: u64, index: u32) -> Self {
        Self { height, index, digest: Hash::ZERO, outcome: Outcome::Committed, local_date: LocalDate::default() }
    }
}

/// Bytes of id text per chunk. No id spans two chunks.
const CHUNK: usize = 1 << 16;

#[derive(Clone, Debug)]
struct IdRow {
    /// The chunk that holds the id's text.
    chunk: u32,
    offset: u16,
    length: u8,
    record: IdRecord,
}

/// Ids with their records, numbered from 0.
#[derive(Clone, Debug, Default)]
struct Rows {
    count: u32,
    rows: Slab<IdRow>,
    texts: Vec<Vec<u8>>,
}

impl Rows {
    #[inline]
    fn push(&mut self, text: &[u8], record: IdRecord) {
        self.count = self.count.checked_add(1).expect("fewer than 2^32 ids fit in memory");
        if self.texts.last().is_none_or(|last| last.len() + text.len() > CHUNK) {
            // The first chunk grows on demand, because most tests have few ids.
            self.texts.push(Vec::with_capacity(if self.texts.is_empty() { 0 } else { CHUNK }));
        }
        let chunk = u32::try_from(self.texts.len() - 1).expect("fewer than 2^32 chunks fit in memory");
        let last = self.texts.last_mut().expect("a chunk was just ensured");
        let offset = u16::try_from(last.len()).expect("the offset is within a chunk");
        last.extend_from_slice(text);
        let length = u8::try_from(text.len()).expect("at most 64 bytes");
        self.rows.push(IdRow { chunk, offset, length, record });
    }

    #[inline]
    fn record(&self, number: u32) -> &IdRecord {
        &self.rows.at(number).record
    }

    #[inline]
    fn text(&self, number: u32) -> &[u8] {
        let row = self.rows.at(number);
        let from = usize::from(row.offset);
        &self.texts[row.chunk as usize][from..from + usize::from(row.length)]
    }
}

/// The request ids that are in memory.
#[derive(Clone, Debug, Default)]
pub struct Ids {
    rows: Rows,
    index: HashIndex,
}

impl Ids {
    /// Its seed is 0 until [`Ids::salt`].
    #[inline]
    pub(crate) fn hasher(&self) -> KeyHasher {
        self.index.hasher()
    }

    /// The number of ids.
    pub fn len(&self) -> usize {
        self.rows.count as usize
    }

    /// True if there are no ids.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Looks up an id.
    pub fn get(&self, id: &RequestId) -> Option<&IdRecord> {
        self.get_hashed(self.hash(id), id)
    }

    #[inline]
    pub(crate) fn hash(&self, id: &RequestId) -> ShortHash {
        self.hasher().hash(id.as_str().as_bytes())
    }

    /// [Prefetches](prefetch) the index for these hashes.
    #[inline]
    pub(crate) fn prefetch(&self, hashes: &[ShortHash]) {
        self.index.prefetch(hashes.iter().copied());
    }

    /// [`Ids::get`] for an id that is already hashed.
    #[inline]
    pub(crate) fn get_hashed(&self, hash: ShortHash, id: &RequestId) -> Option<&IdRecord> {
        self.record(hash, id.as_str().as_bytes())
    }

    #[inline]
    fn record(&self, hash: ShortHash, text: &[u8]) -> Option<&IdRecord> {
        let number = self.index.find(hash, |number| self.rows.text(number) == text)?;
        Some(self.rows.record(number))
    }

    /// Adds an id. Returns false, and changes nothing, if it exists.
    pub fn insert(&mut self, id: &RequestId, record: IdRecord) -> bool {
        let hash = self.hash(id);
        let text = id.as_str().as_bytes();
        let is_new = self.index.try_insert(hash, self.rows.count, |number| self.rows.text(number) == text);
        if is_new {
            self.rows.push(text, record);
        }
        is_new
    }

    /// Adds a block's ids. Returns false if one of them exists, and must then not be used any more.
    pub(crate) fn insert_all(&mut self, block: &Table<RequestId, IdRecord>) -> bool {
        let mut numbers = self.rows.count..;
        for (id, record) in block.rows() {
            self.rows.push(id.as_str().as_bytes(), record.clone());
        }
        block.hashes().chunks(prefetch::PER_PASS).all(|hashes| {
            self.prefetch(hashes);
            hashes.iter().zip(&mut numbers).all(|(hash, number)| {
                self.index.try_insert(*hash, number, |other| self.rows.text(other) == self.rows.text(number))
            })
        })
    }

    /// Drops the ids of the blocks up to `height`, in time linear in those that remain.
    pub(crate) fn retain_above(&mut self, height: u64) {
        let old = std::mem::take(&mut self.rows);
        // Rows are in the order of the chain.
        let first = (0..old.count).rev().take_while(|number| old.record(*number).height > height).last();
        for number in first.unwrap_or(old.count)..old.count {
            self.rows.push(old.text(number), old.record(number).clone());
        }
        self.index.clear();
        self.index_all();
    }

    fn index_all(&mut self) {
        for number in 0..self.rows.count {
            self.index.insert(self.hasher().hash(self.rows.text(number)), number);
        }
    }

    /// Copies and sorts all ids.
    pub fn sorted(&self) -> Vec<(RequestId, IdRecord)> {
        let mut numbers: Vec<u32> = (0..self.rows.count).collect();
        numbers.sort_unstable_by_key(|number| self.rows.text(*number));
        let row = |number| {
            let text = std::str::from_utf8(self.rows.text(number)).expect("ids are UTF-8");
            (RequestId::parse(text).expect("stored ids are valid"), self.rows.record(number).clone())
        };
        numbers.into_iter().map(row).collect()
    }

    /// Rebuilds the index with a secret seed.
    pub(crate) fn salt(&mut self, salt: u64) {
        self.index = HashIndex::seeded(salt);
        self.index_all();
    }
}

impl PartialEq for Ids {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len()
            && (0..self.rows.count).all(|number| {
                let text = self.rows.text(number);
                other.record(other.hasher().hash(text), text) == Some(self.rows.record(number))
            })
    }
}

impl FromIterator<(RequestId, IdRecord)> for Ids {
    /// The first record of a repeated id wins.
    fn from_iter<I: IntoIterator<Item = (RequestId, IdRecord)>>(rows: I) -> Self {
        let mut ids = Self::default();
        for (id, record) in rows {
            ids.insert(&id, record);
        }
        ids
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::IdRecord;
    use super::{CHUNK, Ids};
    use crate::hash::Hash;
    use crate::names::RequestId;

    fn record(height: u64) -> IdRecord {
        IdRecord { digest: Hash::of(&[&height.to_be_bytes()]), ..IdRecord::of_hold_step(height, 7) }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]

        #[test]
        fn matches_btree_map_for_any_salt(
            names in prop::collection::vec("[a-c]{1,3}|[a-z0-9:._-]{64}", 0..300), salt in any::<u64>(), salted_at in 0_usize..300,
        ) {
            let mut ids = Ids::default();
            let mut map = BTreeMap::new();
            for (height, name) in names.iter().enumerate() {
                if height == salted_at {
                    ids.salt(salt);
                }
                let id = RequestId::parse(name).expect("valid");
                let record = record(height as u64);
                prop_assert_eq!(ids.get(&id), map.get(&id));
                prop_assert_eq!(ids.insert(&id, record.clone()), !map.contains_key(&id));
                map.entry(id).or_insert(record);
            }
            prop_assert_eq!(ids.len(), map.len());
            prop_assert!(ids.sorted().iter().map(|(id, record)| (id, record)).eq(map.iter()));
            prop_assert_eq!(ids.get(&RequestId::parse("never").expect("valid")), None);
            prop_assert_eq!(map.into_iter().collect::<Ids>(), ids);
        }
    }

    #[test]
    fn ids_are_found_across_chunks() {
        let name = |number: usize| RequestId::parse(&format!("{number:0>61}")).expect("valid");
        let count = 3 * CHUNK / 61;
        let mut ids: Ids = (0..count).map(|number| (name(number), record(number as u64))).collect();
        assert!(ids.rows.texts.len() > 3);
        ids.salt(5);
        assert!((0..count).all(|number| ids.get(&name(number)) == Some(&record(number as u64))));
        assert!(!ids.insert(&name(0), record(9)));
        assert!(ids.insert(&name(count), record(9)));
    }
}
