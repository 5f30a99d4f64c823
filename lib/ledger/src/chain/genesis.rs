//! The genesis file, and block 0, which is built from it. The cluster id is the hash of block 0, so nodes with
//! different genesis files are in different clusters.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::block::{Block, Entry, HEADER_VERSION, Header, transaction_root};
use super::level::{self, LEVEL_MAX, LEVEL_MIN};
use super::members::{MEMBERS_KEY, MemberKey, Members, VOTERS_MAX};
use super::pow::DIFFICULTY_MAX;
use super::settings::{LEVEL_SETTINGS, TIME_ZONE_KEY};
use super::violation::Violation;
use crate::bytes::{DecodeError, Reader, put_text8};
use crate::hash::Hash;
use crate::money::asset::{ASSETS_KEY, ASSETS_MAX, Asset, AssetError, Assets, Money};
use crate::money::ledger::{Adjustments, BlockContext, Ledger};
use crate::money::outcome::Outcome;
use crate::money::request::{Operation, Request};
use crate::names::{Account, NameError, NodeName, RequestId};

/// Key of the value that holds the genesis parameters.
pub const GENESIS_KEY: &[u8] = b"raftbank/genesis";
/// The proposer of block 0.
const PROPOSER: &str = "genesis";
const TEXT_BYTES_MAX: usize = 128;

/// The consensus engine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Engine {
    /// Raft.
    #[default]
    Raft,
    /// Multi-Paxos.
    Paxos,
}

impl Engine {
    fn name(self) -> &'static str {
        match self {
            Self::Raft => "raft",
            Self::Paxos => "paxos",
        }
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Engine {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        [Self::Raft, Self::Paxos].into_iter().find(|engine| engine.name() == text).ok_or("expected raft or paxos")
    }
}

/// A genesis file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Genesis {
    /// The cluster's name, 1–128 bytes without control characters.
    pub name: String,
    /// Any text that is unique to this cluster, 1–128 bytes without control characters.
    pub salt: String,
    /// The voting members with their keys, 1 to 7. They are numbered in the order of their names.
    pub members: BTreeMap<NodeName, MemberKey>,
    /// Leading zero bits of every block's hash, 0 to 24.
    #[serde(default = "default_difficulty")]
    pub difficulty: u8,
    /// The consensus engine.
    #[serde(default)]
    pub engine: Engine,
    /// The feature level that the chain starts at.
    #[serde(default = "default_level")]
    pub level: u32,
    /// Time of block 0, in Unix milliseconds.
    pub time_ms: u64,
    /// The IANA name of the initial time zone. Needs feature level 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Asset codes with their decimals. If empty, the ledger uses whole units permanently.
    #[serde(default)]
    pub assets: BTreeMap<String, u8>,
    /// The initial accounts.
    #[serde(default)]
    pub accounts: Vec<GenesisAccount>,
    /// The initial transfers, if any.
    #[serde(default)]
    pub transfers: Vec<GenesisTransfer>,
}

fn default_level() -> u32 {
    LEVEL_MIN
}

fn default_difficulty() -> u8 {
    8
}

/// An account in a genesis file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GenesisAccount {
    /// The account's name.
    pub name: Account,
    /// Its asset; optional if the ledger has at most one.
    #[serde(default)]
    pub asset: Option<String>,
    /// Its balance, credited from `world`.
    #[serde(default)]
    pub balance: Number,
    /// Its overdraft limit, or `unlimited`.
    #[serde(default)]
    pub overdraft: Number,
}

impl GenesisAccount {
    /// Creates an account with this balance, for a ledger with at most one asset.
    pub fn new(name: Account, balance: impl Into<Number>) -> Self {
        Self { name, asset: None, balance: balance.into(), overdraft: Number::default() }
    }
}

/// An amount in a genesis file: an integer, or a string such as `"12.50"`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected an amount: an integer, or a string such as \"12.50\"")]
pub enum Number {
    /// An integer.
    Whole(u64),
    /// A string.
    Text(String),
}

impl Default for Number {
    fn default() -> Self {
        Self::Whole(0)
    }
}

impl From<u64> for Number {
    fn from(number: u64) -> Self {
        Self::Whole(number)
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(number) => number.fmt(f),
            Self::Text(text) => text.fmt(f),
        }
    }
}

impl Number {
    fn of(&self, asset: Asset, what: &str) -> Result<Money, GenesisError> {
        let amount = asset.amount(&self.to_string());
        amount.map(|amount| Money { amount, asset }).map_err(|error| GenesisError::refused(what, error))
    }

    /// Parses an amount, where 0 gives `None`.
    fn optional_money(&self, asset: Asset, what: &str) -> Result<Option<Money>, GenesisError> {
        match asset.overdraft(&self.to_string()) {
            Ok(0) => Ok(None),
            _ => self.of(asset, what).map(Some),
        }
    }
}

