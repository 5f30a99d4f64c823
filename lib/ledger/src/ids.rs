//! The request ids in memory, with their outcomes. There is one per request, so the layout is compact: the id's text,
//! its record, and about ten bytes of index.

use crate::hash::Hash;
use crate::index::{HashIndex, ShortHash};
use crate::names::RequestId;
use crate::outcome::Outcome;
use crate::slab::Slab;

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
}

impl IdRecord {
    /// Returns the record for the id of a hold that the transaction at this position created.
    pub fn of_hold_step(height: u64, index: u32) -> Self {
        Self { height, index, digest: Hash::ZERO, outcome: Outcome::Committed }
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

/// The request ids that are in memory.
#[derive(Clone, Debug, Default)]
pub struct Ids {
    rows: Slab<IdRow>,
    texts: Vec<Vec<u8>>,
    index: HashIndex,
}

impl Ids {
    /// The salt of the index; 0 until [`Ids::salt`].
    pub(crate) fn current_salt(&self) -> u64 {
        self.index.seed()
    }

    /// The number of ids.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// True if there are no ids.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Looks up an id.
    pub fn get(&self, id: &RequestId) -> Option<&IdRecord> {
        self.record(id.as_str().as_bytes())
    }

    pub(crate) fn hash(&self, id: &RequestId) -> ShortHash {
        self.index.hash(id.as_str().as_bytes())
    }

    /// True if some id has this hash.
    pub(crate) fn contains_hash(&self, hash: ShortHash) -> bool {
        self.index.find(hash, |_| true).is_some()
    }

    fn record(&self, text: &[u8]) -> Option<&IdRecord> {
        let number = self.index.find(self.index.hash(text), |number| self.text(number) == text)?;
        Some(&self.rows.at(number).record)
    }

    /// Adds an id. Returns false, and changes nothing, if it exists.
    pub fn insert(&mut self, id: &RequestId, record: IdRecord) -> bool {
        self.insert_text(id.as_str().as_bytes(), record)
    }

    /// Drops the ids of the blocks up to `height`, in time linear in those that remain.
    pub(crate) fn retain_above(&mut self, height: u64) {
        let mut kept = Self { index: HashIndex::seeded(self.index.seed()), ..Self::default() };
        let count = u32::try_from(self.rows.len()).expect("fewer than 2^32 ids fit in memory");
        // Rows are in the order of the chain.
        let first = (0..count).rev().take_while(|number| self.rows.at(*number).record.height > height).last();
        for number in first.unwrap_or(count)..count {
            kept.insert_text(self.text(number), self.rows.at(number).record.clone());
        }
        *self = kept;
    }

    fn insert_text(&mut self, text: &[u8], record: IdRecord) -> bool {
        let hash = self.index.hash(text);
        if self.index.find(hash, |number| self.text(number) == text).is_some() {
            return false;
        }
        let number = u32::try_from(self.rows.len()).expect("fewer than 2^32 ids fit in memory");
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
        self.index.insert(hash, number);
        true
    }

    /// Copies and sorts all ids.
    pub fn sorted(&self) -> Vec<(RequestId, IdRecord)> {
        let mut numbers: Vec<u32> = (0..).take(self.rows.len()).collect();
        numbers.sort_unstable_by_key(|number| self.text(*number));
        let row = |number| {
            let text = std::str::from_utf8(self.text(number)).expect("ids are UTF-8");
            (RequestId::parse(text).expect("stored ids are valid"), self.rows.at(number).record.clone())
        };
        numbers.into_iter().map(row).collect()
    }

    /// Rebuilds the index with a secret seed.
    pub(crate) fn salt(&mut self, salt: u64) {
        self.index = HashIndex::seeded(salt);
        for number in (0..).take(self.rows.len()) {
            let hash = self.index.hash(self.text(number));
            self.index.insert(hash, number);
        }
    }

    fn text(&self, number: u32) -> &[u8] {
        let row = self.rows.at(number);
        let from = usize::from(row.offset);
        &self.texts[row.chunk as usize][from..from + usize::from(row.length)]
    }
}

impl PartialEq for Ids {
    fn eq(&self, other: &Self) -> bool {
        let mut numbers = (0..).take(self.len());
        self.len() == other.len()
            && numbers.all(|number| other.record(self.text(number)) == Some(&self.rows.at(number).record))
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
    use crate::outcome::Outcome;

    fn record(height: u64) -> IdRecord {
        IdRecord { height, index: 7, digest: Hash::of(&[&height.to_be_bytes()]), outcome: Outcome::Committed }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]

        #[test]
        fn matches_btree_map_for_any_salt(
            names in prop::collection::vec("[a-c]{1,3}|[a-z0-9:._-]{64}", 0..300), salt in any::<u64>(), salted_at in 0_usize..300,
        ) {
            let (mut ids, mut map) = (Ids::default(), BTreeMap::new());
            for (height, name) in names.iter().enumerate() {
                if height == salted_at {
                    ids.salt(salt);
                }
                let (id, record) = (RequestId::parse(name).expect("valid"), record(height as u64));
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
        assert!(ids.texts.len() > 3);
        ids.salt(5);
        assert!((0..count).all(|number| ids.get(&name(number)) == Some(&record(number as u64))));
        assert!(!ids.insert(&name(0), record(9)) && ids.insert(&name(count), record(9)));
    }
}
