//! The keys file: the public keys of a cluster's voters and of witnesses.
//!
//! Trust starts with the first keys in the file. Each later voter change comes with a proof that a quorum of the
//! previous voters signed it.

use std::fmt;

use raftbank_ledger::{Hash, NodeName, VOTERS_MAX};

use crate::error::ProofError;
use crate::key::{KeyKind, VerifierKey, origin};
use crate::text::{self, Lines};
use crate::voters::VotersProof;

const WHAT: &str = "the keys file";
/// The maximum size of a keys file.
pub const KEYS_BYTES_MAX: usize = 4 << 20;
/// The prefix of a voter change.
const CHANGE: &str = "change ";
/// The prefix of the number of witnesses that must sign.
const THRESHOLD: &str = "witnesses ";
/// The maximum number of witnesses.
const WITNESSES_MAX: usize = 16;

/// The keys that a verifier trusts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keys {
    cluster_id: Hash,
    /// The initial voters.
    first: Vec<VerifierKey>,
    /// The voter changes, oldest first.
    changes: Vec<VoterChange>,
    witnesses: Vec<VerifierKey>,
    /// How many witnesses must sign; `None`: all.
    threshold: Option<usize>,
}

/// A verified voter change.
#[derive(Clone, Debug, PartialEq, Eq)]
struct VoterChange {
    /// The height of the block that made it.
    height: u64,
    voters: Vec<VerifierKey>,
    proof: VotersProof,
}

impl VoterChange {
    /// No block that the previous voters have signed is dated later.
    fn time_ms(&self) -> u64 {
        self.proof.header.time_ms
    }
}

impl Keys {
    /// Creates a set of keys without voter changes.
    ///
    /// # Errors
    /// There are no nodes or too many keys, the keys belong to several clusters, or a name or key is repeated.
    pub fn new(keys: Vec<VerifierKey>) -> Result<Self, ProofError> {
        let invalid = |why: String| ProofError::Keys(format!("the keys file is not usable: {why}"));
        let (nodes, witnesses): (Vec<_>, Vec<_>) = keys.into_iter().partition(|key| key.kind() == KeyKind::Node);
        if nodes.is_empty() || nodes.len() > VOTERS_MAX || witnesses.len() > WITNESSES_MAX {
            return Err(invalid(format!("it has {} nodes and {} witnesses", nodes.len(), witnesses.len())));
        }
        let mut cluster_id = None;
        for node in &nodes {
            let cluster =
                cluster_of(node.name()).ok_or_else(|| invalid(format!("{} is not a node's key", node.name())))?;
            if *cluster_id.get_or_insert(cluster) != cluster {
                return Err(invalid("its nodes belong to different clusters".to_owned()));
            }
        }
        let all: Vec<&VerifierKey> = nodes.iter().chain(&witnesses).collect();
        for (at, key) in all.iter().enumerate() {
            if all[..at].iter().any(|other| other.name() == key.name() || other.public() == key.public()) {
                return Err(invalid(format!("{} or its key is listed twice", key.name())));
            }
        }
        // `nodes` is not empty, so this is set.
        let cluster_id = cluster_id.unwrap_or(Hash::ZERO);
        Ok(Self { cluster_id, first: nodes, changes: Vec::new(), witnesses, threshold: None })
    }

    /// Reads a keys file: a key, a change or `witnesses N` on each line; empty lines and those with `#` are comments.
    ///
    /// # Errors
    /// A line is invalid, the keys are inconsistent, or a voter change is not proven.
    pub fn parse(text: &str) -> Result<Self, ProofError> {
        let mut lines = Lines::new(WHAT, text, KEYS_BYTES_MAX)?;
        let mut keys = Vec::new();
        let mut changes = Vec::new();
        let mut threshold = None;
        while !lines.clone().rest().is_empty() {
            let line = lines.next()?;
            if let Some(change) = line.strip_prefix(CHANGE) {
                let text = String::from_utf8(text::unbase64(WHAT, change)?);
                changes.push(VotersProof::parse(&text.map_err(|error| ProofError::malformed(WHAT, error))?)?);
            } else if let Some(number) = line.strip_prefix(THRESHOLD) {
                if threshold.replace(text::decimal(WHAT, number)?).is_some() {
                    return Err(ProofError::malformed(WHAT, "it has more than one line `witnesses N`"));
                }
            } else if !line.is_empty() && !line.starts_with('#') {
                keys.push(VerifierKey::parse(line)?);
            }
        }
        let mut all = Self::new(keys)?;
        if let Some(required) = threshold {
            let listed = all.witnesses.len();
            let why = || format!("the keys file is not usable: it requires {required} witnesses, but lists {listed}");
            let required = usize::try_from(required).ok().filter(|required| *required <= listed);
            all.threshold = Some(required.ok_or_else(|| ProofError::Keys(why()))?);
        }
        for change in changes {
            all.follow(change)?;
        }
        Ok(all)
    }

