//! The errors of parsing and verification.

use raftbank_ledger::{DecodeError, MerkleError, StateProofError};

/// Characters kept at each end of a long reason.
const KEPT_CHARS: usize = 120;

/// The reason why a proof, checkpoint or key is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// It does not follow `docs/reference/formats.md`.
    #[error("{what} is malformed: {why}")]
    Malformed {
        /// The file or the part of it.
        what: &'static str,
        /// The reason.
        why: String,
    },
    /// The keys file is invalid.
    #[error("{0}")]
    Keys(String),
    /// The checkpoint and the keys file are of different clusters.
    #[error("not checkable with these keys: {0}")]
    OtherCluster(String),
    /// A signature is invalid, or from a signer who had no right to sign.
    #[error("{0}")]
    Signature(String),
    /// Too few of the given keys have signed.
    #[error("not checkable with these keys: {0}")]
    TooFewSignatures(String),
    /// The hashes do not prove what is claimed.
    #[error("not proven: {0}")]
    NotProven(String),
    /// It uses a version, verb or outcome that this build does not know. Nothing was verified.
    #[error("written by a newer version of raftbank, or altered: this one does not know {0}")]
    Newer(String),
    /// An export of format 3 was read as a current one. Nothing was verified.
    #[error(
        "written in format 3, which has to be migrated: run `raftbankd --migrate EXPORT --config \
         FILE` (migration.md)"
    )]
    Format3,
}

impl ProofError {
    /// Stable code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Malformed { .. } => "malformed",
            Self::Keys(_) | Self::OtherCluster(_) => "wrong_keys",
            Self::Signature(_) | Self::TooFewSignatures(_) => "not_signed",
            Self::NotProven(_) => "not_proven",
            Self::Newer(_) => "newer_version",
            Self::Format3 => "migration_required",
        }
    }

    /// A later version may accept the file, so it is no evidence of forgery.
    pub fn is_newer(&self) -> bool {
        matches!(self, Self::Newer(_))
    }

    /// Nothing is known to be altered, but too few of the given keys have signed.
    pub fn needs_other_keys(&self) -> bool {
        matches!(self, Self::OtherCluster(_) | Self::TooFewSignatures(_))
    }

    pub(crate) fn undecodable(what: &'static str, error: DecodeError) -> Self {
        match error {
            DecodeError::Newer(unknown) => Self::Newer(unknown),
            error => Self::malformed(what, error),
        }
    }

    pub(crate) fn malformed(what: &'static str, why: impl ToString) -> Self {
        Self::Malformed { what, why: shortened(why.to_string()) }
    }
}

/// A reason may quote a line of any length. Its start and its end are kept, because either can name the cause.
fn shortened(why: String) -> String {
    match (why.char_indices().nth(KEPT_CHARS), why.char_indices().nth_back(KEPT_CHARS)) {
        (Some((head, _)), Some((tail, _))) if head < tail => format!("{}…{}", &why[..head], &why[tail..]),
        _ => why,
    }
}

impl From<MerkleError> for ProofError {
    fn from(error: MerkleError) -> Self {
        Self::NotProven(error.to_string())
    }
}

impl From<StateProofError> for ProofError {
    fn from(error: StateProofError) -> Self {
        Self::NotProven(error.to_string())
    }
}
