//! The rows that hold the entries of blocks. A view keeps the last few, so that a query reads each once.
//!
//! A **chunk** is one row: the block's header and blinding, then **frames** of entries. A frame is the number of its
//! entries, their length, and their LZ4 block. Rows are large because a flush pays per row; frames are small because
//! reading an entry decompresses one.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use lsm_tree::Slice;
use raftbank_ledger::{BLOCK_BYTES_MAX, Entry, Header, Outline, RequestId};
use raftbank_query::Position;

use crate::read_ahead::ReadAhead;
use crate::{Error, varint};

/// One entry is read without its whole block, at the price of a copy of the header in each chunk.
pub const CHUNK_ENTRIES: u32 = 64;
/// A frame ends with the entry that reaches this size.
const FRAME_BYTES: usize = 2_048;
/// A report alternates between its rows, the holds that they capture, and headers.
const CACHED_CHUNKS: usize = 4;
/// An encoded entry starts with the length of its request and the verb. The id follows, after its length.
const ID_OFFSET: usize = 5;

/// A block's header and up to [`CHUNK_ENTRIES`] of its entries.
pub struct Chunk {
    pub header: Header,
    first: Position,
    row: Slice,
    prefix: Range<usize>,
    frames: Vec<Frame>,
}

struct Frame {
    /// The positions of its entries.
    positions: Range<u64>,
    length: usize,
    packed: Range<usize>,
    /// `None` if it does not decompress.
    unpacked: OnceLock<Option<Vec<u8>>>,
}

/// The rows of a block's chunks, in order. An empty block has one too, for its header.
pub fn encode(block: &Outline<'_>) -> impl Iterator<Item = Vec<u8>> {
    let prefix = block.prefix;
    let body = block.body;
    let entries = &block.entries[..];
    let mut row = Vec::new();
    let mut packed = Vec::new();
    let mut start = 0;
    entries.chunks(CHUNK_ENTRIES as usize).chain(entries.is_empty().then_some(entries)).map(move |mut rest| {
        row.clear();
        put_bytes(&mut row, prefix);
        while !rest.is_empty() {
            let count = rest.len().min(1 + rest.partition_point(|entry| (entry.end as usize) < start + FRAME_BYTES));
            let raw = &body[start..rest[count - 1].end as usize];
            packed.resize(packed.len().max(lz4_flex::block::get_maximum_output_size(raw.len())), 0);
            let length = lz4_flex::compress_into(raw, &mut packed).expect("the buffer has the maximum size");
            varint::put(&mut row, count as u128);
            varint::put(&mut row, raw.len() as u128);
            put_bytes(&mut row, &packed[..length]);
            start += raw.len();
            rest = &rest[count..];
        }
        row.clone()
    })
}

impl Chunk {
    /// The position of the first entry in the chunk that holds `position`.
    pub fn start_of(position: Position) -> Position {
        Position(position.0 - u64::from(position.index() % CHUNK_ENTRIES))
    }

    /// Decompresses nothing yet.
    pub fn parse(first: Position, row: Slice) -> Option<Self> {
        let mut rest = &row[..];
        let mut frames = Vec::with_capacity(8);
        let mut next = first.0;
        let prefix = take_bytes(&row, &mut rest)?;
        let header = Header::of_block(&row[prefix.clone()]).ok().filter(|header| header.height == first.height())?;
        while !rest.is_empty() {
            let positions = next..next + u64::from(varint::take::<u8>(&mut rest)?);
            let length = varint::take::<usize>(&mut rest).filter(|length| *length <= BLOCK_BYTES_MAX)?;
            next = positions.end;
            frames.push(Frame { positions, length, packed: take_bytes(&row, &mut rest)?, unpacked: OnceLock::new() });
        }
        Some(Self { header, first, row, prefix, frames })
    }

    pub fn entry(&self, position: Position) -> Option<Entry> {
        let frame = self.frames.iter().find(|frame| frame.positions.contains(&position.0))?;
        Entry::decode(entries_in(self.unpack(frame)?).nth((position.0 - frame.positions.start) as usize)?).ok()
    }

