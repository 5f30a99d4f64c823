//! The table of accounts. An account's row number never changes, so one lookup by name serves a whole block.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::account_state::AccountState;
use super::amount::Balance;
use super::asset::Asset;
use super::totals::{Prefix, Totals};
use crate::collections::index::{HashIndex, ShortHash};
use crate::collections::prefetch;
use crate::names::Account;
use crate::trees::blinding::Seed;

/// An account's name and state. Flattening the state saves a quarter of the memory.
#[derive(Clone, Debug)]
// In this order, for `Accounts::prefetch`.
#[repr(C)]
struct AccountRow {
    balance: Balance,
    name: Account,
    asset: Asset,
    overdraft: u64,
    /// The seed of the last block that changed the account, if that block was blinded.
    seed: Option<Seed>,
    /// A long name is on the heap. With its first bytes here, in what would be padding, a prefix scan reads only rows.
    name_prefix: [u8; NAME_PREFIX_BYTES],
}

const NAME_PREFIX_BYTES: usize = 15;

/// Returns the first bytes of a name, padded with zeros.
fn name_prefix_of(text: &[u8]) -> [u8; NAME_PREFIX_BYTES] {
    std::array::from_fn(|at| text.get(at).copied().unwrap_or(0))
}

/// Packs a name prefix into an integer, to compare it in one step.
#[inline]
fn word(name_prefix: [u8; NAME_PREFIX_BYTES]) -> u128 {
    let mut bytes = [0; 16];
    bytes[..NAME_PREFIX_BYTES].copy_from_slice(&name_prefix);
    u128::from_le_bytes(bytes)
}

impl AccountRow {
    #[inline]
    fn state(&self) -> AccountState {
        AccountState { balance: self.balance, asset: self.asset, overdraft: self.overdraft }
    }
}

/// Rows per chunk.
const CHUNK: usize = 1 << 10;

/// Rows by number, in copy-on-write chunks: a clone costs one pointer per chunk, and growing moves no row.
#[derive(Clone, Debug, Default)]
struct Rows(Vec<Arc<Vec<AccountRow>>>);

impl Rows {
    fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * CHUNK + last.len())
    }

    #[inline]
    fn at(&self, number: u32) -> &AccountRow {
        &self.0[number as usize / CHUNK][number as usize % CHUNK]
    }

    #[inline]
    fn at_mut(&mut self, number: u32) -> &mut AccountRow {
        &mut Arc::make_mut(&mut self.0[number as usize / CHUNK])[number as usize % CHUNK]
    }

    fn push(&mut self, row: AccountRow) {
        match self.0.last_mut() {
            Some(last) if last.len() < CHUNK => Arc::make_mut(last).push(row),
            _ => self.0.push(Arc::new(vec![row])),
        }
    }

    fn iter(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.0.iter().flat_map(|chunk| chunk.iter()).map(|row| (&row.name, row.state()))
    }

    /// An attestation runs this on the node's own thread.
    fn totals(&self, prefix: &Prefix) -> Totals {
        let text = prefix.as_str().as_bytes();
        let name_prefix = name_prefix_of(text);
        let wanted = word(name_prefix);
        let mask = word(name_prefix.map(|byte| if byte == 0 { 0 } else { u8::MAX }));
        let mut totals = Totals::default();
        for chunk in &self.0 {
            for row in chunk.iter() {
                if word(row.name_prefix) & mask == wanted
                    && (text.len() <= NAME_PREFIX_BYTES || prefix.matches(&row.name))
                {
                    totals.add(row.state());
                }
            }
        }
        totals
    }
}

/// All accounts at one height. It shares memory with the state until later blocks change the accounts.
#[derive(Clone, Debug)]
pub struct AccountSnapshot {
    /// Height of the last block in the balances.
    pub height: u64,
    /// The `world` accounts that exist but were never used. They are not among the rows.
    pub unused_worlds: Vec<(Account, AccountState)>,
    /// The sum of all balances, by asset.
    pub sums: BTreeMap<Asset, Balance>,
    rows: Rows,
}

