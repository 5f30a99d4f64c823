//! The rows of the blocks since the last flush.

use std::collections::BTreeMap;
use std::ops::Bound;

use lsm_tree::Slice;

use crate::segment::Row;

/// A row of the memtable, for appending to it without a search.
#[derive(Clone, Copy, Debug)]
pub struct Handle(usize);

#[derive(Debug, Default)]
pub struct Memtable {
    keys: BTreeMap<Vec<u8>, Handle>,
    values: Vec<Vec<u8>>,
}

impl Memtable {
    pub fn insert(&mut self, key: Vec<u8>, value: Vec<u8>) -> Handle {
        let handle = Handle(self.values.len());
        self.values.push(value);
        self.keys.insert(key, handle);
        handle
    }

    pub fn value_mut(&mut self, handle: Handle) -> &mut Vec<u8> {
        &mut self.values[handle.0]
    }

    /// Brings the end of a row into the processor's cache.
    pub fn touch(&self, handle: Handle) {
        std::hint::black_box(self.values[handle.0].last().copied());
    }

    pub fn get(&self, key: &[u8]) -> Option<Slice> {
        self.keys.get(key).map(|handle| Slice::new(&self.values[handle.0]))
    }

    /// Copies of the rows between two keys.
    pub fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl DoubleEndedIterator<Item = Row> {
        self.keys
            .range::<[u8], _>((from, to))
            .map(|(key, handle)| (Slice::new(key), Slice::new(&self.values[handle.0])))
    }
}
