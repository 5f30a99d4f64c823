//! Three files beside the tokens file, which keep a revocation final whatever replaces that file or happens to the node.
//!
//! - `.cluster`: the gateway's copy of the cluster's tokens, for a start while its node is down or lags.
//! - `.revoked`: the secrets that `token revoke` has ended on this machine, with or without a quorum.
//! - `.removed`: those that it has taken out of the tokens file. After `revoke --local`, copying an older file back
//!   revives them, but importing another gateway's copy must not.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftbank_client::api::settings::Setting;
use raftbank_client::ledger::Hash;
use raftbank_service::Failure;
use serde::{Deserialize, Serialize};

use super::chain::ChainTokens;
use super::entry::Hex;
use super::storage;

/// The most secrets that `.removed` keeps.
const REMOVED_MAX: usize = 50_000;

/// A copy of the tokens of the cluster with this identity.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterCopy {
    pub cluster: Option<Hash>,
    pub tokens: ChainTokens,
}

#[derive(Deserialize, Serialize)]
struct StoredCopy {
    cluster: Option<Hex>,
    settings: Vec<(String, String)>,
}

impl ClusterCopy {
    fn path(tokens_file: &Path) -> PathBuf {
        tokens_file.with_extension("cluster")
    }

    /// Reads the copy; without a file it is empty.
    pub fn load(tokens_file: &Path) -> Result<Self, Failure> {
        let path = Self::path(tokens_file);
        let bytes = storage::read(&path, usize::MAX)?;
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let stored: StoredCopy = serde_json::from_slice(&bytes).map_err(|error| storage::invalid(&path, error))?;
        let settings: Vec<_> = stored.settings.into_iter().map(|(key, value)| Setting::new(key, value)).collect();
        Ok(Self { cluster: stored.cluster.map(|hex| hex.0), tokens: ChainTokens::of(&settings) })
    }

    /// Replaces the file.
    pub fn store(&self, tokens_file: &Path) -> Result<(), Failure> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let settings = self.tokens.settings().map(|setting| (text(&setting.key), text(&setting.value))).collect();
        let stored = StoredCopy { cluster: self.cluster.map(Hex), settings };
        storage::write(&Self::path(tokens_file), &serde_json::to_string(&stored).expect("it has no map"))
    }
}

/// The name of each secret's token, by the secret's hash.
pub type Revocations = BTreeMap<Hash, String>;

fn revocations_path(tokens_file: &Path) -> PathBuf {
    tokens_file.with_extension("revoked")
}

/// Reads the secrets that were revoked on this machine.
pub fn revocations(tokens_file: &Path) -> Result<Revocations, Failure> {
    read_rows(&revocations_path(tokens_file)).map(Revocations::from_iter)
}

/// Reads the secrets that were removed from the tokens file, even if it has them again.
pub fn removals(tokens_file: &Path) -> Result<Revocations, Failure> {
    read_rows(&removals_path(tokens_file)).map(Revocations::from_iter)
}

/// Records secrets that were removed from the tokens file.
pub fn add_removals(tokens_file: &Path, name: &str, hashes: impl IntoIterator<Item = Hash>) -> Result<(), Failure> {
    let _lock = storage::lock(tokens_file)?;
    let path = removals_path(tokens_file);
    let mut rows = read_rows(&path)?;
    rows.extend(hashes.into_iter().map(|sha256| (sha256, name.to_owned())));
    write_rows(&path, rows[rows.len().saturating_sub(REMOVED_MAX)..].iter().cloned())?;
    storage::touch(tokens_file)
}

/// Empties that record, if there is one. The caller holds the lock, and then rewrites the tokens file.
pub fn clear_removals(tokens_file: &Path) -> Result<(), Failure> {
    let path = removals_path(tokens_file);
    if path.exists() { write_rows(&path, []) } else { Ok(()) }
}

fn removals_path(tokens_file: &Path) -> PathBuf {
    tokens_file.with_extension("removed")
}

fn write_rows(path: &Path, rows: impl IntoIterator<Item = (Hash, String)>) -> Result<(), Failure> {
    storage::write(path, &rows.into_iter().map(|(sha256, name)| format!("{sha256} {name}\n")).collect::<String>())
}

fn read_rows(path: &Path) -> Result<Vec<(Hash, String)>, Failure> {
    let bytes = storage::read(path, usize::MAX)?;
    let mut rows = Vec::new();
    for (index, line) in String::from_utf8_lossy(&bytes).lines().enumerate() {
        let row = line.split_once(' ').and_then(|(hash, name)| Some((hash.parse().ok()?, name.to_owned())));
        let malformed = || storage::invalid(path, format!("line {}: expected a hash and a name", index + 1));
        rows.push(row.ok_or_else(malformed)?);
    }
    Ok(rows)
}

/// Ends secrets at this machine's gateway, from its next request on.
pub fn revoke(tokens_file: &Path, name: &str, hashes: impl IntoIterator<Item = Hash>) -> Result<(), Failure> {
    let _lock = storage::lock(tokens_file)?;
    let mut revoked = revocations(tokens_file)?;
    // The file stays short without those that the gateway has stored. A copy that is unreadable has none.
    let stored = ClusterCopy::load(tokens_file).unwrap_or_default().tokens.revoked;
    revoked.retain(|sha256, _| !stored.contains_key(sha256));
    revoked.extend(hashes.into_iter().map(|sha256| (sha256, name.to_owned())));
    write_rows(&revocations_path(tokens_file), revoked)?;
    storage::touch(tokens_file)
}