impl AccountSnapshot {
    /// The number of rows.
    pub fn count(&self) -> u32 {
        u32::try_from(self.rows.len()).expect("fewer than 2^32 accounts fit in memory")
    }

    /// Returns an account by its number in opening order, from 0.
    ///
    /// # Panics
    /// If there is none.
    pub fn row(&self, number: u32) -> (&Account, AccountState) {
        let row = self.rows.at(number);
        (&row.name, row.state())
    }

    /// Sums the balances under a prefix. Scans all accounts.
    pub fn totals(&self, prefix: &Prefix) -> Totals {
        self.rows.totals(prefix)
    }

    /// The accounts in the order in which they were opened.
    pub fn rows(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.rows.iter()
    }
}

/// All accounts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts {
    rows: Rows,
    index: HashIndex,
    /// Running totals by asset, so that a page of accounts need not add up all of them.
    sums: BTreeMap<Asset, Balance>,
}

impl Accounts {
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    #[inline]
    pub fn hash(&self, account: &Account) -> ShortHash {
        self.index.hasher().hash(account.as_str().as_bytes())
    }

    /// [Prefetches](prefetch) the index for these hashes.
    #[inline]
    pub fn prefetch_index(&self, hashes: impl Iterator<Item = ShortHash>) {
        self.index.prefetch(hashes);
    }

    /// Returns the number of some account with this hash, without comparing names.
    #[inline]
    pub fn number(&self, hash: ShortHash) -> Option<u32> {
        self.index.find(hash, |_| true)
    }

    /// An account's number.
    pub fn find(&self, account: &Account) -> Option<u32> {
        self.find_hashed(self.hash(account), account)
    }

    /// [`Accounts::find`] for a name that is already hashed.
    #[inline]
    pub fn find_hashed(&self, hash: ShortHash, account: &Account) -> Option<u32> {
        self.index.find(hash, |number| self.rows.at(number).name == *account)
    }

    /// [Prefetches](prefetch) these rows, each of which spans two cache lines.
    #[inline]
    pub fn prefetch(&self, numbers: impl Iterator<Item = u32>) {
        prefetch::load(numbers.map(|number| self.rows.at(number)).map(|row| row.balance as u8 ^ row.name_prefix[0]));
    }

    /// The account with this number.
    #[inline]
    pub fn at(&self, number: u32) -> AccountState {
        self.rows.at(number).state()
    }

    pub fn get(&self, account: &Account) -> Option<AccountState> {
        self.find(account).map(|number| self.at(number))
    }

    /// Sets the account with this number.
    pub fn put(&mut self, number: u32, AccountState { balance, asset, overdraft }: AccountState) {
        let row = self.rows.at_mut(number);
        let sum = self.sums.entry(asset).or_default();
        *sum = sum.wrapping_add(balance.wrapping_sub(row.balance));
        row.balance = balance;
        row.asset = asset;
        row.overdraft = overdraft;
    }

    /// Sets the balance of the account with this number, and its seed if one is given.
    #[inline]
    pub fn set_balance(&mut self, number: u32, balance: Balance, seed: Option<Seed>) {
        let row = self.rows.at_mut(number);
        let sum = self.sums.entry(row.asset).or_default();
        *sum = sum.wrapping_add(balance.wrapping_sub(row.balance));
        row.balance = balance;
        if seed.is_some() {
            row.seed = seed;
        }
    }

    /// The name of the account with this number.
    #[inline]
    pub fn name(&self, number: u32) -> &Account {
        &self.rows.at(number).name
    }

    /// Updates or inserts an account.
    pub fn set(&mut self, account: &Account, state: AccountState) {
        match self.find(account) {
            Some(number) => self.put(number, state),
            None => _ = self.open(account, state),
        }
    }

    /// Inserts a new account, and returns its number.
    pub fn open(&mut self, account: &Account, AccountState { balance, asset, overdraft }: AccountState) -> u32 {
        let number = u32::try_from(self.rows.len()).expect("fewer than 2^32 accounts fit in memory");
        let sum = self.sums.entry(asset).or_default();
        *sum = sum.wrapping_add(balance);
        let name_prefix = name_prefix_of(account.as_str().as_bytes());
        self.rows.push(AccountRow { name: account.clone(), balance, asset, overdraft, seed: None, name_prefix });
        self.index.insert(self.hash(account), number);
        number
    }

