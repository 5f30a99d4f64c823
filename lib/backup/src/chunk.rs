//! A chunk: consecutive blocks, each after its length, in one gzip file named after their heights.

use std::io::{BufRead, BufReader, Read, Write};
use std::ops::RangeInclusive;
use std::path::Path;

use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use raftbank_ledger::{BLOCK_BYTES_MAX, Block, DecodeError};

use crate::error::Error;

const SUFFIX: &str = ".blocks.gz";

fn name(first: u64, last: u64) -> String {
    format!("{first:012}-{last:012}{SUFFIX}")
}

/// Parses the heights in a chunk's file name.
pub(crate) fn span(file: &str) -> Option<RangeInclusive<u64>> {
    let (first, last) = file.strip_suffix(SUFFIX)?.split_once('-')?;
    let first = first.parse().ok()?;
    let last = last.parse().ok()?;
    (first <= last && name(first, last) == file).then_some(first..=last)
}

/// A chunk that is being compressed in memory.
pub(crate) struct Encoder {
    gzip: GzEncoder<Vec<u8>>,
    first: u64,
    blocks: u64,
    /// Before compression.
    pub bytes: usize,
}

impl Encoder {
    pub fn new(first: u64) -> Self {
        Self { gzip: GzEncoder::new(Vec::new(), Compression::fast()), first, blocks: 0, bytes: 0 }
    }

    pub fn push(&mut self, block: &[u8]) {
        let length = u32::try_from(block.len()).expect("blocks are bounded").to_be_bytes();
        self.gzip.write_all(&length).and_then(|()| self.gzip.write_all(block)).expect("writing to memory");
        self.blocks += 1;
        self.bytes += block.len();
    }

    /// Returns the file's name and content. At least one block must have been pushed.
    pub fn finish(self) -> (String, Vec<u8>) {
        (name(self.first, self.first + self.blocks - 1), self.gzip.finish().expect("writing to memory"))
    }
}

/// Calls `each` with every block of a chunk and its encoding.
pub(crate) fn decode<E: From<Error>>(
    path: &Path,
    content: &[u8],
    mut each: impl FnMut(Block, Vec<u8>) -> Result<(), E>,
) -> Result<(), E> {
    let unreadable = |error| Error::corrupt(path, format!("it cannot be decompressed: {error}"));
    let mut reader = BufReader::with_capacity(1 << 16, GzDecoder::new(content));
    while !reader.fill_buf().map_err(unreadable)?.is_empty() {
        let mut length = [0; 4];
        reader.read_exact(&mut length).map_err(unreadable)?;
        let length = u32::from_be_bytes(length) as usize;
        if length > BLOCK_BYTES_MAX {
            return Err(Error::corrupt(path, format!("it holds a block of {length} bytes")).into());
        }
        let mut bytes = vec![0; length];
        reader.read_exact(&mut bytes).map_err(unreadable)?;
        let block = Block::decode(&bytes).map_err(|error| match error {
            DecodeError::Newer(_) => Error::Newer(path.to_owned()),
            error => Error::corrupt(path, format!("it holds a malformed block: {error}")),
        })?;
        each(block, bytes)?;
    }
    Ok(())
}
