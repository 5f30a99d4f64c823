//! What a bank knows beside its values and request ids, and how a block changes it that was executed before: it says what
//! became of its requests.

use std::collections::BTreeMap;

use crate::accounts::{AccountState, Accounts};
use crate::amount::Balance;
use crate::asset::{ASSETS_KEY, Assets};
use crate::block::Block;
use crate::hash::Hash;
use crate::history::movements;
use crate::level::{self, LEVEL_KEY};
use crate::members::{MEMBERS_KEY, Members};
use crate::names::{Account, RequestId};
use crate::outcome::Outcome;
use crate::pending::{self, Pending, PendingRun, PendingStatus, Pendings};
use crate::request::Operation;
use crate::returned::{self, Returned};

const ACCOUNT_DOMAIN: &[u8] = b"raftbank/account/1\n";

/// An account's key in the state tree.
pub fn account_key(account: &Account) -> Hash {
    Hash::of(&[ACCOUNT_DOMAIN, account.as_str().as_bytes()])
}

/// Accounts, assets, members, pending transfers, and what was given back.
#[derive(Clone, Debug, Default)]
pub(crate) struct Registry {
    pub accounts: Accounts,
    /// A value of the state as well.
    pub assets: Assets,
    /// As the assets.
    pub members: Members,
    /// The recorded feature level, also a value of the state; `None` at level 1.
    pub level: Option<u32>,
    pub pendings: Pendings,
    pub returned: BTreeMap<RequestId, Returned>,
}

impl Registry {
    /// The number of an account that had this one when a block was executed. One that a block below has opened had none, and
    /// has one by now.
    pub fn number(&self, account: &Account, known: Option<u32>) -> Option<u32> {
        known.or_else(|| self.accounts.find(account))
    }

    /// An account; `world` is there from the beginning.
    pub fn account(&self, account: &Account) -> Option<AccountState> {
        self.accounts.get(account).or_else(|| self.unused_world(account, &self.assets))
    }

    /// The `world` of one of these assets, before its first use.
    pub fn unused_world(&self, account: &Account, assets: &Assets) -> Option<AccountState> {
        let asset = assets.get(account.world_code()?)?;
        // `world:` without a code is none, though it has the code of whole units.
        (Account::world(asset) == *account).then(|| AccountState::new(asset, 0))
    }

    /// The leaves of the state tree for all of it that is no value.
    pub fn leaves(&self) -> impl Iterator<Item = (Hash, Hash)> {
        let accounts = self.accounts.rows().map(|(account, state)| (account_key(account), state.hash()));
        accounts.chain(pending::leaves(self.pendings.rows())).chain(returned::leaves(&self.returned))
    }

    /// Enters what a block says that its requests did. Keys that it sets are handed out.
    pub fn enter(&mut self, block: &Block, mut put: impl FnMut(&[u8], &[u8])) {
        let base = std::mem::take(&mut self.pendings);
        let mut run = PendingRun::new(&base, &[], block.header.time_ms);
        for entry in block.entries.iter().filter(|entry| entry.outcome == Outcome::Committed) {
            let request = &entry.request;
            let mut posted = None;
            match &request.operation {
                Operation::Open { account, asset, overdraft } => {
                    let state = self.accounts.get(account).unwrap_or(AccountState::new(*asset, 0));
                    self.accounts.set(account, state.with_overdraft(*overdraft));
                }
                Operation::Overdraft { account, overdraft, .. } => {
                    self.change(account, |state| state.with_overdraft(*overdraft));
                }
                Operation::Close { account } => self.change(account, AccountState::closed),
                Operation::Put { key, value } => {
                    // Block 0 or a level record, which were checked.
                    match key.as_slice() {
                        MEMBERS_KEY => self.members = Members::decode(value).unwrap_or_default(),
                        ASSETS_KEY => self.assets = Assets::decode(value).unwrap_or_default(),
                        LEVEL_KEY => self.level = level::parse(value),
                        _ => {}
                    }
                    put(key, value);
                }
                Operation::Asset(asset) => {
                    // It is said to be committed. If that is not true, the state root will tell.
                    let _ = self.assets.add(*asset);
                    put(ASSETS_KEY, &self.assets.encode());
                }
                Operation::Member(change) => {
                    let _ = self.members.change(change, block.header.height);
                    put(MEMBERS_KEY, &self.members.encode());
                }
                Operation::Pending { from, to, amount, timeout_ms, four_eyes, .. } => {
                    let not_by = request.by.clone().filter(|author| *four_eyes && author.is_known());
                    let pending = Pending::new(from.clone(), to.clone(), *amount, *timeout_ms);
                    run.open(&request.id, Pending { not_by, ..pending });
                }
                Operation::Post { pending, amount, .. } => {
                    posted = run.find(pending).ok();
                    if let Some(Pending { amount: all, .. }) = posted {
                        let moved = amount.unwrap_or(all).amount.get();
                        run.close(pending, PendingStatus::Posted, moved, Some(&request.id));
                    }
                }
                Operation::Void { pending } => run.close(pending, PendingStatus::Voided, 0, Some(&request.id)),
                Operation::Reverse { original, amount, .. } => {
                    let before = self.returned.get(&original.id).map_or(0, |returned| returned.amount);
                    let amount = before.saturating_add(returned::part(&original.operation, *amount));
                    self.returned.insert(original.id.clone(), Returned { amount, by: request.id.clone() });
                }
                Operation::Transfer { .. }
                | Operation::Credit { .. }
                | Operation::Debit { .. }
                | Operation::Linked { .. } => {}
            }
            movements(&request.operation, posted.as_ref(), |movement| {
                let (amount, asset) = (Balance::from(movement.amount), movement.amount.asset);
                for (account, change) in [(movement.from, -amount), (movement.to, amount)] {
                    let state = self.accounts.get(account).unwrap_or(AccountState::new(asset, 0));
                    // What a store has can be anything; the state root tells.
                    self.accounts.set(account, state.with_balance(state.balance.wrapping_add(change)));
                }
            });
        }
        let changes = run.changes;
        self.pendings = base;
        self.pendings.adopt(changes);
    }

    fn change(&mut self, account: &Account, change: impl FnOnce(AccountState) -> AccountState) {
        if let Some(state) = self.accounts.get(account) {
            self.accounts.set(account, change(state));
        }
    }
}
