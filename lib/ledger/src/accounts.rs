//! The accounts of a bank with their balances. An account keeps its number for ever, so what was found once is not looked for
//! again.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::amount::{Amount, Balance};
use crate::asset::Asset;
use crate::blinding::Seed;
use crate::bytes::{DecodeError, Reader};
use crate::hash::Hash;
use crate::index::{Index, Short};
use crate::names::Account;
use crate::totals::{Prefix, Totals};

/// An overdraft without a bound of its own: no balance falls below −(2^63 − 1).
pub const OVERDRAFT_UNLIMITED: u64 = Amount::MAX;
/// In the place of the overdraft of a closed account.
const CLOSED: u64 = u64::MAX;

/// All that the bank keeps of an account, beside its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccountState {
    /// In the smallest unit.
    pub balance: Balance,
    /// What is counted; it never changes.
    pub asset: Asset,
    /// How far below 0 payments may take it.
    overdraft: u64,
}

impl AccountState {
    /// Most canonical bytes.
    pub(crate) const BYTES_MAX: usize = 16 + 1 + Asset::CODE_BYTES_MAX + 1 + 8;

    /// A new account.
    pub fn new(asset: Asset, overdraft: u64) -> Self {
        Self { balance: 0, asset, overdraft }
    }

    /// The same with another balance.
    #[must_use]
    pub fn with_balance(self, balance: Balance) -> Self {
        Self { balance, ..self }
    }

    /// How far below 0 payments may take it, up to [`OVERDRAFT_UNLIMITED`].
    pub fn overdraft(&self) -> u64 {
        if self.is_closed() { 0 } else { self.overdraft }
    }

    /// It takes and gives no money.
    pub fn is_closed(&self) -> bool {
        self.overdraft == CLOSED
    }

    /// The same with another overdraft; an account that was closed is open again.
    #[must_use]
    pub fn with_overdraft(self, overdraft: u64) -> Self {
        Self { overdraft, ..self }
    }

    /// The same, closed.
    #[must_use]
    pub fn closed(self) -> Self {
        Self { overdraft: CLOSED, ..self }
    }

    /// Canonical bytes: balance, asset, overdraft.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(Self::BYTES_MAX);
        self.encode_into(&mut out);
        out
    }

    pub(crate) fn encode_into(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.balance.to_be_bytes());
        self.asset.encode_into(out);
        out.extend_from_slice(&self.overdraft.to_be_bytes());
    }

    /// Reads canonical bytes.
    ///
    /// # Errors
    /// Anything that [`AccountState::encode`] would not have written.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader(bytes);
        let balance = Balance::from_be_bytes(reader.array("balance")?);
        let (asset, overdraft) = (Asset::read(&mut reader)?, reader.u64("overdraft")?);
        reader.end()?;
        match overdraft {
            0..=OVERDRAFT_UNLIMITED | CLOSED => Ok(Self { balance, asset, overdraft }),
            _ => Err(DecodeError::field(
                "overdraft",
                format!("{overdraft} exceeds the maximum of {OVERDRAFT_UNLIMITED}"),
            )),
        }
    }

    /// What the state tree has of it.
    pub fn hash(&self) -> Hash {
        Hash::of(&[&self.encode()])
    }
}

/// An account, its state in one piece with its name: that saves a quarter of the memory.
#[derive(Clone, Debug)]
struct Row {
    name: Account,
    balance: Balance,
    asset: Asset,
    overdraft: u64,
    /// Of the last block that changed it, if that was blinded.
    seed: Option<Seed>,
    /// A long name is on the heap. With its start here, in what would be padding, a scan by prefix reads only the rows.
    start: [u8; START_BYTES],
}

const START_BYTES: usize = 15;

/// The first bytes of a text, filled up with zeros.
fn start_of(text: &[u8]) -> [u8; START_BYTES] {
    std::array::from_fn(|at| text.get(at).copied().unwrap_or(0))
}

/// Such a start as a number, to compare it in one step.
#[inline]
fn word(start: [u8; START_BYTES]) -> u128 {
    let mut bytes = [0; 16];
    bytes[..START_BYTES].copy_from_slice(&start);
    u128::from_le_bytes(bytes)
}

impl Row {
    fn state(&self) -> AccountState {
        AccountState { balance: self.balance, asset: self.asset, overdraft: self.overdraft }
    }
}

/// Rows in one piece of memory.
const PIECE: usize = 1 << 10;

/// Rows by number, in copy-on-write pieces: a clone costs one pointer per piece, and growing moves no row.
#[derive(Clone, Debug, Default)]
struct Rows(Vec<Arc<Vec<Row>>>);

