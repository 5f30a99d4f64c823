//! Assembles proofs from a node's responses. The node is not trusted: each proof is checked before it is returned.

use std::borrow::Cow;

use raftbank_api::{ApiError, Consistency, FailKind, MemberPart, StatusReply};
use raftbank_ledger::merkle::Levels;
use raftbank_ledger::{Account, Block, Hash, Header, NodeName};
use raftbank_proofs::{
    BalanceProof, Checkpoint, ConsistencyProof, Head, KeyKind, Keys, LogProof, ProofError, Receipt, VerifierKey,
    node_key_name,
};

use crate::{AccountProven, Found, NodeClient, check_height, mistaken_height};

#[allow(clippy::missing_errors_doc)]
impl NodeClient {
    /// The node's latest checkpoint, once it covers `size_min` blocks. Its signatures are not verified.
    pub async fn newest_checkpoint(&self, size_min: u64) -> Result<Checkpoint, ApiError> {
        let checkpoint = Checkpoint::parse(&self.checkpoint(size_min).await?).map_err(|error| invalid_proof(&error))?;
        let size = checkpoint.head.size;
        if size < size_min {
            let message =
                format!("requested a checkpoint of at least {size_min} blocks, but the node sent one of {size}");
            return Err(ApiError::new(FailKind::Corruption, "bad_checkpoint", message));
        }
        Ok(checkpoint)
    }

    /// A checkpoint of at least `size_min` blocks that covers every write acknowledged before the call.
    pub async fn current_checkpoint(&self, size_min: u64) -> Result<Checkpoint, ApiError> {
        let height = self.newest_height().await?;
        check_height(size_min.saturating_sub(1), height)?;
        self.newest_checkpoint(height.saturating_add(1).max(size_min)).await
    }

    /// The latest checkpoint, once it covers this block and a quorum of the current voters has signed it.
    async fn covering_checkpoint(&self, height: u64) -> Result<Checkpoint, ApiError> {
        let checkpoint = self.newest_checkpoint(height.saturating_add(1)).await?;
        // After a membership change, it may have too few signatures for the current keys file.
        let status = self.status().await?;
        let voters = status.members.iter().filter(|member| member.part == MemberPart::Voter).count();
        let is_enough = |checkpoint: &Checkpoint| 2 * checkpoint.signatures.len() > voters;
        let checkpoint =
            if is_enough(&checkpoint) { checkpoint } else { self.newest_checkpoint(status.height + 1).await? };
        if is_enough(&checkpoint) {
            return Ok(checkpoint);
        }
        // The head is the change itself, which the previous voters sign. The block that records their signatures follows.
        match self.newest_checkpoint(checkpoint.head.size + 1).await {
            // Without a quorum it may not. The previous keys file still verifies this one.
            Err(error) if error.kind == FailKind::NotExecuted => Ok(checkpoint),
            newer => newer,
        }
    }

    /// The inclusion proof from a block to a checkpoint that covers it: this one, or else the node's latest.
    pub(super) async fn anchor(&self, height: u64, checkpoint: Option<Checkpoint>) -> Result<LogProof, ApiError> {
        let checkpoint = match checkpoint {
            Some(checkpoint) => checkpoint,
            None => self.covering_checkpoint(height).await?,
        };
        let hashes = self.inclusion(height, checkpoint.head.size).await?;
        Ok(LogProof { height, hashes, checkpoint })
    }

    /// The consistency proof from an older head to a newer checkpoint of the same cluster. It is not verified.
    pub async fn consistency_proof(&self, old: &Head, new: Checkpoint) -> Result<ConsistencyProof, ApiError> {
        let size = new.head.size;
        // The proof between equal sizes is empty.
        let hashes = if old.size == size { Vec::new() } else { self.consistency(old.size, size).await? };
        Ok(ConsistencyProof { old_size: old.size, hashes, new })
    }

    /// Proves that a request is in the chain, and its outcome. The receipt is anchored to this checkpoint, which must
    /// cover the request's block, or else to the node's latest. [`NodeClient::receipt_for`] proves more of a capture.
    pub async fn receipt(&self, found: &Found, checkpoint: Option<Checkpoint>) -> Result<Receipt, ApiError> {
        let Found { block: Block { header, .. }, index, entry } = found;
        let trees = self.trees.of(header.hash());
        let build = async {
            let block = self.whole_block(found).await?;
            Ok::<_, ApiError>((Levels::of(block.entry_leaves()), block.seed()))
        };
        let (levels, seed) = trees.entries.get_or_try_init(|| build).await?;
        let position = *index as usize;
        let salt = seed.map(|seed| seed.entry_salt(position));
        let log = self.anchor(header.height, checkpoint).await?;
        let receipt = Receipt::salted(entry.clone(), *index, header.clone(), salt, levels.path(position), log);
        receipt.check(Some(entry), None).map_err(|error| self.invalid_receipt(header, &error))?;
        Ok(receipt)
    }

