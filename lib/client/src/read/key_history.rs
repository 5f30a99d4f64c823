//! The keys file with every change of voters, which verifies all proofs of a cluster, old and new.

use raftbank_api::{ApiError, FailKind, When};
use raftbank_ledger::{Genesis, Hash, Member, Members, Operation, Outcome};
use raftbank_proofs::{KEYS_BYTES_MAX, Keys, VotersProof};

use super::proving::invalid_proof;
use crate::{NodeClient, keys_of, voter_keys};

impl NodeClient {
    /// The first voters under the cluster's current identity, and each signed change since. For every change, the node
    /// rebuilds a past state, and reports that to `progress` in blocks.
    ///
    /// # Errors
    /// `lagging` if the voters have changed meanwhile, and `file_too_large` if no verifier would read the result.
    pub async fn key_history(&self, progress: impl FnMut(u64, u64)) -> Result<Keys, ApiError> {
        let status = self.status().await?;
        let current = keys_of(&status)?;
        if status.members_version == 1 {
            return Ok(current);
        }
        let mut changes = Vec::new();
        for proof in self.voters(progress).await? {
            changes.push(VotersProof::parse(&proof).map_err(|error| invalid_proof(&error))?);
        }
        changes.retain(|change| change.log.checkpoint.head.cluster_id == current.cluster_id());
        let mut keys = match changes.first() {
            Some(first) => self.voters_before(first).await?,
            None if status.change_under_way => return Err(changing()),
            None => current.clone(),
        };
        changes.into_iter().try_for_each(|change| keys.follow(change)).map_err(|error| invalid_proof(&error))?;
        if keys.nodes() != current.nodes() && !status.change_under_way {
            return Err(changing());
        }
        if keys.to_string().len() > KEYS_BYTES_MAX {
            let message = format!("with its changes of voters, the keys file would exceed {KEYS_BYTES_MAX} bytes");
            return Err(ApiError::new(FailKind::Usage, "file_too_large", message));
        }
        Ok(keys)
    }

    /// The voters who have signed the first change under an identity.
    async fn voters_before(&self, change: &VotersProof) -> Result<Keys, ApiError> {
        let identity = change.log.checkpoint.head.cluster_id;
        let genesis = self.block(0).await?;
        let mut members = Members::founders(&Genesis::from_block(&genesis).map_err(invalid_chain)?.members);
        if genesis.hash() == identity {
            return keys_for(&identity, members.voters().map(|(_, voter)| voter));
        }
        // After a restore or refound there is one voter, who is still listed unless this change replaced its key.
        for (_, voter) in change.members.voters() {
            let alone = keys_for(&identity, [voter].into_iter())?;
            if alone.clone().follow(change.clone()).is_ok() {
                return Ok(alone);
            }
        }
        let height = change.header.height;
        let mut blocks = self.blocks(1, Some(When::Height(height))).await?;
        while let Some(block) = blocks.next().await? {
            for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
                if let Operation::Member(change) = &entry.request.operation {
                    members.change(change, block.header.height).map_err(|refusal| invalid_chain(refusal.code()))?;
                }
            }
        }
        let voters = members.voters_before(change.members.unsigned().unwrap_or(height));
        keys_for(&identity, voters.into_iter().map(|(_, voter)| voter))
    }
}

fn keys_for<'a>(identity: &Hash, voters: impl Iterator<Item = &'a Member>) -> Result<Keys, ApiError> {
    voter_keys(identity, voters.map(|voter| (&voter.name, &voter.key.0)))
}

fn invalid_chain(why: impl std::fmt::Display) -> ApiError {
    ApiError::new(FailKind::Corruption, "bad_block", format!("the node sent an invalid history of members: {why}"))
}

fn changing() -> ApiError {
    ApiError::new(FailKind::NotExecuted, "lagging", "the voters are changing; retry in a moment")
}