/// A transfer in a genesis file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GenesisTransfer {
    /// The payer.
    pub from: Account,
    /// The payee.
    pub to: Account,
    /// The amount, in the asset of both accounts.
    pub amount: Number,
}

/// The cluster parameters recorded in block 0.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GenesisInfo {
    /// The cluster's name.
    pub name: String,
    /// Its salt.
    pub salt: String,
    /// The initial members.
    pub members: BTreeMap<NodeName, MemberKey>,
    /// The difficulty of every block.
    pub difficulty: u8,
    /// The consensus engine.
    pub engine: Engine,
    /// The feature level that the chain starts at.
    pub level: u32,
    /// Time of block 0, in Unix milliseconds.
    pub time_ms: u64,
}

/// The reason why a genesis file is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GenesisError {
    /// An invalid name or salt.
    #[error("{0} must have 1 to 128 bytes and no control characters")]
    Text(&'static str),
    /// Too few or too many members.
    #[error("{0} members; 1 to 7 are allowed")]
    Members(usize),
    /// Two members with one key.
    #[error("member {0} has the same key as another member")]
    KeyTwice(String),
    /// The difficulty is out of range.
    #[error("difficulty {0}; 0 to 24 are allowed")]
    Difficulty(u8),
    /// Below the first level.
    #[error("level 0; {LEVEL_MIN} to {LEVEL_MAX} are allowed")]
    LevelZero,
    /// Above the levels of this build.
    #[error(
        "written by a newer version of raftbank: feature level {0}, but this version supports {LEVEL_MIN} to {LEVEL_MAX}"
    )]
    LevelNewer(u32),
    /// An invalid asset.
    #[error("assets: {0}")]
    Asset(#[from] AssetError),
    /// Too many assets.
    #[error("{0} assets; at most {ASSETS_MAX} are allowed")]
    Assets(usize),
    /// An invalid name.
    #[error(transparent)]
    Name(#[from] NameError),
    /// An account or transfer that is invalid, or that the ledger would refuse.
    #[error("{what}: {why}")]
    Refused {
        /// The account or transfer.
        what: String,
        /// The reason.
        why: String,
    },
    /// The contents exceed one block.
    #[error("the genesis file does not fit in one block: {0}")]
    TooLarge(String),
}

impl GenesisError {
    fn refused(what: &str, why: impl fmt::Display) -> Self {
        Self::Refused { what: what.to_owned(), why: why.to_string() }
    }
}

impl Genesis {
    /// Validates the file by building its block.
    ///
    /// # Errors
    /// The first error found.
    pub fn validate(&self) -> Result<(), GenesisError> {
        self.block().map(|_| ())
    }

    /// Builds block 0.
    ///
    /// # Errors
    /// As [`Genesis::validate`].
    pub fn block(&self) -> Result<Block, GenesisError> {
        self.check_parameters()?;
        let put = |key: &[u8], value| Operation::Put { key: key.to_vec(), value };
        let mut operations = vec![
            ("parameters".to_owned(), put(GENESIS_KEY, self.parameters())),
            ("members".to_owned(), put(MEMBERS_KEY, Members::founders(&self.members).encode())),
        ];
        let assets = self.assets()?;
        if !self.assets.is_empty() {
            operations.push(("assets".to_owned(), put(ASSETS_KEY, assets.encode())));
        }
        if self.level > LEVEL_MIN {
            operations.push(("level".to_owned(), level::record(self.level)));
        }
        if let Some(zone) = &self.time_zone {
            operations.push(("time_zone".to_owned(), put(TIME_ZONE_KEY, zone.clone().into_bytes())));
        }
        let mut account_assets = BTreeMap::new();
        let mut credits = Vec::new();
        for GenesisAccount { name, asset, balance, overdraft } in &self.accounts {
            let what = format!("account {name}");
            let asset = asset_of(&assets, asset.as_deref()).map_err(|why| GenesisError::refused(&what, why))?;
            let overdraft = asset.overdraft(&overdraft.to_string());
            let overdraft = overdraft.map_err(|why| GenesisError::refused(&format!("overdraft of {name}"), why))?;
            account_assets.insert(name, asset);
            operations.push((what, Operation::Open { account: name.clone(), asset, overdraft }));
            let what = format!("balance of {name}");
            if let Some(amount) = balance.optional_money(asset, &what)? {
                credits.push((what, Operation::Credit { account: name.clone(), amount, memo: String::new() }));
            }
        }
        operations.append(&mut credits);
        for GenesisTransfer { from, to, amount } in &self.transfers {
            let what = format!("transfer from {from} to {to}");
            let (account, role) = if from.is_world() { (to, "payee") } else { (from, "payer") };
            let unknown = || GenesisError::refused(&what, format!("the {role} is not an account in the genesis file"));
            let asset = account_assets.get(account).ok_or_else(unknown)?;
            let amount = amount.of(*asset, &what)?;
            let operation = Operation::Transfer { from: from.clone(), to: to.clone(), amount, memo: String::new() };
            operations.push((what, operation));
        }
        self.build(operations)
    }

    fn assets(&self) -> Result<Assets, GenesisError> {
        let assets: Result<Vec<Asset>, AssetError> =
            self.assets.iter().map(|(code, decimals)| Asset::new(code, *decimals)).collect();
        Assets::new(assets?).ok_or(GenesisError::Assets(self.assets.len()))
    }

    fn build(&self, operations: Vec<(String, Operation)>) -> Result<Block, GenesisError> {
        let mut batch = Vec::with_capacity(operations.len());
        let mut labels = Vec::with_capacity(operations.len());
        for (index, (label, operation)) in operations.into_iter().enumerate() {
            let id = RequestId::parse(&format!("genesis:{index}"))?;
            let request = Request::new(id, operation).map_err(|error| GenesisError::TooLarge(error.to_string()))?;
            batch.push(request);
            labels.push(label);
        }
        let executed = Ledger::default().execute(
            BlockContext { height: 0, time_ms: self.time_ms, parent_ms: 0, blinding_seed: None },
            crate::Fetched::none(),
            &[],
            batch,
            Adjustments::default(),
            None,
        );
        let entries = executed.entries();
        for (entry, what) in entries.iter().zip(labels) {
            if let Outcome::Refused(refusal) = entry.outcome {
                return Err(GenesisError::Refused { what, why: refusal.to_string() });
            }
        }
        let header = Header {
            version: HEADER_VERSION,
            cluster_id: Hash::ZERO,
            height: 0,
            previous: Hash::ZERO,
            term: 0,
            proposer: NodeName::parse(PROPOSER)?,
            time_ms: self.time_ms,
            request_count: u32::try_from(entries.len()).unwrap_or(u32::MAX),
            transaction_root: executed.transaction_root,
            state_root: executed.state_root,
            blinding_hash: None,
            difficulty: self.difficulty,
            nonce: 0,
        };
        let block = Block { header, blinding: None, entries };
        // Decoding enforces the block limits.
        Block::decode(&block.encode()).map_err(|error| GenesisError::TooLarge(error.to_string()))?;
        Ok(block)
    }

    fn check_parameters(&self) -> Result<(), GenesisError> {
        for (text, what) in [(&self.name, "name"), (&self.salt, "salt")] {
            if !is_valid_text(text) {
                return Err(GenesisError::Text(what));
            }
        }
        if self.members.is_empty() || self.members.len() > VOTERS_MAX {
            return Err(GenesisError::Members(self.members.len()));
        }
        if let Some(member) = duplicate_key_owner(&self.members) {
            return Err(GenesisError::KeyTwice(member.to_string()));
        }
        if self.difficulty > DIFFICULTY_MAX {
            return Err(GenesisError::Difficulty(self.difficulty));
        }
        if self.time_zone.as_ref().is_some_and(|zone| !is_valid_text(zone)) {
            return Err(GenesisError::Text("time_zone"));
        }
        if self.time_zone.is_some() && self.level < LEVEL_SETTINGS {
            return Err(GenesisError::refused("time_zone", format!("it needs level = {LEVEL_SETTINGS} or higher")));
        }
        match self.level {
            0 => Err(GenesisError::LevelZero),
            LEVEL_MIN..=LEVEL_MAX => Ok(()),
            newer => Err(GenesisError::LevelNewer(newer)),
        }
    }

    /// Canonical bytes of the parameters: name, salt, difficulty, time, and for Paxos a 1.
    fn parameters(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_text8(&mut out, &self.name);
        put_text8(&mut out, &self.salt);
        out.push(self.difficulty);
        out.extend_from_slice(&self.time_ms.to_be_bytes());
        if self.engine == Engine::Paxos {
            out.push(1);
        }
        out
    }

    /// Reads the cluster's parameters from block 0.
    ///
    /// # Errors
    /// No genesis file produces this block.
    pub fn from_block(block: &Block) -> Result<GenesisInfo, Violation> {
        let invalid = |why: &str| Violation::Genesis(why.to_owned());
        let header = &block.header;
        let blank = (header.height, header.term, header.nonce) == (0, 0, 0)
            && (header.cluster_id, header.previous) == (Hash::ZERO, Hash::ZERO)
            && header.proposer.as_str() == PROPOSER;
        if !blank {
            return Err(invalid("its header has values that are invalid for block 0"));
        }
        // First, because the rest of the block follows the rules of that level.
        let level = level::supported(block.entries.iter().filter_map(Entry::raised_level).max().unwrap_or(LEVEL_MIN))?;
        let value_of = |entry: usize, wanted: &[u8]| match block.entries.get(entry).map(|entry| &entry.request) {
            Some(Request { operation: Operation::Put { key, value }, .. }) if key == wanted => Some(value),
            _ => None,
        };
        let (Some(parameters), Some(members)) = (value_of(0, GENESIS_KEY), value_of(1, MEMBERS_KEY)) else {
            return Err(invalid("its first requests do not set the parameters and the members"));
        };
        let members = read_founders(members).map_err(|error| invalid(&error.to_string()))?;
        let info = read_parameters(parameters, members, level).map_err(|error| invalid(&error.to_string()))?;
        if (info.difficulty, info.time_ms) != (header.difficulty, header.time_ms) {
            return Err(invalid("its header does not match its parameters"));
        }
        for (index, entry) in block.entries.iter().enumerate() {
            if entry.request.id.as_str() != format!("genesis:{index}") {
                return Err(invalid(&format!("request {index} has the unexpected id {}", entry.request.id)));
            }
            if entry.outcome != Outcome::Committed {
                return Err(invalid(&format!("request {index} was refused")));
            }
            let no_assets = matches!(&entry.request.operation, Operation::Put { key, value } if key == ASSETS_KEY && value.is_empty());
            let is_of_later_level = entry.request.level() > LEVEL_MIN;
            if entry.request.by.is_some() || entry.request.date.is_some() || no_assets || is_of_later_level {
                return Err(invalid(&format!("request {index} cannot be expressed in a genesis file")));
            }
        }
        if header.version != HEADER_VERSION || header.blinding_hash.is_some() || block.blinding.is_some() {
            return Err(invalid("it is blinded"));
        }
        let count_fits = usize::try_from(header.request_count).ok() == Some(block.entries.len());
        if !count_fits || transaction_root(&block.entries) != header.transaction_root {
            return Err(invalid("its requests do not match its header"));
        }
        Ok(info)
    }
}

fn read_founders(bytes: &[u8]) -> Result<BTreeMap<NodeName, MemberKey>, DecodeError> {
    let read = Members::decode(bytes)?;
    let founders = read.iter().map(|(_, member)| (member.name.clone(), member.key)).collect();
    if Members::founders(&founders) != read {
        return Err(DecodeError::field("members", "they do not match any genesis file"));
    }
    Ok(founders)
}

fn read_parameters(
    bytes: &[u8],
    members: BTreeMap<NodeName, MemberKey>,
    level: u32,
) -> Result<GenesisInfo, DecodeError> {
    let mut reader = Reader(bytes);
    let name = reader.text8("name")?.to_owned();
    let salt = reader.text8("salt")?.to_owned();
    if !is_valid_text(&name) || !is_valid_text(&salt) {
        return Err(DecodeError::field("name or salt", "must have 1 to 128 bytes and no control characters"));
    }
    let difficulty = reader.u8("difficulty")?;
    if difficulty > DIFFICULTY_MAX {
        return Err(DecodeError::field("difficulty", format!("{difficulty} exceeds the maximum of {DIFFICULTY_MAX}")));
    }
    let time_ms = reader.u64("time")?;
    let engine = match reader.0 {
        [] => Engine::Raft,
        [1] => Engine::Paxos,
        _ => return Err(DecodeError::field("engine", "the byte after the time must be 1")),
    };
    Ok(GenesisInfo { name, salt, members, difficulty, engine, level, time_ms })
}

/// Returns the first member whose key an earlier member has.
fn duplicate_key_owner(members: &BTreeMap<NodeName, MemberKey>) -> Option<&NodeName> {
    let is_duplicate =
        |(position, key): &(usize, &MemberKey)| members.values().take(*position).any(|other| other == *key);
    let (position, _) = members.values().enumerate().find(is_duplicate)?;
    members.keys().nth(position)
}

/// Validates a name or salt. Control characters are excluded because it is printed on terminals.
fn is_valid_text(text: &str) -> bool {
    (1..=TEXT_BYTES_MAX).contains(&text.len()) && !text.chars().any(char::is_control)
}

/// Resolves an account's asset. The code is optional if there is at most one.
fn asset_of(assets: &Assets, code: Option<&str>) -> Result<Asset, &'static str> {
    let mut all = assets.iter();
    match (code, all.next(), all.next()) {
        (Some(code), ..) => assets.get(code).ok_or("unknown asset"),
        (None, Some(only), None) => Ok(only),
        (None, None, _) => Ok(Asset::NONE),
        (None, ..) => Err("an asset is required because the ledger has several"),
    }
}
