//! The compressed copy of the blocks, and the log tree over them.

use std::sync::Arc;

use raftbank_ledger::{Block, Entry, Hash, Header, LogNode, Outline, merkle};
use raftbank_query::Position;

use crate::chunk::{self, CHUNK_ENTRIES, Chunk};
use crate::memtable::Memtable;
use crate::{Error, View, keys};

/// Lower nodes of the log tree are computed from the headers: storing them would double the rows of small blocks.
const STORED_LEVEL_MIN: u8 = 4;

/// The rows that hold a block.
pub fn compress(block: &Outline<'_>) -> Vec<(Vec<u8>, Vec<u8>)> {
    let key = |number: u32| chunk_key(Position::new(block.header.height, number * CHUNK_ENTRIES));
    chunk::encode(block).zip(0..).map(|(row, number)| (key(number), row)).collect()
}

/// Writes the nodes of the log tree that a block completes.
pub fn write_nodes(memtable: &mut Memtable, nodes: &[LogNode]) {
    for node in nodes.iter().filter(|node| node.level >= STORED_LEVEL_MIN) {
        memtable.insert(keys::with(&[keys::NODE, node.level], node.index), node.hash.0.to_vec());
    }
}

pub fn chunk_key(first: Position) -> Vec<u8> {
    keys::with(&[keys::BLOCK], first.0)
}

impl View {
    fn read_chunk(&self, first: Position) -> Result<Chunk, Error> {
        let row = match self.segment_at(first.height()) {
            Some(segment) => self.chunks.read_ahead().get(segment, first)?,
            None => self.get(first.height(), &chunk_key(first))?,
        };
        let row = row.ok_or_else(|| self.corrupt(first.height(), "is incomplete"))?;
        Chunk::parse(first, row).ok_or_else(|| self.corrupt(first.height(), "is malformed"))
    }

    fn chunk(&self, position: Position) -> Result<Arc<Chunk>, Error> {
        let first = Chunk::start_of(position);
        self.chunks.get(first, || self.read_chunk(first))
    }

    /// The header of an indexed block.
    ///
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn header(&self, height: u64) -> Result<Header, Error> {
        self.chunks.header(height).map_or_else(|| Ok(self.chunk(Position::new(height, 0))?.header.clone()), Ok)
    }

    /// A block's bytes, guarded only by the table's checksums.
    pub(crate) fn unchecked_block(&self, height: u64) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let mut index = 0;
        let mut count = 1;
        while index < count {
            let chunk = self.read_chunk(Position::new(height, index))?;
            chunk.append_to(&mut bytes).ok_or_else(|| self.corrupt(height, "is malformed"))?;
            index += CHUNK_ENTRIES;
            count = chunk.header.request_count;
        }
        Ok(bytes)
    }

    pub(crate) fn decoded_block(&self, height: u64) -> Result<Block, Error> {
        Block::decode(&self.unchecked_block(height)?).map_err(|_| self.corrupt(height, "is malformed"))
    }

    /// The bytes of an indexed block. Its entries are checked against its header, and that against the next block.
    ///
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn block(&self, height: u64) -> Result<Vec<u8>, Error> {
        let bytes = self.unchecked_block(height)?;
        let mismatch = || self.corrupt(height, "does not match the block's hash");
        let header = Block::header_if_intact(&bytes).filter(|header| header.height == height).ok_or_else(mismatch)?;
        if height < self.height() && self.header(height + 1)?.previous != header.hash() {
            return Err(mismatch());
        }
        Ok(bytes)
    }

    /// One entry, with its block's time.
    pub(crate) fn entry(&self, position: Position) -> Result<(u64, Entry), Error> {
        let chunk = self.chunk(position)?;
        let entry = chunk.entry(position).ok_or_else(|| self.corrupt(position.height(), "lacks an entry"))?;
        Ok((chunk.header.time_ms, entry))
    }

    /// The hash of a complete subtree of the log tree whose blocks are all indexed.
    ///
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn log_node(&self, level: u8, index: u64) -> Result<Hash, Error> {
        let heights = index << level..(index + 1) << level;
        if level >= STORED_LEVEL_MIN {
            let row = self.get(heights.end - 1, &keys::with(&[keys::NODE, level], index))?;
            let row = row.ok_or_else(|| self.corrupt(heights.end - 1, "is incomplete"))?;
            return <[u8; 32]>::try_from(&*row).map(Hash).map_err(|_| Error::malformed("tree node"));
        }
        let leaves = heights.map(|height| Ok(merkle::leaf_hash(&self.header(height)?.hash().0)));
        Ok(merkle::root(&leaves.collect::<Result<Vec<_>, Error>>()?))
    }

    /// The notes that came with the blocks, by height.
    ///
    /// # Errors
    /// `Io`, `Corrupt`.
    pub fn notes(&self) -> Result<Vec<(u64, Vec<u8>)>, Error> {
        let mut notes = Vec::new();
        self.scan_prefix(&[keys::NOTE], self.height(), |(key, note)| {
            notes.push((keys::suffix(&key), note.to_vec()));
            Ok(())
        })?;
        Ok(notes)
    }
}