impl Rows {
    fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * PIECE + last.len())
    }

    fn at(&self, number: u32) -> &Row {
        &self.0[number as usize / PIECE][number as usize % PIECE]
    }

    fn at_mut(&mut self, number: u32) -> &mut Row {
        &mut Arc::make_mut(&mut self.0[number as usize / PIECE])[number as usize % PIECE]
    }

    fn push(&mut self, row: Row) {
        match self.0.last_mut() {
            Some(last) if last.len() < PIECE => Arc::make_mut(last).push(row),
            _ => self.0.push(Arc::new(vec![row])),
        }
    }

    fn iter(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.0.iter().flat_map(|piece| piece.iter()).map(|row| (&row.name, row.state()))
    }

    /// An attestation runs this on the node's own thread.
    fn totals(&self, prefix: &Prefix) -> Totals {
        let text = prefix.as_str().as_bytes();
        let start = start_of(text);
        let (wanted, mask) = (word(start), word(start.map(|byte| if byte == 0 { 0 } else { u8::MAX })));
        let mut totals = Totals::default();
        for piece in &self.0 {
            for row in piece.iter() {
                if word(row.start) & mask == wanted && (text.len() <= START_BYTES || prefix.matches(&row.name)) {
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
    /// How many rows there are.
    pub fn count(&self) -> u32 {
        u32::try_from(self.rows.len()).expect("memory ends before numbers do")
    }

    /// The account that was opened as this number, counting from 0.
    ///
    /// # Panics
    /// If there is none.
    pub fn row(&self, number: u32) -> (&Account, AccountState) {
        let row = self.rows.at(number);
        (&row.name, row.state())
    }

    /// The sums under a prefix. Costs in all accounts.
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
    index: Index,
    /// Running totals by asset, so that a page of accounts need not add up all of them.
    sums: BTreeMap<Asset, Balance>,
}

impl Accounts {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// The hash that an account is found by.
    pub fn hash(&self, account: &Account) -> Short {
        self.index.hash(account.as_str())
    }

    /// The number of an account with this hash; most often there is only one.
    pub fn number(&self, hash: Short) -> Option<u32> {
        self.index.find(hash, |_| true)
    }

    /// An account's number.
    pub fn find(&self, account: &Account) -> Option<u32> {
        self.index.find(self.hash(account), |number| self.rows.at(number).name == *account)
    }

    /// The account with this number.
    pub fn at(&self, number: u32) -> AccountState {
        self.rows.at(number).state()
    }

    /// An account.
    pub fn get(&self, account: &Account) -> Option<AccountState> {
        self.find(account).map(|number| self.at(number))
    }

    /// Sets the account with this number.
    pub fn put(&mut self, number: u32, AccountState { balance, asset, overdraft }: AccountState) {
        let row = self.rows.at_mut(number);
        let sum = self.sums.entry(asset).or_default();
        *sum = sum.wrapping_add(balance.wrapping_sub(row.balance));
        (row.balance, row.asset, row.overdraft) = (balance, asset, overdraft);
    }

    /// Sets an account, and adds it if it is not there.
    pub fn set(&mut self, account: &Account, state: AccountState) {
        match self.find(account) {
            Some(number) => self.put(number, state),
            None => _ = self.open(account, state),
        }
    }

    /// Adds an account that is not there yet, and returns its number.
    pub fn open(&mut self, account: &Account, AccountState { balance, asset, overdraft }: AccountState) -> u32 {
        let number = u32::try_from(self.rows.len()).expect("memory ends before numbers do");
        let sum = self.sums.entry(asset).or_default();
        *sum = sum.wrapping_add(balance);
        let start = start_of(account.as_str().as_bytes());
        self.rows.push(Row { name: account.clone(), balance, asset, overdraft, seed: None, start });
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
        self.rows.0.iter().flat_map(|piece| piece.iter()).map(|row| (&row.name, row.state(), row.seed))
    }

    /// All accounts in order of their names. Costs in all of them.
    pub fn sorted(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        let mut rows: Vec<_> = self.rows().collect();
        rows.sort_unstable_by_key(|(account, _)| *account);
        rows.into_iter()
    }

    /// All accounts, in order of their numbers.
    pub fn rows(&self) -> impl Iterator<Item = (&Account, AccountState)> {
        self.rows.iter()
    }

    /// The sums under a prefix. Costs in all accounts.
    pub fn totals(&self, prefix: &Prefix) -> Totals {
        self.rows.totals(prefix)
    }

    /// The accounts as they are now, at `height`, in a ledger with these assets.
    pub fn snapshot(&self, height: u64, assets: impl Iterator<Item = Asset>) -> AccountSnapshot {
        let worlds = assets.map(|asset| (Account::world(asset), AccountState::new(asset, 0)));
        let unused_worlds = worlds.filter(|(world, _)| self.find(world).is_none()).collect();
        AccountSnapshot { height, unused_worlds, sums: self.sums.clone(), rows: self.rows.clone() }
    }

    /// Mixes a number that nobody else knows into the hashes of the names. Costs in all accounts.
    pub fn salt(&mut self, salt: u64) {
        self.index = Index::seeded(salt);
        for number in (0..).take(self.rows.len()) {
            let hash = self.index.hash(self.rows.at(number).name.as_str());
            self.index.insert(hash, number);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::{AccountState, Accounts, OVERDRAFT_UNLIMITED};
    use crate::asset::Asset;
    use crate::names::Account;

    #[test]
    fn a_closed_account_has_no_overdraft_until_it_is_opened_again() {
        let open = AccountState::new(Asset::new("EUR", 2).unwrap(), 500);
        let closed = open.closed();
        assert_eq!((open.overdraft(), closed.overdraft(), closed.is_closed()), (500, 0, true));
        assert_eq!(closed.with_overdraft(500), open);
        for state in [open, closed, open.with_overdraft(OVERDRAFT_UNLIMITED)] {
            assert_eq!(AccountState::decode(&state.encode()), Ok(state));
        }
        assert!(AccountState::decode(&open.with_overdraft(OVERDRAFT_UNLIMITED + 1).encode()).is_err());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(raftbank_codec::hostile::cases(256)))]

        #[test]
        fn it_knows_what_a_map_knows_whatever_the_salt(
            names in prop::collection::vec("[a-c]{1,3}|[a-z0-9:._-]{64}", 0..300), salt in any::<u64>(), salted_at in 0_usize..300,
        ) {
            let (mut accounts, mut map) = (Accounts::default(), BTreeMap::new());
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
    fn a_snapshot_does_not_see_later_changes() {
        let (mut accounts, empty) = (Accounts::default(), AccountState::new(Asset::NONE, 0));
        let names: Vec<_> =
            (0..3 * super::PIECE).map(|number| Account::parse(&format!("a{number}")).unwrap()).collect();
        let before = &names[..2 * super::PIECE + 7];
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