    /// Appends its part of the block's bytes. Fails unless a reader of a single entry would see the same header and entry.
    pub fn append_to(&self, block: &mut Vec<u8>) -> Option<()> {
        let prefix = &self.row[self.prefix.clone()];
        if self.first.index() == 0 {
            block.extend_from_slice(prefix);
        }
        let mut next = self.first.0;
        for frame in &self.frames {
            let bytes = self.unpack(frame)?;
            next += entries_in(bytes).count() as u64;
            (next == frame.positions.end).then(|| block.extend_from_slice(bytes))?;
        }
        let entries = CHUNK_ENTRIES.min(self.header.request_count.checked_sub(self.first.index())?);
        (block.starts_with(prefix) && next - self.first.0 == u64::from(entries)).then_some(())
    }

    fn unpack<'a>(&self, frame: &'a Frame) -> Option<&'a [u8]> {
        let decompress = || lz4_flex::decompress(&self.row[frame.packed.clone()], frame.length).ok();
        frame.unpacked.get_or_init(decompress).as_deref()
    }

    /// The frames that are decompressed already, each with its first position.
    fn unpacked(&self) -> impl Iterator<Item = (u64, &[u8])> {
        self.frames.iter().filter_map(|frame| Some((frame.positions.start, frame.unpacked.get()?.as_deref()?)))
    }

    /// The position of the request with this id, if it can be found without decompressing or decoding anything.
    fn position_of(&self, id: &RequestId) -> Option<Position> {
        let id = id.as_str().as_bytes();
        let has_id = |entry: &[u8]| match entry.get(ID_OFFSET..) {
            Some([length, rest @ ..]) => usize::from(*length) == id.len() && rest.starts_with(id),
            _ => false,
        };
        self.unpacked().find_map(|(first, bytes)| Some(Position(first + entries_in(bytes).position(has_id)? as u64)))
    }
}

/// Splits a frame. As in a block, each entry follows its length.
fn entries_in(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk()?;
        bytes = rest;
        bytes.split_off(..u32::from_be_bytes(*length) as usize)
    })
}

fn put_bytes(row: &mut Vec<u8>, bytes: &[u8]) {
    varint::put(row, bytes.len() as u128);
    row.extend_from_slice(bytes);
}

/// Skips what [`put_bytes`] wrote, and returns its range in the row.
fn take_bytes(row: &[u8], rest: &mut &[u8]) -> Option<Range<usize>> {
    let length: usize = varint::take(rest)?;
    let start = row.len() - rest.len();
    rest.split_off(..length).map(|_| start..start + length)
}

/// The chunks that one view has read last. A clone starts empty, so that queries share neither memory nor a lock.
#[derive(Default)]
pub struct ChunkCache {
    cached: Mutex<Cached>,
    read_ahead: Mutex<ReadAhead>,
}

#[derive(Default)]
struct Cached {
    /// The most recently used first.
    chunks: Vec<Arc<Chunk>>,
    #[cfg(test)]
    loads: u64,
}

impl Clone for ChunkCache {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl ChunkCache {
    fn lock(&self) -> MutexGuard<'_, Cached> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn read_ahead(&self) -> MutexGuard<'_, ReadAhead> {
        self.read_ahead.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn get(&self, first: Position, load: impl FnOnce() -> Result<Chunk, Error>) -> Result<Arc<Chunk>, Error> {
        let mut cached = self.lock();
        if let Some(at) = cached.chunks.iter().position(|chunk| chunk.first == first) {
            cached.chunks[..=at].rotate_right(1);
        } else {
            cached.chunks.truncate(CACHED_CHUNKS - 1);
            cached.chunks.insert(0, Arc::new(load()?));
            #[cfg(test)]
            {
                cached.loads += 1;
            }
        }
        Ok(Arc::clone(&cached.chunks[0]))
    }

    /// The position of a request in one of the cached chunks.
    pub fn position_of(&self, id: &RequestId) -> Option<Position> {
        self.lock().chunks.iter().find_map(|chunk| chunk.position_of(id))
    }

    /// A block's header, if any of its chunks is cached.
    pub fn header(&self, height: u64) -> Option<Header> {
        self.lock().chunks.iter().map(|chunk| &chunk.header).find(|header| header.height == height).cloned()
    }

    /// The decompressed bytes of the cached chunks.
    #[cfg(test)]
    pub fn unpacked_bytes(&self) -> usize {
        self.lock().chunks.iter().flat_map(|chunk| chunk.unpacked()).map(|(_, bytes)| bytes.len()).sum()
    }

    /// The number of chunks that were read.
    #[cfg(test)]
    pub fn loads(&self) -> u64 {
        self.lock().loads
    }
}
