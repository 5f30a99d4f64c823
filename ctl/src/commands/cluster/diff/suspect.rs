//! Infers from a block's state root whether it was executed on a corrupt state.

use std::collections::BTreeSet;

use raftbank_ledger::{Account, Block, Books, Hash, Outcome, account_key, postings};

/// The most accounts per block that are tried.
const TRIED_MAX: usize = 1_000;

/// Returns `None` if the block's state root follows from the previous state and the block's outcomes. Otherwise it
/// names the account whose balance was wrong, if one flipped bit explains the root.
pub(super) fn of(before: &Books, block: &Block) -> Option<String> {
    let mut after = before.clone();
    after.apply(block);
    let tree = after.tree();
    let wanted = block.header.state_root;
    if tree.root() == wanted {
        return None;
    }
    for account in touched(&after, block) {
        let Some(state) = after.account(&account) else { continue };
        let was = before.account(&account).map_or(0, |state| state.balance);
        let salt = after.account_salt(&account);
        let moved = state.balance.wrapping_sub(was);
        for bit in 0..i128::BITS {
            let flipped = was ^ (1_i128 << bit);
            let value = state.with_balance(flipped.wrapping_add(moved)).hash();
            let leaf: (Hash, Hash) = (account_key(&account), salt.map_or(value, |salt| salt.blind(&value)));
            if tree.plan(&[], vec![leaf]).root() == wanted {
                return Some(format!(
                    "its state root implies account {account} with {flipped} before this block, but the earlier \
                     blocks give {was} (one bit differs)"
                ));
            }
        }
    }
    Some(
        "its state root does not result from applying its requests to the previous state, and no single flipped \
         bit explains it"
            .to_owned(),
    )
}

/// Returns the accounts whose balances the block changes.
fn touched(after: &Books, block: &Block) -> BTreeSet<Account> {
    let mut accounts = BTreeSet::new();
    for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
        let pending = entry.request.operation.ended_hold_of_single_verb().and_then(|id| after.pendings().get(id));
        postings(&entry.request.operation, pending, |account, _| {
            accounts.insert(account.clone());
        });
        if accounts.len() >= TRIED_MAX {
            break;
        }
    }
    accounts
}
