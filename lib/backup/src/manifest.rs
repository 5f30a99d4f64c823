//! An increment's manifest: TOML between a version line and a checksum of itself.

use std::path::Path;

use raftbank_ledger::Hash;
use raftbank_os::file::read_prefix;
use raftbank_proofs::ProofError;
use serde::{Deserialize, Serialize};

use crate::chunk;
use crate::error::Error;

pub(crate) const MANIFEST: &str = "manifest.toml";
pub(crate) const KEYS: &str = "keys.txt";
pub(crate) const CHECKPOINT: &str = "checkpoint.txt";

const VERSION_PREFIX: &str = "# raftbank backup v";
const CHECKSUM_PREFIX: &str = "# sha256 ";
/// No file of a backup is larger, so each can be read into memory.
pub(crate) const FILE_BYTES_MAX: u64 = 64 << 20;

/// The description of an increment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// From the first line: 2 if a block of the increment has a movement root, or else 1.
    #[serde(skip)]
    pub(crate) version: u32,
    /// The cluster's identity.
    #[serde(with = "hex")]
    pub cluster: Hash,
    /// The checksum of the previous increment's manifest; zeros in the first.
    #[serde(with = "hex")]
    pub previous: Hash,
    /// When the increment was finished, in Unix milliseconds.
    pub created_ms: u64,
    /// No quorum confirmed that it covers every acknowledged write.
    pub local: bool,
    /// The height of the backup's last block.
    pub height: u64,
    /// That block's hash.
    #[serde(with = "hex")]
    pub head: Hash,
    /// The increment's other files, the chunks in chain order.
    pub(crate) files: Vec<FileEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FileEntry {
    pub name: String,
    pub bytes: u64,
    #[serde(with = "hex")]
    pub sha256: Hash,
}

impl FileEntry {
    pub fn of(name: String, content: &[u8]) -> Self {
        Self { name, bytes: content.len() as u64, sha256: Hash::of(&[content]) }
    }

    pub fn check_size(&self, path: &Path, found: u64) -> Result<(), Error> {
        if found == self.bytes {
            return Ok(());
        }
        Err(Error::corrupt(path, format!("it has {found} bytes, but the manifest says {}", self.bytes)))
    }

    /// The file's content, checked against the manifest.
    pub fn read(&self, dir: &Path) -> Result<Vec<u8>, Error> {
        let path = dir.join(&self.name);
        let content = read(&path)?;
        self.check_size(&path, content.len() as u64)?;
        if Hash::of(&[&content]) != self.sha256 {
            return Err(Error::corrupt(&path, "its checksum differs from the manifest's"));
        }
        Ok(content)
    }
}

impl Manifest {
    pub(crate) fn encode(&self) -> String {
        let body = format!("{VERSION_PREFIX}{}\n{}", self.version, toml::to_string(self).expect("numbers and strings"));
        format!("{body}{CHECKSUM_PREFIX}{}\n", Hash::of(&[body.as_bytes()]))
    }

    /// Reads a manifest, and returns it with its checksum.
    pub(crate) fn read(path: &Path) -> Result<(Self, Hash), Error> {
        let text = String::from_utf8(read(path)?).unwrap_or_default();
        let body = &text[..text.rfind(CHECKSUM_PREFIX).unwrap_or(0)];
        let checksum = Hash::of(&[body.as_bytes()]);
        if text[body.len()..] != format!("{CHECKSUM_PREFIX}{checksum}\n") {
            return Err(Error::corrupt(path, "it does not match the checksum in its last line"));
        }
        let version = match body.lines().next().and_then(|line| line.strip_prefix(VERSION_PREFIX)?.parse::<u32>().ok())
        {
            Some(version @ (1 | 2)) => version,
            Some(3..) => return Err(Error::Newer(path.to_owned())),
            _ => return Err(Error::corrupt(path, "it is not a backup manifest")),
        };
        let manifest: Self = toml::from_str(body).map_err(|error| Error::corrupt(path, error.message()))?;
        // Names are joined to the increment's path, so they must not be able to leave it.
        if !manifest.files.iter().all(|file| file.name != MANIFEST && is_increment_file(&file.name)) {
            return Err(Error::corrupt(path, "it lists a file that no backup has"));
        }
        if manifest.file(KEYS).is_none() || !manifest.local && manifest.file(CHECKPOINT).is_none() {
            return Err(Error::corrupt(path, "it lists no keys file or no checkpoint"));
        }
        Ok((Self { version, ..manifest }, checksum))
    }

    pub(crate) fn file(&self, name: &str) -> Option<&FileEntry> {
        self.files.iter().find(|file| file.name == name)
    }

    pub(crate) fn chunks(&self) -> impl Iterator<Item = &FileEntry> {
        self.files.iter().filter(|file| chunk::span(&file.name).is_some())
    }

    /// The size of the increment's files, without the manifest.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }
}

pub(crate) fn is_increment_file(name: &str) -> bool {
    [KEYS, CHECKPOINT, MANIFEST].contains(&name) || chunk::span(name).is_some()
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, Error> {
    read_prefix(path, FILE_BYTES_MAX).map_err(Error::reading(path))
}

/// Parses the content of a keys file or checkpoint.
pub(crate) fn parse<T>(path: &Path, content: &[u8], parse: fn(&str) -> Result<T, ProofError>) -> Result<T, Error> {
    parse(&String::from_utf8_lossy(content)).map_err(|error| match error.is_newer() {
        true => Error::Newer(path.to_owned()),
        false => Error::corrupt(path, error),
    })
}

mod hex {
    use raftbank_ledger::Hash;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(hash: &Hash, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(hash)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Hash, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(|_| D::Error::custom("expected 64 hexadecimal digits"))
    }
}
