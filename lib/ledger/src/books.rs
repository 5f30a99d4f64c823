//! The ledger as a sequence of trusted blocks leaves it. Outcomes are taken from the blocks; to check them, use
//! [`Verifier`](crate::Verifier).

use crate::accounts::AccountState;
use crate::archive::Fetched;
use crate::asset::Assets;
use crate::blinding::Salt;
use crate::block::Block;
use crate::ledger::{Ledger, value_key};
use crate::members::{MEMBERS_KEY, Members};
use crate::names::{Account, RequestId};
use crate::pending::Pendings;
use crate::registry::account_key;
use crate::returned::Returned;
use crate::smt::{Smt, StateProof};

/// Accounts and values after the blocks that were applied, from block 0 on without a gap.
#[derive(Clone, Debug, Default)]
pub struct Books {
    /// Its ids and state tree stay empty.
    ledger: Ledger,
}

impl Books {
    /// Applies the next block.
    pub fn apply(&mut self, block: &Block) {
        self.ledger.replay(block, Fetched::none(), 0);
    }

    /// All pending transfers.
    pub fn pendings(&self) -> &Pendings {
        &self.ledger.registry.pendings
    }

    /// Who is in the bank.
    pub fn members(&self) -> &Members {
        &self.ledger.registry.members
    }

    /// What is counted.
    pub fn assets(&self) -> &Assets {
        &self.ledger.registry.assets
    }

    /// What was given back of a payment.
    pub fn returned(&self, id: &RequestId) -> Option<&Returned> {
        self.ledger.registry.returned.get(id)
    }

    /// An account; `None` if it does not exist yet. `world` exists from its first use on.
    pub fn account(&self, account: &Account) -> Option<AccountState> {
        self.ledger.registry.accounts.get(account)
    }

    /// All accounts in order of their names.
    pub fn accounts(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.ledger.registry.accounts.sorted()
    }

    /// The salt of an account's leaf, if it is blinded.
    pub fn account_salt(&self, account: &Account) -> Option<Salt> {
        self.ledger.account_salt(account)
    }

    /// The state tree, to be compared with the last block's state root and to prove balances. Costs in all keys.
    pub fn tree(&self) -> Smt {
        self.ledger.build_tree(Vec::new())
    }

    /// What proves an account's state, or that there is none, in such a tree.
    pub fn prove(tree: &Smt, account: &Account) -> StateProof {
        tree.prove(&account_key(account))
    }

    /// What proves the list of members in such a tree.
    pub fn prove_members(tree: &Smt) -> StateProof {
        tree.prove(&value_key(MEMBERS_KEY))
    }
}
