//! Decompressed chunks of blocks. A view keeps the last few, so that a query decompresses each chunk once.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raftbank_ledger::{Block, Entry, Header, RequestId};
use raftbank_query::Position;

use crate::Error;

/// One entry is read without its whole block, at the price of a copy of the header in each chunk.
pub const CHUNK_ENTRIES: u32 = 64;
/// A report alternates between its rows, the holds that they capture, and headers.
const CACHED_CHUNKS: usize = 4;
/// An encoded entry starts with the length of its request and the verb. The id follows, after its length.
const ID_OFFSET: usize = 5;

/// A block's header and up to [`CHUNK_ENTRIES`] of its entries.
pub struct Chunk {
    pub header: Header,
    first: Position,
    bytes: Vec<u8>,
    entries: Vec<Range<usize>>,
}

impl Chunk {
    /// The position of the first entry in the chunk that holds `position`.
    pub fn start_of(position: Position) -> Position {
        Position(position.0 - u64::from(position.index() % CHUNK_ENTRIES))
    }

    pub fn parse(first: Position, bytes: Vec<u8>) -> Option<Self> {
        let (prefix, entries) = Block::split(&bytes).ok()?;
        let header = Header::of_block(prefix).ok().filter(|header| header.height == first.height())?;
        let mut end = prefix.len();
        let range = |entry: &[u8]| {
            let start = end + size_of::<u32>();
            end += entry.len();
            start..end
        };
        let entries = entries.into_iter().map(range).collect();
        Some(Self { header, first, bytes, entries })
    }

    pub fn entry(&self, position: Position) -> Option<Entry> {
        let range = self.entries.get((position.index() % CHUNK_ENTRIES) as usize)?;
        Entry::decode(&self.bytes[range.clone()]).ok()
    }

    /// The position of the request with this id, found without decoding any entry.
    fn position_of(&self, id: &RequestId) -> Option<Position> {
        let id = id.as_str().as_bytes();
        let has_id = |range: &Range<usize>| match self.bytes[range.clone()].get(ID_OFFSET..) {
            Some([length, rest @ ..]) => usize::from(*length) == id.len() && rest.starts_with(id),
            _ => false,
        };
        self.entries.iter().position(has_id).map(|at| Position(self.first.0 + at as u64))
    }
}

/// The chunks that one view has read last. A clone starts empty, so that queries share neither memory nor a lock.
#[derive(Default)]
pub struct ChunkCache(Mutex<Cached>);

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
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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

    /// The number of chunks that were decompressed.
    #[cfg(test)]
    pub fn loads(&self) -> u64 {
        self.lock().loads
    }
}
