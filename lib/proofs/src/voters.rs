//! The proof of a voter change, signed by a quorum of the previous voters.

use std::fmt;

use raftbank_ledger::{Hash, Header, MEMBERS_KEY, Members, PlaceInTree, Salt, StateProof, value_key};

use crate::error::ProofError;
use crate::key::{KeyKind, VerifierKey, node_key_name};
use crate::log_proof::LogProof;
use crate::receipt::{PROOF_BYTES_MAX, blinded, read_header, read_salt, write_header};
use crate::text::{self, Lines, base64, unbase64};

const WHAT: &str = "the voter change proof";
const FIRST_LINE: &str = "raftbank voters v1";

/// The member list after a voter change, with a checkpoint that covers its block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VotersProof {
    /// The members after the block.
    pub members: Members,
    /// The block's header.
    pub header: Header,
    /// The salt of the list's leaf, if it is blinded.
    pub salt: Option<Salt>,
    /// The path from the list's leaf to the state root, nearest sibling first.
    pub siblings: Vec<Hash>,
    /// The proof that the block is in a checkpoint signed by the previous voters.
    pub log: LogProof,
}

impl VotersProof {
    /// Parses a voter change proof.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, PROOF_BYTES_MAX)?;
        lines.version("voters", 1)?;
        let members = Members::decode(&unbase64(WHAT, lines.field("members")?)?);
        let members = members.map_err(|error| ProofError::malformed(WHAT, error))?;
        let header = read_header(WHAT, &mut lines)?;
        let salt = read_salt(WHAT, &header, &mut lines)?;
        let siblings = lines.hashes(256)?;
        let proof = Self { members, header, salt, siblings, log: LogProof::read(lines)? };
        text::check_canonical(WHAT, text, &proof.to_string())?;
        Ok(proof)
    }

    /// Verifies the proof with the previous voters' keys. Returns the height of the change and the new voters' keys.
    ///
    /// # Errors
    /// The proof is invalid.
    pub(crate) fn check(&self, before: &[VerifierKey]) -> Result<(u64, Vec<VerifierKey>), ProofError> {
        let value = blinded(Hash::of(&[&self.members.encode()]), self.salt.as_ref());
        let proof = StateProof { end: PlaceInTree::Value(value), siblings: self.siblings.clone() };
        if proof.root(&value_key(MEMBERS_KEY))? != self.header.state_root {
            return Err(ProofError::NotProven("the member list does not match the block's state root".to_owned()));
        }
        self.log.check(&self.header, None)?;
        // Here an unknown signer is not ignored: it shows that the keys file lacks an earlier change.
        if self.log.checkpoint.signed_by(before, &[], 0)?.len() < self.log.checkpoint.signatures.len() {
            return Err(ProofError::Signature(
                "a voter change is signed by a key that was not a voter before the change".into(),
            ));
        }
        let changed = self.members.unsigned();
        let changed = changed.ok_or_else(|| ProofError::NotProven("the voters have not changed".to_owned()))?;
        let cluster_id = &self.log.checkpoint.head.cluster_id;
        let voters = self.members.voters();
        let keys = voters
            .map(|(_, voter)| VerifierKey::new(&node_key_name(cluster_id, &voter.name), KeyKind::Node, &voter.key.0));
        Ok((changed, keys.collect::<Result<_, _>>()?))
    }
}

impl fmt::Display for VotersProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { members, header, salt, siblings, log } = self;
        writeln!(f, "{FIRST_LINE}\nmembers {}", base64(&members.encode()))?;
        write_header(f, header, salt.as_ref())?;
        for hash in siblings {
            writeln!(f, "{}", base64(&hash.0))?;
        }
        write!(f, "\n{log}")
    }
}
