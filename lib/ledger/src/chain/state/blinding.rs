//! The seeds of the blocks that a state executes, and the salts of its leaves: see [`crate::trees::blinding`].

use super::State;
use crate::chain::members::MEMBERS_KEY;
use crate::hash::Hash;
use crate::money::ledger::{BACKFILL_PER_BLOCK, Executed};
use crate::names::Account;
use crate::trees::blinding::{LEVEL_BLINDED, Salt, Seed};

impl State {
    /// Sets the secret from which this node derives its blocks' seeds. It must be random and is never stored. From
    /// feature level 3 on, [`State::execute`] panics without one, because a default would make salts guessable.
    pub fn set_secret(&mut self, secret: Seed) {
        self.secret = Some(secret);
    }

    /// The salt of an account's leaf, if it has a blinded one.
    pub fn account_salt(&self, account: &Account) -> Option<Salt> {
        self.ledger.account_salt(account)
    }

    /// The salt of the member list's leaf, if it is blinded.
    pub fn members_salt(&self) -> Option<Salt> {
        self.ledger.value_salt(MEMBERS_KEY)
    }

    /// Whether a leader should propose empty blocks to finish the backfill. False for a new cluster whose first block
    /// will finish it, so that an unused cluster writes nothing.
    pub fn needs_backfill(&self) -> bool {
        match self.ledger.backfill {
            Some(backfill) => backfill.cursor.is_some(),
            None if self.level() < LEVEL_BLINDED => false,
            None => self.tip.height > 0 || self.account_count() + self.ledger.values.len() > BACKFILL_PER_BLOCK,
        }
    }

    /// Returns the seed of the block after `previous`, on top of the uncommitted `parents`.
    pub(super) fn next_seed(&self, parents: &[&Executed], previous: &Hash) -> Option<Seed> {
        let secret = || self.secret.expect("State::set_secret precedes the first blinded block");
        // Each block has its own seed, so a salt from one receipt reveals nothing about another block.
        (self.ledger.level(parents) >= LEVEL_BLINDED).then(|| secret().of_block_after(previous))
    }
}
