//! The proof that a block is in a checkpoint's log tree (C2SP tlog-proof).

use std::fmt;

use raftbank_ledger::{Hash, Header, merkle};

use crate::checkpoint::Checkpoint;
use crate::error::ProofError;
use crate::keys::Keys;
use crate::text::{self, Lines};

const FIRST_LINE: &str = "c2sp.org/tlog-proof@v1";

/// A proof that a checkpoint covers a block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogProof {
    /// The block's height.
    pub height: u64,
    /// The inclusion proof, the leaf's sibling first.
    pub hashes: Vec<Hash>,
    /// The checkpoint whose root it leads to.
    pub checkpoint: Checkpoint,
}

impl LogProof {
    pub(crate) fn read(mut lines: Lines<'_>) -> Result<Self, ProofError> {
        lines.exactly(FIRST_LINE)?;
        let height = text::decimal("the proof", lines.field("index")?)?;
        let hashes = lines.hashes(64)?;
        Ok(Self { height, hashes, checkpoint: Checkpoint::parse(lines.rest())? })
    }

    /// Checks that the block with this header is in the checkpoint's tree, and that the checkpoint is valid. Without
    /// keys, signatures are not checked. Returns the signers' names.
    ///
    /// # Errors
    /// The proof is invalid.
    pub fn check<'a>(&self, header: &Header, keys: Option<&'a Keys>) -> Result<Vec<&'a str>, ProofError> {
        let hash = header.hash();
        if header.height != self.height {
            let block = header.height;
            let proof = self.height;
            return Err(ProofError::NotProven(format!(
                "the block has height {block}, but the proof is for height {proof}"
            )));
        }
        let head = &self.checkpoint.head;
        let root = merkle::root_by_inclusion(merkle::leaf_hash(&hash.0), self.height, head.size, &self.hashes)?;
        if root != head.root {
            return Err(ProofError::NotProven("the block is not in the checkpoint's tree".to_owned()));
        }
        let Some(keys) = keys else { return Ok(Vec::new()) };
        let signers = self.checkpoint.check(keys)?;
        keys.check_in_office(head.size, header.time_ms)?;
        Ok(signers)
    }
}

impl fmt::Display for LogProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{FIRST_LINE}\nindex {}", self.height)?;
        for hash in &self.hashes {
            writeln!(f, "{}", text::base64(&hash.0))?;
        }
        write!(f, "\n{}", self.checkpoint)
    }
}
