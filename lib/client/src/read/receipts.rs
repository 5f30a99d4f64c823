//! Chooses and assembles the receipt of a request, or of one account's part in it.

use raftbank_api::{ApiError, FailKind, UPGRADE_REQUIRED};
use raftbank_ledger::{Account, LEVEL_MOVEMENTS, MovementLeaf, Operation, Outcome};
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
        let whole = if found.block.entries.is_empty() { Some(self.with_block(found.clone()).await?) } else { None };
        let found = whole.as_ref().unwrap_or(found);
        let Found { block, entry, .. } = found;
        let operation = &entry.request.operation;
        let is_from_tree = match account {
            None => {
                matches!(operation, Operation::Post { .. })
                    && entry.has_movement_leaves()
                    && block.movement_root().is_some()
            }
            Some(_) if entry.has_movement_leaves() => true,
            Some(account) => {
                let is_party = entry.lines(&[]).iter().any(|line| line.accounts().contains(&account));
                if operation.kind().has_movement_leaves() || !is_party {
                    return Err(no_movements(found, account));
                }
                false
            }
        };
        Ok(match is_from_tree {
            true => AnyReceipt::Movements(Box::new(self.movement_receipt(found, account, checkpoint).await?)),
            false => AnyReceipt::Request(Box::new(self.receipt(found, checkpoint).await?)),
        })
    }

    #[boxed(Sync)]
    async fn movement_receipt(
        &self,
        found: &Found,
        account: Option<&Account>,
        checkpoint: Option<Checkpoint>,
    ) -> Result<MovementReceipt, ApiError> {
        let Found { block, index, entry } = found;
        let height = block.header.height;
        let ids = Vec::from_iter(block.entries.iter().filter_map(ended_by_single_verb).map(ToString::to_string));
        let holds = self.holds_at_least_at(&ids, height).await?;
        let missing = || invalid_proof(&ProofError::NotProven(format!("a hold of block {height} is missing")));
        if holds.len() < ids.len() {
            return Err(missing());
        }
        let hold = ended_by_single_verb(entry).and_then(|id| holds.get(id));
        let Some(leaf) = MovementLeaf::of(*index, entry, hold, account) else {
            return Err(account.map_or_else(missing, |account| no_movements(found, account)));
        };
        if block.movement_root().is_none() {
            let message = format!(
                "request {} was recorded below feature level {LEVEL_MOVEMENTS}, so only the whole request has a receipt",
                entry.request.id
            );
            return Err(ApiError::new(FailKind::Refused, UPGRADE_REQUIRED, message));
        }
        let log = self.anchor(height, checkpoint).await?;
        let receipt = MovementReceipt::of(block, leaf, |id| holds.get(id), log).ok_or_else(missing)?;
        receipt.check(None).map_err(|error| invalid_proof(&error))?;
        Ok(receipt)
    }
}

fn no_movements(Found { entry, .. }: &Found, account: &Account) -> ApiError {
    let id = &entry.request.id;
    let message = match entry.outcome {
        Outcome::Committed => format!("account {account} has no movements in request {id}"),
        Outcome::Refused(_) => format!("request {id} was refused, so account {account} has no movements in it"),
    };
    ApiError::new(FailKind::Refused, "no_movements", message)
}
