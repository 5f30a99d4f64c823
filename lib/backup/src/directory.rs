//! The complete increments in a backup directory.

use std::fs;
use std::path::{Path, PathBuf};

use raftbank_ledger::Hash;
use raftbank_proofs::{Checkpoint, Keys, ProofError};

use crate::chain::Tip;
use crate::error::Error;
use crate::manifest::{CHECKPOINT, KEYS, MANIFEST, Manifest};

/// A backup whose manifests are intact and whose files have the right sizes. Their contents are not checked yet.
#[derive(Clone, Debug)]
pub struct Backup {
    /// Never empty.
    increments: Vec<Increment>,
}

/// The files that one run has added to a backup.
#[derive(Clone, Debug)]
pub struct Increment {
    /// Its directory.
    pub dir: PathBuf,
    /// Its manifest.
    pub manifest: Manifest,
    pub(crate) checksum: Hash,
}

pub(crate) fn increment_name(number: usize) -> String {
    format!("{number:06}")
}

/// The names in a directory, sorted.
pub(crate) fn list(dir: &Path) -> Result<Vec<String>, Error> {
    let names = fs::read_dir(dir)
        .and_then(|entries| entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect());
    let mut names: Vec<String> = names.map_err(Error::io("read", dir))?;
    names.sort();
    Ok(names)
}

/// The last subdirectory, in the order of names, that holds a backup of its own.
fn nested(dir: &Path) -> Option<PathBuf> {
    let names = list(dir).ok()?.into_iter().rev().filter(|name| name.parse::<usize>().is_err());
    names.map(|name| dir.join(name)).find(|dir| Backup::is_in(dir))
}

impl Backup {
    /// Whether `dir` has a first increment, intact or not.
    pub fn is_in(dir: &Path) -> bool {
        dir.join(increment_name(1)).is_dir()
    }

    /// A warning if `dir` also has backups in subdirectories. Up to 0.3.0, off-site copies went into the directory that
    /// now has one subdirectory for each backup, so the copy at its top may be long out of date.
    pub fn superseded(dir: &Path) -> Option<String> {
        nested(dir).map(|other| format!("{} is a separate backup, and may be more recent", other.display()))
    }

    /// Opens a backup that has at least one complete increment.
    ///
    /// # Errors
    /// `Refused` if it has none; `Corrupt`, `Newer`, `Io`.
    pub fn open(dir: &Path) -> Result<Self, Error> {
        let found = if dir.is_dir() { Self::find(dir)? } else { None };
        found.ok_or_else(|| {
            let why = match nested(dir) {
                _ if !dir.is_dir() => "is not a directory, or cannot be accessed".to_owned(),
                _ if dir.join(MANIFEST).exists() => {
                    "is one increment of a backup: name its parent directory".to_owned()
                }
                Some(last) => format!("holds backups in subdirectories: name one, such as {}", last.display()),
                None => "holds no complete backup".to_owned(),
            };
            Error::Refused { code: "no_backup", message: format!("{} {why}", dir.display()) }
        })
    }

    pub(crate) fn find(dir: &Path) -> Result<Option<Self>, Error> {
        let number = |name: &String| name.parse().ok().filter(|number| increment_name(*number) == *name);
        let count = list(dir)?.iter().filter_map(number).max().unwrap_or(0);
        let mut increments: Vec<Increment> = Vec::new();
        for number in 1..=count {
            let dir = dir.join(increment_name(number));
            let path = dir.join(MANIFEST);
            let (manifest, checksum) = Manifest::read(&path)?;
            let before = increments.last();
            if manifest.previous != before.map_or(Hash::ZERO, |before| before.checksum)
                || before.is_some_and(|before| before.manifest.cluster != manifest.cluster)
            {
                return Err(Error::corrupt(&path, "it does not follow the increment before it"));
            }
            for file in &manifest.files {
                let path = dir.join(&file.name);
                file.check_size(&path, fs::metadata(&path).map_err(Error::reading(&path))?.len())?;
            }
            increments.push(Increment { dir, manifest, checksum });
        }
        Ok((count > 0).then_some(Self { increments }))
    }

    /// Identifies this backup, even among those of the same cluster. Later increments and copying do not change it.
    pub fn id(&self) -> Hash {
        self.increments[0].checksum
    }

    /// The increments, oldest first.
    pub fn increments(&self) -> &[Increment] {
        &self.increments
    }

    /// The newest increment.
    pub fn last(&self) -> &Increment {
        self.increments.last().expect("a backup has an increment")
    }
}

impl Increment {
    /// The backup's last block as of this increment.
    pub fn tip(&self) -> Tip {
        Tip { height: self.manifest.height, hash: self.manifest.head }
    }

    /// The path of the keys file, which covers every set of voters up to this increment.
    pub fn keys_path(&self) -> PathBuf {
        self.dir.join(KEYS)
    }

    /// The keys file.
    ///
    /// # Errors
    /// `Corrupt`, `Newer`, `Io`.
    pub fn keys(&self) -> Result<Keys, Error> {
        Ok(self.parse(KEYS, Keys::parse)?.expect("every manifest lists a keys file"))
    }

    /// The checkpoint, which only a local increment may lack.
    pub(crate) fn checkpoint(&self) -> Result<Option<Checkpoint>, Error> {
        self.parse(CHECKPOINT, Checkpoint::parse)
    }

    fn parse<T>(&self, name: &str, parse: fn(&str) -> Result<T, ProofError>) -> Result<Option<T>, Error> {
        let Some(file) = self.manifest.file(name) else { return Ok(None) };
        let (content, path) = (file.read(&self.dir)?, self.dir.join(name));
        match parse(&String::from_utf8_lossy(&content)) {
            Ok(parsed) => Ok(Some(parsed)),
            Err(error) if error.is_newer() => Err(Error::Newer(path)),
            Err(error) => Err(Error::corrupt(&path, error)),
        }
    }
}
