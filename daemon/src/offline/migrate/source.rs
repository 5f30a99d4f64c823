//! The source of the old chain: a data directory or an export.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufReader};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use raftbank_ledger::Block;
use raftbank_os::file::{scratch_dir, scratch_id, scratch_prefix};
use raftbank_proofs::{Export, ExportError, format3};
use raftbank_service::Failure;

use super::directory::{LogEnd, OldDirectory};

/// An old chain that can be read more than once.
pub enum Source {
    Directory(Box<OldDirectory>),
    /// `file` is a copy if `path` is a pipe.
    Export {
        path: PathBuf,
        file: PathBuf,
    },
}

impl Source {
    pub fn open(path: &Path, scratch: &Scratch) -> Result<Self, Failure> {
        let unreadable =
            |error| Failure::unreadable(path, error, |why| Failure::Usage(format!("{} {why}", path.display())));
        let kind = fs::metadata(path).map_err(unreadable)?;
        if kind.is_dir() {
            return Ok(Self::Directory(Box::new(OldDirectory::open(path, &scratch.0.join("source"))?)));
        }
        let mut export = File::open(path).map_err(unreadable)?;
        let mut file = path.to_owned();
        if !kind.is_file() {
            file = scratch.0.join("export");
            let copied = File::create(&file).and_then(|mut copy| io::copy(&mut export, &mut copy));
            copied.map_err(Failure::io(format!("copying {} to {}", path.display(), file.display())))?;
        }
        Ok(Self::Export { path: path.to_owned(), file })
    }

    pub fn path(&self) -> &Path {
        match self {
            Self::Directory(directory) => &directory.path,
            Self::Export { path, .. } => path,
        }
    }

    /// Visits the blocks in order, without checking their hashes. An export has no log end.
    pub fn each_block(&self, mut each: impl FnMut(Block) -> Result<(), Failure>) -> Result<Option<LogEnd>, Failure> {
        let file = match self {
            Self::Directory(directory) => {
                let decode = |bytes: &[u8]| format3::decode_block(bytes).map_err(|error| self.invalid(error));
                return directory.each_block(|bytes| each(decode(bytes)?)).map(Some);
            }
            Self::Export { file, .. } => file,
        };
        let unreadable = || Failure::io(format!("reading {}", self.path().display()));
        for block in Export::format3(BufReader::new(File::open(file).map_err(unreadable())?)) {
            each(block.map_err(|error| match error {
                ExportError::Io(error) => unreadable()(error),
                ExportError::Line { line: 1, .. } => self.not_format3(file, &error),
                ExportError::Line { .. } => self.invalid(error),
            })?)?;
        }
        Ok(None)
    }

    /// Creates the error for an inconsistent chain.
    pub fn invalid(&self, why: impl std::fmt::Display) -> Failure {
        Failure::Corrupt(format!("{} is not a valid chain of format 3: {why}", self.path().display()))
    }

    /// A file whose first line is not a block is more likely the wrong file than a corrupt one.
    fn not_format3(&self, file: &Path, error: &ExportError) -> Failure {
        let is_current =
            File::open(file).is_ok_and(|file| matches!(Export::new(BufReader::new(file)).next(), Some(Ok(_))));
        let path = self.path().display();
        if is_current {
            return Failure::Usage(format!(
                "{path} is an export of the current format and needs no migration: use --import"
            ));
        }
        Failure::Usage(format!(
            "{path} is not the unmodified output of `bankctl export` in format 3 (uncompressed UTF-8 with LF line \
             ends): {error}"
        ))
    }
}

/// A private directory for copies, removed on drop.
pub struct Scratch(pub PathBuf);

impl Scratch {
    /// Creates one in the temporary directory.
    pub fn temporary() -> Result<Self, Failure> {
        Self::at(scratch_dir().join(scratch_prefix(scratch_id()) + "inspect"))
    }

    /// Creates one at `path`.
    pub fn at(path: PathBuf) -> Result<Self, Failure> {
        let created = DirBuilder::new().recursive(true).mode(0o700).create(&path);
        created.map_err(Failure::io(format!("creating {}", path.display())))?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0); // only copies are in it
    }
}
