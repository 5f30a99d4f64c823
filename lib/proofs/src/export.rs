//! Reads an export: one block per line of JSON.

use std::io::{BufRead, Read};

use raftbank_ledger::{Block, Hash, Violation};

use crate::error::ProofError;
use crate::format3;
use crate::json::parse_exported;

/// The maximum line length. It exceeds the JSON of a 4 MiB block in which every memo character is escaped.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// The reason why reading an export stopped.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The file cannot be read.
    #[error("the export cannot be read: {0}")]
    Io(#[from] std::io::Error),
    /// A line is not a valid block.
    #[error("line {line}: {error}")]
    Line {
        /// The line number, from 1.
        line: u64,
        /// The reason.
        error: ProofError,
    },
}

/// An iterator over the blocks of an export, which ends after the first error. It checks only their spelling;
/// [`raftbank_ledger::Verifier`] checks that they form a chain.
#[derive(Debug)]
pub struct Export<R> {
    reader: R,
    line: u64,
    buffer: Vec<u8>,
    ended: bool,
    is_format3: bool,
}

impl<R: BufRead> Export<R> {
    /// Reads from `reader`, one line in memory at a time.
    pub fn new(reader: R) -> Self {
        Self { reader, line: 0, buffer: Vec::new(), ended: false, is_format3: false }
    }

    /// [`Export::new`] for an export of [`format3`].
    pub fn format3(reader: R) -> Self {
        Self { is_format3: true, ..Self::new(reader) }
    }

    /// The next block, for a caller that executes the chain. 0.4.0 exports blocks without their movement roots, which
    /// only execution gives: `check` gets such a block, and returns the violation that it has as the next one.
    pub fn next_with(&mut self, check: impl FnOnce(&Block) -> Option<Violation>) -> Option<Result<Block, ExportError>> {
        if self.ended {
            return None;
        }
        let root = |block: &Block| if let Violation::Movements { expected } = check(block)? { expected } else { None };
        let read = self.read(root).transpose();
        self.ended = !matches!(read, Some(Ok(_)));
        read
    }

    fn read(&mut self, execute: impl FnOnce(&Block) -> Option<Hash>) -> Result<Option<Block>, ExportError> {
        self.buffer.clear();
        self.line += 1;
        let line = self.line;
        let invalid = |why: &str| ExportError::Line { line, error: ProofError::malformed("the export", why) };
        let read = self.reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut self.buffer)?;
        if read == 0 {
            return Ok(None);
        }
        let Some(text) = self.buffer.strip_suffix(b"\n") else {
            return Err(invalid("this line is unterminated or too long for a block"));
        };
        let text = std::str::from_utf8(text).map_err(|_| invalid("this line is not UTF-8"))?;
        let block = match if self.is_format3 { format3::parse_block(text) } else { parse_exported(text, execute) } {
            Err(_) if line == 1 && format3::parse_block(text).is_ok() => Err(ProofError::Format3),
            block => block,
        };
        block.map(Some).map_err(|error| ExportError::Line { line, error })
    }
}

impl<R: BufRead> Iterator for Export<R> {
    type Item = Result<Block, ExportError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_with(|_| None)
    }
}
