//! The rows of the blocks since the last flush.

use std::collections::BTreeMap;
use std::ops::Bound;

use lsm_tree::Slice;

use crate::segment::Row;

/// What is left of an [`OpenRow`]'s cache line.
const TAIL_BYTES: usize = 39;

/// An open row of the memtable, for appending to it without a search.
#[derive(Clone, Copy, Debug)]
pub struct Handle(u32);

#[derive(Debug, Default)]
pub struct Memtable {
    rows: BTreeMap<Key, Value>,
    open: Vec<OpenRow>,
}

/// Ordered as its bytes. Most comparisons end at `head`, without a cache miss for the rest.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    /// The first bytes, big-endian and padded with zeros.
    head: u128,
    bytes: Box<[u8]>,
}

impl Key {
    fn new(bytes: impl Into<Box<[u8]>>) -> Self {
        let (bytes, mut head) = (bytes.into(), [0; 16]);
        head.iter_mut().zip(&bytes).for_each(|(slot, byte)| *slot = *byte);
        Self { head: u128::from_be_bytes(head), bytes }
    }
}

#[derive(Debug)]
enum Value {
    Complete(Vec<u8>),
    Open(Handle),
}

/// A block appends a few bytes to each of thousands of rows. They collect in `tail`, so that most appends touch one
/// cache line of a dense array and not also the row's own allocation.
#[derive(Debug)]
#[repr(align(64))]
struct OpenRow {
    start: Vec<u8>,
    tail: [u8; TAIL_BYTES],
    tail_length: u8,
}

impl OpenRow {
    fn tail(&self) -> &[u8] {
        &self.tail[..self.tail_length.into()]
    }
}

impl Memtable {
    pub fn insert(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.rows.insert(Key::new(key), Value::Complete(value));
    }

    /// Inserts a row that can be appended to.
    pub fn open(&mut self, key: Vec<u8>, start: Vec<u8>) -> Handle {
        let handle = Handle(u32::try_from(self.open.len()).expect("fewer than 2^32 rows fit in memory"));
        self.open.push(OpenRow { start, tail: [0; TAIL_BYTES], tail_length: 0 });
        self.rows.insert(Key::new(key), Value::Open(handle));
        handle
    }

    #[inline]
    pub fn append(&mut self, handle: Handle, bytes: &[u8]) {
        let OpenRow { start, tail, tail_length } = &mut self.open[handle.0 as usize];
        let (used, free) = tail.split_at_mut((*tail_length).into());
        if let Some(free) = free.get_mut(..bytes.len()) {
            free.copy_from_slice(bytes);
            *tail_length += bytes.len() as u8;
        } else {
            start.extend_from_slice(used);
            start.extend_from_slice(bytes);
            *tail_length = 0;
        }
    }

    #[inline]
    pub fn length(&self, handle: Handle) -> usize {
        let row = &self.open[handle.0 as usize];
        row.start.len().wrapping_add(row.tail_length.into())
    }

    fn copy(&self, value: &Value) -> Slice {
        match value {
            Value::Complete(bytes) => Slice::new(bytes),
            Value::Open(handle) => {
                let row = &self.open[handle.0 as usize];
                [&row.start, row.tail()].concat().into()
            }
        }
    }

    pub fn get(&self, key: &[u8]) -> Option<Slice> {
        self.rows.get(&Key::new(key)).map(|value| self.copy(value))
    }

    /// Copies of the rows between two keys.
    pub fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl DoubleEndedIterator<Item = Row> {
        self.rows
            .range((from.map(Key::new), to.map(Key::new)))
            .map(|(key, value)| (Slice::new(&key.bytes), self.copy(value)))
    }
}
