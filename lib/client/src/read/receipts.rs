//! Chooses and assembles the receipt of a request, or of one account's part in it.

use std::collections::BTreeMap;

use raftbank_api::{ApiError, Consistency, FailKind, UPGRADE_REQUIRED};
use raftbank_ledger::{
    Account, Block, Entry, LEVEL_MOVEMENTS, MovementLeaf, MovementPaths, MovementTree, Outcome, Pending, RequestId,
};
use raftbank_proofs::{AnyReceipt, Checkpoint, MovementReceipt, ProofError};

use super::proving::invalid_proof;
use super::related::ended_by_single_verb;
use crate::{Found, NodeClient, boxed};

impl NodeClient {
    /// The receipt that `bankctl receipt` prints. Unlike [`NodeClient::receipt`], it proves the amount and the accounts
    /// of a single capture from feature level 4 on.
    ///
    /// With an `account`, it proves all of that account's movements in the request, and no others. A transfer, deposit,
    /// withdrawal or hold has only one, so its receipt is that of the whole request.
    ///
    /// # Errors
    /// `no_movements` if the account has none in the request, and `upgrade_required` if they were recorded below level 4.
    pub async fn receipt_for(
        &self,
        found: &Found,
        account: Option<&Account>,
        checkpoint: Option<Checkpoint>,
    ) -> Result<AnyReceipt, ApiError> {
        let entry = &found.entry;
        let operation = &entry.request.operation;
        let is_from_tree = match account {
            None => operation.single_capture().is_some() && entry.has_movement_leaves(),
            Some(_) if entry.has_movement_leaves() => true,
            Some(account) => {
                let is_party = entry.lines(&[]).iter().any(|line| line.accounts().contains(&account));
                if operation.kind().has_movement_leaves() || !is_party {
                    return Err(no_movements(found, account));
                }
                false
            }
        };
        if is_from_tree {
            match self.movement_receipt(found, account, checkpoint.clone()).await? {
                Some(receipt) => return Ok(AnyReceipt::Movements(Box::new(receipt))),
                None if account.is_some() => return Err(below_level(found)),
                None => {}
            }
        }
        Ok(AnyReceipt::Request(Box::new(self.receipt(found, checkpoint).await?)))
    }

    /// `None` if the block has no movement tree.
    #[boxed(Sync)]
    async fn movement_receipt(
        &self,
        found: &Found,
        account: Option<&Account>,
        checkpoint: Option<Checkpoint>,
    ) -> Result<Option<MovementReceipt>, ApiError> {
        let Found { block: Block { header, .. }, index, entry } = found;
        let holds = self.ended_holds(std::slice::from_ref(entry), header.height).await?;
        let missing = || ProofError::NotProven(format!("block {} does not have these movements", header.height));
        let Some(leaf) = MovementLeaf::of(*index, entry, holds.values().next(), account) else {
            return Err(match account {
                Some(account) => no_movements(found, account),
                None => invalid_proof(&missing()),
            });
        };
        let trees = self.trees.of(header.hash());
        let Some(paths) = trees.movements.get_or_try_init(|| self.movement_paths(found)).await? else {
            return Ok(None);
        };
        let path = paths.path(&leaf).ok_or_else(|| self.invalid_receipt(header, &missing()))?;
        let receipt = MovementReceipt::new(leaf, header.clone(), path, self.anchor(header.height, checkpoint).await?);
        receipt.check(None).map_err(|error| self.invalid_receipt(header, &error))?;
        Ok(Some(receipt))
    }

    /// Rebuilds the movement tree of a request's block, if it has one.
    async fn movement_paths(&self, found: &Found) -> Result<Option<MovementPaths>, ApiError> {
        let block = self.whole_block(found).await?;
        let Some(blinding) = block.movement_root().and(block.blinding) else { return Ok(None) };
        let holds = self.ended_holds(&block.entries, block.header.height).await?;
        Ok(MovementTree::of(&block, |id| holds.get(id)).paths(&blinding))
    }

    /// The holds that the single captures and voids among these entries of a block have ended.
    async fn ended_holds(&self, entries: &[Entry], height: u64) -> Result<BTreeMap<RequestId, Pending>, ApiError> {
        let ids: Vec<_> = entries.iter().filter_map(ended_by_single_verb).map(ToString::to_string).collect();
        let holds = self.reading(Consistency::AtLeast(height)).holds_with_ids(&ids).await?;
        if holds.len() < ids.len() {
            return Err(invalid_proof(&ProofError::NotProven(format!("a hold of block {height} is missing"))));
        }
        Ok(holds)
    }
}

fn below_level(Found { entry, .. }: &Found) -> ApiError {
    let id = &entry.request.id;
    let message = format!(
        "request {id} was recorded below feature level {LEVEL_MOVEMENTS}, so only the whole request has a receipt"
    );
    ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, message)
}

fn no_movements(Found { entry, .. }: &Found, account: &Account) -> ApiError {
    let id = &entry.request.id;
    let message = match entry.outcome {
        Outcome::Committed => format!("account {account} has no movements in request {id}"),
        Outcome::Refused(_) => format!("request {id} was refused, so account {account} has no movements in it"),
    };
    ApiError::new(FailKind::Refused, "no_movements", message)
}