    /// Adds a change of the voters.
    ///
    /// # Errors
    /// A quorum of the previous voters has not signed it.
    pub fn follow(&mut self, proof: VotersProof) -> Result<(), ProofError> {
        if proof.log.checkpoint.head.cluster_id != self.cluster_id {
            return Err(ProofError::Keys("a voter change belongs to a different cluster".to_owned()));
        }
        let (height, voters) = proof.check(self.nodes())?;
        if self.changes.last().is_some_and(|last| height <= last.height) {
            return Err(ProofError::Keys("the voter changes are out of order".to_owned()));
        }
        self.changes.push(VoterChange { height, voters, proof });
        Ok(())
    }

    /// The cluster id: the hash of block 0, unless the cluster was refounded.
    pub fn cluster_id(&self) -> Hash {
        self.cluster_id
    }

    /// The origin line of the cluster's checkpoints.
    pub fn origin(&self) -> String {
        origin(&self.cluster_id)
    }

    /// The keys of the current voters.
    pub fn nodes(&self) -> &[VerifierKey] {
        self.changes.last().map_or(&self.first, |change| &change.voters)
    }

    /// The keys that count for a checkpoint of this size: those of the voters before its last block.
    pub fn voters_of(&self, size: u64) -> &[VerifierKey] {
        let since = self.changes.iter().rev().find(|change| change.height + 1 < size);
        since.map_or(&self.first, |change| &change.voters)
    }

    /// Each set of voters before the one that counts for a checkpoint of this size.
    pub(crate) fn former_voters(&self, size: u64) -> impl Iterator<Item = &[VerifierKey]> {
        let ended = self.changes.iter().filter(|change| change.height + 1 < size).count();
        [&self.first[..]].into_iter().chain(self.changes.iter().map(|change| &change.voters[..])).take(ended)
    }

    /// Checks that the voters who sign a checkpoint of this size were still in office at a block's time. Their keys may
    /// survive on old disks, and would otherwise sign new payments on a fork of the old chain.
    ///
    /// # Errors
    /// The block is dated after the change that replaced them.
    pub fn check_in_office(&self, size: u64, time_ms: u64) -> Result<(), ProofError> {
        let next = self.changes.iter().find(|change| size <= change.height + 1);
        match next.filter(|change| change.time_ms() < time_ms) {
            None => Ok(()),
            Some(VoterChange { height, .. }) => Err(ProofError::Signature(format!(
                "its block is dated after the voters who signed it were replaced, in block {height}"
            ))),
        }
    }

    /// When a signer of a checkpoint of this size left: the time of the change after which its key never voted again.
    /// `None` for a current voter or a witness.
    pub fn left_at(&self, signer: &str, size: u64) -> Option<u64> {
        let key = self.voters_of(size).iter().find(|key| key.name() == signer)?;
        let last = self.changes.iter().rposition(|change| change.voters.contains(key));
        self.changes.get(last.map_or(0, |last| last + 1)).map(VoterChange::time_ms)
    }

    /// The proofs of the voter changes, oldest first.
    pub fn voter_changes(&self) -> impl Iterator<Item = &VotersProof> {
        self.changes.iter().map(|change| &change.proof)
    }

    /// The witnesses' keys, in the file's order.
    pub fn witnesses(&self) -> &[VerifierKey] {
        &self.witnesses
    }

    /// How many of the witnesses must have signed.
    pub fn witnesses_required(&self) -> usize {
        self.threshold.unwrap_or(self.witnesses.len())
    }

    /// Drops the witnesses, so that a witness can check a checkpoint before cosigning it.
    #[must_use]
    pub fn without_witnesses(self) -> Self {
        Self { witnesses: Vec::new(), threshold: None, ..self }
    }

    /// Replaces its witnesses, and their required number, with those of `other`.
    #[must_use]
    pub fn with_witnesses_of(self, other: &Self) -> Self {
        Self { witnesses: other.witnesses.clone(), threshold: other.threshold, ..self }
    }

    /// The quorum: the number of nodes that must sign.
    pub fn majority(&self) -> usize {
        self.nodes().len() / 2 + 1
    }
}

/// The cluster id in the name of a node's key.
fn cluster_of(name: &str) -> Option<Hash> {
    let (cluster, node) = name.strip_prefix("raftbank/")?.split_once('/')?;
    NodeName::parse(node).ok()?;
    cluster.parse().ok().filter(|hash: &Hash| hash.to_string() == cluster)
}

impl fmt::Display for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.first.len();
        let quorum = self.first.len() / 2 + 1;
        let origin = self.origin();
        match count {
            1 => writeln!(f, "# the only member of {origin}: a head counts if this member signed it")?,
            _ => writeln!(f, "# the {count} members of {origin}: a head counts if {quorum} of them signed it")?,
        }
        for key in self.first.iter().chain(&self.witnesses) {
            writeln!(f, "{key}")?;
        }
        if let Some(required) = &self.threshold {
            writeln!(f, "{THRESHOLD}{required}")?;
        }
        self.changes.iter().try_for_each(|VoterChange { height, voters, proof }| {
            let names: Vec<&str> = voters.iter().filter_map(|key| key.name().rsplit('/').next()).collect();
            writeln!(
                f,
                "# since block {height} these vote, as a majority of those before has signed: {}",
                names.join(", ")
            )?;
            writeln!(f, "{CHANGE}{}", text::base64(proof.to_string().as_bytes()))
        })
    }
}
