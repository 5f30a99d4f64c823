//! Renames what format 3 allowed and later formats reserve: accounts `world:…`, keys `raftbank/…` and block 0's ids.
//!
//! The reserved separator becomes `_`. If the chain uses that name too, even in a refused request, `-2`, `-3`, … is
//! appended.

use std::collections::{BTreeMap, BTreeSet};

use raftbank_ledger::{Account, Block, KEY_BYTES_MAX, Operation, Request, RequestId, accounts_named};

/// The names in a chain that must change, and those that a new name could collide with.
#[derive(Default)]
pub struct Names {
    accounts: Namespace,
    keys: Namespace,
    ids: Namespace,
    genesis_requests: usize,
}

/// The new name for each old one.
pub struct Renames {
    pub accounts: BTreeMap<Account, Account>,
    pub keys: BTreeMap<Vec<u8>, Vec<u8>>,
    /// Block 0's own ids, which shift by one because it now starts with the members as well as the parameters.
    pub genesis_ids: BTreeMap<RequestId, RequestId>,
    /// A client's id that block 0 now takes.
    pub ids: BTreeMap<RequestId, RequestId>,
}

#[derive(Default)]
struct Namespace {
    reserved: BTreeSet<Vec<u8>>,
    taken: BTreeSet<Vec<u8>>,
}

impl Names {
    /// Notes the names in the next block.
    pub fn record(&mut self, block: &Block) {
        let is_genesis = block.header.height == 0;
        if is_genesis {
            self.genesis_requests = block.entries.len();
        }
        let displaced = genesis_id(self.genesis_requests);
        let replacement = displaced.as_str().replace(':', "_");
        for Request { id, operation, .. } in block.entries.iter().map(|entry| &entry.request) {
            if *id == displaced {
                self.ids.reserved.insert(id.as_str().into());
            }
            self.ids.take(id.as_str().as_bytes(), &replacement);
            accounts_named(operation, None, |account| self.accounts.take(account.as_str().as_bytes(), "world_"));
            match operation {
                // A reserved name that was never opened is an unknown account in both formats.
                Operation::Open { account, .. } if account.as_str().starts_with("world:") => {
                    self.accounts.reserved.insert(account.as_str().into());
                }
                Operation::Put { key, .. } if key.starts_with(b"raftbank/") && !is_genesis => {
                    self.keys.reserved.insert(key.clone());
                }
                Operation::Put { key, .. } => self.keys.take(key, "raftbank_"),
                Operation::Post { pending, .. } | Operation::Void { pending } => {
                    self.ids.take(pending.as_str().as_bytes(), &replacement);
                }
                _ => {}
            }
        }
    }

    /// Chooses the new names.
    pub fn renames(&self) -> Renames {
        let text = |name: Vec<u8>| String::from_utf8(name).expect("accounts and ids are ASCII");
        let account = |name| Account::parse(&text(name)).expect("a valid name stays valid");
        let id = |name| RequestId::parse(&text(name)).expect("a valid id stays valid");
        let accounts = self.accounts.assign("world".len(), Account::BYTES_MAX);
        let ids = self.ids.assign("genesis".len(), RequestId::BYTES_MAX);
        Renames {
            accounts: accounts.into_iter().map(|(old, new)| (account(old), account(new))).collect(),
            keys: self.keys.assign("raftbank".len(), KEY_BYTES_MAX),
            genesis_ids: (1..self.genesis_requests).map(|index| (genesis_id(index), genesis_id(index + 1))).collect(),
            ids: ids.into_iter().map(|(old, new)| (id(old), id(new))).collect(),
        }
    }
}

impl Namespace {
    fn take(&mut self, name: &[u8], prefix: &str) {
        if name.starts_with(prefix.as_bytes()) && !self.taken.contains(name) {
            self.taken.insert(name.to_vec());
        }
    }

    /// `separator` is the position of the byte that makes a name reserved.
    fn assign(&self, separator: usize, bytes_max: usize) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let mut taken = self.taken.clone();
        let rename = |old: &Vec<u8>| {
            let mut stem = old.clone();
            stem[separator] = b'_';
            let suffixes = std::iter::once(String::new()).chain((2_u64..).map(|number| format!("-{number}")));
            let mut candidates =
                suffixes.map(|suffix| [&stem[..stem.len().min(bytes_max - suffix.len())], suffix.as_bytes()].concat());
            (
                old.clone(),
                candidates.find(|name| taken.insert(name.clone())).expect("there are more numbers than names"),
            )
        };
        self.reserved.iter().map(rename).collect()
    }
}

impl Renames {
    /// The same request under the new names.
    pub fn apply(&self, mut request: Request) -> Request {
        let id = |id: &mut RequestId| {
            if let Some(new) = self.ids.get(id).or_else(|| self.genesis_ids.get(id)) {
                *id = new.clone();
            }
        };
        let account = |account: &mut Account| rename(&self.accounts, account);
        id(&mut request.id);
        match &mut request.operation {
            Operation::Open { account: name, .. }
            | Operation::Credit { account: name, .. }
            | Operation::Debit { account: name, .. } => account(name),
            Operation::Transfer { from, to, .. } | Operation::Pending { from, to, .. } => {
                account(from);
                account(to);
            }
            Operation::Linked { legs } => {
                for leg in legs {
                    account(&mut leg.from);
                    account(&mut leg.to);
                }
            }
            Operation::Put { key, .. } => rename(&self.keys, key),
            Operation::Post { pending, .. } | Operation::Void { pending } => id(pending),
            _ => {}
        }
        request
    }
}

fn rename<T: Ord + Clone>(renames: &BTreeMap<T, T>, name: &mut T) {
    if let Some(new) = renames.get(name) {
        name.clone_from(new);
    }
}

fn genesis_id(index: usize) -> RequestId {
    RequestId::parse(&format!("genesis:{index}")).expect("a valid id")
}

#[cfg(test)]
mod tests {
    use super::Namespace;

    #[test]
    fn new_names_are_unused_distinct_and_within_the_limit() {
        let set = |names: &[&str]| names.iter().map(|name| name.as_bytes().to_vec()).collect();
        let names = Namespace {
            reserved: set(&["world:", "world:a", "world:a-2", "world:long", "world:lons"]),
            taken: set(&["world_a", "world_long", "world_lons"]),
        };
        let new: Vec<_> = names.assign(5, 10).into_values().filter_map(|name| String::from_utf8(name).ok()).collect();
        assert_eq!(new, ["world_", "world_a-2", "world_a--2", "world_lo-2", "world_lo-3"]);
    }
}
