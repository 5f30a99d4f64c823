//! Checkpoints: C2SP signed notes over the size and root of the log tree.

use std::collections::BTreeSet;
use std::fmt;

use raftbank_ledger::Hash;

use crate::error::ProofError;
use crate::key::{KeyKind, SignerKey, VerifierKey, origin};
use crate::keys::Keys;
use crate::text::{self, Lines};

const WHAT: &str = "the checkpoint";
/// The maximum size of a checkpoint.
pub const CHECKPOINT_BYTES_MAX: usize = 16 << 10;
/// The maximum number of signature lines.
const SIGNATURES_MAX: usize = 32;
/// The prefix of a signature line.
const DASH: &str = "\u{2014} ";

/// The signed body of a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The cluster id: the hash of block 0, unless the cluster was refounded.
    pub cluster_id: Hash,
    /// The number of blocks covered.
    pub size: u64,
    /// The root of the log tree over them.
    pub root: Hash,
}

impl Head {
    /// The text that is signed.
    pub fn text(&self) -> String {
        format!("{}\n{}\n{}\n", origin(&self.cluster_id), self.size, text::base64(&self.root.0))
    }
}

/// A signature line of a note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignatureLine {
    /// The key's name.
    pub name: String,
    /// The key's id.
    pub id: [u8; 4],
    /// The signature bytes that follow the id.
    pub signature: Vec<u8>,
}

impl fmt::Display for SignatureLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{DASH}{} {}", self.name, text::base64(&[&self.id[..], &self.signature].concat()))
    }
}

/// A checkpoint with its signatures. Untrusted until it is [checked](Checkpoint::check).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The signed body.
    pub head: Head,
    /// The signatures, in file order.
    pub signatures: Vec<SignatureLine>,
}

impl Checkpoint {
    /// Creates an unsigned checkpoint.
    pub fn new(head: Head) -> Self {
        Self { head, signatures: Vec::new() }
    }

    /// Adds a signature. A witness's signature includes the time, in Unix seconds.
    pub fn sign(&mut self, key: &SignerKey, time_s: u64) {
        let public = key.verifier();
        let signature = key.sign(&self.head.text(), time_s);
        self.signatures.push(SignatureLine { name: public.name().to_owned(), id: public.id(), signature });
    }

    /// Reads a checkpoint.
    ///
    /// # Errors
    /// The text is malformed or not canonical.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, CHECKPOINT_BYTES_MAX)?;
        let cluster = lines.next()?;
        let cluster = cluster.strip_prefix("raftbank/").and_then(|hex| hex.parse().ok());
        let cluster_id = cluster.ok_or_else(|| ProofError::malformed(WHAT, "its origin is not a raftbank cluster"))?;
        let size = text::decimal(WHAT, lines.next()?)?;
        if size == 0 {
            return Err(ProofError::malformed(WHAT, "its size must be at least 1"));
        }
        let root = text::hash(WHAT, lines.next()?)?;
        lines.exactly("")?;
        let mut signatures = Vec::new();
        while !lines.clone().rest().is_empty() {
            if signatures.len() == SIGNATURES_MAX {
                return Err(ProofError::malformed(WHAT, format!("more than {SIGNATURES_MAX} signatures")));
            }
            signatures.push(signature_line(lines.next()?)?);
        }
        let checkpoint = Self { head: Head { cluster_id, size, root }, signatures };
        text::check_canonical(WHAT, text, &checkpoint.to_string())?;
        Ok(checkpoint)
    }

    /// Checks that the checkpoint belongs to this cluster, and that a quorum of voters and the required witnesses
    /// signed it. Signatures of unknown keys are ignored, as C2SP requires. Returns the names of the known signers.
    ///
    /// # Errors
    /// The cluster differs, or a signature is invalid or missing.
    pub fn check<'a>(&self, keys: &'a Keys) -> Result<Vec<&'a str>, ProofError> {
        if self.head.cluster_id != keys.cluster_id() {
            return Err(ProofError::OtherCluster(format!(
                "the checkpoint is for {}, but the keys file is for {}",
                origin(&self.head.cluster_id),
                keys.origin()
            )));
        }
        let voters = keys.voters_of(self.head.size);
        self.signed_by(voters, keys.witnesses(), keys.witnesses_required()).map_err(|error| {
            if self.is_signed_by_former_voters(keys) && self.signed_by(voters, &[], 0).is_err() {
                return ProofError::Signature("it is signed by voters who had been replaced at its height".to_owned());
            }
            error
        })
    }

    /// Whether a quorum of earlier voters has signed, of whom some had left. No other keys file would help then.
    fn is_signed_by_former_voters(&self, keys: &Keys) -> bool {
        let voters = keys.voters_of(self.head.size);
        keys.former_voters(self.head.size).any(|former| {
            let has_left = |name: &&str| former.iter().any(|key| key.name() == *name && !voters.contains(key));
            self.signed_by(former, &[], 0).is_ok_and(|signers| signers.iter().any(has_left))
        })
    }

    /// Checks that a quorum of `voters` and `required` witnesses signed it.
    pub(crate) fn signed_by<'a>(
        &self,
        voters: &'a [VerifierKey],
        all_witnesses: &'a [VerifierKey],
        required: usize,
    ) -> Result<Vec<&'a str>, ProofError> {
        let text = self.head.text();
        let mut names = Vec::new();
        let mut nodes = 0;
        let mut witnesses = 0;
        let mut seen = BTreeSet::new();
        let mut unknown = 0;
        for line in &self.signatures {
            let is_signer = |key: &&VerifierKey| key.name() == line.name && key.id() == line.id;
            let Some(key) = voters.iter().chain(all_witnesses).find(is_signer) else {
                unknown += 1;
                continue;
            };
            if !seen.insert(key.name()) {
                return Err(ProofError::Signature(format!("{} has signed twice", line.name)));
            }
            if !key.verify(&text, &line.signature) {
                return Err(ProofError::Signature(format!("the signature of {} is invalid", line.name)));
            }
            match key.kind() {
                KeyKind::Node => nodes += 1,
                KeyKind::Witness => witnesses += 1,
            }
            names.push(key.name());
        }
        let of = voters.len();
        let quorum = voters.len() / 2 + 1;
        if nodes < quorum {
            let mut why = format!("{nodes} of {of} nodes have signed; {quorum} are needed");
            if unknown > 0 {
                why += ". Other signatures are from keys that the keys file does not list for that height";
            } else {
                why += ". Its last lines may also have been cut off";
            }
            return Err(ProofError::TooFewSignatures(why));
        }
        let of = all_witnesses.len();
        if witnesses < required {
            let needed = if required < of { format!("; it requires {required}") } else { String::new() };
            let why = format!("{witnesses} of {of} witnesses in the keys file have signed{needed}");
            return Err(ProofError::TooFewSignatures(why));
        }
        Ok(names)
    }
}

fn signature_line(line: &str) -> Result<SignatureLine, ProofError> {
    let invalid = || ProofError::malformed(WHAT, format!("{line:?} is not a signature line"));
    let (name, data) = line.strip_prefix(DASH).and_then(|rest| rest.split_once(' ')).ok_or_else(invalid)?;
    if name.is_empty() {
        return Err(invalid());
    }
    let data = text::unbase64(WHAT, data)?;
    let (id, signature) = data.split_first_chunk::<4>().ok_or_else(invalid)?;
    Ok(SignatureLine { name: name.to_owned(), id: *id, signature: signature.to_vec() })
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.head.text())?;
        self.signatures.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}