    /// The seed of the last block that changed the account with this number, if that block was blinded.
    pub fn seed(&self, number: u32) -> Option<Seed> {
        self.rows.at(number).seed
    }

    pub fn set_seed(&mut self, number: u32, seed: Option<Seed>) {
        self.rows.at_mut(number).seed = seed;
    }

    /// All accounts with their seeds, in order of their numbers.
    pub fn with_seeds(&self) -> impl Iterator<Item = (&Account, AccountState, Option<Seed>)> {
        self.rows.0.iter().flat_map(|chunk| chunk.iter()).map(|row| (&row.name, row.state(), row.seed))
    }

    /// Sorts all accounts by name.
    pub fn sorted(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        let mut rows: Vec<_> = self.rows().collect();
        rows.sort_unstable_by_key(|(account, _)| *account);
        rows.into_iter()
    }

    /// All accounts, in order of their numbers.
    pub fn rows(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.rows.iter()
    }

    /// Sums the balances under a prefix. Scans all accounts.
    pub fn totals(&self, prefix: &Prefix) -> Totals {
        self.rows.totals(prefix)
    }

    /// Takes a snapshot at `height`, for a ledger with these assets.
    pub fn snapshot(&self, height: u64, assets: impl Iterator<Item = Asset>) -> AccountSnapshot {
        let worlds = assets.map(|asset| (Account::world(asset), AccountState::new(asset, 0)));
        let unused_worlds = worlds.filter(|(world, _)| self.find(world).is_none()).collect();
        AccountSnapshot { height, unused_worlds, sums: self.sums.clone(), rows: self.rows.clone() }
    }

    /// Rebuilds the index with a secret seed.
    pub fn salt(&mut self, salt: u64) {
        self.index = HashIndex::seeded(salt);
        for number in (0..).take(self.rows.len()) {
            let hash = self.hash(&self.rows.at(number).name);
            self.index.insert(hash, number);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::{AccountState, Accounts};
    use crate::money::asset::Asset;
    use crate::names::Account;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]

        #[test]
        fn matches_btree_map_for_any_salt(
            names in prop::collection::vec("[a-c]{1,3}|[a-z0-9:._-]{64}", 0..300), salt in any::<u64>(), salted_at in 0_usize..300,
        ) {
            let mut accounts = Accounts::default();
            let mut map = BTreeMap::new();
            for (balance, name) in names.iter().enumerate() {
                if balance == salted_at {
                    accounts.salt(salt);
                }
                let account = Account::parse(name).expect("valid");
                prop_assert_eq!(accounts.get(&account), map.get(&account).copied());
                let state = AccountState { balance: balance as i128, ..AccountState::new(Asset::NONE, 7) };
                accounts.set(&account, state);
                map.insert(account, state);
            }
            prop_assert_eq!(accounts.len(), map.len());
            prop_assert!(accounts.sorted().eq(map.iter().map(|(account, state)| (account, *state))));
        }
    }

    #[test]
    fn snapshot_does_not_see_later_changes() {
        let mut accounts = Accounts::default();
        let empty = AccountState::new(Asset::NONE, 0);
        let names: Vec<_> =
            (0..3 * super::CHUNK).map(|number| Account::parse(&format!("a{number}")).unwrap()).collect();
        let before = &names[..2 * super::CHUNK + 7];
        for name in before {
            accounts.open(name, empty);
        }
        let snapshot = accounts.snapshot(5, [Asset::NONE].into_iter());
        for name in &names {
            accounts.set(name, empty.with_balance(1));
        }
        assert!(snapshot.rows().eq(before.iter().map(|name| (name, empty))));
        assert!(accounts.rows().eq(names.iter().map(|name| (name, empty.with_balance(1)))));
        assert_eq!(snapshot.unused_worlds, [(Account::world(Asset::NONE), empty)]);
    }
}