    /// The block of a request with all its entries.
    pub(super) async fn whole_block<'a>(&self, found: &'a Found) -> Result<Cow<'a, Block>, ApiError> {
        if found.block.entries.is_empty() {
            return Ok(Cow::Owned(self.with_block(found.clone()).await?.block));
        }
        Ok(Cow::Borrowed(&found.block))
    }

    /// The fault may lie in the cached trees, so the next receipt builds them anew.
    pub(super) fn invalid_receipt(&self, header: &Header, error: &ProofError) -> ApiError {
        self.trees.forget(header.hash());
        invalid_proof(error)
    }

    /// Proves an account's balance, or its absence, after a block: by default the last one that the checkpoint covers.
    /// For `checkpoint` see [`NodeClient::receipt`], for `progress` [`NodeClient::accounts_at`].
    pub async fn balance_proof(
        &self,
        account: Account,
        height: Option<u64>,
        checkpoint: Option<Checkpoint>,
        progress: impl FnMut(u64, u64),
    ) -> Result<BalanceProof, ApiError> {
        let checkpoint = match (checkpoint, height) {
            (Some(checkpoint), _) => checkpoint,
            (None, Some(height)) => {
                // Otherwise this would wait for a block that is years away.
                if mistaken_height(height, 0).is_some() {
                    check_height(height, self.newest_height().await?)?;
                }
                self.covering_checkpoint(height).await?
            }
            // It includes every write acknowledged before this call.
            (None, None) => self.newest_checkpoint(self.newest_height().await?.saturating_add(1)).await?,
        };
        let height = height.unwrap_or(checkpoint.head.size - 1);
        let header = self.block_prefix(height).await?.header;
        let node = self.reading(Consistency::AtLeast(height));
        let AccountProven { state, other, siblings, salt, .. } =
            node.balance_at(account.as_str(), Some(height), progress).await?;
        let log = self.anchor(height, Some(checkpoint)).await?;
        let proof = BalanceProof { account, state, header, salt, other, siblings, log };
        proof.check(None).map_err(|error| invalid_proof(&error))?;
        Ok(proof)
    }
}

/// The keys of the current voters.
///
/// # Errors
/// The node has sent an invalid key or name.
pub fn keys_of(status: &StatusReply) -> Result<Keys, ApiError> {
    let names: Result<Vec<_>, _> = status.members.iter().map(|member| NodeName::parse(&member.id)).collect();
    let names = names.map_err(unusable)?;
    let voters = names.iter().zip(&status.members).filter(|(_, member)| member.part == MemberPart::Voter);
    voter_keys(&Hash(status.cluster_id), voters.map(|(name, member)| (name, &member.key)))
}

/// The keys file of a cluster with these voters.
///
/// # Errors
/// A key is invalid.
pub fn voter_keys<'a>(
    cluster_id: &Hash,
    voters: impl Iterator<Item = (&'a NodeName, &'a [u8; 32])>,
) -> Result<Keys, ApiError> {
    let key = |(name, key)| VerifierKey::new(&node_key_name(cluster_id, name), KeyKind::Node, key);
    voters.map(key).collect::<Result<_, _>>().and_then(Keys::new).map_err(unusable)
}

fn unusable(error: impl std::fmt::Display) -> ApiError {
    ApiError::new(FailKind::Internal, "internal", format!("the member keys are unusable: {error}"))
}

/// A key's name without its cluster id.
pub fn signer(name: &str) -> &str {
    let node = name.strip_prefix("raftbank/").and_then(|rest| rest.split_once('/'));
    node.map_or(name, |(_, node)| node)
}

/// The error for responses that do not form a valid proof.
pub(super) fn invalid_proof(error: &ProofError) -> ApiError {
    if error.is_newer() {
        return ApiError::new(FailKind::Usage, error.code(), format!("the node's proof was {error}"));
    }
    let message = format!("the node's responses are inconsistent: {error}");
    ApiError::new(FailKind::Corruption, error.code(), message)
}

#[cfg(test)]
mod tests {
    use super::signer;

    #[test]
    fn signer_name_omits_the_cluster_id() {
        assert_eq!(signer(&format!("raftbank/{}/n1", "0".repeat(64))), "n1");
        assert_eq!(signer("witness.example/w1"), "witness.example/w1");
    }
}
