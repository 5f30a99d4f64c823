//! Consistency proofs, which show that a newer checkpoint extends an older one. In the format of C2SP tlog-witness.

use std::fmt;

use raftbank_ledger::{Hash, merkle};

use crate::checkpoint::{Checkpoint, Head};
use crate::error::ProofError;
use crate::keys::Keys;
use crate::receipt::PROOF_BYTES_MAX;
use crate::text::{self, Lines};

const WHAT: &str = "the consistency proof";

/// A proof that an older log tree is a prefix of that of `new`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsistencyProof {
    /// Size of the older tree.
    pub old_size: u64,
    /// RFC 6962 §2.1.2.
    pub hashes: Vec<Hash>,
    /// The newer checkpoint.
    pub new: Checkpoint,
}

impl ConsistencyProof {
    /// Reads a consistency proof.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, PROOF_BYTES_MAX)?;
        let old_size = text::decimal(WHAT, lines.field("old")?)?;
        let hashes = lines.hashes(63)?;
        let proof = Self { old_size, hashes, new: Checkpoint::parse(lines.rest())? };
        text::check_canonical(WHAT, text, &proof.to_string())?;
        Ok(proof)
    }

    /// Verifies the proof against the older checkpoint, whose signatures the caller must check. Without keys, those of
    /// the newer one are not checked. Returns the signers' names.
    ///
    /// # Errors
    /// The proof is invalid.
    pub fn check<'a>(&self, old: &Head, keys: Option<&'a Keys>) -> Result<Vec<&'a str>, ProofError> {
        let new = &self.new.head;
        if old.cluster_id != new.cluster_id {
            return Err(ProofError::NotProven("the two checkpoints are from different clusters".to_owned()));
        }
        if old.size != self.old_size {
            let expected = old.size;
            let size = self.old_size;
            return Err(ProofError::NotProven(format!(
                "the older checkpoint has size {expected}, but the proof is for size {size}"
            )));
        }
        merkle::check_consistency((old.size, old.root), (new.size, new.root), &self.hashes)?;
        keys.map_or_else(|| Ok(Vec::new()), |keys| self.new.check(keys))
    }
}

impl fmt::Display for ConsistencyProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "old {}", self.old_size)?;
        for hash in &self.hashes {
            writeln!(f, "{}", text::base64(&hash.0))?;
        }
        write!(f, "\n{}", self.new)
    }
}
