//! The ledger state after a sequence of trusted blocks. Outcomes are taken from the blocks; to check them, use
//! [`Verifier`](crate::Verifier).

use super::archive::Fetched;
use super::block::Block;
use super::members::{MEMBERS_KEY, Members};
use crate::money::account_state::AccountState;
use crate::money::asset::Assets;
use crate::money::holds::Pendings;
use crate::money::ledger::{Ledger, value_key};
use crate::money::refunds::Returned;
use crate::money::registry::account_key;
use crate::names::{Account, RequestId};
use crate::trees::blinding::Salt;
use crate::trees::smt::{Smt, StateProof};

/// A ledger rebuilt by replay: accounts and values after the applied blocks, from block 0 on without a gap.
#[derive(Clone, Debug, Default)]
pub struct Books {
    /// Its ids and state tree stay empty.
    ledger: Ledger,
}

impl Books {
    /// Applies the next block.
    pub fn apply(&mut self, block: &Block) {
        let changes = self.ledger.replay(block, Fetched::none());
        self.ledger.apply(&changes);
    }

    /// All holds.
    pub fn pendings(&self) -> &Pendings {
        &self.ledger.registry.holds
    }

    /// The cluster's members.
    pub fn members(&self) -> &Members {
        &self.ledger.registry.members
    }

    /// The ledger's assets.
    pub fn assets(&self) -> &Assets {
        &self.ledger.registry.assets
    }

    /// Returns a payment's refund total.
    pub fn returned(&self, id: &RequestId) -> Option<&Returned> {
        self.ledger.registry.refunds.get(id)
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

    /// Builds the state tree, to compare with the last block's state root and to prove balances. Hashes every leaf.
    pub fn tree(&self) -> Smt {
        self.ledger.build_tree(Vec::new())
    }

    /// Proves an account's state or absence in a tree from [`Books::tree`].
    pub fn prove(tree: &Smt, account: &Account) -> StateProof {
        tree.prove(&account_key(account))
    }

    /// Proves the member list in a tree from [`Books::tree`].
    pub fn prove_members(tree: &Smt) -> StateProof {
        tree.prove(&value_key(MEMBERS_KEY))
    }
}
