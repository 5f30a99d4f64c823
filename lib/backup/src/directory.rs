//! The complete increments in a backup directory.

use std::fs;
use std::path::{Path, PathBuf};

use raftbank_ledger::{Block, Hash};
use raftbank_proofs::Keys;

use crate::chain::Tip;
use crate::error::Error;
use crate::listing::{increment_name, increment_numbers, list};
use crate::manifest::{KEYS, MANIFEST, Manifest, parse};
use crate::set::backups;
use crate::survey::Survey;

/// A backup whose manifests are intact and whose files have the right sizes. Their contents are not checked yet.
#[derive(Clone, Debug)]
pub struct Backup {
    dir: PathBuf,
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
    /// The manifest's checksum, which identifies the increment and all before it.
    pub checksum: Hash,
}

impl Backup {
    /// The directory of the newest backup in `dir`, intact or not, which may be `dir` itself. Once newer backups
    /// are beside it, one that has no subdirectory is named by its first increment.
    ///
    /// # Errors
    /// `Refused` if there is none; `Io`.
    pub fn newest(dir: &Path) -> Result<PathBuf, Error> {
        let found = if dir.is_dir() { backups(dir)?.pop() } else { None };
        let superseded = || {
            let parent = dir.parent().filter(|_| dir.ends_with(increment_name(1)))?;
            let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
            backups(parent).ok()?.into_iter().rev().skip(1).find(|older| older == parent)
        };
        found.or_else(superseded).ok_or_else(|| {
            let names = list(dir).unwrap_or_default().into_iter().rev();
            let mut nested =
                names.map(|name| dir.join(name)).filter(|dir| backups(dir).is_ok_and(|all| !all.is_empty()));
            let why = match nested.next() {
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

    /// Opens the newest backup in `dir`.
    ///
    /// # Errors
    /// Those of [`Backup::newest`]; `Corrupt`, `Newer`.
    pub fn open(dir: &Path) -> Result<Self, Error> {
        let dir = Self::newest(dir)?;
        Self::find(&dir)?.ok_or_else(|| Error::corrupt(&dir, "its increments are gone"))
    }

    pub(crate) fn find(dir: &Path) -> Result<Option<Self>, Error> {
        let count = increment_numbers(dir)?.pop().unwrap_or(0);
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
        Ok((count > 0).then_some(Self { dir: dir.to_owned(), increments }))
    }

    /// Checks every file, and calls `each` as [`Survey::of`] does.
    ///
    /// With `trusted` keys, the last block must be signed by their voters, or by successors that these have endorsed.
    /// Without them, the backup is checked against the members in its own chain, which detects corruption but not
    /// forgery.
    ///
    /// # Errors
    /// `Corrupt` with the first file that is wrong; `Untrusted`, `Newer`, `Io`.
    pub fn verify(&self, trusted: Option<&Keys>, each: impl FnMut(&Block)) -> Result<Survey, Error> {
        let mut survey = Survey::of(&self.dir, each)?;
        if let Some(error) = std::mem::take(&mut survey.damage).into_iter().chain(survey.obstacle.take()).next() {
            return Err(error);
        }
        let vouched = trusted.map(|keys| survey.vouched(keys)).transpose()?;
        if vouched.is_some_and(|vouched| Some(vouched) != survey.intact) {
            let why = match survey.signed == survey.intact {
                true => "the keys file vouches for earlier increments, but not for this one",
                false => {
                    "this increment was taken with --local and no quorum has signed its last block, so no keys file \
                     can vouch for it"
                }
            };
            return Err(Error::Untrusted(format!("{}: {why}", self.last().dir.display())));
        }
        Ok(survey)
    }

    /// The directory that holds the increments.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The size of all increments, without their manifests.
    pub fn bytes(&self) -> u64 {
        self.increments.iter().map(|increment| increment.manifest.bytes()).sum()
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
        let file = self.manifest.file(KEYS).expect("every manifest lists a keys file");
        parse(&self.keys_path(), &file.read(&self.dir)?, Keys::parse)
    }
}
