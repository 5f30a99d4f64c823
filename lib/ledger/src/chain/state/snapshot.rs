//! State snapshots: everything that a state keeps in memory once its past is evicted.
//!
//! Big-endian, each list after a `u64` count: the log tree's peaks · accounts (name, state) · values (key, value) ·
//! open holds (id, hold) · earlier voters. Members, assets, the feature level and the controls are among the values.
//!
//! From the first blinded block on, there follow: the backfill (height, seed, cursor) · each account's optional seed ·
//! the other seeds (key, seed).

use super::{Replay, State, Tip};
use crate::bytes::{DecodeError, Reader, put_bytes16, put_bytes32, put_text8};
use crate::chain::block::{Block, Header};
use crate::chain::level::{self, LEVEL_KEY};
use crate::chain::members::{MEMBERS_KEY, Members};
use crate::chain::violation::Violation;
use crate::hash::Hash;
use crate::money::account_state::AccountState;
use crate::money::asset::{ASSETS_KEY, Assets};
use crate::money::controls::Controls;
use crate::money::holds::Pending;
use crate::money::ledger::{Backfill, Ledger};
use crate::money::request::{KEY_BYTES_MAX, VALUE_BYTES_MAX};
use crate::names::{Account, RequestId};
use crate::trees::blinding::{Blinding, Seed, put_optional, read_optional};
use crate::trees::log_tree::LogTree;

impl Replay {
    /// Streams the snapshot to `write`.
    ///
    /// # Errors
    /// The first error of `write`.
    ///
    /// # Panics
    /// Unless it follows [`Replay::evict`].
    pub fn write_snapshot<E>(&self, mut write: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        let Self(State { ledger, log, tip, .. }) = self;
        assert_eq!(ledger.archived, Some(tip.height), "a snapshot holds nothing that can be archived");
        let mut row = Vec::new();
        let mut put = |fill: &dyn Fn(&mut Vec<u8>)| {
            row.clear();
            fill(&mut row);
            write(&row)
        };
        let count = |count: usize| move |out: &mut Vec<u8>| out.extend_from_slice(&(count as u64).to_be_bytes());
        put(&|out| log.encode_peaks(out))?;
        put(&count(ledger.registry.accounts.len()))?;
        for (account, state) in ledger.registry.accounts.rows() {
            put(&|out| {
                put_text8(out, account.as_str());
                put_bytes16(out, &state.encode());
            })?;
        }
        put(&count(ledger.values.len()))?;
        for (key, value) in &ledger.values {
            put(&|out| {
                put_bytes16(out, key);
                put_bytes32(out, value);
            })?;
        }
        put(&count(ledger.registry.holds.table().len()))?;
        for (id, hold) in ledger.registry.holds.rows() {
            put(&|out| {
                put_text8(out, id.as_str());
                put_bytes16(out, &hold.encode());
            })?;
        }
        put(&|out| ledger.registry.members.encode_past(out))?;
        let Some(Backfill { height, seed, cursor }) = ledger.backfill else { return Ok(()) };
        put(&|out| {
            out.extend_from_slice(&height.to_be_bytes());
            Blinding { seed, cursor }.encode_into(out);
        })?;
        for (_, _, seed) in ledger.registry.accounts.with_seeds() {
            put(&|out| put_optional(out, seed.map(|seed| seed.0)))?;
        }
        put(&count(ledger.seeds.len()))?;
        ledger.seeds.sorted().iter().try_for_each(|(key, seed)| put(&|out| out.extend(key.0.iter().chain(&seed.0))))
    }

    /// Resumes after the block with this header. Nothing is trusted until [`Replay::finish_with`] has compared the
    /// root.
    ///
    /// # Errors
    /// The bytes are not a valid snapshot.
    pub fn from_snapshot(genesis: &Block, header: &Header, bytes: &[u8], salt: u64) -> Result<Self, Violation> {
        let (mut state, _) = State::new(genesis)?;
        let mut reader = Reader(bytes);
        state.tip = Tip::of(header);
        state.log = LogTree::read_peaks(header.height + 1, &mut reader)?;
        state.ledger = Ledger { archived: Some(header.height), ..Ledger::default() };
        state.salt_tables(salt);
        read_ledger(&mut state.ledger, &mut reader)?;
        if header.blinding_hash.is_some() {
            read_seeds(&mut state.ledger, &mut reader)?;
        }
        reader.end()?;
        Ok(Self(state))
    }
}

fn read_ledger(ledger: &mut Ledger, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
    let Ledger { registry, values, .. } = ledger;
    for _ in 0..reader.u64("accounts")? {
        let account = Account::parse(reader.text8("account")?).map_err(|error| DecodeError::field("account", error))?;
        registry.accounts.set(&account, AccountState::decode(reader.bytes16(AccountState::BYTES_MAX, "account")?)?);
    }
    for _ in 0..reader.u64("values")? {
        let key = reader.bytes16(KEY_BYTES_MAX, "key")?.to_vec();
        values.insert(key, reader.bytes32(VALUE_BYTES_MAX, "value")?.to_vec());
    }
    for _ in 0..reader.u64("holds")? {
        let id = RequestId::parse(reader.text8("hold")?).map_err(|error| DecodeError::field("hold", error))?;
        // No state root would show that a repeated hold has reserved its amount twice.
        if registry.holds.get(&id).is_some() {
            return Err(DecodeError::field("hold", "is repeated"));
        }
        registry.holds.restore(id, Pending::decode(reader.bytes16(usize::MAX, "hold")?)?);
    }
    registry.members = Members::decode(values.get(MEMBERS_KEY).map_or(&[], Vec::as_slice))?;
    registry.members.read_past(reader)?;
    registry.assets = values.get(ASSETS_KEY).map(|bytes| Assets::decode(bytes)).transpose()?.unwrap_or_default();
    registry.level = values.get(LEVEL_KEY).and_then(|bytes| level::parse(bytes));
    registry.controls = Controls::of(values);
    Ok(())
}

fn read_seeds(ledger: &mut Ledger, reader: &mut Reader<'_>) -> Result<(), DecodeError> {
    let height = reader.u64("backfill")?;
    let Blinding { seed, cursor } = Blinding::read(reader)?;
    if height == 0 {
        return Err(DecodeError::field("backfill", "block 0 is never blinded"));
    }
    ledger.backfill = Some(Backfill { height, seed, cursor });
    for number in (0..).take(ledger.registry.accounts.len()) {
        ledger.registry.accounts.set_seed(number, read_optional(reader, "seed")?.map(Seed));
    }
    for _ in 0..reader.u64("seeds")? {
        ledger.seeds.insert(Hash(reader.array("key")?), Seed(reader.array("seed")?));
    }
    Ok(())
}
