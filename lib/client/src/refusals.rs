//! What people want to know of a refusal: which account, and how much there is.

mod culprit;
mod rewind;

use std::collections::BTreeSet;

use raftbank_ledger::{Account, Operation, accounts_named};

pub use self::culprit::{Culprit, Decided};
use crate::NodeClient;

impl NodeClient {
    /// What the bank knows now about why it refused a request with this code; `None` if that cannot be had, or there is
    /// nothing to add.
    pub async fn refusal_detail(&self, operation: &Operation, code: &str) -> Option<String> {
        match code {
            "unknown_account" => self.missing_accounts(operation).await,
            "insufficient_funds" => self.left_to_spend(operation).await,
            "exceeds_original" => self.left_to_return(operation).await,
            _ => None,
        }
    }

    /// The accounts that do not exist.
    async fn missing_accounts(&self, operation: &Operation) -> Option<String> {
        let mut named = BTreeSet::new();
        accounts_named(operation, None, |account| _ = named.insert(account.clone()));
        let named: Vec<&Account> = named.iter().collect();
        let (_, found) = self.assets(&named).await.ok()?;
        let missing = named.iter().zip(found).filter(|(_, asset)| asset.is_none());
        let missing: Vec<String> = missing.map(|(name, _)| name.to_string()).collect();
        (!missing.is_empty()).then(|| missing.join(", "))
    }

    /// What the payer can spend.
    async fn left_to_spend(&self, operation: &Operation) -> Option<String> {
        let payer = match operation {
            Operation::Transfer { from, .. } | Operation::Pending { from, .. } => from,
            Operation::Debit { account, .. } => account,
            _ => return None,
        };
        let now = self.balance(payer.as_str(), true).await.ok()?;
        Some(format!("{payer} has {} available", now.state.asset.tell(now.available())))
    }

    /// How much of a payment went back before.
    async fn left_to_return(&self, operation: &Operation) -> Option<String> {
        let Operation::Reverse { original, amount: Some(amount), .. } = operation else { return None };
        let (returned, _) = self.returned(std::slice::from_ref(&original.id)).await.ok()?.pop()??;
        Some(format!("{} already refunded", amount.asset.tell(returned.into())))
    }
}
