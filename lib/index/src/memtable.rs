//! The rows of the blocks since the last flush.
//!
//! A quiet ledger keeps them in memory for months, and a flush would give a flipped bit a valid checksum on disk. So
//! every row is checked whenever it is read.

use std::collections::BTreeMap;
use std::ops::Bound;

use lsm_tree::Slice;
use xxhash_rust::xxh3::xxh3_64;

use crate::Error;
use crate::segment::Row;

const HEAD_BYTES: usize = 32;
/// What is left of an [`OpenRow`]'s cache line.
const TAIL_BYTES: usize = 38;

/// An open row of the memtable, for appending to it without a search.
#[derive(Clone, Copy, Debug)]
pub struct Handle(u32);

#[derive(Debug, Default)]
pub struct Memtable {
    rows: BTreeMap<Key, Value>,
    open: Vec<OpenRow>,
}

/// Ordered as its bytes. Most keys fit into `head`, so they need no allocation, and comparing them no cache miss.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    /// The first bytes, big-endian and padded with zeros.
    head: [u64; HEAD_BYTES / 8],
    /// Without the padding.
    head_length: u8,
    rest: Box<[u8]>,
}

impl Key {
    fn new(bytes: &[u8]) -> Self {
        let (start, rest) = bytes.split_at(bytes.len().min(HEAD_BYTES));
        let mut head = [[0; 8]; HEAD_BYTES / 8];
        head.as_flattened_mut()[..start.len()].copy_from_slice(start);
        Self { head: head.map(u64::from_be_bytes), head_length: start.len() as u8, rest: rest.into() }
    }

    fn bytes(&self) -> Slice {
        let head = self.head.map(u64::to_be_bytes);
        let start = &head.as_flattened()[..usize::from(self.head_length).min(HEAD_BYTES)];
        if self.rest.is_empty() { Slice::new(start) } else { [start, &self.rest].concat().into() }
    }
}

#[derive(Debug)]
enum Value {
    Complete { bytes: Box<[u8]>, checksum: u32 },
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
    /// Of its key and all its bytes. Unlike a hash, it is cheap to extend and fits the cache line.
    parity: u8,
}

impl OpenRow {
    fn tail(&self) -> &[u8] {
        &self.tail[..self.tail_length.into()]
    }
}

impl Memtable {
    pub fn insert(&mut self, key: Vec<u8>, value: Vec<u8>) {
        let checksum = checksum_of(&key, &value);
        self.rows.insert(Key::new(&key), Value::Complete { bytes: value.into(), checksum });
    }

    /// Inserts a row that can be appended to.
    pub fn open(&mut self, key: Vec<u8>, start: Vec<u8>) -> Handle {
        let handle = Handle(u32::try_from(self.open.len()).expect("fewer than 2^32 rows fit in memory"));
        let parity = parity_of(&key) ^ parity_of(&start);
        self.open.push(OpenRow { start, tail: [0; TAIL_BYTES], tail_length: 0, parity });
        self.rows.insert(Key::new(&key), Value::Open(handle));
        handle
    }

    #[inline]
    pub fn append(&mut self, handle: Handle, bytes: &[u8]) {
        let OpenRow { start, tail, tail_length, parity } = &mut self.open[handle.0 as usize];
        *parity ^= parity_of(bytes);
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

    fn copy(&self, key: &[u8], value: &Value) -> Result<Slice, Error> {
        let intact = match value {
            Value::Complete { bytes, checksum } => (checksum_of(key, bytes) == *checksum).then(|| Slice::new(bytes)),
            Value::Open(handle) => {
                let row = &self.open[handle.0 as usize];
                let bytes = [&row.start, row.tail()].concat();
                (parity_of(key) ^ parity_of(&bytes) == row.parity).then(|| bytes.into())
            }
        };
        intact.ok_or_else(|| {
            Error::Corrupt("a row of the index has changed in memory; test this machine's memory".into())
        })
    }

    pub fn get(&self, key: &[u8]) -> Result<Option<Slice>, Error> {
        self.rows.get(&Key::new(key)).map(|value| self.copy(key, value)).transpose()
    }

    /// Copies of the rows between two keys.
    pub fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl DoubleEndedIterator<Item = Result<Row, Error>> {
        self.rows.range((from.map(Key::new), to.map(Key::new))).map(|(key, value)| {
            let key = key.bytes();
            self.copy(&key, value).map(|value| (key, value))
        })
    }
}

fn checksum_of(key: &[u8], value: &[u8]) -> u32 {
    (xxh3_64(key) ^ xxh3_64(value)) as u32
}

#[inline]
fn parity_of(bytes: &[u8]) -> u8 {
    bytes.iter().fold(0, |parity, byte| parity ^ byte)
}

#[cfg(test)]
mod tests {
    use super::{Bound, Error, Key, Memtable, Value};

    #[test]
    fn keys_keep_their_bytes_and_their_order() {
        let ends: [&[u8]; 4] = [&[], &[0], &[0, 0, 1], &[1]];
        let keys: Vec<_> =
            [0, 1, 30, 31, 32, 33].iter().flat_map(|n| ends.map(|end| [&vec![0; *n], end].concat())).collect();
        for one in &keys {
            assert_eq!(*Key::new(one).bytes(), one[..]);
            for other in &keys {
                assert_eq!(Key::new(one).cmp(&Key::new(other)), one.cmp(other));
            }
        }
    }

    fn assert_detected(memtable: &mut Memtable, byte: impl Fn(&mut Memtable) -> &mut u8) {
        for bit in 0..8 {
            assert!(matches!(memtable.get(b"key"), Ok(Some(_))));
            *byte(memtable) ^= 1 << bit;
            assert!(matches!(memtable.get(b"key"), Err(Error::Corrupt(_))));
            assert!(memtable.range(Bound::Unbounded, Bound::Unbounded).any(|row| row.is_err()));
            *byte(memtable) ^= 1 << bit;
        }
    }

    #[test]
    fn flipped_bit_in_a_complete_row_is_corruption() {
        let mut memtable = Memtable::default();
        memtable.insert(b"key".into(), vec![7; 100]);
        assert_detected(&mut memtable, |memtable| match memtable.rows.values_mut().next() {
            Some(Value::Complete { bytes, .. }) => &mut bytes[50],
            other => panic!("{other:?}"),
        });
    }

    #[test]
    fn flipped_bit_in_an_open_row_is_corruption() {
        let mut memtable = Memtable::default();
        let handle = memtable.open(b"key".into(), vec![1, 2]);
        for byte in 0..4 {
            memtable.append(handle, &[byte; 15]);
        }
        assert_detected(&mut memtable, |memtable| &mut memtable.open[0].start[20]);
        assert_detected(&mut memtable, |memtable| &mut memtable.open[0].tail[3]);
    }
}
